"""S3 through the proxies of docs/deploy/behind-a-proxy.md: `make proxies`."""

import gzip
import hashlib
import json
import os
import random
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from mys3d import limits
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.proxies.conftest import KEYS, node_with, ports_of
from tests.proxies.programs import DOMAIN, PROXIES, Site, blocks
from tests.system.conftest import DevCluster, s3_client, start_dev

pytestmark = pytest.mark.campaign

LARGE_BYTES = int((1 << 30) * float(os.environ.get("MYS3D_CAMPAIGN_SCALE") or 1))
ODD_KEYS = (
    "a b/ü//x+y%2F.txt", "/leading", "trailing/", "a/./b", "a/../b", "../a", "q?x=1&y#z", "semi;colon", "back\\slash",
    "100%", "%25%41", "~*'()!$,:=@[]", "tab\tand\nline", "😀" * 256,
)  # fmt: skip
TELLS_PORT = "proxy_set_header X-Forwarded-Port $server_port;"  # the node would guess a usual one
OVER_TLS = {
    "Effect": "Allow",
    "Principal": "*",
    "Action": "s3:GetObject",
    "Resource": "arn:aws:s3:::photos/*",
    "Condition": {"Bool": {"aws:SecureTransport": "true"}, "IpAddress": {"aws:SourceIp": "127.0.0.1"}},
}


def client_of(site: Site) -> Any:
    return s3_client(site.s3, *KEYS, signature_version="s3v4", read_timeout=120)


def link(s3: Any, operation: str, key: str, **more: str) -> str:
    return str(s3.generate_presigned_url(operation, {"Bucket": "photos", "Key": key, **more}))


def signed(site: Site, method: str, path: str, body: bytes | None, headers: dict[str, str]) -> tuple[int, Any, bytes]:
    """Send a request whose signature covers every header."""
    request = AWSRequest(method, site.s3 + path, headers, body)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("botocore.auth.SIGNED_HEADERS_BLACKLIST", [])
        S3SigV4Auth(Credentials(*KEYS), "s3", "us-east-1").add_auth(request)
    assert all(name.lower() in request.headers["Authorization"] for name in headers)
    return site.send(method, site.s3 + path, body, request.headers)


@pytest.fixture(scope="module")
def node(site: Site) -> Iterator[DevCluster]:
    with node_with(site, MYS3D_PROXIES="127.0.0.1", MYS3D_ENDPOINT=site.s3) as found:
        yield found


@pytest.mark.parametrize("proxy", PROXIES, scope="class")
class TestDocumentedConfiguration:
    @pytest.fixture(scope="class")
    @staticmethod
    def s3(site: Site, node: DevCluster, proxy: str) -> Iterator[Any]:
        with site.proxy(proxy, ports_of(node)):
            yield client_of(site)

    def test_a_gzip_object_arrives_as_it_is_stored(self, site: Site, s3: Any) -> None:
        packed = gzip.compress(b"text " * 20_000)
        s3.put_object(Bucket="photos", Key="packed", Body=packed, ContentEncoding="gzip")
        for headers in ({}, {"Accept-Encoding": "gzip"}, {"Accept-Encoding": "identity"}):
            for status, found, body in (
                site.send("GET", link(s3, "get_object", "packed"), headers=headers),
                signed(site, "GET", "/photos/packed", None, headers),
            ):
                assert (status, found["Content-Encoding"], found["Content-Length"]) == (200, "gzip", str(len(packed)))
                assert body == packed

    @pytest.mark.parametrize("count", [1, 228])
    def test_the_largest_metadata_comes_back(self, s3: Any, count: int, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("http.client._MAXHEADERS", 1000)
        metadata = {f"{'a_.'[number % 3]}{number:03}": "v" for number in range(count)}
        metadata["a000"] += "v" * (limits.metadata_bytes_max - 5 * count)
        others = {"ContentDisposition": "d" * 2000, "CacheControl": "c" * 2000}
        s3.put_object(Bucket="photos", Key="described", Body=b"x", Metadata=metadata, **others)
        for read in (s3.head_object, s3.get_object):
            found = read(Bucket="photos", Key="described")
            assert {name.lower(): value for name, value in found["Metadata"].items()} == metadata
            assert {name: found[name] for name in others} == others
        assert found["Body"].read() == b"x"

    def test_the_case_of_header_names_is_as_the_page_says(
        self, site: Site, node: DevCluster, s3: Any, proxy: str
    ) -> None:
        s3.put_object(Bucket="photos", Key="cased", Body=b"x", Metadata={"score": "1"})
        names = site.send("GET", link(s3, "get_object", "cased"))[1].keys()
        direct = node.client(signature_version="s3v4")
        with urlopen(link(direct, "get_object", "cased"), timeout=60) as response:
            sent = {name for name in response.headers if name.lower() in ("etag", "x-amz-meta-score")}
        expected = {"nginx": sent, "haproxy": {"ETag", "x-amz-meta-score"}}.get(proxy, {"Etag", "X-Amz-Meta-Score"})
        assert expected <= set(names)

    def test_unusual_keys_arrive_as_they_were_sent(self, site: Site, node: DevCluster, s3: Any, proxy: str) -> None:
        for key in ODD_KEYS:
            body = f"{proxy} {key}".encode()
            assert site.send("PUT", link(s3, "put_object", key), body)[0] == 200, key
            assert node.client().get_object(Bucket="photos", Key=key)["Body"].read() == body
            assert s3.get_object(Bucket="photos", Key=key)["Body"].read() == body
            assert site.send("GET", link(s3, "get_object", key))[::2] == (200, body)
            assert s3.list_objects_v2(Bucket="photos", Prefix=key)["Contents"][0]["Key"] == key
            s3.delete_object(Bucket="photos", Key=key)
        assert site.send("PUT", link(s3, "put_object", "../../a"), b"x")[0] == (400 if proxy == "nginx" else 200)

    def test_a_long_presigned_url_works(self, site: Site, s3: Any) -> None:
        s3.put_object(Bucket="photos", Key="long", Body=b"x")
        url = link(s3, "get_object", "long", ResponseContentDisposition=";" * 5000)
        status, headers, _ = site.send("GET", url)
        assert (status, headers["Content-Disposition"]) == (200, ";" * 5000)

    def test_signed_headers_that_belong_to_the_connection_do_no_harm(self, site: Site, s3: Any) -> None:
        for headers in ({"Expect": "100-continue"}, {"Transfer-Encoding": "chunked"}):
            body = str(headers).encode()
            assert signed(site, "PUT", "/photos/framed", body, headers)[0] == 200
            assert signed(site, "GET", "/photos/framed", None, {"Content-Length": "0"})[::2] == (200, body)
        assert signed(site, "HEAD", "/photos", None, {"Content-Length": "0"})[0] == 200
        assert signed(site, "DELETE", "/photos/framed", None, {"Content-Length": "0"})[0] == 204
        assert s3.list_objects_v2(Bucket="photos", Prefix="framed")["KeyCount"] == 0

    def test_a_client_cannot_forge_what_the_proxy_says_about_it(self, site: Site, s3: Any) -> None:
        s3.put_object(Bucket="photos", Key="public", Body=b"x")
        s3.put_bucket_policy(Bucket="photos", Policy=json.dumps({"Statement": [OVER_TLS]}))
        forged = {"X-Forwarded-For": "192.0.2.1", "X-Forwarded-Proto": "http", "X-Forwarded-Host": "other.test"}
        assert site.send("GET", f"{site.s3}/photos/public", headers=forged)[0] == 200
        s3.delete_bucket_policy(Bucket="photos")

    def test_a_large_object_goes_up_in_one_request_and_in_parts(self, s3: Any, tmp_path: Path) -> None:
        file, piece = tmp_path / "large", random.Random(1).randbytes((1 << 20) + 1)
        with file.open("wb") as sink:
            sink.writelines(piece for _ in range(LARGE_BYTES >> 20))
        with file.open("rb") as source:
            expected = hashlib.file_digest(source, "sha256").digest()
            source.seek(0)
            s3.put_object(Bucket="photos", Key="whole", Body=source)
        s3.upload_file(str(file), "photos", "parts")
        file.unlink()
        for key in ("whole", "parts"):
            found = hashlib.sha256()
            for data in s3.get_object(Bucket="photos", Key=key)["Body"].iter_chunks(1 << 20):
                found.update(data)
            assert found.digest() == expected


@pytest.mark.parametrize("setting", ["MYS3D_PROXIES", "MYS3D_ENDPOINT"])
def test_either_setting_is_enough_behind_an_nginx_that_replaces_the_host(site: Site, setting: str) -> None:
    with (
        node_with(site, **{setting: "127.0.0.1" if setting == "MYS3D_PROXIES" else site.s3}) as node,
        site.proxy("nginx", ports_of(node), edit=lambda text: text.replace("proxy_set_header Host $http_host;", "")),
    ):
        s3, upload = client_of(site), {"Bucket": "photos", "Key": "parts"}
        upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
        part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}
        done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        assert done["Location"] == f"{site.s3}/photos/parts"
        assert site.send("GET", link(s3, "get_object", "parts"))[0] == 200
        s3.put_bucket_policy(Bucket="photos", Policy=json.dumps({"Statement": [OVER_TLS]}))
        assert site.send("GET", f"{site.s3}/photos/parts")[0] == (200 if setting == "MYS3D_PROXIES" else 403)


def test_the_settings_of_the_page_serve_a_bucket_in_the_host_name(site: Site) -> None:
    (domain,) = tomllib.loads(blocks("Tell the nodes about the proxy")[0])["s3"]["domain"]
    settings = {"MYS3D_PROXIES": "127.0.0.1", "MYS3D_ENDPOINT": site.s3}
    with (
        node_with(site, **settings, MYS3D_DOMAIN=domain.replace("example.org", DOMAIN)) as node,
        site.proxy("nginx", ports_of(node)),
    ):
        s3 = s3_client(site.s3, *KEYS, signature_version="s3v4", s3={"addressing_style": "virtual"})
        assert link(s3, "get_object", "report").startswith(f"https://photos.s3.{DOMAIN}:")
        s3.put_object(Bucket="photos", Key="report", Body=b"")
        assert [each["Name"] for each in node.client().list_buckets()["Buckets"]] == ["photos"]
        assert node.client().head_object(Bucket="photos", Key="report")["ContentLength"] == 0


def test_a_signed_transfer_encoding_survives_an_nginx_that_buffers(site: Site, node: DevCluster) -> None:
    with site.proxy("nginx", ports_of(node), edit=lambda text: text.replace("proxy_request_buffering off;", "")):
        assert signed(site, "PUT", "/photos/buffered", b"x", {"Transfer-Encoding": "chunked"})[0] == 200
    assert node.client().get_object(Bucket="photos", Key="buffered")["Body"].read() == b"x"


class TestWithoutSettings:
    @pytest.fixture(scope="class")
    @staticmethod
    def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DevCluster]:
        keys = {"MYS3D_ACCESS_KEY": KEYS[0], "MYS3D_SECRET_KEY": KEYS[1]}
        found = start_dev(tmp_path_factory.mktemp("three") / "data", free_port_run(), **keys)
        found.client().create_bucket(Bucket="photos")
        yield found
        found.stop()

    @pytest.mark.parametrize(
        ("right", "wrong", "cause", "is_told"),
        [
            (r"proxy_set_header Host \$http_host;", "", "changed that to mys3d", True),
            (r"proxy_set_header \S*Host \$http_host;", "", "The header arrived as mys3d", False),
            (r"\$http_host;", "$host;", "has a port, a proxy removed it", False),
            (r"\$http_host;(.*\n.*)\$http_host;", rf"$host;\1$host; {TELLS_PORT}", "its port was changed", True),
            ("http://mys3d;", "http://mys3d/;", "A slash was added to the path or removed", True),
            ("http://mys3d;", "http://mys3d/bucket$request_uri;", "another path", True),
            ('Connection "";', 'Range "";', "the header range, which did not arrive", True),
            ('Connection "";', "Accept-Encoding gzip;", "signed the header Accept-Encoding", True),
        ],
    )
    def test_a_wrong_configuration_of_nginx_is_explained(
        self, site: Site, cluster: DevCluster, right: str, wrong: str, cause: str, is_told: bool
    ) -> None:
        def edit(text: str) -> str:
            text = re.sub(right, wrong, text)
            return text.replace("location / {", "location /minio/ { proxy_pass http://mys3d; }\nlocation / {", 1)

        with site.proxy("nginx", ports_of(cluster), edit=edit):
            headers = {"Range": "bytes=0-1", "Accept-Encoding": "identity"}
            status, found, body = signed(site, "GET", "/photos/a//b", None, headers)
        message = body.decode().partition("<Message>")[2].partition("</Message>")[0]
        assert (status, cause in message) == (403, is_told), message
        why = cluster.command("why", found["x-amz-request-id"]).stdout
        assert cause in why.splitlines()[1]
        assert "behind-a-proxy" in why

    @pytest.mark.parametrize("proxy", PROXIES)
    def test_requests_go_on_while_a_node_is_down(self, site: Site, cluster: DevCluster, proxy: str) -> None:
        s3 = client_of(site)

        def all_succeed() -> bool:
            return all(site.send("PUT", link(s3, "put_object", "k"), b"x")[0] == 200 for _ in range(30))

        with site.proxy(proxy, ports_of(cluster)):
            eventually(all_succeed, 30, "every node serves")
            assert cluster.command("dev", "kill", "n2").returncode == 0
            try:
                eventually(all_succeed, 30, "the proxy avoids the node that is down", pause=0.5)
            finally:
                assert cluster.command("dev", "start", "n2").returncode == 0
