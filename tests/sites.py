"""Stores in memory that replicate to each other, in virtual time. Each has the bucket `photos`."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from typing import Any
from urllib.parse import urlsplit

import pytest
import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.transfer import replication as admin
from mys3d.admin.transfer import targets
from mys3d.duties.duty import run_duties
from mys3d.duties.monitoring.registry_warnings import FINDERS, of_paused_targets
from mys3d.duties.replication.probing import PROBE_NAME
from mys3d.duties.replication.scheduler import Replicator
from mys3d.errors import Unavailable
from mys3d.messages.wire import to_plain
from mys3d.model.problems import Kind
from mys3d.ports import HttpAnswer, HttpRequest, Streamed
from mys3d.registry import buckets, invariants, listing
from mys3d.registry.commands import BeginHistory
from mys3d.remote.client import load_protocol
from mys3d.s3.message import Request
from mys3d.s3.replicas import REPLICA_HEADER
from tests.operations.conftest import ACCESS_KEY, NOW, SECRET, Client, open_store, sign_at_now
from tests.world import FakeClock

load_protocol()  # in a thread, virtual time would run on meanwhile

VERSIONED = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
SSE = "x-amz-server-side-encryption"
ENCRYPTED = {SSE: "AES256"}
LOCKING = {"x-amz-bucket-object-lock-enabled": "true"}


@dataclass
class Site:
    name: str
    client: Client
    nursery: trio.Nursery
    is_foreign: bool = False  # it does not say that it is a mys3d
    is_down: bool = False
    instead: Callable[[HttpRequest], HttpAnswer | None] = lambda request: None
    afterwards: Callable[[HttpRequest], object] = lambda request: None  # the sender does not have the answer yet
    alters: Callable[[HttpRequest, HttpAnswer], HttpAnswer] = lambda request, answer: answer
    received: list[HttpRequest] = field(default_factory=list)
    replicator: Replicator | None = None
    _leader: trio.CancelScope = field(default_factory=trio.CancelScope)

    @property
    def ports(self) -> Any:
        return self.client.services.ports

    @property
    def bucket(self) -> Any:
        return buckets.find(self.ports.registry.view(), "photos")

    def stop_leader(self) -> None:
        self._leader.cancel()

    def change_leader(self) -> None:
        """End the duty where it is, and start one that remembers nothing."""
        self._leader.cancel()
        self._leader = scope = trio.CancelScope()

        async def lead() -> None:
            with scope:
                self.replicator = Replicator(self.ports, self.client.services.vault)
                await run_duties([self.replicator.duty, self.replicator.presence.duty])

        self.nursery.start_soon(lead)

    async def __call__(self, method: str, path: str, body: bytes = b"", headers: Any = None) -> Any:
        answer = await self.client(method, f"/photos{path}", body, headers)
        assert answer.status < 300, answer.body
        return answer

    async def put(self, key: str, body: bytes = b"x", headers: Any = None) -> str:
        """Returns the path of the version."""
        made = await self("PUT", f"/{key}", body, headers)
        return f"/{key}?versionId={made.headers.get('x-amz-version-id', 'null')}"

    async def put_parts(self, key: str, *parts: bytes, headers: Any = None) -> None:
        upload, rows = (await self("POST", f"/{key}?uploads", b"", headers)).xml["UploadId"], ""
        for number, part in enumerate(parts, 1):
            made = await self("PUT", f"/{key}?uploadId={upload}&partNumber={2 * number}", part, headers)
            rows += f"<Part><PartNumber>{2 * number}</PartNumber><ETag>{made.headers['etag']}</ETag></Part>"
        listed = f"<CompleteMultipartUpload>{rows}</CompleteMultipartUpload>"
        await self("POST", f"/{key}?uploadId={upload}", listed.encode(), headers)

    async def tag(self, path: str, value: str) -> None:
        tags = f"<Tagging><TagSet><Tag><Key>t</Key><Value>{value}</Value></Tag></TagSet></Tagging>"
        await self("PUT", f"{path}{'&' if '?' in path else '?'}tagging", tags.encode())

    async def retain(self, key: str, mode: str, year: int) -> None:
        text = f"<Retention><Mode>{mode}</Mode><RetainUntilDate>{year}-01-01T00:00:00Z</RetainUntilDate></Retention>"
        await self("PUT", f"/{key}?retention", text.encode())

    async def replicate_to(self, other: "Site", **given: Any) -> Any:
        usual = {"url": f"http://{other.name}/photos", "access_key": ACCESS_KEY, "secret": SECRET, "name": other.name}
        request = calls.AddReplication("photos", **usual | given)
        return to_plain(await admin.add(self.ports, self.client.services.vault, request))

    async def progress(self) -> Any:
        return to_plain((await admin.status(self.ports, calls.ReplicationStatus("photos")))[0])

    async def reasons(self) -> dict[str, str]:
        return {each["key"]: each["reason"] for each in (await self.progress())["failures"]}

    async def retry(self, **given: Any) -> Any:
        request = calls.RetryReplication("photos", "b", **given)
        return to_plain(await admin.retry(self.ports, self.client.services.vault, request))

    async def begin_history(self, *waiting: Callable[[], Awaitable[object]]) -> None:
        """Become a cluster that was restored from a backup in which these changes had not been sent yet."""
        self.stop_leader()
        for change in waiting:
            await change()
        await self.ports.registry.propose(BeginHistory(self.ports.entropy.token(4)))
        self.change_leader()

    async def resume(self) -> Any:
        return await targets.resume(self.ports, calls.ResumeTargets())

    def problems(self) -> list[str]:
        """The templates of those that concern replication."""
        view = self.ports.registry.view()
        of_bucket = FINDERS[Kind.REPLICATION_FAILS](view, self.bucket.id, self.ports.clock.now())
        return [each.template for each in (*of_paused_targets(view), *of_bucket)]

    def writes(self, word: str = "") -> list[HttpRequest]:
        """The requests that could change something, apart from those of probes."""
        changes = [each for each in self.received if each.method not in ("GET", "HEAD")]
        return [each for each in changes if word in each.url and PROBE_NAME not in each.url]

    async def status(self, path: str) -> str | None:
        return (await self("HEAD", path)).headers.get("x-amz-replication-status")

    def entries(self) -> Any:
        return listing.list_versions(self.ports.registry.view(), self.bucket.id, "", "", listing.Start(), 9999).entries

    def contents(self) -> list[Any]:
        """All versions, in the order of a listing, with what a copy has to keep."""
        return [(each.key, each.version.etag, each.version.content, each.version.lock) for each in self.entries()]


class Sites:
    """Implements ports.Http."""

    def __init__(self, nursery: trio.Nursery) -> None:
        self._nursery, self._sites = nursery, {}
        self._date = NOW - int(1000 * trio.current_time())

    async def open(self, name: str, headers: Any = None, **given: Any) -> Site:
        await trio.sleep(0.01)  # buckets of one name are told apart by their dates
        client = await open_store(self._nursery, FakeClock(self._date))
        client.services = replace(client.services, ports=replace(client.services.ports, http=self))
        site = self._sites[name] = Site(name, client, self._nursery, **given)
        await site("PUT", "", b"", headers)
        site.change_leader()
        return site

    def put_back(self, site: Site) -> None:
        """This store answers at its address again."""
        self._sites[site.name] = site

    async def pair(self, *, is_foreign: bool = False, is_mutual: bool = False, **given: Any) -> tuple[Site, Site]:
        a, b = await self.open("a", LOCKING), await self.open("b", LOCKING, is_foreign=is_foreign)
        await a.replicate_to(b, **given)
        if is_mutual:
            await b.replicate_to(a, **given)
        return a, b

    async def limited_pair(self, **given: Any) -> tuple[Site, Site]:
        """The target behaves like Garage: it has no versions, tags or encryption, and does not refuse them."""
        a, b = await self.open("a", LOCKING), await self.open("b", is_foreign=True)
        b.alters = _like_garage
        b.instead = lambda request: refusal(501, "NotImplemented") if "tagging" in request.url else None
        await a.replicate_to(b, **given)
        b.received.clear()
        return a, b

    async def settle(self, seconds: float = 4) -> None:
        await trio.sleep(seconds)
        for site in self._sites.values():
            assert invariants.violations(site.ports.registry.view()) == []

    async def send(self, request: HttpRequest) -> HttpAnswer:
        url, body = urlsplit(request.url), request.body
        site = self._sites.get(url.netloc)
        await trio.sleep(0.01)
        if site is None or site.is_down:
            raise Unavailable("connection refused")
        site.received.append(request)
        if (answer := site.instead(request)) is not None:
            return answer
        data = b"".join([bytes(piece) async for piece in body.pieces()]) if isinstance(body, Streamed) else body
        length = body.length if isinstance(body, Streamed) else len(body)
        headers = {**request.headers, "content-length": str(length)}
        raw = tuple((name.encode(), value.encode("latin-1")) for name, value in headers.items())
        sent = Request(request.method, url.path.encode(), url.query.encode(), raw, "http", "192.0.2.1", "0" * 16)
        found = await site.client.send_unchecked(sent, data)
        site.afterwards(request)
        await trio.sleep(0.01)
        if site.is_foreign:
            found.headers.pop(REPLICA_HEADER, None)
        if request.method == "HEAD" and found.length is not None:
            found.headers["content-length"] = str(found.length)
        return site.alters(request, HttpAnswer(found.status, found.headers, found.body))


def refusal(status: int, code: str, message: str = "No.") -> HttpAnswer:
    return HttpAnswer(status, {}, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode())


def without_encryption(request: HttpRequest, answer: HttpAnswer) -> HttpAnswer:
    """The ETag of an encrypted object is not its MD5, so it is given another form."""
    headers = dict(answer.headers)
    if headers.pop(SSE, None) and "etag" in headers:
        headers["etag"] = '"opaque"'
    return HttpAnswer(answer.status, headers, answer.body)


def _like_garage(request: HttpRequest, answer: HttpAnswer) -> HttpAnswer:
    answer = without_encryption(request, answer)
    invented = {"x-amz-version-id": "invented"} if request.method == "PUT" and PROBE_NAME not in request.url else {}
    return HttpAnswer(answer.status, {**answer.headers, **invented}, answer.body)


def configuration(*rules: str, target: str = "b", status: str = "Enabled") -> bytes:
    rest = f"<Status>{status}</Status><Destination><Bucket>arn:aws:s3:::{target}</Bucket></Destination>"
    listed = "".join(f"<Rule>{rule}{rest}</Rule>" for rule in rules or [""])
    return f"<ReplicationConfiguration><Role></Role>{listed}</ReplicationConfiguration>".encode()


@pytest.fixture
async def sites(nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> Sites:
    """A test has to name `autojump_clock` itself."""
    sign_at_now(monkeypatch)
    monkeypatch.setattr(limits, "part_bytes_min", 1)
    monkeypatch.setattr(limits, "replication_pause_seconds_max", 1.0)
    monkeypatch.setattr(limits, "replication_backoff_seconds_max", 1.0)
    return Sites(nursery)
