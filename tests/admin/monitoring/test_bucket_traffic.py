"""The traffic of a bucket on all nodes, as the admin API and MinIO's address show it."""

from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.buckets.contents import add_bucket, bucket_of
from mys3d.admin.monitoring.bucket_traffic import QUESTION, answer, bucket_traffic
from mys3d.duties.monitoring.bucket_counters import CANCELED, BucketCounters
from mys3d.duties.monitoring.usage import Usage
from mys3d.duties.service import Service
from mys3d.errors import Rejected, Unavailable
from mys3d.minio.metrics import buckets
from mys3d.registry import queries
from mys3d.registry.commands import DeleteBucket
from tests.grid import DeafListener


class Cluster:
    """Two nodes that tell their counters. The first one is asked."""

    def __init__(self, grid: Any) -> None:
        self.grid, self.ports, self.now = grid, grid[0].ports, 0.0
        self.counters = [BucketCounters(lambda: self.now) for _ in range(2)]
        node = grid[1]
        grid.network.detach(node.ports.node)
        service = Service(node.ports, node.missing, node.scrub, partial(self._tell, 1))
        grid.network.attach(node.ports.node, service, DeafListener())

    async def _tell(self, number: int, question: bytes) -> bytes:
        return answer(self.counters[number], question)

    def serve(self, number: int, bucket: str, operation: str, status: int, received: int = 0, sent: int = 0) -> None:
        self.counters[number].count(bucket_of(self.ports.registry.view(), bucket).id, operation, status, received, sent)

    async def ask(self, bucket: str = "pictures") -> calls.TrafficOfBucket:
        return await bucket_traffic(self.ports, self.counters[0], calls.BucketTraffic(bucket))

    async def scrape(self) -> dict[tuple[str, ...], float]:
        """By the last words of the name, the node, the bucket and the API."""
        page = await buckets(
            SimpleNamespace(ports=self.ports, usage=Usage(self.ports), bucket_counters=self.counters[0])
        )
        names = {each.addresses.s3: each.name for each in queries.members(self.ports.registry.view())}
        return {
            (name.split("_", 3)[3], names[labels["server"]], labels["bucket"], labels.get("api", "")): value
            for name, value, labels in page.values
            if "server" in labels
        }


async def busy(make_grid: Any) -> Cluster:
    cluster = Cluster(await make_grid(2))
    await add_bucket(cluster.ports, "pictures")
    cluster.serve(0, "pictures", "GetObject", 403, sent=3)
    cluster.serve(1, "pictures", "UploadPart", 503, received=20)
    cluster.serve(1, "pictures", "GetObject", CANCELED, sent=100)
    return cluster


async def test_the_sums_cover_all_nodes_and_one_bucket(make_grid: Any) -> None:
    cluster = await busy(make_grid)
    await add_bucket(cluster.ports, "others")
    cluster.serve(1, "others", "GetObject", 200, sent=5000)
    found = await cluster.ask()
    assert found == calls.TrafficOfBucket(("n1", "n2"), (), (), found.since, found.complete_since, 3, 1, 1, 1, 20, 103)
    with pytest.raises(Rejected, match="missing"):
        await cluster.ask("missing")


async def test_one_scrape_has_the_series_of_every_node(make_grid: Any) -> None:
    assert await (await busy(make_grid)).scrape() == {
        ("received_bytes", "n1", "pictures", ""): 0,
        ("sent_bytes", "n1", "pictures", ""): 3,
        ("total", "n1", "pictures", "getobject"): 1,
        ("4xx_errors_total", "n1", "pictures", "getobject"): 1,
        ("received_bytes", "n2", "pictures", ""): 20,
        ("sent_bytes", "n2", "pictures", ""): 100,
        ("total", "n2", "pictures", "putobjectpart"): 1,
        ("5xx_errors_total", "n2", "pictures", "putobjectpart"): 1,
        ("total", "n2", "pictures", "getobject"): 1,
        ("canceled_total", "n2", "pictures", "getobject"): 1,
    }


async def test_a_deleted_bucket_has_no_series_and_its_successor_begins_at_zero(make_grid: Any) -> None:
    cluster = await busy(make_grid)
    bucket = bucket_of(cluster.ports.registry.view(), "pictures")
    await cluster.ports.registry.propose(DeleteBucket(bucket.id, bucket.name))
    assert await cluster.scrape() == {}
    await add_bucket(cluster.ports, "pictures")
    assert (await cluster.scrape(), (await cluster.ask()).requests_count) == ({}, 0)


async def test_counting_begins_with_the_bucket_or_with_the_start_of_a_node(make_grid: Any) -> None:
    cluster = await busy(make_grid)
    cluster.now += 7200
    cluster.counters[1] = BucketCounters(lambda: cluster.now)
    cluster.now += 60
    cluster.ports.clock.date += 3_600_000
    found = await cluster.ask()
    assert found.since == bucket_of(cluster.ports.registry.view(), "pictures").created_at
    assert found.complete_since == pytest.approx(cluster.ports.clock.now() - 60_000, abs=5000)
    assert found.requests_count == 1


async def test_a_node_that_is_down_is_named_and_has_no_series(make_grid: Any) -> None:
    cluster = await busy(make_grid)
    cluster.grid.network.partition(cluster.grid[1].ports.node)
    found = await cluster.ask()
    assert (found.nodes, found.away, found.outdated, found.requests_count) == (("n1",), ("n2",), (), 1)
    assert {node for _, node, _, _ in await cluster.scrape()} == {"n1"}


async def test_a_node_of_an_earlier_release_is_named_and_not_asked(
    make_grid: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tests.grid.LEVEL", 4)
    found = await (await busy(make_grid)).ask()
    assert (found.nodes, found.away, found.outdated, found.requests_count) == (("n1",), (), ("n2",), 1)


@pytest.mark.parametrize("rest", [b"", b'"pictures"', b"1 2"])
def test_a_malformed_question_is_refused(rest: bytes) -> None:
    with pytest.raises(Unavailable):
        answer(BucketCounters(), QUESTION + rest)
