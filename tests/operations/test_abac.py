"""Attribute-based access control: policies see the tags of a bucket only while it is enabled."""

from typing import Any

import pytest

from mys3d.registry import members
from mys3d.registry.levels import LEVEL
from mys3d.registry.rights import of_user
from tests.operations.test_control import PHOTOS, ask, conditional, elements, limited_key, tag, tags_of
from tests.operations.test_identities import BOB, give, policy


async def switch(client: Any, status: str) -> Any:
    return await client("PUT", "/photos?abac", f"<AbacStatus><Status>{status}</Status></AbacStatus>".encode())


@pytest.fixture
async def photos(ann: Any) -> Any:
    """Ann, with an object in her tagged bucket."""
    await ann("PUT", "/photos")
    await ann("PUT", "/photos/k", b"data")
    await tag(ann, team="blue")
    return ann


@pytest.mark.parametrize("key", ["aws:ResourceTag/team", "s3:BucketTag/team"])
async def test_a_condition_sees_the_tags_of_the_bucket_while_it_is_enabled(photos: Any, bob: Any, key: str) -> None:
    await give(bob, of_user(BOB), inline=(("team", conditional("s3:GetObject", {"StringEquals": {key: "blue"}})),))
    for status, expected in (("Disabled", 403), ("Enabled", 200), ("Disabled", 403), ("Enabled", 200)):
        assert (await switch(photos, status)).status == 200
        assert (await photos("GET", "/photos?abac")).xml["Status"] == status
        assert (await bob("GET", "/photos/k")).status == expected
    await tag(photos, team="red")
    assert (await bob("GET", "/photos/k")).status == 403


async def test_s3s_own_operations_do_not_change_tags_that_policies_see(photos: Any) -> None:
    await switch(photos, "Enabled")
    document = f"<Tagging><TagSet>{elements(team='red')}</TagSet></Tagging>".encode()
    for method, body in (("PUT", document), ("DELETE", b"")):
        assert (await photos(method, "/photos?tagging", body)).code == "InvalidRequest"
    assert await tags_of(photos) == {"team": "blue"}


async def test_a_restricted_key_gives_no_access_through_the_switch_or_the_tags(photos: Any) -> None:
    limited = await limited_key(photos, policy("Allow", ["s3:PutBucketAbac", "s3:*Tag*"]))
    assert (await tag(limited, note="harmless")).status == 204
    assert (await switch(limited, "Enabled")).code == "AccessDenied"
    await switch(photos, "Enabled")
    assert (await tag(limited, team="red")).status == 403
    assert (await ask(limited, "DELETE", f"{PHOTOS}?tagKeys=team")).status == 403
    assert await tags_of(photos) == {"note": "harmless", "team": "blue"}


async def test_the_switch_is_refused_to_strangers_and_for_an_unknown_status(photos: Any, bob: Any) -> None:
    assert (await switch(bob, "Enabled")).code == (await bob("GET", "/photos?abac")).code == "AccessDenied"
    assert (await switch(photos, "On")).code == "MalformedXML"


async def test_it_is_not_enabled_before_all_nodes_know_it(photos: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(members, "BUCKET_TAG_CONDITIONS", LEVEL + 1)
    assert "Upgrade n1 first" in (await switch(photos, "Enabled")).message
    assert (await photos("GET", "/photos?abac")).xml["Status"] == "Disabled"
