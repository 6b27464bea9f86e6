"""What a real node and its gateway count for each bucket, as Prometheus reads it."""

import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from urllib.request import Request, urlopen

import pytest
from botocore.exceptions import ClientError
from prometheus_client.parser import text_string_to_metric_families

from mys3d.web import relay
from tests.harness.waiting import eventually
from tests.node.gateways.running import KEYS, Running, rest_of, running
from tests.system.conftest import s3_client

TOKEN = "scrape-token"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Running]:
    settings = {"METRICS_TOKEN": TOKEN, "DOMAIN": "s3.test", "WEBSITE_DOMAIN": "sites.test"}
    with running(tmp_path_factory.mktemp("counted"), **settings) as started:
        yield started


def scrape(node: Running) -> str:
    url = f"http://127.0.0.1:{node.port}/minio/v2/metrics/bucket"
    with urlopen(Request(url, headers={"Authorization": f"Bearer {TOKEN}"}), timeout=30) as response:
        return str(response.read().decode())


def counted(node: Running, bucket: str) -> dict[str, float]:
    """By the last words of the name, and the API."""
    samples = [each for family in text_string_to_metric_families(scrape(node)) for each in family.samples]
    return {
        f"{each.name.split('_', 3)[3]} {each.labels.get('api', '')}".strip(): each.value
        for each in samples
        if each.labels.get("bucket") == bucket and "server" in each.labels
    }


def wait_for(node: Running, bucket: str, expected: dict[str, float]) -> dict[str, float]:
    eventually(lambda: expected.items() <= counted(node, bucket).items(), 30, f"the counters have {expected}")
    return counted(node, bucket)


def unsigned(node: Running, host: str, path: str) -> tuple[int, int]:
    """The status of a GET, and the length of its body."""
    with node.connect() as connection:
        connection.sendall(f"GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
        head, _, body = rest_of(connection).partition(b"\r\n\r\n")
    return int(head.split()[1]), len(body)


def test_refused_requests_count_for_their_bucket_however_it_is_addressed(node: Running) -> None:
    bucket = node.bucket()
    node.s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    places = (("localhost", f"/{bucket}/k"), (f"{bucket}.s3.test", "/k"), (f"{bucket}.sites.test", "/k"))
    statuses, sizes = zip(*(unsigned(node, *place) for place in places), strict=True)
    assert statuses == (403, 403, 403)
    for keys in ((KEYS[0], "a wrong secret"), ("UNKNOWNKEY", KEYS[1])):
        with pytest.raises(ClientError, match="403"):
            node.client(*keys).head_object(Bucket=bucket, Key="k")
    refused = {"getobject": 2, "websitegetobject": 1, "headobject": 2}
    expected = {f"{name} {api}": count for api, count in refused.items() for name in ("total", "4xx_errors_total")}
    wait_for(node, bucket, expected | {"sent_bytes": sum(sizes)})


def test_a_bucket_that_does_not_exist_gets_no_series_and_inherits_none(node: Running) -> None:
    gone, other = node.bucket(), node.bucket()
    node.s3.list_objects_v2(Bucket=gone)
    wait_for(node, gone, {"total listobjectsv2": 1})
    node.s3.delete_bucket(Bucket=gone)
    for client in (node.s3, node.client(KEYS[0], "a wrong secret")):
        with pytest.raises(ClientError):
            client.get_object(Bucket=gone, Key="k")
    assert unsigned(node, f"{gone}.sites.test", "/")[0] == 404
    node.s3.put_object(Bucket=other, Key="k")
    wait_for(node, other, {"total putobject": 1})  # so the gateway has reported the others too
    assert gone not in scrape(node)
    node.s3.create_bucket(Bucket=gone)
    assert counted(node, gone) == {}
    node.s3.create_bucket(Bucket=gone)  # some programs do this before each upload
    assert counted(node, gone)["total putbucket"] == 1


def test_snapshots_and_transfers_through_the_console_count_and_preflights_do_not(node: Running) -> None:
    bucket = node.bucket()
    node.s3.put_object(Bucket=bucket, Key="k", Body=bytes(10))
    node.admin("snapshot-create", bucket=bucket, name="monday")
    node.s3.get_object(Bucket=f"sthree-{bucket}--monday", Key="k")["Body"].read()
    with node.connect() as connection:
        connection.sendall(f"OPTIONS /{bucket}/k HTTP/1.1\r\nHost: x\r\nOrigin: http://a.test\r\n\r\n".encode())
        assert connection.recv(12) == b"HTTP/1.1 403"
    signer = s3_client(f"http://{relay.HOST}", *KEYS, signature_version="s3v4")  # it sends nothing
    link = signer.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"}).partition(relay.HOST)[2]
    with urlopen(f"http://127.0.0.1:{node.port + 1}/{relay.address_of(link)}", timeout=30) as response:
        assert response.read() == bytes(10)
    expected = {"total putobject": 1, "total getobject": 2, "received_bytes": 10, "sent_bytes": 20}
    assert wait_for(node, bucket, expected) == expected


def test_aborted_transfers_are_canceled_and_count_the_bytes_that_moved(node: Running) -> None:
    bucket, size = node.bucket(), 24 * 2**20
    with node.connect() as connection:
        connection.sendall(node.head("PUT", "put_object", "Content-Length: 900\r\n", Bucket=bucket, Key="k") + b"half")
    found = wait_for(node, bucket, {"total putobject": 1, "canceled_total putobject": 1, "received_bytes": 4})
    assert "4xx_errors_total putobject" not in found
    node.s3.put_object(Bucket=bucket, Key="k", Body=bytes(size))
    with node.connect() as connection:
        connection.sendall(node.head("GET", "get_object", Bucket=bucket, Key="k"))
        assert connection.recv(12) == b"HTTP/1.1 200"
    assert wait_for(node, bucket, {"total getobject": 1, "canceled_total getobject": 1})["sent_bytes"] < size


def test_the_counts_of_a_gateway_outlive_it(node: Running) -> None:
    bucket, before = node.bucket(), node.metric("mys3d_gateway_requests_total")
    node.s3.put_object(Bucket=bucket, Key="k", Body=bytes(1000))
    node.s3.get_object(Bucket=bucket, Key="k", Range="bytes=0-99")["Body"].read()
    node.s3.head_object(Bucket=bucket, Key="k")
    expected = {"total putobject": 1, "total getobject": 1, "total headobject": 1}
    assert wait_for(node, bucket, expected) == expected | {"received_bytes": 1000, "sent_bytes": 100}
    assert node.metric("mys3d_gateway_requests_total") == before + 3
    (gateway,) = node.gateways()
    os.kill(gateway, signal.SIGKILL)
    eventually(lambda: node.metric("mys3d_gateway_failures_total"), 30, "the node has noticed it")
    node.client(*KEYS).get_object(Bucket=bucket, Key="k")["Body"].read()
    wait_for(node, bucket, expected | {"total getobject": 2, "sent_bytes": 1100})
    assert node.admin("bucket-traffic", bucket=bucket)["requests_count"] == 4
    with urlopen(f"http://127.0.0.1:{node.port + 1}/metrics", timeout=30) as own:
        assert bucket not in own.read().decode()


@pytest.mark.skipif(shutil.which("promtool") is None, reason="promtool is in Debian's package prometheus")
def test_promtool_accepts_the_text(node: Running) -> None:
    bucket = node.bucket()
    unsigned(node, "localhost", f"/{bucket}/k")
    wait_for(node, bucket, {"4xx_errors_total getobject": 1})
    words = ["promtool", "check", "metrics"]
    done = subprocess.run(words, input=scrape(node), capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stdout + done.stderr) == (0, "")
