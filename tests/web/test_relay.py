"""Objects through the console's port."""

from typing import Any

import pytest

from mys3d.console.frame.replies import Given, reply_of
from mys3d.s3.message import Request, Response
from mys3d.web.relay import HOST, address_of, relay

SIGNED = "/pictures/a?X-Amz-Date=1&X-Amz-Signature=" + "0" * 64


def request_for(method: str, address: str, *headers: tuple[bytes, bytes]) -> Request:
    return Request(method, b"/transfer", address.partition("?")[2].encode(), headers, "http", "", "0" * 16)


async def test_a_presigned_url_writes_and_reads_and_nothing_else_does(visitor: Any) -> None:
    async def send(method: str, link: str, body: bytes = b"") -> Response:
        headers = (b"content-length", b"%d" % len(body)), (b"x-amz-acl", b"public-read")
        return await relay(visitor.parts.serve, request_for(method, address_of(link), *headers), Given(body))

    def signed(method: str, path: str = "/pictures/../a%20b%25") -> str:
        return visitor.signer.link(method, HOST, path, {}, 60, visitor.ports.clock.now())

    assert (await send("PUT", signed("PUT"), b"bytes")).status == 200
    assert (await reply_of(await send("GET", signed("GET")))).body == b"bytes"
    assert (await visitor.s3("GET", "pictures", "../a b%")).body == b"bytes"
    assert (await send("PUT", signed("GET"), b"other")).status == 403
    for method, link in (("DELETE", signed("DELETE")), ("GET", signed("GET", "/pictures")), ("GET", "/pictures/a")):
        assert (await send(method, link)).status == 400


@pytest.mark.parametrize(
    ("stored", "served", "disposition"),
    [
        ("text/html", "application/octet-stream", "attachment"),
        ("text/javascript", "application/octet-stream", "attachment"),
        ("text/css", "application/octet-stream", "attachment"),
        ("image/x+xml", "application/octet-stream", "attachment"),
        ("image/png, text/html", "application/octet-stream", "attachment"),
        ("image/png; a=b, text/html", "image/png", "inline"),
        ("Image/SVG+xml", "image/svg+xml", "attachment"),
        ("video/mp4", "video/mp4", "inline"),
        ("application/pdf", "application/pdf", "inline"),
    ],
)
async def test_no_object_runs_in_the_origin_of_the_console(stored: str, served: str, disposition: str) -> None:
    async def serve(*_: object) -> Response:
        headers = {"content-type": stored, "content-disposition": "inline", "access-control-allow-origin": "*"}
        return Response(200, [(name.encode(), value.encode()) for name, value in headers.items()], b"<script>")

    headers = (await reply_of(await relay(serve, request_for("GET", address_of(SIGNED)), Given(b"")))).headers
    assert (headers["content-type"], headers["content-disposition"]) == (served, disposition)
    assert headers["x-content-type-options"] == "nosniff"
    assert headers["content-security-policy"].startswith("sandbox") or served == "application/pdf"
    assert "access-control-allow-origin" not in headers
