"""Lists of objects.        Floor: web. Called by: frame."""

from quart import Response

from mys3d.model.snapshots import address_of
from mys3d.web.console import listing
from mys3d.web.console.frame import Visit, page


@page("/objects")
async def show(visit: Visit) -> Response:
    """What is in a bucket, or in one of its folders."""
    bucket, prefix = visit.given["bucket"], visit.given.get("prefix", "")
    after, with_deleted = visit.given.get("after", ""), "deleted" in visit.given
    if with_deleted:
        found = await listing.versions(visit.visitor, bucket, prefix, after, visit.given.get("version", ""))
    else:
        found = await listing.objects(visit.visitor, bucket, prefix, after)
    here = {"bucket": bucket, "prefix": prefix, "deleted": "on" if with_deleted else ""}
    return await visit.show_list(
        "object_rows.html" if visit.is_part else "objects.html",
        bucket=bucket,
        prefix=prefix,
        trail=list(listing.trail(prefix)),
        rows=found.rows,
        here=here,
        is_snapshot=address_of(bucket) is not None,
        next={**here, **found.next} if found.next else None,
        with_deleted=with_deleted,
        has_versions=listing.has_versions(visit.visitor, bucket),
    )
