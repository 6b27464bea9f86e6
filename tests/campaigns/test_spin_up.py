"""Hard disks that take 30 s to spin up delay requests, and nothing else. One that hangs is still found.

Run by `make spin-up`, as root. Each disk stalls at the first read or write that reaches its device, so disks that are
woken one after the other take a multiple of that time.
"""

import math
import os
import signal
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from random import Random

import pytest

from mys3d import limits
from mys3d.cli.admin_client import ask, health
from mys3d.cli.failure import Failure
from mys3d.cli.nodes import RunningNode, read_node
from tests.campaigns.checks import Verdict, judge, sweep
from tests.campaigns.client import Connection
from tests.campaigns.cluster import BUCKET, KEYS
from tests.campaigns.coded import Fleet
from tests.campaigns.disks import HardDisk
from tests.campaigns.machine import DISK_BYTES, hard_disks_of
from tests.campaigns.workload import MIXED, Plan, Recorder, Workload
from tests.duties.window import HOUR, window_text

SPIN_UP_SECONDS = 30.0
DELAY_SECONDS_MAX = 45.0  # less than two spin-ups
LOAD_SECONDS = 40.0
ROUNDS = 5
# What a node logs when it gives up a disk, a mirror, a peer or its leadership.
GIVING_UP = ("is out of service", "blobs.offline", "peer disconnected", "event='leader'", "written as copies")


def form(fleet: Fleet, count: int, dice: Random) -> None:
    for _ in range(count):
        fleet.add([DISK_BYTES] * 4)
    fleet.settle(1, is_coded=True)
    fleet.put(dice, 4, 5 << 20, 9 << 20)
    fleet.put(dice, 20, 20_000, 200_000)


def put_to_sleep(fleet: Fleet, disks: Sequence[HardDisk], seconds: float) -> None:
    """A disk goes to sleep only when it has had no access for a while."""
    for disk in disks:
        disk.write_back()
    while True:
        before = [disk.accesses() for disk in disks]
        fleet.cluster.wait(limits.disk_rest_seconds + 1)
        if before == [disk.accesses() for disk in disks]:
            break
    for disk in disks:
        disk.order(f"sleep {seconds}")


def wait_for_the_timer(fleet: Fleet, disks: Sequence[HardDisk]) -> None:
    """The manual asks for a timer of at least a minute, and a node still writes for a while after its last request."""
    counts, written_at = list[int](), 0.0

    def has_run_out() -> bool:
        nonlocal counts, written_at
        if counts != (now := [disk.accesses()["written sectors"] for disk in disks]):
            counts, written_at = now, time.monotonic()
        return time.monotonic() - written_at >= limits.lookup_pause_seconds

    for disk in disks:
        disk.write_back()
    fleet.cluster.wait_for(has_run_out, 10 * limits.lookup_pause_seconds, "no disk is written for a minute")


@contextmanager
def watched(fleet: Fleet, problems: list[str]) -> Iterator[None]:
    """Ask each node for its status and readiness every second of the block, and look at the logs afterwards."""
    nodes = [read_node(machine.place.data) for machine in fleet.machines]
    logged = {words: fleet.cluster.count_logged(words) for words in GIVING_UP}
    halt = threading.Event()

    def poll(node: RunningNode) -> None:
        while not halt.wait(1.0):
            try:
                status = ask(node, "GET", "/status")
            except Failure as failure:
                problems.append(f"{node.name} gave no status: {failure}")
                continue
            if status["health"] != "healthy":
                problems.append(f"{node.name} said {status['health']}: {status['problems']}")
            if not health(node, "ready", 5.0):
                problems.append(f"{node.name} was not ready")

    threads = [threading.Thread(target=poll, args=(node,)) for node in nodes]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        halt.set()
        for thread in threads:
            thread.join()
    problems += [f"logged: {words}" for words, count in logged.items() if fleet.cluster.count_logged(words) > count]


def cut_power(fleet: Fleet) -> None:
    """Writes that wait for a disk are lost, and no node lives to hear of it."""
    for node in fleet.cluster.nodes.values():
        node.is_wanted = False
        os.kill(node.pid, signal.SIGKILL)
    disks = hard_disks_of(*fleet.machines)
    for disk in disks:
        disk.order("fail")
    fleet.cluster.kill(*fleet.cluster.names)
    for disk in disks:
        disk.fail()
        disk.unmount()
        disk.order("wake")
        disk.mount()
    for name in fleet.cluster.names:
        fleet.cluster.launch(name)


def read_cold(fleet: Fleet, verdict: Verdict) -> None:
    """A download needs the registry, the indexes and shards on all disks, and none of them is in memory."""
    disks = hard_disks_of(*fleet.machines)
    fleet.cluster.wait(limits.carried_report_seconds)  # the journal is written this late for the last small upload
    wait_for_the_timer(fleet, disks)
    for disk in disks:
        disk.write_back()
        disk.forget_cached()
    for machine in fleet.machines:  # what `watched` reads
        machine.status()
    put_to_sleep(fleet, disks, SPIN_UP_SECONDS)
    place, began = fleet.machines[0].place, time.monotonic()
    with watched(fleet, verdict.problems), closing(Connection(place.host, place.port, KEYS, 120.0)) as connection:
        answer = connection.ask("GET", f"/{BUCKET}/o0")
    verdict.figures["download with cold caches"] = f"{(seconds := time.monotonic() - began):.1f} s"
    if answer.body != fleet.objects["o0"] or not SPIN_UP_SECONDS - 5 < seconds < DELAY_SECONDS_MAX:
        verdict.problems.append(f"the download got {answer.status} after {seconds:.1f} s")
    for disk in disks:
        disk.order("wake")


@pytest.mark.campaign
@pytest.mark.parametrize("count", [1, 3])
def test_a_spin_up_only_delays_requests(count: int, home_fleet: Fleet, seed: int, scale: float) -> None:
    fleet, dice, verdict = home_fleet, Random(seed), Verdict(f"spin-up, {count} x 4 disks", seed)
    form(fleet, count, dice)
    cluster, disks = fleet.cluster, hard_disks_of(*fleet.machines)
    plan = Plan(seed, 8, 20, MIXED | {"parts": 5}, large_percent=3.0, pause_seconds=0.2, answer_seconds=120.0)
    rounds_count, delays, earlier, keys = max(1, int(ROUNDS * scale)), [], list[Recorder](), set[str]()
    for number in range(2 * rounds_count):
        sleepers = [disks, hard_disks_of(dice.choice(fleet.machines)), dice.sample(disks, 2)][number // 2 % 3]
        put_to_sleep(fleet, sleepers, SPIN_UP_SECONDS)
        with Workload(cluster, plan, first=number * plan.clients) as workload:
            if number % 2:
                cluster.wait(dice.uniform(1, LOAD_SECONDS))
                cut_power(fleet)
            else:
                with watched(fleet, verdict.problems):
                    cluster.wait(LOAD_SECONDS)
        if not number % 2:
            delays.append(max(latency for each in workload.recorders for latency in each.latencies))
            failures = [each.last_failure for each in workload.recorders if each.last_failure]
            verdict.problems += [f"{workload.failed_count} requests failed: {failures}"] * bool(workload.failed_count)
            print(f"round {number}: slowest request {delays[-1]:.1f} s, problems: {verdict.problems}", flush=True)
        earlier += workload.recorders
        keys.update(workload.keys)
        for disk in disks:
            disk.order("wake")
        cluster.heal()
    with Workload(cluster, plan, first=2 * rounds_count * plan.clients) as workload:
        cluster.wait_for(lambda: workload.acknowledged_count >= 30, 120, "writes flow")
    workload.also += earlier
    judge(verdict, workload, sweep(cluster, sorted(keys.union(workload.keys))), rate_min=0.0)
    verdict.figures = {
        "spin-ups under load, and as many with a power cut": str(rounds_count),
        "writes acknowledged": f"{sum(len(each.acknowledged) for each in (*earlier, *workload.recorders)):,}",
        "slowest request of each spin-up": ", ".join(f"{delay:.1f} s" for delay in delays),
    }
    verdict.problems += [f"a request took {delay:.1f} s" for delay in delays if delay > DELAY_SECONDS_MAX]
    verdict.problems += ["void: no request met a spin-up"] * (max(delays) < SPIN_UP_SECONDS - 5)
    read_cold(fleet, verdict)
    verdict.problems += cluster.crashes + cluster.ailments()
    verdict.conclude()


def download_beside_small_requests(fleet: Fleet, verdict: Verdict, what: str, stop: int) -> None:
    """The first bytes of a large object need a hard disk. Status, and a small object on the SSDs, must not wait."""
    disks, place, halt = hard_disks_of(*fleet.machines)[2:], fleet.machines[0].place, threading.Event()
    for disk in disks:
        disk.write_back()
        disk.forget_cached()
    fleet.machines[0].status()  # what `watched` reads
    put_to_sleep(fleet, disks, SPIN_UP_SECONDS)
    before, delays = [disk.accesses() for disk in disks], [0.0]

    def read_small() -> None:
        with closing(Connection(place.host, place.port, KEYS, 120.0)) as connection:
            while not halt.wait(0.5):
                began = time.monotonic()
                is_right = connection.ask("GET", f"/{BUCKET}/o4").body == fleet.objects["o4"]
                delays.append(time.monotonic() - began if is_right else math.inf)

    with (
        watched(fleet, verdict.problems),
        closing(Connection(place.host, place.port, KEYS, 120.0)) as connection,
        ThreadPoolExecutor(1) as threads,
    ):
        reading, began = threads.submit(read_small), time.monotonic()
        try:
            answer = connection.ask("GET", f"/{BUCKET}/o0", headers=[("range", f"bytes=0-{stop - 1}")])
            seconds = time.monotonic() - began
            fleet.cluster.wait(10)  # the other disks were woken a little later
        finally:
            halt.set()
        reading.result()
    verdict.figures[what] = f"{seconds:.1f} s, small objects meanwhile at most {max(delays):.2f} s"
    if answer.body != fleet.objects["o0"][:stop] or not SPIN_UP_SECONDS - 5 < seconds < DELAY_SECONDS_MAX:
        verdict.problems.append(f"{what} got {answer.status} after {seconds:.1f} s")
    verdict.problems += [f"{what} delayed a small object"] * (max(delays) > SPIN_UP_SECONDS / 3)
    asleep = [disk.folder.name for disk, count in zip(disks, before, strict=True) if disk.accesses() == count]
    verdict.problems += [f"{what} did not wake {asleep}"] * bool(asleep)


@pytest.mark.campaign
@pytest.mark.parametrize("gateways_count", [0, 1])
def test_a_cold_index_delays_only_the_large_object(gateways_count: int, home_fleet: Fleet, seed: int) -> None:
    fleet, dice = home_fleet, Random(seed)
    verdict = Verdict(f"spin-up beside SSDs, {gateways_count} worker processes", seed)
    classes = ",".join(f"{fleet.folder}/n1/d{number}={'ssd' if number < 3 else 'hdd'}" for number in range(1, 7))
    fleet.cluster.environment |= {"MYS3D_DISK_CLASSES": classes, "MYS3D_GATEWAYS": str(gateways_count)}
    machine = fleet.add([DISK_BYTES] * 6)
    machine.say("survive", "1", "--yes")
    fleet.settle(1, is_coded=True)
    fleet.put(dice, 4, 5 << 20, 9 << 20)
    fleet.put(dice, 1, 20_000, 200_000)
    fleet.settle(1, is_coded=True)
    machine.say("settings", f"maintenance_window={window_text(int(1000 * (time.time() + 6 * HOUR)), HOUR)}")
    fleet.cluster.end(machine.name)  # the rows leave the memory of RocksDB
    machine.start()
    fleet.cluster.heal()
    download_beside_small_requests(fleet, verdict, "a range with a cold index", 200_000)
    download_beside_small_requests(fleet, verdict, "a range with a cached index", 200_000)
    wait_for_the_timer(fleet, hard_disks_of(machine)[2:])
    download_beside_small_requests(fleet, verdict, "a download that reads ahead", 5 << 20)
    verdict.problems += fleet.cluster.crashes + fleet.cluster.ailments()
    verdict.conclude()


@pytest.mark.campaign
def test_a_disk_that_never_wakes_is_given_up(home_fleet: Fleet, seed: int) -> None:
    fleet, verdict = home_fleet, Verdict("spin-up, a disk hangs", seed)
    form(fleet, 1, Random(seed))
    machine, disks = fleet.machines[0], hard_disks_of(*fleet.machines)
    hung = next(disk for disk in disks[1:] if any(disk.folder.rglob("journal")))
    put_to_sleep(fleet, disks, SPIN_UP_SECONDS)
    hung.order("sleep 3600")
    began = time.monotonic()
    with Workload(fleet.cluster, Plan(seed, 8, 20, pause_seconds=0.2, answer_seconds=120.0)) as workload:
        fleet.cluster.wait_for(lambda: workload.acknowledged_count, 60, "a write is acknowledged")
        verdict.figures["first write acknowledged after"] = f"{time.monotonic() - began:.1f} s"
        machine.wait_until_noticed([hung])
        verdict.figures["out of service after"] = f"{time.monotonic() - began:.1f} s"
    verdict.figures["failed requests"] = str(workload.failed_count)
    judge(verdict, workload, sweep(fleet.cluster, workload.keys), rate_min=0.0)
    verdict.problems += fleet.cluster.crashes
    verdict.conclude()
