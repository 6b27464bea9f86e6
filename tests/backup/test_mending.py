"""Whichever rows of objects are lost, the others become a consistent registry that reveals nothing new."""

import pytest

from mys3d.backup import mending
from mys3d.node.offline import refounding
from mys3d.registry import invariants, keys, versions
from mys3d.registry.memory import MemoryRows
from mys3d.registry.transaction import Overlay
from tests.backup.registries import filled


@pytest.mark.parametrize("count", [5, *(pytest.param(each, marks=pytest.mark.slow) for each in (1, 2, 11, 40))])
def test_any_run_of_lost_rows_is_mended(count: int, request: pytest.FixtureRequest) -> None:
    machine = filled()
    rows, mended_count = [row for row in machine.rows.rows() if refounding.belongs(row[0])], 0
    own = [row for row in machine.rows.rows() if not refounding.belongs(row[0])]
    before = dict(versions.all_versions(machine.rows))
    for start in range(0, len(rows), 1 if request.node.get_closest_marker("slow") else count):
        lost = dict(rows[start : start + count])
        if not mending.can_mend(min(lost), max(lost)):
            continue
        left, dropped = Overlay(MemoryRows(row for row in rows if row[0] not in lost)), {}
        mending.mend(left, machine.index, 0, dropped.__setitem__)
        mended = MemoryRows([*left.scan(b"", b"\xff"), *own])
        assert invariants.violations(mended) == [], list(lost)
        after = dict(versions.all_versions(mended))
        hidden = {key for key in dropped if key[:1] == keys.SAVED and after[key].is_marker}
        assert (before.keys() - after.keys()) | hidden == (lost.keys() & before.keys()) | dropped.keys()
        assert all(version == before.get(key) or version.is_marker for key, version in after.items())
        has_bodies = any(key[:1] in (keys.EXTENTS, keys.PARTS, keys.PART_TABLES) for key in lost)
        assert has_bodies or not dropped
        mended_count += 1
    assert mended_count > 10


@pytest.mark.parametrize(
    "table", [keys.BUCKETS, keys.DOCUMENTS, keys.RIGHTS, keys.POLICIES, keys.CREDENTIALS, keys.ENCRYPTION_KEYS]
)
def test_rows_that_decide_about_access_are_never_done_without(table: bytes) -> None:
    assert not mending.can_mend(table + b"a", table + b"b")
    assert not mending.can_mend(b"", keys.LIVE)
    assert mending.can_mend(keys.LIVE, b"\xff")
    assert mending.can_mend(keys.SAVED + b"a", keys.SAVED + b"b")
