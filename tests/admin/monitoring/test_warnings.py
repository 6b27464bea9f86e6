"""Warnings show at every node, and change no health. test_registry_warnings.py has each of the registry's."""

from typing import Any

import trio

import tests.duties.monitoring.test_registry_warnings
from mys3d import limits
from mys3d.admin.monitoring.status import cluster_status
from mys3d.admin.monitoring.warnings import cluster_warnings
from mys3d.duties.monitoring.node_warnings import KEY_SERVER_FAILS
from mys3d.duties.monitoring.registry_warnings import Watchlist
from mys3d.model.problems import Kind
from mys3d.node.verdicts import Verdicts
from mys3d.registry.commands import CreateUser
from tests.admin.monitoring.test_status import settled
from tests.duties.monitoring.test_registry_warnings import ANN, add_key
from tests.typing_in import type_in

ports = tests.duties.monitoring.test_registry_warnings.ports


async def test_every_node_shows_all_warnings_and_stays_healthy(make_grid: Any) -> None:
    grid, begun = await settled(make_grid, 3), trio.Event()
    begun.set()
    for node in grid.ids[1:]:
        await grid[0].ports.registry.set_voter(node, True)
    await grid[0].ports.registry.propose(CreateUser(ANN, "ann", ""))
    await add_key(grid[0].ports, "BACKUPS", 1, 0)
    grid[2].ports.warnings.put(KEY_SERVER_FAILS.problem("n3", node="n3", reason="it is sealed"))
    for node in grid.nodes:
        await Watchlist(node.ports).look()
        status = await cluster_status(node.ports, node.missing, node.scrub)
        assert sorted(each.kind for each in status.problems) == ["access-key-expires", "key-server-fails"]
        checks = Verdicts(node.ports, node.missing, node.scrub, begun, begun, trio.Event())
        for check in (checks.live, checks.ready, checks.cluster, checks.stop, checks.writes):
            assert (await check()).is_well
    shown = await type_in("mys3d status", ports=node.ports, missing=node.missing, scrub=node.scrub)
    assert shown.exit_code == 0 and "it is sealed" in shown.stdout and "BACKUPS" in shown.stdout


async def test_many_warnings_of_a_kind_become_the_first_ones_and_a_note(ports: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "warnings_of_kind_max", 2)
    for name in "ABCD":
        await add_key(ports, name * 8, 1, 0)
    await Watchlist(ports).look()
    *shown, more = cluster_warnings(ports)
    assert [each.subject for each in shown] == ["A" * 8, "B" * 8]
    assert (more.kind, more.template) == (Kind.ACCESS_KEY_EXPIRES, "more-of-a-kind")
