"""What nodes show of their present and their last days, whichever is asked."""

from collections.abc import Sequence
from functools import partial
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import Shown
from mys3d.admin.monitoring import live
from mys3d.duties.monitoring.disk_forecast import Filling
from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.duties.monitoring.request_history import History
from mys3d.duties.service import Service
from mys3d.errors import Rejected, Unavailable
from mys3d.ports import Event, Ports, Spent
from tests.coding import add_disks, directory_id, rotating, set_plan
from tests.grid import DeafListener, Paper


class Node:
    """A node that tells of itself."""

    def __init__(self, grid: Any, number: int) -> None:
        node = grid[number]
        self.ports: Ports = node.ports
        paper = Paper()
        self.filling = Filling(self.ports, paper.load, paper.save)
        self.steps, self.recent = History(self.ports, self.filling), Recent(self.ports.clock, slow_ms=100)
        tell = partial(live.own_part, self.ports, self.steps, self.recent)
        grid.network.detach(self.ports.node)
        grid.network.attach(self.ports.node, Service(self.ports, node.missing, node.scrub, tell), DeafListener())

    def serve(self, request: str, seconds: float, key: str = "k") -> None:
        if seconds >= self.recent.from_seconds:
            event = Event(request, "GET", "::1", "GetObject", bucket="b", key=key, status=200)
            self.recent.note(Spent(event=event), seconds, 0, 0)

    async def ask(self, **given: Any) -> calls.ServedRequests:
        return await live.requests(self.ports, self.recent, calls.RecentRequests(**given))


@pytest.fixture
async def nodes(make_grid: Any) -> Sequence[Node]:
    grid = await make_grid(2)
    return [Node(grid, number) for number in range(2)]


async def test_a_chart_is_about_all_nodes_or_one(
    nodes: Sequence[Node], autojump_clock: object, nursery: trio.Nursery
) -> None:
    for node in nodes:
        nursery.start_soon(node.steps.run)
    await trio.sleep(21)
    both = await live.history(nodes[0].ports, nodes[0].steps, calls.History(seconds=10))
    assert (both.nodes, both.away, both.step_seconds, len(both.times)) == (("n1", "n2"), (), 2, 5)
    assert {len(getattr(both, name)) for name in both.__struct_fields__[3:]} == {5}
    one = await live.history(nodes[0].ports, nodes[0].steps, calls.History(seconds=10, node="n2"))
    assert one.nodes == ("n2",)
    assert both.free_bytes == [2 * (each or 0) for each in one.free_bytes]
    await trio.sleep(4)
    more = await live.history(nodes[0].ports, nodes[0].steps, calls.History(seconds=10, after=both.times[-1]))
    assert [time - both.times[-1] for time in more.times] == [2, 4]


async def test_slow_requests_of_all_nodes_are_shown_once(nodes: Sequence[Node]) -> None:
    nodes[0].serve("A", 0.05)
    nodes[0].serve("B", 0.2)
    nodes[1].serve("C", 0.3)
    found = await nodes[0].ask()
    assert {(served.request, served.node, served.ms) for served in found.requests} == {
        ("B", "n1", 200),
        ("C", "n2", 300),
    }
    assert (await nodes[1].ask(after=found.next)).requests == []
    nodes[1].serve("D", 0.4)
    assert [served.request for served in (await nodes[0].ask(after=found.next)).requests] == ["D"]


async def test_all_requests_are_shown_while_someone_watches(nodes: Sequence[Node]) -> None:
    nodes[1].serve("A", 0.001)
    begun = await nodes[0].ask(show=Shown.ALL)
    nodes[1].serve("B", 0.001)
    found = await nodes[0].ask(show=Shown.ALL, after=begun.next)
    assert [served.request for served in found.requests] == ["B"]
    for _ in range(limits.recent_watched_max + 7):
        nodes[1].serve("C", 0.001)
    many = await nodes[0].ask(show=Shown.ALL, after=found.next)
    assert len(many.requests) == limits.recent_answer_max
    assert len(many.requests) + many.missed == limits.recent_watched_max + 7


async def test_an_answer_is_no_longer_than_a_frame(nodes: Sequence[Node]) -> None:
    for _ in range(limits.recent_slow_max):
        nodes[1].serve("A", 1, key="\x01" * 1024)
    found = await nodes[0].ask()
    assert found.missed > 0
    assert 0 < len(msgspec.json.encode(found)) < limits.control_frame_bytes_max


async def test_nodes_that_do_not_answer_are_named(nodes: Sequence[Node], make_grid: Any) -> None:
    nodes[0].ports.peers._network.partition(nodes[1].ports.node)  # type: ignore[attr-defined] # of the fake
    found = await nodes[0].ask()
    assert (found.nodes, found.away) == (("n1",), ("n2",))
    with pytest.raises(Unavailable, match="n2"):
        await nodes[0].ask(node="n2")
    with pytest.raises(Rejected, match="n7"):
        await nodes[0].ask(node="n7")


async def test_nothing_is_said_of_the_future_before_something_is_known(nodes: Sequence[Node]) -> None:
    found = await live.forecast(nodes[0].ports, nodes[0].steps, calls.Forecast())
    assert (found.state, found.bytes_per_day, found.full_at, found.first_full) == ("unknown", None, None, "")
    assert found.free_bytes > 0


async def test_the_first_node_that_is_full_is_named(nodes: Sequence[Node]) -> None:
    for node, speed in zip(nodes, (1, 5), strict=True):
        for _ in range(9):
            node.ports.clock.date += 3_600_000
            node.ports.blobs.size_bytes -= speed * 3600
            await node.filling.look()
    now = nodes[0].ports.clock.now() // 1000
    found = await live.forecast(nodes[0].ports, nodes[0].steps, calls.Forecast())
    assert (found.state, found.bytes_per_day, found.first_full) == ("growing", 6 * 86400, "n2")
    assert found.full_at == pytest.approx(now + nodes[1].ports.blobs.usage().free_bytes / 5, abs=2)
    assert found.known_seconds == 8 * 3600


async def test_a_coded_machine_is_full_with_the_first_disk_of_its_plan(make_grid: Any) -> None:
    grid = await make_grid(1)
    await set_plan(grid, rotating(add_disks(grid, 4), 12), 1)
    grid[0].blobs.shards.directories[directory_id(0)].size_bytes = 10**9
    ports, steps = grid[0].ports, SimpleNamespace(filling=SimpleNamespace(speed=lambda: (1000, 86400)))
    found = await live.forecast(ports, steps, calls.Forecast())
    assert found.full_at == pytest.approx(ports.clock.now() / 1000 + 4 * 10**9 / 1000, abs=2)


@pytest.mark.parametrize("question", [b"", b"[]", b'["status",{}]', b'["nothing",{}]', b'["history",{"seconds":0}]'])
async def test_another_node_is_told_nothing_else(nodes: Sequence[Node], question: bytes) -> None:
    with pytest.raises(Unavailable):
        await nodes[0].ports.peers.ask(nodes[1].ports.node, question)
