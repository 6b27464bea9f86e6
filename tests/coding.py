"""Builders: disks, plans and coded blobs in a cluster of fakes (`tests.grid`), and the duties that keep them."""

from collections.abc import Sequence
from random import Random

import trio

from mys3d import limits
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.duties.duty import run_duties
from mys3d.duties.erasure.conversion import Conversion
from mys3d.engine.shard_holders import put_shards
from mys3d.erasure.shards import encode
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import digest_of, partition_of
from mys3d.model.names import ObjectKey
from mys3d.model.objects import Content
from mys3d.model.shards import CodingPlan, DirectoryId, Form, Goal, ShardAt, ShardPlace, ShardTable, Slot
from mys3d.registry import coding_plans, queries
from mys3d.registry.commands import ChangeSettings, DeleteObject, PutObject, SetCodingPlan, SetForm
from tests.grid import Grid, Paper, node_id

LENGTH = limits.coded_bytes_min + 1000  # short, so that tests are quick and use no thread


def directory_id(node: int, disk: int = 0) -> DirectoryId:
    return DirectoryId(f"{node + 1:016x}{disk + 1:016x}")


def place(node: int, disk: int = 0, size_bytes: int = limits.TIB) -> ShardPlace:
    return ShardPlace(node_id(node), directory_id(node, disk), directory_id(node, disk), size_bytes)


def add_disks(grid: Grid, *counts: int) -> list[ShardPlace]:
    """Give the first nodes so many disks each. The places alternate between the nodes."""
    pairs = [(node, disk) for disk in range(max(counts)) for node, count in enumerate(counts) if disk < count]
    for node, disk in pairs:
        grid[node].blobs.shards.add(directory_id(node, disk))
    return [place(node, disk) for node, disk in pairs]


def rotating(places: Sequence[ShardPlace], shards_count: int) -> ShardTable:
    """The shards go round the places, and each partition begins at the next place."""
    rows = [
        tuple(Slot(number, places[(first + number) % len(places)]) for number in range(shards_count))
        for first in range(len(places))
    ]
    return tuple(rows[partition % len(places)] for partition in range(limits.partitions_count))


async def set_plan(grid: Grid, table: ShardTable, survive: int, goal: Goal = Goal.SHARDS) -> CodingPlan:
    registry = grid[0].ports.registry
    await registry.propose(ChangeSettings(survive=survive, erasure_coding=ErasureCoding.ON))
    number = coding_plans.plan_number(registry.view()) + 1
    await registry.propose(SetCodingPlan(number, survive, goal, coding_plans.packed(table)))
    return queries.coding_plan(registry.view())


def content(seed: int, length: int = LENGTH) -> tuple[BlobRef, bytes]:
    data = Random(seed).randbytes(length)
    return BlobRef(digest_of(data), length), data


async def put_copies(grid: Grid, key: str, *contents: bytes) -> list[BlobRef]:
    """An object with these blobs, each on all its homes."""
    registry = grid[0].ports.registry
    layout, epoch = queries.layout(registry.view()), queries.gc_epoch(registry.view())
    blobs = [BlobRef(digest_of(data), len(data)) for data in contents]
    for blob, data in zip(blobs, contents, strict=True):
        for node in layout.homes(partition_of(blob.digest)):
            await grid[grid.ids.index(node)].blobs.put(blob.digest, [data], epoch)
    body, size = InlineBlobs(tuple(blobs)), sum(map(len, contents))
    await registry.propose(
        PutObject(grid.bucket, ObjectKey(key), size, "e", body, Content("a/b"), (), layout.epoch, epoch)
    )
    return blobs


async def put_coded(grid: Grid, key: str, *contents: bytes, keeps_copies: bool = False) -> list[BlobRef]:
    """An object with these blobs, whose form is shards."""
    blobs = await put_copies(grid, key, *contents)
    for blob, data in zip(blobs, contents, strict=True):
        await make_coded(grid, blob, data)
    for blob in () if keeps_copies else blobs:
        for number in grid.holders(blob):
            grid[number].blobs.lose(blob.digest)
    return blobs


async def make_coded(grid: Grid, blob: BlobRef, data: bytes) -> None:
    """Store the shards of a blob, and change its form. Its copies stay."""
    ports = grid[0].ports
    view = ports.registry.view()
    plan, layout, epoch = queries.coding_plan(view), queries.layout(view), queries.gc_epoch(view)
    slots = plan.target[partition_of(blob.digest)]
    await put_shards(ports, zip(slots, encode(blob, data, [slot.number for slot in slots]), strict=True), epoch)
    await ports.registry.propose(SetForm(Form.SHARDS, (blob,), plan.number, layout.epoch, epoch))


async def delete(grid: Grid, key: str) -> None:
    await grid[0].ports.registry.propose(DeleteObject(grid.bucket, ObjectKey(key)))


def absent_shards(grid: Grid, *blobs: BlobRef) -> list[ShardAt]:
    """Those that the plan wants, and that are not in their places."""
    plan = queries.coding_plan(grid[0].ports.registry.view())
    return [
        slot.of(blob.digest)
        for blob in blobs
        for slot in plan.wanted(partition_of(blob.digest))
        if not grid[grid.ids.index(slot.place.node)].blobs.shards.holds(slot.of(blob.digest))
    ]


async def start_shard_repair(grid: Grid, nursery: trio.Nursery, *numbers: int) -> None:
    """On these nodes, or on all. `missing.duties` has these duties too."""
    for number in numbers or range(len(grid.nodes)):
        await nursery.start(run_duties, grid[number].missing.shards.duties)


async def start_conversion(grid: Grid, nursery: trio.Nursery, *numbers: int, paper: Paper | None = None) -> None:
    """On these nodes, or on all. `paper` keeps the note of a single node over its restarts."""
    for number in numbers or range(len(grid.nodes)):
        note = paper or Paper()
        await nursery.start(run_duties, [Conversion(grid[number].ports, note.load, note.save).duty])
