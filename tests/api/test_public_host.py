"""Requests whose Host header a proxy has changed."""

from dataclasses import replace
from typing import Any

import pytest
from structlog.testing import capture_logs

from mys3d.api.public_host import Mismatches, host_of
from mys3d.s3.message import Request

INSIDE = b"10.0.0.7:9000"
PUBLIC = "https://s3.example.org"


def at(client: Any, endpoint: str) -> Any:
    """The same store, with a public address."""
    return replace(client, services=replace(client.services, endpoint=endpoint, mismatches=Mismatches(endpoint)))


def passed_on(request: Request, host: bytes = INSIDE, *more: tuple[bytes, bytes]) -> Request:
    """What arrives behind a proxy that puts its own Host header."""
    headers = tuple((name, host if name == b"host" else value) for name, value in request.headers)
    return replace(request, headers=(*headers, *more))


async def test_a_signature_for_the_public_address_is_good_behind_a_proxy(bucket: Any) -> None:
    public = at(bucket, PUBLIC)
    request = public.signed("PUT", "/photos/k", b"x", {"Host": "s3.example.org"})
    assert (await public.send(passed_on(request), b"x")).status == 200
    assert (await bucket("GET", "/photos/k")).body == b"x"


async def test_a_signature_for_any_other_address_is_not(bucket: Any) -> None:
    public = at(bucket, PUBLIC)
    request = passed_on(public.signed("GET", "/photos", headers={"Host": "s3.example.com"}))
    assert (await public.send(request)).code == "SignatureDoesNotMatch"
    wrong = replace(public, secret="wrong").signed("GET", "/photos", headers={"Host": "s3.example.org"})
    assert (await public.send(passed_on(wrong))).code == "SignatureDoesNotMatch"


async def test_a_refusal_names_the_proxy_that_changed_the_host(bucket: Any) -> None:
    request = bucket.signed("GET", "/photos", headers={"Host": "s3.example.org"})
    with capture_logs() as logs:
        for _ in range(3):
            found = await bucket.send(passed_on(request, INSIDE, (b"x-forwarded-host", b"s3.example.org")))
    assert found.code == "SignatureDoesNotMatch"
    assert "signed for s3.example.org, and the proxy at 127.0.0.1 changed that to 10.0.0.7:9000" in found.message
    assert [line["event"] for line in logs] == [found.message]  # once a period


async def test_the_log_names_the_host_that_arrived_when_nothing_more_is_known(bucket: Any) -> None:
    request = bucket.signed("GET", "/photos", headers={"Host": "s3.example.org"})
    with capture_logs() as logs:
        await bucket.send(passed_on(request))
    (line,) = logs
    assert "10.0.0.7:9000" in line["event"]
    assert "s3.endpoint" in line["event"]


async def test_a_wrong_secret_at_the_public_address_is_no_matter_of_proxies(bucket: Any) -> None:
    public = replace(at(bucket, "http://localhost:9000"), secret="wrong")
    with capture_logs() as logs:
        assert (await public("GET", "/photos")).code == "SignatureDoesNotMatch"
    assert logs == []


async def test_links_name_the_public_address(bucket: Any) -> None:
    public = at(bucket, PUBLIC)
    upload = (await public("POST", "/photos/a%20b?uploads")).xml["UploadId"]
    etag = (await public("PUT", f"/photos/a%20b?partNumber=1&uploadId={upload}", b"x")).headers["etag"]
    parts = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
    found = await public("POST", f"/photos/a%20b?uploadId={upload}", body)
    assert found.xml["Location"] == "https://s3.example.org/photos/a%20b"


@pytest.mark.parametrize(("endpoint", "host"), [
    ("", ""),
    ("https://s3.example.org:443", "s3.example.org"),
    ("http://s3.example.org:443", "s3.example.org:443"),
    ("http://[::1]:9000", "[::1]:9000"),
])  # fmt: skip
def test_clients_leave_the_usual_port_out(endpoint: str, host: str) -> None:
    assert host_of(endpoint) == host
