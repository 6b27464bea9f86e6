"""A store of one node over fakes, and a client that signs as boto3 does."""

import math
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

import msgspec
import pytest
import trio
import xmltodict
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from mys3d import limits
from mys3d.api.services import Services
from mys3d.auth import sessions
from mys3d.auth.issuers import Issuers, Page
from mys3d.auth.vault import Vault
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Unavailable
from mys3d.model.members import Addresses
from mys3d.model.names import AccessKey, Instant, NodeId, UserId
from mys3d.model.sessions import Session
from mys3d.operations.dispatch import dispatch
from mys3d.ports import Ports
from mys3d.registry.commands import CreateKey, CreateUser, InitialiseCluster, PutCredential
from mys3d.registry.levels import LEVEL
from mys3d.s3.message import Request, Response, Sent
from tests.blobs.memory import MemoryBlobs
from tests.consensus.memory import MemoryCluster
from tests.operations import recorded
from tests.peers.memory import MemoryNetwork, MemoryPeers
from tests.world import FakeClock, FakeEntropy

NODE = NodeId("1" * 32)
NOW = Instant(1445412480_000)
ACCESS_KEY = AccessKey("AKIAIOSFODNN7EXAMPLE")
SECRET = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
URL = "http://localhost:9000"


async def _no_page(url: str) -> Page:
    """For stores that no OpenID provider answers."""
    raise Unavailable(f"{url}: tests have no network")


class Body:
    """The body of a request in pieces; an exception among them is raised in its place."""

    def __init__(self, *pieces: bytes | Exception) -> None:
        self._pieces = [piece for piece in pieces if piece != b""]
        self.was_read = False
        self.reads: list[float] = []  # how long the client was given at most for what each of them returned
        self._seconds = math.inf

    def hurry(self, seconds: float) -> None:
        self._seconds = seconds

    def pause_after(self, seconds: float) -> None:
        """It never waits."""

    async def read(self) -> bytes:
        self.was_read = True
        self.reads.append(self._seconds)
        piece = self._pieces.pop(0) if self._pieces else b""
        if isinstance(piece, Exception):
            raise piece
        return piece


@dataclass
class Answer:
    """A response as a client sees it."""

    status: int
    headers: dict[str, str]
    body: bytes
    length: int | None

    @property
    def xml(self) -> Any:
        """What is below the root element."""
        (tree,) = xmltodict.parse(self.body, strip_whitespace=False).values()
        return tree

    @property
    def code(self) -> str:
        return str(self.xml["Code"])

    @property
    def message(self) -> str:
        return str(self.xml["Message"])


async def read_answer(response: Response) -> Answer:
    body = response.body
    data = body if isinstance(body, bytes) else b"".join([bytes(piece) async for piece in body])
    if response.on_sent is not None:
        response.on_sent(Sent(len(data), 0.02, 0.05))
    headers = {name.decode(): value.decode(errors="surrogateescape") for name, value in response.headers}
    assert len(headers) == len(response.headers), "a header was told twice"
    return Answer(response.status, headers, data, response.length)


@dataclass
class Client:
    """Sends signed requests to one node."""

    services: Services
    blobs: MemoryBlobs
    access_key: str = ACCESS_KEY
    secret: str = SECRET
    region: str = "us-east-1"
    token: str | None = None  # of temporary credentials
    requests_count: int = field(default=0)

    def signed(self, method: str, url: str, body: bytes = b"", headers: dict[str, str] | None = None) -> Request:
        given = {"Host": "localhost:9000", "Content-Length": str(len(body)), **(headers or {})}
        request = AWSRequest(method, URL + url, headers=given, data=body)
        request.context["client_config"] = None
        if "x-amz-content-sha256" in given:  # botocore would replace it by the hash of the body
            request.context["payload_signing_enabled"] = True
        signer = _Signer(Credentials(self.access_key, self.secret, self.token), "s3", self.region)
        signer.add_auth(request)
        path, _, query = url.partition("?")
        raw = tuple((name.lower().encode(), value.encode()) for name, value in request.headers.items())
        self.requests_count += 1
        return Request(method, path.encode(), query.encode(), raw, "http", "127.0.0.1", f"{self.requests_count:016X}")

    async def send(self, request: Request, *pieces: bytes | Exception) -> Answer:
        answer = await self.send_unchecked(request, *pieces)
        if answer.status >= 400 and answer.body:
            assert recorded.missing(answer.xml) == [], f"{answer.code} tells less than S3 does"
        return answer

    async def send_unchecked(self, request: Request, *pieces: bytes | Exception) -> Answer:
        """For an error that no request of this kind would ever be answered."""
        return await read_answer(await dispatch(self.services, request, Body(*pieces)))

    async def __call__(self, method: str, url: str, body: bytes = b"", headers: dict[str, str] | None = None) -> Answer:
        return await self.send(self.signed(method, url, body, headers), body)


class _Signer(S3SigV4Auth):
    def payload(self, request: AWSRequest) -> str:
        """Sign the header that the test gave, if it gave one."""
        given = request.headers.get("x-amz-content-sha256")
        return str(given) if given else str(super().payload(request))

    def _modify_request_before_signing(self, request: AWSRequest) -> None:
        payload = self.payload(request)
        if "Authorization" in request.headers:
            del request.headers["Authorization"]
        if self.credentials.token:
            request.headers["X-Amz-Security-Token"] = self.credentials.token
        self._set_necessary_date_headers(request)
        if "x-amz-content-sha256" in request.headers:
            del request.headers["x-amz-content-sha256"]
        request.headers["x-amz-content-sha256"] = payload


@pytest.fixture
async def client(nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> Client:
    """A client of a fresh store of one node, at NOW."""
    sign_at_now(monkeypatch)
    return await open_store(nursery)


@pytest.fixture
def on_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """The registry of `client` begins at NOW. Otherwise it is years ahead, and refuses a retention."""
    monkeypatch.setattr("tests.consensus.memory._first_instant", NOW)


def with_session(client: Client, **changes: Any) -> Client:
    """The same user with temporary credentials of an hour."""
    mark = sessions.mark_of(client.secret)
    is_root = client.access_key == ACCESS_KEY
    user = UserId(client.access_key if is_root else client.access_key[0].lower() * 64)
    session = Session("a secret", user, is_root, "", NOW, Instant(NOW + 3_600_000), AccessKey(client.access_key), mark)
    session = msgspec.structs.replace(session, **changes)
    access_key = sessions.new_access_key(client.services.ports.entropy)
    token = sessions.seal(client.services.vault, access_key, session, client.services.ports.entropy.token(12))
    return replace(client, access_key=access_key, secret=session.secret, token=token)


def sign_at_now(monkeypatch: pytest.MonkeyPatch) -> None:
    """Have botocore sign at NOW."""
    today = datetime.fromtimestamp(NOW / 1000, UTC)

    def now(remove_tzinfo: bool = True) -> datetime:
        return today.replace(tzinfo=None) if remove_tzinfo else today

    monkeypatch.setattr("botocore.auth.get_current_datetime", now)
    monkeypatch.setattr("botocore.crt.auth.get_current_datetime", now)  # other services are signed there


async def open_store(nursery: trio.Nursery, clock: FakeClock | None = None) -> Client:
    """A client of a fresh store of one node, whose peers (there are none) live in `nursery`."""
    blobs = MemoryBlobs()
    registry = MemoryCluster(clock).registry(NODE)
    peers = MemoryPeers(MemoryNetwork(nursery), NODE)
    ports = Ports(NODE, registry, blobs, peers, clock or FakeClock(NOW, stands=True), FakeEntropy())
    vault = Vault(b"k" * 32)
    addresses = Addresses("n1:9000", "n1:9001", "n1:9002")
    await registry.propose(
        InitialiseCluster(b"c" * 16, NODE, "n1", b"i" * 16, addresses, "z1", 10**12, "us-east-1", LEVEL)
    )
    sealed = vault.seal(ACCESS_KEY, SECRET, ports.entropy.token(12))
    await registry.propose(PutCredential(ACCESS_KEY, sealed, "root", is_root=True, replace=False))
    for name in ("ann", "bob"):
        user, access_key = UserId(name[0] * 64), AccessKey(name.upper())
        await registry.propose(CreateUser(user, name, ""))
        await registry.propose(CreateKey(access_key, vault.seal(access_key, SECRET, ports.entropy.token(12)), user))
    services = Services(ports, BufferBudget(), vault, "us-east-1", "host", Issuers(ports.clock, _no_page))
    services.listeners.follow(registry)
    return Client(services, blobs)


@pytest.fixture
def ann(client: Client) -> Client:
    """A user who is not root."""
    return replace(client, access_key="ANN")


@pytest.fixture
def bob(client: Client) -> Client:
    """Another one."""
    return replace(client, access_key="BOB")


@pytest.fixture
async def bucket(client: Client) -> Callable[..., Any]:
    """A client with the bucket `photos`."""
    assert (await client("PUT", "/photos")).status == 200
    return client


@pytest.fixture
def put_in_parts(monkeypatch: pytest.MonkeyPatch) -> Callable[..., Any]:
    """Return what makes the object `p` of parts of any size, each with its SHA-256."""
    monkeypatch.setattr(limits, "part_bytes_min", 1)

    async def put(client: Client, *parts: bytes) -> None:
        algorithm = {"x-amz-checksum-algorithm": "SHA256"}
        upload = (await client("POST", "/photos/p?uploads", headers=algorithm)).xml["UploadId"]
        rows = ""
        for number, part in enumerate(parts, 1):
            stored = (await client("PUT", f"/photos/p?uploadId={upload}&partNumber={number}", part)).headers
            told = f"<PartNumber>{number}</PartNumber><ETag>{stored['etag']}</ETag>"
            rows += f"<Part>{told}<ChecksumSHA256>{stored['x-amz-checksum-sha256']}</ChecksumSHA256></Part>"
        document = f"<CompleteMultipartUpload>{rows}</CompleteMultipartUpload>".encode()
        assert (await client("POST", f"/photos/p?uploadId={upload}", document)).status == 200

    return put


@pytest.fixture
def with_ports() -> Callable[..., Client]:
    """Return the same client over other ports."""

    def change(client: Client, **ports: Any) -> Client:
        return replace(client, services=replace(client.services, ports=replace(client.services.ports, **ports)))

    return change
