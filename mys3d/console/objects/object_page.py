"""The page of one object."""

from http import HTTPStatus

from quart import Response

from mys3d import limits
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects import described, links, listing, object_locks
from mys3d.console.objects.described import Described
from mys3d.console.objects.listing import Row
from mys3d.console.objects.named import Named, in_address
from mys3d.console.objects.selection import value_of
from mys3d.console.objects.sharing import public_url
from mys3d.errors import S3Error
from mys3d.model.buckets import Versioning
from mys3d.model.snapshots import address_of
from mys3d.operations.objects import object_key
from mys3d.s3 import version_ids


@page("/object")
async def show(visit: Visit) -> Response:
    """An object, one of its versions, or what is left of it."""
    named = in_address(visit)
    bucket = visit.visitor.bucket(named.bucket)
    versions, are_all = await _versions(visit, named)
    needs_key = False
    try:
        found = await described.describe(visit.visitor, named)
    except Refusal as error:
        needs_key = error.status == HTTPStatus.BAD_REQUEST and _is_well_formed(named)
        if not needs_key and (error.status != HTTPStatus.NOT_FOUND or not versions):
            raise
        found = None  # it has a customer's key, or it was deleted and may come back
    return visit.show(
        "object.html",
        named=named,
        trail=list(listing.trail(named.folder)),
        found=found,
        is_snapshot=address_of(named.bucket) is not None,
        needs_key=needs_key,
        tags=await _tags(visit, named, found),
        versions=versions,
        are_all=are_all,
        value_of=value_of,
        row=Row(named.key, found.size if found else 0, version=named.version),
        public_url=public_url(visit, named) if found else "",
        is_lockable=bucket is not None and bucket.lock is not None,
        now=object_locks.now(visit),
        day_of=object_locks.day_of,
    )


def _is_well_formed(named: Named) -> bool:
    """Then only a missing customer key explains a 400: the answer to HEAD gives no reason."""
    try:
        object_key(named.key)
        version_ids.parse(named.version or None)
    except S3Error:
        return False
    return True


async def _versions(visit: Visit, named: Named) -> tuple[list[Row], bool]:
    """The newest versions of an object and its delete markers, newest first, and whether they are all."""
    visitor, count = visit.visitor, limits.console_versions_max
    bucket = visitor.bucket(named.bucket)
    if bucket is None or bucket.versioning is Versioning.NEVER or visitor.lacks("s3:ListBucketVersions", bucket.name):
        return [], True
    found = await listing.versions(visitor, named.bucket, named.key, deep=True, count_max=count + 1)
    rows = [row for row in found.rows if row.key == named.key]
    return rows[:count], len(rows) <= count


async def _tags(visit: Visit, named: Named, found: Described | None) -> list[tuple[str, str]]:
    action = "s3:GetObjectVersionTagging" if named.version else "s3:GetObjectTagging"
    if found is None or not found.tags_count or visit.visitor.lacks(action, named.bucket, named.key):
        return []
    return await described.tags_of(visit.visitor, named)


@page("/download")
async def download(visit: Visit) -> Response:
    """Send the browser to the S3 port, which hands out the object."""
    named = in_address(visit)
    response = Response(b"", HTTPStatus.SEE_OTHER)
    response.headers["location"] = links.link(visit, named, links.download(named))
    return response
