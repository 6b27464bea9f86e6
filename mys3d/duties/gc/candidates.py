"""Finds the records that may be removed, without reading the others.

A record becomes unwanted only when it is written, when its blob loses its last reference or changes its form, or when
its partition leaves this node or directory. The first three name a blob, which is a candidate until a look finds
nothing unwanted of it here. The last marks the partition for a walk over all its records, and so do too many
candidates and anything that may have hidden an event: a start, a snapshot, a directory that comes into service.
Source: docs/decisions/0097-garbage-collection-follows-changes.md.
"""

from collections import Counter, deque
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.duties.gc.surplus import Unwanted, Wants, misplaced, wants_of
from mys3d.model.digest import DIGEST_BYTES, Digest, partition_of
from mys3d.model.names import Partition
from mys3d.model.shards import DirectoryId, Form
from mys3d.ports import AppliedEntry, Ports
from mys3d.ports.shards import ShardNumbers, StoredShard
from mys3d.registry import coding_plans, references
from mys3d.registry.transaction import Reader

_GROWTH_MAX: Final = 16  # of a range over the one before: a few records say little about their density


class Candidates:
    """The blobs and partitions that wait for a look, in bounded memory."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._digests: Final[dict[Partition, bytearray]] = {}  # end to end; some may be there twice
        self._kept: Final = Counter[Partition]()  # how many of them a look has seen
        self._marked: Final[set[Partition]] = set()  # they have no candidates
        self._wants: Wants | None = None  # of the last look; None: there was none
        self.mark_all()
        ports.registry.subscribe(self._on_applied)
        ports.registry.on_replaced(self.mark_all)
        ports.blobs.subscribe_writes(self._on_write)

    def note(self, digest: Digest) -> None:
        partition = partition_of(digest)
        if partition in self._marked:
            return
        waiting = self._digests.get(partition)
        if waiting is None:
            self._digests[partition] = bytearray(digest)
        elif len(waiting) < limits.gc_candidates_max * DIGEST_BYTES:
            waiting += digest
        else:
            self.mark(partition)

    def keep(self, digest: Digest) -> None:
        """Note a blob that a look could not settle."""
        self._kept[partition_of(digest)] += 1
        self.note(digest)

    def mark(self, partition: Partition) -> None:
        self._marked.add(partition)
        self._digests.pop(partition, None)

    def mark_all(self) -> None:
        self._marked.update(map(Partition, range(limits.partitions_count)))
        self._digests.clear()

    def take_marked(self, among: Iterable[Partition] | None = None) -> list[Partition]:
        """The caller has to walk them. What happens in them from now on is noted again."""
        marked = sorted(self._marked if among is None else self._marked.intersection(among))
        self._marked.difference_update(marked)
        for partition in marked:
            del self._kept[partition]
        return marked

    def partitions(self) -> list[Partition]:
        return sorted(self._digests)

    def crowded(self) -> list[Partition]:
        """Those with many candidates that no look has seen."""
        counts = ((each, len(waiting) // DIGEST_BYTES - self._kept[each]) for each, waiting in self._digests.items())
        return sorted(partition for partition, count in counts if count >= limits.gc_candidates_max // 4)

    def is_marked(self, partition: Partition) -> bool:
        return partition in self._marked

    def take(self, partition: Partition) -> list[Digest]:
        """In digest order. The caller keeps those that it cannot settle."""
        del self._kept[partition]
        waiting = bytes(self._digests.pop(partition, b""))
        return sorted({Digest(waiting[at : at + DIGEST_BYTES]) for at in range(0, len(waiting), DIGEST_BYTES)})

    def follow(self, wants: Wants) -> None:
        """Learn what a look has judged by, and mark the partitions of which the look before it has kept more."""
        before, self._wants = self._wants, wants
        if before is None or before == wants:
            return
        directories = {each.id for each in self._ports.blobs.usage().directories}
        for partition in map(Partition, range(limits.partitions_count)):
            if wants.has_lost(before, partition, directories):
                self.mark(partition)

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        for entry in entries:
            effects = entry.effects
            for digest in effects.unnamed:
                self.note(digest)
            for blob in effects.converted:
                self.note(blob.digest)
            for blob in effects.new_blobs:
                if blob.length >= limits.coded_bytes_min:  # it may be coded already
                    self.note(blob.digest)

    def _on_write(self, digest: Digest | None) -> None:
        if digest is None:
            self.mark_all()
        else:
            self.note(digest)


class Search:
    """Compares records here with one snapshot of the registry. It may run in any thread."""

    def __init__(self, ports: Ports, reader: Reader, holds_shards: bool, directory: DirectoryId | None = None) -> None:
        """`directory`: `within` reads only the shards in this one. None: all copies and shards."""
        self.wants: Final = wants_of(reader, ports.node)
        self.records_count = 0  # that `within` has read
        self._ports: Final = ports
        self._reader: Final = reader
        self._directory: Final = directory
        self._has_shards: Final = holds_shards or coding_plans.plan_number(reader) > 0  # damaged ones are not held

    def among(self, partition: Partition, digests: Sequence[Digest]) -> list[Unwanted]:
        """Most candidates are new copies on their homes. For them the row is enough.

        The shards of all blobs are looked up together: with a cursor for each, that takes three times as long.
        """
        rows = {digest: references.reference(self._reader, digest) for digest in digests}
        large = [digest for digest, row in rows.items() if row is None or row.length >= limits.coded_bytes_min]
        shards = _by_blob(self._ports.shards.records_of(*large)) if large and self._has_shards else {}
        found: list[Unwanted] = []
        keeps_copies = self.wants.keeps_copies(partition)
        for digest, row in rows.items():
            is_kept = keeps_copies and row is not None and row.form is Form.COPIES
            copies = [] if is_kept else self._ports.blobs.stored(partition, digest, digest)
            if copies or digest in shards:
                copy_bytes = copies[0].length if copies else 0
                found += self._unwanted(partition, digest, row, copy_bytes, shards.get(digest, ()))
        return found

    def within(self, partition: Partition, first: Digest, last: Digest) -> list[Unwanted]:
        """In digest order."""
        stored = () if self._directory else self._ports.blobs.stored(partition, first, last)
        copies = {blob.digest: blob.length for blob in stored}
        numbers = self._ports.shards.numbers(partition, first, last, self._directory) if self._has_shards else {}
        self.records_count += len(copies) + sum(sum(map(int.bit_count, each.values())) for each in numbers.values())
        found: list[Unwanted] = []
        keeps_copies = bool(copies) and self.wants.keeps_copies(partition)
        digests = sorted(set(copies).union(*numbers.values())) if numbers else list(copies)
        rows = references.references_of(self._reader, digests)
        shards = self._doubtful_shards(partition, numbers, rows) if numbers else {}
        for digest in digests:
            row = rows.get(digest)
            is_kept = keeps_copies and row is not None and row.form is Form.COPIES
            if (copy_bytes := 0 if is_kept else copies.get(digest, 0)) or digest in shards:
                found += self._unwanted(partition, digest, row, copy_bytes, shards.get(digest, ()))
        return found

    def _doubtful_shards(
        self,
        partition: Partition,
        numbers: Mapping[DirectoryId, ShardNumbers],
        rows: Mapping[bytes, references.Reference],
    ) -> dict[Digest, list[StoredShard]]:
        """The records of the blobs that are not coded, or have a misplaced shard. Most blobs have neither."""
        coded = {digest for digest, row in rows.items() if row.form is Form.SHARDS}
        slots, doubtful = self.wants.kept_shards(partition), set[Digest]()
        for directory, blobs in numbers.items():
            unwanted = ~sum(1 << number for number, place in slots if place == directory)
            doubtful.update(digest for digest, bits in blobs.items() if bits & unwanted or digest not in coded)
        if not doubtful:
            return {}
        shards = self._ports.shards.stored(partition, min(doubtful), max(doubtful), self._directory)
        return _by_blob(shard for shard in shards if shard.at.digest in doubtful)

    def _unwanted(
        self,
        partition: Partition,
        digest: Digest,
        row: references.Reference | None,
        copy_bytes: int,
        shards: Sequence[StoredShard],
    ) -> list[Unwanted]:
        """`copy_bytes`: of a copy that is not wanted."""
        if row is None:
            return [Unwanted(digest, None, 0, copy_bytes, tuple(shards))]
        if row.form is Form.SHARDS:
            shards = misplaced(shards, self.wants.kept_shards(partition))
        return [Unwanted(digest, row.form, row.length, copy_bytes, tuple(shards))] if copy_bytes or shards else []


def _by_blob(shards: Iterable[StoredShard]) -> dict[Digest, list[StoredShard]]:
    found: dict[Digest, list[StoredShard]] = {}
    for shard in shards:
        found.setdefault(shard.at.digest, []).append(shard)
    return found


class Page(NamedTuple):
    """What is unwanted in the next range of digests of a partition."""

    partition: Partition
    found: list[Unwanted]
    ends_partition: bool


class Walk:
    """Reads all records of some partitions, about `limits.gc_step_blobs` at a time.

    Digests are uniform within a partition. So its first range is narrow enough even if it has all records of the node,
    and each range tells how wide the next one may be.
    """

    def __init__(self, partitions: Iterable[Partition], records_count: int) -> None:
        self._partitions: Final = deque(partitions)
        self._ranges_max: Final = 1 + records_count // limits.gc_step_blobs
        self._start = self._stop = self._width = 0  # what is left of the first partition, and of its next range

    def step(self, search: Search) -> list[Page]:
        pages: list[Page] = []
        while self._partitions and search.records_count < limits.gc_step_blobs:
            partition, count_before = self._partitions[0], search.records_count
            if self._start == self._stop:
                self._start, self._stop = references.span_of(partition)
                self._width = (self._stop - self._start) // self._ranges_max
            following = min(self._start + self._width, self._stop)
            found = search.within(partition, _digest(self._start), _digest(following - 1))
            pages.append(Page(partition, found, following == self._stop))
            fitting = self._width * limits.gc_step_blobs // max(1, search.records_count - count_before)
            self._start, self._width = following, max(1, min(fitting, _GROWTH_MAX * self._width))
            if following == self._stop:
                self._partitions.popleft()
        return pages


def _digest(number: int) -> Digest:
    return Digest(number.to_bytes(DIGEST_BYTES, "big"))
