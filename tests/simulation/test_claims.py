"""What a cluster without faults must promise. That a false claim is found is shown by the mutants of status."""

from collections import Counter

import msgspec
import pytest

from mys3d.admin.monitoring import status
from tests.simulation import claims
from tests.simulation.claims import Claims, full_tolerance
from tests.simulation.run import simulate


@pytest.mark.parametrize(
    ("zones", "nodes_count", "zones_count"),
    [("AA", 0, 0), ("AAA", 1, 0), ("ABC", 1, 1), ("AABB", 1, 0), ("AAAAA", 2, 0), ("AAABC", 1, 1), ("AAABBCC", 2, 1)],
)
def test_the_full_tolerance_follows_from_the_zones(zones: str, nodes_count: int, zones_count: int) -> None:
    assert full_tolerance(zones) == (nodes_count, zones_count)


def test_a_connection_that_breaks_at_rest_is_not_a_broken_promise(monkeypatch: pytest.MonkeyPatch) -> None:
    """At rest, every second status of each node is computed while one of its connections is down."""
    expect_health, cluster_status, asked, promised = Claims.expect_health, status.cluster_status, Counter(), set()

    async def expect_amid_breaks(self: Claims) -> None:
        network, nodes = self._world.network, self._world.nodes

        async def disturbed(ports, *parts):
            asked[ports.node] += 1
            other = next(node.id for node in nodes if node.id != ports.node)
            if asked[ports.node] % 2:
                network.block(ports.node, other)
                network.shake(ports.node, other, 1)
            told = await cluster_status(ports, *parts)
            network.open(ports.node, other)
            promised.add(told.tolerance.nodes_for_reads)
            return told

        monkeypatch.setattr(status, "cluster_status", disturbed)
        await expect_health(self)

    monkeypatch.setattr(Claims, "expect_health", expect_amid_breaks)
    assert simulate(1, 0.1, profile="witness").problems == []
    assert promised == {0, 1}


def test_a_pair_with_a_witness_that_never_promises_reads_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    tolerance_of = status.tolerance_of
    monkeypatch.setattr(
        status, "tolerance_of", lambda each: msgspec.structs.replace(tolerance_of(each), nodes_for_reads=0)
    )
    monkeypatch.setattr(claims, "HEALTH_SECONDS", 2.0)
    (problem,) = simulate(1, 0.1, profile="witness").problems
    assert "says healthy" in problem
    assert "nodes_for_reads=0" in problem
