"""What a policy refuses is refused on every detour: copies, renames, attributes, and bodies that arrive slowly."""

from dataclasses import replace
from typing import Any

import pytest
import trio
import trio.testing
from trio.testing import MockClock

from mys3d import limits
from mys3d.model.names import AccessKey, NodeId, UserId
from mys3d.operations.dispatch import dispatch
from mys3d.policy.ready_made import text_of
from mys3d.registry.commands import CreateKey, CreateUser, DeleteKey, PutCredential
from mys3d.registry.rights import changed, of_user
from tests.operations.conftest import ACCESS_KEY, read_answer
from tests.operations.test_accounts import ANN, member
from tests.operations.test_identities import BOB, give, with_key
from tests.operations.test_identities import policy as own
from tests.operations.test_policies import policy as of_bucket

EVE = UserId("e" * 64)
BUCKET = "arn:aws:s3:::photos"


@pytest.fixture
async def photos(ann: Any) -> Any:
    """Ann, with an object in her bucket."""
    await ann("PUT", "/photos")
    await ann("PUT", "/photos/k", b"mine")
    return ann


async def allow(client: Any, action: Any, resource: Any = f"{BUCKET}/*", user: UserId = BOB) -> None:
    """Let a user do this, and nothing else."""
    await give(client, of_user(user), inline=(("own", own("Allow", action, resource)),))


async def test_a_rename_needs_the_right_to_read_and_to_remove_its_source(photos: Any, bob: Any) -> None:
    source = {"x-amz-rename-source": "k"}
    await allow(bob, ["s3:GetObject", "s3:PutObject"], f"{BUCKET}/public/*")
    assert (await bob("PUT", "/photos/public/x?renameObject", headers=source)).code == "AccessDenied"
    await allow(bob, ["s3:GetObject", "s3:PutObject"])
    assert (await bob("PUT", "/photos/public/x?renameObject", headers=source)).code == "AccessDenied"
    await allow(bob, ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"])
    assert (await bob("PUT", "/photos/public/x?renameObject", headers=source)).status == 200


async def test_who_may_not_list_learns_of_no_source_of_a_rename(photos: Any, bob: Any) -> None:
    await allow(bob, ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"])
    missing = {"x-amz-rename-source": "none"}
    assert (await bob("PUT", "/photos/x?renameObject", headers=missing)).code == "AccessDenied"


async def test_a_copy_is_decided_on_the_version_that_it_names(photos: Any, bob: Any) -> None:
    enabled = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    await photos("PUT", "/photos?versioning", enabled)
    secret = (await photos("PUT", "/photos/k", b"secret")).headers["x-amz-version-id"]
    await photos("PUT", "/photos/k", b"open")
    await bob("PUT", "/mine")
    await allow(bob, "s3:GetObject")
    old, new = f"photos/k?versionId={secret}", "photos/k"
    assert (await bob("PUT", "/mine/x", headers={"x-amz-copy-source": old})).code == "AccessDenied"
    assert (await bob("PUT", "/mine/x", headers={"x-amz-copy-source": new})).status == 200
    await allow(bob, "s3:GetObjectVersion")
    assert (await bob("PUT", "/mine/x", headers={"x-amz-copy-source": old})).status == 200
    for mark in ("", "?versionId=null"):  # a version in the query is none of the source
        assert (await bob("PUT", f"/mine/x{mark}", headers={"x-amz-copy-source": new})).status >= 400


async def test_attributes_of_an_object_need_the_right_to_read_it(photos: Any, bob: Any) -> None:
    wanted = {"x-amz-object-attributes": "ETag"}
    await allow(bob, "s3:GetObjectAttributes")
    assert (await bob("GET", "/photos/k?attributes", headers=wanted)).code == "AccessDenied"
    await allow(bob, ["s3:GetObjectAttributes", "s3:GetObject"])
    assert (await bob("GET", "/photos/k?attributes", headers=wanted)).status == 200


async def test_an_upload_that_others_may_read_needs_the_right_to_grant_it(photos: Any) -> None:
    """The owner of an object has that right; a member of an account and a limited key own none."""
    eve, public = await member(photos, "eve", ANN), {"x-amz-acl": "public-read"}
    await allow(eve, "s3:PutObject", user=EVE)
    limited = await with_key(photos, "LIMITED", policy=text_of("read-write", ["photos"]))
    for who in (eve, limited):
        assert (await who("PUT", "/photos/x", b"x", public)).code == "AccessDenied"
        assert (await who("POST", "/photos/x?uploads", headers=public)).code == "AccessDenied"
        assert (await who("PUT", "/photos/x", headers=public | {"x-amz-copy-source": "photos/k"})).status == 403
        assert (await who("PUT", "/photos/x", b"x", {"x-amz-acl": "bucket-owner-full-control"})).status == 200
    await allow(eve, ["s3:PutObject", "s3:PutObjectAcl"], user=EVE)
    for who in (eve, photos):
        assert (await who("PUT", "/photos/x", b"x", public)).status == 200


async def test_a_new_bucket_is_open_to_others_if_its_maker_may_grant_that(ann: Any) -> None:
    eve, public = await member(ann, "eve", ANN), {"x-amz-acl": "public-read-write"}
    await allow(eve, "s3:CreateBucket", "*", user=EVE)
    assert (await eve("PUT", "/open", headers=public)).code == "AccessDenied"
    assert (await eve("PUT", "/closed")).status == 200
    await allow(eve, ["s3:CreateBucket", "s3:PutBucketAcl"], "*", user=EVE)
    for who, name in ((eve, "open"), (ann, "open2")):
        assert (await who("PUT", f"/{name}", headers=public)).status == 200


async def test_a_user_with_a_slash_in_its_name_is_no_user_of_a_path(photos: Any, client: Any) -> None:
    """Only IAM's users have paths, and the policy of a bucket means them."""
    registry = client.services.ports.registry
    other = await member(client, "eve/dan", "")
    await registry.propose(CreateUser(UserId("d" * 64), "dan", "", ACCESS_KEY))
    await registry.propose(changed(of_user(UserId("d" * 64)), None, path="/eve/"))
    named = of_bucket("s3:GetObject", principal={"AWS": "arn:aws:iam::000000000000:user/eve/dan"})
    assert (await photos("PUT", "/photos?policy", named)).status == 204
    assert (await other("GET", "/photos/k")).code == "AccessDenied"
    named = of_bucket("s3:GetObject", principal={"AWS": "arn:aws:iam::000000000000:user/eve%2Fdan"})
    assert (await photos("PUT", "/photos?policy", named)).status == 204
    assert (await other("GET", "/photos/k")).status == 200
    await photos("DELETE", "/photos?policy")
    await photos("PUT", "/photos/home/dan/k", b"his")
    await allow(other, "s3:GetObject", f"{BUCKET}/home/${{aws:username}}/*", user=EVE)
    assert (await other("GET", "/photos/home/dan/k")).code == "AccessDenied"


async def test_an_upload_has_no_tags_that_its_sender_is_denied(photos: Any, bob: Any) -> None:
    tags = {"x-amz-tagging": "open=yes"}
    await allow(bob, ["s3:GetObject", "s3:PutObject", "s3:PutObjectTagging"])
    assert (await bob("PUT", "/photos/x", b"x", tags)).status == 200
    await photos("PUT", "/photos?policy", of_bucket("s3:PutObjectTagging", effect="Deny"))
    replaced = tags | {"x-amz-copy-source": "photos/x", "x-amz-tagging-directive": "REPLACE"}
    for method, url, headers in (("PUT", "x", tags), ("POST", "x?uploads", tags), ("PUT", "y", replaced)):
        assert (await bob(method, f"/photos/{url}", headers=headers)).code == "AccessDenied"
    assert (await bob("PUT", "/photos/x", b"x")).status == 200


@pytest.mark.parametrize("access_key", ["BOB", ACCESS_KEY])
async def test_a_secret_that_was_replaced_opens_nothing_on_a_node_that_is_behind(
    photos: Any, bob: Any, with_ports: Any, access_key: str
) -> None:
    cluster, there = photos.services.ports.registry.cluster, NodeId("2" * 32)
    await give(bob, of_user(BOB), ":administrator")
    behind = with_ports(replace(bob, access_key=access_key), registry=cluster.registry(there))
    cluster.heal(there)
    assert (await behind("GET", "/photos/k")).status == 200
    cluster.pause(there)
    registry, key = bob.services.ports.registry, AccessKey(access_key)
    sealed = bob.services.vault.seal(key, "another secret", bob.services.ports.entropy.token(12))
    if key == ACCESS_KEY:
        await registry.propose(PutCredential(key, sealed, "root", is_root=True, replace=True))
    else:
        await registry.propose(DeleteKey(key))
        await registry.propose(CreateKey(key, sealed, BOB))

    async def heal_soon() -> None:
        await trio.testing.wait_all_tasks_blocked()
        cluster.heal(there)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(heal_soon)
        assert (await behind("GET", "/photos/k")).code == "SlowDown"
    assert (await behind("GET", "/photos/k")).code == "SignatureDoesNotMatch"


class Revoked:
    """A slow body during which its sender loses all rights."""

    def __init__(self, client: Any, data: bytes) -> None:
        self._client, self._data = client, data

    def hurry(self, seconds: float) -> None:
        """It never waits."""

    def pause_after(self, seconds: float) -> None:
        """It never waits."""

    async def read(self) -> bytes:
        data, self._data = self._data, b""
        if data:
            await trio.sleep(limits.decision_seconds + 1)
            await give(self._client, of_user(BOB))
        return data


@pytest.mark.parametrize(
    ("method", "url", "body"),
    [
        ("PUT", "/photos?policy", of_bucket("s3:*")),
        ("PUT", "/photos/k?tagging", b"<Tagging><TagSet/></Tagging>"),
        ("PUT", "/photos/k", b"theirs"),
        ("POST", "/photos?delete", b"<Delete><Object><Key>k</Key></Object></Delete>"),
    ],
)
async def test_a_right_that_ends_while_the_body_arrives_is_none(
    photos: Any, bob: Any, autojump_clock: MockClock, method: str, url: str, body: bytes
) -> None:
    await give(bob, of_user(BOB), ":administrator")
    found = await read_answer(await dispatch(bob.services, bob.signed(method, url, body), Revoked(bob, body)))
    assert b"AccessDenied" in found.body
    assert (await photos("GET", "/photos/k")).body == b"mine"
