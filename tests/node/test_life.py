"""The settings that operations get from a node's configuration."""

from collections.abc import Callable
from typing import Any

import pytest
import trio

from mys3d.admin.topology.greeting import greeting
from mys3d.auth.vault import Vault
from mys3d.config import NodeConfig
from mys3d.disks import devices
from mys3d.engine.budget import BufferBudget
from mys3d.model.audit import Question
from mys3d.model.names import NodeId
from mys3d.model.schedules import Result, Schedule, Task
from mys3d.node.services import services_of, settings_of
from mys3d.ports import Ports
from mys3d.ports.backups import Lease
from tests.node.box import until

UNUSED: Any = None


@pytest.mark.parametrize(
    ("setting", "value", "told", "default"),
    [
        ("region", "eu-west-3", "own_region", "us-east-1"),
        ("domains", ("s3.example.org",), "domains", ()),
        ("signature_v2", False, "accepts_v2", True),
        ("guess_types", False, "guesses_types", True),
        ("sandbox_pages", True, "sandboxes_pages", False),
    ],
)
def test_operations_get_the_settings_of_the_s3_port(
    config_of: Callable[..., NodeConfig], setting: str, value: object, told: str, default: object
) -> None:
    ports = Ports(NodeId("a" * 32), UNUSED, UNUSED, UNUSED, UNUSED, UNUSED)
    for config, expected in ((config_of(), default), (config_of(**{setting: value}), value)):
        services = services_of(settings_of(config), ports, BufferBudget(), Vault(b"k" * 32))
        assert getattr(services, told) == expected
        assert services.host_id == "a" * 32


async def test_a_start_warns_of_unknown_drives_and_a_declaration_separates_the_copies(
    make_box, monkeypatch, capfd
) -> None:
    box = make_box(3)
    monkeypatch.setattr(devices, "disk_of", lambda path: f"fuse-0:{path.relative_to(box.root).parts[0][1:]}")
    monkeypatch.setattr(devices, "file_system_number", lambda path: int(devices.disk_of(path)[-1]))
    async with box.running() as node:
        said = "\n".join(greeting(node.ports))
        assert "stored on several of them;" in said and "WARNING: The drives below" in said
        for number in range(12):
            await box.put(str(number), bytes([number]) * 20_000)
    drives = tuple(zip([*box.disks, box.root / "typo"], [("a",), ("a", "b"), ("c",), ("c",)], strict=True))
    async with box.running(drives=drives, log_level="warning") as node:
        said = "\n".join(greeting(node.ports))
        assert "3 directories on 2 disks" in said and "the loss of any 1" in said and "WARNING" not in said
        await until(lambda: set(node.files.current) == {box.places[0], box.places[2]})
        await until(lambda: node.blobs.usage().directories[2].blobs_count == 12)
    assert "".join(capfd.readouterr()).count("a path in node.drives contains no directory") == 1


@pytest.mark.slow
async def test_no_job_needs_the_first_disk_once_it_is_given_up(make_box, monkeypatch) -> None:
    box = make_box(2)
    monkeypatch.setenv("MYS3D_STATE", str(box.config.state))
    destination = str(box.root / "backup")
    async with box.running(admin_tls=True) as node:
        await box.put("before", b"1")
        box.unplug(1)
        await until(lambda: node.files.has_given_up(box.places[0]) and len(node.metadata.mirrors.places) == 1)
        await box.put("after", b"2")
        tested = await node.backups.test(Schedule(1, "a", destination, 60, 0), "", allows_root_disk=True)
        schedule = Schedule(1, "a", destination, 60, 0, mount=tested.mount)
        report = await node.backups.run(Task.BACKUP, schedule, "", Lease(trio.current_time() + 60))
        assert (report.result, report.objects_count) == (Result.SUCCEEDED, 2), report
        assert len((await node.audit.find(Question(key="after"))).lines) == 1
        assert not node.certificates["admin"].renew()
        assert str(box.disks[0]) not in "".join(await trio.to_thread.run_sync(node._advice))
    assert (box.places[1] / "charts").exists()
    assert list(box.disks[0].iterdir()) == []
