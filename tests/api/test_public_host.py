"""Requests that a proxy has changed."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.api.public_host import Mismatches, host_of
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.s3.errors import CATALOGUE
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


def without(request: Request, name: str, *more: tuple[bytes, bytes]) -> Request:
    return replace(request, headers=(*(each for each in request.headers if each[0] != name.encode()), *more))


@pytest.fixture
def signs_all(monkeypatch: pytest.MonkeyPatch) -> None:
    """botocore leaves out the headers that proxies change. Other clients do not."""
    monkeypatch.setattr("botocore.auth.SIGNED_HEADERS_BLACKLIST", [])


@pytest.mark.usefixtures("signs_all")
@pytest.mark.parametrize(
    ("method", "body", "name", "value"),
    [
        ("GET", b"", "content-length", "0"),
        ("HEAD", b"", "content-length", "0"),
        ("GET", b"", "content-length", ""),
        ("PUT", b"x", "expect", "100-continue"),
        ("PUT", b"x", "expect", ""),
        ("PUT", b"x", "transfer-encoding", "chunked"),
    ],
)
async def test_a_removed_header_with_one_possible_value_needs_only_the_right_secret(
    bucket: Any, method: str, body: bytes, name: str, value: str
) -> None:
    public, headers = at(bucket, PUBLIC), {"Host": "s3.example.org", name.title(): value}
    await bucket("PUT", "/photos/k", b"old")
    request = without(public.signed(method, "/photos/k", body, headers), name)
    assert name.encode() in request.first[b"authorization"]
    for arrived in (request, passed_on(request)):
        assert (await public.send(arrived, body)).status == 200
        assert (await public.send(replace(arrived, raw_path=b"/photos/other"), body)).status == 403
    wrong = without(replace(public, secret="wrong").signed("DELETE", "/photos/k", body, headers), name)
    assert (await public.send(wrong, body)).message == CATALOGUE["SignatureDoesNotMatch"].message
    assert (await bucket("GET", "/photos/k")).body == (body or b"old")


@pytest.mark.usefixtures("signs_all")
@pytest.mark.parametrize(
    ("signed", "removed", "added"),
    [
        ({"Content-Length": "0"}, "content-length", [(b"transfer-encoding", b"chunked")]),
        ({"Content-Length": "0"}, "content-length", [(b"content-length", b"5")]),
        ({"Content-Length": "5"}, "content-length", [(b"transfer-encoding", b"chunked")]),
        ({"Content-Length": "5"}, "content-length", []),
        ({"Content-Length": "1", "Transfer-Encoding": "chunked"}, "transfer-encoding", [(b"content-length", b"5")]),
        ({"Expect": "100-continue"}, "expect", [(b"expect", b"other")]),
        ({"If-None-Match": "*"}, "if-none-match", []),
        ({"x-amz-server-side-encryption": "AES256"}, "x-amz-server-side-encryption", []),
        ({"Content-Type": "text/plain"}, "content-type", []),
    ],
)
async def test_no_signed_length_or_condition_can_be_removed(
    bucket: Any, signed: dict[str, str], removed: str, added: list[tuple[bytes, bytes]]
) -> None:
    request = bucket.signed("PUT", "/photos/k", b"hello", {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", **signed})
    for name, _ in added:
        request = without(request, name.decode())
    assert (await bucket.send(without(request, removed, *added), b"hello")).code == "SignatureDoesNotMatch"
    assert (await bucket("GET", "/photos/k")).status == 404


Change = Callable[[Request], Request]
CAUSES: list[tuple[str, str, str, dict[str, str], Change]] = [
    ("port-changed", "GET", "/photos", {"Host": "nas:8443"}, lambda each: passed_on(each, b"nas")),
    ("port-changed", "GET", "/photos", {"Host": "[::1]"}, lambda each: passed_on(each, b"[::1]:443")),
    ("port-changed", "GET", "/photos", {"Host": "nas:77"}, lambda each: passed_on(each, b"nas", PORT)),
    ("path-changed", "GET", "/s3/photos", {}, lambda each: without(replace(each, raw_path=b"/photos"), "", PREFIX)),
    ("path-changed", "GET", "/k", {}, lambda each: replace(each, raw_path=b"/photos/k")),
    ("slashes-changed", "GET", "/photos/a//b", {}, lambda each: replace(each, raw_path=b"/photos/a/b")),
    ("slashes-changed", "GET", "/photos/a/", {}, lambda each: replace(each, raw_path=b"/photos/a")),
    ("method-changed", "HEAD", "/photos", {}, lambda each: replace(each, method="GET")),
    ("parameter-added", "GET", "/photos?prefix=a%20b", {}, lambda each: replace(each, raw_query=b"prefix=a+b&t=1")),
    ("encoding-changed", "GET", "/photos", {"Accept-Encoding": "identity"}, lambda each: without(each, *ENCODING)),
]
PORT, PREFIX = (b"x-forwarded-port", b"77"), (b"x-forwarded-prefix", b"/s3/")
ENCODING = ("accept-encoding", (b"accept-encoding", b"gzip, br"))


@pytest.mark.parametrize(("cause", "method", "url", "headers", "change"), CAUSES)
async def test_a_change_is_named_only_to_the_holder_of_a_valid_signature_and_is_still_refused(
    bucket: Any, cause: str, method: str, url: str, headers: dict[str, str], change: Change
) -> None:
    found = await bucket.send(change(bucket.signed(method, url, headers=headers)))
    assert (found.code, recognize(found.message).id) == ("SignatureDoesNotMatch", f"signatures.{cause}")
    assert len(found.message) <= limits.audit_text_chars_max
    found = await bucket.send(change(replace(bucket, secret="wrong").signed(method, url, headers=headers)))
    assert found.message == CATALOGUE["SignatureDoesNotMatch"].message


async def test_a_change_is_named_behind_a_proxy_that_also_replaces_the_host(bucket: Any) -> None:
    public = at(bucket, PUBLIC)
    request = passed_on(public.signed("GET", "/photos/a//b", headers={"Host": "s3.example.org"}))
    assert "A slash" in (await public.send(replace(request, raw_path=b"/photos/a/b"))).message


async def test_a_change_is_named_for_both_secrets_of_a_rotated_key(
    bucket: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    request = replace(bucket.signed("HEAD", "/photos"), method="GET")
    for secrets in ((bucket.secret, "former"), ("current", bucket.secret)):
        monkeypatch.setattr(type(bucket.services.vault), "accepted", lambda *_, found=secrets: found)
        assert "signed as HEAD" in (await bucket.send(request)).message


async def test_a_missing_header_is_named_whatever_the_secret(bucket: Any) -> None:
    for client in (bucket, replace(bucket, secret="wrong")):
        request = without(client.signed("GET", "/photos/k", headers={"Range": "bytes=0-1"}), "range")
        assert "covers the header range, which did not arrive" in (await bucket.send(request)).message


async def test_the_audit_log_has_the_host_that_arrived_and_the_client_only_the_usual_message(
    bucket: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    events: list[Any] = []
    monkeypatch.setattr(type(bucket.services.ports.audit), "note", lambda _, event: events.append(event))
    for _ in range(2):  # the second one is not logged
        found = await bucket.send(passed_on(bucket.signed("GET", "/photos", headers={"Host": "s3.example.org"})))
        assert found.message == CATALOGUE["SignatureDoesNotMatch"].message
        assert recognize(events.pop().message) == Message("signatures.unexplained", host=INSIDE.decode())
    await replace(bucket, secret="wrong")("GET", "/photos")
    assert events.pop().message.startswith("Probably the secret key is wrong.")
    request = bucket.signed("GET", "/photos", headers={"Host": "s3.example.org:8102"})
    await bucket.send(passed_on(request, b"s3.example.org"))
    assert recognize(events.pop().message) == Message("signatures.without-port", host="s3.example.org")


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
