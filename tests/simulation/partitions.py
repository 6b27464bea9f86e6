"""A few wide partitions instead of many narrow ones.        Floor: tests. Called by: install.

Law: a partition is still a stretch of digests, in their order; there are 32, so that a walk over all of them, and a
layout of all of them, take the time of a simulated cluster with some dozen blobs and not of a real one.
"""

from mys3d.blobs import index_ranges, rendezvous
from mys3d.duties.gc import collector
from mys3d.model import digest
from mys3d.model.digest import Digest
from mys3d.model.names import Partition
from mys3d.placement import shards
from mys3d.registry import coding_plans, keys

COUNT = 32
WIDTH = 1024 // COUNT  # of one, in partitions of the product

_partition_of = digest.partition_of
_references = keys.references
_partition_keys = index_ranges._partition_keys
_edges_of = rendezvous.edges_of


def partition_of(name: Digest) -> Partition:
    return Partition(_partition_of(name) // WIDTH)


def references(partition: Partition) -> tuple[bytes, bytes]:
    return _references(_first(partition))[0], _references(_last(partition))[1]


def partition_keys(kind: bytes, partition: Partition) -> tuple[bytes, bytes]:
    return _partition_keys(kind, _first(partition))[0], _partition_keys(kind, _last(partition))[1]


def edges_of(partition: Partition) -> tuple[Digest, Digest]:
    return _edges_of(_first(partition))[0], _edges_of(_last(partition))[1]


def mark(name: Digest) -> int:
    """In the order of the digests of a wide partition, which differ in their first byte too."""
    return int.from_bytes(name[:8], "big")


def _first(partition: Partition) -> Partition:
    return Partition(partition * WIDTH)


def _last(partition: Partition) -> Partition:
    return Partition((partition + 1) * WIDTH - 1)


EXCHANGED = {
    _partition_of: partition_of,
    _references: references,
    _partition_keys: partition_keys,
    _edges_of: edges_of,
    collector._mark: mark,
}
DERIVED = (  # from the number of partitions, when a module is imported
    (shards, "_PARTITIONS", COUNT),
    (shards, "_ORDER", tuple(each for each in shards._ORDER if each < COUNT)),
    (coding_plans, "_BITS_BYTES", COUNT // 8),
)
