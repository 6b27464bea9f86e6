"""Restoring a snapshot in the console."""

from typing import Any

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.duties.buckets.restores import advance
from tests.console.buckets.test_trash import sign_in_with
from tests.console.objects.test_batches import keys
from tests.messages.nonsense import nonsense

MONDAY = {"name": "pictures", "snapshot": "monday"}


async def change(visitor: Any) -> Any:
    """Since the snapshot, one object was deleted, one overwritten and one added."""
    for key in ("a/deleted", "b/overwritten", "same"):
        await visitor.s3("PUT", "pictures", key, body=b"old")
    await visitor.ask(calls.CreateSnapshot("pictures", "monday"))
    await visitor.s3("DELETE", "pictures", "a/deleted")
    for key in ("b/overwritten", "c/added"):
        await visitor.s3("PUT", "pictures", key, body=b"newer")
    return visitor


@pytest.fixture
async def changed(visitor: Any) -> Any:
    return await change(visitor)


@pytest.fixture
async def changed_with_trash(visitor: Any) -> Any:
    """What the trash still has counts a second time when it is restored."""
    await visitor.ask(calls.SetTrash("pictures", 1))
    return await change(visitor)


async def work(visitor: Any) -> None:
    while await advance(visitor.ports, visitor.parts.services.vault):
        pass


async def begin(root: Any, **options: str) -> None:
    plan = await root.post("plan-restore", **MONDAY, **options)
    begun = await root.post("begin-restore", **plan.hidden("begin-restore"))
    assert begun.to == "restore-status?name=pictures", begun.text


async def test_a_restore_is_planned_confirmed_and_followed(root: Any, changed: Any) -> None:
    assert "checked" not in (await root.get("restore-snapshot?name=pictures")).html.partition('name="delete_new"')[2]
    assert "Delete 0 0 bytes Keep, although" in (await root.post("plan-restore", **MONDAY)).text
    plan = await root.post("plan-restore", **MONDAY, delete_new="on")
    assert "Bring back 1 3 bytes a/deleted Overwrite 1 3 bytes b/overwritten Delete 1 5 bytes c/added" in plan.text
    form = plan.hidden("begin-restore")
    assert 'class="primary danger"' in plan.html
    assert "Show the restore" not in (await root.get("snapshots?name=pictures")).text
    for _ in range(2):  # a repeated form begins no second restore
        assert (await root.post("begin-restore", **form)).status == 303
    assert "0 of 3 objects" in (await root.get("restore-status?name=pictures")).text
    assert "Show the restore" in (await root.get("snapshots?name=pictures")).text
    assert "A restore uses" in (await root.post("delete-snapshot", **MONDAY, id="0", confirmed="yes")).text
    await work(changed)
    status = await root.get("restore-status?name=pictures")
    assert "Finished" in status.text
    assert f"snapshot={form['undo_snapshot']}&amp;delete_new=on" in status.html
    assert "hx-trigger" not in status.html
    assert (await changed.s3("GET", "pictures", "b/overwritten")).body == b"old"
    assert "nothing to restore" in (await root.post("plan-restore", **MONDAY, delete_new="on")).text


@pytest.mark.slow
async def test_a_prefix_or_key_limits_the_restore_and_has_to_match(root: Any, changed: Any) -> None:
    for scope, text in (("prefix", ""), ("prefix", "/a"), ("key", "a/")):
        assert (await root.post("plan-restore", **MONDAY, scope=scope, **{scope: text})).field == scope
    await begin(root, scope="prefix", prefix="a/", delete_new="on")
    await work(changed)
    bodies = [(await changed.s3("GET", "pictures", key)).body for key in ("a/deleted", "b/overwritten", "c/added")]
    assert bodies == [b"old", b"newer", b"newer"]


@pytest.mark.slow
async def test_a_long_plan_is_made_in_parts(root: Any, changed: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "restore_keys_max", 1)
    monkeypatch.setattr(limits, "contents_call_seconds", 0)
    plan = await root.post("plan-restore", **MONDAY, delete_new="on")
    assert "Making the plan" in plan.text
    while "Making the plan" in plan.text:
        plan = await root.post("plan-restore", **plan.hidden("plan-restore"))
    assert [plan.hidden("begin-restore")[action] for action in ("recreate", "replace", "delete")] == ["1", "1", "1"]


@pytest.mark.slow
async def test_a_quota_blocks_the_plan_or_the_restore_which_can_be_cancelled(
    root: Any, changed_with_trash: Any
) -> None:
    await changed_with_trash.ask(calls.SetQuota("pictures", objects_max=1))
    plan = await root.post("plan-restore", **MONDAY)
    assert "Raise the quota to at least 7 objects." in plan.text
    assert "begin-restore" not in plan.html
    await changed_with_trash.ask(calls.SetQuota("pictures"))
    await begin(root)
    await changed_with_trash.ask(calls.SetQuota("pictures", objects_max=1))
    await work(changed_with_trash)
    status = await root.get("restore-status?name=pictures")
    assert "The quota of pictures is used up" in status.text
    assert "has an unfinished restore" in (await root.post("plan-restore", **MONDAY)).text
    assert "0 objects are done so far" in (await root.post("cancel-restore", **status.hidden("cancel-restore"))).text
    await root.post("cancel-restore", **status.hidden("cancel-restore"), confirmed="yes")
    assert "Cancelled" in (await root.get("restore-status?name=pictures")).text


@pytest.mark.slow
async def test_a_restore_continues_without_what_its_visitor_may_not_change(root: Any, changed: Any) -> None:
    form = (await root.post("plan-restore", **MONDAY, delete_new="on")).hidden("begin-restore")
    await sign_in_with(root, changed, "s3:ListBucket", "s3:GetObject", "s3:PutObject", "mys3d:*Restore*")
    assert "monday" in (await root.get("restore-snapshot?name=pictures&snapshot=monday")).text
    assert "s3:DeleteObject" in (await root.post("plan-restore", **MONDAY, delete_new="on")).text
    del form["console-token"]
    await root.post("begin-restore", **form)
    await work(changed)
    status = await root.get("restore-status?name=pictures")
    assert "c/added cannot be restored" in status.text
    await root.post("resume-restore", **status.hidden("resume-restore"))
    await work(changed)
    assert "Finished, with exceptions" in (await root.get("restore-status?name=pictures")).text


@pytest.mark.slow
async def test_a_key_with_a_line_break_is_not_taken_for_another(root: Any, changed: Any) -> None:
    await changed.s3("PUT", "pictures", "c/add\red")
    form = (await root.get("restore-snapshot?name=pictures&key=c/add%0Ded")).hidden("plan-restore")
    typed = {"snapshot": "monday", "scope": "key", "key": "c/added", "delete_new": "on"}  # as a browser sends it
    planned = (await root.post("plan-restore", **form | typed)).hidden("begin-restore")
    await root.post("begin-restore", **planned | {"key": "c/add\ned"})
    await work(changed)
    assert await keys(changed) == ["b/overwritten", "c/added", "same"]


@pytest.mark.slow
async def test_the_plan_counts_what_it_does_not_list_and_mentions_new_dates(root: Any, visitor: Any) -> None:
    await visitor.s3("PUT", "pictures", "old")
    await root.post("create-snapshot", name="pictures", snapshot="before")
    assert "Bucket name for S3 clients: sthree-pictures--before" in (await root.get("snapshots?name=pictures")).text
    await visitor.s3("DELETE", "pictures", "old")
    for key in "abcd":
        await visitor.s3("PUT", "pictures", key)
    plan = await root.post("plan-restore", name="pictures", snapshot="before", delete_new="on")
    assert "a b c and 1 more" in plan.text
    assert "the time of the restore as Last modified" in plan.text


async def test_french_pages_and_their_links_do_not_depend_on_english_words(root: Any, changed_with_trash: Any) -> None:
    await begin(root, scope="key", key="a/deleted")
    await changed_with_trash.ask(calls.SetQuota("pictures", objects_max=1))
    await root.post("settings", language="fr")
    usual = await root.post("plan-restore", **MONDAY)
    assert "La restauration ajoute 2 objets, ce qui dépasse le quota du bucket" in usual.text
    with nonsense():
        plan = await root.post("plan-restore", **MONDAY)
        assert plan.text == usual.text and 'href="restore-status?name=pictures"' in plan.html
        await changed_with_trash.ask(calls.CancelRestore("pictures"))
        assert "key=a%2Fdeleted&amp;delete_new=on&amp;acls=on" in (await root.get("restore-status?name=pictures")).html
