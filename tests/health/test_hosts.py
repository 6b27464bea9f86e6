"""Which warnings follow from what is below the directories of a node."""

from pathlib import Path

import pytest

from mys3d.config.values import read_acknowledged
from mys3d.disks.backing import Backing
from mys3d.health.hosts import HostDirectory, acknowledged_at, backup_problems, host_problems

TARGET = Backing(sas_targets=frozenset({Path("/sys/target0:0:1")}))
SYSTEM = Backing("/mnt/b/blobs", is_bind_mount=True, is_on_system_disk=True)


def blobs(path: str, backing: Backing, disk: str = "", **fields) -> HostDirectory:
    return HostDirectory(Path(path), backing, disk=disk, holds_blobs=True, **fields)


def kinds(*directories: HostDirectory) -> list[str]:
    return [each.kind for each in host_problems("n1", directories)]


def test_directories_with_one_fault_are_one_warning_that_names_the_outermost() -> None:
    first, second = Backing(unflushed_drives=("sdb",)), Backing(unflushed_drives=("sdc",))
    directories = [blobs("/a/blobs", first), blobs("/b/blobs", second), blobs("/c", Backing())]
    (problem,) = host_problems("n1", [*directories, HostDirectory(Path("/a"), first)])
    assert (problem.kind, problem.severity) == ("syncs-unsafe", "warning")
    assert problem.text.endswith("(sdb, sdc) below these directories of n1: /a, /b/blobs.")


@pytest.mark.parametrize(
    "backing", [Backing(unflushed_drives=("sdb",)), Backing(is_mergerfs=True), Backing(lacks_barriers=True)]
)
@pytest.mark.parametrize("problems_of", [host_problems, backup_problems])
def test_the_setting_that_a_warning_suggests_ends_it_only_for_that_path(backing: Backing, problems_of) -> None:
    (problem,) = problems_of("n1", [blobs("/a/blobs", backing)])
    entry = next(word for word in problem.remedy.split() if word.startswith("PATH="))
    declared = read_acknowledged(entry.replace("PATH", "/a"), False)
    both = [blobs(path, backing, acknowledged=acknowledged_at(declared, Path(path))) for path in ("/a/blobs", "/ab")]
    assert [each.values["paths"] for each in problems_of("n1", both)] == ["/ab"]


def test_acknowledging_one_kind_leaves_the_others() -> None:
    directory = blobs("/a", Backing(is_mergerfs=True), acknowledged=frozenset({"backup-unsafe", "disk-unmounted"}))
    assert kinds(directory) == ["syncs-unsafe"]


@pytest.mark.parametrize("text", ["/a=disk-offline", "/a", "/a=syncs-unsafe,/a=backup-unsafe"])
def test_only_warnings_about_the_host_can_be_acknowledged(text: str) -> None:
    with pytest.raises(ValueError, match=r"acknowledged|no path"):
        read_acknowledged(text, False)


@pytest.mark.parametrize(
    ("disks", "warns"),
    [
        (("sdb", "sdc"), True),
        (("drive-a+sdb", "sdc"), True),
        (("drive-a+sdb", "drive-a+sdc"), False),
        (("drive-a+sdb", "drive-b+sdc"), False),
        (("sdb+sdc", "sdb+sdc"), False),
        (("sdb", ""), False),
    ],
)
def test_units_of_one_target_warn_while_they_pass_for_separate_drives(disks: tuple[str, str], warns: bool) -> None:
    assert kinds(blobs("/a", TARGET, disks[0]), blobs("/b", TARGET, disks[1])) == ["drive-shared"] * warns


def test_blobs_on_the_system_disk_are_doubted_only_beside_disks_of_their_own() -> None:
    own, acknowledged = blobs("/a", Backing("/blobs")), frozenset({"disk-unmounted"})
    assert kinds(own, blobs("/b", SYSTEM)) == ["disk-unmounted"]
    assert kinds(own, blobs("/b", SYSTEM, acknowledged=acknowledged)) == []
    assert kinds(own, HostDirectory(Path("/b"), SYSTEM)) == []
    assert kinds(blobs("/a", Backing(is_on_system_disk=True)), blobs("/b", SYSTEM)) == []


def test_only_blobs_on_mergerfs_get_the_command_that_moves_them() -> None:
    pool = Backing(is_mergerfs=True)
    data = HostDirectory(Path("/pool/s3"), pool)
    (problem,) = host_problems("n1", [blobs("/pool/s3/blobs", pool), data])
    assert problem.commands == ("mys3d disk replace /pool/s3 NEW --data /pool/s3",)
    assert [each.commands for each in (*host_problems("n1", [data]), *backup_problems("n1", [data]))] == [(), ()]
