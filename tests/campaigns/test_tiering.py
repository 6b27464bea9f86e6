"""One machine with hard disks and SSDs, on loop devices whose classes are declared. Needs root."""

import json
import os
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from tests.campaigns.client import Connection
from tests.campaigns.cluster import BUCKET, HEAL_SECONDS, KEYS
from tests.campaigns.machine import DISK_BYTES, Machine
from tests.campaigns.workload import NOISE
from tests.duties.window import HOUR, window_text
from tests.harness.disks import LoopDisk

pytestmark = pytest.mark.campaign

SCALE = float(os.environ.get("MYS3D_CAMPAIGN_SCALE") or 1)
HARD_COUNT, SSDS_COUNT = 4, 3  # the data directory is on the first hard disk
SMALL_SIZES, LARGE_BYTES = (100, 20_000, 400_000), 3 << 20
SETTLING_SECONDS = 45.0  # without a request to a hard disk


def classes(folder: Path, ssds_count: int) -> str:
    kinds = ["hdd"] * (HARD_COUNT + SSDS_COUNT - ssds_count) + ["ssd"] * ssds_count
    return ",".join(f"{folder}/n1/d{number}={kind}" for number, kind in enumerate(kinds, 1))


def body_of(key: str) -> bytes:
    return key.encode() + NOISE[: int(key.rpartition("/")[2])]


def ask(machine: Machine, method: str, keys: Sequence[str]) -> None:
    connection = Connection(machine.place.host, machine.place.port, KEYS)
    try:
        for key in keys:
            answer = connection.ask(method, f"/{BUCKET}/{key}", body=body_of(key) if method == "PUT" else b"")
            assert answer.status in (200, 204), f"{method} {key}: {answer.status} {answer.code}"
            assert method != "GET" or not key or answer.body == body_of(key)
    finally:
        connection.close()


def keys_of(prefix: str, count: int, sizes: Sequence[int] = SMALL_SIZES) -> list[str]:
    return [f"{prefix}/{number}/{sizes[number % len(sizes)]}" for number in range(count)]


def requests_to(disks: Sequence[LoopDisk]) -> tuple[int, int]:
    """The sectors read, and those written or discarded. An empty flush comes from any process that calls `sync`.

    Dirty pages are written first. Some kernels keep them for many minutes, and they belong to the time of their cause.
    """
    for disk in disks:
        disk.write_back()
    rows = [list(map(int, Path(f"/sys/dev/block/{disk.device}/stat").read_text().split())) for disk in disks]
    return sum(row[2] for row in rows), sum(row[6] + row[13] for row in rows)


def forget_cached(disks: Sequence[LoopDisk]) -> None:
    """Take the indexes and volumes out of the page cache, as days of other work would."""
    for path in (path for disk in disks for name in ("*.sst", "*.volume") for path in disk.folder.rglob(name)):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def changed_since(disks: Sequence[LoopDisk], began: float) -> list[Path]:
    found = ((path, path.stat()) for disk in disks for path in disk.folder.rglob("*"))
    return [path for path, status in found if max(status.st_ctime, status.st_atime) > began]


def is_tiered(machine: Machine, small_count: int) -> bool:
    (node,) = json.loads(machine.say("disk", "list", "--json"))["nodes"]
    hard, ssds = ([each for each in node["disks"] if each["disk_class"] == kind] for kind in ("hdd", "ssd"))
    has_small = all(each["metadata"] == "current" and each["blobs_count"] >= small_count for each in ssds)
    is_apart = not any(each["blobs_count"] for each in hard) and not any(each["shards_count"] for each in ssds)
    return has_small and is_apart and all(each["metadata"] == "none" and each["shards_count"] for each in hard)


def leaves_hard_disks_alone(machine: Machine, small: Sequence[str], large: Sequence[str]) -> None:
    hard, ssds = machine.disks[:HARD_COUNT], machine.disks[HARD_COUNT:]
    machine.say("settings", f"maintenance_window={window_text(int(1000 * (time.time() + 6 * HOUR)), HOUR)}")
    forget_cached(hard)  # before they rest, because listing a directory writes its access time
    seen, since = requests_to(hard), time.monotonic()

    def is_settled() -> bool:
        nonlocal seen, since
        if (now := requests_to(hard)) != seen:
            seen, since = now, time.monotonic()
        return time.monotonic() - since >= SETTLING_SECONDS

    machine.cluster.wait_for(is_settled, 20 * 60, "the hard disks rest")
    began = time.time()
    before, on_ssds, count, until = requests_to(hard), requests_to(ssds), 0, time.monotonic() + 300 * SCALE
    while time.monotonic() < until:
        new = keys_of(f"new-{count}", 30)
        steps = (("PUT", new), ("GET", [*new, *small[:30], ""]), ("HEAD", large), ("PUT", small[:3]), ("DELETE", new))
        for method, keys in steps:
            ask(machine, method, keys)
            count += len(keys)
        time.sleep(1.0)  # keeps the deleted objects from filling the SSDs before the window
    time.sleep(SETTLING_SECONDS)
    after = requests_to(hard)
    print(
        f"{count} requests: sectors of hard disks: {after[0] - before[0]} read, {after[1] - before[1]} written;",
        end=" ",
    )
    print(f"of SSDs: {requests_to(ssds)[1] - on_ssds[1]} written")
    assert after == before, changed_since(hard, began)
    assert machine.status()["health"] == "healthy"  # not earlier: finding the node reads the stamp of each disk
    ask(machine, "GET", large)
    assert requests_to(hard)[0] > before[0], "the counters see a read"


@pytest.mark.parametrize("kind", ["new", "existing"])
def test_small_objects_wake_no_hard_disk(form_machine: Callable[..., Machine], own_world: Path, kind: str) -> None:
    environment = {"MYS3D_GC_PERIOD_MS": "2000", "MYS3D_ERASURE_CODING_AFTER_MS": "0"}
    declared = classes(own_world, SSDS_COUNT if kind == "new" else 0)
    machine = form_machine([DISK_BYTES] * (HARD_COUNT + SSDS_COUNT), MYS3D_DISK_CLASSES=declared, **environment)
    machine.wait_until_protected(2)
    small, large = keys_of("small", int(1500 * SCALE)), keys_of("large", int(60 * SCALE), [LARGE_BYTES])
    ask(machine, "PUT", [*small, *large])
    machine.cluster.kill("n1")
    machine.cluster.environment["MYS3D_DISK_CLASSES"] = classes(own_world, SSDS_COUNT)
    machine.start()
    if kind == "existing":
        assert "mys3d disk tiering on" in machine.say("disk", "tiering") and not is_tiered(machine, len(small))
        print(machine.command("disk", "tiering", "on", "--yes", "--no-wait").stderr)
        machine.cluster.kill("n1")
        for disk in machine.disks:
            disk.cut_power()
        machine.start()
        print(machine.say("disk", "tiering", "on", "--yes"))
    machine.cluster.wait_for(lambda: is_tiered(machine, len(small)), HEAL_SECONDS, "each tier has its data")
    print(machine.say("disk", "list"), machine.say("disk", "tiering"))
    leaves_hard_disks_alone(machine, small, large)
    for disk in machine.disks[-2:]:
        disk.fail()
    ask(machine, "GET", [*small, *large])
    machine.cluster.wait_for(lambda: machine.status().get("tolerance", {}).get("disks") == 2, HEAL_SECONDS, "repair")
