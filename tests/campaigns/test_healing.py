"""Without an operator, a dead node's copies come back, and the loss of a zone interrupts requests for seconds.

Run by `make healing`. Needs no root.
"""

import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from hashlib import shake_128
from random import Random

import pytest

from tests.campaigns.checks import Verdict, longest_gap
from tests.campaigns.client import Connection, NoAnswer, NotSent
from tests.campaigns.cluster import BUCKET, HEAL_SECONDS, KEYS, Cluster

OBJECTS = 400
REBUILD_AFTER_SECONDS = 15
DEAD_AFTER_SECONDS = 5
ZONES = "aaabbcc"
OUTAGE_SECONDS = 20.0  # longer than `dead_after_ms`: votes move while the zone is away
GAP_SECONDS_MAX = 15.0
PAUSE_SECONDS = 0.2
SETTINGS = {"MYS3D_DEAD_AFTER_MS": f"{DEAD_AFTER_SECONDS}000", "MYS3D_GC_PERIOD_MS": "5000"}


def body_of(key: str) -> bytes:
    """One blob that no other key has, too large to travel in the log."""
    return shake_128(key.encode()).digest(20_000)


def connect(cluster: Cluster, name: str) -> Connection:
    place = cluster.nodes[name].place
    return Connection(place.host, place.port, KEYS)


class Probe(threading.Thread):
    """A client of one node that writes an object and reads an earlier one, again and again."""

    def __init__(self, connection: Connection, prefix: str, keys: list[str], halt: threading.Event) -> None:
        super().__init__(daemon=True)
        self.served: list[float] = []  # when a write and the read after it had both succeeded
        self.wrong: list[str] = []
        self._connection, self._prefix, self._keys, self._halt = connection, prefix, keys, halt

    def run(self) -> None:
        dice, number = Random(self._prefix), 0
        while not self._halt.wait(PAUSE_SECONDS):
            number += 1
            with suppress(NotSent, NoAnswer):  # counted as time without service
                self._write_and_read(f"{self._prefix}/{number}", dice.choice(self._keys))
        self._connection.close()

    def _write_and_read(self, key: str, earlier: str) -> None:
        if self._connection.ask("PUT", f"/{BUCKET}/{key}", body=body_of(key)).status != 200:
            return
        self._keys.append(key)
        answer = self._connection.ask("GET", f"/{BUCKET}/{earlier}")
        if (answer.status, answer.body) == (200, body_of(earlier)):
            self.served.append(time.monotonic())
        elif answer.status != 503:
            self.wrong.append(f"{earlier}: {answer.status} {answer.code}")


@contextmanager
def probing(cluster: Cluster, names: Sequence[str], keys: list[str], verdict: Verdict, what: str) -> Iterator[None]:
    """Use each of these nodes during the block, and note the longest time for which one of them served nothing."""
    halt, began = threading.Event(), time.monotonic()
    probes = [Probe(connect(cluster, name), f"{len(verdict.figures)}/{name}", keys, halt) for name in names]
    for probe in probes:
        probe.start()
    try:
        yield
    finally:
        ended = time.monotonic()
        halt.set()
        for probe in probes:
            probe.join()
    gap = max(longest_gap(probe.served, began, ended) for probe in probes)
    verdict.figures[what] = f"at most {gap:.1f} s without service"
    verdict.problems += [text for probe in probes for text in probe.wrong]
    verdict.problems += [f"{what}: {gap:.1f} s without service"] * (gap > GAP_SECONDS_MAX)


def fill(cluster: Cluster, count: int) -> list[str]:
    connection, keys = connect(cluster, cluster.names[0]), [f"before/{number}" for number in range(count)]
    for key in keys:
        assert connection.ask("PUT", f"/{BUCKET}/{key}", body=body_of(key)).status == 200
    connection.close()
    return keys


def unreadable(cluster: Cluster, name: str, keys: Sequence[str]) -> list[str]:
    connection = connect(cluster, name)
    lost = [f"{key} is lost" for key in keys if connection.ask("GET", f"/{BUCKET}/{key}").body != body_of(key)]
    connection.close()
    return lost


def held(cluster: Cluster) -> dict[str, int]:
    """How many blobs each node that answers has on its disk. Empty while the layout changes."""
    status = cluster.status()
    if status is None or status["layout"]["in_transition"]:
        return {}
    return {node["name"]: node["disk"]["blobs_count"] for node in status["nodes"] if node["reachable"]}


def votes(cluster: Cluster) -> list[int]:
    """The numbers of voters in the zones that have any, in ascending order."""
    nodes = (cluster.status() or {"nodes": []})["nodes"]
    return sorted(Counter(node["zone"] for node in nodes if node["role"] != "learner").values())


@pytest.mark.campaign
def test_four_nodes_lose_one_and_all_blobs_have_three_copies_again(
    loopback_cluster: Callable[..., Cluster], seed: int
) -> None:
    cluster = loopback_cluster(4, zones="aaaa", MYS3D_REBUILD_AFTER_MS=f"{REBUILD_AFTER_SECONDS}000", **SETTINGS)
    cluster.wait_for(lambda: held(cluster), HEAL_SECONDS, "the layout is settled")
    verdict, keys, dead = Verdict("one of four nodes dies", seed), fill(cluster, OBJECTS), cluster.leader()
    assert dead is not None
    others = [name for name in cluster.names if name != dead]
    cluster.wait_for(lambda: sum(held(cluster).values()) == 3 * OBJECTS, HEAL_SECONDS, "three copies of each blob")
    had = held(cluster)[dead]

    def has_all() -> bool:
        counts = held(cluster)
        return len(counts) == len(others) and min(counts.values()) >= len(keys)

    with probing(cluster, others, keys, verdict, "the leader is killed"):
        cluster.kill(dead)
        seconds = cluster.wait_for(has_all, HEAL_SECONDS, "each of the others holds every blob")
    cluster.wait_for(has_all, HEAL_SECONDS, "... and the last ones")
    assert seconds >= REBUILD_AFTER_SECONDS
    verdict.figures["three copies again"] = f"{had} made, {seconds - REBUILD_AFTER_SECONDS:.1f} s after the wait"

    cluster.launch(dead)
    is_even = lambda: len(counts := held(cluster)) == 4 and max(counts.values()) < 0.85 * len(keys)  # noqa: E731 # one use
    seconds = cluster.wait_for(is_even, HEAL_SECONDS, "it is a home again, and surplus copies are gone")
    fetched = held(cluster)[dead] - had
    verdict.figures["it returns"] = (
        f"{fetched} more blobs there, of {len(keys) - OBJECTS} new ones; even after {seconds:.0f} s"
    )
    cluster.heal()
    verdict.problems += unreadable(cluster, dead, keys) + cluster.crashes + cluster.ailments()
    verdict.conclude()


@pytest.mark.campaign
def test_seven_nodes_that_joined_zone_by_zone_survive_the_loss_of_each_zone(
    loopback_cluster: Callable[..., Cluster], seed: int
) -> None:
    cluster = loopback_cluster(len(ZONES), zones=ZONES, **SETTINGS)
    is_spread = lambda: cluster.is_whole() and held(cluster) and votes(cluster) == [1, 2, 2]  # noqa: E731 # used twice
    cluster.wait_for(is_spread, HEAL_SECONDS, "the votes are spread")
    verdict, keys = Verdict("seven nodes lose a zone", seed), fill(cluster, OBJECTS // 4)
    for is_silent in (False, True):
        for zone in sorted(set(ZONES)):
            lost = [place.name for place in cluster.places if place.zone == zone]
            others = [name for name in cluster.names if name not in lost]
            role = ", with the leader" if cluster.leader() in lost else ""
            what = f"zone {zone} {'falls silent' if is_silent else 'is killed'}{role}"
            with probing(cluster, others, keys, verdict, what):
                cluster.wait(1.0)
                for name in lost:
                    (cluster.pause if is_silent else cluster.kill)(name)
                cluster.wait(OUTAGE_SECONDS)
            for name in lost:
                (cluster.resume if is_silent else cluster.launch)(name)
            cluster.wait_for(is_spread, HEAL_SECONDS, f"the votes are spread again after {what}")
    verdict.figures["writes acknowledged"] = f"{len(keys):,}"
    verdict.problems += unreadable(cluster, cluster.names[0], keys) + cluster.crashes + cluster.ailments()
    verdict.conclude()
