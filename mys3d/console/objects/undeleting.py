"""Undo a deletion in the file browser.

A deletion is known by its selection and by two marks: indexes of the log for delete markers, times of the registry for
the trash. What was deleted before or after it stays deleted, and an object that was written since is not replaced.
"""

import enum

from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls.space import Trashed
from mys3d.console.frame.visit import Visit, page
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects import listing
from mys3d.console.objects.batches import Batch, for_each
from mys3d.console.objects.described import exists
from mys3d.console.objects.emptying import Target, delete_targets
from mys3d.console.objects.listing import Row
from mys3d.console.objects.named import Named
from mys3d.console.objects.selection import Selection, selected
from mys3d.errors import Rejected, S3Error
from mys3d.model.buckets import Bucket, Versioning
from mys3d.registry import entries
from mys3d.registry.trash import Cause
from mys3d.s3 import version_ids


class Way(enum.StrEnum):
    """What keeps deleted objects."""

    VERSIONS = "versions"
    TRASH = "trash"


def way_back(visitor: Visitor, bucket: Bucket, selection: Selection) -> Way | None:
    """How this visitor could undo the deletion of a selection. None: not with one click."""
    name, key = bucket.name, selection.keys[0]
    if any(row.version for row in selection.rows):
        return None
    if bucket.versioning is Versioning.ENABLED:
        lacks = visitor.lacks("s3:ListBucketVersions", name) or visitor.lacks("s3:DeleteObjectVersion", name, key)
        return None if lacks else Way.VERSIONS
    if bucket.versioning is Versioning.SUSPENDED or not bucket.trash_days:
        return None
    lacks = visitor.lacks(calls.ListTrash, name) or visitor.lacks(calls.UndoObject, name)
    lacks = lacks or visitor.lacks("s3:GetObject", name, key) or visitor.lacks("s3:PutObject", name, key)
    return None if lacks else Way.TRASH


async def start_mark(visitor: Visitor, way: Way) -> int:
    """The first mark that a deletion can have which begins now. Raises Unavailable."""
    await visitor.ports.registry.barrier()
    return end_mark(visitor, way) + 1 if way is Way.VERSIONS else max(end_mark(visitor, way), visitor.ports.clock.now())


def end_mark(visitor: Visitor, way: Way) -> int:
    """The last mark of all that this node has applied."""
    view = visitor.ports.registry.view()
    return entries.applied(view)[0] if way is Way.VERSIONS else entries.now(view)


@page("/undelete-selected", "POST")
async def undelete(visit: Visit) -> Response:
    """Restore the next part."""
    batch, fields = (
        Batch.resume(visit, selected(visit)),
        {name: visit.given[name] for name in ("way", "since", "until")},
    )
    restore = _remove_markers if Way(fields["way"]) is Way.VERSIONS else _take_from_trash
    marks, walk = range(int(fields["since"]), int(fields["until"]) + 1), batch.walk

    async def restore_object(row: Row) -> None:
        await restore(batch, row.key, marks, is_folder=False)

    with batch.step():
        if walk.index < len(walk.selection.rows):
            await for_each(await walk.take(visit.visitor, limits.moves_at_once_max), restore_object)
        elif not walk.is_over:
            walk.advance(await restore(batch, walk.selection.keys[walk.index], marks, is_folder=True))
    if not batch.is_over:
        return batch.show_progress("undelete-selected", visit.t("Restoring"), fields)
    sentence = visit.tn(batch.done_count, "Restored {count} object.", "Restored {count} objects.")
    if batch.done_count + batch.failed_count < batch.total_count and not batch.error:
        sentence += " " + visit.t("The others have changed since they were deleted.")
    return batch.show_outcome(sentence)


async def _remove_markers(batch: Batch, prefix: str, marks: range, *, is_folder: bool) -> str:
    """Restore an object, or a page of a folder. Returns where the next page begins; empty: there is none."""
    visitor, bucket = batch.visit.visitor, batch.walk.selection.bucket
    after, count_max = (batch.walk.after, limits.list_keys_max) if is_folder else ("", 1)
    listed = await listing.versions(visitor, bucket, prefix, after, deep=True, count_max=count_max)
    newest = (row for row in listed.rows if row.is_marker and row.is_latest and (is_folder or row.key == prefix))
    markers = [Target(row.key, row.version) for row in newest if (version_ids.parse(row.version) or -1) in marks]
    result = await delete_targets(visitor, bucket, markers, batch.visit.language)
    batch.done_count += result.removed_count
    for key, message in result.refused:
        batch.fail(key, message)
    return listed.next.get("after", "")  # the further versions of that key are not its newest


async def _take_from_trash(batch: Batch, prefix: str, marks: range, *, is_folder: bool) -> str:
    """As `_remove_markers`."""
    visit, bucket = batch.visit, batch.walk.selection.bucket
    after = batch.walk.after if is_folder else ""
    listed = await visit.visitor.ask(calls.ListTrash(bucket, prefix, after, limits.moves_at_once_max))
    deleted = (each for each in reversed(listed.objects) if each.cause == Cause.DELETED and each.deleted_at in marks)
    newest = {each.key: each for each in deleted if is_folder or each.key == prefix}

    async def restore(trashed: Trashed) -> None:
        try:
            if not await exists(visit.visitor, Named(bucket, trashed.key)):
                await visit.visitor.ask(calls.UndoObject(bucket, trashed.key, trashed.id))
                batch.done_count += 1
        except (S3Error, Rejected) as refusal:
            batch.fail(trashed.key, visit.explain(refusal)[1])

    await for_each(list(newest.values()), restore)
    return listed.after
