"""Outside the maintenance window an idle node neither reads nor writes its hard disks, however it is polled.

Run by `make idle`, as root. The counters are those of the loop devices. The polls begin with the last request, as they
would on a monitored machine, and are repeated once the kernel's caches are dropped. CPU time is only printed.
"""

import os
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from random import Random
from urllib.request import urlopen

import pytest

from bench.console import cpu_seconds, opener
from mys3d.bench.network import run_tool
from tests.campaigns.checks import Verdict
from tests.campaigns.client import Connection, NoAnswer, NotSent
from tests.campaigns.cluster import BUCKET, KEYS, START_SECONDS
from tests.campaigns.coded import Fleet
from tests.campaigns.disks import HardDisk
from tests.campaigns.machine import DISK_BYTES, Machine, hard_disks_of
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually

OBJECTS = 100_000
LARGE_EVERY = 500  # such an object is erasure-coded
CLIENTS = 16
POLL_SECONDS = 15.0
SETTLE_SECONDS, SETTLE_SECONDS_MIN = 1200.0, 200.0
IDLE_SECONDS = 3600.0
WRITE_BACK_SECONDS = 45.0  # Linux writes dirty pages within this time, unless it is configured otherwise
HEALTH_CHECKS = ("live", "ready", "cluster")

Poll = Callable[[], None]


def fill(ports: Sequence[int], numbers: range) -> None:
    def put_some(client: int) -> None:
        dice = Random(f"{client}/{numbers}")
        with closing(Connection("127.0.0.1", ports[client % len(ports)], KEYS, 120.0)) as connection:
            for number in numbers[client::CLIENTS]:
                size = 1 << 20 if number % LARGE_EVERY == 0 else dice.choice((100, 100, 1000, 1000, 3000, 10_000))
                answer = connection.ask("PUT", f"/{BUCKET}/{number % 100}/{number}", body=dice.randbytes(size))
                assert answer.status == 200, answer.body

    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(put_some, range(CLIENTS)))


def window(hours: int) -> str:
    """Two hours that begin in so many hours."""
    start = datetime.now(UTC) + timedelta(hours=hours)
    return f"{start:%H:%M}-{start + timedelta(hours=2):%H:%M} UTC"


def fetch(url: str) -> None:
    with urlopen(url, timeout=60) as response:
        response.read()


def poll_of(machine: Machine) -> Poll:
    """Ask what a terminal, a browser with the overview, a load balancer and Prometheus ask."""
    browser, console = opener(machine.place.data)

    def poll() -> None:
        machine.say("status")
        for page in ("/", "/state"):
            with browser.open(f"{console}{page}", timeout=60) as response:
                assert "sign-in" not in response.url
                response.read()
        for check in HEALTH_CHECKS:
            fetch(f"{console}/_mys3d/health/{check}")
        fetch(f"{console}/metrics")

    return poll


def keep_polling(polls: Sequence[Poll], seconds: float) -> None:
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        for poll in polls:
            poll()
        time.sleep(max(0.0, min(began + POLL_SECONDS, end) - time.monotonic()))


def cpu_percent(pids: Sequence[int], wait: Callable[[], None]) -> str:
    began, before = time.monotonic(), [cpu_seconds(pid) for pid in pids]
    wait()
    seconds = time.monotonic() - began
    return ", ".join(f"{100 * (cpu_seconds(pid) - at) / seconds:.2f} %" for pid, at in zip(pids, before, strict=True))


def measure(
    disks: Sequence[HardDisk], pids: Sequence[int], polls: Sequence[Poll], scale: float, verdict: Verdict
) -> Counter[str]:
    """Call it right after the last request. Returns the accesses of all disks in the idle time.

    Dirty pages are written before it and at its end, since some kernels are configured to keep them for many minutes.
    """
    settle_seconds, idle_seconds = max(SETTLE_SECONDS_MIN, SETTLE_SECONDS * scale), IDLE_SECONDS * scale
    keep_polling(polls, settle_seconds - WRITE_BACK_SECONDS)
    for disk in disks:
        disk.write_back()
    keep_polling(polls, WRITE_BACK_SECONDS - POLL_SECONDS)
    for disk in disks:
        disk.order("wake")  # it forgets what was read so far
    before = sum((disk.accesses() for disk in disks), Counter[str]())
    verdict.figures["CPU of each node, polled"] = cpu_percent(pids, lambda: keep_polling(polls, idle_seconds))
    found = sum((disk.accesses() for disk in disks), Counter[str]()) - before
    if found["reads"]:
        verdict.figures["read last"] = ", ".join([name for disk in disks for name in disk.files_read()][:12])
    for disk in disks:
        disk.write_back()
    dirty = sum((disk.accesses() for disk in disks), Counter[str]()) - before - found
    found["sectors left dirty"] = dirty["written sectors"]
    said = ", ".join(f"{found[what]:,} {what}" for what in ("reads", "writes", "written sectors", "sectors left dirty"))
    verdict.figures[f"{idle_seconds:.0f} s, from {settle_seconds - POLL_SECONDS:.0f} s after the last request"] = said
    pause_seconds = max(60.0, idle_seconds / 12)
    verdict.figures["CPU of each node, not polled"] = cpu_percent(pids, lambda: time.sleep(pause_seconds))
    return found


def poll_without_caches(disks: Sequence[HardDisk], polls: Sequence[Poll], verdict: Verdict) -> None:
    """Polls that come rarely, or on a machine that is short of memory, find nothing in the kernel's caches."""
    for disk in disks:
        disk.forget_everything()
        disk.order("wake")
    before = sum(disk.accesses()["reads"] for disk in disks)
    keep_polling(polls, 3 * POLL_SECONDS)
    count = sum(disk.accesses()["reads"] for disk in disks) - before
    verdict.figures["polled after the kernel's caches were dropped"] = f"{count} reads"
    if count:
        verdict.problems.append(f"without caches they read {[name for disk in disks for name in disk.files_read()]}")


def run(fleet: Fleet, count: int, scale: float, seed: int) -> None:
    objects_count, verdict = int(OBJECTS * scale), Verdict(f"idle, {count} x 4 disks", seed)
    machines = [fleet.add([DISK_BYTES] * 4) for _ in range(count)]
    ports, disks = [machine.place.port for machine in machines], hard_disks_of(*machines)
    fill(ports, range(objects_count - 100))
    fleet.settle(1)
    fleet.cluster.call("settings", maintenance_window=window(6))
    polls = [poll_of(machine) for machine in machines]
    fill(ports, range(objects_count - 100, objects_count))
    verdict.figures["objects"] = f"{objects_count:,}, of them {fleet.status()['coding']['coded_blobs']} coded"
    found = measure(disks, [node.pid for node in fleet.cluster.nodes.values()], polls, scale, verdict)
    # A flush without data comes from a `sync` of another process, and a sleeping drive answers it.
    if found["reads"] or found["written sectors"] or found["sectors left dirty"]:
        verdict.problems.append(f"the disks were used: {dict(found)}")
    poll_without_caches(disks, polls, verdict)
    verdict.problems += [f"{node.name} has ended" for node in fleet.cluster.nodes.values() if not node.is_running]

    failed = next(disk for disk in hard_disks_of(machines[-1]) if not any(disk.folder.rglob("journal")))
    failed.order("fail")
    fleet.cluster.call("settings", maintenance_window=window(-1))
    seconds = machines[-1].wait_until_noticed([failed])
    verdict.figures["a disk that failed in its sleep"] = f"found {seconds:.0f} s after the window opened"
    verdict.conclude()


@pytest.mark.campaign
def test_the_disks_of_one_machine_are_left_alone(home_fleet: Fleet, scale: float, seed: int) -> None:
    run(home_fleet, 1, scale, seed)


@pytest.mark.campaign
def test_the_disks_of_three_machines_are_left_alone(home_fleet: Fleet, scale: float, seed: int) -> None:
    run(home_fleet, 3, scale, seed)


@contextmanager
def minio_on(program: Path, folder: Path, port: int, logs: Path) -> Iterator[int]:
    """Run MinIO with its default scanner on four disks. Yields its process ID."""
    settings = {"MINIO_ROOT_USER": KEYS.access_key, "MINIO_ROOT_PASSWORD": KEYS.secret_key, "MINIO_UPDATE": "off"}
    settings |= {"MINIO_PROMETHEUS_AUTH_TYPE": "public", "MINIO_BROWSER": "off", "HOME": str(logs)}
    words = [str(program), "server", f"--address=127.0.0.1:{port}", f"{folder}/d{{1...4}}"]
    with (
        (logs / "minio.log").open("wb") as log,
        subprocess.Popen(words, env=os.environ | settings, stdout=log, stderr=log) as process,
    ):
        try:
            yield process.pid
        finally:
            process.kill()


@pytest.mark.campaign
def test_minio_is_measured_in_the_same_way(
    minio_program: Path,
    own_world: Path,
    hard_disk: Callable[[Path, int, int], HardDisk],
    tmp_path: Path,
    scale: float,
    seed: int,
) -> None:
    disks = [hard_disk(own_world, number, 2 * DISK_BYTES) for number in range(1, 5)]
    port, verdict = (
        free_port_run(1),
        Verdict(f"idle, MinIO {run_tool(str(minio_program), '--version').split()[2]}", seed),
    )

    def has_made_bucket() -> bool:
        with closing(Connection("127.0.0.1", port, KEYS)) as connection, suppress(NotSent, NoAnswer):
            return connection.ask("PUT", f"/{BUCKET}").status == 200
        return False

    def poll() -> None:
        for path in (*(f"health/{check}" for check in HEALTH_CHECKS), "v2/metrics/cluster"):
            fetch(f"http://127.0.0.1:{port}/minio/{path}")

    with minio_on(minio_program, own_world, port, tmp_path) as pid:
        eventually(has_made_bucket, START_SECONDS, "MinIO serves", 0.5)
        fill([port], range(int(OBJECTS * scale)))
        assert all(disk.accesses()["written sectors"] for disk in disks), "the counters count"
        measure(disks, [pid], [poll], scale, verdict)
    verdict.conclude()
