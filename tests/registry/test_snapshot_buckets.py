"""Lists of snapshots."""

import random

import pytest

from mys3d import limits
from mys3d.model.snapshots import SnapshotId
from mys3d.registry import keys
from mys3d.registry.codec import encode
from mys3d.registry.listing import list_objects
from mys3d.registry.snapshot_buckets import list_snapshot
from mys3d.registry.snapshot_rows import SnapshotView, nothing

KEYS = [a + b + c for a in "abc" for b in ("", "/", "x") for c in ("", "/", "y", "z")]


class Rows(dict):
    def scan(self, start, stop, *, reverse=False):
        return ((key, row) for key, row in sorted(self.items()) if start <= key < stop)


@pytest.mark.parametrize("delimiter", ["", "/"])
def test_pages_that_end_early_add_up_to_the_whole_list(delimiter, monkeypatch):
    chance = random.Random(1)
    for _ in range(150):
        monkeypatch.setattr(limits, "list_skipped_keys_max", chance.randint(1, 3))
        rows = Rows({keys.live(1, key): encode(nothing(chance.choice((3, 20, 20)))) for key in chance.sample(KEYS, 20)})
        view, prefix, count = (
            SnapshotView(rows, 1, SnapshotId(10)),
            chance.choice(("", "a", "b/")),
            chance.randint(1, 3),
        )
        pages = [list_snapshot(view, 1, prefix, delimiter, "", count)]
        while pages[-1].is_truncated:
            pages.append(list_snapshot(view, 1, prefix, delimiter, pages[-1].next_after, count))
        whole = list_objects(view, 1, prefix, delimiter, "", 1000)
        assert tuple(entry for page in pages for entry in page.entries) == whole.entries
        assert tuple(common for page in pages for common in page.common_prefixes) == whole.common_prefixes
        assert all(len(page.entries) + len(page.common_prefixes) <= count for page in pages)


def test_a_page_skips_a_bounded_number_of_newer_keys(monkeypatch):
    monkeypatch.setattr(limits, "list_skipped_keys_max", 3)
    rows = Rows({keys.live(1, f"{number}/"): encode(nothing(20)) for number in range(9)})
    page = list_snapshot(SnapshotView(rows, 1, SnapshotId(10)), 1, "", "/", "", 1000)
    assert (page.entries, page.common_prefixes, page.is_truncated, page.next_after) == ((), (), True, "2/")
