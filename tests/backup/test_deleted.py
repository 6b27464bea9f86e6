"""A backup names no blob of a deleted object."""

from mys3d.backup import deleted
from mys3d.backup.contents import named_blobs
from mys3d.registry import invariants, versions
from mys3d.registry.references import blobs_of
from mys3d.registry.transaction import Overlay
from tests.backup.conftest import quiet
from tests.backup.registries import filled
from tests.registry.conftest import blob

GONE = ("gone large a", "gone large b", "gone large c", "gone parts 1", "gone parts 2", "gone unfinished", "parts 3")


def test_dead_and_unfinished_bodies_and_deleted_snapshots_go_and_all_other_versions_stay() -> None:
    before = filled().rows
    rows = Overlay(before)
    deleted.drop_deleted(rows, quiet)
    assert set(named_blobs(before)) - set(named_blobs(rows)) == set(map(blob, (*GONE, "gone saved")))
    kept = [each for each in versions.all_versions(before) if blob("gone saved") not in blobs_of(each[1].body)]
    assert list(versions.all_versions(rows)) == kept
    assert invariants.violations(rows) == []
