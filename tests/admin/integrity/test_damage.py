"""What is damaged or lost is named, and given up only as it was shown."""

from collections.abc import Awaitable, Callable
from typing import Any

import msgspec
import pytest
import trio
from trio.testing import MockClock

import tests.sites
from mys3d.admin import calls
from mys3d.admin.calls import LostObject
from mys3d.admin.integrity.damage import _remove, examine, find_lost, lost_objects, scrub_nodes, sentences_of
from mys3d.duties.repair.throttle import Throttle
from mys3d.engine.get import read_blob
from mys3d.errors import NoGoodCopy, Reason, Rejected, Unavailable
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.buckets import Versioning
from mys3d.model.locks import LockRules, Mode
from mys3d.model.members import MemberState
from mys3d.model.names import Epoch, GcEpoch, ObjectKey
from mys3d.model.objects import Content
from mys3d.model.scrub import ScrubAction, ScrubState
from mys3d.registry import codec, commands, invariants, keys, queries
from mys3d.registry.commands import LockBucket, PutObject, SetVersioning
from mys3d.registry.snapshot_rows import SnapshotView
from tests import coding
from tests.grid import read_small
from tests.world import FakeClock

sites = tests.sites.sites
MakeGrid = Callable[[int], Awaitable[Any]]


async def test_a_sound_cluster_has_nothing_wrong(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    report = await examine(grid[0].ports, grid[0].missing)
    assert report.sentences == ()
    assert report.rows_compared > 5


async def test_advice_is_kept_apart_from_what_is_wrong(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    report = await examine(grid[0].ports, grid[0].missing, lambda: ["update it"])
    assert (report.sentences, tuple(map(str, report.warnings))) == ((), ("update it",))


async def test_rows_are_not_compared_before_all_nodes_are_upgraded(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    member = queries.member(grid[0].ports.registry.view(), grid.ids[2])
    assert member is not None
    for node in grid.nodes:
        old = msgspec.structs.replace(member, level=member.level - 1)
        node.ports.registry.rows.commit([(keys.member(member.id), codec.encode(old))])
    report = await examine(grid[0].ports, grid[0].missing)
    assert (report.sentences, report.rows_compared) == ((), 0)
    assert tuple(map(str, report.warnings)) == ("the rows of the nodes were not compared: upgrade n3 first",)


async def test_every_node_reports_a_node_with_different_rows(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    grid[2].ports.registry.rows.commit([(keys.GC_EPOCH, None)])
    told = tuple(map(str, (await examine(grid[2].ports, grid[2].missing)).sentences))
    assert "a cluster has a layout and an epoch of collection" in told
    assert told[-1] == "the registry of n3 is not that of most nodes: it rebuilds them"
    asked_elsewhere = tuple(map(str, (await examine(grid[0].ports, grid[0].missing)).sentences))
    assert asked_elsewhere == ("the registry of n3 is not that of most nodes: it rebuilds them",)


async def test_two_nodes_that_differ_are_left_to_an_operator(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    grid[1].ports.registry.rows.commit([(keys.token(b"t" * 32), grid[1].ports.registry.rows.get(keys.NOW))])
    told = tuple(map(str, (await examine(grid[0].ports, grid[0].missing)).sentences))
    assert [sentence.rpartition(": ")[2] for sentence in told] == ["no majority agrees, so nothing was done"] * 2


async def test_a_silent_node_is_reported(make_grid: MakeGrid, autojump_clock: MockClock) -> None:
    grid = await make_grid(3)
    grid.cluster.pause(grid.ids[1])
    (told,) = tuple(map(str, (await examine(grid[0].ports, grid[0].missing)).sentences))
    assert told == "n2 did not report its checksum in time: it was not compared"


async def test_rows_that_have_rotted_on_the_disk_are_no_rows_to_look_at(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    grid[0].ports.registry.damage = Unavailable("a rotten block")
    with pytest.raises(Unavailable, match="a rotten block"):
        await examine(grid[0].ports, grid[0].missing)


Grid = Any  # of conftest
MakeGrid = Callable[[int], Awaitable[Grid]]


async def put(grid: Grid, key: str, blob: BlobRef, etag: str = "e") -> None:
    view = grid[0].ports.registry.view()
    layout = queries.layout(view)
    assert layout is not None
    epochs = (Epoch(layout.epoch), GcEpoch(queries.gc_epoch(view)))
    body = InlineBlobs((blob,))
    await grid[0].ports.registry.propose(
        PutObject(grid.bucket, ObjectKey(key), blob.length, etag, body, Content(""), (), *epochs)
    )


async def lose(grid: Grid, key: str) -> BlobRef:
    """An object that no node has the bytes of, as every node has noticed."""
    blob = BlobRef((await grid.hold(key.encode(), [])).digest, len(key))
    await put(grid, key, blob)
    for node in grid.nodes:
        node.missing.reconciling = False
        with pytest.raises(Unavailable):
            await node.missing._bring(blob, [], Throttle(node.ports))
    return blob


async def test_an_object_without_copies_is_lost_and_its_reader_need_not_retry(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    await put(grid, "sound", await grid.hold(b"sound", [1]))
    blob = await lose(grid, "gone")
    report = await find_lost(grid[0].ports, grid[0].missing)
    assert [(each.bucket, each.key) for each in report.objects] == [("photos", "gone")]
    assert (report.may_hold, report.is_complete) == ((), True)
    assert "1 objects have no good copy" in str(sentences_of(report)[0])
    with pytest.raises(Rejected) as refused:
        await read_small(grid[0].ports, InlineBlobs((blob,)), 0, blob.length)
    assert refused.value.reason is Reason.BYTES_LOST


async def test_while_a_node_is_away_its_copy_may_come_back_and_nothing_is_given_up(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    blob = await lose(grid, "away")
    grid.network.partition(grid.ids[2])
    report = await find_lost(grid[0].ports, grid[0].missing)
    assert (len(report.objects), report.may_hold) == (1, ("n3",))
    with pytest.raises(Unavailable):
        await read_small(grid[0].ports, InlineBlobs((blob,)), 0, blob.length)
    with pytest.raises(Rejected, match="n3 may still hold"):
        await lost_objects(grid[0].ports, grid[0].missing, calls.Lost(report.fingerprint))
    assert queries.live(grid[0].ports.registry.view(), grid.bucket, ObjectKey("away")) is not None


async def test_a_locked_version_is_not_given_up(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await ports.registry.propose(SetVersioning(grid.bucket, Versioning.ENABLED))
    await ports.registry.propose(LockBucket(grid.bucket, LockRules(Mode.GOVERNANCE, days=1)))
    await lose(grid, "locked")
    shown = await lost_objects(ports, grid[0].missing, calls.Lost())
    report = await lost_objects(ports, grid[0].missing, calls.Lost(shown.fingerprint))
    assert (len(report.objects), report.removed_count) == (1, 0)


@pytest.mark.parametrize("trash_days", [0, 1])
async def test_lost_objects_are_named_with_their_snapshots_and_given_up_there_too(
    make_grid: MakeGrid, trash_days: int
) -> None:
    grid = await make_grid(1)
    registry, a, b = grid[0].ports.registry, ObjectKey("deleted"), ObjectKey("current")
    await registry.propose(commands.SetTrash(grid.bucket, trash_days))
    await lose(grid, a)
    await registry.propose(commands.CreateSnapshot(grid.bucket, "monday"))
    await registry.propose(commands.TagVersion(grid.bucket, a, None, (("saved", "twice"),)))
    await lose(grid, b)
    tuesday = await registry.propose(commands.CreateSnapshot(grid.bucket, "tuesday"))
    await registry.propose(commands.DeleteObject(grid.bucket, a))
    shown = await lost_objects(grid[0].ports, grid[0].missing, calls.Lost())
    named = [(each.key, each.snapshots, each.is_only_in_snapshots) for each in shown.objects]
    assert named == [(b, ("tuesday",), False), (a, ("monday", "tuesday"), not trash_days)]
    assert (await lost_objects(grid[0].ports, grid[0].missing, calls.Lost(shown.fingerprint))).removed_count == 2
    view = SnapshotView(registry.view(), grid.bucket, tuesday.index)
    assert [queries.live(view, grid.bucket, key) for key in (a, b)] == [None, None]
    assert list(view.scan(*keys.stretch(keys.REFERENCES))) == invariants.violations(registry.view()) == []


async def test_a_copy_that_was_found_again_is_not_lost(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    await lose(grid, "back")
    await grid.hold(b"back", [1])
    assert (await find_lost(grid[0].ports, grid[0].missing)).objects == ()


async def test_only_what_was_shown_is_removed_and_no_version_that_was_written_since(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    await lose(grid, "one")
    shown = await lost_objects(grid[0].ports, grid[0].missing, calls.Lost())
    await lose(grid, "two")
    with pytest.raises(Rejected, match="look again"):
        await lost_objects(grid[0].ports, grid[0].missing, calls.Lost(shown.fingerprint))
    await put(grid, "two", await grid.hold(b"new bytes", [0]), "other")
    removed = await lost_objects(grid[0].ports, grid[0].missing, calls.Lost(shown.fingerprint))
    view = grid[0].ports.registry.view()
    assert removed.removed_count == 1
    assert queries.live(view, grid.bucket, ObjectKey("one")) is None
    assert queries.live(view, grid.bucket, ObjectKey("two")) is not None


async def test_all_nodes_are_queried_or_the_one_that_is_named(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    one = await scrub_nodes(grid[0].ports, grid[0].scrub, calls.Scrub(ScrubAction.START, "n2"))
    assert [(answer.name, answer.report.state) for answer in one if answer.report] == [("n2", ScrubState.RUNNING)]
    all_of_them = await scrub_nodes(grid[2].ports, grid[2].scrub, calls.Scrub(ScrubAction.STATUS))
    assert [answer.report.state for answer in all_of_them if answer.report] == ["waiting", "running", "waiting"]
    by_id = await scrub_nodes(grid[0].ports, grid[0].scrub, calls.Scrub(ScrubAction.PAUSE, grid.ids[0]))
    assert by_id[0].report is not None and by_id[0].report.state is ScrubState.PAUSED


async def test_a_node_that_cannot_be_reached_is_named_and_holds_up_no_other(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    grid.network.partition(grid.ids[1])
    answers = await scrub_nodes(grid[0].ports, grid[0].scrub, calls.Scrub(ScrubAction.START))
    assert [answer.report is not None for answer in answers] == [True, False, True]
    assert "not reachable" in str(answers[1].error)


async def test_an_unknown_name_is_refused(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    with pytest.raises(Unavailable, match="called n9"):
        await scrub_nodes(grid[0].ports, grid[0].scrub, calls.Scrub(ScrubAction.START, "n9"))


async def test_giving_up_an_object_leaves_its_replica(sites: Any, autojump_clock: MockClock) -> None:
    a, b = await sites.pair(deletes=True)
    await a.put("held", headers={"x-amz-object-lock-legal-hold": "ON"})
    await a.put("k")
    await sites.settle()
    copies = a.contents()
    for entry, is_removed in zip(a.entries(), (False, True), strict=True):
        found = entry.version
        lost = LostObject("photos", entry.key, found.id, False, found.size, found.modified_at, found.etag, 0)
        assert await _remove(a.ports, lost) is is_removed
    await sites.settle()
    assert (a.contents(), b.contents()) == (copies[:1], copies)


@pytest.mark.parametrize("appends_count", [0, 3])
async def test_former_members_are_named_for_what_was_written_before_the_recovery_until_they_return(
    make_grid: MakeGrid, autojump_clock: MockClock, appends_count: int
) -> None:
    grid = await make_grid(2)
    await lose(grid, "gone")
    ports = grid[0].ports
    (lost,) = (await find_lost(ports, grid[0].missing)).objects
    for offset in range(lost.size, lost.size + appends_count):
        await trio.sleep(1)
        wanted = commands.Appending(offset, commands.Precondition(), Content(""), None, names_acl=False)
        body = InlineBlobs((BlobRef((await grid.hold(b"+", [0, 1])).digest, 1),))
        epochs = queries.layout(ports.registry.view()).epoch, queries.gc_epoch(ports.registry.view())
        await ports.registry.propose(commands.AppendObject(grid.bucket, "gone", wanted, 1, "e", body, (), *epochs))
        assert queries.live(ports.registry.view(), grid.bucket, "gone").modified_at > lost.modified_at
    for recovered_at, former in [(lost.modified_at, ("n3",)), (lost.modified_at - 1, ())]:
        row = msgspec.structs.replace(
            queries.cluster(ports.registry.view()), created_at=recovered_at, former=("n2", "n3")
        )
        ports.registry.rows.commit([(keys.CLUSTER, codec.encode(row))])
        report = await find_lost(ports, grid[0].missing)
        assert (report.former, "n3 may still hold" in str(sentences_of(report)[0])) == (former, bool(former))


async def test_a_coded_object_is_lost_only_when_no_member_is_away_and_too_few_shards_exist(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    await coding.set_plan(grid, coding.rotating(coding.add_disks(grid, 1, 1, 1), 12), 1)
    await coding.put_coded(grid, "k", coding.content(1)[1])
    ports, missing = grid[0].ports, grid[0].missing
    grid[1].blobs.shards.directories.clear()
    assert (await find_lost(ports, missing)).objects == ()
    grid.network.cut(grid.ids[0], grid.ids[2])
    waiting = await find_lost(ports, missing)
    assert ([each.key for each in waiting.objects], waiting.may_hold) == (["k"], ("n3",))
    with pytest.raises(Rejected, match="n3 may still hold"):
        await lost_objects(ports, missing, calls.Lost(waiting.fingerprint))
    await ports.registry.propose(commands.UpdateMember(grid.ids[2], state=MemberState.LEAVING))
    with pytest.raises(NoGoodCopy):
        await read_blob(ports, coding.content(1)[0])
    assert (await lost_objects(ports, missing, calls.Lost(waiting.fingerprint))).removed_count == 1
    assert invariants.violations(ports.registry.view()) == []


@pytest.mark.parametrize("level", [3, 4])
async def test_a_lost_object_that_was_just_uploaded_again_is_not_given_up(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch, level: int
) -> None:
    """Both have one date, as after a clock was ahead."""
    grid = await make_grid(1)
    grid.cluster.believe(FakeClock(4_000_000_000_123, stands=True))
    monkeypatch.setattr("mys3d.registry.members.lowest_level", lambda _: level)
    await lose(grid, "one")
    (lost,) = (await find_lost(grid[0].ports, grid[0].missing)).objects
    await put(grid, "one", await grid.hold(b"one", [0]))
    assert not await _remove(grid[0].ports, lost)
    assert queries.live(grid[0].ports.registry.view(), grid.bucket, ObjectKey("one")) is not None
