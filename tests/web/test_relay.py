"""Objects through the console's port."""

import pytest

from mys3d.console.frame.replies import Given, reply_of
from mys3d.s3.message import Request, Response
from mys3d.web.relay import address_of, relay

SIGNED = "/pictures/a?X-Amz-Date=1&X-Amz-Signature=" + "0" * 64


def request_for(method: str, address: str, *headers: tuple[bytes, bytes]) -> Request:
    return Request(method, b"/transfer", address.partition("?")[2].encode(), headers, "http", "", "0" * 16)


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
