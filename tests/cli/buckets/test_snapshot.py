"""`mys3d snapshot`."""

import re
from typing import Any

from mys3d.cli.failure import Exit
from tests.cli.buckets.test_bucket import answering

__all__ = ["answering"]

INFO = {
    "bucket": "photos",
    "name": "first",
    "id": 7,
    "created_at": 0,
    "objects_count": 2,
    "bytes_count": None,
    "schedule": "",
    "read_as": "sthree-photos--first",
}
OWN = {"bucket": "photos", "snapshots": [INFO], "snapshot_count": 1, "snapshot_bytes": 3, "schedule": {"hourly": 3}}
PAGE = {"buckets": [OWN], "after": ""}


def test_a_snapshot_without_a_name_is_named_after_the_time(mys3d: Any, answering: Any) -> None:
    sent = answering(INFO)
    assert mys3d("snapshot", "create", "photos", "Bad_Name").exit_code == Exit.USAGE
    assert mys3d("snapshot", "create", "photos").exit_code == Exit.OK
    assert re.fullmatch(r"\d{4}-\d\d-\d\d-\d{6}", sent[0][1]["name"])


def test_an_empty_list_says_so(mys3d: Any, answering: Any) -> None:
    answering({"buckets": [], "after": ""})
    assert mys3d("snapshot", "list").stderr == "there are no snapshots\n"


def test_only_the_snapshot_that_was_confirmed_is_deleted(mys3d: Any, answering: Any) -> None:
    sent = answering(PAGE, PAGE, PAGE, PAGE, INFO)
    assert "photos: only snapshots still hold 1 object (3 B)" in mys3d("snapshot", "list").stdout
    assert mys3d("snapshot", "delete", "", "first", "--yes").exit_code == Exit.USAGE
    assert mys3d("snapshot", "delete", "photos", "other", "--yes").exit_code == Exit.NOT_FOUND
    assert mys3d("snapshot", "delete", "photos", "first").exit_code == Exit.REFUSED
    assert mys3d("snapshot", "delete", "photos", "first", "--yes").exit_code == Exit.OK
    assert sent[-1] == ("/snapshot-delete", {"bucket": "photos", "name": "first", "id": 7})
