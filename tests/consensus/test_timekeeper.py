"""A node counts the time from what was committed, and says so only to members that understand it."""

import trio

from mys3d.consensus.timekeeper import Timekeeper
from mys3d.model.cluster_time import Offset
from mys3d.registry import queries
from mys3d.registry.commands import UpdateMember
from mys3d.registry.levels import LEVEL
from mys3d.registry.memory import MemoryRows
from tests.jumping import DAY, YEAR
from tests.registry.conftest import Machine
from tests.world import FakeClock


def started(machine, error_ms):
    keeper = Timekeeper("n1", FakeClock(queries.now(machine.rows) + error_ms))
    keeper.observe(machine.rows)
    return keeper


async def test_the_first_time_of_a_cluster_is_believed(autojump_clock):
    keeper = Timekeeper("n1", clock := FakeClock())
    keeper.observe(MemoryRows())
    assert (keeper.for_proposal(MemoryRows()), keeper.expected()) == ((clock.now(), None), ())


async def test_an_entry_that_is_applied_late_loses_no_running_time(autojump_clock):
    machine = Machine().initialised()
    keeper = started(machine, YEAR)
    await trio.sleep(DAY / 1000)
    keeper.observe(machine.rows)
    assert keeper.read().counted == queries.now(machine.rows) + DAY


async def test_the_offset_is_proposed_once_all_other_members_know_it(autojump_clock):
    machine = Machine().initialised()
    machine.join("n2")
    machine.done(UpdateMember("n2", level=4))
    assert started(machine, YEAR).for_proposal(machine.rows)[1] is None
    machine.done(UpdateMember("n2", level=LEVEL))
    assert queries.member(machine.rows, "n1").level < LEVEL
    assert started(machine, YEAR).for_proposal(machine.rows)[1] == Offset(YEAR, 0)
