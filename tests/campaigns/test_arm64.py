"""A node and the tests of its formats on emulated ARM64, with each page size that Debian has a kernel for."""

import os
import platform
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from mys3d.bench.network import run_tool
from tests.campaigns.emulated import DEVICES, FLAVOURS, Guest, install_guest, run_on_arm
from tests.clients.cache import NotInstallable
from tests.harness.disks import make_image

pytestmark = [pytest.mark.campaign, pytest.mark.parametrize("page_bytes", FLAVOURS)]

PYTEST = "python3 -m pytest -q -p no:cacheprovider --assert=plain --tb=short"
NEAR_THE_MACHINE = (
    "tests/erasure/test_isal.py", "tests/blobs/test_record.py", "tests/blobs/test_direct.py",
    "tests/blobs/test_file_systems.py", "tests/cli/run/test_huge_pages.py",
)  # fmt: skip
FORMATS = (
    "tests/erasure", "tests/blobs/test_volume.py", "tests/blobs/test_scan.py", "tests/blobs/test_index.py",
    "tests/blobs/test_shards.py", "tests/blobs/test_joining.py", "tests/consensus/test_journal.py",
    "tests/consensus/test_segments.py", "tests/registry/test_codec.py", "tests/peers/test_records.py",
    "tests/peers/test_messages.py", "tests/objects",
)  # fmt: skip
REQUEST_PATH = (
    "tests/s3/test_sigv4.py", "tests/operations/test_payload.py", "tests/operations/test_objects.py",
    "tests/operations/test_uploads.py", "tests/web/test_connection.py", "tests/node/gateways/test_arena.py",
)  # fmt: skip


@pytest.fixture(scope="module")
def guest() -> Guest:
    """Its scope makes pytest install it before a test enters the sandbox, which has no network."""
    try:
        return install_guest()
    except NotInstallable as reason:
        pytest.skip(str(reason))


def on_this_machine(name: str, earlier: str, late: str, disks: Sequence[Path]) -> None:
    environment = {variable: value for variable, value in os.environ.items() if not variable.startswith("MYS3D_")}
    words = [sys.executable, "-m", "tests.campaigns.crossing", name, earlier, late, *disks]
    subprocess.run(words, env=environment, check=True)


def test_the_formats_and_the_request_path(guest: Guest, tmp_path: Path, page_bytes: int) -> None:
    run_on_arm(guest, f"{PYTEST} {' '.join((*FORMATS, *REQUEST_PATH))}", page_bytes, [], tmp_path)


def test_data_moves_to_arm64_and_back(guest: Guest, own_world: Path, tmp_path: Path, page_bytes: int) -> None:
    if platform.machine() != "x86_64":
        pytest.skip("needs an x86-64 machine as the other side")
    run_tool("mount", "-t", "tmpfs", "none", "/mnt")  # of the sandbox: both machines mount the disks below it
    disks = [own_world / f"d{number}.image" for number in range(len(DEVICES))]
    for disk in disks:
        make_image(disk, 2 << 30)
    on_this_machine("x86", "", "0", disks)
    turn = f"python3 -m tests.campaigns.crossing arm x86 3 {' '.join(DEVICES)}"
    script = f"{turn}\n{PYTEST} {' '.join(NEAR_THE_MACHINE)}"
    printed = run_on_arm(guest, script, page_bytes, disks, tmp_path)
    assert f"aarch64, pages of {page_bytes} bytes, ISA-L" in printed
    on_this_machine("back", "x86,arm", "2", disks)
