"""What the disks of a node protect it from."""

from dataclasses import replace

import msgspec
import pytest

from mys3d.health.reports import tolerance_of
from mys3d.health.tolerance import planned_tolerance
from mys3d.health.troubles import Trouble
from mys3d.model.members import Addresses
from mys3d.placement.copies import copies_per_node, mirrors_per_node
from mys3d.ports import Mirror, Mirrors
from tests.reports import directory, disk, machine, reports, survive

ONE_DISK = disk(directory(path="/a", disk="d1"), directory(path="/b", disk="d1"))
BESIDE = Mirrors(2, (Mirror("/a", ("d1",), True), Mirror("/b", ("d1",), True)))
FILLING = Mirrors(2, (Mirror("/a", ("d1",), True), Mirror("/b", ("d2",), False)))


@pytest.mark.parametrize(
    ("count", "fields", "serving", "keeping"),
    [
        (2, machine(4, 3), 2, 2),
        (0, machine(4), 0, 0),
        (2, machine(4, 2, 3), 1, 1),
        (2, machine(4, 3, 2), 1, 1),
        (2, machine(3, 3, out=[1]), 1, 1),
        (1, machine(4, 3), 1, 1),  # the setting was lowered, and the node would stop after two
        (1, machine(2, 2) | {"disk": ONE_DISK}, 0, 0),
        (1, machine(2, 2) | {"mirrors": BESIDE}, 0, 0),
        (1, machine(2, 2) | {"mirrors": FILLING}, 0, 0),
        (1, machine(2, 2) | {"mirrors": Mirrors()}, 0, 0),
        (1, machine(4, 2, full=[4]), 1, 1),
        (1, machine(3, 2, full=[3]), 0, 1),
        (1, machine(2, 2, full=[2]), 0, 1),
    ],
)
def test_one_machine_counts_what_is_on_different_disks_now(count, fields, serving, keeping):
    found = tolerance_of(reports(1, settings=survive(count), n1=fields))
    assert (found.disks, found.disks_without_loss, found.nodes) == (serving, keeping, 0)


def test_writes_fail_when_too_few_disks_have_room_but_not_when_too_few_are_left():
    assert reports(1, settings=survive(1), n1=machine(2, 2, full=[2])).standstill is Trouble.FEW_TAKERS
    assert reports(1, settings=survive(1), n1=machine(2, 2, out=[2])).standstill is None


@pytest.mark.parametrize("count", [0, 1, 2])
@pytest.mark.parametrize("disks", [[1], [2], [4], [1, 1], [4, 1], [4, 4], [4, 2, 1]])
def test_a_cluster_that_is_well_survives_what_its_plan_said(disks, count):
    copies, mirrors = copies_per_node(len(disks), count), mirrors_per_node(len(disks), count)
    fields = {f"n{n}": machine(each, min(each, copies), min(each, mirrors)) for n, each in enumerate(disks, 1)}
    state = reports("abc"[: len(disks)], settings=survive(count), **fields)
    assert tolerance_of(state) == planned_tolerance(disks, count)


def test_nodes_at_one_address_that_share_a_disk_fail_with_it():
    state = reports(3)
    local = tuple(msgspec.structs.replace(each, addresses=Addresses("", "", "h:1")) for each in state.members)
    found = tolerance_of(replace(state, members=local))
    assert (found.nodes, found.disks, found.disks_without_loss, found.failures_without_loss) == (1, 0, 0, 0)
