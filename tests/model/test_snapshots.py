"""Names of snapshots."""

from mys3d.model.snapshots import fault_of_name


def test_a_name_fits_into_a_host_name():
    assert not any(map(fault_of_name, ("monday", "1", "daily-2026-01-31", "a" * 40)))
    assert all(map(fault_of_name, ("", "Monday", "a--b", "-a", "a-", "a.b", "a\n", "é", "a" * 41)))
