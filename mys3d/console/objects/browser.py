"""The file browser: what is in a folder, sorted and filtered.

S3 lists by name only. So a page reads a window of 2,000 entries, and sorts and filters within it. Its work
does not grow with the folder, and it says when the folder is larger than the window. Such a folder is sorted by size
or date by a search.
"""

from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from http import HTTPStatus
from operator import attrgetter
from typing import Final

from quart import Response

from mys3d import limits
from mys3d.admin.buckets.exposure import Level
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visit import Visit, page
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects import listing
from mys3d.console.objects.listing import Listed, Row
from mys3d.console.objects.selection import row_of, value_of
from mys3d.model.buckets import Versioning
from mys3d.model.snapshots import address_of
from mys3d.s3 import mime

_ORDERS: Final[Mapping[str, Callable[[Row], int | str]]] = {
    "name": lambda row: row.key.casefold(),
    "size": attrgetter("size"),
    "date": attrgetter("modified"),
}
_ICONS_BY_FAMILY: Final = {"image": "file-image", "video": "file-play", "audio": "file-music", "text": "file-text"}
_EXTENSIONS: Final = {
    "file-archive": "7z bz2 deb gz iso jar rar rpm tar tgz whl xz zip zst",
    "file-code": "c cpp css go h html java js json py rb rs sh sql toml ts xml yaml yml",
    "file-spreadsheet": "csv ods parquet tsv xls xlsx",
    "file-text": "doc docx epub log md odp odt pdf ppt pptx rtf",
}
_ICONS_BY_EXTENSION: Final = {each: icon for icon, extensions in _EXTENSIONS.items() for each in extensions.split()}


@page("/objects")
async def show(visit: Visit) -> Response:
    """`after`, `version`: where the window begins. `last`, `skip`: the last row of it that is shown, and its number.

    `starts`: the folder is known to be larger than a window, so the filter need not read it to find that out.
    """
    given = visit.given
    bucket, prefix, text = given["bucket"], given.get("prefix", ""), given.get("filter", "").strip()
    start = {name: given[name] for name in ("after", "version") if given.get(name)}
    with_versions, is_by_start = bool(given.get("deleted")), bool(text and given.get("starts"))
    window = await read_window(visit.visitor, bucket, prefix + text if is_by_start else prefix, start, with_versions)
    if text and window.next and not is_by_start:  # only S3 can filter so many, by the start of their names
        window, is_by_start = await read_window(visit.visitor, bucket, prefix + text, start, with_versions), True
    wanted = text.casefold()
    rows = [
        row for row in window.rows if wanted in row.key[len(prefix) :].casefold() and not _is_placeholder(row, prefix)
    ]
    order = given.get("sort", "")
    if (window.next or start) and not with_versions and order != "-name":
        order = ""  # the largest objects of a window are not those of the folder
    rows = in_order(rows, order)
    skip = _continuation(rows, given)
    shown = rows[skip : skip + limits.console_rows]
    here = {name: given.get(name, "") for name in ("bucket", "prefix", "deleted", "filter")} | {"sort": order}
    query = here | {"starts": "on" if is_by_start else ""}
    following = query | dict(window.next) if window.next else None
    if skip + len(shown) < len(rows):
        following = query | start | {"skip": str(skip + len(shown)), "last": value_of(shown[-1])}
    has_deleted = not (rows or text or with_versions) and await _has_deleted(visit.visitor, bucket, prefix)
    values = {"text": text, "here": here, "window": window, "every": rows, "is_by_start": is_by_start}
    return await show_rows(visit, shown, following, has_deleted=has_deleted, **values)


async def _has_deleted(visitor: Visitor, name: str, prefix: str) -> bool:
    """True when a folder without objects has old versions or delete markers that the visitor may see."""
    bucket = visitor.bucket(name)
    if bucket is None or bucket.versioning is Versioning.NEVER or visitor.lacks("s3:ListBucketVersions", name):
        return False
    try:
        listed = await listing.versions(visitor, name, prefix, deep=True, count_max=2)  # one may be the placeholder
    except Refusal as refusal:
        if refusal.status != HTTPStatus.FORBIDDEN:  # a policy may deny it for this prefix
            raise
        return False
    return any(row.is_marker or not row.is_latest for row in listed.rows)


async def show_rows(visit: Visit, rows: list[Row], following: Mapping[str, str] | None, **values: object) -> Response:
    """Draw the browser, or further rows of it. `following`: the query of the next rows; None: there are none."""
    name, prefix = visit.given["bucket"], visit.given.get("prefix", "")
    bucket = visit.visitor.bucket(name)
    exposure = None if bucket is None else visit.visitor.exposure(bucket)
    public = None  # its public folders. None: they are not known, or all of it is public
    if exposure and exposure.level in (Level.PRIVATE, Level.PARTLY):
        public = None if visit.visitor.lacks("s3:GetBucketPolicy", name) else tuple(exposure.folders(name))
    return await visit.show_list(
        "object_rows.html" if visit.is_part else "objects.html",
        bucket=name,
        prefix=prefix,
        folder=listing.folder_of(prefix),
        trail=list(listing.trail(prefix)),
        shown=rows,
        next=following,
        is_search=visit.page == "search",
        is_snapshot=address_of(name) is not None,
        with_deleted=visit.page != "search" and bool(visit.given.get("deleted")),
        has_versions=bucket is not None and bucket.versioning is not Versioning.NEVER,
        exposure=exposure,
        access_of=partial(_access_of, public),
        icon_of=icon_of,
        value_of=value_of,
        **values,
    )


def _access_of(public: tuple[str, ...] | None, key: str) -> str:
    """One of: public (a rule names it), inherited, partly (it holds a public folder), private. Empty: not known."""
    if public is None:
        return ""
    if key.startswith(public):
        return "public" if key in public else "inherited"
    at = bisect_left(public, key)  # they are sorted
    return "partly" if key.endswith("/") and at < len(public) and public[at].startswith(key) else "private"


async def read_window(
    visitor: Visitor, bucket: str, prefix: str, start: Mapping[str, str], with_versions: bool = False
) -> Listed:
    """As many entries of a folder as one page may sort. `start`: `next` of the window before. Raises Refusal."""
    rows, document_bytes = list[Row](), 0
    for _ in range(limits.console_sorted_pages):
        if with_versions:
            listed = await listing.versions(visitor, bucket, prefix, start.get("after", ""), start.get("version", ""))
        else:
            listed = await listing.objects(visitor, bucket, prefix, start.get("after", ""))
        rows += listed.rows
        start, document_bytes = listed.next, document_bytes + listed.document_bytes
        if not start or document_bytes > limits.console_sorted_bytes_max:
            break
    return Listed(rows, start)


def in_order(rows: Sequence[Row], order: str) -> list[Row]:
    """Folders first. `order`: name, size or date; with `-` before it, descending. Equal rows keep their order."""
    by = _ORDERS.get(order.removeprefix("-"), _ORDERS["name"])
    folders = sorted((row for row in rows if row.is_folder), key=_ORDERS["name"], reverse=order == "-name")
    return folders + sorted((row for row in rows if not row.is_folder), key=by, reverse=order.startswith("-"))


def icon_of(key: str) -> str:
    """The icon for the type that the name of an object suggests: a list does not have the stored type."""
    by_extension = _ICONS_BY_EXTENSION.get(key.rpartition(".")[2].lower()) if "." in key else None
    return by_extension or _ICONS_BY_FAMILY.get(mime.guess(key).partition("/")[0], "file")


def _is_placeholder(row: Row, prefix: str) -> bool:
    """The empty object that keeps this folder."""
    return row.key == prefix and prefix.endswith("/") and not row.size and not row.version


def _continuation(rows: Sequence[Row], given: Mapping[str, str]) -> int:
    """The index of the first row to show. The folder may have changed since the rows before it were shown."""
    if "last" not in given:
        return 0
    last = row_of(given["last"])
    found = (index + 1 for index, row in enumerate(rows) if row.key == last.key and row.version == last.version)
    return next(found, max(0, int(given["skip"]) - 1))
