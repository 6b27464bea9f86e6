"""What S3 answers, as pages read it."""

import pytest

from mys3d import limits
from mys3d.console.frame.replies import Given, Refusal, Reply, reply_of
from mys3d.errors import S3Error
from mys3d.messages import verbatim
from mys3d.s3.message import Response


def test_what_may_come_more_than_once_is_a_list() -> None:
    document = b"<A><Contents><Key> a </Key></Contents><Name>b</Name><Empty/></A>"
    assert Reply(200, {}, document).tree == {"Contents": [{"Key": " a "}], "Name": "b", "Empty": None}
    assert Reply(200, {}, b"").tree == {}


async def test_an_error_has_the_words_and_the_request_of_s3() -> None:
    headers = [(b"x-amz-request-id", b"42")]
    body = b"<Error><Code>NoSuchKey</Code><Message>No.</Message></Error>"
    with pytest.raises(Refusal) as refused:
        await reply_of(Response(404, headers, body, refusal=verbatim("No.")))
    assert (refused.value.code, refused.value.message, refused.value.request) == ("NoSuchKey", "No.", "42")


async def test_a_body_that_is_longer_than_a_page_is_not_read() -> None:
    is_closed = []

    async def pieces():  # type: ignore[no-untyped-def]
        try:
            while True:
                yield bytes(limits.read_piece_bytes)
        finally:
            is_closed.append(True)

    with pytest.raises(S3Error, match="EntityTooLarge"):
        await reply_of(Response(200, [], pieces(), length=10**12))
    assert is_closed


async def test_a_small_body_comes_in_pieces() -> None:
    given = Given(bytes(limits.read_piece_bytes + 1))
    given.hurry(1)
    given.pause_after(1)
    assert [len(await given.read()) for _ in range(3)] == [limits.read_piece_bytes, 1, 0]
