"""What a layout change moves, and how far it is."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

import msgspec

from mys3d.duties.membership.layouts import begin, gains
from mys3d.duties.service import own_status
from mys3d.engine.budget import BufferBudget
from mys3d.health.moving import progress_of
from mys3d.model.members import Layout
from mys3d.model.names import Epoch, LogIndex, NodeId
from mys3d.registry import queries
from mys3d.registry.commands import ReportHomes, SealLayout
from tests.coding import add_disks, content, put_coded, put_copies, rotating, set_plan
from tests.grid import add_node, join, put_object

MakeGrid = Callable[..., Awaitable[Any]]
ONE, TWO, THREE = (NodeId(digit * 32) for digit in "123")


def test_only_new_partitions_are_copied() -> None:
    layout = Layout(
        1, Epoch(2), Epoch(1), LogIndex(0), ((ONE, TWO),) * 1024, ((ONE, THREE),) * 24 + ((ONE, TWO),) * 1000
    )
    assert gains(layout) == {ONE: 0, TWO: 0, THREE: 24}


async def test_the_size_of_a_partition_is_right_while_there_are_few_blobs(
    make_grid: MakeGrid, pieces: Any, finisher: Any
) -> None:
    grid = await make_grid(1)
    assert queries.average_partition(grid[0].ports.registry.view()) == (0.0, 0.0)
    for number in range(8):
        body = bytes([number]) * 1024
        await put_object(grid[0].ports, BufferBudget(), pieces(body), frozenset(), finisher(grid, f"{number}"))
    assert queries.average_partition(grid[0].ports.registry.view()) == (8 / 1024, 8.0)


async def test_progress_names_who_is_waited_for_and_is_complete_only_when_all_reported(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    add_node(grid, 1)
    await join(grid, 1)
    ports = grid[0].ports
    answers = {node.ports.node: own_status(node.ports, node.missing, node.scrub) for node in grid.nodes}
    settled = queries.layout(ports.registry.view())
    assert await progress_of(ports, settled, answers) is None
    await ports.registry.propose(begin(settled, queries.members(ports.registry.view())))
    sealed = await ports.registry.propose(SealLayout(Epoch(2)))
    told = await progress_of(ports, queries.layout(ports.registry.view()), answers)
    assert msgspec.to_builtins(told) == {"percent": 0, "waits_for": ("n1", "n2")}
    await ports.registry.propose(ReportHomes(Epoch(2), grid.ids[1], sealed.index))
    told = await progress_of(ports, queries.layout(ports.registry.view()), answers)
    assert msgspec.to_builtins(told) == {"percent": 99, "waits_for": ("n1",)}


async def test_coded_blobs_do_not_count_among_the_copies_that_move(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    await set_plan(grid, rotating(add_disks(grid, 3), 12), 1)
    await put_coded(grid, "large", content(1)[1])
    await put_copies(grid, "small", b"a")
    ports, own = grid[0].ports, own_status(grid[0].ports, grid[0].missing, grid[0].scrub)
    layout = msgspec.structs.replace(queries.layout(ports.registry.view()), target=((TWO,),) * 1024, reported=())
    assert (await progress_of(ports, layout, {TWO: replace(own, node=TWO)})).percent == 99
