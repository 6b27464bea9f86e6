"""Requests to webhooks: their redirects, and the pause that they ask for."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from mys3d import limits
from mys3d.duties.posting import Refused, post_to
from mys3d.ports import HttpAnswer, HttpRequest
from mys3d.runtime.backoff import retry_seconds
from tests.operations.conftest import open_store

NOW = 1_700_000_000_000
URL = "https://app.example/old/hook?token=hush"


class Redirecting:
    """Gives these statuses and locations in turn, and then accepts."""

    def __init__(self, answers: Sequence[tuple[int, str]]) -> None:
        self.answers = [HttpAnswer(status, {"location": location}) for status, location in answers]
        self.urls: list[str] = []

    async def send(self, request: HttpRequest) -> HttpAnswer:
        assert (request.method, request.headers, request.body) == ("POST", {"authorization": "hush"}, b"{}")
        self.urls.append(request.url)
        return self.answers.pop(0) if self.answers else HttpAnswer(200)

    async def post(self, ports: Any) -> None:
        await post_to(replace(ports, http=self), URL, {"authorization": "hush"}, b"{}", 1.0, "")


@pytest.fixture
async def ports(nursery: Any) -> Any:
    return (await open_store(nursery)).services.ports


async def test_redirects_that_keep_the_method_and_the_origin_are_followed(ports: Any) -> None:
    server = Redirecting([(307, "hook/#part"), (308, "https://user@APP.example:443/new?a=1")])
    await server.post(ports)
    assert server.urls == [URL, "https://app.example/old/hook/", "https://app.example/new?a=1"]


async def test_no_other_redirect_is_followed_or_quoted(ports: Any) -> None:
    elsewhere = ("https://other.example/", "//other.example/", "http://app.example/", "https://app.example:8443/")
    malformed = ("", "https://app.example@other.example/", "https://app.example:port/", "https://[/", "/a b", "/é")
    for answer in (*((307, each) for each in elsewhere + malformed), *((each, "/new") for each in (301, 302, 303))):
        server = Redirecting([answer])
        with pytest.raises(Refused, match=f"found {answer[0]}: .* configure the final address") as refusal:
            await server.post(ports)
        assert server.urls == [URL]
        assert "example" not in str(refusal.value)


async def test_a_loop_of_redirects_ends(ports: Any) -> None:
    server = Redirecting([(307, URL)] * 99)
    with pytest.raises(Refused):
        await server.post(ports)
    assert len(server.urls) == 1 + limits.event_redirects_max


@pytest.mark.parametrize(
    ("header", "seconds"),
    [
        ("120", 120),
        ("1.5", 1.5),
        ("999999999", 3600),
        ("Tue, 14 Nov 2023 22:15:20 GMT", 120),
        ("Tue, 14 Nov 2000 22:15:20 GMT", 0),
        ("Tue, 14 Nov 99999999999999999999 22:15:20 GMT", 0),
        *((each, 0) for each in ("", "-5", "nan", "soon")),
    ],
)
def test_retry_after_is_seconds_or_a_date_within_an_hour(header: str, seconds: float) -> None:
    assert retry_seconds(header, NOW, 3600) == seconds
