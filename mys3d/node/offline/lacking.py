"""The copies and shards that a stopped node should hold, and does not.

A coded blob needs no copy. Rows and directories are merged in the order of digests, so memory holds
only what is lacking, up to a limit.
"""

import enum
import heapq
from collections.abc import Iterable, Iterator, Mapping
from functools import cache, partial
from itertools import groupby, islice
from operator import itemgetter
from pathlib import Path
from typing import NamedTuple

from mys3d import limits
from mys3d.blobs import examine
from mys3d.blobs.identity import directory_of
from mys3d.engine.scheme import scheme_for
from mys3d.messages.units import counted
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import NodeId
from mys3d.model.shards import Slots
from mys3d.model.snapshots import where_held
from mys3d.registry import carried, keys, queries, references
from mys3d.registry.naming import namings
from mys3d.registry.transaction import Reader
from mys3d.s3.version_ids import text_of

_COPY = -1  # in place of the number of a shard
_Record = tuple[Digest, int, str]  # the blob, the number of the shard, and the id of the directory


class Faults(NamedTuple):
    """The damaged records of one directory."""

    copies: set[Digest]
    shards: set[bytes]


class _Lack(enum.Enum):
    """What a blob lacks here. The values complete the sentence "N objects ..."."""

    COPY = "have no good copy on this node: {remedy}"
    UNDECODABLE = "have fewer than eight good shards, and no other node should hold any"
    SHARD = "lack a shard on this node: the next start rebuilds it from the shards of {others}"
    REBUILDABLE = "lack a shard or a copy, and can still be read from this node alone: the next start rebuilds it"


def sentences(reader: Reader, node: NodeId, folders: Mapping[Path, Faults], named_max: int) -> Iterator[str]:
    """`folders`: the directories that can be read. Raises examine.TooMany, Unavailable."""
    ids = {folder: (directory_of(folder) or b"").hex() for folder in folders}
    plan = queries.coding_plan(reader)
    for place in plan.places if plan else ():
        if place.node == node and place.directory not in ids.values():
            yield f"shards belong in directory {place.directory} on disk {place.disk}, which was not found"
    held = heapq.merge(*(_records(folder, ids[folder], faults) for folder, faults in folders.items()))
    lacks = dict(islice(_lacks(reader, node, set(ids.values()), held), limits.check_names_max))
    for body in carried.bodies(reader):
        lacks.pop(body.digest, None)
    others = ", ".join(member.name for member in queries.members(reader) if member.id != node)
    remedy = f"{others} may have one, and the next start fetches it" if others else "nor has another node"
    for lack in _Lack:
        found = list(namings(reader, {digest for digest, each in lacks.items() if each is lack}))
        if found:
            yield f"{len(found)} objects {lack.value.format(remedy=remedy, others=others)}"
        for each in found[:named_max]:
            version = text_of(each.version, each.is_null)
            in_snapshots = where_held(each.snapshots, each.is_only_in_snapshots)
            state = "missing" if lack in (_Lack.COPY, _Lack.UNDECODABLE) else "affected"
            described = f"version {version}  {each.size} bytes, {counted(len(each.blobs), 'blob')} {state}"
            yield f"{each.bucket}/{each.key}  {described}{in_snapshots}"


def _records(folder: Path, directory: str, faults: Faults) -> Iterator[_Record]:
    copies = ((digest, _COPY, directory) for digest in examine.held(folder, faults.copies))
    shards = ((digest, number, directory) for digest, number in examine.held_shards(folder, faults.shards))
    return heapq.merge(copies, shards)


def _lacks(
    reader: Reader, node: NodeId, directories: set[str], held: Iterable[_Record]
) -> Iterator[tuple[Digest, _Lack]]:
    """`held`: in the order of digests, as the rows are."""
    cached_scheme, groups = cache(partial(scheme_for, reader)), groupby(held, key=itemgetter(0))
    group = next(groups, None)
    for key, row in reader.scan(*keys.stretch(keys.REFERENCES)):
        digest = references.blob_of(key, row)[0].digest
        while group is not None and group[0] < digest:
            group = next(groups, None)
        here = {each[1:] for each in group[1]} if group is not None and group[0] == digest else set()
        numbers, partition = {number for number, _ in here}, partition_of(digest)
        is_readable = _COPY in numbers or len(numbers) >= limits.data_shards_count
        scheme = cached_scheme(references.form_in(row))
        slots = scheme.settled_slots(partition)
        own = tuple(slot for slot in slots if slot.place.node == node or slot.place.directory in directories)
        if _is_incomplete(own, here):
            yield digest, _Lack.REBUILDABLE if is_readable else _Lack.UNDECODABLE if own == slots else _Lack.SHARD
        elif _COPY not in numbers and node in scheme.settled_homes(partition):
            yield digest, _Lack.REBUILDABLE if is_readable else _Lack.COPY


def _is_incomplete(own: Slots, here: set[tuple[int, str]]) -> bool:
    return any((slot.number, slot.place.directory) not in here for slot in own)
