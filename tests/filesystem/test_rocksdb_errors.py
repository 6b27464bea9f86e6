"""The causes of RocksDB's errors."""

import pytest

from mys3d.filesystem.rocksdb_errors import Cause, cause_of


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("Result incomplete: Write stall", Cause.STALLED),
        ("Corruption: Result incomplete", Cause.OTHER),
        ("IO error: While appending to file: 000019.sst: Disk quota exceeded", Cause.QUOTA_EXCEEDED),
        ("IO error: While lock file: LOCK: Permission denied", Cause.LOCKED),
        ("IO error: Too many open files", Cause.TOO_MANY_FILES),
        ("IO error: Too many open files in system", Cause.TOO_MANY_FILES),
        ("", Cause.OTHER),
    ],
)
def test_the_text_tells_the_cause(text: str, cause: Cause) -> None:
    assert cause_of(Exception(text)) is cause
