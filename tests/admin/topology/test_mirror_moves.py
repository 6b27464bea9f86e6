"""A plan names the step after which a node has its metadata on SSDs only."""

import pytest

from mys3d.admin.topology.disk_changes import _Change, _moves
from mys3d.admin.topology.mirror_moves import move_to_ssds
from mys3d.admin.topology.plans import Stored
from mys3d.admin.topology.survive import plan_survive
from mys3d.messages import Message
from mys3d.ports import Mirror, Mirrors
from tests.reports import directory, disk, reports, survive


def node_with(classes: str, mirrors: str):
    """Disks are numbered from 0, and `mirrors` has the numbers of those with one."""
    kinds = classes.split()
    usage = disk(*(directory(path=f"/d{n}", disk=f"d{n}", device=n, disk_class=kind) for n, kind in enumerate(kinds)))
    each = tuple(Mirror(f"/d{n}/mirror", (f"d{n}",), True, "", kinds[int(n)]) for n in mirrors)
    return reports(1, settings=survive(len(each) - 1), n1={"disk": usage, "mirrors": Mirrors(len(each), each)})


@pytest.mark.parametrize(
    ("classes", "mirrors", "said"),
    [
        ("hdd ssd", "0", ["tiering.only-mirror-moves"]),
        ("unknown hdd ssd", "0", ["tiering.only-mirror-moves"]),
        ("hdd hdd ssd ssd", "01", ["tiering.last-mirror-moves"]),
        ("hdd hdd ssd", "01", []),
        ("hdd ssd", "1", []),
        ("hdd hdd", "0", []),
    ],
)
def test_the_move_is_named_if_no_mirror_stays_off_the_ssds(classes: str, mirrors: str, said: list[str]) -> None:
    state = node_with(classes, mirrors)
    assert [each.id for each in move_to_ssds(state, state.node, state.answers[state.node].disk)] == said


@pytest.mark.parametrize(("number", "is_named"), [(0, True), (1, False)])
def test_the_removal_of_the_hard_disk_with_the_mirror_names_it_also_without_tiering(
    number: int, is_named: bool
) -> None:
    state = node_with("hdd hdd ssd", "0")
    change = _Change(
        Message("disks.removing", path=""), None, removed=state.answers[state.node].disk.directories[number]
    )
    assert bool(_moves(state, change)) == is_named


def test_a_lower_survive_names_the_mirror_that_may_go() -> None:
    plan = plan_survive(node_with("ssd hdd", "01"), Stored(), 0)
    assert "may give up its metadata on /d1/mirror" in str(plan.notes[-1])
