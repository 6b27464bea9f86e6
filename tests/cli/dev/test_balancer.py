"""The load balancer, before a real node that stands for all three."""

import io
import random
import socket
import time
import urllib.request
from contextlib import closing

import pytest
from botocore.exceptions import ClientError, ReadTimeoutError

from mys3d.cli.dev.balancer import Balancer
from mys3d.testing.accounts import new_account
from mys3d.testing.faults import NODES, Error, Slowness
from mys3d.testing.store import Store
from tests.testing.conftest import connect, server, shared_node

__all__ = ["connect", "server", "shared_node"]  # fixtures

BODY = random.Random(0).randbytes(3_000_000)


@pytest.fixture
def balancer(server):
    with closing(Balancer()) as balancer:
        balancer.ports = dict.fromkeys(NODES, server.port)
        yield balancer


@pytest.fixture
def account(server, balancer):
    with new_account(server, balancer.endpoint) as account:
        yield account


def test_requests_pass_unchanged_and_take_turns(balancer, account, connect) -> None:
    s3, key = connect(account), {"Bucket": account.bucket, "Key": "a b/é%2F+"}
    s3.put_object(**key, Body=io.BytesIO(BODY))  # with Expect: 100-continue
    assert s3.head_object(**key)["ContentLength"] == len(BODY)
    with urllib.request.urlopen(s3.generate_presigned_url("get_object", key)) as response:
        assert response.read() == BODY
    s3.delete_object(**key)
    with pytest.raises(ClientError, match="SignatureDoesNotMatch"):  # before the body has arrived
        connect(Store(account.endpoint, account.access_key, "wrong")).put_object(**key, Body=io.BytesIO(BODY))
    seen = [(request.method, request.node, request.status) for request in balancer.faults.numbered_requests().values()]
    assert seen[:4] == [("PUT", "n1", 200), ("HEAD", "n2", 200), ("GET", "n3", 200), ("DELETE", "n1", 204)]


@pytest.mark.parametrize("applied", [False, True])
@pytest.mark.parametrize("body", [b"", BODY], ids=["empty", "large"])
def test_an_injected_error_stores_the_object_only_if_asked(balancer, account, connect, applied, body) -> None:
    s3 = connect(account)
    balancer.faults.add_error(Error(503, count=2, applied=applied))
    with pytest.raises(ClientError, match=r"SlowDown.*fail_next"):
        s3.put_object(Bucket=account.bucket, Key="a", Body=body)
    with pytest.raises(ClientError, match="503"):
        s3.head_object(Bucket=account.bucket, Key="a")
    assert s3.list_objects_v2(Bucket=account.bucket)["KeyCount"] == applied


def test_nodes_that_are_down_are_skipped(balancer, account, connect) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        balancer.ports |= dict.fromkeys(("n1", "n2"), closed.getsockname()[1])
        connect(account).list_buckets()
        balancer.ports["n3"] = closed.getsockname()[1]
        with pytest.raises(ClientError, match="BadGateway"):
            connect(account).list_buckets()
    assert [(request.node, request.status) for request in balancer.faults.numbered_requests().values()] == [
        ("n3", 200),
        (None, 502),
    ]


def test_only_the_slow_node_is_slow(balancer, account, connect) -> None:
    balancer.faults.slowness |= {"n1": Slowness(seconds=3600), "n3": Slowness(bytes_per_second=50_000)}
    with pytest.raises(ReadTimeoutError):
        connect(account, read_timeout=0.1).list_buckets()
    s3 = connect(account)
    s3.put_object(Bucket=account.bucket, Key="a", Body=BODY[:10_000])
    began = time.monotonic()
    assert s3.get_object(Bucket=account.bucket, Key="a")["Body"].read() == BODY[:10_000]
    assert time.monotonic() - began >= 0.2


@pytest.mark.parametrize(
    "sent",
    [
        b"\x16\x03\x01 no HTTP\r\n\r\n",
        b"PUT /b/k HTTP/1.1\r\nHost: h\r\nContent-Length: 9\r\n\r\nabc",
        b"GET / HTTP/1.0\r\n\r\n",
    ],
)
def test_a_broken_client_ends_only_its_own_connection(balancer, account, connect, sent: bytes) -> None:
    with socket.create_connection(("127.0.0.1", int(balancer.endpoint.rpartition(":")[2])), timeout=60) as client:
        client.sendall(sent)
        client.shutdown(socket.SHUT_WR)
        while client.recv(4096):
            pass
    assert connect(account).list_buckets()["Buckets"]
