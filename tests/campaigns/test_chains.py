"""Each node of a replication chain is killed, paused and cut off during large uploads, and so is the link between two.

Run by `make chains`, as root. Ports have 100 Mbit/s, and clients do not retry. With three nodes, zones fix the chain as
n1, n2, n3. With five, the order alternates, so a home that fails is first, second and last for blobs in flight.
"""

import hashlib
import itertools
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from random import Random

import pytest

from mys3d.cli.bench.cluster import copies_on_homes
from mys3d.cli.nodes import running_nodes
from mys3d.model.copies import CopyState
from tests.campaigns.client import Connection, NoAnswer, NotSent
from tests.campaigns.cluster import BUCKET, KEYS, Cluster
from tests.campaigns.network import Network
from tests.campaigns.world import places_in
from tests.harness.software import SECOND, TODAY, Missing, released

pytestmark = pytest.mark.campaign

MEGABITS = 100
OBJECT_BYTES = 9 << 20  # two whole blobs and a small one
FAULT_SECONDS = 9.0  # longer than it takes to give up a silent connection
CLIENT_SECONDS = 60.0  # the read timeout of boto3
SENT_FACTOR_MAX = 1.25  # what the serving node sends, against what it receives; without chains it is at least 2


@dataclass(frozen=True, slots=True)
class Upload:
    node: str
    key: str
    md5: str
    seconds: float
    failure: str  # empty: it was acknowledged


@dataclass(frozen=True, slots=True)
class Fault:
    name: str
    begin: Callable[[], object]
    end: Callable[[], object]
    victim: str = ""  # uploads through this node may fail


@dataclass
class Chains:
    """Two clients upload through `serving`, and one through `last`, which must outlive a fault of the serving node."""

    cluster: Cluster
    network: Network
    dice: Random
    serving: str
    first: str
    last: str
    problems: list[str] = field(default_factory=list)
    acknowledged_count: int = 0
    longest_seconds: float = 0.0

    def faults(self) -> Iterator[Fault]:
        cluster, network = self.cluster, self.network
        for role, node in (("last home", self.last), ("first home", self.first), ("serving node", self.serving)):
            yield Fault(f"kill the {role}", partial(cluster.kill, node), partial(cluster.launch, node), node)
            yield Fault(f"pause the {role}", partial(cluster.pause, node), partial(cluster.resume, node), node)
            yield Fault(f"cut off the {role}", partial(network.isolate, node), network.heal, node)
        yield Fault("cut the link between the homes", partial(network.cut, self.first, self.last), network.heal)
        yield Fault("drop from first to last home", partial(network.drop, self.first, self.last), network.heal)
        yield Fault("drop from last to first home", partial(network.drop, self.last, self.first), network.heal)

    def check_that_blobs_are_forwarded(self) -> None:
        before = self.network.sent_bytes(self.serving)
        uploads = self._upload_during([self.serving] * 2, partial(self.cluster.wait, 4.0))
        factor = (self.network.sent_bytes(self.serving) - before) / OBJECT_BYTES / len(uploads)
        print(f"\nwithout a fault the serving node sends each byte {factor:.2f} times")
        if factor > SENT_FACTOR_MAX and all(node.software is TODAY for node in self.cluster.nodes.values()):
            self.problems.append(f"the serving node sends each byte {factor:.2f} times")
        self._judge(Fault("no fault", list, list), uploads, self.cluster.leader())

    def suffer(self, fault: Fault) -> None:
        def act() -> None:
            self.cluster.wait(self.dice.uniform(1.0, 2.0))
            fault.begin()
            self.cluster.wait(FAULT_SECONDS)
            fault.end()
            self.cluster.wait(2.0)

        leader = self.cluster.leader()
        self._judge(fault, self._upload_during([self.serving, self.serving, self.last], act), leader)

    def _upload_during(self, nodes: list[str], act: Callable[[], None]) -> list[Upload]:
        is_over = threading.Event()
        with ThreadPoolExecutor(len(nodes)) as threads:
            clients = [threads.submit(self._upload, node, self.dice.getrandbits(48), is_over) for node in nodes]
            try:
                act()
            finally:
                is_over.set()
            return [upload for client in clients for upload in client.result()]

    def _upload(self, node: str, seed: int, is_over: threading.Event) -> list[Upload]:
        uploads, dice = [], Random(seed)
        with self._connect(node) as connection:
            for number in itertools.takewhile(lambda _: not is_over.is_set(), itertools.count()):
                key, body = f"{seed:x}-{number}", dice.randbytes(OBJECT_BYTES)
                began = time.monotonic()
                try:
                    answer = connection.ask("PUT", f"/{BUCKET}/{key}", body=body)
                    failure = "" if answer.status == 200 else f"{answer.status} {answer.element('Message')}"
                except (NotSent, NoAnswer) as error:
                    failure = repr(error)
                uploads.append(Upload(node, key, hashlib.md5(body).hexdigest(), time.monotonic() - began, failure))
                is_over.wait(1.0 if failure else 0.0)
        return uploads

    def _judge(self, fault: Fault, uploads: list[Upload], leader: str | None) -> None:
        """Wait for all copies, then read and delete every object."""
        healed_seconds, problems_before = self.cluster.heal(), len(self.problems)
        owed = [upload for upload in uploads if upload.node != fault.victim]
        self.problems += [f"{fault.name}: through {each.node}: {each.failure}" for each in owed if each.failure]
        acknowledged = [upload for upload in uploads if not upload.failure]
        self.cluster.wait_for(lambda: all(map(self._has_all_copies, acknowledged)), 60, "all copies are back")
        with ThreadPoolExecutor(len(self.cluster.names)) as threads:
            found = threads.map(self._read_and_delete, uploads, itertools.cycle(self.cluster.names))
            self.problems += [f"{fault.name}: {problem}" for problem in found if problem]
        longest = {each.node: each.seconds for each in sorted(owed, key=lambda each: each.seconds)}
        self.acknowledged_count += len(acknowledged)
        self.longest_seconds = max(self.longest_seconds, *longest.values())
        counts = f"{len(acknowledged)} of {len(uploads)} acknowledged"
        waits = ", ".join(f"{seconds:.1f} s through {node}" for node, seconds in sorted(longest.items()))
        print(f"{fault.name} (leader {leader}): {counts}, longest {waits}, healthy in {healed_seconds:.1f} s")
        print("".join(f"  {problem}\n" for problem in self.problems[problems_before:]), end="", flush=True)

    def _has_all_copies(self, upload: Upload) -> bool:
        """A node of 0.2 cannot read its copies on request; `status` has counted them."""
        nodes = self.cluster.nodes
        copies = copies_on_homes(running_nodes(nodes[self.serving].place.data)[0], BUCKET, upload.key)
        return all(state == CopyState.GOOD for name, state in copies if nodes[name].software is TODAY)

    def _read_and_delete(self, upload: Upload, node: str) -> str:
        """An upload that failed may be stored all the same, but only whole."""
        with self._connect(node) as connection:
            answer = connection.ask("GET", f"/{BUCKET}/{upload.key}")
            assert connection.ask("DELETE", f"/{BUCKET}/{upload.key}").status == 204
        if (answer.status == 200 and answer.body_etag == upload.md5) or (answer.status == 404 and upload.failure):
            return ""
        return f"{upload.key} is lost or wrong at {node}: status {answer.status}"

    def _connect(self, node: str) -> closing[Connection]:
        place = self.cluster.nodes[node].place
        return closing(Connection(place.host, place.port, KEYS, CLIENT_SECONDS))


@pytest.mark.parametrize(
    ("zones", "has_old_node", "roles"),
    [
        pytest.param("aab", False, ("n1", "n2", "n3"), id="three"),
        pytest.param("abcde", False, ("n2", "n3", "n4"), id="five"),
        pytest.param("abcd", True, ("n2", "n3", "n1"), id="old"),
    ],
)
def test_no_upload_fails_and_nothing_is_lost_when_a_chain_breaks(
    own_world: Path,
    tmp_path: Path,
    seed: int,
    scale: float,
    zones: str,
    has_old_node: bool,
    roles: tuple[str, str, str],
) -> None:
    network = Network(len(zones))
    places = [replace(place, zone=zones[k]) for k, place in enumerate(places_in(network, own_world, tmp_path))]
    cluster = Cluster(places, (), {"MYS3D_GC_PERIOD_MS": "5000"})
    if has_old_node:
        try:
            cluster.nodes["n1"].software = released(SECOND, tmp_path / SECOND.name)
        except Missing as reason:
            pytest.skip(str(reason))
    chains = Chains(cluster, network, Random(seed), *roles)
    try:
        cluster.form()
        network.limit_ports(MEGABITS)
        chains.check_that_blobs_are_forwarded()
        for fault in itertools.islice(chains.faults(), 0, None, max(1, round(1 / scale))):
            chains.suffer(fault)
    finally:
        cluster.stop()
    print(f"{chains.acknowledged_count} uploads acknowledged; the longest took {chains.longest_seconds:.1f} s")
    assert chains.problems + cluster.crashes == []
