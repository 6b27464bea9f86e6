"""Something of every kind that release 0.2 added: policies, roles, locks, encryption, trash, events.   Floor: tests.

Law: nothing of it expires before 2036, when the trash does; the target of the events is a port where nothing listens,
so they wait in the outbox. `promises` says what has to hold of it.
"""

import json
from datetime import UTC, datetime
from typing import Any, Final

from tests.harness.clients import AskedNode
from tests.released.contents import Keys, put

GUARDED: Final = "guarded"  # a bucket that policies of every kind are about
LOCKED: Final = "locked"
ENCRYPTED: Final = "encrypted"
BY_DEFAULT: Final = "encrypted-by-default"
WITH_TRASH: Final = "with-trash"
IN_TRASH: Final = "in-trash"  # a deleted bucket
ANNOUNCED: Final = "announced"
LIMITED: Final = "limited"

TARGET: Final = "hook"
EVENTS_COUNT: Final = 4
ROLE: Final = "arn:aws:iam::000000000000:role/auditor"
PASSWORD: Final = "the password of alice"
UNTIL: Final = datetime(2099, 1, 1, tzinfo=UTC)
CUSTOMER_PREFIX: Final = "sse-c/"
CUSTOMER_KEY: Final = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "thirty-two bytes of the customer"}

_CLOSED_PORT: Final = "http://127.0.0.1:1/events"
_SEGMENTS: Final = b"more than one encrypted segment " * 2200  # ciphertext does not pack


def fill_features(node: AskedNode, keys: Keys) -> Keys:
    """Add to a cluster that `contents.fill` has filled; return the keys of all users."""
    root = node.client(**keys["root"])
    guard(root)
    keys = keys | make_limited_keys(node) | make_members(node.client(**keys["root"], service="iam"))
    lock(root)
    encrypt(root, node)
    discard(root, node)
    announce(root, node)
    configure(root, node)
    return keys


def policy(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def rule(effect: str, action: str, below: str, **more: Any) -> dict[str, Any]:
    return {"Effect": effect, "Action": action, "Resource": f"arn:aws:s3:::{GUARDED}{below}"} | more


PUT_ONLY: Final = policy(rule("Allow", "s3:PutObject", "/*"))


def guard(root: Any) -> None:
    """A bucket policy with a public prefix, a Deny and a condition."""
    root.create_bucket(Bucket=GUARDED)
    for key in ("public/notice", "public/draft", "team/plan", "team/salaries", "home/nora/diary", "audit/report"):
        put(root, GUARDED, key, f"the {key}".encode())
    text = policy(
        rule("Allow", "s3:GetObject", "/public/*", Principal="*"),
        rule("Deny", "s3:GetObject", "/public/draft", Principal="*", Condition={"Null": {"aws:username": "true"},
             "StringEquals": {"aws:PrincipalType": "Anonymous"}}),
    )  # fmt: skip
    root.put_bucket_policy(Bucket=GUARDED, Policy=text)


def make_limited_keys(node: AskedNode) -> Keys:
    """By the admin API: a user and a key that may only PutObject, a ready-made policy, a disabled key, a password."""
    for name in ("uploader", "writer"):
        node.ask("user-create", name=name)
    node.ask("policy-put", policy="put-only", text=PUT_ONLY)
    node.ask("rights", user="uploader", attach=["put-only"])
    node.say("user", "attach", "writer", "read-write", "--bucket", GUARDED)
    node.ask("user-password", user="alice", secret_password=PASSWORD)
    (file := node.data.with_name("put-only.json")).write_text(PUT_ONLY)
    limits = {
        "uploader": ("uploader",),
        "writer": ("writer", "--expires", "3650d"),
        "put-only key": ("writer", "--policy", str(file)),
        "read-only key": ("writer", "--read-only", "--bucket", GUARDED),
        "disabled key": ("writer",),
    }
    made = {name: json.loads(node.say("key", "create", *words, "--json")) for name, words in limits.items()}
    node.say("key", "disable", made["disabled key"]["access_key"])
    return {name: {field: key[field] for field in ("access_key", "secret_key")} for name, key in made.items()}


def make_members(iam: Any) -> Keys:
    """By IAM: members of root's account with a group, an inline policy and a boundary, and a role."""

    def shared(name: str, *statements: dict[str, Any]) -> str:
        return str(iam.create_policy(PolicyName=name, PolicyDocument=policy(*statements))["Policy"]["Arn"])

    team = shared("team", rule("Allow", "s3:GetObject", "/team/*"), rule("Deny", "s3:*", "/team/salaries"))
    iam.create_group(GroupName="team")
    iam.attach_group_policy(GroupName="team", PolicyArn=team)
    nora = iam.create_user(UserName="nora", Tags=[{"Key": "floor", "Value": "2"}])["User"]["Arn"]
    iam.add_user_to_group(GroupName="team", UserName="nora")
    home = policy(rule("Allow", "s3:GetObject", "/home/${aws:username}/*"))
    iam.put_user_policy(UserName="nora", PolicyName="home", PolicyDocument=home)
    iam.create_user(UserName="bounded", PermissionsBoundary=shared("audit", rule("Allow", "s3:Get*", "/audit/*")))
    iam.attach_user_policy(UserName="bounded", PolicyArn="arn:aws:iam::aws:policy/AmazonS3FullAccess")
    trust = policy({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": nora}})
    iam.create_role(RoleName="auditor", AssumeRolePolicyDocument=trust)
    reports = policy(rule("Allow", "s3:GetObject", "/audit/*"))
    iam.put_role_policy(RoleName="auditor", PolicyName="reports", PolicyDocument=reports)
    made = {name: iam.create_access_key(UserName=name)["AccessKey"] for name in ("nora", "bounded")}
    return {
        name: {"access_key": key["AccessKeyId"], "secret_key": key["SecretAccessKey"]} for name, key in made.items()
    }


def lock(root: Any) -> None:
    """Both modes of retention, a legal hold, and the default of the bucket."""
    root.create_bucket(Bucket=LOCKED, ObjectLockEnabledForBucket=True)
    for mode in ("COMPLIANCE", "GOVERNANCE"):
        put(root, LOCKED, mode.lower(), b"retained", ObjectLockMode=mode, ObjectLockRetainUntilDate=UNTIL)
    put(root, LOCKED, "held", b"held", ObjectLockLegalHoldStatus="ON")
    default = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Years": 50}}}
    root.put_object_lock_configuration(Bucket=LOCKED, ObjectLockConfiguration=default)
    put(root, LOCKED, "by default", b"retained by its bucket")


def encrypt(root: Any, node: AskedNode) -> None:
    """Each method, small and large, under two versions of a key, in parts, and by the default of a bucket."""
    root.create_bucket(Bucket=ENCRYPTED)
    node.ask("encryption-key-add", name="team")
    kms = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "team"}
    put(root, ENCRYPTED, "sse-kms/first key", b"under the first version", **kms)
    node.ask("encryption-key-rotate", name="team")
    put(root, ENCRYPTED, "sse-kms/second key", b"under the second version", **kms)
    put(root, ENCRYPTED, "sse-s3/segments", _SEGMENTS, ServerSideEncryption="AES256", ChecksumAlgorithm="SHA256")
    put(root, ENCRYPTED, f"{CUSTOMER_PREFIX}small", b"of the customer", **CUSTOMER_KEY)
    asked = {"Bucket": ENCRYPTED, "Key": "sse-s3/in parts"}
    asked["UploadId"] = root.create_multipart_upload(**asked, ServerSideEncryption="AES256")["UploadId"]
    part = {"PartNumber": 1, "ETag": root.upload_part(**asked, PartNumber=1, Body=b"the only part")["ETag"]}
    root.complete_multipart_upload(**asked, MultipartUpload={"Parts": [part]})
    root.create_bucket(Bucket=BY_DEFAULT)
    rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "team"}}]
    root.put_bucket_encryption(Bucket=BY_DEFAULT, ServerSideEncryptionConfiguration={"Rules": rules})
    put(root, BY_DEFAULT, "object", b"encrypted by its bucket")


def discard(root: Any, node: AskedNode) -> None:
    """A deleted object that is encrypted, an overwritten one, and a deleted bucket."""
    for bucket in (WITH_TRASH, IN_TRASH):
        root.create_bucket(Bucket=bucket)
        node.ask("trash-set", bucket=bucket, days=3650)
        put(root, bucket, "deleted", f"deleted from {bucket}".encode(), ServerSideEncryption="AES256")
        root.delete_object(Bucket=bucket, Key="deleted")
    for body in (b"overwritten", b"current"):
        put(root, WITH_TRASH, "replaced", body)
    root.delete_bucket(Bucket=IN_TRASH)


def announce(root: Any, node: AskedNode) -> None:
    """EVENTS_COUNT events that wait for their target."""
    node.ask("target-add", name=TARGET, kind="webhook", address=_CLOSED_PORT)
    root.create_bucket(Bucket=ANNOUNCED)
    only = {"Key": {"FilterRules": [{"Name": "suffix", "Value": ".jpg"}]}}
    events = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:ObjectTagging:*"]
    queue = {"Id": "pictures", "QueueArn": f"arn:aws:sqs:::{TARGET}", "Events": events, "Filter": only}
    root.put_bucket_notification_configuration(
        Bucket=ANNOUNCED, NotificationConfiguration={"QueueConfigurations": [queue]}, SkipDestinationValidation=True
    )
    for key in ("cat.jpg", "a dog.jpg", "not announced"):
        put(root, ANNOUNCED, key, b"a picture")
    root.put_object_tagging(Bucket=ANNOUNCED, Key="cat.jpg", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    root.delete_object(Bucket=ANNOUNCED, Key="a dog.jpg")


def configure(root: Any, node: AskedNode) -> None:
    """A quota that is used up, a lifecycle rule and a website."""
    root.create_bucket(Bucket=LIMITED)
    node.ask("quota-set", bucket=LIMITED, objects_max=1)
    put(root, LIMITED, "index.html", b"<h1>the only object</h1>")
    expiry = {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 30}}
    root.put_bucket_lifecycle_configuration(Bucket=LIMITED, LifecycleConfiguration={"Rules": [expiry]})
    root.put_bucket_website(Bucket=LIMITED, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
