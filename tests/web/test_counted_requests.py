"""How the front counts a request for its bucket when the response does not end in the ordinary way."""

from collections.abc import AsyncIterator

import pytest
import trio

from mys3d.duties.monitoring.bucket_counters import BucketCounters, Counts
from mys3d.errors import Unavailable
from mys3d.s3.message import BodySource, Request, Response
from mys3d.web.s3_front import S3Front
from tests.web.booth import Booth

GET = b"GET /b/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"


@pytest.mark.parametrize(("length", "error", "expected"), [
    (4, None, Counts(1, canceled_count=1, sent_bytes=2)),
    (None, None, Counts(1, sent_bytes=2)),
    (4, Unavailable("no node has the blob"), Counts(1, failed_count=1, sent_bytes=2)),
], ids=["the client leaves", "a listener leaves", "the node fails"])  # fmt: skip
async def test_a_response_that_breaks_off_counts_by_its_cause_with_the_bytes_that_were_sent(
    nursery: trio.Nursery, length: int | None, error: Exception | None, expected: Counts
) -> None:
    counters, has_left, has_ended = BucketCounters(), trio.Event(), trio.Event()

    async def pieces() -> AsyncIterator[bytes]:
        try:
            yield b"he"
            await has_left.wait()
            if error is not None:
                raise error
            yield b"ya"
        finally:
            has_ended.set()

    async def dispatch(request: Request, body: BodySource) -> Response:
        return Response(200, [], pieces(), length, "GetObject", bucket_id=7)

    async with Booth(nursery, S3Front(dispatch, counters=counters)).connect() as stream:
        await stream.send_all(GET)
        assert b"he" in await stream.receive_some()
    has_left.set()
    await has_ended.wait()
    await trio.testing.wait_all_tasks_blocked()
    assert counters.of(7).operations == {"GetObject": expected}
