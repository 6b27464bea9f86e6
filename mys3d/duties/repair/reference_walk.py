"""Walks the referenced blobs of one form, page by page.

Each page comes from rows that are at least as new as those at the start of the walk.
"""

from collections.abc import Awaitable, Callable, Collection, Sequence
from itertools import groupby
from typing import NamedTuple

from mys3d import limits
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import Partition
from mys3d.model.shards import Form
from mys3d.ports import Ports
from mys3d.registry import references
from mys3d.registry.transaction import Reader


class Interrupted(Exception):
    """Raised by a visitor: the rest of its walk is of no use."""


class Cursor(NamedTuple):
    """Where a walk continues: the partitions left, and the last digest seen of the first one."""

    partitions: tuple[Partition, ...]
    after: Digest | None  # None: the first partition was not begun


async def walk(
    ports: Ports, partitions: Sequence[Partition], form: Form, visit: Callable[[list[BlobRef]], Awaitable[object]]
) -> None:
    """Pass all blobs of `partitions` that have this form to `visit`, in pages that may be empty. Raises Unavailable."""
    cursor: Cursor | None = Cursor(tuple(partitions), None) if partitions else None
    while cursor is not None:
        found, cursor = await ports.registry.scan(next_references(cursor, limits.repair_scan_rows, form))
        await visit(found)


def next_references(cursor: Cursor, limit: int, form: Form) -> Callable[[Reader], tuple[list[BlobRef], Cursor | None]]:
    """Return the query for one step of a walk, which reads `limit` rows. The step's cursor is None at the end."""

    def step(reader: Reader) -> tuple[list[BlobRef], Cursor | None]:
        partitions, after = cursor
        found: list[BlobRef] = []
        left_count = limit
        for offset, adjacent in groupby(enumerate(partitions), lambda each: each[1] - each[0]):  # they share a cursor
            first, *others = (partition for _, partition in adjacent)
            page = references.of_form(reader, first, after, left_count, form, Partition(first + len(others)))
            found += page.blobs
            left_count -= page.rows_count
            if page.last is not None and not left_count:
                return found, Cursor(partitions[partition_of(page.last) - offset :], page.last)
            after = None
        return found, None

    return step


def some_of(partitions: Collection[Partition], blobs_count: int) -> list[Partition]:
    """The first of them: as many as have about one page of `blobs_count` blobs in all partitions, and at least one."""
    return sorted(partitions)[: max(1, limits.repair_scan_rows * limits.partitions_count // max(1, blobs_count))]
