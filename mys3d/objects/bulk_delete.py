"""Deletes one key, a list of keys, or all that was counted below a prefix.        Floor: objects.

Law: a command stays within its bytes, its keys and its rows. A bulk delete keeps no state but its `Progress`, so it
can stop anywhere, and a step can be repeated. Callers check permissions; the registry decides conditions and locks.
"""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from functools import partial
from typing import Final, NamedTuple

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.body import InlineBlobs
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.names import LogIndex, ObjectKey, VersionId
from mys3d.model.objects import Replica
from mys3d.objects.proposals import propose_all
from mys3d.ports import ObjectPorts
from mys3d.registry import queries, snapshots
from mys3d.registry.commands import AbortUpload, DeleteObject, DeleteObjects, MarkReplica, Wanted
from mys3d.registry.contents import UNCONDITIONAL, Page, Place, Removal, removable
from mys3d.registry.outcomes import VersionRemoved, VersionsRemoved
from mys3d.registry.transaction import Reader

_ENTRY_BYTES: Final = 64  # numbers and frames of one key in a command, at most


class Progress(msgspec.Struct, array_like=True):
    """How far a bulk delete is. It counts versions, delete markers and uploads."""

    until: LogIndex  # when they were counted: what came later stays
    left_count: int
    after: bytes = b""  # where the next page begins
    removed_count: int = 0  # in this round
    kept_count: int = 0  # refused in this round
    why: str = ""  # the last refusal
    is_done: bool = False


class Result(NamedTuple):
    """The outcome of deleting some keys."""

    removed_count: int
    refused: list[tuple[str, str]]  # each key that stays, with the reason


async def resume(
    ports: ObjectPorts,
    bucket: Bucket,
    prefix: str,
    progress: Progress,
    delete: Callable[[Page], Awaitable[Result]],
    *,
    repeats: bool = False,
    is_key: bool = False,
) -> int:
    """Pass pages to `delete` for about a second, and update `progress` after each. Returns how much was removed.

    `repeats`: start over until a round removes nothing, as a version that is replaced can move behind the cursor.
    `is_key`: as in `Place`.
    """
    deadline = ports.clock.monotonic() + limits.contents_call_seconds
    scope, removed_count = Place(bucket.id, prefix, progress.until, is_key), 0
    rows_max = min(limits.removed_rows_max, limits.delete_keys_max)  # a page fits into one S3 request
    while True:
        page = await ports.registry.scan(partial(removable, place=scope, after=progress.after, limit=rows_max))
        result = await delete(page)
        removed_count += result.removed_count
        progress.after = page.after
        progress.left_count = max(0, progress.left_count - result.removed_count)
        progress.removed_count += result.removed_count
        progress.kept_count += len(result.refused)
        progress.why = ": ".join(result.refused[-1]) if result.refused else progress.why
        progress.is_done = not page.after and not (repeats and progress.removed_count)
        if not page.after and not progress.is_done:
            progress.removed_count = progress.kept_count = 0
        if progress.is_done or ports.clock.monotonic() >= deadline:
            return removed_count


async def delete_page(ports: ObjectPorts, bucket: Bucket, page: Page) -> Result:
    """Raises Rejected, Unavailable, OutcomeUnknown: some of the page may be deleted then."""
    cut = list(await split(ports, bucket, page.removals))
    deletes = [_command(bucket, batch) for batch in cut]
    aborts = [AbortUpload(bucket.id, upload.key, upload.id) for upload in page.uploads]
    versions: list[VersionRemoved] = []
    retried: list[Result] = []
    aborted_count = 0
    for position, outcome in enumerate(await propose_all(ports, [*deletes, *aborts], limits.removals_together_max)):
        if isinstance(outcome, Rejected):
            if outcome.reason is Reason.TOO_LARGE:
                retried += [await delete_page(ports, bucket, Page(half, [], b"")) for half in halves(cut[position])]
            elif outcome.reason is not Reason.NO_SUCH_UPLOAD:  # that upload was just completed or aborted
                raise outcome
        elif isinstance(outcome.detail, VersionsRemoved):
            versions += outcome.detail.removed
        else:
            aborted_count += 1
    harmless = (None, Reason.PRECONDITION_FAILED)  # a null version was replaced a moment ago
    refused = [(str(each.key), str(each.reason)) for each in versions if each.reason not in harmless]
    removed_count = aborted_count + sum(each.existed and each.reason is None for each in versions)
    for result in retried:
        removed_count, refused = removed_count + result.removed_count, refused + result.refused
    return Result(removed_count, refused)


async def delete_one(ports: ObjectPorts, bucket: Bucket, key: ObjectKey, wanted: Wanted) -> VersionRemoved:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_KEY, PRECONDITION_FAILED, LOCKED), Unavailable, OutcomeUnknown."""
    command = DeleteObject(bucket.id, key, wanted.version, wanted.precondition, wanted.bypasses)
    removed = (await ports.registry.propose(command)).detail
    assert isinstance(removed, VersionRemoved)
    return removed


async def mark_replica(ports: ObjectPorts, bucket: Bucket, key: ObjectKey, replica: Replica) -> VersionId:
    """Add the copy of a delete marker of another cluster. Raises Rejected, Unavailable, OutcomeUnknown."""
    removed = (await ports.registry.propose(MarkReplica(bucket.id, key, replica))).detail
    assert isinstance(removed, VersionRemoved)
    assert removed.marker is not None
    return removed.marker


async def delete_batch(ports: ObjectPorts, bucket: Bucket, batch: Sequence[Removal]) -> Sequence[VersionRemoved]:
    """Delete one batch of `split`; return the outcome of each key. Raises Rejected, Unavailable, OutcomeUnknown."""
    outcome = (await ports.registry.propose(_command(bucket, batch))).detail
    assert isinstance(outcome, VersionsRemoved)
    return outcome.removed


def halves(batch: Sequence[Removal]) -> tuple[list[Removal], list[Removal]]:
    """To send in place of a batch that was refused as TOO_LARGE: its objects or bucket changed after the cut."""
    assert len(batch) > 1, "one key always fits"
    return list(batch[: len(batch) // 2]), list(batch[len(batch) // 2 :])


async def split(ports: ObjectPorts, bucket: Bucket, removals: Sequence[Removal]) -> Iterator[Sequence[Removal]]:
    """Cut removals into batches that each fit into one command."""
    rows_counts = await ports.registry.scan(partial(_rows_of, bucket=bucket, removals=removals))
    return batches(removals, rows_counts, bucket.versioning)


def _command(bucket: Bucket, batch: Sequence[Removal]) -> DeleteObjects:
    wanted = tuple(each.wanted for each in batch)
    is_conditional = any(each != UNCONDITIONAL for each in wanted)
    return DeleteObjects(bucket.id, tuple(each.key for each in batch), wanted if is_conditional else ())


def _rows_of(reader: Reader, bucket: Bucket, removals: Sequence[Removal]) -> list[int]:
    """How many rows each removal will touch: those that hold its versions, and one for each blob."""
    own = 1 if bucket.versioning is Versioning.NEVER else limits.version_rows_max
    saved_count = snapshots.reads_of_removal(reader, bucket)
    is_marking = bucket.versioning is Versioning.ENABLED  # a request without a version then removes none
    return [
        own + _blobs_count(reader, bucket, each) + (0 if is_marking and each.wanted.version is None else saved_count)
        for each in removals
    ]


def _blobs_count(reader: Reader, bucket: Bucket, removal: Removal) -> int:
    version = removal.wanted.version
    if version is None:
        found = queries.live(reader, bucket.id, removal.key)
    else:
        found = queries.version(reader, bucket.id, removal.key, version)
    return len(found.body.blobs) if found is not None and isinstance(found.body, InlineBlobs) else 0


def batches(
    removals: Sequence[Removal], rows_counts: Sequence[int], versioning: Versioning
) -> Iterator[Sequence[Removal]]:
    """Cut removals so that each command stays within its bounds. A key whose marker is to be made twice is cut as well:
    a command makes one marker of a key."""
    keys_max = limits.delete_keys_max_at_once if versioning is Versioning.NEVER else limits.delete_versions_max
    start = size = rows = 0
    marked: dict[ObjectKey, None] = {}
    for at, removal in enumerate(removals):
        length = _size_in_command(removal)
        is_full = size + length > limits.delete_command_bytes_max or at - start >= keys_max
        is_full = is_full or rows + rows_counts[at] > limits.delete_command_rows_max or removal.key in marked
        if at > start and is_full:
            yield removals[start:at]
            start, size, rows, marked = at, 0, 0, {}
        size += length
        rows += rows_counts[at]
        if removal.wanted.version is None:  # even without versioning: it may be enabled before the command is applied
            marked[removal.key] = None
    if start < len(removals):
        yield removals[start:]


def _size_in_command(removal: Removal) -> int:
    """Bytes in a command."""
    plain = len(removal.key.encode())
    if removal.wanted == UNCONDITIONAL:
        return plain
    return plain + len(removal.wanted.precondition.if_match.encode()) + _ENTRY_BYTES
