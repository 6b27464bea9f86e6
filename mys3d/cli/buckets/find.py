"""`find` and `du`: search objects, and show which folders take the space."""

from collections.abc import Generator, Iterator
from contextlib import closing
from typing import Any, Final, TypeVar

import click

from mys3d import limits
from mys3d.admin import calls
from mys3d.cli.buckets.bucket import place_of
from mys3d.cli.buckets.usage import held_cell
from mys3d.cli.calling import data_option
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_of, json_option, progress_display
from mys3d.cli.pager import pages
from mys3d.cli.profiles import AdminAccess
from mys3d.cli.tables import print_table
from mys3d.cli.times import local_time, parse_instant
from mys3d.config.values import read_size
from mys3d.messages.units import counted, size
from mys3d.model.search import Folder, FolderSizes, Found, Order, first_of

_ORDERS: Final = {"size": (Order.LARGEST, Order.SMALLEST), "date": (Order.NEWEST, Order.OLDEST)}
_PROGRESS_SECONDS: Final = 10.0  # between two lines of progress that do not go to a terminal
_Page = TypeVar("_Page", calls.FoundPage, calls.FolderPage)


@click.command()
@click.option("--name", metavar="PATTERN", default="", help="Such as '*.jpg'; with a slash, for the whole key.")
@click.option("--contains", metavar="TEXT", default="", help="A text anywhere in the key after PREFIX.")
@click.option("-i", "--ignore-case", is_flag=True, help="For --name and --contains.")
@click.option("--min-size", metavar="SIZE", help="At least this size, such as 100MB.")
@click.option("--max-size", metavar="SIZE", help="At most this size; 0 finds empty objects.")
@click.option("--since", metavar="TIME", help="Modified since then, such as 7d or 2026-05-01.")
@click.option("--before", metavar="TIME", help="Modified before then.")
@click.option("--type", "content_type", metavar="PATTERN", default="", help="The content type, such as 'image/*'.")
@click.option("--tag", metavar="KEY[=VALUE]", multiple=True, help="With this tag. Can be repeated.")
@click.option("--metadata", metavar="NAME[=VALUE]", multiple=True, help="With this metadata. Can be repeated.")
@click.option("--sort", type=click.Choice(list(_ORDERS)), help="The largest or the newest first. Default: by key.")
@click.option("--reverse", is_flag=True, help="With --sort: the smallest or the oldest first.")
@click.option("--limit", metavar="COUNT", type=click.IntRange(1), help="Print at most so many objects.")
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print a line of JSON for each object, with tags and metadata.")
@click.argument("place", metavar="[BUCKET[/PREFIX]]", default="")
def find(data: str | None, as_json: bool, place: str, limit: int | None, **given: Any) -> None:
    """Find objects by name, size, date, type, tag or metadata.

    Searches the current versions in one bucket or in all, and prints those that meet every condition.
    In a pattern, * stands for any text and ? for one character.
    """
    if given["reverse"] and not given["sort"]:
        raise Failure("--reverse needs --sort", "mys3d find --help", Exit.USAGE)
    order = _ORDERS[given["sort"]][given["reverse"]] if given["sort"] else Order.KEY
    fits_call = limit is not None and limit <= limits.search_results_max
    request = calls.FindObjects(
        *place_of(place),
        name=given["name"],
        contains=given["contains"],
        ignores_case=given["ignore_case"],
        bytes_min=_bytes(given["min_size"]),
        bytes_max=_bytes(given["max_size"]),
        since=_instant(given["since"]),
        before=_instant(given["before"]),
        content_type=given["content_type"],
        tags=given["tag"],
        metadata=given["metadata"],
        order=order if fits_call else Order.KEY,  # more results than one response holds are sorted here
        limit=min(limit or limits.search_results_max, limits.search_results_max),
        with_details=as_json,
    )
    _check_bounds(request)
    with closing(_with_progress(admin_access(data), request)) as found:
        if order is Order.KEY:
            _print_as_found(found, limit, as_json)
        else:
            _print(_sorted(found, order, limit), as_json)


def _check_bounds(request: calls.FindObjects) -> None:
    """An empty result would look as if there were no such objects."""
    if request.bytes_min is not None and request.bytes_max is not None and request.bytes_min > request.bytes_max:
        raise Failure("--min-size is larger than --max-size", "mys3d find --help", Exit.USAGE)
    if request.since is not None and request.before is not None and request.since > request.before:
        raise Failure("--since is later than --before", "mys3d find --help", Exit.USAGE)


def _bytes(text: str | None) -> int | None:
    if text is None:
        return None
    try:
        return 0 if text.strip() == "0" else read_size(text, strict=False)
    except (ValueError, OverflowError) as error:
        raise Failure(f"expected a size such as 0, 500KB or 2GiB, found {text!r}", code=Exit.USAGE) from error


def _instant(text: str | None) -> int | None:
    return None if text is None else max(0, parse_instant(text))


def _with_progress(access: AdminAccess, request: calls.Request[_Page]) -> Generator[_Page, None, None]:
    searched_count = 0
    with progress_display(_PROGRESS_SECONDS) as show:
        for page in pages(access, request):
            searched_count += page.searched_count
            share = min(1.0, searched_count / page.expected_count) if page.expected_count else None
            show(f"{counted(searched_count, 'object')} so far", share)
            yield page


def _print_as_found(found: Iterator[calls.FoundPage], limit: int | None, as_json: bool) -> None:
    for page in found:
        _print(page.objects[:limit], as_json)
        if limit is not None:
            limit -= len(page.objects)
            if limit <= 0:
                return


def _sorted(found: Iterator[calls.FoundPage], order: Order, limit: int | None) -> list[Found]:
    most = limits.search_sorted_max
    if limit is not None and limit > most:
        raise Failure(f"--sort prints at most {most:,} objects", "lower --limit, or leave out --sort", Exit.USAGE)
    kept: list[Found] = []
    for page in found:
        kept += page.objects
        if limit is None and len(kept) > most:
            raise Failure(f"more than {most:,} objects match, which is too many to sort", "add --limit", Exit.REFUSED)
        if limit is not None and len(kept) > 2 * limit:
            kept = first_of(kept, order, limit)
    return first_of(kept, order, limit or most)


def _print(objects: list[Found], as_json: bool) -> None:
    lines = (f"{local_time(each.modified_at)}  {size(each.size):>7}  {each.bucket}/{each.key}" for each in objects)
    echo(*map(json_of, objects) if as_json else lines)


@click.command()
@click.option(
    "-d", "--depth", type=click.IntRange(0, limits.search_depth_max), default=1, help="Levels of folders. Default: 1."
)
@click.option(
    "--limit",
    metavar="COUNT",
    type=click.IntRange(1, limits.search_sorted_max),
    default=limits.search_results_max,
    help=f"Print only the largest folders. Default: {limits.search_results_max:,}.",
)
@data_option
@json_option
@click.argument("place", metavar="[BUCKET[/FOLDER]]", default="")
def du(depth: int, limit: int, data: str | None, as_json: bool, place: str) -> None:
    """Show which folders take the space, the largest first.

    SIZE is that of the current versions, older versions and the trash, before compression and deduplication.
    Unfinished uploads, and what only snapshots still hold, are not counted: `mys3d usage` shows them.
    """
    bucket, folder = place_of(place)
    prefix = folder if not folder or folder.endswith("/") else f"{folder}/"
    sizes = FolderSizes(Folder(f"{bucket}/{prefix}" if bucket else ""), limit)
    with closing(_with_progress(admin_access(data), calls.MeasureFolders(bucket, prefix, depth))) as measured:
        for page in measured:
            sizes.add(page.folders)
    if as_json:
        echo(json_of({"total": sizes.total, "folders": sizes.largest(), "is_complete": sizes.is_complete}))
        return
    rows = [[*_cells(each), each.path] for each in sizes.largest()]
    total = [*_cells(sizes.total), f"{sizes.total.path} (total)".lstrip()]
    print_table([["SIZE", "CURRENT", "OLD VERSIONS", "TRASH", "FOLDER"], *rows, total])
    if not sizes.is_complete:
        echo("smaller folders are counted in the total, and --limit shows more of them", err=True)


def _cells(folder: Folder) -> list[str]:
    return [
        size(folder.total_bytes),
        held_cell(folder.objects_count, folder.objects_bytes),
        held_cell(folder.older_count, folder.older_bytes),
        held_cell(folder.trash_count, folder.trash_bytes),
    ]
