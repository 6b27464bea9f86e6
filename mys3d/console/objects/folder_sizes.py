"""Shows which subfolders take the space of a folder.

Each request makes one call, and draws the sizes so far. `objects.js` sends the next one.
"""

from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects import carrying, listing
from mys3d.model.search import Folder, FolderSizes


@page("/folder-sizes")
@page("/folder-sizes", "POST")
async def show(visit: Visit) -> Response:
    bucket = visit.given.get("bucket", "")
    prefix = listing.folder_of(visit.given.get("prefix", "")) if bucket else ""
    root = f"{bucket}/{prefix}" if bucket else ""
    sizes = carrying.carried(visit, FolderSizes(Folder(root), limits.console_rows))
    sizes.total.path, sizes.count_max = root, min(sizes.count_max, limits.console_rows)  # a form may say anything
    measured = await visit.visitor.ask(calls.MeasureFolders(bucket, prefix, after=visit.given.get("after", "")))
    sizes.add(measured.folders)
    sizes.trim()
    while measured.after and sizes.count_max > 1 and not carrying.fits(sizes):
        sizes.count_max //= 2
        sizes.trim()
    shown, rest = sizes.largest(), Folder(root)
    rest.add(sizes.total)
    for each in shown:
        rest.add(each, -1)
    following = {"bucket": bucket, "prefix": prefix, "after": measured.after}
    return await visit.show_list(
        "folder_sizes.html",
        bucket=bucket,
        prefix=prefix,
        trail=list(listing.trail(prefix)),
        sizes=sizes,
        shown=shown,
        rest=None if rest == Folder(root) else rest,
        expected_count=measured.expected_count,
        running=following | carrying.fields_of(sizes) if measured.after else None,
    )
