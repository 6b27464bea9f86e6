"""Nothing that the owner of a bucket can do with S3 or IAM changes or hides a snapshot."""

import base64
import hashlib
import random
from urllib.parse import quote, unquote

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.snapshots import delete_snapshot
from mys3d.auth.transit import Transit
from mys3d.registry import queries, snapshots
from tests.auth.test_transit import WITH_TOKEN, MemoryVault
from tests.iam.conftest import Caller, refused
from tests.operations.test_encryption import AES, customer
from tests.operations.test_identities import policy
from tests.operations.test_rewrapping import UPDATE
from tests.operations.test_snapshots import ANN, MONDAY, grant, set_policy, take

VERSIONING = "<VersioningConfiguration><Status>{}</Status></VersioningConfiguration>"
BLOCKING = (
    b"<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType>"
    b"</BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>"
)
PAYER = b"<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>"


async def test_the_owner_cannot_make_a_snapshot_unreadable(client, ann, with_ports):
    objects = {"rewrapped": AES, "ransomed": {}, "renamed": {}, "version": {}, "secret": customer("k")}
    await grant(ann, ANN, policy("Allow", "s3:*"))
    await ann("PUT", "/photos")
    for key, headers in objects.items():
        await ann("PUT", f"/photos/{key}", key.encode(), headers)
    await take(ann)
    thief = with_ports(ann, key_server=Transit(MemoryVault(), WITH_TOKEN))
    for method, path, body, headers in (
        ("PUT", "/rewrapped?encryption", UPDATE, {}),
        ("PUT", "/ransomed", b"", {"x-amz-copy-source": "/photos/ransomed", **customer("x")}),
        ("PUT", "/other?renameObject", b"", {"x-amz-rename-source": "renamed"}),
        ("PUT", "?versioning", VERSIONING.format("Enabled").encode(), {}),
        ("PUT", "/version", b"new", {}),
        ("DELETE", "/version?versionId=null", b"", {}),
        ("PUT", "?encryption", BLOCKING, {}),
        ("PUT", "?requestPayment", PAYER, {}),
    ):
        headers["content-md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
        assert (await thief(method, f"/photos{path}", body, headers)).status < 300, path
    await set_policy(ann, {"Effect": "Deny", "Action": "*"})
    assert (await client("GET", f"{MONDAY}/renamed")).status == 403
    assert (await client("DELETE", "/photos?policy")).status == 204
    for key in objects:  # this client has no key server
        answer = await client("GET", f"{MONDAY}/{key}", headers=customer("k") if key == "secret" else {})
        assert answer.body == key.encode()


@pytest.mark.slow
async def test_the_head_of_an_account_cannot_join_its_own_groups(ann):
    await ann("PUT", "/photos")
    await take(ann)
    iam = Caller(ann)
    await iam.create_group(GroupName="all")
    await iam.put_group_policy(GroupName="all", PolicyName="all", PolicyDocument=policy("Allow", "*"))
    for name in ("ann", "a" * 64):
        assert await refused(iam.add_user_to_group(GroupName="all", UserName=name))
        assert await refused(
            iam.attach_user_policy(UserName=name, PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
        )
    assert (await ann("GET", MONDAY)).status == 403
    assert (await ann("DELETE", "/photos")).status == 403


LISTS = (
    ("list-type=2", "Contents", "continuation-token", "NextContinuationToken"),
    ("", "Contents", "marker", "NextMarker"),
    ("versions", "Version", "key-marker", "NextKeyMarker"),
)


async def listed(client, name, kind, prefix, delimiter, count):
    """The keys and common prefixes of all pages."""
    query, row, marker, following = kind
    url = f"{name}?encoding-type=url&prefix={quote(prefix, '')}&delimiter={quote(delimiter, '')}&max-keys={count}"
    names, after = [], ""
    while True:
        page = (await client("GET", "&".join(filter(None, (url, after, query))))).xml
        for tag, field in ((row, "Key"), ("CommonPrefixes", "Prefix")):
            rows = page.get(tag, [])
            names += [unquote(each[field]) for each in (rows if isinstance(rows, list) else [rows])]
        if page["IsTruncated"] == "false":
            return sorted(names)
        after = f"{marker}={quote(unquote(page[following]), '')}"


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
async def test_pages_of_a_snapshot_add_up_to_the_list_of_its_moment(client, monkeypatch, seed):
    chance, ports = random.Random(seed), client.services.ports
    keys = ["".join(chance.choices("ab/-\x01\U0010ffff", k=chance.randint(0, 3))) for _ in range(30)]
    keys = [chance.choice("ab") + key for key in keys]
    questions = [(prefix, delimiter) for prefix in ("", "a") for delimiter in ("", "/", "--", "b")]
    await client("PUT", "/photos")
    if seed % 2:
        await client("PUT", "/photos?versioning", VERSIONING.format("Enabled").encode())
    expected = {}
    for name in ("one", "two", "three", "four"):
        for key in chance.sample(keys, 15):
            await client(chance.choice(("PUT", "PUT", "DELETE")), f"/photos/{quote(key)}")
        await take(client, name)
        expected[name] = [await listed(client, "/photos", LISTS[0], *each, 1000) for each in questions]
    await delete_snapshot(ports, calls.DeleteSnapshot("photos", "two"))
    await ports.registry.propose(snapshots.SweepSnapshots(queries.bucket(ports.registry.view(), "photos").id))
    for name in ("one", "three"):
        for kind in LISTS:
            monkeypatch.setattr(limits, "list_skipped_keys_max", chance.randint(1, 3))
            bucket = f"/sthree-photos--{name}"
            pages = [await listed(client, bucket, kind, *each, chance.randint(1, 4)) for each in questions]
            assert pages == expected[name]
