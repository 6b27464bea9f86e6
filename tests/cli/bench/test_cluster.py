"""A real cluster on a switch. Needs root: `make bench-others`."""

import os

import pytest

from mys3d.bench.network import Limit, Switch, private_namespaces
from mys3d.bench.transfers import Plan, run_turns
from mys3d.cli.bench.cluster import cluster_on
from mys3d.cli.bench.targets import OWN_CHECKOUT

pytestmark = [pytest.mark.campaign, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]
SLOW_BITS = 20_000_000


def test_an_upload_lasts_until_a_slow_node_has_its_copies() -> None:
    plan = Plan(10**9, ("upload",), objects_count=3, rounds_count=1)
    with private_namespaces():
        switch = Switch()
        switch.add_client()
        with cluster_on(switch, "mys3d", OWN_CHECKOUT, 3, "bench") as store:
            for node, port in store.ports.items():
                port.limit(Limit(SLOW_BITS if node == "n3" else plan.bits_per_second, 128 << 10, 0.02))
            (turn,) = run_turns([store], plan, print)
    assert turn.completion.late_count > 0
    assert turn.answered_seconds < turn.body_bytes * 8 / SLOW_BITS <= turn.seconds
    assert sum(turn.sent_bytes.values()) > 2 * turn.body_bytes
