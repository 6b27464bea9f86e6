"""The lives of gateways."""

import json
import os
import select
import signal
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio
from botocore.exceptions import ClientError

from mys3d import limits
from mys3d.node.gateways import pool
from mys3d.node.gateways.calls import Load
from tests.harness.waiting import eventually, until
from tests.node.gateways.running import KEYS, Running, rest_of, running
from tests.system.conftest import run_mys3d


def begun_upload(node: Running, bucket: str) -> socket.socket:
    connection = node.connect()
    more = "Content-Length: 5\r\nExpect: 100-continue\r\nConnection: close\r\n"
    connection.sendall(node.head("PUT", "put_object", more, Bucket=bucket, Key="k"))
    assert connection.recv(100).startswith(b"HTTP/1.1 100")
    return connection


def test_a_killed_gateway_takes_only_its_connections_and_is_replaced(plain: Running) -> None:
    bucket, (gateway,) = plain.bucket(), plain.gateways()
    with begun_upload(plain, bucket) as lent, plain.connect() as other:
        os.kill(gateway, signal.SIGKILL)
        with pytest.raises(ConnectionResetError):
            lent.recv(1)
        other.sendall(plain.head("GET", "get_object", Bucket=bucket, Key="k"))
        assert other.recv(1000).startswith(b"HTTP/1.1 404")
    eventually(lambda: plain.gateways() not in ([], [gateway]) and plain.metric("mys3d_gateways"), 60, "a new one")
    assert plain.metric("mys3d_gateway_failures_total") == 1


@pytest.mark.campaign
def test_a_killed_node_takes_its_gateways_along(tmp_path: Path) -> None:
    with running(tmp_path) as node, begun_upload(node, node.bucket()) as lent:
        ended = os.pidfd_open(*node.gateways())
        node.process.kill()
        assert rest_of(lent) == b""
        assert select.select([ended], [], [], 5)[0]
        os.close(ended)


@pytest.mark.campaign
@pytest.mark.parametrize("has_tls", [False, True])
def test_a_stop_of_all_processes_finishes_uploads_and_writes_their_access_log(tmp_path: Path, has_tls: bool) -> None:
    with running(tmp_path, has_tls=has_tls) as node:
        bucket, logs = node.bucket(), node.bucket()
        allowed = {"Effect": "Allow", "Principal": {"Service": "logging.s3.amazonaws.com"}, "Action": "s3:PutObject"}
        policy = {"Statement": allowed | {"Resource": f"arn:aws:s3:::{logs}/*"}}
        node.s3.put_bucket_policy(Bucket=logs, Policy=json.dumps(policy))
        status = {"LoggingEnabled": {"TargetBucket": logs, "TargetPrefix": ""}}
        node.s3.put_bucket_logging(Bucket=bucket, BucketLoggingStatus=status)
        with begun_upload(node, bucket) as lent, node.connect() as idle:
            idle.sendall(node.head("HEAD", "head_object", Bucket=bucket, Key="k"))
            idle.recv(1000)
            for pid in (*node.gateways(), node.process.pid):
                os.kill(pid, signal.SIGTERM)
            assert rest_of(idle) == b""
            lent.sendall(b"hello")
            assert rest_of(lent).startswith(b"HTTP/1.1 200")
        assert node.process.wait(10) == 0
    with running(tmp_path, has_tls=has_tls, gateways="0") as node:
        (written,) = node.s3.list_objects_v2(Bucket=logs)["Contents"]
        assert b"REST.PUT.OBJECT" in node.s3.get_object(Bucket=logs, Key=written["Key"])["Body"].read()


@pytest.mark.campaign
def test_a_gateway_that_hangs_is_killed(tmp_path: Path) -> None:
    with running(tmp_path) as node, begun_upload(node, node.bucket()) as lent:
        os.kill(*node.gateways(), signal.SIGSTOP)
        lent.settimeout(90)
        with pytest.raises(ConnectionResetError):
            lent.recv(1)


@pytest.mark.campaign
@pytest.mark.parametrize("has_tls", [False, True])
def test_gateways_come_with_the_load_and_go_after_it(tmp_path: Path, has_tls: bool) -> None:
    """Needs two cores that nothing else uses."""
    with running(tmp_path, has_tls=has_tls, gateways="auto") as node:
        assert node.gateways() == []
        words = ["--target", f"n={node.s3.meta.endpoint_url}", "--keys", f"n={':'.join(KEYS)}"]
        words += ["--ca", node.authority] if node.authority else []
        load = run_mys3d("bench", "get", *words, "--sizes", "4K", "--concurrency", "32", "--duration", "10s")
        assert load.returncode == 0, load.stdout + load.stderr
        assert node.metric("mys3d_gateway_requests_total") > 1000
        eventually(lambda: not node.gateways(), limits.gateway_unused_seconds + 10, "they end", pause=1)
        assert node.metric("mys3d_gateway_failures_total") == 0


@pytest.mark.campaign
@pytest.mark.parametrize("has_tls", [False, True])
def test_each_of_several_gateways_sees_what_the_others_wrote(tmp_path: Path, has_tls: bool) -> None:
    def sockets_count(pid: int) -> int:
        return sum(os.readlink(each).startswith("socket:") for each in Path(f"/proc/{pid}/fd").iterdir())

    with running(tmp_path, has_tls=has_tls, gateways="3") as node:
        place = {"Bucket": node.bucket(), "Key": "k"}
        before = {pid: sockets_count(pid) for pid in node.gateways()}
        clients = [node.client(*KEYS) for _ in range(6)]  # each keeps one connection
        for size in (10, 20_000, 5_000_000):
            for writer in clients:
                data = os.urandom(size)
                writer.put_object(**place, Body=data)
                assert all(reader.get_object(**place)["Body"].read() == data for reader in clients)
                writer.delete_object(**place)
                for reader in clients:
                    with pytest.raises(ClientError, match="NoSuchKey"):
                        reader.get_object(**place)
        assert [sockets_count(pid) > count for pid, count in before.items()] == [True] * 3
        assert node.metric("mys3d_gateway_failures_total") == 0


async def test_a_pool_without_gateways_measures_the_load_only_after_a_request(nursery, autojump_clock, monkeypatch):
    measured_at = []
    meter = SimpleNamespace(take=lambda: measured_at.append(trio.current_time()) or Load())
    monkeypatch.setattr(pool.machine, "LoadMeter", lambda: meter)
    config = SimpleNamespace(domains=(), websites=(), proxies=(), gateways=None)
    registry = SimpleNamespace(on_replaced=lambda listener: None)
    parts = SimpleNamespace(ports=SimpleNamespace(registry=registry), services=SimpleNamespace(budget=None))
    lender = pool.Pool(config, parts, None)
    nursery.start_soon(lender.run, None, SimpleNamespace(lobby=SimpleNamespace(is_closing=False)))
    for _ in range(2):
        await until(lambda: lender.is_attentive, 3600, pause=1)
        measured_at.clear()
        await trio.sleep(600)
        assert measured_at == []
        began = trio.current_time()
        assert not lender.wants("a connection", None, "127.0.0.1")
        await trio.sleep(2 * limits.gateway_look_seconds)
        assert measured_at == pytest.approx([began, began + limits.gateway_look_seconds])
