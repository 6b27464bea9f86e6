"""What older software wrote is not current. tests/released/test_old_software.py has the real releases."""

import json

import pytest

from mys3d.node.ownership import rewritten
from tests.node.ownership.machine import Machine
from tests.node.ownership.test_format_marks import as_of_0_13, upgraded  # noqa: F401 # a fixture


def rewrite(machine: Machine, names: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """As a clone does: its lists have a higher number, and its settings name its own disks."""
    disks = machine.paths(names)
    as_of_0_13(*disks, number=500)
    for log in (path for disk in disks for path in disk.rglob("1.log") if path.parent.name == "journal"):
        log.write_text("of-clone")
        path = log.parent.with_name("settings.json")
        settings = json.loads(path.read_text())
        path.write_text(json.dumps(settings).replace("/d3/", "/copy3/"))
    monkeypatch.setattr(rewritten, "_has_older_rows", lambda mirror: mirror.path.parent.parent in disks)


@pytest.mark.parametrize("named", ["d1", "d2"])
async def test_an_absent_disk_that_was_rewritten_does_not_overtake_the_others(upgraded: Machine, named: str) -> None:  # noqa: F811
    upgraded.remount("d2", "away")
    await upgraded.write("d1", "new")
    (upgraded.root / "away").replace(upgraded.root / "d2")
    as_of_0_13(upgraded.root / "d2", number=500)
    assert (await upgraded.write(named)).writes == ("old", "new")


async def test_with_too_many_rewritten_disks_the_operator_is_asked(upgraded: Machine, monkeypatch) -> None:  # noqa: F811
    rewrite(upgraded, "d2 d3", monkeypatch)
    refusal = await upgraded.refusal("d1")
    assert f"continues from the metadata on {upgraded.root / 'd1'}" in str(refusal)
    assert (await upgraded.write("d1", "new", accepted_loss=refusal.number)).writes == ("old", "new")
    assert (await upgraded.write("d2")).writes == ("old", "new")


async def test_the_last_resort_fills_no_mount_point_of_the_clone(upgraded: Machine, monkeypatch) -> None:  # noqa: F811
    rewrite(upgraded, "d2 d3", monkeypatch)
    upgraded.remount("d1", "lost")
    (upgraded.root / "copy3").mkdir()
    refusal = await upgraded.refusal("d2")
    assert "continues from the clone's metadata" in str(refusal)
    assert (await upgraded.write("d2", accepted_loss=refusal.number)).writes == ("of-clone",)
    await upgraded.write("d2")
    assert [list(each.iterdir()) for each in upgraded.paths("d1 copy3")] == [[], []]
