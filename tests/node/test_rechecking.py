"""What the status says while a restarted node compares its disks."""

import pytest
import trio

from mys3d.blobs.disks import StoreDisks
from mys3d.health.protection import protection_problems
from mys3d.health.reports import collect_reports
from mys3d.model.problems import Kind
from mys3d.registry.commands import ChangeSettings
from tests.node.box import until


async def compare_forever(*_) -> None:
    await trio.sleep_forever()


async def is_unchecked(node) -> bool:
    reports = await collect_reports(node.ports, node.missing, node.scrub)
    return any(each.kind == Kind.COPIES_UNCHECKED for each in protection_problems(reports, node.ports.node))


@pytest.mark.slow
async def test_unchecked_disks_are_a_problem_only_once_survive_is_raised(make_box, monkeypatch) -> None:
    box = make_box(3)
    async with box.running() as node:
        await box.put("large", bytes(range(256)) * 100)
        await until(lambda: b"disks_count" in node.files.read("scrub.json"))
    monkeypatch.setattr(StoreDisks, "compare", compare_forever)
    async with box.running() as node:
        assert node.ports.copies.is_checking and not await is_unchecked(node)
        await node.ports.registry.propose(ChangeSettings(survive=2))
        assert await is_unchecked(node)
    async with box.running() as node:
        assert await is_unchecked(node)
