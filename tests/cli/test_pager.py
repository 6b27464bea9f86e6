"""Calls that return their result in pages."""

from pathlib import Path
from typing import Any

from mys3d.admin import calls
from mys3d.cli.pager import pages
from mys3d.messages.wire import to_plain
from tests.cli.buckets import test_bucket

answering = test_bucket.answering


def test_each_page_is_requested_when_it_is_needed_with_the_cursor_of_the_last(answering: Any) -> None:
    first, last = calls.Purged(2, "ff"), calls.Purged(1, "")
    sent = answering(to_plain(first), to_plain(last))
    remaining = pages(Path("data"), calls.EmptyTrash("photos", 9))
    assert (next(remaining), len(sent)) == (first, 1)
    assert list(remaining) == [last]
    assert sent[1:] == [("/trash-empty", {"bucket": "photos", "until": 9, "after": "ff"})]
