"""What is promised of disks that may share a drive."""

from dataclasses import replace

import pytest

from mys3d.admin.monitoring.status import sentence_of
from mys3d.admin.topology.plans import Stored, plan_of, setup_of
from mys3d.duties.erasure.planner import places_of_node
from mys3d.health.drives import drive_problems
from mys3d.health.problems import problems_of, troubles_of
from mys3d.health.reports import tolerance_of
from mys3d.ports import Mirror, Mirrors
from mys3d.registry import faults
from tests.reports import directory, disk, machine, one


def protected_on(names):
    fields = machine(2, 2)
    directories = (replace(each, disk=name) for each, name in zip(fields["disk"].directories, names, strict=True))
    mirrors = (replace(each, disks=(name,)) for each, name in zip(fields["mirrors"].each, names, strict=True))
    return one(1, fields | {"disk": disk(*directories), "mirrors": Mirrors(2, tuple(mirrors))})


@pytest.mark.parametrize(
    ("names", "kind", "paths"),
    [
        (("sda", "fuse.mergerfs-0:45"), "drives-unknown", "/d2/blobs"),
        (("sda", "drive-a+fuse.mergerfs-0:45"), "drives-unknown", "/d1/blobs"),
        (("nfs4-0:50", "1:4"), "drives-unknown", "/d1/blobs, /d2/blobs"),
        (("nvme0n1", "nvme0n2+sda"), "drive-shared", "/d1/blobs, /d2/blobs"),
    ],
)
def test_doubtful_drives_are_a_warning_and_no_loss_is_promised(names, kind, paths):
    state = protected_on(names)
    (problem,) = problems_of(state, 0)
    assert (problem.kind, problem.values["paths"], troubles_of(state, [problem])) == (kind, paths, ())
    tolerance, setup = tolerance_of(state), setup_of(state)
    assert (tolerance.disks, tolerance.disks_without_loss, tolerance.failures_without_loss) == (0, 0, 0)
    assert str(sentence_of(state, tolerance)).startswith("may not survive the loss of a disk")
    assert "assume separate drives" in str(plan_of("", setup, setup, Stored(), 0, ()).notes[0])


@pytest.mark.parametrize(
    "names",
    [
        ("nvme0n1+nvme0n2", "nvme1n1"),
        ("drive-a+sda", "drive-nas+nfs4-0:50"),
        ("sda", "drive-b+sdb"),
        ("drive-a+nvme0n1", "drive-b+nvme0n2"),
        ("tmpfs-0:50", "tmpfs-0:51"),
    ],
)
def test_known_and_declared_drives_protect_each_other(names):
    state = protected_on(names)
    assert (problems_of(state, 0), str(sentence_of(state, tolerance_of(state)))) == ([], "can lose 1 disk")


def test_unknown_drives_matter_only_where_one_disk_protects_another():
    usage, home = disk(directory(path="/b", disk="nfs4-0:50")), Mirror("/a", ("overlay-0:40",), True)
    assert drive_problems("n1", usage, Mirrors(1, (home,))) == []
    (problem,) = drive_problems("n1", usage, Mirrors(2, (home, Mirror("/b/mirror", ("nfs4-0:50",), True))))
    assert problem.values["paths"] == "/b, /a"


def test_a_drive_with_many_namespaces_has_a_name_that_a_coding_plan_accepts():
    name = "+".join(f"nvme0n{number}" for number in range(1, 129))
    (place,) = places_of_node("n1", disk(directory(disk=name, id="a" * 32)))
    assert faults.names(place.disk) == ""
