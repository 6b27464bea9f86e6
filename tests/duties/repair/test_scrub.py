"""Every blob is read again in time, and what has rotted is replaced by a sound copy of another node."""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import msgspec
import pytest
import trio
from trio.testing import MockClock

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.repair.scrub import Scrub
from mys3d.engine.budget import BufferBudget
from mys3d.engine.get import read_blob
from mys3d.erasure.shards import encode
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import partition_of
from mys3d.model.names import ObjectKey
from mys3d.model.scrub import ScrubAction, ScrubNote, ScrubState
from mys3d.model.shards import ShardAt
from mys3d.registry import queries
from tests import coding
from tests.duties.window import DAY, HOUR, set_window
from tests.grid import put_object
from tests.harness import waiting

MakeGrid = Callable[[int], Awaitable[Any]]
DAY_MS = 24 * 3600 * 1000


def noted(paper: Any) -> ScrubNote:
    return msgspec.json.decode(paper.text, type=ScrubNote)


async def put(grid: Any, pieces: Any, finisher: Any, key: str) -> BlobRef:
    body = key.encode() * 100
    await put_object(grid[0].ports, BufferBudget(), pieces(body), frozenset(), finisher(grid, key))
    version = queries.live(grid[0].ports.registry.view(), grid.bucket, ObjectKey(key))
    assert version is not None and isinstance(version.body, InlineBlobs)
    return version.body.blobs[0]


@pytest.fixture
def small(monkeypatch: Any) -> None:
    """One blob a step, at ten blobs a second."""
    monkeypatch.setattr(limits, "scrub_step_bytes", 1)
    monkeypatch.setattr(limits, "scrub_bytes_per_second", 5000)


until = partial(waiting.until, seconds=600, pause=0.1)


async def remember_and_start(nursery: trio.Nursery, scrub: Scrub) -> None:
    await scrub.remember()
    nursery.start_soon(scrub.duty.run)


async def test_a_started_scrub_finds_a_rotten_copy_and_it_is_healed(
    make_grid: MakeGrid, paper: Any, pieces: Any, finisher: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    blobs = [await put(grid, pieces, finisher, f"k{number:03}") for number in range(40)]
    await nursery.start(run_duties, grid[1].missing.duties)
    scrub = Scrub(grid[1].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    assert scrub.report().state is ScrubState.WAITING
    for blob in blobs[::10]:
        grid[1].blobs.damage(blob.digest)
    began = await scrub.act(ScrubAction.START)
    assert (began.state, began.is_fast, began.next_at) == (ScrubState.RUNNING, True, 0)
    await until(lambda: scrub.report().finished_at > 0)
    await until(lambda: scrub.report().open_count == 0)
    ended = scrub.report()
    assert (ended.state, ended.found_count, ended.healed_count, ended.blobs_count) == (ScrubState.WAITING, 4, 4, 40)
    for blob in blobs:
        assert grid[1].blobs.holds(blob.digest)
        assert len(await read_blob(grid[1].ports, blob)) == blob.length
    assert (await scrub.act(ScrubAction.STATUS)).healed_count == 4


async def test_a_round_reads_the_rows_of_the_registry_and_goes_on_when_they_are_damaged(
    make_grid: MakeGrid, paper: Any, monkeypatch: Any
) -> None:
    grid = await make_grid(1)
    read: list[str] = []

    async def prove() -> None:
        read.append("rows")
        raise Unavailable("a rotten block")

    monkeypatch.setattr(grid[0].ports.registry, "prove", prove)
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    assert (await scrub.act(ScrubAction.START)).state is ScrubState.RUNNING
    assert read == ["rows"]


async def test_a_round_begins_by_itself_after_fourteen_days_and_keeps_to_its_rate(
    make_grid: MakeGrid,
    paper: Any,
    pieces: Any,
    finisher: Any,
    nursery: trio.Nursery,
    autojump_clock: MockClock,
    small: None,
) -> None:
    grid = await make_grid(1)
    for number in range(50):
        await put(grid, pieces, finisher, f"k{number:03}")
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    await trio.sleep(14 * DAY_MS / 1000 - 60)
    assert scrub.report().state is ScrubState.WAITING
    await until(lambda: scrub.report().state is ScrubState.RUNNING, seconds=70)
    started = trio.current_time()
    await until(lambda: 0.4 < scrub.report().progress < 0.6)
    assert scrub.report().eta_seconds in (1, 2, 3)
    await until(lambda: scrub.report().state is ScrubState.WAITING)
    assert trio.current_time() - started == pytest.approx(50 * 400 / 5000, abs=0.5)
    assert scrub.report().next_at == pytest.approx(grid[0].ports.clock.now() + 14 * DAY_MS, abs=60_000)


async def test_the_remaining_time_follows_a_disk_that_is_slower_than_the_limit(
    make_grid: Any, pieces: Any, finisher: Any, paper: Any, nursery: trio.Nursery, autojump_clock: Any, small: None
) -> None:
    grid = await make_grid(1)
    for number in range(20):
        await put(grid, pieces, finisher, f"k{number:03}")
    verify = grid[0].blobs.verify

    async def verify_slowly(*arguments: Any) -> Any:
        await trio.sleep(5)
        return await verify(*arguments)

    grid[0].blobs.verify = verify_slowly
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    await trio.sleep(14 * DAY_MS / 1000 - 60)
    await until(lambda: scrub.report().state is ScrubState.RUNNING and scrub.report().progress >= 0.5, seconds=300)
    assert scrub.report().eta_seconds == pytest.approx(10 * 2 * 5, abs=10)


async def test_a_round_goes_on_after_a_restart_where_it_was_noted(
    make_grid: MakeGrid,
    paper: Any,
    pieces: Any,
    finisher: Any,
    autojump_clock: MockClock,
    small: None,
    monkeypatch: Any,
) -> None:
    monkeypatch.setattr(limits, "scrub_checkpoint_seconds", 1.0)
    grid = await make_grid(1)
    for number in range(100):
        await put(grid, pieces, finisher, f"k{number:03}")
    paper.text = msgspec.json.encode(ScrubNote(is_running=True, began_at=grid[0].ports.clock.now()))
    async with trio.open_nursery() as life:
        first = Scrub(grid[0].ports, paper.load, paper.save)
        await remember_and_start(life, first)
        await until(lambda: first.report().progress > 0.5)
        life.cancel_scope.cancel()
    read: list[str] = []
    verify = grid[0].blobs.verify

    async def spy(after: str, bytes_max: int) -> Any:
        read.append(after)
        return await verify(after, bytes_max)

    monkeypatch.setattr(grid[0].blobs, "verify", spy)
    note = noted(paper)
    assert 35 <= note.blobs_count <= 55
    async with trio.open_nursery() as life:
        second = Scrub(grid[0].ports, paper.load, paper.save)
        await remember_and_start(life, second)
        await until(lambda: second.report().state is ScrubState.WAITING)
        life.cancel_scope.cancel()
    assert read[0] == note.cursor
    assert len(read) == 100 - note.blobs_count
    assert second.report().blobs_count == 100


async def test_a_paused_scrub_stands_still_also_over_a_restart_and_resumes(
    make_grid: MakeGrid, paper: Any, pieces: Any, finisher: Any, autojump_clock: MockClock, small: None
) -> None:
    grid = await make_grid(1)
    for number in range(20):
        await put(grid, pieces, finisher, f"k{number:03}")
    paper.text = msgspec.json.encode(ScrubNote(is_running=True, began_at=grid[0].ports.clock.now()))
    async with trio.open_nursery() as life:
        first = Scrub(grid[0].ports, paper.load, paper.save)
        await remember_and_start(life, first)
        await until(lambda: first.report().blobs_count >= 5)
        paused = await first.act(ScrubAction.PAUSE)
        assert paused.state is ScrubState.PAUSED
        assert paused.next_at - grid[0].ports.clock.now() == limits.scrub_pause_ms_max
        await trio.sleep(100)
        assert first.report().blobs_count <= paused.blobs_count + 1  # the step that was under way
        life.cancel_scope.cancel()
    async with trio.open_nursery() as life:
        second = Scrub(grid[0].ports, paper.load, paper.save)
        await remember_and_start(life, second)
        await trio.sleep(100)
        assert second.report().state is ScrubState.PAUSED
        await second.act(ScrubAction.RESUME)
        await until(lambda: second.report().state is ScrubState.WAITING)
        life.cancel_scope.cancel()
    assert second.report().blobs_count == 20


async def test_a_pause_ends_by_itself_after_a_day(
    make_grid: MakeGrid, paper: Any, pieces: Any, finisher: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(1)
    await put(grid, pieces, finisher, "k")
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    paper.text = msgspec.json.encode(ScrubNote(is_running=True, began_at=grid[0].ports.clock.now()))
    await remember_and_start(nursery, scrub)
    await scrub.act(ScrubAction.PAUSE)
    await trio.sleep(DAY_MS / 1000 - 60)
    assert scrub.report().state is ScrubState.PAUSED
    await until(lambda: scrub.report().state is ScrubState.WAITING, seconds=120)
    assert scrub.report().finished_at > 0


async def test_a_start_ends_a_pause_and_begins_at_the_first_blob(
    make_grid: MakeGrid,
    paper: Any,
    pieces: Any,
    finisher: Any,
    nursery: trio.Nursery,
    autojump_clock: MockClock,
    small: None,
) -> None:
    grid = await make_grid(1)
    for number in range(20):
        await put(grid, pieces, finisher, f"k{number:03}")
    paper.text = msgspec.json.encode(ScrubNote(is_running=True, began_at=grid[0].ports.clock.now()))
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    await until(lambda: scrub.report().blobs_count >= 10)
    await scrub.act(ScrubAction.PAUSE)
    began = await scrub.act(ScrubAction.START)
    assert (began.state, began.is_fast) == (ScrubState.RUNNING, True)
    assert began.blobs_count <= 1, "only the first step can run while the note is saved"
    await until(lambda: scrub.report().state is ScrubState.WAITING)
    assert scrub.report().blobs_count == 20


async def test_starting_twice_is_starting_once(
    make_grid: MakeGrid, paper: Any, pieces: Any, finisher: Any, nursery: trio.Nursery, autojump_clock: Any,
    small: None, monkeypatch: Any,
) -> None:  # fmt: skip
    monkeypatch.setattr(limits, "scrub_fast_bytes_per_second", 5000)
    grid = await make_grid(1)
    for number in range(20):
        await put(grid, pieces, finisher, f"k{number:03}")
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    await scrub.act(ScrubAction.START)
    await until(lambda: scrub.report().blobs_count >= 10)
    assert (await scrub.act(ScrubAction.START)).blobs_count >= 10


async def test_damage_to_unneeded_blobs_does_not_stay_open(
    make_grid: MakeGrid, paper: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    blob = await grid.hold(b"an orphan of a broken upload", [0])
    grid[0].blobs.damage(blob.digest)
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    await scrub.act(ScrubAction.START)
    await until(lambda: scrub.report().finished_at > 0)
    report = await scrub.act(ScrubAction.STATUS)
    assert (report.found_count, report.healed_count, report.open_count) == (1, 0, 0)


async def test_damage_without_another_copy_stays_open_over_a_restart(
    make_grid: MakeGrid, paper: Any, pieces: Any, finisher: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(1)
    blob = await put(grid, pieces, finisher, "only")
    grid[0].blobs.damage(blob.digest)
    async with trio.open_nursery() as life:
        scrub = Scrub(grid[0].ports, paper.load, paper.save)
        await remember_and_start(life, scrub)
        await scrub.act(ScrubAction.START)
        await until(lambda: scrub.report().finished_at > 0)
        life.cancel_scope.cancel()
    async with trio.open_nursery() as life:
        again = Scrub(grid[0].ports, paper.load, paper.save)
        await remember_and_start(life, again)
        report = await again.act(ScrubAction.STATUS)
        life.cancel_scope.cancel()
    assert (report.found_count, report.healed_count, report.open_count) == (1, 0, 1)


@pytest.mark.parametrize("text", [b"", b"{", b"\xff", b'{"format": "x"}'])
async def test_an_unreadable_note_is_replaced(
    make_grid: MakeGrid, paper: Any, nursery: trio.Nursery, autojump_clock: MockClock, text: bytes
) -> None:
    grid = await make_grid(1)
    paper.text = text
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    assert scrub.report().state is ScrubState.WAITING


async def test_a_note_that_cannot_be_saved_stops_no_round(
    make_grid: MakeGrid, paper: Any, pieces: Any, finisher: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(1)
    await put(grid, pieces, finisher, "k")
    paper.is_torn = True
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    await scrub.act(ScrubAction.START)
    await until(lambda: scrub.report().finished_at > 0)


async def test_a_clock_that_was_set_back_puts_no_round_off_for_longer_than_a_cycle(
    make_grid: MakeGrid, paper: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(1)
    paper.text = msgspec.json.encode(ScrubNote(began_at=grid[0].ports.clock.now() + 1000 * DAY_MS))
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    assert scrub.report().next_at == grid[0].ports.clock.now() + 14 * DAY_MS


@pytest.mark.parametrize("ahead_days", [None, 1000])
async def test_restarts_do_not_put_off_the_first_round(
    make_grid: MakeGrid, paper: Any, autojump_clock: MockClock, ahead_days: int | None
) -> None:
    ports = (await make_grid(1))[0].ports
    if ahead_days is not None:
        paper.text = msgspec.json.encode(ScrubNote(began_at=ports.clock.now() + ahead_days * DAY_MS))
    for _ in range(3):
        async with trio.open_nursery() as life:
            await remember_and_start(life, scrub := Scrub(ports, paper.load, paper.save))
            await trio.sleep(5 * DAY)
            life.cancel_scope.cancel()
    assert scrub.report().finished_at > 0


async def test_rounds_continue_without_a_restart_after_the_clock_was_set_back(
    make_grid: MakeGrid, paper: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    ports = (await make_grid(1))[0].ports
    await remember_and_start(nursery, scrub := Scrub(ports, paper.load, paper.save))
    await trio.sleep(DAY)
    ports.clock.date -= 1000 * DAY_MS
    await trio.sleep(28 * DAY)
    assert scrub.report().finished_at > 0


async def test_damage_whose_quarantine_a_restart_has_undone_is_not_taken_for_healed(
    make_grid: MakeGrid, paper: Any, pieces: Any, finisher: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    blob, ports = await put(grid, pieces, finisher, "k"), grid[1].ports
    await until(lambda: grid[1].blobs.holds(blob.digest))
    grid[1].blobs.damage(blob.digest)
    paper.text = msgspec.json.encode(ScrubNote(began_at=ports.clock.now(), found_count=1, open=(blob,)))
    await remember_and_start(nursery, scrub := Scrub(ports, paper.load, paper.save))
    assert (await scrub.act(ScrubAction.STATUS)).healed_count == 0
    await trio.sleep(60)
    assert (scrub.report().open_count, scrub.report().healed_count) == (1, 0)
    await nursery.start(run_duties, grid[1].missing.duties)
    await until(lambda: scrub.report().healed_count == 1)


async def test_an_idle_scrub_saves_its_note_at_the_first_start_and_then_not_until_a_round(
    make_grid: MakeGrid, paper: Any, autojump_clock: MockClock
) -> None:
    ports, saved_at = (await make_grid(1))[0].ports, []

    async def save(text: bytes) -> None:
        saved_at.append(trio.current_time())
        await paper.save(text)

    began = trio.current_time()
    for _ in range(2):
        async with trio.open_nursery() as life:
            await remember_and_start(life, Scrub(ports, paper.load, save))
            await trio.sleep(6 * DAY)
            life.cancel_scope.cancel()
    assert saved_at == [began]


async def test_damage_is_open_for_as_long_as_the_rows_cannot_tell(
    make_grid: MakeGrid, paper: Any, pieces: Any, finisher: Any, nursery: trio.Nursery, autojump_clock: MockClock,
    monkeypatch: Any,
) -> None:  # fmt: skip
    grid = await make_grid(1)
    blob = await put(grid, pieces, finisher, "only")
    grid[0].blobs.damage(blob.digest)
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    monkeypatch.setattr(queries, "layout", lambda _reader: None)
    await scrub.act(ScrubAction.START)
    await until(lambda: scrub.report().finished_at > 0)
    assert (await scrub.act(ScrubAction.STATUS)).open_count == 1


async def test_a_damaged_shard_stays_open_until_it_is_back_or_not_wanted(
    make_grid: MakeGrid, paper: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(1)
    places = coding.add_disks(grid, 4)
    plan = await coding.set_plan(grid, coding.rotating(places, 12), 1)
    blob, data = coding.content(1)
    await coding.put_coded(grid, "k", data)
    shards, (shard, surplus) = grid[0].blobs.shards, encode(blob, data, [0, 20])
    wanted = plan.base[partition_of(blob.digest)][0].of(blob.digest)
    await shards.put([(wanted.directory, surplus)], 1)
    shards.damage(wanted)
    shards.damage(ShardAt(blob.digest, 20, wanted.directory))
    scrub = Scrub(grid[0].ports, paper.load, paper.save)
    await remember_and_start(nursery, scrub)
    await scrub.act(ScrubAction.START)
    await until(lambda: scrub.report().finished_at > 0)
    report = await scrub.act(ScrubAction.STATUS)
    assert (report.blobs_count, report.found_count, report.healed_count, report.open_count) == (13, 2, 0, 1)
    assert wanted in noted(paper).open_shards
    await shards.put([(wanted.directory, shard)], 1)
    await until(lambda: (scrub.report().healed_count, scrub.report().open_count) == (1, 0))


@pytest.fixture
async def windowed(make_grid: MakeGrid, paper: Any, pieces: Any, finisher: Any, small: None, monkeypatch: Any) -> Any:
    """A node with 100 blobs that take a second each to read, and a round that is due an hour before its window."""
    grid = await make_grid(1)
    node, verify = grid[0], grid[0].blobs.verify
    for number in range(100):
        await put(grid, pieces, finisher, f"k{number:03}")

    async def verify_slowly(*arguments: Any) -> Any:
        await trio.sleep(1.0)
        return await verify(*arguments)

    monkeypatch.setattr(node.blobs, "verify", verify_slowly)
    monkeypatch.setattr(limits, "scrub_bytes_per_second", 1)
    await set_window(node.ports, HOUR, 60)
    await paper.save(msgspec.json.encode(ScrubNote(began_at=node.ports.clock.now() - limits.scrub_cycle_ms)))
    return node


async def test_a_round_runs_at_full_speed_in_the_window_and_continues_in_the_next_one_after_a_restart(
    windowed: Any, paper: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    async with trio.open_nursery() as life:
        await remember_and_start(life, scrub := Scrub(windowed.ports, paper.load, paper.save))
        await trio.sleep(HOUR - 61)
        before = scrub.report()
        assert (before.state, before.awaits_window, before.blobs_count) == (ScrubState.WAITING, True, 0)
        await until(lambda: scrub.report().state is ScrubState.RUNNING)
        assert 0 <= windowed.ports.clock.now() - before.next_at < 200
        await trio.sleep(HOUR)
        life.cancel_scope.cancel()
    await remember_and_start(nursery, scrub := Scrub(windowed.ports, paper.load, paper.save))
    paused = scrub.report()
    assert (paused.state, paused.awaits_window, paused.blobs_count) == (ScrubState.WAITING, True, 60)
    assert paused.next_at == before.next_at + DAY_MS
    assert abs(1000 * paused.eta_seconds + windowed.ports.clock.now() - (paused.next_at + 40_000)) < 2000
    await trio.sleep(DAY)
    assert (scrub.report().blobs_count, scrub.report().awaits_window) == (100, False)
    assert 0 < scrub.report().finished_at - paused.next_at < 42_000


async def test_a_round_that_has_missed_its_windows_is_late_until_an_operator_starts_it(
    windowed: Any, paper: Any
) -> None:
    windowed.ports.clock.date += 20 * DAY_MS
    await (scrub := Scrub(windowed.ports, paper.load, paper.save)).remember()
    assert scrub.report().late_seconds // DAY == 20
    assert (await scrub.act(ScrubAction.START)).late_seconds == 0


async def test_in_the_window_a_round_yields_to_requests(
    windowed: Any, paper: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    await remember_and_start(nursery, scrub := Scrub(windowed.ports, paper.load, paper.save))
    await trio.sleep(HOUR - 61)
    await until(lambda: scrub.report().state is ScrubState.RUNNING)
    for _ in range(70):
        windowed.ports.pace.requested_bytes += 1
        await trio.sleep(1)
    assert 15 <= scrub.report().blobs_count <= 17


async def test_the_round_of_an_operator_does_not_wait_for_the_window(
    windowed: Any, paper: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    await remember_and_start(nursery, scrub := Scrub(windowed.ports, paper.load, paper.save))
    assert (await scrub.act(ScrubAction.START)).state is ScrubState.RUNNING
    await until(lambda: scrub.report().finished_at > 0, seconds=300)
