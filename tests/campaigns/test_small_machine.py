"""A node with four disks does a backup's work within 512 MB: restic and rclone fill it while it backs up itself.

The limit also covers its worker processes, the process of its backup, and the page cache. There is no swap.
"""

import json
import os
import shutil
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from random import Random

import pytest

from tests.campaigns.control_groups import Memory, memory_group
from tests.harness.disks import LoopDisk, NotHere
from tests.harness.nodes import Node
from tests.harness.waiting import eventually

pytestmark = pytest.mark.campaign

SCALE = float(os.environ.get("MYS3D_CAMPAIGN_SCALE") or 1)
LIMIT_BYTES = 512_000_000
LARGE_BYTES = int(2e9 * SCALE)  # in eight files
SMALL_COUNT = int(10_000 * SCALE)  # files of up to 100 kB
KEYS = ("small", "a-secret-of-a-small-machine")
ENDPOINT = "http://127.0.0.1:9000"  # in the sandbox's network


def make_files(folder: Path, dice: Random) -> None:
    folder.mkdir()
    for number in range(8):
        with (folder / f"large-{number}").open("wb") as file:
            for _ in range(LARGE_BYTES // 8 // 1_000_000):
                file.write(dice.randbytes(1_000_000))
    for number in range(SMALL_COUNT):
        (folder / f"small-{number}").write_bytes(dice.randbytes(dice.randrange(100_000)))


def environment_in(folder: Path) -> dict[str, str]:
    remote = {"TYPE": "s3", "PROVIDER": "Minio", "ENDPOINT": ENDPOINT, "ENV_AUTH": "true"}
    return {
        "PATH": os.environ["PATH"],
        "PYTHONPATH": str(Path(__file__).parents[2]),
        "HOME": str(folder),
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_ACCESS_KEY_ID": KEYS[0],
        "AWS_SECRET_ACCESS_KEY": KEYS[1],
        "MYS3D_ACCESS_KEY": KEYS[0],
        "MYS3D_SECRET_KEY": KEYS[1],
        "MYS3D_BIND": "127.0.0.1",
        "MYS3D_BUCKETS": "restic,rclone",
        "MYS3D_DATA": str(folder / "d1"),
        "MYS3D_STATE": str(folder / "state"),
        "RESTIC_REPOSITORY": f"s3:{ENDPOINT}/restic",
        "RESTIC_PASSWORD": "secret",
    } | {f"RCLONE_CONFIG_STORE_{name}": value for name, value in remote.items()}


def run_together(folder: Path, *commands: str) -> None:
    """All at once, outside the control group. Each has to succeed."""
    began, prefix = time.monotonic(), f'mys3d() {{ "{sys.executable}" -m mys3d "$@"; }}; '
    options = {"cwd": folder, "env": environment_in(folder), "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    processes = [subprocess.Popen(["sh", "-ec", prefix + command], text=True, **options) for command in commands]
    said = [process.communicate()[0] for process in processes]
    assert not any(process.returncode for process in processes), "\n".join(said)[-4000:]
    print(f"{time.monotonic() - began:4.0f} s: {' & '.join(commands)}", flush=True)


def test_a_node_with_four_disks_does_the_work_of_a_backup_within_512_mb(own_world: Path, tmp_path: Path) -> None:
    if missing := [program for program in ("restic", "rclone") if shutil.which(program) is None]:
        pytest.skip(f"needs {' and '.join(missing)}")
    with ExitStack() as stack:
        try:
            group = stack.enter_context(memory_group())
            memory = Memory(group, LIMIT_BYTES)
            for number in range(1, 5):  # not on the RAM disk, whose pages would count as the node's
                stack.callback(LoopDisk(tmp_path / f"d{number}.image", tmp_path / f"d{number}", 20 << 30).unmount)
        except NotHere as reason:
            pytest.skip(str(reason))
        make_files(tmp_path / "files", Random(1))
        node = stack.enter_context(Node("n1", tmp_path / "d1", 9000, wrapper=group.enter()))
        node.launch("server", f"{tmp_path}/d{{1...4}}", cwd=tmp_path, **environment_in(tmp_path))
        stack.enter_context(memory.watched())
        eventually((tmp_path / "d1" / "node.json").exists, 120, "the node serves", explain=node.log_tail)

        schedule = "mkdir copies; mys3d backup schedule set copies --allow-root-disk --at 03:00"
        run_together(tmp_path, "restic init; restic backup files", schedule)
        run_together(tmp_path, "rclone copy files store:rclone --transfers 8", "mys3d backup schedule run --wait")
        run_together(tmp_path, "restic check --read-data", "mys3d backup schedule run --wait", "mys3d scrub start")
        run_together(
            tmp_path, "rclone check --download files store:rclone", "mys3d backup schedule run --verify --wait"
        )
        run_together(tmp_path, "mys3d status --json > status.json")

        peak = f"{memory.peak_bytes / 2**20:.0f} MiB"
        print(f"{LARGE_BYTES / 1e9:.1f} GB and {SMALL_COUNT} small files, twice: at most {peak} beside the page cache")
        assert json.loads((tmp_path / "status.json").read_text())["health"] == "healthy"
        assert (node.is_running, memory.kills_count) == (True, 0)
