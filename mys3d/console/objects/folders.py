"""Create a folder, and list folders to choose from.

A folder is what keys begin with. An empty object keeps one that has nothing else in it.
Source: S3 User Guide, "Organizing objects in the Amazon S3 console by using folders".
"""

from http import HTTPStatus
from urllib.parse import unquote

from quart import Response

from mys3d import limits
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects import listing
from mys3d.console.objects.browser import read_window


@page("/create-folder", "POST")
async def create(visit: Visit) -> Response:
    """Create a folder by an empty object, unless there is one."""
    bucket, name = visit.given["bucket"], visit.given["name"].strip().strip("/")
    if not name:
        raise FieldError("name", visit.t("A folder needs a name."))
    folder = f"{unquote(visit.given['prefix'])}{name}/"
    headers = {"content-type": "application/x-directory", "if-none-match": "*"}
    with visit.field("name"):
        try:
            await visit.visitor.s3("PUT", bucket, folder, headers=headers)
        except Refusal as refusal:
            if refusal.status != HTTPStatus.PRECONDITION_FAILED:  # there is one, which may hold something
                raise
    return visit.go("objects", bucket=bucket, prefix=folder)


@page("/subfolders")
async def show_subfolders(visit: Visit) -> Response:
    """The folders that begin with what is typed as a destination, as a piece of its dialog."""
    typed = visit.given.get("to", "").lstrip("/")
    try:
        rows, note = (await read_window(visit.visitor, visit.given["to_bucket"], typed, {})).rows, ""
    except Refusal as refusal:  # someone may write where they may not list
        rows, note = [], visit.explain(refusal)[1]
    folder = listing.folder_of(typed)
    return await visit.show_list(
        "objects_subfolders.html",
        folder=folder,
        parent=listing.folder_of(folder[:-1]),
        folders=[row.key for row in rows if row.is_folder][: limits.console_rows],
        note=note,
    )
