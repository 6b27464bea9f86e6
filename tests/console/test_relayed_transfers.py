"""Uploads and downloads of a visitor through the admin port."""

from typing import Any

from mys3d.console.frame.replies import Given, reply_of
from mys3d.s3.message import Response
from mys3d.web.relay import HOST, address_of, relay
from tests.web.test_relay import request_for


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
