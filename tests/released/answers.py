"""Everything that a cluster answers about what it stores, as JSON.        Floor: tests.

Law: asks for what the lists name, so nothing stored is left out; two clusters with the same contents give the same
text. What names a single request is left out, bodies are told by their length and SHA-256.
"""

import json
import re
from collections.abc import Callable, Iterator
from datetime import datetime
from hashlib import sha256
from typing import Any, Final

from botocore.exceptions import ClientError

from tests.harness.clients import AskedNode
from tests.released.contents import DELETED, SHARED, Keys
from tests.released.features import CUSTOMER_KEY, CUSTOMER_PREFIX, IN_TRASH, WITH_TRASH

_OF_BUCKETS: Final = (
    "get_bucket_location", "get_bucket_versioning", "get_bucket_tagging", "get_bucket_cors", "get_bucket_acl",
    "get_bucket_ownership_controls", "get_public_access_block", "get_bucket_policy_status", "list_objects",
    "list_objects_v2", "list_object_versions", "list_multipart_uploads",
)  # fmt: skip
_OF_BUCKETS_SINCE_SECOND: Final = (
    "get_bucket_policy", "get_object_lock_configuration", "get_bucket_encryption", "get_bucket_website",
    "get_bucket_lifecycle_configuration", "get_bucket_notification_configuration",
)  # fmt: skip
_ATTRIBUTES: Final = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"]

Clients = dict[str, Any]  # by user; "nobody" signs nothing


def answers(node: AskedNode, keys: Keys, has_features: bool = False) -> dict[str, Any]:
    """All of it, as one document. `has_features`: also of what release 0.2 added."""
    clients = clients_of(node, keys)
    return {
        "cluster": of_cluster(node, clients),
        "objects": of_objects(clients["root"]),
        "rights": of_rights(clients),
    } | ({"features": of_features(node, keys)} if has_features else {})


def clients_of(node: AskedNode, keys: Keys) -> Clients:
    return {name: node.client(**key) for name, key in keys.items()} | {"nobody": node.client("", "")}


def of_cluster(node: AskedNode, clients: Clients) -> dict[str, Any]:
    """Users, settings, and every bucket with its lists."""
    root = clients["root"]
    return {
        "users": _without(json.loads(node.say("user", "list", "--json")), "last_used_at"),
        "settings": node.say("settings").splitlines(),
        "listed": {name: answer(client.list_buckets) for name, client in clients.items()},
        "buckets": {bucket: _of_bucket(root, bucket) for bucket in [*_buckets(root), DELETED]},
    }


def of_objects(root: Any) -> list[dict[str, Any]]:
    """Every version, with its bytes."""
    found = []
    for bucket in _buckets(root):
        listed = root.list_object_versions(Bucket=bucket)
        assert not listed["IsTruncated"], f"{bucket} has more than one page"
        found += [_of_version(root, Bucket=bucket, **_names(each)) for each in listed.get("Versions", [])]
    return found


def of_rights(clients: Clients) -> dict[str, Any]:
    """What users are answered who are not root: about every bucket, and about each object where something is shared."""
    root, others = clients["root"], {name: client for name, client in clients.items() if name != "root"}
    found: dict[str, Any] = {name: {} for name in others}
    for bucket in _buckets(root):
        listed = [each["Key"] for each in root.list_objects_v2(Bucket=bucket)["Contents"]] if bucket in SHARED else []
        for name, client in others.items():
            objects = {key: answer(client.get_object, Bucket=bucket, Key=key) for key in listed}
            found[name][bucket] = {"list": answer(client.list_objects_v2, Bucket=bucket), "objects": objects}
    return found


def of_features(node: AskedNode, keys: Keys) -> dict[str, Any]:
    """Documents of buckets, the account, and what operators have defined. Ready-made policies are not stored."""
    root, iam = node.client(**keys["root"]), node.client(**keys["root"], service="iam")
    account = answer(iam.get_account_authorization_details, Filter=["User", "Group", "Role", "LocalManagedPolicy"])
    targets = node.ask("target-list")
    return {
        "documents": {
            bucket: {name: answer(getattr(root, name), Bucket=bucket) for name in _OF_BUCKETS_SINCE_SECOND}
            for bucket in _buckets(root)
        },
        "account": _without(account, "RoleLastUsed"),
        "policies": [each for each in node.ask("policy-list") if not each["is_ready_made"]],
        "groups": node.ask("group-list"),
        "encryption keys": node.ask("encryption-key-list"),
        "usage": node.ask("usage-buckets"),
        "deleted buckets": (deleted := node.ask("trash-buckets")),
        "trash": {
            name: node.ask("trash-list", bucket=bucket)["objects"]
            for name, bucket in ((WITH_TRASH, WITH_TRASH), (IN_TRASH, deleted[0]["bucket"]))
        },
        "targets": _without(targets, "waiting"),
        "events waiting": [each["waiting"]["events_count"] for each in targets],
    }


def _without(value: Any, name: str) -> Any:
    """Leave out a field that changes by itself."""
    if isinstance(value, dict):
        return {field: _without(each, name) for field, each in value.items() if field != name}
    return [_without(each, name) for each in value] if isinstance(value, list) else value


def _buckets(root: Any) -> list[str]:
    return [bucket["Name"] for bucket in root.list_buckets()["Buckets"]]


def answer(call: Callable[..., Any], **asked: Any) -> Any:
    """One answer, or the status and code of a refusal."""
    try:
        found = call(**asked)
    except ClientError as error:
        return [error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]["Code"]]
    status = found.pop("ResponseMetadata")["HTTPStatusCode"]
    assert status in (200, 204), f"{asked}: {status}"
    return _plain(found)


_SETTINGS = "/settings"  # a later release has more of them, after the others
# What Amazon S3 does not send either, as the changelog of 0.13 says: the empty prefix of a list of uploads, checksums
# in the list of the parts of an upload without an algorithm, and the expiry of an object that is read by its version.
_LEFT_OUT = re.compile(r"/list_multipart_uploads/Prefix$|/parts/\d+/Parts/\d+/Checksum\w+$|/object/Expiration$")
# Nor does it send the count of parts after a composite checksum among the attributes of an object.
_WITHOUT_COUNT = re.compile(r"/attributes/Checksum/Checksum\w+$")


def _is_corrected(before: Any, now: Any, where: str) -> bool:
    if _WITHOUT_COUNT.search(where):
        return isinstance(before, str) and before.partition("-")[0] == now
    return now is None and _LEFT_OUT.search(where) is not None


def _users_first(grants: list[Any]) -> list[Any]:
    """Releases up to 0.13 listed the groups first, as the changelog of 0.14 says."""
    return sorted(grants, key=lambda grant: grant["Grantee"]["Type"] == "Group")


def lost(before: Any, now: Any, where: str = "") -> Iterator[str]:
    """What was told before and is told otherwise now, or not at all. That more is told is no loss."""
    if where.endswith("/Grants") and isinstance(before, list) and isinstance(now, list):
        before, now = _users_first(before), _users_first(now)
    if isinstance(before, dict) and isinstance(now, dict):
        for name, value in before.items():
            if name != "used_at":  # nodes record the use of a key in the background, also between two questions
                yield from lost(value, now.get(name), f"{where}/{name}")
    elif isinstance(before, list) and isinstance(now, list) and (len(before) == len(now) or where.endswith(_SETTINGS)):
        for at, pair in enumerate(zip(before, now, strict=not where.endswith(_SETTINGS))):
            yield from lost(*pair, f"{where}/{at}")
    elif before != now and not _is_corrected(before, now, where):
        yield f"{where}: {before!r} was told, and now {now!r}"


def _plain(value: Any) -> Any:
    match value:
        case dict():
            return {name: _plain(each) for name, each in value.items()}
        case list():
            return [_plain(each) for each in value]
        case datetime():
            return value.isoformat()
        case str() | int() | None:
            return value
        case _:
            data = value.read()
            return {"bytes": len(data), "sha256": sha256(data).hexdigest()}


def _of_bucket(root: Any, bucket: str) -> dict[str, Any]:
    found = {name: answer(getattr(root, name), Bucket=bucket) for name in _OF_BUCKETS}
    uploads = found["list_multipart_uploads"]
    open_ = uploads.get("Uploads", []) if isinstance(uploads, dict) else []
    return found | {"parts": [answer(root.list_parts, Bucket=bucket, **_names(each, "UploadId")) for each in open_]}


def _names(listed: dict[str, Any], second: str = "VersionId") -> dict[str, str]:
    return {"Key": listed["Key"], second: listed[second]}


def _of_version(root: Any, **asked: str) -> dict[str, Any]:
    key = CUSTOMER_KEY if asked["Key"].startswith(CUSTOMER_PREFIX) else {}
    found = answer(root.get_object, **asked, **key, ChecksumMode="ENABLED")
    promised = found["Metadata"].get("sha256", found["Body"]["sha256"])
    assert found["Body"]["sha256"] == promised, f"{asked}: other bytes than were stored"
    more = {}
    if found.get("TagCount"):
        more["tags"] = answer(root.get_object_tagging, **asked)
    if "-" in found["ETag"]:
        more["attributes"] = answer(root.get_object_attributes, **asked, ObjectAttributes=_ATTRIBUTES)
    if asked["Bucket"] in SHARED:
        more["acl"] = answer(root.get_object_acl, **asked)
    return asked | {"object": found} | more
