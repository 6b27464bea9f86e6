"""Which mirrors of a node are current, and when that is proven.        Floor: composition root (pure).

Called by: finding, starting, keeper. Every disk, and the machine's note, has a numbered list of the disks and of the
current mirrors. A change is first proposed on all of them and then committed, before a write continues without a
mirror. Law: a start never uses a mirror that lacks an acknowledged write. Two rules keep it, and they are counterparts:
- A change keeps a mirror of the list. If it does not reach them all, it misses at most `survive` of its disks, and
  reaches more than `survive` of them or the note, if the note has that list.
- A start has all mirrors of a list. Or it misses at most `survive` of its disks, and has more than `survive` of them
  or the note.
So the disks that a change did not reach are never enough for a start. Source: Jajodia & Mutchler 1990, dynamic voting.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

import msgspec

FORMAT: Final = 2  # to releases before 0.14, a disk with it is missing
UNMARKED_FORMAT: Final = 1  # of those releases, and of the note: it tells them that disks are missing
FOLDER: Final = "mirror"  # in a directory for blobs


class MirrorList(msgspec.Struct, frozen=True):
    """The disks of a node, and those of them whose mirrors have every acknowledged write."""

    history: str  # random; a start that was not proven begins another one
    number: int
    node: str
    home: str  # the data directory that the operator named
    disks: dict[str, str]  # id -> the directory on it that has the list
    mirrors: tuple[str, ...]  # ids
    survive: int
    copies_count: int = 1  # of each blob on this node: the registry may lag when the node starts
    uses_home: bool = True  # False: an operator has removed the disk of the data directory
    forks: tuple[tuple[str, int], ...] = ()  # earlier histories, each with the last number that this one continues
    digests: dict[str, str] = {}  # of identity, keys and roster: they tell a rotten copy from a good one
    ssd_mirrors: tuple[str, ...] = ()  # paths on SSDs that may have all mirrors: a confirmed plan has said so
    is_marked: bool = False  # made by 0.14 or later, so all its disks got it in `FORMAT`


class Record(msgspec.Struct, frozen=True):
    """What one disk, or the note, says."""

    format: int
    disk: str  # its id; empty in the note
    committed: MirrorList | None  # None: the first list of its history is only proposed
    proposed: MirrorList | None = None

    @property
    def lists(self) -> list[MirrorList]:
        return [each for each in (self.committed, self.proposed) if each is not None]

    @property
    def newest(self) -> MirrorList:
        return self.lists[-1]

    @property
    def is_of_home(self) -> bool:
        """It was written into a data directory, and not into the mirror of a blob directory."""
        path = self.newest.disks.get(self.disk, "")
        return path == self.newest.home or not path.endswith(f"/{FOLDER}")

    @property
    def is_mirror(self) -> bool:
        """Its disk had a current mirror when this was written."""
        return self.disk in self.newest.mirrors


@dataclass(frozen=True, slots=True)
class Evidence:
    """What the records of one history say together."""

    open: tuple[MirrorList, ...]  # the newest committed list, then newer proposals: any of them may be the last one
    committed: MirrorList | None
    agreeing: tuple[str, ...]  # disks that have that committed list
    is_noted: bool  # so has the note

    @property
    def newest(self) -> MirrorList:
        return self.open[-1]

    @property
    def usable(self) -> tuple[str, ...]:
        """The mirrors at hand that are current, if it is proven that there is no later list."""
        return tuple(disk for disk in self.agreeing if all(disk in each.mirrors for each in self.open))

    @property
    def is_proven(self) -> bool:
        return bool(self.usable) and all(map(self._has_no_successor, self.open))

    def _has_no_successor(self, one: MirrorList) -> bool:
        missing = [disk for disk in one.disks if disk not in self.agreeing]
        if not set(missing).intersection(one.mirrors):
            return True
        return len(missing) <= one.survive and (self.is_noted or len(one.disks) - len(missing) > one.survive)


def evidence_of(records: Sequence[Record], note: Record | None) -> Evidence:
    """Put together the records of the disks at hand, and the note. There is at least one, and all have one history."""
    every = [*records, *([] if note is None else [note])]
    base = max(filter(None, (record.committed for record in every)), key=lambda each: each.number, default=None)
    newer = [each for record in every if (each := record.proposed) and (base is None or each.number > base.number)]
    newer = [each for position, each in enumerate(newer) if each not in newer[:position]]
    return Evidence(
        open=(*([] if base is None else [base]), *sorted(newer, key=lambda each: each.number)),
        committed=base,
        agreeing=tuple(record.disk for record in records if base is None or base in record.lists),
        is_noted=note is not None and (base is None or base in note.lists),
    )


class Writer(Protocol):
    """Where records go. Both methods return once they are durable."""

    def to_disks(
        self,
        disks: Mapping[str, str],
        committed: MirrorList | None,
        proposed: MirrorList | None,
        only: Collection[str] | None = None,
    ) -> set[str]:
        """Writes to all `disks`, or to `only` some of them. Returns those that did not take it."""
        ...

    def to_note(self, committed: MirrorList | None, proposed: MirrorList | None) -> bool:
        """False: the note still says what it said before."""
        ...


class TooFewDisks(Exception):
    """The list cannot be changed safely, so no write may continue."""


class Changes:
    """The list of one running node. One change at a time."""

    def __init__(self, writer: Writer, evidence: Evidence | None) -> None:
        """`evidence`: what the start has proven. None: a history begins."""
        self.committed = None if evidence is None else evidence.committed
        self._writer: Final = writer
        self._open = [] if evidence is None else list(evidence.open)  # lists that some disk may take for the last one
        self._is_noted = evidence is not None and evidence.is_noted  # the note may have one of them
        self._number = max((each.number for each in self._open), default=0)

    def change(self, wanted: MirrorList, removed: Mapping[str, str] | None = None) -> MirrorList:
        """Commit `wanted` under a new number, without the disks that fail meanwhile. Raises TooFewDisks.

        `removed` are disks that `wanted` leaves out although they may work. If a mirror fails meanwhile, they would
        count as failed with it, so they stay in the list where it would otherwise miss more than `survive` disks.
        """
        while True:
            try:
                self._check(wanted.disks, wanted.mirrors, is_note_current=True)
            except TooFewDisks:
                if not removed:
                    raise
                wanted, removed = msgspec.structs.replace(wanted, disks={**wanted.disks, **removed}), None
                continue
            self._number = max(self._number + 1, wanted.number)
            wanted = msgspec.structs.replace(wanted, number=self._number)
            self._open.append(wanted)
            if failed := self._propose_to_added(wanted):
                wanted = without(wanted, failed)
                continue
            is_note_current = self._writer.to_note(self.committed, wanted)
            self._is_noted = self._is_noted or is_note_current
            self._check(wanted.disks, wanted.mirrors, is_note_current)
            failed = self._writer.to_disks(wanted.disks, self.committed, wanted)
            if not failed:
                self.committed = wanted
                failed = self._writer.to_disks(wanted.disks, wanted, None)
            if not failed:
                self._is_noted = self._writer.to_note(wanted, None) or is_note_current
                self._open = [wanted]
                return wanted
            wanted = without(wanted, failed)

    def _propose_to_added(self, wanted: MirrorList) -> set[str]:
        """New disks come first. After a crash, one that lacks a proposal that others have would count as missing."""
        added = set() if self.committed is None else wanted.disks.keys() - self.committed.disks.keys()
        return self._writer.to_disks(wanted.disks, self.committed, wanted, added) if added else set()

    def _check(self, reached: Collection[str], mirrors: Sequence[str], is_note_current: bool) -> None:
        if not mirrors or any(set(mirrors).isdisjoint(one.mirrors) for one in self._open):
            raise TooFewDisks("no disk with a current copy of the metadata can be written")
        for one in self._open:
            missed = [disk for disk in one.disks if disk not in reached]
            if not set(missed).intersection(one.mirrors):
                continue
            paths = ", ".join(one.disks[disk] for disk in missed)
            if len(missed) > one.survive:
                raise TooFewDisks(f"{len(missed)} disks failed at once ({paths}), and this node survives {one.survive}")
            if len(one.disks) - len(missed) <= one.survive and self._is_noted and not is_note_current:
                raise TooFewDisks(f"a disk failed ({paths}), and the note in the state directory cannot be changed")


def without(one: MirrorList, gone: Collection[str]) -> MirrorList:
    return msgspec.structs.replace(
        one,
        disks={disk: path for disk, path in one.disks.items() if disk not in gone},
        mirrors=tuple(disk for disk in one.mirrors if disk not in gone),
    )
