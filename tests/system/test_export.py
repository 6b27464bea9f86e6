"""Exports of real clusters equal what boto3 stored in them."""

import io
import json
import os
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.free_ports import free_port_run
from tests.harness.disks import LoopDisk
from tests.harness.software import SECOND, TODAY, clean_environment
from tests.harness.waiting import eventually
from tests.released.contents import ODD_KEYS
from tests.released.data import BACKUP, KILLED, unpacked
from tests.system.conftest import DevCluster, s3_client, start_dev
from tests.system.machines import ACCESS_KEY, BUCKET, SECRET_KEY, Site, done, typed

pytestmark = pytest.mark.slow

Objects = dict[str, bytes]


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    made = Site(tmp_path)
    yield made
    made.end()


def export(*words: object, before: tuple[str, ...] = (), **environment: str) -> subprocess.CompletedProcess[str]:
    command = [*before, *TODAY.words("export", *map(str, words), "--json")]
    return subprocess.run(
        command, env=clean_environment() | environment, capture_output=True, text=True, timeout=300, check=False
    )


def exported(to: Path, bucket: str) -> Objects:
    """The contents of the current objects, by their keys."""
    records = map(json.loads, (to / "_mys3d-export/objects.jsonl").read_bytes().splitlines())
    return {each["key"]: (to / each["path"]).read_bytes() for each in records if each["bucket"] == bucket}


def check(result: subprocess.CompletedProcess[str], to: Path, objects: Objects, bucket: str = BUCKET) -> None:
    assert result.returncode == 0, result.stderr
    assert exported(to, bucket) == objects


def fill(client: Any, bucket: str, count: int = 20) -> Objects:
    """Small bodies come last, so that they are only in the log if the nodes are killed right away."""
    objects = {"parts": os.urandom(9 << 20), "encrypted/parts": os.urandom(9 << 20), "empty": b""}
    objects |= {f"blobs/{number}": os.urandom(20_000) for number in range(count)}
    objects |= {f"{kind}/{number}": os.urandom(100) for number in range(5) for kind in ("small", "encrypted")}
    for key, body in objects.items():
        more = {"ServerSideEncryption": "AES256"} if key.startswith("encrypted") else {}
        client.upload_fileobj(io.BytesIO(body), bucket, key, more)
    return objects


def test_killed_nodes_give_every_acknowledged_write_although_one_was_away(site: Site, tmp_path: Path) -> None:
    one, two, three = site.form(3, 5)
    refused = export(one.data, tmp_path / "to")
    assert (refused.returncode, "a node is running" in refused.stderr) == (7, True)
    three.kill()
    objects = site.bodies | fill(one.client(), BUCKET)
    one.client().delete_object(Bucket=BUCKET, Key="0")
    del objects["0"]
    site.end()
    check(export(three.data, two.data, tmp_path / "to"), tmp_path / "to", objects)
    stale = export(three.data, tmp_path / "stale")
    assert (stale.returncode, "metadata of n1, n2 is absent" in json.loads(stale.stdout)["doubts"][0]) == (8, True)
    assert exported(tmp_path / "stale", BUCKET) == site.bodies

    done("recover", "--data", three.data, "--yes")  # its history now differs from that of the others
    mixed = export(one.data, three.data, tmp_path / "mixed")
    assert "has no member in common" in mixed.stderr


def test_a_witness_and_one_machine_are_enough(site: Site, tmp_path: Path) -> None:
    one, two = site.form(2, 5)
    witness = site.machine()
    witness.serve("join", "-", "--name", witness.name, "--witness", given=one.token())
    one.wait_until(lambda status: [node["role"] != "learner" for node in status["nodes"]] == [True] * 3, "three votes")
    objects = site.bodies | fill(one.client(), BUCKET)
    assert export(witness.data, tmp_path / "to").returncode == 7
    site.end()
    check(export(witness.data, two.data, tmp_path / "to"), tmp_path / "to", objects)


def test_five_nodes_of_which_none_has_all_blobs(tmp_path: Path) -> None:
    cluster, to = start_dev(tmp_path / "data", free_port_run(5), nodes=5), tmp_path / "to"
    try:
        eventually(lambda: not cluster.status()["layout"]["in_transition"], 120, "the layout has all nodes")
        objects = fill(cluster.client(), "demo", 60)
    finally:
        cluster.stop()
    alone = export(cluster.data / "n5", to)
    assert (alone.returncode, 0 < json.loads(alone.stdout)["failed_count"] < len(objects)) == (8, True)
    assert exported(to, "demo").items() < objects.items()
    check(export(cluster.data, to), to, objects, "demo")


def test_a_machine_with_mirrors_whose_first_disk_is_lost(
    site: Site, loop_disk: Callable[..., Path], tmp_path: Path
) -> None:
    machine, disks = site.machine(), [loop_disk(1 << 30) / "s3" for _ in range(3)]
    machine.settings |= {"MYS3D_DATA": str(disks[0]), "MYS3D_SURVIVE": "1"}
    machine.serve("start", "--bucket", BUCKET, "--blobs", ",".join(str(disk / "blobs") for disk in disks))
    eventually(lambda: "healthy" in typed("status", "--data", disks[0]).stdout, 120, "the mirrors are filled", 1)
    objects = fill(s3_client(f"http://127.0.0.1:{machine.port}", ACCESS_KEY, SECRET_KEY), BUCKET)
    assert export(disks[2], tmp_path / "to").returncode == 7
    machine.kill()
    check(export(disks[0], tmp_path / "whole"), tmp_path / "whole", objects)
    shutil.rmtree(disks[0])
    lost = export(disks[2], tmp_path / "to")
    check(lost, tmp_path / "to", objects)
    assert f"the disk of {disks[0]}/blobs was not found" in lost.stderr
    moved = [shutil.move(disk, tmp_path / f"moved {number}") for number, disk in enumerate(disks[1:])]
    check(export(*moved, tmp_path / "elsewhere"), tmp_path / "elsewhere", objects)


def test_a_backup_in_a_bucket_is_exported_and_a_killed_export_continues(lone_node: DevCluster, tmp_path: Path) -> None:
    client, facts, to = lone_node.client(), lone_node.facts, tmp_path / "to"
    objects = fill(client, "demo", 1500)
    client.create_bucket(Bucket="backups")
    url, environment = f"{lone_node.node('n1')['s3']}/backups/house", lone_node.environment()
    environment |= {"MYS3D_ACCESS_KEY": facts["access_key"], "MYS3D_SECRET_KEY": facts["secret_key"]}
    subprocess.run(TODAY.words("backup", url, "--data", str(lone_node.data)), env=environment, check=True, timeout=300)
    with subprocess.Popen(TODAY.words("export", url, str(to)), env=environment) as process:
        listed = to / "_mys3d-export/objects.jsonl"
        eventually(lambda: listed.exists() and listed.stat().st_size, 120, "a batch is exported", 0.001)
        process.send_signal(signal.SIGKILL)
    assert all(path.read_bytes() == objects[f"blobs/{path.name}"] for path in to.glob("demo/blobs/*"))
    result = export(url, to, **environment)
    check(result, to, objects, "demo")
    assert 0 < json.loads(result.stdout)["written_count"] < len(objects)
    assert not list(to.rglob("*.partial")) and not (to / "_renamed").exists()


@pytest.mark.parametrize("name", [KILLED, BACKUP])
def test_a_source_on_a_read_only_mount(name: str, tmp_path: Path) -> None:
    unpacked(SECOND, tmp_path / "from")
    script = 'mount --bind -o ro "$0" "$0" && ! touch "$0/x" 2>/dev/null && exec "$@"'
    read_only = ("unshare", "--mount", "sh", "-c", script, str(tmp_path / "from"))
    if subprocess.run([*read_only, "true"], check=False).returncode:
        pytest.skip("a read-only mount needs root")
    result = export(tmp_path / "from" / name, tmp_path / "to", "--bucket", "plain", before=read_only)
    assert (result.returncode, "warning" in result.stderr) == (0, False), result.stderr


def test_a_full_destination_is_reported_and_the_export_continues(
    loop_disk: Callable[..., Path], tmp_path: Path
) -> None:
    unpacked(SECOND, tmp_path)
    disk = loop_disk(256 << 20)
    (disk / "other").write_bytes(bytes(120 << 20))
    words = (tmp_path / BACKUP, disk / "to", "--no-secret-key")
    assert export(*words).returncode == 7
    full = export(*words, "--force")
    assert (full.returncode, "is full" in full.stderr, list(disk.rglob("*.partial"))) == (1, True, [])
    (disk / "other").unlink()
    assert json.loads(export(*words).stdout)["failed_count"] == 6, "only the encrypted objects"


@pytest.fixture
def exfat(tmp_path: Path) -> Iterator[Path]:
    if os.geteuid() or not shutil.which("mount.exfat-fuse") or not shutil.which("mkfs.exfat"):
        pytest.skip("exFAT needs root, and: apt-get install exfat-fuse exfatprogs")
    disk = LoopDisk(tmp_path / "image", tmp_path / "exfat", 128 << 20, "exfat", "exfat-fuse")
    yield disk.folder
    disk.unmount()


def test_exfat_ignores_case_and_refuses_characters(lone_node: DevCluster, exfat: Path) -> None:
    keys = [*ODD_KEYS, "Photos/a", "photos/A", "photos/a", "12:30?.log", 'a\\b"', "dot./x", "dot/x", "nul.txt", "a"]
    for key in keys:
        lone_node.client().put_object(Bucket="demo", Key=key, Body=key.encode())
    lone_node.stop()
    result = export(lone_node.data, exfat / "to")
    check(result, exfat / "to", {key: key.encode() for key in keys}, "demo")
    assert "does not keep file modes" in result.stderr and not (exfat / "to/_renamed").exists()
    assert json.loads(export(lone_node.data, exfat / "to").stdout)["written_count"] == 0


def test_a_snapshot_is_compared_across_a_crash_and_exported(site: Site, tmp_path: Path) -> None:
    (one,) = site.form(1, 2)
    client, key = one.client(), {"MYS3D_ACCESS_KEY": ACCESS_KEY, "MYS3D_SECRET_KEY": SECRET_KEY}
    objects = site.bodies | fill(client, BUCKET, 2) | {"log": b""}
    for line in (b"first\n", os.urandom(20_000)):
        client.put_object(Bucket=BUCKET, Key="log", Body=line, WriteOffsetBytes=len(objects["log"]))
        objects["log"] += line
    done("snapshot", "create", "--data", one.data, BUCKET, "monday")
    client.put_object(Bucket=BUCKET, Key="log", Body=b"later\n", WriteOffsetBytes=len(objects["log"]))
    for name in ("encrypted/0", "new"):
        client.put_object(Bucket=BUCKET, Key=name, Body=b"later")
    client.delete_object(Bucket=BUCKET, Key="encrypted/parts")
    changes = (
        "changed  encrypted/0\ndeleted  encrypted/parts\nchanged  log\nadded    new\n1 added, 2 changed, 1 deleted"
    )
    diff = ("snapshot", "diff", "--data", one.data, BUCKET, "monday")
    assert done(*diff).strip() == changes
    one.kill()
    check(export(one.data, tmp_path / "from-node", "--snapshot", "monday"), tmp_path / "from-node", objects)
    one.serve("start")
    assert [done(*diff).strip() for _ in ("by a scan", "by the rebuilt index")] == [changes] * 2
    done("backup", "--data", one.data, tmp_path / "backup")
    result = export(tmp_path / "backup", tmp_path / "from-backup", "--snapshot", "monday", **key)
    check(result, tmp_path / "from-backup", objects)
