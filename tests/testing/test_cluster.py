"""The faults of the fixture `mys3d_cluster`, on its real nodes."""

import copy
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from botocore.exceptions import ClientError, ConnectionClosedError, ReadTimeoutError, ResponseStreamingError

from mys3d.cli.dev.fault_injector import FaultInjector
from mys3d.cli.failure import Failure
from mys3d.testing.cluster import Nodes
from mys3d.testing.faults import Request
from mys3d.testing.server import wait_for

pytestmark = pytest.mark.slow
PATIENT = {"retries": {"total_max_attempts": 10, "mode": "standard"}}
BODY = random.Random(0).randbytes(1_000_000)


@pytest.fixture(scope="module")
def nodes():
    with closing(Nodes()) as nodes:
        yield nodes


@pytest.fixture
def cluster(nodes):
    with nodes.lent() as cluster:
        yield cluster
    assert nodes._server.is_running, "the cluster was repaired, not replaced"


@pytest.mark.parametrize("name", ["n1", "n2", "n3"])
def test_any_one_node_may_be_killed_and_has_the_writes_when_it_returns(cluster, connect, name: str) -> None:
    cluster.kill(name)
    connect(cluster, **PATIENT).put_object(Bucket=cluster.bucket, Key="a", Body=BODY)
    assert name not in {request.node for request in cluster.requests}
    cluster.restart(name)
    direct = connect(cluster, endpoint=cluster.endpoints[name])
    assert direct.get_object(Bucket=cluster.bucket, Key="a")["Body"].read() == BODY


def test_without_a_majority_requests_fail_and_data_survives(cluster, connect) -> None:
    s3 = connect(cluster)
    s3.put_object(Bucket=cluster.bucket, Key="a", Body=BODY)
    cluster.kill()
    with pytest.raises(ClientError, match="BadGateway"):
        s3.list_buckets()
    with pytest.raises(RuntimeError, match="not running"):
        cluster.pause("n1")
    cluster.restart("n1")
    with pytest.raises(ClientError) as refusal:
        s3.put_object(Bucket=cluster.bucket, Key="b")
    assert refusal.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503
    cluster.restart("n2")
    assert connect(cluster, **PATIENT).get_object(Bucket=cluster.bucket, Key="a")["Body"].read() == BODY


def test_the_process_id_of_a_killed_node_is_not_signalled(nodes, cluster, monkeypatch) -> None:
    with closing(FaultInjector()) as injector:  # in this process, where the patch reaches it
        injector.begin(str(nodes._server.directory / "cluster"), nodes._server.port)
        injector.kill(["n2"])
        with monkeypatch.context() as patch:
            patch.setattr("mys3d.cli.nodes.is_alive", lambda _pid: True)  # as if another process had got that id
            with pytest.raises(Failure, match="not running"):
                injector.pause(["n2"])
        injector.heal()


def test_a_paused_node_gets_the_next_request_and_the_retry_goes_elsewhere(cluster, connect) -> None:
    cluster.pause("n2")
    with pytest.raises(ReadTimeoutError):
        connect(cluster, read_timeout=0.3).list_buckets()
    connect(cluster, read_timeout=10, **PATIENT).put_object(Bucket=cluster.bucket, Key="a")
    assert [request.node for request in cluster.requests[:2]] == ["n2", "n3"]
    cluster.resume("n2")
    assert connect(cluster, endpoint=cluster.endpoints["n2"]).head_object(Bucket=cluster.bucket, Key="a")


def test_an_entry_of_the_requests_shows_a_response_that_arrives_later(cluster, connect) -> None:
    cluster.pause("n2")
    with ThreadPoolExecutor() as pool:
        listing = pool.submit(connect(cluster).list_buckets)
        assert wait_for(lambda: cluster.requests and cluster.requests[0].node)
        entry = cluster.requests[0]
        copied = copy.deepcopy(entry)
        cluster.resume("n2")
        listing.result()
    assert (entry, copied) == (Request("GET", "/", "n2", 200), Request("GET", "/", "n2", None))
    assert repr(entry) == "Request(method='GET', path='/', node='n2', status=200)"


def test_an_entry_never_shows_a_response_of_the_next_test(nodes, connect) -> None:
    with nodes.lent() as cluster:
        cluster.slow("n1", seconds=3600)
        with pytest.raises(ReadTimeoutError):
            connect(cluster, read_timeout=0.3).list_buckets()
        (entry,) = cluster.requests
    with nodes.lent() as cluster:
        connect(cluster).list_buckets()
        assert (cluster.requests[0].status, entry.status) == (200, None)


def test_a_kill_breaks_off_a_download(cluster, connect) -> None:
    s3 = connect(cluster)
    s3.put_object(Bucket=cluster.bucket, Key="a", Body=BODY * 60)
    body = s3.get_object(Bucket=cluster.bucket, Key="a")["Body"]
    cluster.kill(cluster.requests[-1].node)
    with pytest.raises((ResponseStreamingError, ConnectionClosedError)):
        body.read()


def test_no_fault_outlives_its_test(nodes, connect) -> None:
    with nodes.lent() as cluster:
        connect(cluster).create_bucket(Bucket="demo")
        cluster.kill("n1")
        cluster.pause("n2", "n3")
        cluster.slow(seconds=3600)
        cluster.fail_next(count=1000)
    with nodes.lent() as cluster:
        assert cluster.requests == []
        s3 = connect(cluster)
        s3.create_bucket(Bucket="demo")
        assert [len(s3.list_buckets()["Buckets"]) for _ in range(2)] == [2, 2]
        assert {request.node for request in cluster.requests} == {"n1", "n2", "n3"}


def test_a_slow_node_gets_the_next_request(cluster, connect) -> None:
    cluster.slow("n3", seconds=3600)
    with pytest.raises(ReadTimeoutError):
        connect(cluster, read_timeout=0.3).list_buckets()
    cluster.slow("n3", seconds=0)
    connect(cluster).list_buckets()
    assert [(request.node, request.status) for request in cluster.requests] == [("n3", None), ("n3", 200)]


def test_an_injector_that_ends_leaves_no_node_paused_and_is_replaced(nodes, connect) -> None:
    with nodes.lent() as cluster:
        cluster.pause()
        nodes._injector.stop()
        assert connect(cluster, endpoint=cluster.endpoints["n1"], **PATIENT).list_buckets()["Buckets"]
    with nodes.lent() as cluster:
        assert [bucket["Name"] for bucket in connect(cluster).list_buckets()["Buckets"]] == [cluster.bucket]


def test_an_unknown_node_is_refused(cluster) -> None:
    with pytest.raises(ValueError, match=r"\(n1, n2, n3\), not 0.5"):
        cluster.slow(0.5)
