"""A node whose disk reaches it through a private bind mount. tests/image has the same under Docker."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from mys3d.bench.network import run_tool
from tests.campaigns.sandbox import sandbox
from tests.campaigns.test_hosts import DISK_BYTES, node_on, wait_for_warnings
from tests.harness.disks import LoopDisk, NotHere
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow
SECRET = "secret-of-this-test"


@pytest.fixture
def disks(tmp_path: Path) -> Iterator[list[LoopDisk]]:
    with ExitStack() as stack:
        try:
            folder = stack.enter_context(sandbox(tmp_path / "ram"))
            made = [LoopDisk(folder / f"{name}.img", folder / name, DISK_BYTES) for name in ("d1", "d2")]
        except NotHere as reason:
            pytest.skip(str(reason))
        yield made


def test_a_mount_point_that_replaces_its_disk_is_a_warning(disks: list[LoopDisk], tmp_path: Path) -> None:
    first, second = disks
    inside = second.folder.with_name("inside")
    inside.mkdir()
    run_tool("mount", "--bind", str(second.folder), str(inside))
    with node_on(tmp_path, first.folder, inside) as node:
        node.start(MYS3D_SURVIVE="1", MINIO_ROOT_USER="root", MINIO_ROOT_PASSWORD=SECRET)
        wait_for_warnings(node)
        client = node.client("root", SECRET)
        client.create_bucket(Bucket="kept")
        for number in range(8):
            client.put_object(Bucket="kept", Key=str(number), Body=bytes([number]) * 200_000)
        node.stop()
        run_tool("umount", str(inside))
        second.unmount()
        run_tool("mount", "--bind", str(second.folder), str(inside))
        node.start()
        node.wait_until_ready()
        eventually(lambda: "restart the container" in node.run("status").stdout, 60, "status says what helps")
        assert list(inside.iterdir()) == []
        plan = node.ask("disk-replace", path=str(inside), dry_run=False)
        assert any("its disk is probably not mounted" in note for note in plan["notes"])
        wait_for_warnings(node, "disk-unmounted")

        node.stop()
        run_tool("umount", str(inside))
        second.mount()
        run_tool("mount", "--bind", str(second.folder), str(inside))
        node.start()
        node.wait_until_ready()
        eventually(lambda: "add --force" in node.run("status").stdout, 60, "status says what helps")
        assert "serial number" not in node.run("status").stdout
        assert "may belong to another node" in node.run("disk", "replace", inside, "--yes").stderr
        node.say("disk", "replace", inside, "--yes", "--force")
        wait_for_warnings(node)
