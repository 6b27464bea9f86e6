"""`mys3d usage` and `mys3d quota`."""

from typing import Any

from mys3d.admin.calls.space import DeletedBucket, Used
from mys3d.messages.wire import to_plain
from tests.cli.buckets.test_bucket import answering

__all__ = ["answering"]

USED = to_plain(Used("photos", 2, 3, 0, 3000, 0, 0, 1, 2000, 4, 5000, 3, None, is_counted=True))


def test_usage_shows_the_trash_and_the_quota(mys3d: Any, answering: Any) -> None:
    answering([USED], [], [to_plain(DeletedBucket("old@4", "ann", 1, 7, 0, 0))])
    assert mys3d("usage").stdout.splitlines() == [
        "BUCKET  OBJECTS  OLD VERSIONS  SIZE    UPLOADS  TRASH       QUOTA",
        "photos  2        1             3.0 KB  -        1 (2.0 KB)  4 of 3 objects",
        "deleted buckets hold 7 B more: mys3d trash list",
    ]


def test_a_limit_that_is_not_named_stays(mys3d: Any, answering: Any) -> None:
    sent = answering([USED], USED, [USED], USED)
    assert "more than its quota" in mys3d("quota", "photos", "--size", "2KiB").stderr
    mys3d("quota", "--user", "ann", "--objects", "none")
    assert [body for _, body in sent[1::2]] == [
        {"bucket": "photos", "bytes_max": 2048, "objects_max": 3},
        {"user": "ann"},
    ]
    for limit in ("--size", "--objects"):
        assert "above 0" in mys3d("quota", "photos", limit, "0").stderr
    assert "either a bucket" in mys3d("quota").stderr


def test_savings_have_a_column_once_a_bucket_compresses(mys3d: Any, answering: Any) -> None:
    answering([USED | {"saved_bytes": 2000}, USED | {"name": "videos", "compression": True}], [], [])
    lines = [line.split("  ") for line in mys3d("usage").stdout.splitlines()]
    cells = [[cell.strip() for cell in line if cell] for line in lines]
    assert [line[cells[0].index("SAVED")] for line in cells] == ["SAVED", "2.0 KB (66 %)", "-"]


def test_compression_is_turned_on_and_shown(mys3d: Any, answering: Any) -> None:
    sent = answering(USED | {"compression": True}, [USED | {"saved_bytes": 2000}])
    assert mys3d("bucket", "compression", "photos", "on").stdout == "photos: compression is on\n"
    assert mys3d("bucket", "compression", "photos").stdout == "photos: compression is off; 2.0 KB of 3.0 KB saved\n"
    assert [body for _, body in sent] == [{"bucket": "photos", "enabled": True}, {"bucket": "photos"}]
    assert "expected the name of a bucket" in mys3d("bucket", "compression", "").stderr


def test_dropping_leading_slashes_is_turned_on_and_shown(mys3d: Any, answering: Any) -> None:
    sent = answering(USED | {"drops_leading_slash": True}, [USED])
    assert mys3d("bucket", "drop-leading-slash", "photos", "on").stdout == "photos: leading slashes are dropped\n"
    assert mys3d("bucket", "drop-leading-slash", "photos").stdout == "photos: leading slashes are kept\n"
    assert [body for _, body in sent] == [{"bucket": "photos", "drop": True}, {"bucket": "photos"}]


def test_usage_has_a_column_for_snapshots_once_they_hold_something(mys3d: Any, answering: Any) -> None:
    answering([USED | {"snapshot_count": 2, "snapshot_bytes": 9}])
    head, row = mys3d("usage", "photos").stdout.splitlines()
    assert head.endswith("TRASH       SNAPSHOTS  QUOTA")
    assert row.endswith("1 (2.0 KB)  2 (9 B)    4 of 3 objects")
