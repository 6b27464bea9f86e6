"""Finds the lists and mirrors that a clone with older software has overwritten.

A clone that runs release 0.12 follows its stored paths into the disks of its original, and replaces their lists and
mirrors. It leaves their stamps and histories, so these look current, and their lists have the highest number.
Invariant: only a directory without the mark of 0.14 is suspected, and it is excluded only on proof.
Source: docs/decisions/0128-old-software-cannot-open-new-disks.md.
"""

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.model.names import NodeId
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirror_lists.lists import UNMARKED_FORMAT, Record
from mys3d.node.ownership.probing import Directory

_HISTORY_LEVEL: Final = 4  # of 0.13, the first release that keeps a history


def rewritten_among(directories: Sequence[Directory]) -> list[Directory]:
    """The overwritten ones among the directories of a node. Before its first start with 0.14, this reads its rows."""
    records = {each: each.record for each in directories if each.record is not None}
    unmarked = {each: record for each, record in records.items() if record.format == UNMARKED_FORMAT}
    mirrors = [each for each, record in unmarked.items() if record.is_mirror and each.node]
    mirrors = [each for each in mirrors if each.history.lineage.confirmed]
    results = at_once([partial(_has_older_rows, each) for each in mirrors], limits.mirror_open_seconds)
    foreign = [unmarked[each].newest for each, result in zip(mirrors, results, strict=True) if result is True]
    return [
        each
        for each, record in unmarked.items()
        if any(one in foreign for one in record.lists) or any(_overtakes(record, it) for it in records.values())
    ]


def _overtakes(record: Record, other: Record) -> bool:
    """Once 0.14 has committed a list, the disks that it did not reach are too few for older software to continue it."""
    ours = other.committed
    if ours is None or not ours.is_marked:
        return False
    return record.newest.history == ours.history and record.newest.number >= ours.number


def _has_older_rows(mirror: Directory) -> bool:
    """A run is confirmed only after its level is in the rows of all mirrors, and 0.12 refuses rows with that level.

    Rows that cannot be read prove nothing: the start deals with them.
    """
    # Every command loads this module, and few need RocksDB.
    from mys3d.consensus.linked_store import linked_rows, store_in
    from mys3d.registry import queries
    from mys3d.registry.codec import RowDamaged

    try:
        with linked_rows(store_in(_registry_of(mirror))) as rows:
            member = queries.member(rows, NodeId(mirror.node))
    except (Unavailable, RowDamaged):
        return False
    return member is not None and member.level < _HISTORY_LEVEL


def _registry_of(mirror: Directory) -> Path:
    return mirror.path / "registry" if mirror.is_inner_mirror or mirror.registry is None else mirror.registry
