"""A reader of the console of one node, without a browser."""

import re
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, fields, replace
from functools import partial
from html import unescape
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest
import trio
from quart_trio import QuartTrio
from trio.testing import MockClock

import mys3d.console.pages  # noqa: F401 (it fills the table of pages)
from mys3d.admin.access.console_links import Links
from mys3d.admin.calls import Endpoint
from mys3d.admin.services import Services as Calls
from mys3d.admin.topology.capacity import Configured
from mys3d.api.services import Services
from mys3d.audit.log import AuditLog
from mys3d.auth.issuers import Issuers
from mys3d.console.frame import entry
from mys3d.console.frame.parts import Parts
from mys3d.console.frame.reach import reach_of
from mys3d.console.frame.visitor import Visitor
from mys3d.console.routes import console_routes
from mys3d.duties.buckets.changed_keys import ChangedKeys
from mys3d.duties.duty import run_duties
from mys3d.duties.gc.collector import Collector
from mys3d.duties.gc.reclaim import Reclaimer
from mys3d.duties.membership.key_rotation import write_down
from mys3d.duties.monitoring.bucket_counters import BucketCounters
from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.duties.monitoring.request_history import History
from mys3d.duties.monitoring.usage import Usage
from mys3d.engine.budget import BufferBudget
from mys3d.iam.front import serve
from mys3d.registry.commands import PutCredential
from tests.grid import finisher, make_grid, make_keychain, paper, papers_of, pieces
from tests.operations.conftest import ACCESS_KEY, NOW, SECRET, _no_page
from tests.world import FakeClock

__all__ = ["finisher", "make_grid", "make_keychain", "paper", "papers_of", "pieces"]

ORIGIN = "http://console.test:9001"


@dataclass
class Answer:
    """What a page says, and where it sends its reader."""

    status: int
    headers: Any
    html: str

    @property
    def text(self) -> str:
        """The words of the page, without markup."""
        return " ".join(unescape(re.sub(r"<[^>]+>", " ", self.html)).split())

    @property
    def field(self) -> str:
        """The field next to which a refusal is shown."""
        return str(self.headers.get("console-field", ""))

    @property
    def is_question(self) -> bool:
        """The form has to be sent again with `confirmed`."""
        return bool(self.headers.get("console-answer") == "question")

    @property
    def to(self) -> str:
        return str(self.headers.get("location", ""))

    def hidden(self, action: str) -> dict[str, str]:
        """The hidden fields of the first form with this action."""
        form = self.html.partition(f'action="{action}"')[2].partition("</form>")[0]
        assert form, self.text
        return {name: unescape(text) for name, text in re.findall(r'"hidden" name="(.*?)" value="(.*?)"', form, re.S)}


@dataclass
class Reader:
    """Looks at pages and sends their forms, with the cookies of a browser."""

    parts: Parts
    client: Any

    async def get(self, page: str = "", **headers: str) -> Answer:
        return await self._answer(await self.client.get(f"/{page}", headers={"host": ORIGIN[7:], **headers}))

    async def post(self, at: str, /, origin: str = ORIGIN, **form: Any) -> Answer:
        """Send a form as a page of the console does, with the token of the session."""
        if "console-token" not in form:
            found = re.search(r'name="console-token" value="(\w*)"', (await self.get("create-bucket")).html)
            form["console-token"] = found[1] if found else ""
        headers = {"host": ORIGIN[7:], "origin": origin, "content-type": "application/x-www-form-urlencoded"}
        data = urlencode(form, doseq=True)  # a field with a list of values comes more than once
        return await self._answer(await self.client.post(f"/{at}", data=data, headers=headers))

    async def sign_in(self, access_key: str = ACCESS_KEY, secret_key: str = SECRET) -> Answer:
        return await self.post("sign-in", access_key=access_key, secret_key=secret_key)

    async def new_key(self, user: str, **form: Any) -> tuple[str, str]:
        """Create an access key on the page of a user, and read its secret there."""
        answer = await self.post("create-key", user=user, **{"limit": "none", "expires": "0", **form})
        shown = dict(re.findall(r'id="made-(\w+)"[^>]*>([^<]+)<', answer.html))
        assert "secret" in shown, answer.text
        return shown["key"], shown["secret"]

    async def visitor_with(self, access_key: str, secret_key: str) -> Visitor:
        """Someone else, who has this key. The reader stays signed in as before."""
        found = entry.visitor_of(
            self.parts, await entry.begin_by_key(self.parts, access_key, secret_key) or "", "", "http"
        )
        assert found is not None
        return found

    async def _answer(self, response: Any) -> Answer:
        return Answer(response.status_code, response.headers, (await response.get_data()).decode())


@pytest.fixture
async def stranger(
    make_grid: Callable[[int], Awaitable[Any]], make_keychain: Any, nursery: trio.Nursery, tmp_path: Path
) -> Reader:
    """Nobody is signed in."""
    node, clock = (await make_grid(1))[0], FakeClock(NOW, stands=True)
    ports = replace(node.ports, clock=clock, audit=AuditLog(tmp_path / "audit", node.ports.registry, clock))
    keys = make_keychain(ports)
    await write_down(ports, keys)
    sealed = keys.vault.seal(ACCESS_KEY, SECRET, bytes(12))
    await ports.registry.propose(PutCredential(ACCESS_KEY, sealed, "root", True, False, keys.vault.generation))
    services = Services(ports, BufferBudget(), keys.vault, "us-east-1", "host", Issuers(ports.clock, _no_page))
    usage = Usage(ports)
    nursery.start_soon(run_duties, [usage.duty])
    given = {
        "ports": ports,
        "missing": node.missing,
        "scrub": node.scrub,
        "keys": keys,
        "region": "us-east-1",
        "join_token": lambda _: "a token",
        "advice": list,
        "usage": usage,
        "links": Links(ORIGIN),
        "bucket_counters": BucketCounters(),
        "steps": History(ports),
        "recent": Recent(ports.clock),
        "reclaimer": Reclaimer(ports, Collector(ports, node.missing), float),
        "configured": Configured(),
        "endpoint": Endpoint(),
        "changed_keys": ChangedKeys(ports.registry),
    }
    calls = Calls(**{each.name: given.get(each.name) for each in fields(Calls)})  # pages that are tested use no others
    parts = Parts(partial(serve, services), services, calls, "http", 9000)
    app = QuartTrio("console")
    app.register_blueprint(console_routes(parts))
    client = app.test_client()
    client.set_cookie("localhost", reach_of(parts, ORIGIN[7:], {}).cookie, "direct")  # it reaches the S3 port
    return Reader(parts, client)


@pytest.fixture
async def root(stranger: Reader) -> Reader:
    """Root is signed in."""
    assert (await stranger.sign_in()).status == 303
    return stranger


@pytest.fixture
async def visitor(root: Reader) -> Visitor:
    """Root, with a bucket called pictures."""
    found = entry.visitor_of(root.parts, await entry.begin_as_root(root.parts), "", "http")
    assert found is not None
    await found.s3("PUT", "pictures")
    return found


@pytest.fixture
def jumping_clock() -> MockClock:
    """Time runs as usual, and a test may `jump`. The clock of the registry, which dates objects, follows it."""
    return MockClock(rate=1)
