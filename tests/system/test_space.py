"""The space of deleted objects comes back on real nodes: `mys3d reclaim`, and real file systems (`make space`).

The campaign needs root: it mounts ext4, XFS and btrfs on loop devices. Each disk carries everything of its node:
journal, registry and blobs.
"""

import hashlib
import json
import os
import random
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from mys3d.limits import KIB, MIB
from tests.node.gateways.running import running

DISK_BYTES = 400 * MIB
FILLINGS = {
    "small": [40 * KIB, 60 * KIB],  # too small to be punched out
    "large": [MIB, 5 * MIB],
    "mixed": [*[KIB, 20 * KIB, 60 * KIB] * 8, 100 * KIB, 300 * KIB, MIB, 5 * MIB],
}
RETURN_SECONDS = 240.0  # a disk with room is looked at once a minute, and btrfs commits twice a minute


class Objects:
    """A client of one node that remembers what was acknowledged."""

    def __init__(self, cluster: Any, sizes: list[int]) -> None:
        self.cluster, self.sizes, self.dice = cluster, sizes, random.Random(len(sizes))
        self.s3 = cluster.client(retries={"max_attempts": 0, "mode": "standard"})
        self.held: dict[str, tuple[int, bytes]] = {}

    def write(self, bytes_max: float) -> int:
        """Put objects until so many bytes are written or the node refuses one; return the bytes."""
        written = 0
        while written < bytes_max:
            key, body = self.dice.randbytes(8).hex(), self.dice.randbytes(self.dice.choice(self.sizes))
            try:
                self.s3.put_object(Bucket="demo", Key=key, Body=body)
            except ClientError as error:
                if error.response["ResponseMetadata"]["HTTPStatusCode"] != 503:
                    raise
                break
            self.held[key] = len(body), hashlib.sha256(body).digest()
            written += len(body)
        return written

    def delete(self, keys: list[str]) -> int:
        for start in range(0, len(keys), 1000):
            named = [{"Key": key} for key in keys[start : start + 1000]]
            assert "Errors" not in self.s3.delete_objects(Bucket="demo", Delete={"Objects": named})
        return sum(self.held.pop(key)[0] for key in keys)

    def check(self) -> None:
        for key, (_, digest) in self.held.items():
            assert hashlib.sha256(self.s3.get_object(Bucket="demo", Key=key)["Body"].read()).digest() == digest, key

    def directory(self) -> dict[str, Any]:
        return self.cluster.status()["nodes"][0]["disk"]["directories"][0]


def free_bytes(folder: Path) -> int:
    found = os.statvfs(folder)
    return found.f_bavail * found.f_frsize


def fill_and_free(disk: Path, sizes: list[int], tools: Any, port: int) -> str:
    """Fill a disk, delete half, then all; no operator helps. Return the figures."""
    cluster = tools.start_dev(disk / "data", port, nodes=1)
    try:
        assert cluster.command("settings", "gc_period_ms=2000").returncode == 0
        objects, pid, empty = Objects(cluster, sizes), cluster.node("n1")["pid"], free_bytes(disk)
        filled, count = objects.write(DISK_BYTES), len(objects.held)
        assert objects.directory()["room_bytes"] < 5 * MIB
        full, began = free_bytes(disk), time.monotonic()
        deleted = objects.delete(list(objects.held)[::2])
        tools.eventually(lambda: objects.directory()["is_writable"], RETURN_SECONDS, f"{disk} takes blobs", 0.5)
        writable_seconds = time.monotonic() - began

        def has_settled() -> bool:
            return free_bytes(disk) - full > 0.8 * deleted

        tools.eventually(has_settled, RETURN_SECONDS, f"the space of half of the objects is back on {disk}", 1.0)
        half_seconds = time.monotonic() - began
        assert objects.write(deleted / 2) >= deleted / 2
        objects.check()
        began = time.monotonic()
        objects.delete(list(objects.held))

        def is_empty() -> bool:
            found = objects.directory()
            is_gone = found["blobs_count"] == found["reclaimable_bytes"] == 0
            return is_gone and empty - free_bytes(disk) < 0.1 * filled  # journal, registry and audit log have grown

        tools.eventually(is_empty, RETURN_SECONDS, f"the space of all objects is back on {disk}", 1.0)
        all_seconds, left = time.monotonic() - began, empty - free_bytes(disk)
        assert sum(path.stat().st_size for path in disk.rglob("*.volume")) <= 4 * KIB
        assert objects.write(10 * MIB) >= 10 * MIB
        objects.check()
        os.kill(pid, 0)  # it never died and came back
    finally:
        cluster.stop()
    return (
        f"{count} objects, {filled // MIB} MiB; half deleted: writable after {writable_seconds:.0f} s, 80 % of their "
        f"space back after {half_seconds:.0f} s; all deleted: {left / MIB:.1f} MiB in use after {all_seconds:.0f} s"
    )


@pytest.mark.campaign
@pytest.mark.parametrize("file_system", ["ext4", "xfs", "btrfs"])
def test_a_full_disk_gets_its_space_back(loop_disk: Callable[..., Path], tools: Any, file_system: str) -> None:
    """The three fillings run side by side, since they mostly wait."""
    disks = {name: (loop_disk(DISK_BYTES, file_system), tools.free_port_run(1)) for name in FILLINGS}
    with ThreadPoolExecutor(len(FILLINGS)) as threads:
        runs = {
            name: threads.submit(fill_and_free, disk, FILLINGS[name], tools, port)
            for name, (disk, port) in disks.items()
        }
    for name, run in runs.items():
        print(f"\n{file_system}, {name}: {run.exception() or run.result()}", end="")
    for run in runs.values():
        run.result()


@pytest.mark.campaign
@pytest.mark.parametrize("file_system", ["ext4", "xfs", "btrfs"])
def test_a_reclaim_frees_a_full_disk_at_once(loop_disk: Callable[..., Path], tools: Any, file_system: str) -> None:
    """With the default period of garbage collection."""
    cluster = tools.start_dev(loop_disk(DISK_BYTES, file_system) / "data", tools.free_port_run(1), nodes=1)
    try:
        objects = Objects(cluster, FILLINGS["mixed"])
        objects.write(DISK_BYTES)
        deleted, began = objects.delete(list(objects.held)[::2]), time.monotonic()
        done = cluster.command("reclaim", "--all", timeout=RETURN_SECONDS)
        seconds = time.monotonic() - began
        assert done.returncode == 0, done.stdout + done.stderr
        assert objects.directory()["reclaimable_bytes"] == 0
        assert objects.write(deleted / 2) >= deleted / 2
        objects.check()
    finally:
        cluster.stop()
    print(f"\n{file_system}: mys3d reclaim --all freed {deleted // MIB} MiB in {seconds:.0f} s", end="")


def files_with(data: Path, pieces: list[bytes]) -> set[str]:
    """The top folders of each node in which a file has one of these pieces."""
    found = set()
    for path in data.rglob("*"):
        try:
            content = path.read_bytes() if path.is_file() else b""
        except FileNotFoundError:
            continue
        if any(piece in content for piece in pieces):
            found.add("/".join(path.relative_to(data).parts[:2]))
    return found


@pytest.mark.slow
def test_a_purge_leaves_deleted_content_in_no_file_of_any_node(own_cluster: Any) -> None:
    s3, dice = own_cluster.client(), random.Random(1)
    bodies = {f"k{n}": dice.randbytes(size) for n, size in enumerate([KIB, KIB, 20 * KIB, 20 * KIB, MIB, MIB] * 3)}
    for key, body in bodies.items():
        s3.put_object(Bucket="demo", Key=key, Body=body)
    place = {"Bucket": "demo", "Key": "parts"}
    place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
    bodies["parts"] = dice.randbytes(MIB)
    tag = s3.upload_part(**place, PartNumber=1, Body=bodies["parts"])["ETag"]
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [{"ETag": tag, "PartNumber": 1}]})
    pieces = []
    for key in list(bodies)[::2]:
        s3.delete_object(Bucket="demo", Key=key)
        body = bodies.pop(key)
        pieces += [body[:32], body[len(body) // 2 :][:32], body[-32:]]
    assert {"n1/journal", "n2/blobs"} <= files_with(own_cluster.data, pieces)
    done = own_cluster.command("reclaim", "--all", timeout=180)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "No volume, journal or registry holds" in done.stdout
    assert files_with(own_cluster.data, pieces) == set()
    for name in own_cluster.names:
        client = own_cluster.client(name)
        assert all(client.get_object(Bucket="demo", Key=key)["Body"].read() == body for key, body in bodies.items())


@pytest.mark.slow
@pytest.mark.parametrize("gateways", ["0", "1"])
def test_a_reclaim_waits_for_a_download_of_a_deleted_object(tmp_path: Path, tools: Any, gateways: str) -> None:
    with running(tmp_path, gateways=gateways) as node:
        bucket, body = node.bucket(), random.Random(2).randbytes(40 * MIB)
        node.s3.put_object(Bucket=bucket, Key="film", Body=body)
        download = node.s3.get_object(Bucket=bucket, Key="film")["Body"]
        node.s3.delete_object(Bucket=bucket, Key="film")
        words = [sys.executable, "-m", "mys3d", "reclaim", "--json", "--data", str(node.data)]
        pipe = subprocess.PIPE
        with subprocess.Popen(words, env=tools.clean_environment(), stdout=pipe, stderr=pipe, text=True) as reclaim:
            assert reclaim.stderr is not None
            assert any("waiting for uploads and downloads on" in line for line in reclaim.stderr)
            with pytest.raises(subprocess.TimeoutExpired):
                reclaim.wait(6)  # longer than a reclaim takes that has nothing to wait for
            assert download.read() == body
            result = json.loads(reclaim.communicate(timeout=120)[0])
        assert (reclaim.returncode, result["is_complete"], result["nodes"][0]["freed_bytes"]) == (0, True, 40 * MIB)
        assert sum(path.stat().st_size for path in node.data.rglob("*.volume")) == 4 * KIB
