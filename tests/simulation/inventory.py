"""The copies and shards that really lie on the drives.        Floor: tests. Called by: coded_rounds, coded_world.

A record counts if the index of a running node names it, and is sound if the bytes that its drive has synced are.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from mys3d import limits
from mys3d.blobs import index_ranges, record, volume
from mys3d.blobs.index import QUARANTINED, Place
from mys3d.blobs.record import Key
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.erasure import shards
from mys3d.errors import Damaged
from mys3d.model.body import BlobRef
from mys3d.model.digest import HIGHEST, LOWEST, Digest
from mys3d.model.names import Partition
from mys3d.model.shards import DirectoryId, Form
from mys3d.registry import queries, references
from mys3d.registry.transaction import Reader
from tests.simulation.files import File
from tests.simulation.machines import Machine, look
from tests.simulation.partitions import partition_of

DiskName = tuple[Machine, str]  # a machine, and one of its mount points

_WHOLE = 2**limits.data_shards_count - 1  # a copy is worth all data shards


@dataclass(frozen=True, slots=True)
class Found:
    """One record."""

    disk: DiskName
    directory: DirectoryId
    key: Key
    place: Place
    file: File | None  # None: its volume is missing

    @property
    def digest(self) -> Digest:
        return record.digest_in(self.key)

    @property
    def number(self) -> int | None:
        """None: it is a copy."""
        return record.number_in(self.key) if record.is_shard(self.key) else None

    def data(self) -> bytes | None:
        """None: it is not sound."""
        if self.file is None or self.place.flags & QUARANTINED:
            return None
        content, (offset, length) = self.file.durable, (self.place.offset, self.place.length)
        size = record.header_bytes(length)
        try:
            secret = record.parse_volume_header(content.read(0, record.RECORDS_START)).record_key
            header = record.parse_header(content.read(offset, size), offset, secret)
        except record.Malformed:
            return None
        data = content.read(offset + size, length)
        return data if header.key == self.key and header.matches(data) else None

    def __str__(self) -> str:
        return f"{record.described(self.key)} on {self.disk[1]} of {self.disk[0].id[:4]}"


def records_on(machines: Iterable[Machine]) -> list[Found]:
    """In the directories in service, on the drives that no fault has touched. The machines are up."""
    found = []
    for machine in machines:
        for directory in machine.directories():
            name = directory.folder.parts[3]
            if directory.offline is None and name not in machine.harmed and name in machine.disk.drives:
                found += _records_in(machine, name, directory)
    return found


def _records_in(machine: Machine, name: str, directory: BlobDirectory) -> Iterator[Found]:
    index, drive, files = directory.index, machine.disk.drives[name], {}
    for partition in map(Partition, range(limits.partitions_count)):
        copies = [(blob.digest, index.record_of(blob.digest)) for blob in index_ranges.stored(index, partition)]
        for key, place in (*copies, *index_ranges.stored_shards(index, partition, LOWEST, HIGHEST)):
            if place.volume not in files:
                files[place.volume] = look(drive, volume.path_of(directory.folder, place.volume))
            yield Found((machine, name), directory.name, key, place, files[place.volume])


class Holdings:
    """What each disk adds to each blob."""

    def __init__(self, records: Iterable[Found]) -> None:
        self._shares: dict[Digest, dict[DiskName, int]] = defaultdict(dict)  # a bit for each number of a shard
        for each in (each for each in records if each.data() is not None):
            share = self._shares[each.digest]
            share[each.disk] = share.get(each.disk, 0) | (_WHOLE if each.number is None else 1 << each.number)

    def spare_count(self, digest: Digest, lost: set[DiskName]) -> int:
        """How many shards beyond eight are left without these disks. Negative: the blob is lost."""
        numbers = 0
        for disk, share in self._shares[digest].items():
            if disk not in lost:
                numbers |= share
        return numbers.bit_count() - limits.data_shards_count

    def describe(self, digest: Digest) -> str:
        shares = self._shares[digest].items()
        return ", ".join(f"{m.id[:4]}/{name}: {'copy' if s == _WHOLE else s.bit_count()}" for (m, name), s in shares)


def disorder(reader: Reader, named: Sequence[Digest], records: Sequence[Found]) -> Iterator[str]:
    """At rest each named blob has exactly the records that its form wants, and there are no others."""
    by_blob: dict[Digest, list[Found]] = defaultdict(list)
    for each in records:
        by_blob[each.digest].append(each)
    plan, layout = queries.coding_plan(reader), queries.layout(reader)
    for digest in named:
        row, own, partition = references.reference(reader, digest), by_blob.pop(digest, []), partition_of(digest)
        if row.form is Form.SHARDS:
            wanted = {(slot.number, slot.place.directory) for slot in plan.base[partition]}
        else:
            wanted = {(None, home) for home in layout.base[partition]}
        places = {(each.number, each.disk[0].id if each.number is None else each.directory): each for each in own}
        yield from (f"{each} is surplus" for place, each in places.items() if place not in wanted)
        yield from (f"{each} is damaged" for each in own if each.data() is None)
        if lacking := sorted(wanted - places.keys()):
            yield f"blob {digest.hex()[:8]} lacks {lacking}"
        elif row.form is Form.SHARDS and not _are_of(BlobRef(digest, row.length), own):
            yield f"the shards of blob {digest.hex()[:8]} are not those of its bytes"
    yield from (f"{each} is garbage" for left in by_blob.values() for each in left)


def _are_of(blob: BlobRef, records: Sequence[Found]) -> bool:
    """A shard that was computed wrongly has valid checksums."""
    found = {each.number: each.data() or b"" for each in records if each.number is not None}
    try:
        return all(found[each.number] == each.data for each in shards.encode(blob, shards.decode(blob, found), found))
    except Damaged:
        return False
