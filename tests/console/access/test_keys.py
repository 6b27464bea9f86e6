"""Access keys, and where their secrets are."""

from typing import Any

from mys3d.console.frame import entry


async def test_a_secret_is_in_one_answer_alone_and_nothing_is_assumed(root: Any) -> None:
    await root.post("create-bucket", name="pictures")
    await root.post("create-user", name="ann")
    assert (await root.post("create-key", user="ann", expires="0")).field == "limit"
    assert (await root.post("create-key", user="ann", limit="none")).field == "expires"
    limited = {"limit": "some", "level": "read-only", "expires": "86400", "title": "<b>scanner"}
    assert (await root.post("create-key", user="ann", **limited)).field == "scope"
    assert (await root.post("create-key", user="ann", scope="some", buckets="photso", **limited)).is_question
    key, secret = await root.new_key("ann", scope="some", buckets="pictures", **limited)
    page = await root.get("user?name=ann")
    assert f"{key} <b>scanner Active Read only in pictures" in page.text
    assert secret not in page.html
    assert await entry.begin_by_key(root.parts, key, secret) is not None


async def test_a_key_is_disabled_enabled_and_deleted(root: Any) -> None:
    await root.post("create-user", name="ann")
    key, secret = await root.new_key("ann")
    assert f"{key} ann Active" in (await root.get("access-keys")).text
    await root.post("change-key", user="ann", access_key=key, state="disabled")
    assert await entry.begin_by_key(root.parts, key, secret) is None
    assert f"{key} is disabled." in (await root.get("user?name=ann")).text
    await root.post("change-key", user="ann", access_key=key, state="enabled")
    assert await entry.begin_by_key(root.parts, key, secret) is not None
    question = await root.post("delete-key", access_key=key, user="ann")
    assert (question.is_question, "No use of this key has been recorded." in question.text) == (True, True)
    await root.post("delete-key", access_key=key, user="ann", confirmed="yes")
    assert "No access keys yet" in (await root.get("user?name=ann")).text
    assert "You are signed in as root." in (await root.get("access-keys")).text
