"""A caller of IAM and STS that speaks as boto3 does: botocore writes its requests and reads the answers."""

import json
import threading
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any

import boto3
import pytest
import trio
from botocore.awsrequest import AWSPreparedRequest, AWSResponse
from botocore.config import Config
from botocore.exceptions import ClientError

import mys3d.iam.exchange  # noqa: F401 # fills the table
from mys3d.iam.front import serve
from mys3d.model.names import AccessKey
from mys3d.policy.ready_made import text_of
from mys3d.registry import queries
from mys3d.registry.commands import CreateKey
from mys3d.s3.message import Request
from tests.operations.conftest import SECRET, URL, Answer, Body, Client, client, read_answer, with_ports

__all__ = ["client", "with_ports"]


@cache
def _boto(service: str, access_key: str, secret: str, token: str | None) -> Any:
    """One for all tests: making one takes some milliseconds."""
    config = Config(retries={"total_max_attempts": 1}, parameter_validation=False)
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret, "aws_session_token": token}
    with _making:  # one session, which reads each model once
        made = boto3.client(service, "us-east-1", endpoint_url=URL, config=config, **keys)
    made.meta.events.register_first(f"before-send.{service}", lambda request, **_: _calling.caller._send(request))
    return made


_making = threading.Lock()
_calling = threading.local()  # who calls in this thread: nothing is ever sent over a socket


@dataclass
class Caller:
    """Calls actions of one service: `await iam.create_user(UserName="x")`."""

    store: Client
    service: str = "iam"
    token: str | None = None
    sent: tuple[bytes, dict[str, Any]] = (b"", {})  # the last request

    def __getattr__(self, action: str) -> Callable[..., Any]:
        return partial(self._call, action)

    async def _call(self, action: str, **parameters: Any) -> Any:
        return await trio.to_thread.run_sync(self._ask, action, parameters)

    def _ask(self, action: str, parameters: dict[str, Any]) -> Any:
        boto = _boto(self.service, self.store.access_key, self.store.secret, self.token)
        _calling.caller = self
        return getattr(boto, action)(**parameters)

    def _send(self, request: AWSPreparedRequest) -> AWSResponse:
        body = request.body.encode() if isinstance(request.body, str) else request.body or b""
        headers = {"host": "localhost:9000"} | {name.lower(): value for name, value in request.headers.items()}
        self.sent = body, headers
        answer = trio.from_thread.run(partial(self.post, body, headers))
        response = AWSResponse(request.url, answer.status, answer.headers, None)
        response._content = answer.body
        return response

    async def post(self, body: bytes, headers: dict[str, str | bytes], query: bytes = b"") -> Answer:
        """Send a form as it is."""
        sent = tuple((name.lower().encode(), _bytes(value)) for name, value in headers.items())
        self.store.requests_count += 1
        request = Request("POST", b"/", query, sent, "http", "127.0.0.1", f"{self.store.requests_count:016X}")
        return await read_answer(await serve(self.store.services, request, Body(body)))


def _bytes(value: str | bytes) -> bytes:
    return value if isinstance(value, bytes) else str(value).encode()


@pytest.fixture
def iam(client: Client) -> Caller:
    """Root as a caller of IAM."""
    return Caller(client)


@pytest.fixture
def as_user(client: Client) -> Callable[..., Caller]:
    """Return a caller with another access key."""

    def change(access_key: str, secret: str = SECRET, service: str = "iam", token: str | None = None) -> Caller:
        return Caller(replace(client, access_key=access_key, secret=secret), service, token)

    return change


async def refused(calling: Any) -> str:
    """The error code that a call gets."""
    with pytest.raises(ClientError) as caught:
        await calling
    return str(caught.value.response["Error"]["Code"])


async def make_key(root: Caller, user: str, access_key: str) -> None:
    """Give a user of root's account an access key with the secret of all tests."""
    services = root.store.services
    found = queries.user_named(services.ports.registry.view(), user)
    assert found is not None
    sealed = services.vault.seal(AccessKey(access_key), SECRET, services.ports.entropy.token(12))
    await services.ports.registry.propose(CreateKey(AccessKey(access_key), sealed, found))


@pytest.fixture
def sts(client: Client) -> Caller:
    """Root as a caller of STS."""
    return Caller(client, "sts")


@pytest.fixture
async def carol(iam: Caller, as_user: Callable[..., Caller]) -> Caller:
    """A member of root's account who may do nothing, as a caller of STS."""
    await iam.create_user(UserName="carol", Path="/team/")
    await make_key(iam, "carol", "CAROL")
    return as_user("CAROL", service="sts")


def within(store: Client, answer: dict[str, Any]) -> Client:
    """S3 with the temporary credentials of an answer."""
    found = answer["Credentials"]
    return replace(store, access_key=found["AccessKeyId"], secret=found["SecretAccessKey"], token=found["SessionToken"])


def caller_within(store: Client, answer: dict[str, Any], service: str = "sts") -> Caller:
    """IAM or STS with the temporary credentials of an answer."""
    return Caller(within(store, answer), service, answer["Credentials"]["SessionToken"])


ROOT = "arn:aws:iam::000000000000"
CAROL = f"{ROOT}:user/team/carol"
READER = f"{ROOT}:role/ci/Reader"
Make = Callable[..., Awaitable[Any]]


def trust(principal: str = CAROL, *actions: str, effect: str = "Allow", **condition: Any) -> dict[str, Any]:
    statement = {"Effect": effect, "Principal": {"AWS": principal}, "Action": ["sts:AssumeRole", *actions]}
    return {**statement, "Condition": condition} if condition else statement


@pytest.fixture
def make_role(iam: Caller) -> Make:
    """Create a role that may read, with the statements of its trust policy."""

    async def make(*statements: dict[str, Any], name: str = "Reader", **more: Any) -> None:
        document = json.dumps({"Version": "2012-10-17", "Statement": statements or [trust()]})
        await iam.create_role(RoleName=name, Path="/ci/", AssumeRolePolicyDocument=document, **more)
        await iam.put_role_policy(RoleName=name, PolicyName="read", PolicyDocument=text_of("read-only"))

    return make


def assume(caller: Caller, **more: Any) -> Any:
    return caller.assume_role(**{"RoleArn": READER, "RoleSessionName": "build-7"} | more)
