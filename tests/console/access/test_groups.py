"""Groups of users, as pages."""

from typing import Any

import pytest

from mys3d import limits


async def test_a_group_gives_its_members_permissions_until_it_is_deleted(root: Any) -> None:
    await root.post("create-bucket", name="pictures")
    await root.post("create-user", name="ann")
    assert (await root.post("create-group", group="team")).to == "group?name=team"
    await root.post("grant-access", group="team", level="read-only", scope="some", buckets="pictures")
    await root.post("change-members", group="team", user="ann")
    page = await root.get("group?name=team")
    assert "ann was added to team." in page.text
    assert "Read only in pictures from the group team" in (await root.get("user?name=ann")).text
    assert "ann" in (await root.get("groups")).text
    question = await root.post("delete-group", group="team")
    assert question.is_question
    assert "1 member loses what the group allows" in question.text
    assert "Read only in pictures" in question.text
    assert (await root.post("delete-group", group="team", confirmed="yes")).to == "groups"
    assert "not in any group" in (await root.get("user?name=ann")).text


@pytest.mark.slow
async def test_mistakes_are_named_and_a_large_group_stays(root: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    await root.post("create-user", name="ann")
    await root.post("create-group", group="team")
    for name in ("a/b", "Team"):
        assert (await root.post("create-group", group=name)).field == "group"
    for name in ("", "nobody"):
        assert (await root.post("change-members", group="team", user=name)).field == "user"
    await root.post("change-members", group="TEAM", user="ann")
    monkeypatch.setattr(limits, "console_detached_max", 0)
    assert (await root.post("delete-group", group="team", confirmed="yes")).status == 409
    await root.post("change-members", group="team", user="ann", leave="yes")
    assert "nobody loses access" in (await root.post("delete-group", group="team")).text
