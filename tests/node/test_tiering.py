"""A whole node on two hard disks, d1 and d2, and two SSDs, d3 and d4."""

import shutil
import threading
from pathlib import Path

import pytest
import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.blobs import vetting
from mys3d.config.cluster_settings import DiskTiering, ErasureCoding
from mys3d.disks import devices
from mys3d.model.audit import Question
from mys3d.node.mirrors import audit_move, placing
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings
from tests.duties.window import HOUR, set_window
from tests.node.box import Box, until
from tests.node.mirrors.test_placing import current

SMALL, LARGE = bytes(range(256)) * 100, bytes(range(256)) * 2100
SETTINGS = {"survive": 1, "erasure_coding": ErasureCoding.OFF}


@pytest.fixture(autouse=True)
def on_any_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    """All directories lie on the disk of the tests, however full it is."""
    for name in ("ssd_headroom_percent", "tier_margin_percent", "window_room_percent"):
        monkeypatch.setattr(limits, name, 0)
    monkeypatch.setattr(limits, "disk_retry_seconds_max", 1.0)
    monkeypatch.setattr(vetting, "_doubts_of_disk", lambda *_: [])
    monkeypatch.setattr(devices, "file_system_number", lambda path: int(devices.disk_of(path)[-1]))


def classes(box: Box, *ssds: int) -> tuple[tuple[Path, str], ...]:
    return (box.root, "hdd"), *((box.disks[number - 1], "ssd") for number in ssds)


def counts(node) -> list[int]:
    return [each.blobs_count for each in node.blobs.usage().directories]


def files_on(disks: list[Path]) -> dict[Path, tuple[int, int]]:
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for disk in disks for path in disk.rglob("*")}


async def test_a_new_node_serves_small_objects_without_its_hard_disks(make_box) -> None:
    box = make_box(4)
    async with box.running(disk_classes=classes(box, 3, 4), cluster=SETTINGS) as node:
        await until(lambda: current(node) == set(box.places[2:]) and not (box.disks[0] / "audit").exists())
        await until(lambda: not (box.disks[0] / "cluster.key").exists() and node.files.audit_place in box.places[2:])
        await box.put("large", LARGE)
        await set_window(node.ports, 6 * HOUR)
        await until(lambda: not node.ports.copies.is_checking and not node.missing.reconciling)
        await until(lambda: all(directory.index.has_filter for directory in node.blobs.directories[:2]))
        before, asked = files_on(box.disks[:2]), []
        for directory in node.blobs.directories[:2]:
            index = directory.index
            index._get = lambda key, get=index._get: asked.append(key) or get(key)
            index.scan = lambda *keys, scan=index.scan: asked.append(keys) or scan(*keys)
        for key, body in (("tiny", b"1"), ("small", SMALL), ("again", SMALL)):
            await box.put(key, body)
            assert await box.get(key) == body
        for method, key, status in (("HEAD", "large", 200), ("GET", "", 200), ("DELETE", "small", 204)):
            assert (await trio.to_thread.run_sync(box._ask, method, key, b""))[0] == status
        assert len((await node.audit.find(Question())).lines) >= 5
        assert (asked, files_on(box.disks[:2])) == ([], before)
        assert await box.get("large") == LARGE and asked


@pytest.mark.slow
async def test_an_existing_node_changes_only_when_asked_and_in_the_window(make_box, monkeypatch) -> None:
    box = make_box(4)
    async with box.running(disk_classes=classes(box), cluster=SETTINGS):
        for number in range(8):
            await box.put(f"small{number}", SMALL + bytes([number]))
            await box.put(f"large{number}", LARGE + bytes([number]))
    async with box.running(disk_classes=classes(box, 3, 4)) as node:
        ask, mirrors, before = node._admin_services().answer, current(node), counts(node)
        assert not queries.settings(node.ports.registry.view()).is_tiered and box.places[0] in mirrors
        await set_window(node.ports, 6 * HOUR)
        plan = await ask(calls.SetTiering(DiskTiering.ON, dry_run=False))
        assert not plan.lowers and plan.notes[-1].is_a("tiering.waits-for-window")
        await until(lambda: node.ports.mirrors().awaits_window and node.ports.copies.awaits_window)
        assert {each.id for each in (await ask(calls.ShowTiering())).progress.waits_for} == {"tiering.awaits-window"}
        assert (current(node), counts(node)) == (mirrors, before)
        await node.ports.registry.propose(ChangeSettings(maintenance_window=""))
        await until(lambda: current(node) == set(box.places[2:]) and node.files.audit_place in box.places[2:])
        await until(lambda: [each.held_bytes > len(LARGE) for each in node.blobs.usage().directories] == [1, 1, 0, 0])
        await until(lambda: counts(node) == [8] * 4)
        assert sum("large" in line for line in (await node.audit.find(Question())).lines) == 8
        assert not (await node.audit.find(Question(is_check=True))).faults
    box.unplug(3)
    async with box.running(disk_classes=classes(box, 3, 4)) as node:
        await until(lambda: current(node) == {box.places[0], box.places[3]})
        assert node.metadata.config.data == box.places[3]
        assert [await box.get("small1"), await box.get("large1")] == [SMALL + b"\1", LARGE + b"\1"]


async def test_the_only_mirror_moves_to_the_ssd_and_returns_when_tiering_is_off(make_box) -> None:
    box = make_box(2)
    async with box.running(disk_classes=classes(box, 2), cluster={"survive": 0}) as node:
        await until(lambda: current(node) == {box.places[1]})
        await box.put("small", SMALL)
    async with box.running(disk_classes=classes(box, 2)) as node:
        await node._admin_services().answer(calls.SetTiering(DiskTiering.OFF, dry_run=False))
        await until(lambda: current(node) == {box.places[0]})
        assert await box.get("small") == SMALL


async def logged_keys(node) -> set[str]:
    lines = (await node.audit.find(Question())).lines
    return {key for key in ("before", "after") if any(f'"{key}"' in line for line in lines)}


@pytest.mark.parametrize(
    "syncs_count", [pytest.param(0, marks=pytest.mark.slow, id="copy"), pytest.param(1, id="switch")]
)
async def test_the_audit_log_goes_on_where_it_was_when_the_ssd_hangs(make_box, monkeypatch, syncs_count) -> None:
    box, hangs, answers, syncs = make_box(2), threading.Event(), threading.Event(), []

    def sync_folder(folder: Path) -> None:
        syncs.append(folder)
        if len(syncs) == syncs_count + 1:
            hangs.set()
            answers.wait(40)

    monkeypatch.setattr(audit_move, "sync_folder", sync_folder)
    monkeypatch.setattr(limits, "audit_move_hang_seconds", 0.2, raising=False)
    monkeypatch.setattr(limits, "audit_move_again_seconds", 0.1)
    async with box.running(disk_classes=classes(box, 2), cluster=SETTINGS) as node:
        try:
            await until(hangs.is_set)
            await box.put("before", SMALL)
            with trio.fail_after(20):
                assert await logged_keys(node) == {"before"}
            looked_at = node.placing.audit.duty.work.looked_at
            await until(lambda: node.placing.audit.duty.work.looked_at != looked_at)
            assert node.files.audit_place == box.places[0]
        finally:
            answers.set()
        await until(lambda: node.files.audit_place == box.places[1])
        await box.put("after", SMALL)
        assert await logged_keys(node) == {"before", "after"}


@pytest.mark.parametrize("case", ["ssd", *(pytest.param(each, marks=pytest.mark.slow) for each in ("hdd", "full"))])
async def test_the_audit_log_leaves_a_disk_that_is_removed(make_box, monkeypatch, case) -> None:
    box, ssds = make_box(3), () if case == "hdd" else (3,)
    number = 0 if case == "hdd" else 2
    async with box.running(disk_classes=classes(box, *ssds), cluster=SETTINGS) as node:
        await until(lambda: node.files.audit_place == box.places[number] and len(current(node)) == 2)
        await set_window(node.ports, 6 * HOUR)
        await box.put("before", SMALL)
        assert await logged_keys(node) == {"before"}
        if case == "full":
            monkeypatch.setattr(shutil, "disk_usage", lambda _: shutil._ntuple_diskusage(100, 100, 0))
        await node.ports.disks.remove(str(box.disks[number]))
        await until(lambda: len(node.ports.blobs.usage().directories) == 2)
        assert (box.places[number] / "audit").exists() == (case == "full")
        await until(lambda: box.places[number] not in node.files.disks)
        await box.put("after", SMALL)
        assert await logged_keys(node) == ({"after"} if case == "full" else {"before", "after"})
        assert not (await node.audit.find(Question(is_check=True))).faults


def test_ssds_come_before_the_data_directory_but_never_instead_of_a_further_disk() -> None:
    home, filled, ssd, twin = map(Path, "abcd")
    sites = [placing.Site(path, (disk,)) for path, disk in ((home, "1"), (filled, "2"), (ssd, "3"), (twin, "3"))]
    assert placing.chosen(sites, [home, filled], home, 2, [ssd, twin]) == [ssd, home]


async def on_one_hard_disk(box: Box) -> dict[str, object]:
    """With tiering on. Returns the settings for its next start."""
    settings = {"disk_classes": classes(box, 2), "blobs": box.config.blobs[:1]}
    box.disks[1].mkdir()
    async with box.running(**settings) as node:
        await box.put("large", LARGE)
        plan = await node._admin_services().answer(calls.SetTiering(DiskTiering.ON, dry_run=False))
        assert not plan.lowers
    return settings


async def test_the_plan_that_adds_an_ssd_says_that_the_only_metadata_moves(make_box) -> None:
    box = make_box(2)
    async with box.running(**await on_one_hard_disk(box)) as node:
        plan = await node._admin_services().answer(calls.AddDisks((str(box.disks[1]),), dry_run=False))
        assert [each.id for each in plan.lowers] == ["tiering.only-mirror-moves"] and str(box.disks[0]) in str(
            plan.lowers[0]
        )
        assert "disks.spreads-unprotected" in [each.id for each in plan.notes]
        await until(lambda: current(node) == {box.places[1]})


async def test_an_ssd_that_comes_without_a_plan_gets_the_metadata_only_after_one(make_box) -> None:
    box = make_box(2)
    await on_one_hard_disk(box)
    async with box.running(disk_classes=classes(box, 2)) as node:
        ask = node._admin_services().answer
        await until(lambda: node.ports.mirrors().awaits_plan)
        assert "`mys3d disk tiering on`" in str((await ask(calls.ShowTiering())).notes[0])
        await ask(calls.Settings(disk_tiering=DiskTiering.ON))
        assert (await ask(calls.SetTiering(DiskTiering.ON))).lowers
        await node.placing._look()
        assert current(node) == {box.places[0]} and node.files.listed is None
        await ask(calls.SetTiering(DiskTiering.ON, dry_run=False))
        await until(lambda: current(node) == {box.places[1]})


async def test_a_confirmed_move_outlasts_a_restart_before_the_window(make_box) -> None:
    box = make_box(2)
    settings = await on_one_hard_disk(box)
    async with box.running(**settings) as node:
        await set_window(node.ports, 6 * HOUR)
        await node._admin_services().answer(calls.AddDisks((str(box.disks[1]),), dry_run=False))
        await until(lambda: node.ports.mirrors().awaits_window)
    async with box.running(**settings) as node:
        await node.ports.registry.propose(ChangeSettings(maintenance_window=""))
        await until(lambda: current(node) == {box.places[1]})


async def test_a_lower_survive_keeps_the_mirror_on_the_hard_disk(make_box) -> None:
    box = make_box(2)
    async with box.running(disk_classes=classes(box, 2), cluster=SETTINGS) as node:
        await until(lambda: current(node) == set(box.places))
        await node.ports.registry.propose(ChangeSettings(survive=0))
        await until(lambda: len(current(node)) == 1)
        assert current(node) == {box.places[0]}
