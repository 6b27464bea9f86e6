"""An import deletes no more than its confirmed plan, and only for the source that it was planned with."""

import pytest
import trio

import tests.importing
from mys3d.admin.transfer import import_control
from mys3d.importer.source import Identified
from mys3d.model.imports import Phase
from mys3d.registry import imports, queries
from mys3d.registry.commands import DeleteImported, UpdateImport
from tests.importing import LONG_AGO, TAGS
from tests.minio.migration.world import PUBLIC, Minio, policy, statement

move = tests.importing.move
AGAIN = "run the import again and confirm its new plan"


async def confirmed(move):
    await import_control.confirm(move.ports, (await move.plan()).id)


def imported_users(move):
    return {each.name for each in queries.users(move.view)} & {"zoe", "max"}


def differences(move):
    findings = imports.findings(move.view, 0, 10**6)
    return {(each.kind, each.name): each.text for each in findings if each.verdict == "different"}


@pytest.mark.parametrize("planned_count", [0, 2])
async def test_versions_that_vanish_after_the_plan_stay_until_another_plan(move, planned_count):
    stored = [move.old.put(f"k{number}", b"1") for number in range(6)]
    await move.run()
    for each in stored[:planned_count]:
        move.old.remove(each)
    await confirmed(move)
    for each in stored[planned_count:]:
        move.old.remove(each)
    await move.importing.look()
    held = move.findings("different")
    assert (move.job.phase, move.job.copied.deleted_versions) == (Phase.DONE, planned_count)
    assert held.keys() == (await move.state()).keys() and len(held) == 6 - planned_count
    assert all(AGAIN in text for text in held.values())
    assert (await move.run(), await move.state()) == ({}, {})


async def test_a_job_that_is_interrupted_does_not_delete_its_plan_twice(move):
    stored = [move.old.put(f"k{number}", b"1") for number in range(6)]
    await move.run()
    for each in stored[:2]:
        move.old.remove(each)
    await confirmed(move)
    move.old.keys.clear()
    commands = []

    def interrupt(entries):
        commands.extend(each.command for each in entries)
        if any(isinstance(each, DeleteImported) for each in commands):
            scope.cancel()

    with trio.CancelScope() as scope:
        move.ports.registry.subscribe(interrupt)
        await move.importing.look()
    counts = [each.job.deleted_versions for each in commands if isinstance(each, UpdateImport)]
    assert scope.cancelled_caught and max(counts) >= 6 - len(await move.state()) > 0
    await move.importing.look()
    assert move.job.phase is Phase.DONE and len(await move.state()) >= 4


@pytest.mark.parametrize("is_overwritten", [False, True])
async def test_nothing_is_deleted_or_overwritten_for_another_store_at_the_same_address(move, is_overwritten):
    move.old.documents = {}
    gone = move.old.put("b", b"1", is_null=True)
    await move.run()
    before = await move.state()
    move.old.remove(gone)
    if is_overwritten:
        move.old.put("b", b"2", is_null=True)
    await confirmed(move)
    history = move.old.history

    async def from_another_store(bucket, key):
        move.old.identified = Identified("another")
        return await history(bucket, key)

    move.old.history = from_another_store
    await move.importing.look()
    assert (move.job.phase, await move.state()) == (Phase.COPYING, before)
    assert "does not identify itself" in move.job.error
    move.old.history, move.old.identified = history, None
    await move.importing.look()
    assert (move.job.phase, move.job.differences_count, await move.state()) == (Phase.DONE, 0, move.old.state())


async def test_a_store_without_an_id_is_not_followed_into_a_bucket_that_is_younger_than_its_objects(move):
    move.old.documents = {}
    for key in "ab":
        move.old.put(key, b"1", is_null=True)
    await move.run()
    before = await move.state()
    move.old.keys.clear()
    move.old.put("b", b"2", is_null=True)
    move.old.identified = Identified("old", {"photos": LONG_AGO + 1_000})
    held = await move.run()
    assert (move.job.plan.deleted_versions, list(held), await move.state()) == (0, ["a", "b"], before)
    assert "Check that the source has its disks" in held["a"]
    move.old.identified = Identified("old", {"photos": LONG_AGO})
    assert (await move.run(), await move.state()) == ({}, move.old.state())


async def test_only_the_users_and_settings_that_the_plan_names_are_removed(move):
    minio = Minio()
    minio.policies["reader"] = policy(statement("Allow"))
    for name in ("zoe", "max"):
        minio.user(name, "reader")
    minio.group("team", ["zoe"], "reader")
    minio.account("robot-of-zoe", "zoe", policy=policy(statement("Allow")))
    move.old.users, move.old.documents = minio.setup(), {"tagging": TAGS}
    await move.run()
    del minio.users["max"], minio.user_mappings["max"]
    move.old.users = minio.setup()
    await confirmed(move)
    move.old.users, move.old.documents = Minio().setup(), {}
    await move.importing.look()
    held = differences(move)
    kinds = {("user", "zoe"), ("group", "team"), ("policy", "reader"), ("service account", "robot-of-zoe")}
    assert held.keys() == {*kinds, ("tagging", "")} and all(AGAIN in text for text in held.values())
    assert imported_users(move) == {"zoe"}
    assert b"client" in (await move.s3("GET", "?tagging")).body
    assert (await move.run(), imported_users(move)) == ({}, set())


async def test_no_object_arrives_under_a_public_policy_that_stays_against_the_source(move):
    move.old.documents = {"policy": PUBLIC}
    await move.run()
    await confirmed(move)
    move.old.documents = {}
    move.old.put("private", b"1", is_null=True)
    await move.importing.look()
    assert (await move.state(), move.job.phase, ("bucket", "") in differences(move)) == ({}, Phase.DONE, True)
    assert (await move.run(), list(await move.state())) == ({}, ["private"])
