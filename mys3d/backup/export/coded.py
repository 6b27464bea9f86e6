"""Decodes erasure-coded blobs from the volumes of stopped nodes.        Floor: backup. Called by: reading.

Any eight intact shards are used, wherever they are: the metadata may be older or newer than the disks. The plan only
serves to tell which nodes should have the shards that are lacking.
"""

from collections.abc import Collection
from itertools import combinations
from pathlib import Path

from mys3d import limits
from mys3d.backup.export.inventory import Inventory
from mys3d.engine.scheme import shard_scheme
from mys3d.erasure.shards import Buffer, decode
from mys3d.errors import Damaged, Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import partition_of
from mys3d.node.offline.cluster import read_shard
from mys3d.registry import queries


def read_coded(inventory: Inventory, blob: BlobRef) -> bytes:
    """The verified blob. Raises Unavailable."""
    shards: dict[int, Buffer] = {}
    failures = []
    for number, file, offset in inventory.shards(blob):
        if number in shards:
            continue
        try:
            data = read_shard(Path(inventory.file_name(file)), offset).data
        except Unavailable as error:
            failures.append(str(error))
            continue
        if (decoded := _decoded(blob, shards, number, data)) is not None:
            return decoded
        shards[number] = data
    if len(shards) >= limits.data_shards_count:
        raise Unavailable(f"no eight of the shards {sorted(shards)} of a blob match its digest")
    raise Unavailable("; ".join([shortage(inventory, blob, shards), *failures]))


def _decoded(blob: BlobRef, earlier: dict[int, Buffer], number: int, data: Buffer) -> bytes | None:
    """Try a new shard with seven earlier ones. A shard can be wrong although it matches the digests of its pieces."""
    if len(earlier) >= limits.data_shards_count + limits.wrong_shards_max:
        return None
    for some in combinations(earlier, limits.data_shards_count - 1):
        try:
            return decode(blob, {number: data} | {each: earlier[each] for each in some})
        except Damaged:
            continue
    return None


def shortage(inventory: Inventory, blob: BlobRef, found: Collection[int]) -> str:
    """Why the shards with these numbers are not enough, and where the others belong."""
    count = f"only {len(found)} of the {limits.data_shards_count} shards that a blob needs were found"
    scheme = shard_scheme(inventory)
    nodes = () if scheme is None else scheme.suppliers(partition_of(blob.digest), found)
    names = sorted(member.name for member in queries.members(inventory) if member.id in nodes)
    return f"{count}, and the others belong on {', '.join(names)}" if names else count
