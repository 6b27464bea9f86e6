"""Reads the lists on the disks of a node, and works out which of its mirrors are current.

Invariant: nothing is written, and a disk that cannot be read counts as missing. Which directories belong to the node is
decided by `node/ownership`. Every command loads this module, so it imports no driver.
"""

import json
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, TypeVar

import msgspec

from mys3d.config import NodeConfig
from mys3d.config.sources import IDENTITY_NAME
from mys3d.filesystem.durable import list_matching
from mys3d.model.digest import digest_of
from mys3d.node.mirror_lists import lists
from mys3d.node.mirror_lists.lists import FORMAT, UNMARKED_FORMAT, Evidence, MirrorList, Record, evidence_of
from mys3d.runtime.decoding import decode_json

LIST_NAME: Final = "mirrors.json"
FOLDER: Final = lists.FOLDER
NOTE_SUFFIX: Final = ".mirrors"
_BLOBS: Final = "blobs"

T = TypeVar("T")
Records = dict[Path, Record]


@dataclass(frozen=True, slots=True)
class Found:
    """The disks of one node that are at hand."""

    home: Path
    records: Records
    evidence: Evidence
    rivals: tuple[Path, ...]  # they were written to after a start without them had been forced

    def place_of(self, disk: str) -> Path:
        return next(place for place, record in self.records.items() if record.disk == disk)

    @property
    def usable(self) -> list[Path]:
        """The data directory first."""
        return sorted(map(self.place_of, self.evidence.usable), key=lambda place: place != self.home)

    @property
    def best(self) -> Path | None:
        """The mirror that is current, or else was so last. None: there is none."""
        if self.usable:
            return self.usable[0]
        were = [place for place, record in self.records.items() if record.is_mirror]
        were.sort(key=lambda place: -self.records[place].newest.number)
        return next(filter(node_in, [*were, *([] if self.home in self.records else [self.home])]), None)

    def mirrors_like(self, first: Path) -> list[Path]:
        """`first`, then the other mirrors with its list. Images from one run have the same list."""
        listed = self.records[first].newest if first in self.records else None
        same = [place for place, record in self.records.items() if record.is_mirror and record.newest == listed]
        return list(dict.fromkeys([first, *same]))


def notes_about(data: Path, state: Path | None) -> list[Record]:
    """The machine's note of the node in `data`, and those of nodes that had a disk there."""
    if state is None:
        return []
    places = places_on(data)
    own, others = read(note_path(state, data)), []
    with suppress(OSError):  # the notes are optional
        others = list(filter(None, map(read, list_matching(state, f"*{NOTE_SUFFIX}"))))
    return [own] if own else [note for note in others if not places.isdisjoint(note.newest.disks.values())]


def places_on(disk: Path) -> set[str]:
    """The paths by which a list can name this disk."""
    return {str(place) for place in (disk, disk / FOLDER, disk / _BLOBS / FOLDER)}


def are_related(one: Record, other: Record) -> bool:
    return not _histories(one).isdisjoint(_histories(other))


def _histories(record: Record) -> set[str]:
    return {record.newest.history, *dict(record.newest.forks)}


def sort_out(home: Path, records: Records, note: Record | None) -> Found | None:
    """Keep the latest history, and of two copies of one disk the newer one."""
    every = list(records.values()) or ([] if note is None else [note])
    if not every:
        return None
    latest = max((each.newest for each in every), key=lambda each: (len(each.forks), each.number))
    ours, rivals = dict[Path, Record](), []
    for place, record in sorted(records.items(), key=lambda item: -item[1].newest.number):
        if record.newest.history != latest.history:
            rivals += [place] if is_ahead(record, latest) else []
        elif all(record.disk != other.disk for other in ours.values()):
            ours[place] = record
    if note is not None and note.newest.history != latest.history:
        if latest.history in dict(note.newest.forks):  # these disks were left behind by a forced start
            return Found(home, ours, replace(evidence_of(list(ours.values()), None), agreeing=()), tuple(rivals))
        note = None
    return Found(home, ours, evidence_of(list(ours.values()), note), tuple(rivals))


def is_ahead(record: Record, listed: MirrorList) -> bool:
    """True if the mirror of this record may have writes that the mirrors of `listed` lack."""
    continued = dict((*listed.forks, (listed.history, listed.number))).get(record.newest.history, 0)
    # No write follows a list that was only proposed.
    return record.is_mirror and record.committed is not None and record.committed.number > continued


def located(config: NodeConfig, place: Path) -> NodeConfig:
    """The same configuration, with the mirror at `place` as its data directory."""
    home, registry = config.named_data, config.named_registry
    return replace(config, data=place, registry_path=registry_of(config, place), named=(home, registry))


def registry_of(config: NodeConfig, place: Path) -> Path:
    return config.named_registry if place == config.named_data else place / "registry"


def note_path(state: Path, home: Path) -> Path:
    return state / f"{note_name(home)}{NOTE_SUFFIX}"


def note_name(data: Path) -> str:
    """A name for each data directory: nodes that start at the same time do not conflict."""
    return digest_of(bytes(data.resolve())).hex()[:32]


def node_in(place: Path) -> str:
    """The id of the node whose identity lies there. Empty: none, or it cannot be read."""
    try:
        return str(json.loads((place / IDENTITY_NAME).read_bytes())["node"])
    except (OSError, ValueError, KeyError, TypeError):
        return ""


def other_node_at(own: str, folder: Path) -> str:
    """The id of another node that has its list in a directory for blobs, or its identity beside it. Empty: none."""
    record = read(folder / FOLDER / LIST_NAME)
    found = node_in(folder.parent) if record is None else record.newest.node
    return "" if found == own else found


def packed(record: msgspec.Struct) -> bytes:
    """One line of JSON, and one with its digest."""
    text = msgspec.json.encode(record)
    return text + b"\n" + digest_of(text).hex().encode() + b"\n"


def unpacked(path: Path, kind: type[T]) -> T | None:
    """None: there is no such file, or it cannot be read, or it is damaged."""
    try:
        text, _, digest = path.read_bytes().partition(b"\n")
        return decode_json(text, kind) if digest.strip() == digest_of(text).hex().encode() else None
    except (OSError, msgspec.DecodeError, UnicodeDecodeError):
        return None


def read(path: Path) -> Record | None:
    """None: as for `unpacked`."""
    record = unpacked(path, Record)
    return record if record is not None and record.format in (UNMARKED_FORMAT, FORMAT) and record.lists else None
