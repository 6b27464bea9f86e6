"""A step of a search is bounded, and says where the next one begins."""

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.model.names import BucketId, Instant, VersionId
from mys3d.model.objects import Sealing, marker
from mys3d.model.search import Folder, Order
from mys3d.registry import keys
from mys3d.registry.codec import FORMAT, RowDamaged, encode
from mys3d.registry.searching import Criteria, measure, select

BUCKET = BucketId(ord("/"))  # its number has the byte of a slash
EVERYTHING = Criteria(None, None, None, None, (), (), Order.LARGEST)
VERSION = replace(marker(FORMAT, VersionId(1), True, Instant(0)), etag="e", size=50)
ROWS = [
    (keys.live(BUCKET, "a"), encode(VERSION)),
    (keys.live(BUCKET, "b/compressed"), encode(replace(VERSION, original_length=90))),
    (keys.live(BUCKET, "b/encrypted"), encode(replace(VERSION, sealing=Sealing("AES256", "", b"", 34)))),
]


def test_sizes_are_those_that_clients_see() -> None:
    found = select([ROWS, []], EVERYTHING, 0, None, by_folder=True)
    assert [-match.rank for match in found.matches] == [50, 90, 34]
    assert (found.folders, found.last) == ([("", 1), ("b/", 3)], b"")
    assert measure([ROWS, []]).folders == [Folder("", 1, 50), Folder("b/", 2, 124)]


def test_a_step_ends_when_its_rows_are_large(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "search_step_bytes_max", 1)
    found = select([ROWS[:1], ROWS[1:], []], EVERYTHING, 0, None, by_folder=False)
    assert (found.keys, found.last) == (["a"], keys.name(BUCKET, "a"))


def test_a_damaged_row_is_not_skipped() -> None:
    with pytest.raises(RowDamaged):
        select([[(ROWS[0][0], b"\xc1")]], EVERYTHING, 0, None, by_folder=False)
