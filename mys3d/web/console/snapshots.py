"""The snapshots of a bucket: list, create, delete.        Floor: web. Called by: frame.

Law: everything is a call of the admin API, with the visitor's permissions. A snapshot is browsed on the pages of
objects, under its bucket name.
"""

from quart import Response

from mys3d.admin import calls
from mys3d.policy.decide import READ_SNAPSHOT
from mys3d.web.console.frame import Visit, page


@page("/snapshots")
async def show(visit: Visit) -> Response:
    visitor = visit.visitor
    bucket = visit.given["name"] or "-"  # an empty name would list all buckets
    (listed,) = (await visitor.ask(calls.ListSnapshots(bucket))).buckets
    missing = visitor.lacks(READ_SNAPSHOT, bucket) or visitor.lacks("s3:ListBucket", bucket)
    return visit.show("snapshots.html", listed=listed, missing=missing)


@page("/create-snapshot", "POST")
async def create(visit: Visit) -> Response:
    taken = await visit.visitor.ask(calls.CreateSnapshot(visit.given["name"], visit.given["snapshot"].strip()))
    return visit.go("snapshots", visit.t("The snapshot {name} was taken.", name=taken.name), name=taken.bucket)


@page("/delete-snapshot", "POST")
async def delete(visit: Visit) -> Response:
    """`id`: of the snapshot that the page showed, so that a newer one with its name stays."""
    given = visit.given
    deleted = await visit.visitor.ask(calls.DeleteSnapshot(given["name"], given["snapshot"], int(given["id"])))
    return visit.go("snapshots", visit.t("The snapshot {name} was deleted.", name=deleted.name), name=deleted.bucket)
