"""A caller of MinIO's administration that signs and seals as `mc admin` does."""

import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import Any
from urllib.parse import quote, urlencode

import pytest
import trio

import mys3d.minio.exchange  # noqa: F401 # fills the table
from mys3d.admin.services import Services as Parts
from mys3d.api.services import Services
from mys3d.auth.issuers import Issuers
from mys3d.duties.duty import run_duties
from mys3d.duties.membership.key_rotation import write_down
from mys3d.duties.monitoring.usage import Usage
from mys3d.engine.budget import BufferBudget
from mys3d.iam.front import serve as serve_iam
from mys3d.minio.calls import TABLE, Body
from mys3d.minio.frames import PBKDF2, seal, unseal
from mys3d.minio.front import serve
from mys3d.registry.commands import PutCredential
from mys3d.s3.message import Request
from tests.grid import finisher, make_grid, make_keychain, paper, papers_of, pieces
from tests.operations.conftest import ACCESS_KEY, NOW, SECRET, Answer, Client, _no_page, read_answer, sign_at_now
from tests.operations.conftest import Body as Sent
from tests.world import FakeClock

__all__ = ["finisher", "make_grid", "make_keychain", "paper", "papers_of", "pieces"]


@dataclass
class Caller:
    """Makes calls: `await root("PUT", "add-user", {"secretKey": "..."}, accessKey="ann")`."""

    store: Client
    parts: Parts

    async def __call__(self, method: str, name: str, body: Any = None, /, **query: str | list[str]) -> Any:
        """What a call answers. Fails when it is refused."""
        answer = await self.ask(method, name, body, **query)
        assert answer.status < 300, answer.body
        data = unseal(self.store.secret, answer.body) if TABLE[method, name].is_sealed else answer.body
        return json.loads(data) if data else None

    async def refused(self, method: str, name: str, body: Any = None, /, **query: str | list[str]) -> tuple[str, str]:
        """The error code and the sentence that a call is answered with."""
        answer = await self.ask(method, name, body, **query)
        assert answer.status >= 400, answer.body
        found = json.loads(answer.body)
        return found["Code"], found["Message"]

    async def ask(self, method: str, name: str, body: Any = None, /, **query: str | list[str]) -> Answer:
        """`body`: bytes are sent as they are."""
        data = body if isinstance(body, bytes) else b"" if body is None else json.dumps(body).encode()
        row = TABLE.get((method, name))
        if row is not None and row.body is Body.SEALED and not isinstance(body, bytes):
            data = seal(self.store.secret, data, bytes(40), PBKDF2)
        if row is not None and row.body is Body.SEALED_TEXT:
            data = seal(self.store.secret, data, bytes(40), PBKDF2)
        path = name.replace("kms/", "kms/v1/") if name.startswith("kms/") else f"admin/v3/{name}"
        words = f"?{urlencode(query, doseq=True, quote_via=quote)}" if query else ""
        return await self.send(self.store.signed(method, f"/minio/{path}{words}", data), data)

    async def send(self, request: Request, data: bytes = b"") -> Answer:
        others = partial(serve_iam, self.store.services)
        return await read_answer(await serve(self.store.services, self.parts, others, request, Sent(data)))

    def as_key(self, access_key: str, secret: str) -> "Caller":
        return Caller(replace(self.store, access_key=access_key, secret=secret), self.parts)

    async def s3(self, method: str, path: str) -> int:
        """The status that a request to S3 gets with the same key."""
        store = replace(self.store, region="us-east-1")
        return (await self.send(store.signed(method, path))).status


@pytest.fixture
async def root(
    make_grid: Callable[[int], Awaitable[Any]],
    make_keychain: Any,
    nursery: trio.Nursery,
    monkeypatch: pytest.MonkeyPatch,
) -> Caller:
    """Root, at a fresh node."""
    sign_at_now(monkeypatch)
    node = (await make_grid(1))[0]
    ports = replace(node.ports, clock=FakeClock(NOW, stands=True))
    keys = make_keychain(ports)
    await write_down(ports, keys)
    sealed = keys.vault.seal(ACCESS_KEY, SECRET, bytes(12))
    await ports.registry.propose(PutCredential(ACCESS_KEY, sealed, "root", True, False, keys.vault.generation))
    services = Services(ports, BufferBudget(), keys.vault, "us-east-1", "host", Issuers(ports.clock, _no_page))
    usage = Usage(ports)
    nursery.start_soon(run_duties, [usage.duty])
    parts = Parts(
        ports,
        node.missing,
        node.scrub,
        keys,
        None,
        "us-east-1",
        None,
        None,
        None,
        usage,
        None,
        None,
        None,
        None,
        None,
    )  # type: ignore[arg-type] # those that are None are not used
    return Caller(Client(services, node.blobs, region=""), parts)


@pytest.fixture
async def ann(root: Caller) -> Caller:
    """A user without any policy."""
    await root("PUT", "add-user", {"secretKey": "ann's secret"}, accessKey="ann")
    return root.as_key("ann", "ann's secret")


Attach = Callable[..., Awaitable[Any]]


@pytest.fixture
def attach(root: Caller) -> Attach:
    """Give a user policies, in place of those that it has."""

    async def put(user: str, *policies: str) -> None:
        await root("PUT", "set-user-or-group-policy", userOrGroup=user, policyName=",".join(policies), isGroup="false")

    return put
