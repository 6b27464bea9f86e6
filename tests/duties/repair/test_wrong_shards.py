"""A shard that matches its own digests but not its blob is found, never served again, and rebuilt."""

import pytest
import trio
from msgspec import structs

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.integrity.xray import xray
from mys3d.duties.repair import wrong_shards
from mys3d.duties.repair.scrub import Scrub
from mys3d.duties.repair.wrong_shards import blobs_to_check, check_shards, with_suspects
from mys3d.engine.get import read_blob
from mys3d.engine.sources import source_of
from mys3d.erasure.shards import encode
from mys3d.errors import Unavailable
from mys3d.model.copies import CopyState
from mys3d.model.scrub import ScrubAction
from mys3d.model.shards import shard_bytes
from mys3d.ports.shards import ReadTogether
from mys3d.registry.levels import LEVEL
from tests.coding import LENGTH, absent_shards, content, delete, put_coded, start_shard_repair
from tests.engine.coded_grid import coded_on
from tests.grid import Paper

pytestmark = pytest.mark.usefixtures("without_threads")
SHARD = shard_bytes(LENGTH)
LEVEL_NEEDED = "mys3d.registry.members.WRONG_SHARDS"


@pytest.fixture
async def coded(make_grid):
    return await coded_on(make_grid, (1, 1, 1))


async def start_scrub(node, nursery, paper=None):
    paper = paper or Paper()
    scrub = Scrub(node.ports, paper.load, paper.save)
    await scrub.remember()
    nursery.start_soon(scrub.duty.run)
    return scrub


async def is_right(coded):
    stored = [await coded.store(number).read_whole(coded.blob.digest, number) for number in range(12)]
    return stored == encode(coded.blob, coded.data, range(12))


async def serves_right_range(coded, number, reader=0):
    start = number * SHARD
    return await coded.read(start, start + 100, reader) == coded.data[start : start + 100]


def status_of(coded):
    return with_suspects(coded.grid[0].ports, coded.grid[0].ports.coding)


def first_on(coded, node):
    return next(number for number in range(8) if coded.holder(number) == node)


@pytest.mark.parametrize("finder", ["download", "backup", "repair"])
@pytest.mark.parametrize("is_local", [True, False])
async def test_a_wrong_shard_that_a_read_meets_is_rebuilt_even_while_the_scrub_is_paused(
    coded, autojump_clock, nursery, finder, is_local
):
    grid = coded.grid
    number = first_on(coded, 0 if is_local else 1)
    await (await start_scrub(grid[0], nursery)).act(ScrubAction.PAUSE)
    coded.falsify(number)
    if finder == "repair":
        coded.lose(first_on(coded, 0) + 3)
    else:
        assert await (coded.read() if finder == "download" else read_blob(grid[0].ports, coded.blob)) == coded.data
        await trio.sleep(1)
        assert absent_shards(grid, coded.blob) == [coded.at(number)]
    await start_shard_repair(grid, nursery)
    await trio.sleep(30)
    assert await is_right(coded)
    assert status_of(coded).suspects_count == 0


@pytest.mark.parametrize("holder", [0, 1])
async def test_ranges_are_right_from_the_moment_of_the_finding(coded, autojump_clock, holder):
    coded.falsify(number := first_on(coded, holder))
    await coded.read()
    assert coded.store(number).holds(coded.at(number))
    assert await serves_right_range(coded, number)


@pytest.mark.parametrize("wrong", [(), (0,), (9, 10, 11)])
async def test_a_round_of_the_scrub_decodes_a_blob_once_and_finds_data_and_parity(
    coded, autojump_clock, nursery, wrong
):
    for number in wrong:
        coded.falsify(number)
    scrubs, reads = [await start_scrub(node, nursery) for node in coded.grid.nodes], coded.record_reads()
    for scrub in scrubs:
        await scrub.act(ScrubAction.START)
    await trio.sleep(30)
    assert absent_shards(coded.grid, coded.blob) == list(map(coded.at, wrong))
    assert 8 <= len(reads) <= 8 + len(wrong)
    assert sum(scrub.report().open_count for scrub in scrubs) == len(wrong)
    await start_shard_repair(coded.grid, nursery)
    await trio.sleep(30)
    assert await is_right(coded)
    assert sum(scrub.report().healed_count for scrub in scrubs) == len(wrong)


@pytest.mark.parametrize("are_read_together", [True, False])
async def test_the_scrub_of_a_single_machine_finds_wrong_shards_however_they_are_read(
    make_grid, autojump_clock, nursery, monkeypatch, are_read_together
):
    async def nothing(*_):
        return ReadTogether({}, {})

    coded = await coded_on(make_grid, (4,))
    await put_coded(coded.grid, "others", content(2)[1], content(3)[1])
    coded.falsify(1)
    coded.falsify(9)
    if not are_read_together:
        monkeypatch.setattr(coded.store(0), "read_together", nothing)
    scrub = await start_scrub(coded.grid[0], nursery)
    await scrub.act(ScrubAction.START)
    await trio.sleep(30)
    assert (absent_shards(coded.grid, coded.blob), scrub.report().found_count) == ([coded.at(1), coded.at(9)], 2)


async def test_another_node_checks_the_blobs_of_one_that_is_down(coded, autojump_clock):
    def checking():
        holders = [(coded.holder(n), coded.at(n)) for n in range(12)]
        return [holder for holder, at in holders if blobs_to_check(coded.grid[holder].ports, [at])]

    (first,) = checking()
    coded.grid.network.partition(coded.grid.ids[first])
    assert len(set(checking()) - {first}) == 1


async def test_a_wrong_shard_on_older_software_is_avoided_across_restarts_until_the_upgrade(
    coded, autojump_clock, nursery, monkeypatch
):
    grid, paper, number = coded.grid, Paper(), first_on(coded, 1)
    coded.falsify(number)
    with monkeypatch.context() as older:
        older.setattr(LEVEL_NEEDED, LEVEL + 1)
        for call in ("fingerprints", "quarantine"):
            older.setattr(coded.store(number), call, None)
        async with trio.open_nursery() as life:
            await start_scrub(grid[0], life, paper)
            assert await check_shards(grid[0].ports, coded.blob) == [coded.at(number)]
            await trio.sleep(1)
            life.cancel_scope.cancel()
        grid[0].ports.downloads.suspects.replace(())
        await start_scrub(grid[0], nursery, paper)
        assert await serves_right_range(coded, number)
        await trio.sleep(1)
    grid.network.partition(grid.ids[1])
    await trio.sleep(30)
    status = status_of(coded)
    assert (status.wrong_holders, list(status.wrong)) == ((grid.ids[1],), [coded.at(number).directory])
    grid.network.heal_all()
    await trio.sleep(60)
    assert (absent_shards(grid, coded.blob), status_of(coded).suspects_count) == ([coded.at(number)], 0)


async def test_a_blob_that_cannot_be_decoded_keeps_its_shards_and_serves_no_range(coded, autojump_clock, nursery):
    grid = coded.grid
    for number in range(5):
        coded.falsify(number)
    (told,) = (await xray(grid[0].ports, grid[0].missing, calls.Xray("photos", "coded"))).blobs
    assert {each.state for each in told.shards} == {CopyState.UNREADABLE}
    with pytest.raises(Unavailable, match="no eight of the shards"):
        await coded.read(0, 100)
    assert (absent_shards(grid, coded.blob), status_of(coded).undecodable_count) == ([], 1)
    await delete(grid, "coded")
    await start_scrub(grid[0], nursery)
    await trio.sleep(1)
    assert status_of(coded).suspects_count == 0


async def test_a_shard_that_changed_on_its_way_to_the_reader_stays(coded, autojump_clock, nursery, monkeypatch):
    store = coded.store(number := first_on(coded, 1))
    read = store.read

    async def garbled(digest, asked, start, stop):
        return (await read(digest, asked, start, stop))[:: -1 if asked == number else 1]

    monkeypatch.setattr(store, "read", garbled)
    assert (await coded.read(), status_of(coded).suspects_count) == (coded.data, 1)
    await start_scrub(coded.grid[0], nursery)
    await trio.sleep(1)
    assert (absent_shards(coded.grid, coded.blob), status_of(coded).suspects_count) == ([], 0)


async def test_a_fault_in_the_memory_of_the_checking_node_quarantines_nothing(coded, autojump_clock, monkeypatch):
    right = encode(coded.blob, coded.data, range(12))
    results = [right, [structs.replace(right[0], pieces=right[1].pieces), *right[1:]]]

    async def faulty(*_):
        return results.pop()

    monkeypatch.setattr(wrong_shards, "encode", faulty)
    with pytest.raises(Unavailable, match="test the memory"):
        await check_shards(coded.grid[0].ports, coded.blob)
    assert await is_right(coded)


async def test_an_xray_shows_and_quarantines_wrong_shards(coded, autojump_clock, nursery):
    node = coded.grid[0]
    await start_scrub(node, nursery)
    coded.falsify(1)
    coded.falsify(11)
    (told,) = (await xray(node.ports, node.missing, calls.Xray("photos", "coded"))).blobs
    assert [each.number for each in told.shards if each.state is CopyState.DAMAGED] == [1, 11]
    assert (told.spare_shards_count, absent_shards(coded.grid, coded.blob)) == (2, [coded.at(1), coded.at(11)])


async def test_an_xray_that_runs_out_of_time_leaves_blobs_to_its_next_call(coded, autojump_clock, monkeypatch):
    node = coded.grid[0]
    first, _ = await put_coded(coded.grid, "two", content(2)[1], content(3)[1])
    monkeypatch.setattr(limits, "xray_compare_seconds", -1)
    told = await xray(node.ports, node.missing, calls.Xray("photos", "two"))
    assert (len(told.blobs), told.next_start) == (1, first.length)


async def test_a_blob_stays_a_suspect_while_a_node_that_may_have_sent_wrong_bytes_is_silent(
    coded, autojump_clock, nursery
):
    grid = coded.grid
    coded.falsify(number := first_on(coded, 1))
    source = await source_of(grid[0].ports, coded.blob)
    grid.network.partition(grid.ids[1])
    assert await source.read_after_mismatch() == coded.data
    await start_scrub(grid[0], nursery)
    await trio.sleep(30)
    assert status_of(coded).wrong_holders == (grid.ids[1],)
    grid.network.heal_all()
    await trio.sleep(60)
    assert (absent_shards(grid, coded.blob), status_of(coded).suspects_count) == ([coded.at(number)], 0)
