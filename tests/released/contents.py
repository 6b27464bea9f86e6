"""Something of every kind that release 0.1 stores, put in by boto3 and the command line.        Floor: tests.

Law: bodies repeat themselves, so that a directory packs well; the metadata of an object names the SHA-256 of its bytes.
"""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256
from http.client import HTTPConnection
from typing import Any, Final
from urllib.parse import urlsplit

from tests.harness.clients import AskedNode

MIB: Final = 1 << 20
BLOB: Final = b"mys3d keeps the bytes. " * (4 * MIB // 23) + b"." * (4 * MIB % 23)  # as large as a blob can be
STAGED: Final = BLOB * 33 + b"the end"  # more blobs than a row names by itself
PART: Final = BLOB + BLOB[:MIB]  # the smallest that S3 takes, but for the last one
TAGS: Final = "colour=blue&empty=&of+the+sea=%E6%B5%B7"
EVERYONE: Final = "http://acs.amazonaws.com/groups/global/AllUsers"

SHARED: Final = ("of-alice", "blocked", "enforced", "guarded")  # buckets that others than root may have a right to
DELETED: Final = "removed-again"  # a bucket
UPLOADS: Final = "uploads"
OPEN_KEY: Final = "open/upload"

ODD_KEYS: Final = (
    "nul\0inside", "\0", "/", "//", "/leads", "trails/", "a//b", "a/../b", ".", "..", "  blanks  ",
    "line\nend", "<tag> & \"quotes\" 'here'", "海/ναῦς/корабль/🚢", "e\u0301 is not \u00e9", "\u00e9",
    "plus+and%20percent", "\uffff\U0010ffff", "k" * 1024, "海" * 341,
)  # fmt: skip

Keys = dict[str, dict[str, str]]  # user -> access_key, secret_key


def fill(node: AskedNode, root_key: dict[str, str], is_large: bool = True) -> Keys:
    """Fill the cluster of `node`; return the keys of its users, root among them."""
    keys = {"root": root_key} | make_users(node)
    root, alice, bob = (node.client(**keys[name]) for name in ("root", "alice", "bob"))
    put_plain(root)
    if is_large:
        put_large(root)
    put_versions(root)
    put_suspended(root)
    share(root, alice, bob, node)
    describe_buckets(root)
    begin_uploads(root)
    root.create_bucket(Bucket=DELETED)
    put(root, DELETED, "object", b"removed")
    root.delete_object(Bucket=DELETED, Key="object")
    root.delete_bucket(Bucket=DELETED)
    return keys


def generated_key(node: AskedNode) -> dict[str, str]:
    """Root's, which the node made at its first start."""
    told = dict(line.removeprefix("export ").split("=", 1) for line in node.say("env").splitlines())
    return {"access_key": told["AWS_ACCESS_KEY_ID"], "secret_key": told["AWS_SECRET_ACCESS_KEY"]}


def put(client: Any, bucket: str, key: str, body: bytes, **more: Any) -> str:
    """Return the version that was made; the bytes that are read back must be those of the metadata."""
    metadata = {"sha256": sha256(body).hexdigest()} | more.pop("Metadata", {})
    made: str = client.put_object(Bucket=bucket, Key=key, Body=body, Metadata=metadata, **more).get("VersionId", "null")
    return made


def make_users(node: AskedNode) -> Keys:
    for name, *email in (("alice", "--email", "alice@example.org"), ("bob",), ("carol",)):
        node.say("user", "create", name, *email)
    keys = {name: json.loads(node.say("key", "create", name, "--json")) for name in ("alice", "bob", "carol")}
    for _ in range(2):
        spare = json.loads(node.say("key", "create", "alice", "--json"))
    node.say("key", "delete", spare["access_key"])
    node.say("user", "delete", "carol")
    node.say("settings", "straggler_ms=275", "dead_after_ms=61000")
    node.say("token")
    node.say("scrub", "start")
    names = ("access_key", "secret_key")
    return {user: {name: keys[user][name] for name in names} for user in ("alice", "bob")}


def put_plain(root: Any) -> None:
    """A bucket that never kept versions: sizes, keys, headers, checksums, copies."""
    root.create_bucket(Bucket="plain")
    for size in (0, 1, 4096, 65_536, 65_537):
        put(root, "plain", f"size/{size:06}", BLOB[:size])
    root.put_object(Bucket="plain", Key="bare", Body=b"without metadata")
    for number, key in enumerate(ODD_KEYS):
        put(root, "plain", key, f"odd key {number}".encode())
    for algorithm in ("CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"):
        put(root, "plain", f"checksum/{algorithm}", b"checked", ChecksumAlgorithm=algorithm)
    put(
        root, "plain", "described", b"described", Tagging=TAGS, ContentType="text/x-log; charset=utf-8",
        CacheControl="max-age=60", ContentDisposition='attachment; filename="a b"', ContentEncoding="identity",
        ContentLanguage="el", Expires="Thu, 01 Jan 2099 00:00:00 GMT",
        Metadata={"Mixed-Case": "=?UTF-8?Q?=CE=B1?=", "blank": ""},
    )  # fmt: skip
    root.copy_object(Bucket="plain", Key="copy", CopySource={"Bucket": "plain", "Key": "described"})
    for key in ("replaced", "replaced", "removed", "size/000001"):
        put(root, "plain", key, f"last of {key}".encode())
    root.delete_object(Bucket="plain", Key="removed")


def put_large(root: Any) -> None:
    """A body of several blobs in one row; of more blobs, one that a copy shared and now has, and one that is dead."""
    put(root, "plain", "large/blobs", PART)
    put(root, "plain", "large/staged", STAGED)
    root.copy_object(Bucket="plain", Key="large/copy", CopySource={"Bucket": "plain", "Key": "large/staged"})
    put(root, "plain", "large/staged", b"shorter")
    put(root, "plain", "large/removed", STAGED)
    root.delete_object(Bucket="plain", Key="large/removed")


@contextmanager
def broken_off(root: Any) -> Iterator[None]:
    """Inside, a large PUT waits in its middle for the rest of its body; the first of its blobs have been named."""
    url = urlsplit(root.generate_presigned_url("put_object", Params={"Bucket": "plain", "Key": "large/unfinished"}))
    blobs_count = 300  # they are named by 256
    connection = HTTPConnection(url.netloc, timeout=60)
    try:
        connection.putrequest("PUT", f"{url.path}?{url.query}")
        connection.putheader("Content-Length", str(2 * blobs_count * len(BLOB)))
        connection.endheaders()
        for _ in range(blobs_count):
            connection.send(BLOB)
        yield
    finally:
        connection.close()


def put_versions(root: Any) -> None:
    """A bucket that keeps versions, with null versions of before, delete markers, and versions that were removed."""
    root.create_bucket(Bucket="kept")
    put(root, "kept", "from before", b"null version")
    put(root, "kept", "null below", b"null version")
    root.put_bucket_versioning(Bucket="kept", VersioningConfiguration={"Status": "Enabled"})
    put(root, "kept", "null below", b"newer")
    made = [put(root, "kept", "many", f"version {number}".encode()) for number in range(4)]
    root.delete_object(Bucket="kept", Key="many", VersionId=made[1])
    tags = {"TagSet": [{"Key": "of", "Value": "an old version"}]}
    root.put_object_tagging(Bucket="kept", Key="many", VersionId=made[0], Tagging=tags)
    for key in ("marked", "marked and back", "marker alone"):
        if key != "marker alone":
            put(root, "kept", key, b"below a marker")
        root.delete_object(Bucket="kept", Key=key)
    put(root, "kept", "marked and back", b"above a marker")


def put_suspended(root: Any) -> None:
    """A bucket that has kept versions and stopped."""
    root.create_bucket(Bucket="suspended")
    root.put_bucket_versioning(Bucket="suspended", VersioningConfiguration={"Status": "Enabled"})
    for key in ("replaced", "marked"):
        put(root, "suspended", key, b"a version")
    root.put_bucket_versioning(Bucket="suspended", VersioningConfiguration={"Status": "Suspended"})
    for number in range(2):
        put(root, "suspended", "replaced", f"null version {number}".encode())
    root.delete_object(Bucket="suspended", Key="marked")


def share(root: Any, alice: Any, bob: Any, node: AskedNode) -> None:
    """Lists of grants on buckets and objects, with and without effect."""
    ids = {user["name"]: user["id"] for user in json.loads(node.say("user", "list", "--json"))}
    alice.create_bucket(Bucket="of-alice", ObjectOwnership="ObjectWriter", ACL="private")
    alice.put_bucket_acl(Bucket="of-alice", GrantWrite=f"id={ids['bob']}", GrantFullControl=f"id={ids['alice']}")
    put(alice, "of-alice", "for everyone", b"public", ACL="public-read")
    put(alice, "of-alice", "for alice", b"private")
    put(alice, "of-alice", "for bob", b"granted", GrantRead=f"id={ids['bob']}")
    put(bob, "of-alice", "by bob", b"written into the bucket of another user", ACL="bucket-owner-full-control")
    put(bob, "of-alice", "by bob alone", b"its writer keeps it")
    for bucket, ownership in (("blocked", "ObjectWriter"), ("enforced", "BucketOwnerPreferred")):
        root.create_bucket(Bucket=bucket, ObjectOwnership=ownership)
        put(root, bucket, "was public", b"public once", ACL="public-read")
    block = {
        "BlockPublicAcls": True,
        "IgnorePublicAcls": True,
        "BlockPublicPolicy": False,
        "RestrictPublicBuckets": False,
    }
    root.put_public_access_block(Bucket="blocked", PublicAccessBlockConfiguration=block)
    rules = {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    root.put_bucket_ownership_controls(Bucket="enforced", OwnershipControls=rules)


def describe_buckets(root: Any) -> None:
    """Tags, and rules for other origins."""
    tags = [{"Key": "team", "Value": "storage"}, {"Key": "πλοῖον", "Value": ""}]
    root.create_bucket(Bucket="described", CreateBucketConfiguration={"Tags": tags[:1]})
    root.put_bucket_tagging(Bucket="described", Tagging={"TagSet": tags})
    rules = [
        {"ID": "app", "AllowedOrigins": ["https://*.example.org"], "AllowedMethods": ["GET", "PUT"],
         "AllowedHeaders": ["x-*"], "ExposeHeaders": ["ETag"], "MaxAgeSeconds": 600},
        {"AllowedOrigins": ["*"], "AllowedMethods": ["HEAD"]},
    ]  # fmt: skip
    root.put_bucket_cors(Bucket="described", CORSConfiguration={"CORSRules": rules})


def begin_uploads(root: Any) -> None:
    """One upload that is open, with a part that was sent twice; two that were completed, one that was aborted."""
    root.create_bucket(Bucket=UPLOADS)
    for algorithm, kind in (("CRC32", "COMPOSITE"), ("CRC64NVME", "FULL_OBJECT")):
        asked = begin(root, f"completed/{kind}", PART + b"last", ChecksumAlgorithm=algorithm, ChecksumType=kind)
        send(root, asked, 1, PART, ChecksumAlgorithm=algorithm)
        send(root, asked, 2, b"last", ChecksumAlgorithm=algorithm)
        finish(root, asked)
    asked = begin(root, OPEN_KEY, PART + b"last", Tagging=TAGS, ContentType="text/plain")
    send(root, asked, 1, PART)
    send(root, asked, 7, b"to be replaced")
    send(root, asked, 7, b"last")
    aborted = begin(root, "aborted", b"nothing")
    send(root, aborted, 1, b"nothing")
    root.abort_multipart_upload(**aborted)


def begin(root: Any, key: str, body: bytes, **more: Any) -> dict[str, str]:
    metadata = {"sha256": sha256(body).hexdigest()}
    made = root.create_multipart_upload(Bucket=UPLOADS, Key=key, Metadata=metadata, **more)
    return {"Bucket": UPLOADS, "Key": key, "UploadId": made["UploadId"]}


def send(root: Any, asked: dict[str, str], number: int, body: bytes, **more: Any) -> None:
    root.upload_part(**asked, PartNumber=number, Body=body, **more)


def finish(root: Any, asked: dict[str, str]) -> None:
    """Complete an upload from the parts that it has."""
    names = ("PartNumber", "ETag", "ChecksumCRC32", "ChecksumCRC64NVME")
    parts = [{name: part[name] for name in names if name in part} for part in root.list_parts(**asked)["Parts"]]
    root.complete_multipart_upload(**asked, MultipartUpload={"Parts": parts})
