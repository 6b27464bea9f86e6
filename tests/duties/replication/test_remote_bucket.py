"""Answers of a target are not trusted."""

import pytest

import tests.sites
from mys3d import limits
from mys3d.ports import HttpAnswer

sites = tests.sites.sites


@pytest.mark.parametrize(
    ("word", "answer", "reason"),
    [
        ("uploads", HttpAnswer(200, {}, b"<html>"), "is not valid"),
        ("uploads", HttpAnswer(200, {}, b"<a/>"), "gave it no id"),
        ("partNumber", HttpAnswer(200), "without an ETag"),
        ("?uploadId", HttpAnswer(200, {}, b" <Error><Code>InternalError</Code></Error>"), "200 InternalError"),
        ("uploads", HttpAnswer(200, {}, b"<a><UploadId>%s</UploadId></a>" % (b"x" * 2000)), "2000 characters"),
        ("uploads", HttpAnswer(400, {}, b"<Error><Message>%s</Message></Error>" % (b"x\n" * 2000)), "x x x"),
    ],
)
async def test_a_strange_answer_is_a_failure_with_a_short_reason(sites, autojump_clock, word, answer, reason):
    a, b = await sites.pair()
    b.instead = lambda request: answer if word in request.url else None
    await a.put_parts("k", b"1")
    await sites.settle(1.5)
    [failure] = (await a.progress())["failures"]
    assert reason in failure["reason"]
    assert len(failure["reason"]) <= limits.replication_reason_bytes_max


async def test_a_region_that_only_the_body_of_an_error_names_is_reported(sites, autojump_clock):
    a, b = await sites.pair()
    body = b"<Error><Code>AuthorizationHeaderMalformed</Code><Region>garage</Region></Error>"
    b.instead = lambda request: HttpAnswer(400, {}, b"" if request.method == "HEAD" else body)
    await a.put_parts("k", b"1")
    await sites.settle(60)
    assert (await a.progress())["trouble"].endswith("its region is garage, not us-east-1")
