"""Where locked snapshots keep the console from a call, it shows a command that the real parser accepts."""

import html
import re
import shlex
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.calls import Act
from mys3d.config.cluster_settings import DiskTiering, ErasureCoding
from mys3d.console.frame.commands import command_for
from mys3d.console.transfer import backups
from mys3d.ports import Mirror, Mirrors
from tests.cli.test_suggestions import fault_of
from tests.console.grids import base_grid, make_grid
from tests.reports import directory, disk

__all__ = ["base_grid", "make_grid"]

ODD = "/mnt/it's a `disk`"
# The second mirror has not noticed yet that its disk has failed.
MIRRORS = (Mirror("/a", (), False), Mirror("/failed/blobs/mirror", (), True), Mirror("/b c/blobs/mirror", (), True))
USAGE = disk(directory(path="/failed/blobs", offline="EIO"), directory(path="/b c/blobs"))
PORTS = SimpleNamespace(mirrors=lambda: Mirrors(2, MIRRORS), blobs=SimpleNamespace(usage=lambda: USAGE))


@pytest.mark.parametrize(
    ("request_", "words"),
    [
        (calls.NewToken("n 2"), "token --replace 'n 2'"),
        (calls.AddDisks(("/x", "/y"), force=True, dry_run=False), "disk add /x /y --force"),
        (calls.ReplaceDisk("/x", "/y;z"), "disk replace /x '/y;z'"),
        (calls.RemoveDisk("/x", accept_data_loss=True), "disk remove /x --accept-data-loss"),
        (calls.Survive(0, erasure_coding=ErasureCoding.OFF), "survive 0 --no-erasure-coding"),
        (calls.Depart(act=Act.DRAIN, node="n2", dry_run=False), "drain n2"),
        (calls.Depart(act=Act.REPLACE, node="n2"), "replace n2"),
        (calls.Depart(act=Act.LEAVE, node="n2"), "admin depart --act leave --node n2"),
        (calls.Remove("n2", 1), "admin remove --node n2 --force 1"),
        (calls.SetTiering(DiskTiering.ON), "admin disk-tiering --state on"),
        (calls.BeginImport(path="/old"), "import /old"),
        (
            calls.BeginImport(path="/old", buckets=("a", "b"), secret_key="s"),
            "admin import-begin --path /old --buckets a --buckets b",
        ),
        (
            calls.SetBackupSchedule("https://s/b", "usb", 3600, keep=3, secret_key="s", verify_every_seconds=7200),
            "backup schedule set https://s/b --name usb --keep 3 --every 3600s --verify-every 7200s",
        ),
    ],
)
def test_a_request_becomes_a_command_that_parses(request_: Any, words: str) -> None:
    command = command_for(PORTS, request_)
    assert command == f"mys3d {words} --data '/b c'"
    assert fault_of(command) == ""


@pytest.fixture
async def cluster(base_grid: Any) -> Any:
    grid = await base_grid(4)
    grid[0].ports = replace(grid[0].ports, mirrors=lambda: Mirrors(1, (Mirror("/mnt/a", (), True),)))
    return grid


@pytest.fixture
async def locked(root: Any, visitor: Any, monkeypatch: pytest.MonkeyPatch) -> Any:
    await visitor.ask(calls.ScheduleSnapshots("pictures", 0, 7, 0, daily_lock_seconds=86_400))
    blobs = root.parts.services.ports.blobs
    disks = (directory(path="/mnt/a/blobs"), directory(path=f"{ODD}/blobs", device=2, offline="EIO", size_bytes=0))
    monkeypatch.setattr(blobs, "usage", lambda usage=blobs.usage: replace(usage(), directories=disks))
    return root


def commands_in(page: Any) -> list[list[str]]:
    found = re.findall(r"<(?:pre[^>]*|code)>(mys3d [^<]*)<", page.html)
    return [shlex.split(html.unescape(each).removesuffix(" --data /mnt/a"))[1:] for each in found]


async def test_each_page_shows_the_command_in_place_of_its_form(locked: Any) -> None:
    for address, form, words in (
        (f"nodes?open=replace-disk&path={ODD}/blobs", "replace-disk", ["disk", "replace", ODD]),
        ("nodes?open=replace-disk&path=/mnt/a/blobs", "replace-disk", ["disk", "replace", "/mnt/a", "NEW"]),
        ("nodes", "add-disk", ["disk", "add", "PATH"]),
        ("nodes", "new-token", ["token"]),
        ("fault-tolerance", "fault-tolerance", ["survive", "N"]),
        ("plan?node=n4&act=drain", "depart", ["drain", "n4"]),
        ("backup-schedule", "set-backup-schedule", ["backup", "schedule", "set", "TO"]),
        ("import-source", "none", ["import", "PATH"]),
        ("call?name=disk-add", "call", ["disk", "add", "PATHS"]),
        ("call?name=clock-confirm", "call", ["admin", "clock-confirm"]),
    ):
        page = await locked.get(address)
        assert words in commands_in(page) and f'action="{form}"' not in page.html, address
    assert 'action="depart"' in (await locked.get("plan?node=n4&act=pause")).html


async def test_a_button_without_a_form_is_answered_with_its_command(locked: Any) -> None:
    answer = await locked.post("remove-disk", node=locked.parts.services.ports.node, path=ODD)
    assert commands_in(answer) == [["disk", "remove", ODD]]


async def test_a_failed_disk_shows_its_step_and_keeps_the_error_among_its_details(locked: Any) -> None:
    for address in ("", "nodes"):
        assert ["disk", "replace", ODD] in commands_in(await locked.get(address))
    assert "EIO" not in re.sub(r"<details.*?</details>", "", (await locked.get("nodes")).html)


async def test_the_command_for_a_schedule_of_another_node_says_that_it_moves_it(locked: Any, monkeypatch: Any) -> None:
    async def schedules(_: Any) -> dict[str, Any]:
        return {"usb": calls.BackupState("usb", "/usb", "ok", None, None, None, node="n3", every_seconds=3600)}

    monkeypatch.setattr(backups, "_schedules", schedules)
    page = await locked.get("backup-schedule?name=usb")
    assert commands_in(page)[0][:4] == ["backup", "schedule", "set", "/usb"] and "use the console of n3" in page.text
