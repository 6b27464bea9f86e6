"""Whether the disks of a node protect it as the setting says."""

from dataclasses import replace

import pytest
from msgspec import structs

from mys3d import limits
from mys3d.health.problems import problems_of, troubles_of
from mys3d.health.troubles import Trouble
from mys3d.ports import DiskCopies, Mirror, Mirrors
from tests.reports import directory, disk, machine, one, reports, survive, two

SHARED = {"disk": disk(directory(path="/a", disk="d1"), directory(path="/b", disk="d1"))}
FILLING = {"mirrors": Mirrors(2, (Mirror("/d1", ("d1",), True), Mirror("/d2/blobs/mirror", ("d2",), False)))}
STARTED = {"up_seconds": 1}
LATER = {"up_seconds": int(limits.disk_check_quiet_seconds)}
RECHECKING = {"copies": DiskCopies(2, 1, is_checking=True, is_rechecking=True)}


def holding(count, percent):
    """A machine without copies whose disks are so full."""
    fields, held_bytes = machine(count), percent * 10**10
    used = {"held_bytes": held_bytes, "free_bytes": 10**12 - held_bytes, "room_bytes": 10**12 - held_bytes}
    return fields | {"disk": disk(*(replace(each, **used) for each in fields["disk"].directories))}


def found(state):
    problems = [each for each in problems_of(state, 0) if each.kind != "no-witness"]
    return [each.template for each in problems], list(troubles_of(state, problems))


@pytest.mark.parametrize(
    ("state", "templates", "troubles"),
    [
        (one(0, machine(1)), [], []),
        (one(2, machine(4, 3)), [], []),
        (one(0, machine(4)), ["unprotected"], []),
        (one(0, machine(1) | SHARED), ["one-disk"], []),
        (two(0, machine(4)), [], []),
        (two(1, machine(1)), [], []),
        (reports(3, settings=survive(2), n1=machine(4), n2=machine(1)), [], []),
        (one(2, machine(2, 2)), ["too-few-disks"], [Trouble.FEW_DISKS]),
        (one(1, machine(1) | SHARED), ["too-few-disks"], [Trouble.FEW_DISKS]),
        (two(2, machine(1)), ["too-few-disks", "too-few-disks-elsewhere"], [Trouble.FEW_DISKS]),
        (one(1, machine(2, 1, 2, blobs_lacking=3)), ["disk-copies-coming"], [Trouble.MISSING]),
        (
            one(1, machine(2, 1, 2, blobs_lacking=3, obstacle="no room", is_stuck=True)),
            ["disk-copies-blocked"],
            [Trouble.MISSING],
        ),
        (one(1, machine(2, 1, 2, blobs_lacking=3, obstacle="few disks")), ["disk-copies-coming"], [Trouble.MISSING]),
        (one(2, machine(4, 2, 3) | STARTED), ["disks-unchecked"], [Trouble.CHECKING]),
        (one(1, machine(2, 1, 2, is_checking=True) | STARTED), ["disks-unchecked"], [Trouble.CHECKING]),
        (one(1, machine(2, 2, is_checking=True) | STARTED), [], []),
        (one(1, machine(2, 2) | RECHECKING | STARTED), [], []),
        (one(1, machine(2, 2) | RECHECKING | LATER), ["disks-unchecked"], [Trouble.CHECKING]),
        (one(2, machine(4, 2, 3) | RECHECKING | STARTED), ["disks-unchecked"], [Trouble.CHECKING]),
        (one(1, machine(3, 2, bytes_moving=5)), [], []),
        (one(1, machine(3, 2, bytes_moving=5, obstacle="no room", is_stuck=True)), ["disk-moves-blocked"], []),
        (one(1, machine(2, 2, full=[2])), ["no-room-for-copies", "disk-full-of-few"], [Trouble.FEW_TAKERS]),
        (one(1, machine(2, 2) | FILLING), ["mirrors-coming"], [Trouble.MISSING]),
        (one(1, machine(2, 2, 1)), ["mirrors-blocked"], [Trouble.MISSING]),
    ],
)
def test_protection_below_the_setting_degrades_and_advice_does_not(state, templates, troubles):
    assert found(state) == (templates, troubles)


@pytest.mark.parametrize(
    ("state", "commands"),
    [
        (one(0, holding(2, 10)), ["mys3d survive 1"]),
        (one(0, holding(4, 10)), ["mys3d survive 2"]),
        (one(0, holding(4, 40)), ["mys3d survive 1"]),
        (one(0, holding(4, 60)), ["mys3d disk add PATH", "mys3d survive 1"]),
        (one(2, machine(2, 2)), ["mys3d disk add PATH", "mys3d survive 1"]),
        (one(2, machine(1)), ["mys3d disk add PATH", "mys3d survive 0"]),
    ],
)
def test_the_suggested_setting_fits_the_disks_and_their_room(state, commands):
    (problem,) = problems_of(state, 0)
    assert list(problem.commands) == commands


def test_a_second_machine_is_not_held_to_the_copies_of_a_single_one_while_it_is_filled():
    state = reports(2, settings=survive(2), n1=machine(4, 3), n2=machine(2, 2))
    growing = structs.replace(reports(1).layout, target=state.layout.base)
    assert found(replace(state, layout=growing)) == ([], [])
