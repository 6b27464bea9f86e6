"""Searches the objects below a prefix, or those of all buckets.

Each request makes one call of the search, and draws the results so far. `objects.js` sends the next one.
"""

from datetime import UTC, date, datetime, time
from typing import Annotated, Final

import msgspec
from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects import carrying
from mys3d.console.objects.browser import icon_of, show_rows
from mys3d.console.objects.listing import Row
from mys3d.model.search import Found, Order, first_of

_ORDERS: Final = {"-size": Order.LARGEST, "size": Order.SMALLEST, "-date": Order.NEWEST, "date": Order.OLDEST}
_FILTERS: Final = ("min_size", "max_size", "since", "before", "content_type", "tags", "metadata", "shallow")


class _Progress(msgspec.Struct):
    objects: Annotated[list[Found], msgspec.Meta(max_length=limits.console_rows)]
    count_max: Annotated[int, msgspec.Meta(ge=1, le=limits.console_rows)]


@page("/search")
@page("/search", "POST")
async def show(visit: Visit) -> Response:
    """`after`: the cursor of the call. `looked`: how many objects the calls before it have searched."""
    given, progress = visit.given, carrying.carried(visit, _Progress([], limits.console_rows))
    here = {name: given.get(name, "") for name in ("bucket", "prefix", "text", "sort", *_FILTERS)}
    order = _ORDERS.get(here["sort"], Order.KEY)
    wanted_count = progress.count_max - (len(progress.objects) if order is Order.KEY else 0)
    found = await visit.visitor.ask(_request(visit, order, wanted_count))
    progress.objects = first_of(progress.objects + found.objects, order, progress.count_max)
    is_running = bool(found.after) and _make_room(progress, order)
    looked_count = (visit.whole_in("looked", 0, 2**62) or 0) + found.searched_count
    following = here | {"after": found.after, "looked": str(looked_count)}
    values = {
        "here": here,
        "text": here["text"],
        "has_filters": any(here[name] for name in _FILTERS),
        "looked_count": looked_count,
        "expected_count": found.expected_count,
        "running": following | carrying.fields_of(progress) if is_running else None,
        "further": following if found.after and not is_running else None,
        "is_cut": order is not Order.KEY and len(progress.objects) == progress.count_max,
    }
    if not here["bucket"]:
        return await visit.show_list("search_all.html", shown=progress.objects, icon_of=icon_of, **values)
    rows = [Row(each.key, each.size, str(each.modified_at)) for each in progress.objects]
    return await show_rows(visit, rows, None, **values)


def _make_room(progress: _Progress, order: Order) -> bool:
    """False: the page is full. Results that are sorted by size or date become fewer until a form can carry them."""
    if order is Order.KEY:
        return len(progress.objects) < progress.count_max and carrying.fits(progress)
    while len(progress.objects) > 1 and not carrying.fits(progress):
        progress.count_max = len(progress.objects) // 2
        del progress.objects[progress.count_max :]
    return True


def _request(visit: Visit, order: Order, count: int) -> calls.FindObjects:
    """Raises FieldError."""
    given, text = visit.given, visit.given.get("text", "").strip()
    is_pattern = "*" in text or "?" in text
    tag, metadata = (given.get(name, "").strip() for name in ("tags", "metadata"))
    return calls.FindObjects(
        given.get("bucket", ""),
        given.get("prefix", ""),
        skips_subfolders=bool(given.get("shallow")),
        name=text if is_pattern else "",
        contains="" if is_pattern else text,
        ignores_case=True,
        bytes_min=_size(visit, "min_size"),
        bytes_max=_size(visit, "max_size"),
        since=_midnight(visit, "since"),
        before=_midnight(visit, "before"),
        content_type=given.get("content_type", "").strip(),
        tags=(tag,) if tag else (),
        metadata=(metadata,) if metadata else (),
        order=order,
        limit=count,
        after=given.get("after", ""),
    )


def _size(visit: Visit, name: str) -> int | None:
    return 0 if visit.given.get(name, "").strip() == "0" else visit.size_in(name)


def _midnight(visit: Visit, name: str) -> int | None:
    text = visit.given.get(name, "").strip()
    try:
        return max(0, 1000 * int(datetime.combine(date.fromisoformat(text), time(), UTC).timestamp())) if text else None
    except ValueError as error:
        raise FieldError(name, visit.t("Enter a date such as 2026-05-01.")) from error
