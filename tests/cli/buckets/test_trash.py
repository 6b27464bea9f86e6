"""`mys3d trash` and `mys3d undo`."""

from typing import Any

import pytest

from mys3d.admin.calls.space import Trashed, TrashPage
from mys3d.messages.wire import to_plain
from tests.cli.buckets.test_bucket import answering
from tests.cli.buckets.test_usage import USED

__all__ = ["answering"]

PAGE = to_plain(TrashPage("photos", False, 7, 1, 3, 99, [Trashed("a\x1b", 5, 3, 0, "deleted", 0, 0)], ""))
DONE = {"objects": PAGE["objects"], "refused": [], "after": ""}


@pytest.mark.parametrize(
    ("words", "path", "fields"),
    [
        ("photos/a", "/undo-object", {"key": "a", "id": 5}),
        ("photos/a/ --id 5", "/undo-object", {"key": "a/", "id": 5}),
        ("photos/a/ --dry-run", "/undo-objects", {"prefix": "a/", "only_list": True}),
        ("photos/a --prefix", "/undo-objects", {"prefix": "a"}),
        ("photos/a --since 1970-01-01T00:01Z", "/undo-objects", {"prefix": "a", "since": 60_000, "is_key": True}),
    ],
)
def test_the_place_says_what_is_restored(mys3d: Any, answering: Any, words: str, path: str, fields: Any) -> None:
    sent = answering(PAGE, DONE, DONE)
    assert mys3d("undo", *words.split()).stdout.startswith("a\\u001b  3 B")
    assert sent[-1] == (path, {"bucket": "photos", **fields})


def test_a_deleted_bucket_comes_back_first_and_refusals_are_reported(mys3d: Any, answering: Any) -> None:
    deleted = PAGE | {"bucket": "photos@4", "is_deleted": True}
    sent = answering(deleted, USED | {"name": "old"}, DONE | {"after": "ff"}, DONE | {"refused": ["b was changed"]})
    done = mys3d("undo", "photos", "--as", "old")
    assert "restored 2 objects" in done.stdout
    assert "1 object could not be restored" in done.stderr
    assert [body for _, body in sent[1::2]] == [{"bucket": "photos@4", "name": "old"}, {"bucket": "old", "after": "ff"}]
    assert "expected a time" in mys3d("undo", "photos", "--since", "then").stderr


def test_the_trash_is_emptied_only_after_a_confirmation(mys3d: Any, answering: Any) -> None:
    sent = answering(PAGE, PAGE, PAGE, {"removed_count": 1, "after": ""})
    assert mys3d("trash", "list", "photos").stdout.endswith("deleted  5   3 B   a\\u001b\n")
    assert "--yes" in mys3d("trash", "empty", "photos").stderr
    assert mys3d("trash", "empty", "photos", "--yes").stdout == "removed 1 object\n"
    assert sent[3] == ("/trash-empty", {"bucket": "photos", "until": 99})
