"""The warnings of a whole node about a stand-in for its host. tests/campaigns/test_hosts.py has real ones."""

from collections import Counter
from pathlib import Path

import pytest
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.admin.topology.greeting import greeting
from mys3d.blobs import vetting
from mys3d.config.cluster_settings import DiskTiering, ErasureCoding
from mys3d.disks import devices
from mys3d.disks.backing import Backing, backing_of
from mys3d.disks.local import Host
from mys3d.node.mirror_lists import finding
from mys3d.node.offline.doctor import advice_on_host
from mys3d.node.ownership import stamps
from mys3d.registry import queries
from tests.node.box import Box, until

SETTINGS = {"survive": 1, "erasure_coding": ErasureCoding.OFF}
USB = Backing("/", unflushed_drives=("sdb",))
TARGET = Backing("/", sas_targets=frozenset({Path("/sys/target0:0:1")}))


@pytest.fixture
def below(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Backing]:
    """By disk, such as d1, what is below it, with the inner path of its root."""
    backings: dict[str, Backing] = {}

    def backing_of(_: Host, real: Path) -> Backing:
        disk, *inner = real.relative_to(tmp_path).parts
        backing = backings.get(disk, Backing("/"))
        return backing._replace(inner_path=str(Path(backing.inner_path, *inner)))

    monkeypatch.setattr(Host, "backing_of", backing_of)
    monkeypatch.setattr(vetting, "_doubts_of_disk", lambda *_: [])
    return backings


def kinds(node) -> list[str]:
    return [each.kind for each in node.ports.warnings.all()]


async def healthy_status(node):
    for _ in range(30):
        await until(lambda: node.ports.copies.least_count == 2 and len(node.files.current) == 2)
        if (status := await node._admin_services().answer(calls.Status())).health == "healthy":
            return status
        await until(lambda: not node.missing.reconciling)
    raise AssertionError(status.problems)


async def test_dropped_syncs_are_a_warning_everywhere_until_their_cause_ends(make_box, below) -> None:
    box, below["d2"] = make_box(2), USB
    async with box.running(cluster=SETTINGS) as node:
        ask, status = node._admin_services().answer, await healthy_status(node)
        (problem,) = status.problems
        assert problem.values["paths"] == str(box.disks[1] / "blobs")
        assert str(status.sentence) == "can lose 1 disk; a power cut can lose acknowledged writes"
        diagnosis, plan = await ask(calls.Examine()), await ask(calls.Survive(1))
        assert (diagnosis.sentences, str(diagnosis.warnings[0])) == ((), problem.paragraph)
        assert str(plan.notes[-1]) == f"{problem.text} {problem.risk}"
        assert greeting(node.ports)[-1] == f"WARNING: {problem.paragraph}"
        await box.put("key", b"written")
        del below["d2"]
        node.host_checks.duty.wake()
        await until(lambda: kinds(node) == [])
    below["d2"] = USB
    assert advice_on_host(box.config) == [problem.paragraph]
    async with box.running(acknowledged=((box.disks[1], ("syncs-unsafe",)),)) as node:
        assert kinds(node) == []


async def test_two_actuators_keep_their_copies_and_no_loss_of_a_disk_is_promised(make_box, below) -> None:
    box, below["d1"], below["d2"] = make_box(2), TARGET, TARGET
    async with box.running(cluster=SETTINGS) as node:
        status = await healthy_status(node)
        await box.put("key", bytes(20_000))
        assert [each.blobs_count for each in node.blobs.usage().directories] == [1, 1]
        assert (kinds(node), status.tolerance.disks, status.tolerance.disks_without_loss) == (["drive-shared"], 0, 0)
        assert str(status.sentence).startswith("may not survive the loss of a disk")
        assert "surviv" not in greeting(node.ports)[0]


async def test_a_plan_warns_of_the_disk_that_it_adds_and_not_of_the_one_that_it_replaces(make_box, below) -> None:
    box, below["d2"], below["d3"] = make_box(2), USB, Backing("/", is_mergerfs=True)
    new = box.root / "d3"
    new.mkdir()
    async with box.running(cluster=SETTINGS) as node:
        await healthy_status(node)
        plan = await node._admin_services().answer(calls.ReplaceDisk(str(box.disks[1]), str(new)))
        assert [each.values["text"].id for each in plan.notes if each.id == "hosts.warning"] == ["hosts.mergerfs"]
        assert [each.template for each in node.ports.warnings.all()] == ["usb-unflushed"]
        await node._admin_services().answer(calls.AddDisks((str(new),), dry_run=False))
        await until(lambda: len(kinds(node)) == 2)


async def test_a_lost_disk_is_remembered_until_it_is_acknowledged_once(make_box, below) -> None:
    box = make_box(1)
    async with box.running() as node:
        assert kinds(node) == []
    below["d1"] = Backing("/mnt/disk1", is_bind_mount=True)
    for _ in range(2):
        async with box.running() as node:
            assert [each.subject for each in node.ports.warnings.all()] == [f"n1:{box.disks[0]}"]
    assert "is probably not mounted" in advice_on_host(box.config)[0]
    for acknowledged in (((box.disks[0], ("disk-unmounted",)),), ()):
        async with box.running(acknowledged=acknowledged) as node:
            assert kinds(node) == []


async def test_a_node_without_warnings_leaves_its_host_alone(make_box, below, monkeypatch: pytest.MonkeyPatch) -> None:
    box, asked = make_box(1), Counter[str]()
    async with box.running() as node:
        monkeypatch.setattr(Host, "backing_of", lambda *_: asked.update(["backing"]))
        monkeypatch.setattr("mys3d.node.host_checks.schedules", None)
        await node.host_checks.check()
        assert not asked


@pytest.fixture
def with_card(make_box, monkeypatch: pytest.MonkeyPatch) -> Box:
    """A hard disk and an SD card."""
    box = make_box(2)
    monkeypatch.setattr(devices, "disk_of", lambda path: "mmcblk0" if path.is_relative_to(box.disks[1]) else "sda")
    monkeypatch.setattr(devices, "is_rotational", lambda path: not path.is_relative_to(box.disks[1]))
    return box


def classes(node) -> list[str]:
    return [each.disk_class for each in node.blobs.usage().directories]


async def test_a_card_does_not_turn_tiering_on_and_is_no_ssd_once_it_is_on(with_card: Box) -> None:
    async with with_card.running(cluster=SETTINGS) as node:
        assert (classes(node), queries.settings(node.ports.registry.view()).is_tiered) == (["hdd", ""], False)
        await node._admin_services().answer(calls.SetTiering(DiskTiering.ON, dry_run=False))
    async with with_card.running() as node:
        assert (classes(node), kinds(node)) == (["hdd", ""], [])


async def test_a_card_that_tiering_used_before_an_upgrade_stays_an_ssd_with_a_warning(with_card: Box) -> None:
    declared = ((with_card.disks[1], "ssd"),)
    async with with_card.running(cluster=SETTINGS, disk_classes=declared) as node:
        assert queries.settings(node.ports.registry.view()).is_tiered
    for path in with_card.root.rglob(stamps.HISTORY_NAME):  # as release 0.13 leaves it
        path.write_bytes(finding.packed(replace(stamps.read_history(path.parent), keeps_unverified_ssds=None)))
    for disk_classes, warnings in (((), ["disk-class-unknown"]), (declared, [])):
        async with with_card.running(disk_classes=disk_classes) as node:
            assert (classes(node), kinds(node)) == (["hdd", "ssd"], warnings)


async def test_a_node_runs_in_a_bind_mount_whose_source_is_not_named_in_utf_8(make_box, tmp_path, monkeypatch) -> None:
    box, table = make_box(1), tmp_path / "mountinfo"
    table.write_bytes(
        b"1 0 8:1 / / rw - ext4 /dev/x rw\n2 1 8:2 /donn\xe9es %b rw - ext4 /dev/y rw\n" % bytes(box.root)
    )
    monkeypatch.setattr(Host, "backing_of", lambda _, real: backing_of(real, table))
    async with box.running():
        await box.put("key", b"written")
    assert stamps.read_history(box.disks[0]).inner_paths[str(box.disks[0])].startswith("/donn")
