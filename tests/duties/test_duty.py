"""The one loop that does all background work."""

from collections.abc import Awaitable, Callable
from types import SimpleNamespace
from typing import Any

import pytest
import trio
from structlog.testing import capture_logs
from trio.testing import MockClock

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty, caught_up, run_duties
from mys3d.errors import Unavailable
from mys3d.registry.commands import BumpGcEpoch

MakeGrid = Callable[[int], Awaitable[Any]]


class Looks:
    """A look that notes when it was, and fails as long as it has an `error`."""

    def __init__(self) -> None:
        self.times: list[float] = []
        self.error: Exception | None = None

    async def __call__(self) -> None:
        await trio.lowlevel.checkpoint()
        self.times.append(trio.current_time())
        if self.error is not None:
            raise self.error


async def test_only_the_leader_does_what_is_the_leaders(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2)
    looks = [Looks(), Looks()]
    for node, look in zip(grid.nodes, looks, strict=True):
        await nursery.start(run_duties, [Duty(node.ports, "test", look, 10.0, leader_only=True)])
    await trio.sleep(35.0)
    assert [len(look.times) for look in looks] == [3, 0]
    assert grid[0].ports.duties["test"].looked_at == grid[0].ports.clock.now() - 5_000


async def test_an_applied_command_wakes_a_duty_and_its_pace_holds_it_back(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(1)
    prompt, slow = Looks(), Looks()
    began = trio.current_time()
    duties = [
        Duty(grid[0].ports, "prompt", prompt, NEVER, changes=(BumpGcEpoch,)),
        Duty(grid[0].ports, "slow", slow, NEVER, changes=(BumpGcEpoch,), pace_seconds=3.0),
    ]
    await nursery.start(run_duties, duties)
    await trio.sleep(1.0)
    await grid[0].ports.registry.propose(BumpGcEpoch(2))
    await trio.sleep(10.0)
    assert [round(time - began) for time in prompt.times + slow.times] == [1, 3]


async def test_what_fails_is_tried_again_and_logged_once_when_it_fails_for_long(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(1)
    look = Looks()
    look.error = Unavailable("no majority")
    duty = Duty(grid[0].ports, "test", look, NEVER)
    duty.wake()
    with capture_logs() as logs:
        await nursery.start(run_duties, [duty])
        await trio.sleep(limits.duty_trouble_seconds / 2)
        assert (len(look.times), logs, duty.work.trouble) == (3, [], "no majority")
        await trio.sleep(limits.duty_trouble_seconds)
        assert duty.work.failing_since == grid[0].ports.clock.now() - round(
            1000 * (trio.current_time() - look.times[0])
        )
        look.error = None
        await trio.sleep(limits.duty_again_seconds)
    assert [(line["event"], line["duty"]) for line in logs] == [("duty.failing", "test"), ("duty.recovered", "test")]
    assert (duty.work.trouble, duty.work.failing_since) == ("", 0)


MakeGrid = Callable[[int], Awaitable[Any]]  # of conftest


async def test_a_node_has_caught_up_once_it_has_applied_what_was_committed_before(
    make_grid: MakeGrid, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    grid.cluster.isolate(grid.ids[2])
    await grid[0].ports.registry.propose(BumpGcEpoch(2))
    done = trio.Event()

    async def wait() -> None:
        await caught_up(grid[2].ports)
        done.set()

    nursery.start_soon(wait)
    await trio.sleep(60.0)
    assert not done.is_set()
    grid.cluster.heal(grid.ids[2])
    with trio.fail_after(5.0):
        await done.wait()


async def test_a_duty_goes_on_if_the_registry_cannot_be_read_for_its_interval(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    def rest_seconds() -> float:
        raise Unavailable("too many open files")

    grid, look = await make_grid(1), Looks()
    await nursery.start(run_duties, [Duty(grid[0].ports, "test", look, rest_seconds)])
    await trio.sleep(2.5 * limits.duty_again_seconds)
    assert len(look.times) == 2


@pytest.mark.parametrize(("is_quiet", "times"), [(False, list(range(1, 21))), (True, [10, 20])])
async def test_an_aligned_duty_runs_at_multiples_of_its_rest_and_still_slows_down(autojump_clock, is_quiet, times):
    seen = []

    async def look():
        seen.append(round(trio.current_time(), 3))
        await trio.sleep(0.01)

    ports = SimpleNamespace(duties={}, is_quiet=lambda: is_quiet, clock=SimpleNamespace(now=lambda: 1))
    with trio.move_on_after(20.5):
        await Duty(ports, "aligned", look, 1.0, slows_down=True, is_aligned=True).run()
    assert seen == times
