"""A console whose node reaches webhooks and other stores in memory, and a user with chosen permissions."""

import json
import re
from dataclasses import dataclass, field, replace
from typing import Any

import pytest
import trio
from quart_trio import QuartTrio

from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import ChangeRights, CreateKey, CreateUser, PutPolicy
from mys3d.console.frame import entry
from mys3d.console.routes import console_routes
from mys3d.errors import Unavailable
from mys3d.ports import HttpAnswer, HttpRequest
from tests.console.conftest import Answer, Reader
from tests.operations.conftest import ACCESS_KEY, SECRET, sign_at_now
from tests.sites import Sites

HOOK = {"target": "hook", "kind": "webhook", "webhook-address": "http://hook/in", "webhook-secret": "hush-hush"}
REMOTE = {
    "name": "pictures", "address": "http://b", "remote": "photos", "region": "us-east-1", "access-key": ACCESS_KEY,
    "secret": SECRET, "existing": "on",
}  # fmt: skip


@dataclass
class Outside:
    """Implements ports.Http: the webhook `hook`, and the stores of `sites`."""

    sites: Sites
    status: int = 200  # of the webhook; 0: it is down
    posted: list[HttpRequest] = field(default_factory=list)

    async def send(self, request: HttpRequest) -> HttpAnswer:
        if not request.url.startswith("http://hook/"):
            return await self.sites.send(request)
        if not self.status:
            raise Unavailable("hook:80: Connection refused")
        self.posted.append(request)
        return HttpAnswer(self.status)


def with_ports(reader: Reader, **ports: Any) -> None:
    """Give the admin calls of a console other ports. Its reader has to sign in again."""
    calls = reader.parts.calls
    reader.parts = replace(reader.parts, calls=replace(calls, ports=replace(calls.ports, **ports)))
    app = QuartTrio("console")
    app.register_blueprint(console_routes(reader.parts))
    reader.client = app.test_client()


@pytest.fixture
async def outside(root: Reader, visitor: Any, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> Outside:
    """Root is signed in, and has the bucket `pictures`."""
    sign_at_now(monkeypatch)
    found = Outside(Sites(nursery))
    with_ports(root, http=found)
    await root.sign_in()
    return found


async def sign_in_with(root: Reader, *actions: str) -> None:
    """As a user who may do only this."""
    services, visitor = (
        root.parts.services,
        entry.visitor_of(root.parts, await entry.begin_as_root(root.parts), "", "http"),
    )
    assert visitor is not None
    policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": actions, "Resource": "*"}]}
    await create_user(services.ports, CreateUser("ann"))
    await visitor.ask(PutPolicy("some", json.dumps(policy)))
    await visitor.ask(ChangeRights("ann", attach=("some",)))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    assert (await root.sign_in(made.access_key, made.secret_key)).status == 303


async def change(reader: Reader, tab: str, at: str, **form: Any) -> Answer:
    """Send a form about the rules of `pictures`, as they are now."""
    seen = re.search(r'name="seen" value="(\w+)"', (await reader.get(f"{tab}-text?name=pictures")).html)
    assert seen is not None
    return await reader.post(at, **{"name": "pictures", "seen": seen[1], **form})
