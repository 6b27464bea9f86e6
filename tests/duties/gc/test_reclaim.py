"""Garbage goes early only when every member confirms that no request needs it."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.gc.collector import Collector, Epochs
from mys3d.duties.gc.reclaim import Reclaimer
from mys3d.duties.service import Service
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Unavailable
from mys3d.model.names import GcEpoch, Instant, ObjectKey
from mys3d.model.reclaim import ReclaimPhase, ReclaimProgress
from mys3d.model.shards import shard_bytes
from mys3d.registry import members, queries, snapshots
from mys3d.registry.commands import BumpGcEpoch, CreateSnapshot, DeleteObject, DeleteSnapshot, SetTrash
from tests.coding import add_disks, content, put_coded, rotating, set_plan
from tests.grid import DeafListener, Grid, Pieces, put_object
from tests.harness.waiting import until
from tests.messages.sentences import sentences


@dataclass
class Cluster:
    """Three nodes that collect garbage."""

    grid: Grid
    finisher: Any
    reclaimers: list[Reclaimer]
    busy_since: dict[int, float]  # the start of the oldest request of a node

    async def put(self, key: str, data: bytes) -> None:
        await put_object(self.grid[0].ports, BufferBudget(), Pieces(data), frozenset(), self.finisher(self.grid, key))
        await trio.sleep(1)

    async def delete(self, key: str) -> None:
        await self.grid[0].ports.registry.propose(DeleteObject(self.grid.bucket, ObjectKey(key)))

    async def reclaim(self, purges: bool = False) -> ReclaimProgress:
        self.reclaimers[1].start(purges=purges)
        return await self.result()

    async def result(self) -> ReclaimProgress:
        await until(lambda: self.reclaimers[1].progress().phase is ReclaimPhase.DONE, 86_400, pause=1)
        return self.reclaimers[1].progress()

    def counts(self) -> list[int]:
        return [node.blobs.usage().blobs_count for node in self.grid.nodes]

    def epoch(self) -> GcEpoch:
        return queries.gc_epoch(self.grid[0].ports.registry.view())


async def unknown(question: bytes) -> bytes:
    raise Unavailable(f"not known: {question.decode()}")


@pytest.fixture
async def cluster(make_grid: Any, finisher: Any, nursery: trio.Nursery) -> AsyncIterator[Cluster]:
    made = Cluster(await make_grid(3), finisher, [], {})
    for number, node in enumerate(made.grid.nodes):

        def busy_seconds(number: int = number) -> float:
            return trio.current_time() - made.busy_since.get(number, trio.current_time())

        node.missing.reconciling = False
        collector = Collector(node.ports, node.missing)
        made.reclaimers.append(reclaimer := Reclaimer(node.ports, collector, busy_seconds))
        service = Service(node.ports, node.missing, node.scrub, reclaimer.answering(unknown))
        made.grid.network.detach(node.ports.node)
        made.grid.network.attach(node.ports.node, service, DeafListener())
        await nursery.start(run_duties, [collector.duty, Epochs(node.ports).duty, *reclaimer.duties])
    await made.put("stays", b"stays")
    await made.put("goes", b"goes")
    yield made


@pytest.mark.parametrize("purges", [False, True])
async def test_what_was_deleted_a_moment_ago_goes_within_seconds(
    cluster: Cluster, autojump_clock: object, monkeypatch: pytest.MonkeyPatch, purges: bool
) -> None:
    monkeypatch.setattr(limits, "blob_bytes_max", 10)
    monkeypatch.setattr(limits, "inline_blobs_max", 2)
    await cluster.put("large", bytes(range(100)))  # its body is staged, and would keep its names for ten minutes
    await cluster.delete("large")
    await cluster.delete("goes")
    assert cluster.reclaimers[1].progress().phase is ReclaimPhase.NONE
    began = trio.current_time()
    result = await cluster.reclaim(purges)
    assert trio.current_time() - began < 15
    assert (result.is_complete, result.purges, cluster.counts()) == (True, purges, [1, 1, 1])
    assert [node.freed_bytes for node in result.nodes] == [104] * 3


@pytest.mark.slow
@pytest.mark.parametrize("is_barred", [False, True])
async def test_shards_and_the_copies_of_coded_blobs_are_freed_or_reported(
    cluster: Cluster, autojump_clock: object, without_threads: None, is_barred: bool
) -> None:
    grid = cluster.grid
    await set_plan(grid, rotating(add_disks(grid, 1, 1, 1), 12), 1)
    (kept,) = await put_coded(grid, "kept", content(1)[1], keeps_copies=True)
    (gone,) = await put_coded(grid, "gone", content(2)[1])
    await cluster.delete("gone")
    grid[0].missing.reconciling = is_barred
    result = await cluster.reclaim(purges=True)
    share = 4 * shard_bytes(gone.length)
    assert [node.freed_bytes for node in result.nodes[1:]] == [kept.length + share] * 2
    assert [len(grid[1].blobs.shards.records_of(blob.digest)) for blob in (kept, gone)] == [4, 0]
    assert result.is_complete != is_barred
    assert not is_barred or str(result.nodes[0].obstacles[0]).startswith(f"it keeps {share} bytes of garbage")


async def test_the_trash_stays(cluster: Cluster, autojump_clock: object) -> None:
    await cluster.grid[0].ports.registry.propose(SetTrash(cluster.grid.bucket, 7))
    await cluster.delete("goes")
    assert (await cluster.reclaim(purges=True)).is_complete
    assert cluster.counts() == [2, 2, 2]


async def test_a_snapshot_keeps_its_objects_until_it_is_deleted(cluster: Cluster, autojump_clock: object) -> None:
    registry, bucket = cluster.grid[0].ports.registry, cluster.grid.bucket
    await registry.propose(CreateSnapshot(bucket, "monday"))
    await cluster.delete("goes")
    result = await cluster.reclaim(purges=True)
    assert (result.is_complete, result.snapshot_count, result.snapshot_bytes) == (True, 1, 4)
    assert cluster.counts() == [2, 2, 2]
    await registry.propose(DeleteSnapshot(bucket, "monday", snapshots.of_bucket(registry.view(), bucket)[0].id))
    result = await cluster.reclaim(purges=True)  # no duty sweeps in this cluster
    assert (result.is_complete, result.snapshot_count, cluster.counts()) == (True, 0, [1, 1, 1])


async def test_nothing_goes_early_while_an_older_request_runs_on_any_node(
    cluster: Cluster, autojump_clock: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "blob_bytes_max", 10)
    monkeypatch.setattr(limits, "inline_blobs_max", 2)
    await cluster.put("large", bytes(range(100)))
    cluster.busy_since[2], epoch = trio.current_time(), cluster.epoch()
    await cluster.delete("large")
    cluster.reclaimers[1].start(purges=False)
    await trio.sleep(30)
    name = queries.member(cluster.grid[0].ports.registry.view(), cluster.grid.ids[2]).name
    assert str(cluster.reclaimers[1].progress().waits_for) == f"uploads and downloads on {name}"
    assert queries.bodies_dead(cluster.grid[0].ports.registry.view(), Instant(2**62))
    cluster.busy_since[2] = trio.current_time()  # it has ended, and the next one has begun
    await trio.sleep(30)
    assert not queries.bodies_dead(cluster.grid[0].ports.registry.view(), Instant(2**62))
    assert (cluster.epoch(), cluster.counts()) == (epoch, [12, 12, 12])
    del cluster.busy_since[2]
    assert (await cluster.result()).is_complete
    assert cluster.counts() == [2, 2, 2]


async def test_a_request_that_never_ends_leaves_collection_its_usual_pace(
    cluster: Cluster, autojump_clock: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "reclaim_poll_seconds", 30.0)
    cluster.busy_since[0] = began = trio.current_time()
    await cluster.delete("goes")
    assert (await cluster.reclaim()).is_complete
    assert 1190 < trio.current_time() - began < 1500
    assert cluster.counts() == [1, 1, 1]


async def test_nothing_goes_while_a_backup_runs(cluster: Cluster, autojump_clock: object) -> None:
    ports = cluster.grid[0].ports
    await ports.registry.propose(BumpGcEpoch(GcEpoch(0), Instant(ports.clock.now() + 60_000)))
    await cluster.delete("goes")
    result = await cluster.reclaim()
    assert (result.is_complete, cluster.counts()) == (False, [2, 2, 2])
    assert "a backup is running" in str(result.obstacles[0])


async def test_a_node_that_is_away_is_named_and_nothing_goes_early(cluster: Cluster, autojump_clock: object) -> None:
    await cluster.delete("goes")
    cluster.grid.network.detach(cluster.grid.ids[2])
    result = await cluster.reclaim()
    assert (result.is_complete, cluster.counts()) == (False, [2, 2, 2])
    assert [bool(node.obstacles) for node in result.nodes] == [False, False, True]
    assert str(result.nodes[2].obstacles[0]).startswith("it does not answer")
    assert f"{result.nodes[2].name} cannot confirm" in str(result.obstacles[0])


async def test_a_run_is_not_complete_if_a_node_restarts(cluster: Cluster, autojump_clock: object) -> None:
    cluster.reclaimers[1].start(purges=True)
    await trio.sleep(1)
    cluster.reclaimers[2]._started_at += 1
    result = await cluster.result()
    assert (result.is_complete, sentences(result.nodes[2].obstacles)) == (False, ("it has restarted during this run",))


async def test_older_software_is_not_asked(
    cluster: Cluster, autojump_clock: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(members, "RECLAIM", 99)
    result = await cluster.reclaim()
    assert [sentences(node.obstacles) for node in result.nodes].count(("its software cannot do this: upgrade it",)) == 2
    assert not result.is_complete


async def test_garbage_that_a_node_may_not_delete_and_a_broken_disk_are_reported(
    cluster: Cluster, autojump_clock: object
) -> None:
    await cluster.delete("goes")
    cluster.grid[0].missing.reconciling = True
    cluster.grid[2].blobs.is_offline = True
    result = await cluster.reclaim(purges=True)
    assert (result.is_complete, cluster.counts()[:2]) == (False, [2, 1])
    assert str(result.nodes[0].obstacles[0]).startswith("it keeps 4 bytes of garbage")
    assert [sentences(node.obstacles) for node in result.nodes[1:]] == [(), ("the directory is offline",)]


async def test_without_a_majority_volumes_are_still_compacted_and_a_purge_is_not_complete(
    cluster: Cluster, autojump_clock: object
) -> None:
    for node in cluster.grid.ids:
        cluster.grid.cluster.isolate(node)
    result = await cluster.reclaim(purges=True)
    assert "keep their space for now" in str(result.obstacles[0])
    assert all("were not purged" in str(node.obstacles[0]) for node in result.nodes)


async def test_a_second_start_covers_later_deletes_and_stays_a_purge(cluster: Cluster, autojump_clock: object) -> None:
    cluster.reclaimers[1].start(purges=True)
    await trio.sleep(2)
    await cluster.delete("goes")
    result = await cluster.reclaim()
    assert (result.is_complete, result.purges, cluster.counts()) == (True, True, [1, 1, 1])


async def test_other_questions_are_passed_on_and_a_malformed_one_is_refused(
    cluster: Cluster, autojump_clock: object
) -> None:
    tell = cluster.reclaimers[0].answering(unknown)
    with pytest.raises(Unavailable, match="not known"):
        await tell(b'["history",{}]')
    with pytest.raises(Unavailable, match="does not know what it is asked"):
        await tell(b'["reclaim",{"job":7}]')
