"""A policy that is stored now allows the tags of an upload only by s3:PutObjectTagging; an older one as it did."""

import json
from typing import Any

import pytest

from mys3d.registry import members
from tests.iam.conftest import Caller, Make, assume, within

UPLOADS = ["s3:PutObject"]
HOLDERS = {"user": {"UserName": "carol"}, "group": {"GroupName": "team"}, "role": {"RoleName": "Reader"}}

pytestmark = [pytest.mark.parametrize("is_inline", [False, True]), pytest.mark.parametrize("holder", HOLDERS)]


@pytest.fixture
async def uploader(iam: Caller, carol: Caller, make_role: Make, holder: str) -> Any:
    """An S3 client with the policies of the holder, which allow no upload yet."""
    await iam.store("PUT", "/uploads")
    await iam.create_group(GroupName="team")
    await iam.add_user_to_group(GroupName="team", UserName="carol")
    await make_role()
    return within(carol.store, await assume(carol)) if holder == "role" else carol.store


async def store(iam: Caller, holder: str, actions: list[str], *, is_inline: bool, is_first: bool = False) -> None:
    """Give the holder a policy, or replace its text."""
    text = json.dumps({"Statement": {"Effect": "Allow", "Action": actions, "Resource": "*"}})
    arn = "arn:aws:iam::000000000000:policy/up"
    if is_inline:
        await getattr(iam, f"put_{holder}_policy")(PolicyName="up", PolicyDocument=text, **HOLDERS[holder])
    elif is_first:
        await iam.create_policy(PolicyName="up", PolicyDocument=text)
        await getattr(iam, f"attach_{holder}_policy")(PolicyArn=arn, **HOLDERS[holder])
    else:
        await iam.create_policy_version(PolicyArn=arn, PolicyDocument=text, SetAsDefault=True)


async def statuses(uploader: Any) -> list[int]:
    """Of an upload without tags, and of one with them."""
    return [(await uploader("PUT", "/uploads/k", b"x", each)).status for each in ({}, {"x-amz-tagging": "a=b"})]


async def test_a_new_policy_has_to_allow_tags(iam: Caller, uploader: Any, holder: str, is_inline: bool) -> None:
    await store(iam, holder, UPLOADS, is_inline=is_inline, is_first=True)
    assert await statuses(uploader) == [200, 403]
    await store(iam, holder, [*UPLOADS, "s3:PutObjectTagging"], is_inline=is_inline)
    assert await statuses(uploader) == [200, 200]


async def test_a_policy_from_before_the_upgrade_allows_tags_until_its_text_changes(
    iam: Caller, uploader: Any, holder: str, is_inline: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as before:
        before.setattr(members, "lowest_level", lambda _: members.STRICT_POLICIES - 1)
        await store(iam, holder, UPLOADS, is_inline=is_inline, is_first=True)
    assert await statuses(uploader) == [200, 200]
    await store(iam, holder, UPLOADS, is_inline=is_inline)
    assert await statuses(uploader) == [200, 200]
    await store(iam, holder, [*UPLOADS, "s3:GetObject"], is_inline=is_inline)
    assert await statuses(uploader) == [200, 403]
