"""The account of a node in a container. A child process changes its account, so that these tests keep theirs."""

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.lists import FORMAT, MirrorList, Record

SETTLE = """
import os
from pathlib import Path
from mys3d.cli.run.account import settle
from mys3d.cli.configuration import config_of
from mys3d.cli.failure import Failure
config = config_of({"data": os.environ["PLACE"]})
os.setuid(int(os.environ["BEFORE"]))
try:
    settle(config)
except Failure as failure:
    failure.show()
    raise SystemExit(failure.exit_code)
own_files = Path("/proc/self/fd")
print(os.getuid(), os.getgid(), os.getgroups(), own_files.stat().st_uid, len(os.listdir(own_files)) > 2)
"""
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another account")


def settled(place: Path, account: str, user: int = 0, before: Sequence[str] = ()) -> subprocess.CompletedProcess[str]:
    environ = {"PLACE": str(place), "MYS3D_ACCOUNT": account, "MYS3D_STATE": str(place), "BEFORE": str(user)}
    return subprocess.run(
        [*before, sys.executable, "-c", SETTLE], env=environ, capture_output=True, text=True, check=False, cwd="/"
    )


@needs_root
@pytest.mark.slow
def test_a_directory_of_root_is_given_to_the_account_of_the_image(open_place: Path) -> None:
    data = open_place / "data"
    data.mkdir()
    (data / "identity").touch()
    (data / "letters").touch()
    assert settled(data, "10001").stdout == "10001 10001 [] 10001 True\n"
    owners = {path.name: path.stat().st_uid for path in (data, *data.iterdir())}
    assert owners == {"data": 10001, "identity": 10001, "letters": 0, "registry": 10001, "blobs": 10001}


@needs_root
@pytest.mark.slow
def test_the_node_becomes_the_owner_of_its_directory(open_place: Path) -> None:
    os.chown(open_place, 1234, 1235)
    assert settled(open_place, "10001").stdout == "1234 1235 [] 1234 True\n"


@needs_root
@pytest.mark.slow
def test_root_stays_root_when_told_so(open_place: Path) -> None:
    assert settled(open_place, "0").stdout.startswith("0 0 ")
    assert settled(open_place, "").stdout.startswith("0 0 ")


@needs_root
@pytest.mark.slow
def test_root_without_capabilities_hears_which_user_helps(open_place: Path) -> None:
    os.chown(open_place, 1234, 1235)
    done = settled(open_place, "10001", before=("setpriv", "--bounding-set=-all", "--inh-caps=-all"))
    assert "may not act for other users, so the node runs as root" in done.stderr
    assert "--user 1234:1235" in done.stderr


@needs_root
@pytest.mark.slow
def test_another_account_hears_which_chown_helps(open_place: Path) -> None:
    done = settled(open_place, "10001", user=1234)
    assert "is not writable for user 1234" in done.stderr
    assert "chown -R 1234:" in done.stderr
    assert done.returncode == 7


@needs_root
@pytest.mark.slow
def test_a_data_directory_that_cannot_be_written_is_no_obstacle_beside_a_mirror(open_place: Path) -> None:
    data, mirror = open_place / "d1", open_place / "d2" / "blobs" / "mirror"
    listed = MirrorList("h", 1, "node", str(data), {"1": str(data), "2": str(mirror)}, ("1", "2"), 1)
    for disk, place in listed.disks.items():
        Path(place).mkdir(parents=True)
        (Path(place) / finding.LIST_NAME).write_bytes(finding.packed(Record(FORMAT, disk, listed)))
    assert "is not writable for user 1234" in settled(data, "10001", user=1234).stderr
    os.chown(mirror, 1234, 1234)
    assert settled(data, "10001", user=1234).stdout.startswith("1234 ")
