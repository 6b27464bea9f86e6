"""The health checks for load balancers, of healthy and unhealthy nodes."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import trio

from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.errors import Unavailable
from mys3d.health.troubles import ALL_TROUBLES, Trouble
from mys3d.model.names import LogIndex, NodeId
from mys3d.node.verdicts import Verdicts
from mys3d.ports import Ports
from mys3d.runtime.spin_ups import spin_ups
from tests.blobs.memory import MemoryBlobs
from tests.consensus.memory import MemoryCluster
from tests.world import FakeClock

NODE = NodeId("a" * 32)


class NoMajority:
    """A registry whose barrier never comes through."""

    def __init__(self, registry: Any, error: Exception | None) -> None:
        self._registry, self._error = registry, error

    def __getattr__(self, name: str) -> Any:
        return getattr(self._registry, name)

    async def barrier(self) -> LogIndex:
        if self._error is not None:
            raise self._error
        await trio.sleep_forever()
        raise AssertionError


@pytest.fixture
async def verdicts() -> Verdicts:
    registry = MemoryCluster().registry(NODE)
    unused: Any = None
    paper: Any = None
    ports = Ports(NODE, registry, MemoryBlobs(), unused, FakeClock(), unused)
    begun = trio.Event()
    begun.set()
    return Verdicts(ports, MissingCopies(ports), Scrub(ports, paper, paper), begun, begun, trio.Event())


async def test_a_node_that_turns_is_live_also_without_a_majority(verdicts: Verdicts) -> None:
    assert (await verdicts.live()).is_well


async def test_a_stopping_node_is_not_ready(verdicts: Verdicts) -> None:
    verdicts.stopping.set()
    verdict = await verdicts.ready()
    assert (verdict.is_well, verdict.reasons) == (False, (Trouble.STOPPING,))


async def test_a_node_that_is_about_to_leave_is_not_ready(verdicts: Verdicts) -> None:
    departing = replace(verdicts, is_departing=lambda: True)
    assert (await departing.ready()).reasons == (Trouble.STOPPING,)
    assert (await departing.drained()).is_well


async def test_a_node_is_ready_once_it_has_what_its_clients_expect(verdicts: Verdicts) -> None:
    assert (await verdicts.ready()).is_well
    assert (await replace(verdicts, begun=trio.Event()).ready()).reasons == (Trouble.STARTING,)


@pytest.mark.parametrize("error", [Unavailable("no leader"), None])
async def test_a_node_without_a_majority_is_not_ready(
    verdicts: Verdicts, error: Exception | None, autojump_clock: trio.testing.MockClock
) -> None:
    registry: Any = NoMajority(verdicts.ports.registry, error)
    alone = replace(verdicts, ports=replace(verdicts.ports, registry=registry))
    assert not (await alone.ready()).is_well


async def test_a_node_that_knows_no_cluster_says_so(verdicts: Verdicts) -> None:
    for verdict in (await verdicts.cluster(), await verdicts.writes()):
        assert not verdict.is_well
        assert "cluster" in str(verdict.reasons[0])


def test_the_page_about_status_lists_every_reason() -> None:
    """Health checks answer strangers, so a reason is always one of a few fixed sentences."""
    page = (Path(__file__).resolve().parents[2] / "docs" / "reference" / "status.md").read_text()
    assert [trouble for trouble in ALL_TROUBLES if f"| `{trouble}` |" not in page] == []


async def test_a_node_is_not_ready_before_commands_can_find_it(verdicts: Verdicts, autojump_clock) -> None:
    assert (await replace(verdicts, announced=trio.Event()).ready()).reasons == (Trouble.STARTING,)


async def test_a_node_whose_disk_spins_up_stays_ready(
    verdicts: Verdicts, autojump_clock: trio.testing.MockClock
) -> None:
    registry: Any = NoMajority(verdicts.ports.registry, None)
    source: Any = SimpleNamespace(is_spinning_up=lambda: True)
    spin_ups().sources.append(source)
    assert (await replace(verdicts, ports=replace(verdicts.ports, registry=registry)).ready()).is_well
