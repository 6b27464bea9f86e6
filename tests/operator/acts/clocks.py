"""Boots with wrong clocks, clocks that step, their correction, and days on which the machines are switched off."""

from typing import Final

from tests.operator.acts import FOLLOW_UP, act, is_calm
from tests.operator.inspection import count_periods, series_of
from tests.operator.judge import DAY
from tests.operator.world import World

ERRORS_SECONDS: Final = (-400 * DAY, -400 * DAY, -20 * DAY, -3 * DAY, 30 * DAY, 1100 * DAY, 1100 * DAY)


def let_jobs_run(world: World) -> None:
    """Snapshot schedules and lifecycle rules look once a minute, and backup schedules every few seconds."""
    has_slow_jobs = world.snapshots or world.done["expire old objects"]
    world.site.wait(66 if has_slow_jobs else 20 if world.schedule else 4)


def boot_with_errors(world: World, error_seconds: int) -> None:
    """All machines come back with the same wrong date, or only some of them."""
    world.halt()
    _make_wrong(world, error_seconds)
    world.boot()


def _make_wrong(world: World, error_seconds: int, *, are_all: bool = False) -> None:
    count = world.dice.choice([len(world.machines), world.dice.randint(1, len(world.machines))])
    for machine in world.machines if are_all else world.dice.sample(world.machines, count):
        machine.error_seconds = error_seconds
        world.site.note(f"# the clock of {machine.name} is wrong by {error_seconds // DAY:+d} days")
    for shelf in world.shelves:
        shelf.is_doubtful = True
    world.is_time_confirmed = False


def _set_running_clocks(world: World) -> None:
    for machine in world.machines:
        world.site.note(f"{machine.name}$ date --set '{machine.error_seconds:+d} seconds from the true time'")
        world.site.set_clock(machine)
    world.site.wait(3)


@act("clocks", 3, when=is_calm)
def boot_with_a_wrong_clock(world: World) -> None:
    boot_with_errors(world, world.dice.choice(ERRORS_SECONDS))
    let_jobs_run(world)


@act("clocks", 2 * FOLLOW_UP, 99, lambda world: not world.has_right_clocks)
def correct_the_clocks(world: World) -> None:
    wrong = [machine for machine in world.machines if machine.error_seconds or not machine.node.is_running]
    world.halt(*wrong)
    for machine in wrong:
        machine.error_seconds = 0
    world.boot(*wrong)
    world.site.wait(12 if world.schedule else 2)


@act("clocks", 1.5, 99, lambda world: is_calm(world) and not world.is_time_confirmed)
def confirm_the_time(world: World) -> None:
    world.is_time_confirmed = True  # a release without the command has nothing to confirm
    world.ask("clock", "confirm", "--yes")
    world.site.wait(4)


# The other store would refuse the requests of a cluster for which days have passed, because its own clock stays.
@act("clocks", when=lambda world: is_calm(world) and not world.outside)
def switch_off_for_days(world: World) -> None:
    world.halt()
    _let_pass(world, world.dice.choice([1, 3, 8]) * DAY)
    world.boot()
    if world.dice.random() < 0.5:
        confirm_the_time(world)
    let_jobs_run(world)


def _let_pass(world: World, seconds: int) -> None:
    """At least a day, while the machines are off."""
    world.site.note(f"# {seconds / DAY:.3g} days pass")
    world.site.skipped_seconds += seconds
    world.is_time_confirmed = False
    if world.snapshots:
        count_periods(world, world.snapshots)
    if world.schedule:
        series_of(world, world.schedule[0], world.cluster).runs_count += 1


@act("clock steps", 2, 3, lambda world: all(machine.node.is_running for machine in world.machines))
def step_a_running_clock(world: World) -> None:
    """Also one that is wrong already."""
    _make_wrong(world, world.dice.choice(ERRORS_SECONDS))
    _set_running_clocks(world)
    let_jobs_run(world)


def _may_set_right(world: World) -> bool:
    return not world.has_right_clocks and all(machine.node.is_running for machine in world.machines)


@act("clock steps", 2 * FOLLOW_UP, 99, _may_set_right)
def set_the_running_clocks_right(world: World) -> None:
    for machine in world.machines:
        machine.error_seconds = 0
    _set_running_clocks(world)


@act("clock steps", 4, when=lambda world: is_calm(world) and not world.outside)
def lose_power_without_a_clock_battery(world: World) -> None:
    """The clocks go on from the power cut, or from an old date. Clients write before a time service sets them.

    A node that was idle before the cut has recorded nothing, so its idle hours can pass while it is off.
    """
    world.site.halt(world.machines, is_power_cut=True)
    idle_seconds, off_seconds = world.dice.choice([0, 5 * 3600]), world.dice.choice([1, 3, 8]) * DAY
    _let_pass(world, idle_seconds + off_seconds)
    _make_wrong(world, -world.dice.choice([off_seconds, off_seconds, off_seconds, 400 * DAY]), are_all=True)
    world.boot()
    world.use()
    if world.retention_seconds:
        world.write_locked()
    if _may_set_right(world):
        set_the_running_clocks_right(world)
        confirm_the_time(world)  # as the kernel does once it is synchronised
