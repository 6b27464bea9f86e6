"""Delete objects, versions and folders.

Nothing is deleted without a question unless the visitor can undo it with one click, and a folder is always counted
first. What came into a folder after it was counted stays.
Source: S3 API, DeleteObjects.
"""

from urllib.parse import urlencode

from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.console.frame.forms import CONFIRMED
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects import object_locks, undeleting
from mys3d.console.objects.batches import Batch
from mys3d.console.objects.emptying import Target, delete_targets
from mys3d.console.objects.named import Named
from mys3d.console.objects.selection import Selection, count, selected
from mys3d.errors import S3Error
from mys3d.model.buckets import Bucket, Versioning
from mys3d.registry import queries
from mys3d.s3 import dates


@page("/delete-selected", "POST")
async def delete(visit: Visit) -> Response:
    """Ask, or delete the next part."""
    selection = selected(visit)
    bucket = visit.visitor.bucket(selection.bucket)
    if bucket is None:
        raise S3Error("NoSuchBucket")
    way = undeleting.way_back(visit.visitor, bucket, selection)
    if not visit.is_confirmed() and (way is None or selection.folders):
        return await _ask(visit, bucket, selection, can_undo=way is not None)
    batch, before = Batch.resume(visit, selection), visit.given["before"] if selection.folders else ""
    undo = {name: visit.given[name] for name in ("way", "since") if name in visit.given}
    if way is not None and "index" not in visit.given:
        undo = {"way": way.value, "since": str(await undeleting.start_mark(visit.visitor, way))}
    with batch.step():
        await _delete_part(batch, before)
    if not batch.is_over:
        return batch.show_progress("delete-selected", visit.t("Deleting"), {CONFIRMED: "yes", "before": before, **undo})
    if undo:
        undo["until"] = str(undeleting.end_mark(visit.visitor, undeleting.Way(undo["way"])))
    return _outcome(batch, bucket, undo)


async def _ask(visit: Visit, bucket: Bucket, selection: Selection, *, can_undo: bool) -> Response:
    versions = [row for row in selection.rows if row.version]
    if bucket.lock is not None and len(selection.keys) == len(versions) == 1 and not versions[0].is_marker:
        named = Named(bucket.name, versions[0].key, versions[0].version)
        if (lock := await object_locks.lock_in_force(visit, named)) is not None:
            return visit.show("object_locked.html", named=named, lock=lock, now=object_locks.now(visit))
    registry = visit.visitor.ports.registry
    await registry.barrier()
    before = dates.iso_date(queries.now(registry.view()))  # objects have their dates from this clock
    return visit.show(
        "objects_delete.html",
        selection=selection,
        counted=await count(visit.visitor, selection),
        before=before,
        versions=versions,
        keeps_versions=bucket.versioning is Versioning.ENABLED and not versions,
        is_suspended=bucket.versioning is Versioning.SUSPENDED and not versions,
        trash_days=bucket.trash_days,
        can_undo=can_undo,
    )


async def _delete_part(batch: Batch, before: str) -> None:
    """`before`: when the folders were counted. Selected rows have no date. Raises Refusal."""
    visit, targets = batch.visit, []
    for row in await batch.walk.take(visit.visitor, limits.list_keys_max):
        if row.modified <= before:
            targets.append(Target(row.key, row.version))
        else:
            batch.fail(row.key, visit.t("It was written after the folder was counted."))
    result = await delete_targets(visit.visitor, batch.walk.selection.bucket, targets, visit.language)
    batch.done_count += result.removed_count
    for key, message in result.refused:
        batch.fail(key, message)


def _outcome(batch: Batch, bucket: Bucket, undo: dict[str, str]) -> Response:
    visit, has_versions = batch.visit, any(row.version for row in batch.walk.selection.rows)
    if has_versions:
        sentence = visit.tn(batch.done_count, "Deleted {count} version.", "Deleted {count} versions.")
    else:
        sentence = visit.tn(batch.done_count, "Deleted {count} object.", "Deleted {count} objects.")
    is_in_trash = bucket.trash_days and (has_versions or bucket.versioning is not Versioning.ENABLED)
    link = None
    if is_in_trash and not visit.visitor.lacks(calls.ListTrash, bucket.name):
        link = (f"trash?{urlencode({'name': bucket.name})}", visit.t("Open the trash"))
    keeps_versions = bucket.versioning is Versioning.ENABLED and not has_versions
    if keeps_versions and not visit.visitor.lacks("s3:ListBucketVersions", bucket.name):
        query = {"bucket": bucket.name, "prefix": batch.walk.selection.prefix, "deleted": "on"}
        link = (f"objects?{urlencode(query)}", visit.t("Show deleted objects"))
    return batch.show_outcome(sentence, undo=undo, link=link)
