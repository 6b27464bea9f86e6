"""Finds the disks of a node by their lists, whichever of them is named.        Floor: composition root.

Called by: starting, keeper, known_directories, cli. Law: nothing is written, and a disk that cannot be read counts as
missing. Disks are known by the ids in their lists, so they may be mounted elsewhere than before. Every command loads
this module, so it imports no driver.
"""

import json
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from mys3d.config import NodeConfig
from mys3d.config.sources import IDENTITY_NAME
from mys3d.model.digest import digest_of
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirror_lists.lists import FORMAT, Evidence, Record, evidence_of

LIST_NAME: Final = "mirrors.json"
FOLDER: Final = "mirror"  # in a directory for blobs
NOTE_SUFFIX: Final = ".mirrors"
_BLOBS: Final = "blobs"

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


def find(data: Path, folders: Iterable[Path], state: Path | None) -> Found | None:
    """`data` is the data directory of the node, or any other of its disks. None: it keeps no list of mirrors."""
    folders, named = list(folders), _places_in(data)
    found = _find(data, folders, state)
    records = {} if found is None else found.records
    if not records.keys().isdisjoint(named) or node_in(data):
        return found
    for listed in (each.newest for each in (*records.values(), *_notes(state))):  # `data` may be a lost disk of theirs
        if Path(listed.home) != data and not set(map(Path, listed.disks.values())).isdisjoint(named):
            other = _find(Path(listed.home), folders, state)
            if other is not None and other.best is not None:
                return other
    return found


def _places_in(data: Path) -> list[Path]:
    return [data, data / FOLDER, data / _BLOBS / FOLDER]


def _notes(state: Path | None) -> list[Record]:
    with suppress(OSError):  # the notes are optional
        if state is not None:
            return list(filter(None, map(read, sorted(state.glob(f"*{NOTE_SUFFIX}")))))
    return []


def _find(data: Path, folders: Sequence[Path], state: Path | None) -> Found | None:
    named = _places_in(data)
    near = [*named, *(place for folder in folders for place in _places_near(folder))]
    records = _read_all(near)
    own = next((records[place] for place in named if place in records), None)
    node = node_in(data) if data not in records else ""
    if own is not None and node and own.newest.node != node:
        own = None  # a directory for blobs that came from another node
    home = data if own is None or _is_of_home(own) or node else Path(own.newest.home)
    note = None if state is None else read(note_path(state, home))
    known = [each for each in (own, *records.values(), note) if each and node in ("", each.newest.node)]
    if not known:
        return None
    family = [each for each in known if _are_related(each, known[0])]
    # The paths in a list are not followed from a copy of the node, which would find the disks of the original.
    unmoved = [each.newest for each in family if Path(each.newest.home).resolve() == home.resolve()]
    listed = [Path(path) for each in unmoved for path in each.disks.values()]
    records |= _read_all([place for place in dict.fromkeys(listed) if place not in near])
    return _sorted_out(home, {place: each for place, each in records.items() if _are_related(each, known[0])}, note)


def _places_near(folder: Path) -> list[Path]:
    """The disk of the data directory may have been mounted in place of another one."""
    return [folder / FOLDER, *([folder.parent] if folder.name == _BLOBS else [])]


def _is_of_home(record: Record) -> bool:
    return record.newest.disks.get(record.disk) == record.newest.home


def _are_related(one: Record, other: Record) -> bool:
    return not _histories(one).isdisjoint(_histories(other))


def _histories(record: Record) -> set[str]:
    return {record.newest.history, *dict(record.newest.forks)}


def _sorted_out(home: Path, records: Records, note: Record | None) -> Found | None:
    """Keep the latest history, and of two copies of one disk the newer one."""
    every = list(records.values()) or ([] if note is None else [note])
    if not every:
        return None
    latest = max((each.newest for each in every), key=lambda each: (len(each.forks), each.number))
    forks, ours, rivals = dict(latest.forks), dict[Path, Record](), []
    for place, record in sorted(records.items(), key=lambda item: -item[1].newest.number):
        if record.newest.history != latest.history:
            # No write follows a list that was only proposed.
            is_later = record.committed is not None and record.committed.number > forks.get(record.newest.history, 0)
            rivals += [place] if is_later and record.is_mirror else []
        elif all(record.disk != other.disk for other in ours.values()):
            ours[place] = record
    if note is not None and note.newest.history != latest.history:
        if latest.history in dict(note.newest.forks):  # these disks were left behind by a forced start
            return Found(home, ours, replace(evidence_of(list(ours.values()), None), agreeing=()), tuple(rivals))
        note = None
    return Found(home, ours, evidence_of(list(ours.values()), note), tuple(rivals))


def located(config: NodeConfig, place: Path) -> NodeConfig:
    """The same configuration, with the mirror at `place` as its data directory."""
    home, registry = config.named_data, config.named_registry
    return replace(config, data=place, registry_path=registry_of(config, place), named=(home, registry))


def registry_of(config: NodeConfig, place: Path) -> Path:
    return config.named_registry if place == config.named_data else place / "registry"


def find_for(config: NodeConfig) -> Found | None:
    return find(config.named_data, [folder.path for folder in config.blobs], config.state)


def best_place(data: Path, state: Path | None) -> Path:
    """Where the files of the node are that `data` is a disk of; `data` itself if no mirror is found."""
    found = find(data, (), state)
    return (found and found.best) or data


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


def packed(record: Record) -> bytes:
    """One line of JSON, and one with its digest."""
    text = msgspec.json.encode(record)
    return text + b"\n" + digest_of(text).hex().encode() + b"\n"


def read(path: Path) -> Record | None:
    """None: there is no such file, or it cannot be read, or it is damaged."""
    try:
        data = path.read_bytes()
        record = msgspec.json.decode(data.partition(b"\n")[0], type=Record)
    except (OSError, msgspec.DecodeError, UnicodeDecodeError):
        return None
    text, _, digest = data.partition(b"\n")
    is_whole = digest.strip() == digest_of(text).hex().encode()
    return record if is_whole and record.format == FORMAT and record.lists else None


def _read_all(places: Sequence[Path]) -> Records:
    places = list(dict.fromkeys(places))
    results = at_once([partial(read, place / LIST_NAME) for place in places])
    return {place: result for place, result in zip(places, results, strict=True) if isinstance(result, Record)}
