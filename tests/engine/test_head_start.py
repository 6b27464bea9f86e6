"""A blob leaves while it is received, and a write never depends on what was sent ahead."""

import math
from itertools import permutations
from random import Random

import pytest
import trio

from mys3d import limits
from mys3d.config.cluster_settings import WriteQuorum
from mys3d.engine.budget import BufferBudget
from mys3d.engine.head_start import HeadStart
from mys3d.errors import S3Error
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of
from mys3d.registry.commands import ChangeSettings
from tests.grid import put_object

STEP = 1_024  # takes 0.1 s, from the client and on each link
DATA = Random(1).randbytes(4 * STEP - 1)
BLOB = BlobRef(digest_of(DATA), len(DATA))


@pytest.fixture(autouse=True)
def small_steps(monkeypatch, no_threads):
    for name in ("hash_batch_bytes", "chain_segment_bytes_max"):
        monkeypatch.setattr(limits, name, STEP)
    monkeypatch.setattr(limits, "chain_bytes_min", STEP // 4)


class Client:
    """Calls `before_end` when it has sent everything."""

    def __init__(self, before_end=lambda: None, data=DATA):
        self._rest, self._before_end = data, before_end

    async def read(self):
        piece, self._rest = self._rest[:STEP], self._rest[STEP:]
        if piece:
            await trio.sleep(0.1)
        else:
            self._before_end()
        return piece


async def upload(grid, finisher, client):
    """Return the seconds that it took, and how many times the blob left the first node."""
    for source, target in permutations(grid.ids, 2):
        grid.network.throttle(source, target, STEP * 10)
    began = trio.current_time()
    await put_object(grid[0].ports, BufferBudget(), client, frozenset(), finisher(grid))
    assert grid[0].ports.chains.head_starts_count == 0
    sent = sum(grid.network.carried_bytes(grid.ids[0], node) for node in grid.ids) / len(DATA)
    return round(trio.current_time() - began, 2), round(sent, 2)


@pytest.mark.parametrize(("nodes_count", "seconds"), [(2, 0.5), (3, 0.6)])
async def test_an_upload_ends_soon_after_its_last_byte(make_grid, finisher, autojump_clock, nodes_count, seconds):
    grid = await make_grid(nodes_count)
    assert await upload(grid, finisher, Client()) == (seconds, 1)
    assert len(grid.holders(BLOB)) == nodes_count


async def test_nothing_is_sent_ahead_where_the_digest_decides_the_homes(make_grid, finisher, autojump_clock):
    grid = await make_grid(4)
    seconds, sent = await upload(grid, finisher, Client())
    assert seconds >= 0.9 and sent == 1


async def test_nothing_is_sent_ahead_to_an_older_release(make_grid, finisher, autojump_clock):
    grid = await make_grid(2)
    grid.network.without_chains.add(grid.ids[1])
    assert await upload(grid, finisher, Client()) == (0.8, 1)


@pytest.mark.parametrize("number", [1, 2])
async def test_a_node_that_lost_the_first_bytes_gets_the_whole_blob(make_grid, finisher, autojump_clock, number):
    grid = await make_grid(3)
    await upload(grid, finisher, Client(lambda: grid.network.relay(grid.ids[number]).sweep(1e12)))
    await trio.sleep(1)
    assert len(grid.holders(BLOB)) == 3


@pytest.mark.parametrize("number", [1, 2])
async def test_a_node_that_dies_meanwhile_is_left_out(make_grid, finisher, autojump_clock, number):
    grid = await make_grid(3)
    seconds, _ = await upload(grid, finisher, Client(lambda: grid.network.detach(grid.ids[number])))
    assert grid.holders(BLOB) == {0, 3 - number} and seconds <= 0.8


async def test_a_body_that_breaks_off_is_stored_nowhere(make_grid, finisher, autojump_clock):
    def leave():
        raise S3Error("IncompleteBody")

    grid = await make_grid(3)
    with pytest.raises(S3Error):
        await upload(grid, finisher, Client(leave))
    await trio.sleep(1)
    assert not any(node.blobs.touches for node in grid.nodes)
    assert grid[0].ports.chains.head_starts_count == 0


async def test_only_a_few_blobs_are_sent_ahead_at_a_time(make_grid, finisher, autojump_clock, nursery):
    grid = await make_grid(2)
    for number in range(limits.chain_head_starts_max + 3):
        nursery.start_soon(
            put_object, grid[0].ports, BufferBudget(), Client(), frozenset(), finisher(grid, f"{number}")
        )
    await trio.sleep(0.15)
    assert grid.network.carried_bytes(*grid.ids) == limits.chain_head_starts_max * STEP


async def test_nothing_is_sent_ahead_of_a_blob_that_may_stay_small(make_grid):
    """Such as compressed zeros. A small blob takes the encrypted lane, and bytes that are sent ahead do not."""
    grid = await make_grid(2)
    head_start = HeadStart(grid[0].ports)
    head_start.offer([DATA[: limits.chain_bytes_min - 1]])
    assert head_start.end() is None


@pytest.mark.parametrize("quorum", list(WriteQuorum))
async def test_a_slow_link_to_another_zone_carries_no_byte_twice(
    make_grid, finisher, autojump_clock, monkeypatch, quorum
):
    grid = await make_grid(3)
    near, far = grid.ids[:2], grid.ids[2]
    for module in ("chain", "head_start"):
        monkeypatch.setattr(f"mys3d.engine.{module}.zones_of", lambda _: {far: "far", **dict.fromkeys(near, "near")})
    await grid[0].ports.registry.propose(ChangeSettings(quorum))
    for node in near:
        grid.network.throttle(node, far, STEP / 2)
    carried = []
    for _ in range(3):
        await put_object(grid[0].ports, BufferBudget(), Client(), frozenset(), finisher(grid))
        await trio.sleep(2 * limits.chain_avoid_seconds)
        carried.append(sum(grid.network.carried_bytes(node, far) for node in near))
    assert carried[2] - carried[1] == len(DATA)


async def test_the_last_few_bytes_of_a_blob_do_not_make_its_link_look_slow(make_grid, finisher, autojump_clock):
    grid = await make_grid(2)
    throughput = grid[0].ports.chains.throughput("z")
    before = throughput.patience_seconds(limits.blob_bytes_max)
    await upload(grid, finisher, Client(data=DATA[: STEP + 1]))
    assert throughput.patience_seconds(limits.blob_bytes_max) == before


async def test_a_link_is_found_quick_although_most_of_the_blob_was_sent_ahead(
    make_grid, finisher, autojump_clock, monkeypatch
):
    monkeypatch.setattr(limits, "paced_bytes_min", STEP)
    grid, budget = await make_grid(2), BufferBudget()
    await put_object(grid[0].ports, budget, Client(), frozenset(), finisher(grid))
    assert budget.outflow.bytes_per_second() == math.inf
