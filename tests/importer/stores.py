"""A mys3d in memory as the source of an import, which can also answer as other stores do."""

from dataclasses import replace
from typing import Any

import pytest

from mys3d.importer.live.store import open_store
from mys3d.importer.source import Download, History, Source
from mys3d.ports import HttpAnswer, HttpRequest
from mys3d.remote.address import Address, Credentials
from tests.operations.conftest import ACCESS_KEY, SECRET
from tests.sites import LOCKING, Site, Sites, refusal


@pytest.fixture
async def store(sites: Sites) -> Site:
    """Its bucket `photos` has versions and locks. A test has to name `autojump_clock` itself."""
    site = await sites.open("store", LOCKING)
    site.stop_leader()
    return site


class _Front:
    """Implements ports.Http. It names the server, and has no admin API unless the site answers in its place."""

    def __init__(self, site: Site, server: str) -> None:
        self._site, self._server = site, server

    async def send(self, request: HttpRequest) -> HttpAnswer:
        _, _, host, path = request.url.split("/", 3)
        if path.startswith("minio/admin/"):
            answer = self._site.instead(request) or refusal(404, "NoSuchBucket")
        else:
            answer = self._site.instead(request) if host != "store" else None
            answer = answer or await self._site.ports.http.send(
                HttpRequest(request.method, f"http://store/{path}", request.headers)
            )
        return HttpAnswer(answer.status, {**answer.headers, "server": self._server}, answer.body)


async def source_of(site: Site, server: str = "mys3d", url: str = "http://store", key: str = ACCESS_KEY) -> Source:
    ports = replace(site.ports, http=_Front(site, server))
    return await open_store(ports, Address(url), Credentials(key, SECRET))


async def listed(source: Source, bucket: str = "photos", after: str = "") -> list[History]:
    return [history async for history in source.histories(bucket, after)]


async def newest(source: Source, key: str, bucket: str = "photos") -> Any:
    return (await source.history(bucket, key)).versions[-1]


async def bytes_of(download: Download, start: int, stop: int) -> bytes:
    return b"".join([piece async for piece in download.read(start, stop)])


def when(word: str, answer: HttpAnswer) -> Any:
    """For `Site.instead`: this answer to each request with the word in its URL."""
    return lambda request: answer if word in request.url else None


def without(*names: str) -> Any:
    """For `Site.alters`: the store omits these headers."""

    def alter(request: HttpRequest, answer: HttpAnswer) -> HttpAnswer:
        headers = {name: value for name, value in answer.headers.items() if name not in names}
        return HttpAnswer(answer.status, headers, answer.body)

    return alter
