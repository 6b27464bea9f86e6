"""After a purge no real file of journal or registry holds a small body whose row is gone."""

from random import Random

import msgspec
import pytest
import trio

from mys3d import limits
from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.machine import MACHINE
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import digest_of
from mys3d.registry import carried
from mys3d.registry.commands import ReportStored
from mys3d.registry.levels import LEVEL
from tests.consensus.conftest import A, B, C, Cluster, at_once, bucket
from tests.registry.conftest import initialise, put

GONE, KEPT = (Random(seed).randbytes(2000) for seed in (1, 2))  # random, so that compression leaves them as they are


class Files(Cluster):
    """Nodes with the product's rules on real files."""

    def __init__(self, nursery, directory):
        super().__init__(nursery, directory, MACHINE, sync=at_once)
        self.free_bytes = 2**40

    async def begin(self, *nodes):
        self.members = nodes
        leader = await self.open(A, [A])
        await leader.propose(msgspec.structs.replace(initialise(A), incarnation=b"", level=LEVEL))
        for node in nodes[1:]:
            await self.open(node)
            await leader.set_voter(node, True)
        self.bucket = (await leader.propose(bucket("photos"))).detail.bucket
        return leader

    async def open(self, node, initial=()):
        self.rows[node] = GenerationStore(self.directory / node[:4] / "registry", lambda _: self.free_bytes)
        return await self.start(node, initial=initial, members=self.members)

    async def stop(self, node):
        self.scopes.pop(node).cancel()
        self.network.detach(node)
        del self.nodes[node]
        await trio.sleep(1)
        self.rows.pop(node).close()

    async def carry(self, node, data):
        body = InlineBlobs((BlobRef(digest_of(data), len(data)),))
        await node.propose(msgspec.structs.replace(put(self.bucket, "k"), size=len(data), body=body, data=data))

    async def carry_to_files(self, node):
        await self.carry(node, GONE)
        await trio.sleep(1)
        for rows in self.rows.values():
            rows.flush()

    async def remove(self, node):
        await node.propose(ReportStored(A, carried.queue(node.view()).stop))

    def holders(self, node, data):
        """Where files hold any of the body: a directory of the registry, or the journal."""
        for _ in range(20):
            files = [path for path in (self.directory / node[:4]).rglob("*") if path.is_file()]
            try:
                found = [path for path in files if data[500:532] in path.read_bytes()]
            except FileNotFoundError:  # a compaction has moved its rows to a file that may not be listed
                continue
            return {path.parent.name if "registry" in path.parts else "journal" for path in found}
        raise AssertionError("the files keep changing")


@pytest.fixture
async def files(nursery, tmp_path):
    made = Files(nursery, tmp_path)
    yield made
    for rows in made.rows.values():
        rows.close()


async def test_a_purge_leaves_no_removed_body_and_keeps_those_that_wait(files, autojump_clock):
    alone = await files.begin(A)
    await files.carry_to_files(alone)
    await alone.on_open_snapshot(0)
    await files.remove(alone)
    await files.carry(alone, KEPT)
    assert files.holders(A, GONE) == {"journal", "g-00000001", "checkpoint-1"}
    await alone.purge()
    assert (files.holders(A, GONE), files.holders(A, KEPT)) == (set(), {"g-00000001"})
    await files.stop(A)
    again = await files.open(A)
    await again.propose(bucket("later"))
    assert [body.data for body in carried.bodies(again.view())] == [KEPT]


async def test_members_purge_under_load_and_only_one_that_was_away_needs_a_snapshot(files, autojump_clock):
    leader = await files.begin(A, B, C)
    near, away = (node for node in (A, B, C) if node != leader.node)
    await files.stop(away)
    await files.carry_to_files(leader)
    await files.remove(leader)

    async def write():
        for number in range(40):
            await leader.propose(bucket(f"bucket-{number}"))
            await trio.sleep(0.01)

    async with trio.open_nursery() as load:
        load.start_soon(write)
        for node in (leader.node, near):
            await files.nodes[node].barrier()
            assert files.holders(node, GONE) == {"journal", "g-00000001"}
            await files.nodes[node].purge()
            assert files.holders(node, GONE) == set()
    back = await files.open(away)
    await files.until(lambda: back.status().applied_index == leader.status().last_index)
    assert (back.installer.installs_count, files.nodes[near].installer.installs_count) == (1, 0)


async def test_a_purge_removes_the_generation_that_a_snapshot_replaced(files, autojump_clock):
    leader = await files.begin(A, B, C)
    away = next(node for node in (A, B, C) if node != leader.node)
    await files.carry_to_files(leader)
    await files.stop(away)
    await files.remove(leader)
    await leader.purge()
    back = await files.open(away)
    await files.until(lambda: back.installer.installs_count)
    assert files.holders(away, GONE) == {"g-00000001"}
    await back.purge()
    assert files.holders(away, GONE) == set()


async def test_a_purge_does_not_return_while_a_scan_keeps_an_old_file(files, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "purge_seconds", 2.0)
    alone = await files.begin(A)
    await files.carry_to_files(alone)
    await files.remove(alone)
    with files.rows[A].snapshot() as scan, pytest.raises(Unavailable, match=r"the readers of \d+\.sst"):
        await alone.purge()
    assert files.holders(A, GONE) == {"g-00000001"}
    del scan
    await alone.purge()
    assert files.holders(A, GONE) == set()


async def test_a_purge_needs_room_for_the_files_that_it_rewrites(files, autojump_clock):
    alone = await files.begin(A)
    await files.carry_to_files(alone)
    await files.remove(alone)
    files.free_bytes = 1000
    with pytest.raises(Unavailable, match="must be free"):
        await alone.purge()


async def test_entries_that_are_not_committed_stay_in_the_journal(files, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "purge_seconds", 2.0)
    leader = await files.begin(A, B, C)
    for node in {A, B, C} - {leader.node}:
        files.network.cut(leader.node, node)
    leader.raft.submit(b"\0" + KEPT, lambda _: None)
    with pytest.raises(Unavailable, match="entries to be committed"):
        await leader.purge()
    assert files.holders(leader.node, KEPT) == {"journal"}


async def test_a_purge_drops_the_spilled_entries(nursery, autojump_clock):
    cluster = Cluster(nursery, sync=at_once, keep=5)
    for node in (A, B, C):
        await cluster.start(node, initial=(A, B, C))
    leader = await cluster.leader()
    await leader.propose(bucket("first"))
    behind = next(found for found in cluster.nodes.values() if found is not leader)
    behind.raft.is_log_full = lambda: True
    await trio.sleep(1)
    for number in range(30):
        await leader.propose(bucket(f"bucket-{number}"))
    (file,) = cluster.rows[leader.node].scratches
    assert b"bucket-3" in file.data and not file.is_closed
    await leader.purge()
    assert file.is_closed and not leader.raft.spill.pages
