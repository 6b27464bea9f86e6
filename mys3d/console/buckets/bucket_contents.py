"""Counting what a bucket or folder holds, emptying it, and deleting the bucket.

Invariant: nothing is deleted before its number was shown and the name of the bucket was typed. The page asks for one
part after another, so it shows how far it is, and closing it stops the work.
"""

import re
from typing import Any, Final

from quart import Response

from mys3d.admin.calls import CountContents, DeleteSnapshot
from mys3d.console.buckets.bucket_documents import named_bucket, require
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects.emptying import go_on, right_to_list
from mys3d.errors import S3Error, Unavailable
from mys3d.model.buckets import Versioning
from mys3d.model.names import BucketName, LogIndex
from mys3d.objects.bulk_delete import Progress
from mys3d.registry import queries, snapshots

_NUMBER: Final = re.compile(r"[0-9]{1,18}")
_CURSOR: Final = re.compile(r"(0[0-3]([0-9a-f]{2})*)?")  # of `contents.removable`, in hex


@page("/bucket-contents")
async def count(visit: Visit) -> Response:
    """Count for about a second. `after`: where the last part ended; `until`: when the first one began."""
    bucket, prefix = await named_bucket(visit), visit.given.get("prefix", "")
    name, view = bucket.name, visit.visitor.ports.registry.view()
    require(visit, name, right_to_list(bucket))  # who may list everything may know how much it is
    return _show(
        visit,
        name=name,
        prefix=prefix,
        with_bucket="with_bucket" in visit.given and not prefix,
        has_locks=bucket.lock is not None,
        until=visit.given.get("until") or str(queries.applied(view)[0]),
        contents=await visit.parts.calls.answer(CountContents(name, prefix, visit.given.get("after", ""))),
        needed="s3:DeleteObject" if bucket.versioning is Versioning.NEVER else "s3:DeleteObjectVersion",
    )


def _show(visit: Visit, code: int = 200, **values: Any) -> Response:
    known = {"contents": None, "progress": None, "is_paused": False, "error": "", "with_bucket": False, "typed": ""}
    return visit.show("bucket_contents.html", code, **{**known, **values})


@page("/empty-bucket", "POST")
async def empty(visit: Visit) -> Response:
    """Delete for about a second, and answer with how far it is."""
    given = visit.given
    name, typed, with_bucket = given["name"], given["typed"].strip(), given.get("with_bucket", "") != ""
    if typed != name:
        raise FieldError("typed", visit.t("This is not the name of the bucket. Nothing was deleted."))
    prefix, progress = given.get("prefix", ""), _progress(visit)
    if with_bucket and prefix:
        raise S3Error("InvalidRequest", visit.t("A bucket is deleted as a whole, and not with a folder."))
    bucket = queries.bucket(visit.visitor.ports.registry.view(), BucketName(name))
    if with_bucket and bucket is not None:
        require(visit, name, "s3:DeleteBucket")
    has_snapshots = with_bucket and bucket is not None and bucket.newest_snapshot > 0
    if has_snapshots and (missing := visit.visitor.lacks(DeleteSnapshot, name)):  # before anything is deleted
        raise S3Error("AccessDenied", visit.t("You need the permission {name}.", name=missing))
    if has_snapshots and bucket is not None:
        registry = visit.visitor.ports.registry
        snapshots.check_bucket_deletion(registry.view(), bucket.id, registry.time().trusted)
    values: dict[str, Any] = {"name": name, "prefix": prefix, "typed": typed, "with_bucket": with_bucket}
    if "pause" in given:
        return _show(visit, progress=progress, is_paused=True, **values)
    try:
        await go_on(visit.visitor, name, prefix, progress, visit.language)
        if progress.is_done and with_bucket and not progress.kept_count:
            await _delete_bucket(visit, name, progress.until)
            return visit.go("buckets", visit.t("{name} was deleted.", name=name))
    except (S3Error, Unavailable) as error:
        return _show(visit, progress=progress, error=visit.explain(error)[1], **values)
    return _show(visit, progress=progress, **values)


async def _delete_bucket(visit: Visit, name: str, counted_at: LogIndex) -> None:
    """Raises S3Error, also if that would delete a snapshot that is newer than the count; Unavailable."""
    registry = visit.visitor.ports.registry
    await registry.barrier()
    bucket = queries.bucket(registry.view(), BucketName(name))
    if bucket is not None and bucket.newest_snapshot > counted_at:
        raise S3Error("OperationAborted", visit.t("A snapshot was taken after the count, so the bucket stays."))
    await visit.visitor.s3("DELETE", name)


def _progress(visit: Visit) -> Progress:
    """As the page before sent it. Raises S3Error InvalidRequest."""
    given = visit.given
    numbers = [given["until"], given["total"], given.get("removed", "0"), given.get("kept", "0")]
    if not all(map(_NUMBER.fullmatch, numbers)) or not _CURSOR.fullmatch(given.get("after", "")):
        raise S3Error("InvalidRequest", visit.t("This form is damaged: load the page again."))
    until, total, removed, kept = map(int, numbers)
    after = bytes.fromhex(given.get("after", ""))
    return Progress(LogIndex(until), total - removed, after, removed, kept, given.get("why", ""))
