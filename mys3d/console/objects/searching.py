"""Searching names below a prefix.

Invariant: S3 has no search, so this reads lists: a bounded number of keys with each request. It says how far it has
looked, and goes on from there.
"""

from dataclasses import dataclass

from quart import Response

from mys3d import limits
from mys3d.console.frame.visit import Visit, page
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects import listing
from mys3d.console.objects.browser import show_rows
from mys3d.console.objects.listing import Row


@dataclass(frozen=True, slots=True)
class Found:
    """`after`: the last key that was looked at; empty: that was all."""

    rows: list[Row]
    looked_count: int
    after: str


@page("/search")
async def show(visit: Visit) -> Response:
    """Objects below a prefix with a text in their names, in lower or upper case."""
    bucket, prefix, text = visit.given["bucket"], visit.given.get("prefix", ""), visit.given.get("text", "").strip()
    found = await search(visit.visitor, bucket, prefix, text, visit.given.get("after", ""))
    before = int(visit.given.get("looked", "0"))
    looked_count = before + found.looked_count
    following = {"bucket": bucket, "prefix": prefix, "text": text, "after": found.after, "looked": str(looked_count)}
    return await show_rows(visit, found.rows, following if found.after else None, text=text, looked_count=looked_count)


async def search(visitor: Visitor, bucket: str, prefix: str, text: str, after: str) -> Found:
    """Look at some of the keys after `after`. Raises Refusal."""
    wanted, rows, looked_count = text.casefold(), list[Row](), 0
    for _ in range(limits.console_search_pages):
        listed = await listing.objects(visitor, bucket, prefix, after, deep=True)
        rows += [row for row in listed.rows if wanted in row.key[len(prefix) :].casefold()]
        if len(rows) > limits.console_rows:  # the next request goes on after the last one that is shown
            last = rows[limits.console_rows - 1]
            return Found(rows[: limits.console_rows], looked_count + listed.rows.index(last) + 1, last.key)
        looked_count, after = looked_count + len(listed.rows), listed.next.get("after", "")
        if not after or len(rows) == limits.console_rows or listed.document_bytes > limits.console_sorted_bytes_max:
            break
    return Found(rows, looked_count, after)
