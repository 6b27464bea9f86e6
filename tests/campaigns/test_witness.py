"""Two machines and a witness under verified load: each is killed and frozen in turn, and the link is cut.

Run by `make witness`. The slow and the cut link need root.
"""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field

import pytest

from tests.campaigns.checks import Verdict, judge, longest_gap, percentile, sweep
from tests.campaigns.client import Answer, Connection
from tests.campaigns.cluster import BUCKET, KEYS, START_SECONDS, Cluster, Place
from tests.campaigns.wan import wan
from tests.campaigns.workload import MIXED, Plan, Workload
from tests.campaigns.world import build
from tests.free_ports import free_port_run
from tests.harness.disks import NotHere

MACHINES, WITNESS = ("n1", "n2"), "n3"
PAUSE_SECONDS_MAX = 4.0  # after a kill
SILENCE_SECONDS_MAX = 12.0  # after a freeze or a cut, which are noticed after five
REFUSAL_SECONDS_MAX = 1.0
WRITES_COUNT = 40  # that show that a state serves
SLOW_MEGABITS, ROUND_TRIP_SECONDS, QUEUE_SECONDS = 2, 0.1, 0.2
MIX = MIXED | {"once": 30, "parts": 4}


def form(cluster: Cluster, *flags: str) -> None:
    cluster.launch("n1")
    cluster.wait_for(cluster.is_healthy, START_SECONDS, "n1 serves")
    for name, options in (("n2", ()), (WITNESS, ("--witness", *flags))):
        cluster.launch(name, cluster.token(), options)
        cluster.wait_for(cluster.is_healthy, START_SECONDS, f"{name} has joined")
    cluster.heal()


def ask(cluster: Cluster, name: str, method: str, key: str, body: bytes = b"") -> Answer:
    place = cluster.nodes[name].place
    connection = Connection(place.host, place.port, KEYS)
    try:
        return connection.ask(method, f"/{BUCKET}/{key}", body=body)
    finally:
        connection.close()


def command(cluster: Cluster, door: str, *words: str) -> str:
    words = (sys.executable, "-m", "mys3d", *words, "--data", str(cluster.nodes[door].place.data))
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.stdout, done.stderr
    return done.stdout


def other_than(machine: str) -> str:
    return next(name for name in MACHINES if name != machine)


@dataclass
class Trial:
    """Failures under one load. A pause is the longest time in which no PUT was acknowledged: deletes
    need no second machine, and would hide it."""

    cluster: Cluster
    workload: Workload
    verdict: Verdict
    pauses: dict[str, float] = field(default_factory=dict)

    def puts(self) -> list[float]:
        done = (each for recorder in self.workload.recorders for _, each in list(recorder.operations))
        return sorted(each.returned for each in done if each.kind == "put" and each.returned < float("inf"))

    def await_writes(self, count: int = WRITES_COUNT) -> None:
        since = time.monotonic()
        self.cluster.wait_for(lambda: sum(moment > since for moment in self.puts()) >= count, 60, "writes flow")

    def fail(self, what: str, begin: Callable[[], None], end: Callable[[], None], seconds_max: float) -> None:
        """The pause includes the return, until the cluster is healthy."""
        self.await_writes()
        began = time.monotonic()
        begin()
        self.cluster.wait(0.5)  # writes that were under way say nothing
        self.await_writes()
        end()
        self.cluster.heal()
        self.pauses[what] = longest_gap(self.puts(), began, time.monotonic())
        self.verdict.figures[f"pause, {what}"] = f"{self.pauses[what]:.2f} s"
        if self.pauses[what] >= seconds_max:
            self.verdict.problems.append(f"{what}: a pause of {self.pauses[what]:.2f} s")
        if self.cluster.leader() == WITNESS:
            self.verdict.problems.append(f"{what}: the witness leads afterwards")

    def each(self) -> Iterator[tuple[str, str]]:
        """The leader fails first, so the other machine leads, and then fails too; then a follower, and the witness."""
        for role in ("the leader", "the next leader", "the follower"):
            leader = self.cluster.leader()
            assert leader in MACHINES
            yield role, other_than(leader) if role == "the follower" else leader
        yield "the witness", WITNESS

    def kill(self, role: str, name: str) -> None:
        cluster = self.cluster
        self.fail(f"{role} killed", lambda: cluster.kill(name), lambda: cluster.launch(name), PAUSE_SECONDS_MAX)

    def freeze(self, role: str, name: str) -> None:
        cluster = self.cluster
        self.fail(f"{role} frozen", lambda: cluster.pause(name), lambda: cluster.resume(name), SILENCE_SECONDS_MAX)

    def conclude(self) -> None:
        """Each machine alone must serve everything: the sweep goes through one while the other is down."""
        cluster = self.cluster
        cluster.heal()
        self.verdict.problems += cluster.ailments()
        self.verdict.figures["times that a machine wrote alone"] = str(cluster.count_logged("writes.begun"))
        witness = next(node for node in cluster.status()["nodes"] if node["name"] == WITNESS)
        if witness["disk"]["blobs_count"]:
            self.verdict.problems.append("the witness holds blobs")
        for name in MACHINES:
            cluster.kill(other_than(name))
            self.workload.also.append(sweep(cluster, self.workload.keys, [name]))
            cluster.launch(other_than(name))
            cluster.heal()
        judge(self.verdict, self.workload, self.workload.also.pop(), rate_min=0)
        self.verdict.problems += cluster.crashes
        self.verdict.conclude()


@pytest.fixture
def cluster(data_folder, tmp_path):
    first = free_port_run(3)
    names = enumerate((*MACHINES, WITNESS))
    made = Cluster([Place(n, "127.0.0.1", first + 10 * k, data_folder / n, tmp_path / f"{n}.log") for k, n in names])
    yield made
    made.stop()


@pytest.fixture
def world(own_world, tmp_path):
    """The witness is far away."""
    with ExitStack() as stack:
        try:
            made = build(own_world, tmp_path, 3, 2 << 30, (), {})
            links = stack.enter_context(wan(made.network, [WITNESS], ROUND_TRIP_SECONDS))
        except NotHere as reason:
            pytest.skip(str(reason))
        links.limit([WITNESS], SLOW_MEGABITS, QUEUE_SECONDS)
        yield made
        made.cluster.stop()


@pytest.mark.campaign
def test_each_of_the_three_fails_in_turn_and_nothing_is_lost(cluster, seed):
    form(cluster)
    without_the_setting(cluster)
    command(cluster, WITNESS, "settings", "single_machine_writes=on")
    with_the_setting(cluster)
    with Workload(cluster, Plan(seed, clients=12, mix=MIX, pause_seconds=0.05)) as workload:
        trial = Trial(cluster, workload, Verdict("two machines and a witness", seed, {}))
        for role, name in trial.each():
            trial.kill(role, name)
        for role, name in trial.each():
            if role != "the next leader":
                trial.freeze(role, name)
    trial.conclude()


def without_the_setting(cluster: Cluster) -> None:
    """Reads continue while a machine is down, and a write is refused at once, with the reason."""
    bodies = {"small": os.urandom(100), "large": os.urandom(5 << 20)}
    for key, body in bodies.items():
        assert ask(cluster, WITNESS, "PUT", key, body).status == 200
    for lost in MACHINES:
        cluster.kill(lost)
        for door in (other_than(lost), WITNESS):
            assert {key: ask(cluster, door, "GET", key).body for key in bodies} == bodies
            began = time.monotonic()
            refused = ask(cluster, door, "PUT", "refused", b"x")
            assert time.monotonic() - began < REFUSAL_SECONDS_MAX
            assert refused.status == 503 and "single_machine_writes is off" in refused.element("Message")
        cluster.launch(lost)
        cluster.heal()


def with_the_setting(cluster: Cluster) -> None:
    """What one machine wrote alone is never reported as missing. It is counted while that machine is down, and after
    its restart."""
    cluster.kill("n2")
    assert ask(cluster, "n1", "PUT", "alone", b"on one machine").status == 200
    cluster.kill("n1")
    cluster.launch("n2")
    cluster.wait_for(lambda: cluster.leader() == "n2", START_SECONDS, "the witness has handed over to n2")
    assert ask(cluster, "n2", "GET", "alone").status == 503
    assert single_copies(cluster, "n2") == [1]
    cluster.kill("n2")
    cluster.launch("n1")
    cluster.wait_for(lambda: cluster.leader() == "n1", START_SECONDS, "the witness has handed over to n1")
    assert single_copies(cluster, "n1") == single_copies(cluster, WITNESS) == [1]
    assert not json.loads(command(cluster, "n1", "safe-to-stop", "--json"))["is_safe"]
    cluster.launch("n2")
    cluster.heal()
    assert single_copies(cluster, "n1") == []
    assert ask(cluster, "n2", "GET", "alone").body == b"on one machine"


def single_copies(cluster: Cluster, door: str) -> list[int]:
    return [each["blobs_count"] for each in cluster.admin(door, "GET", "status", START_SECONDS)["single_copies"]]


def median_put_seconds(cluster: Cluster) -> float:
    seconds = []
    for number in range(100):
        began = time.monotonic()
        assert ask(cluster, MACHINES[number % 2], "PUT", f"timed/{number}", os.urandom(4_000)).status == 200
        seconds.append(time.monotonic() - began)
    return percentile(sorted(seconds), 50)


@pytest.mark.campaign
def test_a_witness_behind_a_slow_link_slows_nothing_and_a_cut_link_leaves_one_writer(world, seed):
    cluster, network = world.cluster, world.network
    form(cluster, "--single-machine-writes")
    verdict = Verdict(f"a witness at {SLOW_MEGABITS} Mbit/s and {ROUND_TRIP_SECONDS * 1000:.0f} ms", seed, {})
    seconds = median_put_seconds(cluster)
    verdict.figures["PUT p50 on either machine"] = f"{seconds * 1000:.1f} ms"
    if seconds >= ROUND_TRIP_SECONDS:
        verdict.problems.append("a PUT waits for the witness")
    doors = Cluster([place for place in cluster.places if place.name in MACHINES])  # no body crosses the slow link
    with Workload(doors, Plan(seed, clients=12, mix=MIX, pause_seconds=0.05)) as workload:
        trial = Trial(cluster, workload, verdict)
        for role, name in trial.each():
            if role in ("the leader", "the follower"):
                trial.kill(role, name)
        trial.fail("link cut", lambda: network.cut(*MACHINES), network.heal, SILENCE_SECONDS_MAX)
    trial.conclude()
