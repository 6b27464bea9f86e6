"""Searching names below a prefix.        Floor: web. Called by: frame.

Law: S3 has no search, so this reads lists: a bounded number of keys with each request. It says how far it has looked,
and goes on from there.
"""

import re
from dataclasses import dataclass
from typing import Final
from urllib.parse import unquote

from quart import Response

from mys3d import limits
from mys3d.web.console import listing
from mys3d.web.console.frame import Visit, page
from mys3d.web.console.listing import Row
from mys3d.web.console.slices import in_slices, room_for_list
from mys3d.web.console.visitor import Visitor

_KEY: Final = re.compile(rb"<Key>([^<]*)</Key>")


@dataclass(frozen=True, slots=True)
class Found:
    """`after`: the last key that was looked at; empty: that was all."""

    rows: list[Row]
    looked_count: int
    after: str


@page("/search")
async def show(visit: Visit) -> Response:
    """Objects below a prefix with a text in their names, in lower or upper case."""
    bucket, prefix, text = visit.given["bucket"], visit.given.get("prefix", ""), visit.given["text"].strip()
    found = await search(visit.visitor, bucket, prefix, text, visit.given.get("after", ""))
    before = int(visit.given.get("looked", "0"))
    following = {"bucket": bucket, "prefix": prefix, "text": text, "after": found.after}
    return await visit.show_list(
        "object_found.html" if visit.is_part else "objects_search.html",
        bucket=bucket,
        prefix=prefix,
        trail=list(listing.trail(prefix)),
        text=text,
        found=found,
        looked_count=before + found.looked_count,
        next={**following, "looked": str(before + found.looked_count)} if found.after else None,
    )


async def search(visitor: Visitor, bucket: str, prefix: str, text: str, after: str) -> Found:
    """Look at some of the keys after `after`. Raises Refusal."""
    wanted, rows, looked_count = text.casefold(), list[Row](), 0
    for _ in range(limits.console_search_pages):
        async with room_for_list():
            keys, found, after = await _look(visitor, bucket, prefix, wanted, after)
        rows += found
        if len(rows) > limits.console_rows:  # the next request goes on after the last one that is shown
            last = rows[limits.console_rows - 1].key
            return Found(rows[: limits.console_rows], looked_count + keys.index(last) + 1, last)
        looked_count += len(keys)
        if not after or len(rows) >= limits.console_rows:
            break
    return Found(rows, looked_count, after)


async def _look(
    visitor: Visitor, bucket: str, prefix: str, wanted: str, after: str
) -> tuple[list[str], list[Row], str]:
    """The keys of one page of S3, the rows of those that have the text, and where the next page begins."""
    document = await listing.keys(visitor, bucket, prefix, after)
    keys = [unquote(key.decode()) async for key in in_slices(_KEY.findall(document))]
    found = {key for key in keys if wanted in key[len(prefix) :].casefold()}
    rows = await listing.rows_of(document) if found else []  # only then it is worth reading the rest of the rows
    return keys, [row for row in rows if row.key in found], listing.continues_after(document)
