"""What the registry decides when a lifecycle step is applied."""

import pytest
from msgspec.structs import replace

import tests.sites
from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.lifecycle import status
from mys3d.duties.buckets.lifecycle import run_due
from mys3d.errors import Rejected
from mys3d.model.lifecycle import Action, Form, Lifecycle, Rule
from mys3d.registry import queries
from mys3d.registry.lifecycle import LIFECYCLE, MARK_BYTES, Cursor, RunLifecycle, Step
from tests import aging
from tests.aging import DAY, EXPIRY, HOLD, MARKERS, OLD, TAG, TAGGED, Store, document, el
from tests.objects.test_bulk_delete import costliest_bucket
from tests.operations.fields import LOCK, VERSIONING

store, versioned = aging.store, aging.versioned  # fixtures
sites = tests.sites.sites


async def test_a_marker_that_hides_something_stays(versioned: Store) -> None:
    await versioned.put("c")
    for key in "abcd":
        await versioned("DELETE", f"/{key}")
    await versioned.rules(MARKERS)
    assert await versioned.after(0) == "c- c1"
    await versioned.registry.propose(versioned.command())
    assert versioned.held() == "c- c1"


async def test_with_versioning_suspended_a_marker_replaces_the_null_version(versioned: Store) -> None:
    await versioned.put("a")
    await versioned("PUT", "?versioning", VERSIONING.replace("Enabled", "Suspended").encode())
    await versioned.put("b", "a")
    await versioned.rules(EXPIRY)
    assert [await versioned.after(1), await versioned.after(2)] == ["a- a1 b-", "a- a1"]


async def test_a_version_that_a_rename_replaced_has_all_its_days(versioned: Store) -> None:
    await versioned.put("a", "b")
    await versioned.rules(OLD)
    await versioned.after(9)
    await versioned("PUT", "/a?renameObject", headers={"x-amz-rename-source": "b"})
    assert [await versioned.after(10, -1), await versioned.after(10)] == ["a2 a1 b- b2", "a2 b-"]


async def test_a_locked_version_stays_until_its_lock_ends(versioned: Store) -> None:
    await versioned("PUT", "?object-lock", LOCK.format(el("Days", 5)).encode())
    await versioned.put("a", "b")
    await versioned("PUT", "/b?legal-hold", HOLD)
    await versioned.rules(EXPIRY + OLD)
    assert await versioned.after(1) == await versioned.after(4) == "a- a1 b- b2"
    await versioned.registry.propose(versioned.command())
    assert [versioned.held(), await versioned.after(5)] == ["a- a1 b- b2", "a- b- b2"]


async def test_each_step_is_decided_again_when_it_is_applied(store: Store) -> None:
    for key in "abc":
        await store("PUT", f"/{key}", headers=TAGGED)
    await store.rules(el("Filter", TAG) + EXPIRY)
    command = store.command()
    await store("PUT", "/a", b"x", TAGGED)
    await store("DELETE", "/b?tagging")
    await store.registry.propose(command)  # too early
    store.clock.date += 9 * DAY
    await store.registry.propose(replace(command, steps=(replace(command.steps[2], rule=1),)))
    await store("DELETE", "?lifecycle")
    await store.registry.propose(command)
    assert store.held() == "a1 b0 c0"
    await store.rules(el("Filter", TAG) + EXPIRY)
    for _ in range(2):
        await store.registry.propose(command)
    assert store.held() == "a1 b0"
    assert (await status(store.ports, calls.LifecycleStatus("photos"))).counts["expired"] == 1


async def test_wrong_commands_and_unknown_buckets_are_refused(store: Store) -> None:
    for steps in ((Step("", 1, 0),), (Step("a", -1, 0),), (Step("a", 1, -1),), (Step("a", 1, 0),) * 101):
        assert replace(store.command(), steps=steps).fault()
    await store.rules(EXPIRY)
    await store.after(1)
    await store("DELETE", "")
    with pytest.raises(Rejected):
        await store.registry.propose(store.command())
    with pytest.raises(Rejected):
        await status(store.ports, calls.LifecycleStatus("photos"))


async def test_a_version_stays_until_it_is_replicated(sites: tests.sites.Sites, autojump_clock: object) -> None:
    here, there = await sites.pair()
    there.is_down = True
    await here.put("a", b"x")
    await here.put("a", b"xx")
    for there.is_down, sizes in ((True, [2, 1]), (False, [0, 2, 1])):
        await here("PUT", "?lifecycle", document(el("Expiration", Date="2015-01-01T00:00:00Z")))  # starts a round
        await sites.settle()
        await run_due(here.ports)
        assert [each.version.size for each in here.entries()] == sizes
    await sites.settle()
    assert [each.version.size for each in there.entries()] == [2, 1]


@pytest.mark.slow
def test_expiring_large_objects_that_a_snapshot_keeps_stays_within_the_rows_of_a_command() -> None:
    keys = [f"{number:03}" for number in range(limits.lifecycle_steps_max)]
    feed = costliest_bucket(keys, limits.inline_blobs_max)
    machine, bucket = feed.machine, feed.bucket
    machine.done(LIFECYCLE.put(bucket, Lifecycle((Rule("all", True, Form.RULE, current=(Action(),)),))))
    steps = tuple(Step(key, queries.live(machine.rows, bucket, key).id, 0) for key in keys)
    machine.done(RunLifecycle(bucket, steps, Cursor(0, bytes(MARK_BYTES))))
    assert queries.live(machine.rows, bucket, keys[0]) is None
    assert machine.most_rows <= limits.command_rows_max
