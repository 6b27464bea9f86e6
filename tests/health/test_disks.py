"""The state of each disk, and its next step."""

from dataclasses import replace

import pytest

from mys3d.health.disks import disk_states
from mys3d.health.problems import problems_of
from mys3d.ports import Mirror, Mirrors
from tests.reports import FULL, directory, disk, machine, one, reports, survive

SSD = Mirror("/ssd", ("ssd",), False, "EIO")
SPARE = Mirror("/d1/blobs/mirror", ("d1",), True)


@pytest.mark.parametrize(("count", "commands"), [(1, ()), (2, ()), (3, ("mys3d token", "mys3d join -"))])
def test_another_node_is_suggested_for_a_full_disk_only_where_it_would_take_copies_off_it(count, commands):
    (problem,) = [each for each in problems_of(reports(count, n1=FULL), 0) if each.kind == "disk-full"]
    assert problem.commands == ("mys3d reclaim", *commands)


def test_each_disk_has_its_state_its_metadata_and_the_remedy_of_its_problem():
    state = reports(1, settings=survive(1), n1=machine(4, 2, 3, out=[1], full=[4]))
    disks = disk_states(state, "n1")
    assert [(each.path, each.state, each.metadata, str(each.reason)) for each in disks] == [
        ("/d1/blobs", "offline", "failed", "EIO"),
        ("/d2/blobs", "ok", "current", ""),
        ("/d3/blobs", "ok", "current", ""),
        ("/d4/blobs", "full", "none", ""),
    ]
    remedies = {each.subject: each.remedy for each in problems_of(state, 0)}
    assert [str(each.next_step) for each in disks] == [remedies["n1:/d1/blobs"], "", "", remedies["n1:/d4/blobs"]]


@pytest.mark.parametrize("path", ["/d1", "/ssd"])
def test_a_data_directory_on_a_disk_without_blobs_is_listed_too(path):
    state = reports(1, n1=machine(1) | {"mirrors": Mirrors(1, (Mirror(path, ("ssd",), True),))})
    listed = {each.path: (each.metadata, each.holds_blobs) for each in disk_states(state, "n1")}
    assert listed == {path: ("current", False), "/d1/blobs": ("none", True)}


def test_a_node_that_is_down_has_no_disks():
    assert disk_states(reports(3, down=[3]), "n3") == ()


@pytest.mark.parametrize(
    ("state", "template", "commands"),
    [
        (one(1, machine(3, 2, 3, out=[3])), "disk-offline", ["replace /d3/blobs", "remove /d3/blobs"]),
        (one(0, machine(3, out=[3])), "disk-offline-only-copy", ["replace /d3/blobs", "remove /d3/blobs"]),
        (one(1, machine(2, 2, out=[1])), "disk-offline-needed", ["replace /d1/blobs"]),
        (one(0, machine(1) | {"mirrors": Mirrors(1, (SSD, SPARE))}), "disk-offline", ["replace /ssd", "remove /ssd"]),
        (one(0, machine(1) | {"mirrors": Mirrors(1, (replace(SSD, path="/d1", disks=("d1",)),))}), "mirror-failed", []),
        (
            reports(3, n2=machine(2, out=[2])),
            "disk-offline-elsewhere",
            ["replace /d2/blobs --data /d1", "remove /d2/blobs --data /d1"],
        ),
    ],
)
def test_a_disk_that_is_out_degrades_the_cluster_and_is_removed_only_if_enough_remain(state, template, commands):
    (problem,) = problems_of(state, 0)
    assert (problem.template, problem.severity) == (template, "degraded")
    assert problem.commands == tuple(f"mys3d disk {each}" for each in commands)


def test_a_disk_that_is_being_emptied_is_not_full():
    leaving = directory(path="/e", device=2, is_writable=False, is_leaving=True)
    state = reports(3, n1={"disk": disk(directory(), leaving)})
    assert (problems_of(state, 0), disk_states(state, "n1")[1].state) == ([], "leaving")
