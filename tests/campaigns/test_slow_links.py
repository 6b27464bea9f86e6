"""Links of 5 and 20 Mbit/s with a round trip of 30 ms make transfers slow, and break nothing.

Run by `make slow-links`, as root, with the AWS CLI on the PATH. The CLI has its default settings, but may not retry: no
request may fail. Garbage is collected every five seconds, so every transfer outlasts many epochs.
"""

import filecmp
import os
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from random import Random

import pytest

from tests.campaigns.client import Connection
from tests.campaigns.cluster import BUCKET, KEYS, Cluster
from tests.campaigns.network import Network
from tests.campaigns.wan import Wan, wan
from tests.campaigns.world import places_in
from tests.harness.disks import NotHere
from tests.harness.software import FIRST, SECOND, Missing, Release, released

pytestmark = [pytest.mark.campaign, pytest.mark.skipif(not shutil.which("aws"), reason="needs the AWS CLI")]

MIB = 1 << 20
FILE_BYTES = 100 * MIB
ROUND_TRIP_SECONDS = 0.030
QUEUE_SECONDS = 2.0  # of each port, as in a bad DSL modem
TRAFFIC_FACTOR_MAX = 1.2  # of the missing bytes, with all headers, Raft and repeated packets
PATIENCE_SECONDS = 1200.0
SPEEDS = [pytest.param(20, id="20mbit"), pytest.param(5, id="5mbit")]


@dataclass(frozen=True, slots=True)
class Site:
    cluster: Cluster
    links: Wan
    file: Path
    size: int

    def copy(self, name: str, source: str, target: str) -> float:
        """Run `aws s3 cp` against a node, beside small requests there. Returns its seconds."""
        place, began = self.cluster.nodes[name].place, time.monotonic()
        environment = {variable: value for variable, value in os.environ.items() if not variable.startswith("AWS_")} | {
            "AWS_ACCESS_KEY_ID": KEYS.access_key,
            "AWS_SECRET_ACCESS_KEY": KEYS.secret_key,
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_MAX_ATTEMPTS": "1",
            "NO_PROXY": "*",
            "no_proxy": "*",
        }
        words = ["aws", "--endpoint-url", f"http://{place.host}:{place.port}", "s3", "cp", "--only-show-errors"]
        with subprocess.Popen([*words, source, target], env=environment, stderr=subprocess.PIPE, text=True) as client:
            try:
                self.request_until(name, lambda: client.poll() is not None)
            finally:
                client.kill()
            assert client.wait() == 0, client.communicate()[1]
        return time.monotonic() - began

    def request_until(self, name: str, is_over: Callable[[], bool]) -> None:
        """Write a small object every second: each needs the leader and a majority."""
        place, began = self.cluster.nodes[name].place, time.monotonic()
        connection, waits = Connection(place.host, place.port, KEYS), []
        try:
            while not is_over():
                assert time.monotonic() - began < PATIENCE_SECONDS, self.cluster.status()
                asked_at = time.monotonic()
                answer = connection.ask("PUT", f"/{BUCKET}/small", body=b"%f" % asked_at)
                assert answer.status == 200, answer.body
                waits.append(time.monotonic() - asked_at)
                self.cluster.wait(1.0)
        finally:
            connection.close()
        if waits:
            print(f"  small PUTs meanwhile: p50 {statistics.median(waits):.2f} s, longest {max(waits):.2f} s")

    def upload(self, name: str) -> float:
        return self.copy(name, str(self.file), f"s3://{BUCKET}/file")

    def download(self, name: str) -> float:
        back = self.file.with_name("back")
        seconds = self.copy(name, f"s3://{BUCKET}/file", str(back))
        assert filecmp.cmp(self.file, back, shallow=False)
        back.unlink()
        return seconds

    def heal(self, name: str) -> float:
        """Wait until all copies are there, with small requests to a node. Returns the seconds."""
        began = time.monotonic()
        self.cluster.wait(3.0)  # a blob counts as missing a second after its commit
        self.request_until(name, self.cluster.is_whole)
        return time.monotonic() - began

    def term(self) -> int:
        status = self.cluster.status()
        assert status is not None
        return max(int(node["term"]) for node in status["nodes"])

    def conclude(self, term: int) -> None:
        assert self.term() == term, "the leader was lost"
        assert not self.cluster.crashes


@pytest.fixture
def form(own_world: Path, tmp_path: Path, scale: float) -> Iterator[Callable[..., Site]]:
    """Form a cluster of which some nodes are distant. Their links are not limited yet."""
    file = own_world / "file"
    size = file.write_bytes(Random(1).randbytes(int(FILE_BYTES * scale)))

    with ExitStack() as stack:

        def form_site(count: int, distant: Sequence[str], releases: Sequence[Release] = ()) -> Site:
            """The first nodes run the `releases`. Data is on a RAM disk: after a slow sync a leader hands over."""
            network = Network(count)
            cluster = Cluster(places_in(network, own_world, tmp_path), (), {"MYS3D_GC_PERIOD_MS": "5000"})
            try:
                links = stack.enter_context(wan(network, distant, ROUND_TRIP_SECONDS))
                for node, release in zip(cluster.nodes.values(), releases, strict=False):
                    node.software = released(release, tmp_path / release.name)
            except (NotHere, Missing) as reason:
                pytest.skip(str(reason))
            stack.callback(cluster.stop)
            cluster.form()
            return Site(cluster, links, file, size)

        yield form_site


@pytest.mark.parametrize("megabits", SPEEDS)
def test_an_upload_succeeds_when_all_links_are_slow(form: Callable[..., Site], megabits: int) -> None:
    site = form(3, ["n1", "n2", "n3"])
    site.links.limit(site.cluster.names, megabits, QUEUE_SECONDS)
    term = site.term()
    print(f"\nall at {megabits} Mbit/s: upload in {site.upload('n1'):.0f} s")
    print(f"all copies {site.heal('n1'):.0f} s later")
    factor = sum(site.links.received_bytes(name) for name in ("n2", "n3")) / (2 * site.size)
    print(f"the other nodes received {factor:.2f} times their copies")
    site.download("n3")
    site.conclude(term)
    assert factor <= TRAFFIC_FACTOR_MAX


@pytest.mark.parametrize("megabits", SPEEDS)
def test_one_slow_node_slows_no_upload_and_gets_each_byte_once(form: Callable[..., Site], megabits: int) -> None:
    site = form(3, ["n3"])
    site.links.limit(["n3"], megabits, QUEUE_SECONDS)
    term, seconds = site.term(), site.upload("n1")
    share = site.links.received_bytes("n3") / site.size
    print(f"\nn3 at {megabits} Mbit/s: upload in {seconds:.0f} s; n3 had received {share:.0%} by then")
    print(f"all copies {site.heal('n3'):.0f} s later")
    factor = site.links.received_bytes("n3") / site.size
    print(f"n3 received {factor:.2f} times the missing bytes")
    site.conclude(term)
    assert share < 0.75, "the upload waited for the slow node"
    assert factor <= TRAFFIC_FACTOR_MAX


@pytest.mark.parametrize("megabits", SPEEDS)
def test_a_download_succeeds_through_a_slow_node_that_has_no_copy(form: Callable[..., Site], megabits: int) -> None:
    """The node was away during the upload, so its repair competes with the download."""
    site = form(3, ["n3"])
    site.links.limit(["n3"], megabits, QUEUE_SECONDS)
    site.cluster.end("n3")
    site.upload("n1")
    site.cluster.launch("n3")
    site.cluster.wait_for(lambda: (site.cluster.admin("n3", "GET", "status") or {}).get("writable"), 60, "n3 serves")
    term = site.term()
    print(f"\nn3 at {megabits} Mbit/s: download in {site.download('n3'):.0f} s")
    site.conclude(term)


def test_an_upload_succeeds_beside_nodes_of_earlier_releases(form: Callable[..., Site]) -> None:
    site = form(3, ["n1", "n2", "n3"], [FIRST, SECOND])
    site.links.limit(site.cluster.names, 20, QUEUE_SECONDS)
    print(f"\nbeside 0.1 and 0.2, all at 20 Mbit/s: upload in {site.upload('n3'):.0f} s")
    site.download("n3")
    assert not site.cluster.crashes
