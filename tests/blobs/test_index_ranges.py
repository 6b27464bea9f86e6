"""Lists of the rows of an index."""

from mys3d.blobs import index_ranges
from mys3d.blobs.index import Index, Position
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import Partition
from tests.blobs.test_index import OTHER, PLACE, A, B, index

__all__ = ["index"]  # fixtures


def test_partitions_do_not_overlap(index: Index) -> None:
    names = [
        Digest(bytes([high, low]) + b"\x00" * 30) for high in (0, 1, 254, 255) for low in (0, 63, 64, 128, 192, 255)
    ]
    index.add([(name, PLACE) for name in names], Position(1, 5000))
    listed = [blob.digest for partition in range(1024) for blob in index_ranges.stored(index, Partition(partition))]
    assert listed == sorted(names)
    last = (Digest(b"\xff\xc0" + bytes(30)), Digest(b"\xff\xff" + bytes(30)))
    assert index_ranges.stored(index, Partition(1023)) == [BlobRef(name, PLACE.length) for name in last]


def test_held_blobs_are_found_by_their_place(index: Index) -> None:
    index.add([(A, PLACE), (B, OTHER)], Position(2, 9000))
    assert index_ranges.within(index, 1, [(0, 4096)]) == []
    assert index_ranges.within(index, 1, [(0, 10), (4096, 4097)]) == [(A, PLACE)]
    assert index_ranges.within(index, 2, []) == []
    index.quarantine(B, OTHER)
    assert index_ranges.within(index, 2, [(0, 10_000)]) == []
