"""The S3 client against real MinIO, Garage and SeaweedFS, and through a real Tinyproxy: `make s3-client`."""

import base64
import hashlib
import os
from contextlib import aclosing

import boto3
import pytest

from mys3d.cli.backup.destinations import place_of
from mys3d.cli.bench.targets import answers
from mys3d.errors import Unavailable
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.remote.address import Address, Credentials
from mys3d.remote.client import S3Client, etag_of
from mys3d.remote.errors import Refused
from mys3d.web import proxy
from mys3d.web.client import HttpClient
from tests.bench.tiny_store import certificate, tiny_store
from tests.clients.cache import debian
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.outside.stores import PACKAGES, running
from tests.proxies.programs import running as running_program

pytestmark = pytest.mark.campaign


@pytest.fixture(scope="module", params=PACKAGES)
def store(request):
    with running(request.param) as started:
        yield started


@pytest.fixture
async def client(store):
    address, keys = Address(f"{store.url}/first", store.region), Credentials(store.access_key, store.secret_key)
    async with aclosing(HttpClient()) as http:
        yield S3Client(http, MachineClock(), MachineEntropy(), address, lambda: keys, attempts=3)


@pytest.fixture(autouse=True)
def environment(monkeypatch, tmp_path):
    for name in [name for name in os.environ if name.startswith(("AWS_", "BACKUP_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")


async def test_odd_keys_are_stored_confirmed_and_listed_page_by_page(client):
    keys = sorted(f"odd/{name}" for name in ("a b", "a+b", "a%2Fb", "a&b<c>", "é", "?x=1", "a~'(b)*"))
    for key in keys:
        assert etag_of(await client.send("PUT", key, body=key.encode())) == hashlib.md5(key.encode()).hexdigest()
    pages = [page async for page in client.pages("ListObjectsV2", Prefix="odd/", MaxKeys=2)]
    assert [entry["Key"] for page in pages for entry in page["Contents"]] == keys
    assert [(await client.call("GetObject", Key=key))["Body"].decode() for key in keys] == keys


async def test_a_body_that_does_not_match_its_md5_is_refused_and_may_be_sent_again(client):
    other = base64.b64encode(hashlib.md5(b"y").digest()).decode()
    with pytest.raises(Refused) as refused:
        await client.send("PUT", "damaged", headers={"content-md5": other}, body=b"x")
    assert refused.value.is_transient
    with pytest.raises(Refused, match="NoSuchKey"):
        await client.call("GetObject", Key="damaged")


def test_a_backup_destination_is_found_by_a_profile_with_the_wrong_region(store, tmp_path, monkeypatch):
    keys = f"aws_access_key_id = {store.access_key}\naws_secret_access_key = {store.secret_key}"
    (tmp_path / "config").write_text(f"[profile far]\nregion = eu-west-3\nendpoint_url = {store.url}\n{keys}\n")
    monkeypatch.setenv("AWS_PROFILE", "far")
    place, data = place_of("s3://first/some prefix"), os.urandom(3 << 20)
    assert place.get("file") is None
    place.put("file", data)
    assert (place.names(""), place.get("file") == data, place.get_range("file", 5, 9)) == (["file"], True, data[5:9])
    place.remove("file")
    assert place.names("") == []


def test_temporary_credentials_of_minio_work(monkeypatch):
    with running("minio") as store:
        session = boto3.session.Session(store.access_key, store.secret_key, region_name=store.region)
        role = {"RoleArn": "arn:aws:iam::000000000000:role/any", "RoleSessionName": "backup"}
        keys = session.client("sts", endpoint_url=store.url).assume_role(**role)["Credentials"]
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", keys["AccessKeyId"])
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", keys["SecretAccessKey"])
        with pytest.raises(Unavailable, match="InvalidTokenId"):
            place_of(f"{store.url}/first").put("file", b"x")
        monkeypatch.setenv("AWS_SESSION_TOKEN", keys["SessionToken"])
        place_of(f"{store.url}/first").put("file", b"x")
        assert store.s3().get_object(Bucket="first", Key="file")["Body"].read() == b"x"


@pytest.fixture
def tinyproxy(tmp_path, monkeypatch):
    """Yields its address and its log. Loopback counts as any other address."""
    port, log = free_port_run(1), tmp_path / "proxy.log"
    (tmp_path / "proxy.conf").write_text(f"Port {port}\nListen 127.0.0.1\nBasicAuth me secret\nLogLevel Connect\n")
    monkeypatch.setattr(proxy, "_is_loopback", lambda host: False)
    monkeypatch.setenv("no_proxy", "")
    monkeypatch.setenv("BACKUP_KEYS", "A:S")
    with running_program([str(debian("tinyproxy-bin", "tinyproxy")), "-d", "-c", str(tmp_path / "proxy.conf")], log):
        eventually(lambda: answers(port), 60, "the proxy answers", explain=log.read_text)
        yield f"127.0.0.1:{port}", log


def test_https_goes_through_a_tunnel_unless_the_host_is_an_exception(tinyproxy, tmp_path, monkeypatch):
    (address, log), (shown, authority) = tinyproxy, certificate(tmp_path)
    monkeypatch.setenv("SSL_CERT_FILE", str(authority))
    monkeypatch.setattr("mys3d.limits.remote_attempts_max", 1)
    with tiny_store(shown) as server:
        url = f"https://{server.endpoint}/b"
        monkeypatch.setenv("https_proxy", f"http://me:wrong@{address}")
        with pytest.raises(Unavailable, match=r"through the proxy .* found 40[17]") as refused:
            place_of(url).put("file", b"x")
        assert "wrong" not in str(refused.value) and server.objects == {}
        monkeypatch.setenv("no_proxy", "127.0.0.0/8")
        place_of(url).put("direct", b"x")
        monkeypatch.setenv("no_proxy", "")
        monkeypatch.setenv("https_proxy", f"http://me:secret@{address}")
        place_of(url).put("file", b"y" * (1 << 20))
        assert server.objects == {"/b/direct": b"x", "/b/file": b"y" * (1 << 20)}
    assert log.read_text().count(f"CONNECT {server.endpoint} ") == 2


def test_signed_plain_requests_pass_a_proxy_unchanged(tinyproxy, store, monkeypatch):
    address, log = tinyproxy
    monkeypatch.setenv("http_proxy", f"http://me:secret@{address}")
    monkeypatch.setenv("BACKUP_KEYS", f"{store.access_key}:{store.secret_key}")
    place, data = place_of(f"{store.url}/first/proxied"), os.urandom(1 << 20)
    place.put("file", data)
    assert (place.names(""), place.get("file") == data) == (["file"], True)
    assert f"PUT {store.url}/first/proxied/file" in log.read_text()
