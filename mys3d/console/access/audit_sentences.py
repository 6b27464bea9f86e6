"""Say in words what a line of the audit log is about.

A sentence names the attempt, so it is also true of a request that was denied. An operation without a sentence of its
own is shown by its description or name, with what it concerns. Names and keys are always escaped.
"""

import re
from collections.abc import Mapping
from typing import Final

from markupsafe import Markup, escape

from mys3d import limits
from mys3d.admin.calls import CALLS
from mys3d.console.access.permissions import NO_OWN_BUCKETS, describe
from mys3d.console.frame.visit import Visit
from mys3d.model.access import DISABLED
from mys3d.model.audit import Line

Fields = Mapping[str, object]  # of the request that a line is about, in any API

# Operations with spaces between them. `{object}` and `{bucket}` are those of the line; other names are of `_ALIASES`
# or of its fields.
_SENTENCES: Final = {
    "PutObject PostObject CompleteMultipartUpload": "Upload {object}",
    "GetObject": "Download {object}",
    "HeadObject GetObjectAttributes GetObjectTagging GetObjectAcl GetObjectRetention GetObjectLegalHold": (
        "Read the metadata of {object}"
    ),
    "DeleteObject": "Delete {object}",
    "CopyObject": "Copy an object to {object}",
    "RenameObject": "Rename an object to {object}",
    "CreateMultipartUpload": "Start a multipart upload of {object}",
    "UploadPart UploadPartCopy": "Upload a part of {object}",
    "AbortMultipartUpload": "Abort the upload of {object}",
    "PutObjectTagging DeleteObjectTagging": "Change the tags of {object}",
    "PutObjectAcl PutBucketAcl": "Change the ACL of {object}",
    "PutObjectRetention": "Change the retention of {object}",
    "PutObjectLegalHold": "Change the legal hold of {object}",
    "ListObjects ListObjectsV2 ListObjectVersions": "List the objects in {bucket}",
    "ListMultipartUploads ListParts": "List the unfinished uploads in {bucket}",
    "ListBuckets bucket-list": "List the buckets",
    "HeadBucket GetBucketLocation": "Look up the bucket {bucket}",
    "CreateBucket bucket-create": "Create the bucket {bucket}",
    "DeleteBucket": "Delete the bucket {bucket}",
    "PutBucketPolicy": "Change the bucket policy of {bucket}",
    "DeleteBucketPolicy": "Delete the bucket policy of {bucket}",
    "PutBucketVersioning": "Change the versioning of {bucket}",
    "PutBucketLifecycleConfiguration DeleteBucketLifecycle": "Change the lifecycle rules of {bucket}",
    "PutObjectLockConfiguration": "Change the object lock of {bucket}",
    "PutPublicAccessBlock DeletePublicAccessBlock": "Change block public access of {bucket}",
    "PutBucketEncryption DeleteBucketEncryption": "Change the default encryption of {bucket}",
    "PutBucketNotificationConfiguration": "Change the event rules of {bucket}",
    "PutBucketReplication DeleteBucketReplication replication-add replication-remove": (
        "Change the replication of {bucket}"
    ),
    "PutBucketCors DeleteBucketCors": "Change the CORS rules of {bucket}",
    "PutBucketTagging DeleteBucketTagging": "Change the tags of {object}",
    "ConsoleLogin": "Sign in to the console",
    "ConsoleLogout": "Sign out of the console",
    "ChangePassword change-my-password": "Change their own password",
    "console-link": "Create a sign-in link for root",
    "user-create CreateUser add-user": "Create the user {subject}",
    "user-delete DeleteUser remove-user": "Delete the user {subject}",
    "user-password CreateLoginProfile UpdateLoginProfile": "Change the password of {subject}",
    "key-create CreateAccessKey add-service-account": "Create an access key for {owner}",
    "key-change UpdateAccessKey update-service-account": "Change the access key {access_key}",
    "key-delete DeleteAccessKey delete-service-account": "Delete the access key {access_key}",
    "key-root": "Show the secret key of root",
    "key-rotate": "Replace secret keys",
    "handover": "Create the bucket {bucket} with an access key",
    "group-create CreateGroup": "Create the group {subject}",
    "group-delete DeleteGroup": "Delete the group {subject}",
    "policy-put CreatePolicy add-canned-policy": "Save the policy {subject}",
    "policy-delete DeletePolicy remove-canned-policy": "Delete the policy {subject}",
    "apply": "Apply a file of declarations",
    "quota-set set-bucket-quota": "Change the quota of {subject}",
    "compression-set": "Change the compression of {bucket}",
    "leading-slash-set": "Change whether {bucket} drops leading slashes",
    "bucket-empty": "Delete all objects in {object}",
    "trash-set": "Change the trash settings of {bucket}",
    "trash-empty": "Empty the trash of {object}",
    "undo-object undo-objects": "Restore {object} from the trash",
    "undo-bucket": "Restore the deleted bucket {bucket}",
    "snapshot-create": "Take a snapshot of {bucket}",
    "snapshot-delete": "Delete the snapshot {name} of {bucket}",
    "snapshot-lock": "Lock the snapshot {name} of {bucket}",
    "snapshot-release": "Release the held snapshots of {bucket}",
    "snapshot-schedule": "Change the snapshot schedule of {bucket}",
    "snapshot-restore": "Restore {object} from the snapshot {name}",
    "target-add": "Save the target {name}",
    "target-test": "Test the target {name}",
    "target-remove": "Remove the target {name}",
    "encryption-key-add": "Create the encryption key {name}",
    "encryption-key-rotate": "Rotate the encryption key {name}",
    "backup-schedule-set backup-schedule-pause backup-schedule-resume": "Change a backup schedule",
    "backup-schedule-remove": "Remove a backup schedule",
    "backup-schedule-run": "Start a backup",
    "import-begin": "Plan an import",
    "import-confirm": "Start an import",
    "alerts-set alerts-remove": "Change the webhook for problems",
    "settings survive": "Change cluster settings: {fields}",
    "token": "Create a join token for a node",
    "remove": "Remove the node {node}",
    "disk-add": "Add the disks {paths}",
    "disk-replace": "Replace the disk {path} with {new_path}",
    "disk-remove": "Remove the disk {path}",
    "scrub": "Check the data on the disks",
    "rotate": "Rotate the keys of the cluster",
    "reclaim": "Free the space of deleted objects",
}
_BY_OPERATION: Final = {name: text for names, text in _SENTENCES.items() for name in names.split()}
TEXTS: Final = frozenset(_SENTENCES.values())
# The fields of the admin API, of IAM and of MinIO's API that can give a value, the most telling first.
_ALIASES: Final = {
    "subject": (
        "user", "group", "UserName", "GroupName", "RoleName", "RoleArn", "userOrGroup", "name", "accessKey", "node",
        "policy", "PolicyName", "PolicyArn", "bucket",
    ),
    "owner": ("user", "UserName", "targetUser"),
    "access_key": ("access_key", "AccessKeyId", "accessKey"),
    "name": ("name", "id"),
}  # fmt: skip
_NAME: Final = re.compile(r"{(\w+)}")


def sentence_of(visit: Visit, line: Line) -> Markup:
    """What a line of the audit log, or a recent request, tried to do."""
    operation, fields = line.operation, line.fields
    if operation == "DeleteObjects":
        return _of_deleted_keys(visit, line)
    if operation == "rights" and (changes := _of_permissions(visit, fields)):
        return Markup("; ").join(changes)
    text = _special(visit, line, fields) or (visit.t(_BY_OPERATION[operation]) if operation in _BY_OPERATION else "")
    if text:
        return _filled(text, **{name: _value(line, name) or "…" for name in _NAME.findall(text)})
    if operation in CALLS:
        words = str(CALLS[operation].record.__doc__).partition(".")[0]
    else:
        words = visit.t("Unknown request") if operation == "none" else operation
    about = _value(line, "object") or _value(line, "subject")
    return _filled("{words}: {about}", words=escape(words), about=about) if about else escape(words)


def _special(visit: Visit, line: Line, fields: Fields) -> str:
    """The sentence of an operation whose fields change its meaning. Empty: this is none."""
    match line.operation, fields.get("state") or fields.get("act"):
        case "key-change", "disabled":
            return visit.t("Disable the access key {access_key}")
        case "key-change", "enabled":
            return visit.t("Enable the access key {access_key}")
        case "user-password", _ if fields.get("remove"):
            return visit.t("Remove the password of {subject}")
        case "depart", "pause":
            return visit.t("Start maintenance of the node {node}")
        case "depart", "drain":
            return visit.t("Drain the node {node}")
        case "depart", "leave":
            return visit.t("Remove the node {node}")
        case "depart", "replace":
            return visit.t("Replace the node {node}")
        case "depart", "stay":
            return visit.t("Return the node {node} to service")
        case operation, _ if operation.startswith("GetBucket") and operation not in _BY_OPERATION:
            return visit.t("Read a setting of {bucket} ({operation})")
        case operation, _ if operation.startswith(("PutBucket", "DeleteBucket")) and operation not in _BY_OPERATION:
            return visit.t("Change a setting of {bucket} ({operation})")
    return ""


def _value(line: Line, name: str) -> str:
    fields = line.fields
    if name == "object":
        return "/".join(filter(None, (line.bucket, line.key or _text(fields.get("key") or ""))))
    if name == "fields":
        return ", ".join(f"{field} = {_text(value)}" for field, value in fields.items())
    if name in ("bucket", "operation"):
        return line.bucket if name == "bucket" else line.operation
    value = next((fields[field] for field in _ALIASES.get(name, (name,)) if fields.get(field)), "")
    return _text(value or (line.user if name == "owner" else ""))


def _text(value: object) -> str:
    return ", ".join(map(str, value)) if isinstance(value, list) else str(value)


def _filled(text: str, **values: str) -> Markup:
    """A sentence with its values emphasised. A value that is markup already stays as it is."""
    marked = {
        name: value if isinstance(value, Markup) else Markup('<bdi class="key named">{}</bdi>').format(value)
        for name, value in values.items()
    }
    return escape(text).format(**marked)


def _of_deleted_keys(visit: Visit, line: Line) -> Markup:
    keys = [each.key for each in line.keys]
    count, bucket = line.keys_count or len(keys), line.bucket
    if not keys:
        return _filled(visit.t("Delete objects in {bucket}"), bucket=bucket)
    if count == 1:
        return _filled(visit.t("Delete {object}"), object=f"{bucket}/{keys[0]}")
    shown = keys[: limits.console_audit_keys_max]
    text = visit.tn(
        count,
        "Delete {count} object in {bucket}: {keys}",
        "Delete {count} objects in {bucket}: {keys}",
        bucket="{bucket}",
        keys="{keys}",
    )
    return _filled(text, bucket=bucket, keys=", ".join(shown + ["…"] * (count > len(shown))))


def _of_permissions(visit: Visit, fields: Fields) -> list[Markup]:
    """A sentence for each change of a call that changes the permissions of a user or group."""
    name, buckets = _text(fields.get("user") or fields.get("group", "")), _listed(fields, "buckets")

    def titles(field: str) -> str:
        policies = [each for each in _listed(fields, field) if each not in (NO_OWN_BUCKETS, DISABLED)]
        scoped = [f"{policy}@{', '.join(buckets)}" for policy in policies] if buckets else policies
        return ", ".join(describe(visit, each) for each in scoped)

    def named(policy: str, field: str) -> str:
        return policy if policy in _listed(fields, field) else ""

    changes = (
        (visit.t("Give {name} the permission {what}"), titles("attach")),
        (visit.t("Remove the permission {what} from {name}"), titles("detach")),
        (visit.t("Forbid {name} to create buckets"), named(NO_OWN_BUCKETS, "attach")),
        (visit.t("Allow {name} to create buckets"), named(NO_OWN_BUCKETS, "detach")),
        (
            visit.t("Disable the user {name}") if "user" in fields else visit.t("Disable the group {name}"),
            named(DISABLED, "attach"),
        ),
        (
            visit.t("Enable the user {name}") if "user" in fields else visit.t("Enable the group {name}"),
            named(DISABLED, "detach"),
        ),
        (visit.t("Add {name} to the group {what}"), _text(fields.get("join", ""))),
        (visit.t("Remove {name} from the group {what}"), _text(fields.get("leave", ""))),
        (
            visit.t("Set the permissions boundary of {name} to {what}"),
            _text(fields.get("boundary", "")) or "–" * ("boundary" in fields),
        ),
    )
    return [_filled(text, name=name, what=what) for text, what in changes if what]


def _listed(fields: Fields, name: str) -> list[str]:
    """A list that was too long for its line has become text."""
    value = fields.get(name, [])
    return [str(each) for each in value] if isinstance(value, list) else [str(value)]
