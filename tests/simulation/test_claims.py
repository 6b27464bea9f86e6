"""What a cluster without faults must promise. That a false claim is found is shown by the mutants of status."""

import pytest

from tests.simulation.claims import full_tolerance


@pytest.mark.parametrize(
    ("zones", "nodes_count", "zones_count"),
    [("AA", 0, 0), ("AAA", 1, 0), ("ABC", 1, 1), ("AABB", 1, 0), ("AAAAA", 2, 0), ("AAABC", 1, 1), ("AAABBCC", 2, 1)],
)
def test_the_full_tolerance_follows_from_the_zones(zones: str, nodes_count: int, zones_count: int) -> None:
    assert full_tolerance(zones) == (nodes_count, zones_count)
