"""What is said of two machines and their witness."""

import pytest

from mys3d.admin.topology.members import stop_verdict
from mys3d.config.cluster_settings import ClusterSettings, WriteQuorum
from mys3d.health.disks import disk_states
from mys3d.health.problems import problems_of, troubles_of
from mys3d.health.reports import tolerance_of
from mys3d.health.tolerance import planned_tolerance
from mys3d.health.troubles import Trouble
from mys3d.model.problems import by_urgency
from tests.reports import FULL, machine, reports, witnessed

ALL = ClusterSettings(write_quorum=WriteQuorum.ALL)
HALF_FULL = machine(2, full=[2])  # it has room for one copy, and not for the two of a write on one machine


@pytest.mark.parametrize(
    ("state", "templates", "troubles"),
    [
        (reports(2), ["no-witness"], []),
        (witnessed(), [], []),
        (witnessed(n3={**FULL, "reconciling": True}), [], []),
        (witnessed(4), ["witness-unneeded"], []),
        (witnessed(down=[3]), ["node-down-witness"], [Trouble.AWAY]),
        (witnessed(4, down=[4]), ["node-down-spare-witness"], [Trouble.AWAY]),
        (witnessed(down=[2]), ["writes-need-both", "node-down-lost"], [Trouble.FEW_TAKERS]),
        (witnessed(down=[2], settings=ALL), ["no-write-quorum", "node-down-lost"], [Trouble.FEW_TAKERS]),
        (witnessed(down=[2], n1=FULL), ["no-write-quorum", "node-down-lost", "disk-full-of-few"], [Trouble.FEW_TAKERS]),
        (witnessed(alone=True, n2=FULL), ["no-write-quorum", "disk-full-of-few"], [Trouble.FEW_TAKERS]),
        (witnessed(alone=True, down=[2]), ["node-down-lost"], [Trouble.AWAY]),
        (
            witnessed(alone=True, down=[2], n1=HALF_FULL),
            ["no-write-quorum", "node-down-lost", "disk-full-of-few"],
            [Trouble.FEW_TAKERS],
        ),
        (witnessed(alone=True, at=3, cuts=[(2, 3)]), ["no-write-quorum", "link-down"], [Trouble.FEW_TAKERS]),
        (witnessed(at=3, cuts=[(2, 3)]), ["no-write-quorum", "link-down"], [Trouble.FEW_TAKERS]),
        (witnessed(alone=True, cuts=[(1, 2)]), ["link-down"], [Trouble.CUT]),
        (
            witnessed(alone=True, down=[2], single=3),
            ["node-down-lost", "single-copies"],
            [Trouble.AWAY, Trouble.SINGLE_COPIES],
        ),
        (witnessed(alone=True, single=3), ["single-copies-coming"], [Trouble.SINGLE_COPIES]),
    ],
)
def test_each_state_has_its_problems(state, templates, troubles):
    problems = problems_of(state, 0)
    assert [problem.template for problem in by_urgency(problems)] == templates
    assert list(troubles_of(state, problems)) == troubles


@pytest.mark.parametrize("alone", [False, True])
def test_a_witness_gives_what_its_plan_said(alone):
    found, planned = (
        tolerance_of(witnessed(alone=alone)),
        planned_tolerance([1, 1], 0, has_witness=True, writes_alone=alone),
    )
    assert (found.nodes, found.disks, found.nodes_for_reads) == (planned.nodes, planned.disks, 1) == (alone, 0, 1)


def test_a_machine_is_not_counted_on_to_write_alone_without_room_on_two_disks():
    states = [witnessed(alone=True, n2=fields) for fields in (HALF_FULL, machine(3, full=[2]))]
    assert [(tolerance_of(each).nodes, tolerance_of(each).nodes_for_reads) for each in states] == [(0, 1), (1, 1)]
    assert troubles_of(states[0], problems_of(states[0], 0)) == ()


def test_nothing_may_be_lost_while_writes_are_on_one_machine():
    found = tolerance_of(witnessed(alone=True, single=1))
    assert (found.nodes, found.nodes_for_reads, found.nodes_without_loss, found.disks_without_loss) == (0, 0, 0, 0)


@pytest.mark.parametrize(
    ("state", "name", "reasons"),
    [
        (witnessed(), "n3", []),
        (witnessed(), "n1", [Trouble.WRITES_PAUSE]),
        (witnessed(alone=True, settings=ALL), "n1", [Trouble.WRITES_PAUSE]),
        (witnessed(alone=True), "n1", []),
        (witnessed(alone=True, n2=FULL), "n1", [Trouble.SPACE_NEEDED]),
        (witnessed(alone=True, n2=FULL), "n2", []),
        (witnessed(alone=True, n2=HALF_FULL), "n1", [Trouble.SPACE_NEEDED]),
        (witnessed(alone=True, n2=HALF_FULL), "n2", []),
        (witnessed(alone=True, n2={"blobs_missing": 1}), "n1", [Trouble.OTHERS_LACK]),
        (witnessed(alone=True, down=[3]), "n2", [Trouble.VOTE_NEEDED]),
        (witnessed(down=[3]), "n2", [Trouble.VOTE_NEEDED, Trouble.SPACE_NEEDED]),
        (witnessed(alone=True, down=[2]), "n3", [Trouble.VOTE_NEEDED]),
        (witnessed(alone=True, single=1), "n1", [Trouble.SINGLE_COPIES, Trouble.OTHERS_LACK]),
        (witnessed(alone=True, single=1), "n2", [Trouble.SINGLE_COPIES]),
        (witnessed(alone=True, single=1), "n3", [Trouble.SINGLE_COPIES]),
    ],
)
def test_a_member_may_be_stopped_only_if_the_rest_holds_everything_and_serves(state, name, reasons):
    verdict = stop_verdict(state, name)
    assert (verdict.is_safe, list(verdict.reasons)) == (not reasons, reasons)


def test_the_disk_of_a_witness_needs_no_room_for_blobs():
    (disk,) = disk_states(witnessed(n3=FULL), "n3")
    assert (disk.state, disk.holds_blobs, str(disk.next_step)) == ("ok", False, "")
