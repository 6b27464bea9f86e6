"""Deleting many objects, and folders with all that is in them.        Floor: web. Called by: frame.

Law: the number is said before anything is deleted, and what came into a folder after that stays. One request deletes at
most as many as S3 allows; the page sends the next one, so none takes long and closing the page stops it.
Source: S3 API, DeleteObjects.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from urllib.parse import quote, unquote

from quart import Response

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.s3 import dates
from mys3d.web.console import listing
from mys3d.web.console.emptying import Target, delete_targets
from mys3d.web.console.frame import Visit, page


@dataclass(slots=True)
class Done:
    deleted_count: int = 0
    kept_count: int = 0
    reason: str = ""  # why some were kept: the first one that S3 gave


@page("/count-selected", "POST")
async def count(visit: Visit) -> Response:
    """Say what would be deleted, and ask."""
    targets, folders = _targets(visit), visit.listed("folder")
    inside_count, is_all, clock = 0, True, visit.visitor.ports.clock
    until = clock.monotonic() + limits.contents_call_seconds
    for number, folder in enumerate(folders, 1):
        if not is_all:
            break
        found, is_all = await _count(visit, visit.given["bucket"], unquote(folder))
        inside_count += found
        is_all &= clock.monotonic() <= until or number == len(folders)  # a form may name thousands of folders
    return visit.show(
        "objects_delete.html",
        rows=visit.listed("row"),
        folders=folders,
        count=len(targets) + inside_count,
        is_all=is_all,
        is_final=any(target.version for target in targets)
        or not listing.has_versions(visit.visitor, visit.given["bucket"]),
        before=dates.iso_date(visit.visitor.ports.clock.now()),
        done=None,
    )


async def _count(visit: Visit, bucket: str, prefix: str) -> tuple[int, bool]:
    """How many objects there are below a prefix, and whether that is all."""
    count, after = 0, ""
    for _ in range(limits.console_search_pages):
        found = await listing.objects(visit.visitor, bucket, prefix, after, deep=True)
        count += len(found.rows)
        if not found.next:
            return count, True
        after = found.next["after"]
    return count, False


def _targets(visit: Visit) -> list[Target]:
    """The selected rows. Raises S3Error InvalidArgument."""
    rows = [row.partition("/") for row in visit.listed("row")]
    if len(rows) > limits.delete_keys_max:
        text = visit.t("At most {count} objects are deleted at once.", count=limits.delete_keys_max)
        raise S3Error("InvalidArgument", text)
    return [Target(unquote(key), version) for version, _, key in rows]


@page("/delete-selected", "POST")
async def delete(visit: Visit) -> Response:
    """Delete the selected rows, or a part of a folder. The answer goes on by itself until all is done."""
    bucket, targets, folders = visit.given["bucket"], _targets(visit), visit.listed("folder")
    done = Done(int(visit.given.get("deleted", 0)), int(visit.given.get("kept", 0)), visit.given.get("reason", ""))
    after = ""
    if targets:
        await _delete(visit, bucket, targets, done)
    elif folders:
        prefix = unquote(folders[0])
        found = await listing.objects(visit.visitor, bucket, prefix, unquote(visit.given.get("after", "")), deep=True)
        older = [Target(row.key) for row in found.rows if row.modified <= visit.given["before"]]
        done.kept_count += len(found.rows) - len(older)
        await _delete(visit, bucket, older, done)
        after = quote(found.next.get("after", ""))
        folders = folders if after else folders[1:]
    if folders:
        before = visit.given["before"]
        return visit.show("objects_delete.html", rows=[], folders=folders, after=after, before=before, done=done)
    said = _said(visit, done)
    is_final = any(target.version for target in targets) or not listing.has_versions(visit.visitor, bucket)
    if done.deleted_count and not is_final:
        said += " " + visit.t("To undo this, show deleted objects and versions.")
    return visit.go("objects", said, bucket=bucket, prefix=unquote(visit.given.get("prefix", "")))


def _said(visit: Visit, done: Done) -> str:
    said = visit.t("Deleted: {count}.", count=done.deleted_count)
    if done.kept_count:
        reason = done.reason or visit.t("they came later")
        said += " " + visit.t("Not deleted: {count}, because: {reason}", count=done.kept_count, reason=reason)
    return said


async def _delete(visit: Visit, bucket: str, targets: Sequence[Target], done: Done) -> None:
    result = await delete_targets(visit.visitor, bucket, targets)
    done.deleted_count += result.removed_count
    done.kept_count += len(result.refused)
    done.reason = done.reason or next((reason for _, reason in result.refused), "")
