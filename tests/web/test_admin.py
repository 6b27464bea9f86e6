"""The admin API: nothing without a proof, and errors as JSON."""

import json
import os
import time
from typing import Annotated, Any

import pytest
import trio
from msgspec import Meta
from structlog.testing import capture_logs

from mys3d.admin.calls import Call, Request, Right
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.model.admin_calls import AdminCall, digest_of
from mys3d.model.names import Instant
from mys3d.ports import Event
from mys3d.web.admin import is_from_this_machine
from mys3d.web.admin_guard import Guard
from tests.web.booth import read_all

API = "/_mys3d/api/v1"


async def ask(house: Any, method: str, path: str, authorization: str | None) -> tuple[int, Any]:
    line = f"Authorization: {authorization}\r\n" if authorization is not None else ""
    head = f"{method} /_mys3d/api/v1/{path} HTTP/1.1\r\nHost: x\r\n{line}Connection: close\r\n\r\n"
    answer = await house.talk(head.encode("latin-1"), house.admin_port)
    return int(answer[9:12]), json.loads(answer.split(b"\r\n\r\n", 1)[1])


async def test_status_and_token_are_answered_to_the_bearer(open_house: Any, token: str) -> None:
    house = await open_house()
    assert await ask(house, "GET", "status", f"Bearer {token}") == (200, {"format": 1})
    assert await ask(house, "POST", "token", f"Bearer {token}") == (200, {"token": "MYS1.x", "expires_at": 1})


async def test_the_audit_log_hears_of_changes_and_refusals(open_house: Any, token: str) -> None:
    heard: list[Event] = []
    house = await open_house(note=heard.append)
    await ask(house, "GET", "status", f"Bearer {token}")
    await ask(house, "POST", "token", f"Bearer {token}")
    await ask(house, "POST", "token", "Bearer wrong")
    assert [(each.operation, each.status, each.remote) for each in heard] == [
        ("token", 200, "127.0.0.1"),
        ("token", 401, "127.0.0.1"),
    ]


class Number(Request, frozen=True):
    number: Annotated[int, Meta(description="To be doubled.")] = 0


def table(*names: str) -> dict[str, Call]:
    return {name: Call(name, Number, Right.READ, Right.READ) for name in names}


async def double(request: Number) -> object:
    return {"twice": 2 * request.number}


async def test_an_action_takes_a_json_object_of_its_own_type(open_house: Any, token: str) -> None:
    house = await open_house(answer=double, calls=table("double"))

    async def post(path: str, body: bytes) -> tuple[int, Any]:
        head = f"POST /_mys3d/api/v1/{path} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {token}\r\n"
        head += f"Connection: close\r\nContent-Length: {len(body)}\r\n\r\n"
        answer = await house.talk(head.encode() + body, house.admin_port)
        return int(answer[9:12]), json.loads(answer.split(b"\r\n\r\n", 1)[1])

    assert await post("double", b'{"number": 21}') == (200, {"twice": 42})
    assert await post("double", b"") == (200, {"twice": 0})
    assert (await post("triple", b""))[0] == 404
    for wrong in (b'{"number": "x"}', b'{"nummer": 1}', b"[", b"\xff"):
        assert (await post("double", wrong))[0] == 400


@pytest.mark.parametrize("given", [None, "", "Bearer", "Bearer ", "Bearer " + "b" * 64, "bearer " + "a" * 64, "\xff"])
async def test_nothing_is_answered_without_the_right_token(open_house: Any, given: str | None) -> None:
    house = await open_house()
    for method, path in (("GET", "status"), ("POST", "token")):
        status, body = await ask(house, method, path, given)
        assert status == 401
        assert set(body) == {"error"}


@pytest.mark.parametrize("path", [f"{API}/token", "/_mys3d/%61pi/v1/token", "/_mys3d//api/v1/token"])
async def test_no_body_is_read_before_the_head_is_authenticated(open_house: Any, path: str) -> None:
    house = await open_house(drain=0.05)
    head = f"POST {path} HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n"
    with trio.fail_after(5):  # body_stall is 20 s here
        assert (await house.talk(head.encode(), house.admin_port)).startswith(b"HTTP/1.1 401 ")


async def test_a_token_is_not_made_by_reading(open_house: Any, token: str) -> None:
    house = await open_house()
    head = f"GET /_mys3d/api/v1/token HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\r\n"
    assert (await house.talk(head.encode(), house.admin_port)).startswith(b"HTTP/1.1 405 ")


@pytest.mark.parametrize(("error", "status"), [
    (Rejected(Reason.TOKEN_INVALID), 409),
    (Unavailable("no leader is known"), 503),
    (OutcomeUnknown(bytes(16)), 503),
    (ZeroDivisionError(), 500),
])  # fmt: skip
async def test_an_error_is_reported_by_its_kind(open_house: Any, token: str, error: Exception, status: int) -> None:
    async def fail(_: Request) -> object:
        raise error

    house = await open_house(answer=fail)
    head = (
        f"GET /_mys3d/api/v1/status HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\r\n"
    )
    answer = await house.talk(head.encode(), house.admin_port)
    assert answer.startswith(b"HTTP/1.1 %d " % status)
    assert await house.is_answering()


KEY, RUN = b"k" * 32, "5" * 32  # as in the builders of this room


def signed(method: str, target: str, body: bytes = b"", key: bytes = KEY, run: str = RUN, seconds: float = 0) -> bytes:
    """A whole request, signed `seconds` from now."""
    path, _, query = target.partition("?")
    signed_at = Instant(int(1000 * (time.time() + seconds)))
    call = AdminCall(method, path, query, digest_of(body), run, signed_at, os.urandom(16).hex())
    head = f"{method} {target} HTTP/1.1\r\nHost: x\r\nAuthorization: {call.authorization(key)}\r\n"
    return f"{head}Content-Length: {len(body)}\r\nConnection: close\r\n\r\n".encode() + body


async def say(house: Any, request: bytes) -> tuple[int, Any]:
    answer = await house.talk(request, house.admin_port)
    return int(answer[9:12]), json.loads(answer.split(b"\r\n\r\n", 1)[1])


async def test_a_signed_call_is_answered_once(open_house: Any) -> None:
    house = await open_house()
    captured = signed("POST", f"{API}/token")
    assert await say(house, captured) == (200, {"token": "MYS1.x", "expires_at": 1})
    assert await say(house, captured) == (401, {"error": "the call was used before"})


async def test_a_captured_call_cannot_be_changed(open_house: Any) -> None:
    house = await open_house(answer=double, calls=table("one", "two"))
    for old, new in [
        (b"/one ", b"/two "),
        (b"/one ", b"/one?force=2 "),
        (b'{"number": 1}', b'{"number": 2}'),
        (b"time=1", b"time=2"),
        (b"run=5", b"run=6"),
    ]:
        request = signed("POST", f"{API}/one", b'{"number": 1}')
        assert old in request
        status, _ = await say(house, request.replace(old, new, 1))
        assert status == 401, new
    assert await say(house, signed("POST", f"{API}/one?x=1", b'{"number": 1}')) == (200, {"twice": 2})


@pytest.mark.parametrize(("seconds", "side"), [(-3600, "3600 s behind"), (3600, "3600 s ahead of")])
async def test_a_call_of_another_time_is_refused_with_that_reason(open_house: Any, seconds: float, side: str) -> None:
    house = await open_house()
    status, body = await say(house, signed("GET", f"{API}/status", seconds=seconds))
    assert status == 401
    assert side.split(" s ")[1] in body["error"]
    assert "set the clocks" in body["error"]


async def test_a_call_for_another_node_of_the_cluster_is_refused(open_house: Any) -> None:
    house = await open_house()
    status, body = await say(house, signed("GET", f"{API}/status", run="6" * 32))
    assert (status, "another node" in body["error"]) == (401, True)


async def test_the_bearer_token_is_refused_from_another_machine(open_house: Any, token: str) -> None:
    house = await open_house(guard=Guard(lambda: KEY, RUN, lambda: Instant(0), is_local=lambda _: False))
    status, body = await ask(house, "GET", "status", f"Bearer {token}")
    assert (status, "loopback" in body["error"]) == (401, True)


async def test_a_renewed_cluster_key_counts_from_the_next_call_on(open_house: Any, token: str) -> None:
    keys = [KEY]
    house = await open_house(guard=Guard(lambda: keys[-1], RUN, lambda: Instant(int(1000 * time.time()))))
    assert (await say(house, signed("GET", f"{API}/status")))[0] == 200
    keys.append(b"n" * 32)
    assert (await say(house, signed("GET", f"{API}/status")))[0] == 401
    assert (await ask(house, "GET", "status", f"Bearer {token}"))[0] == 401
    assert (await say(house, signed("GET", f"{API}/status", key=keys[-1])))[0] == 200


@pytest.mark.parametrize(
    ("client", "expected"),
    [(("127.0.0.1", 1), True), (("192.0.2.1", 1), True), (("192.0.2.2", 1), False), (None, False)],
)
def test_a_caller_on_this_machine_has_its_address_or_loopback(client: Any, expected: bool) -> None:
    assert is_from_this_machine({"client": client, "server": ("192.0.2.1", 9001)}) is expected


async def test_the_cluster_key_releases_no_snapshot_from_another_machine(
    open_house: Any, token: str, monkeypatch: Any
) -> None:
    monkeypatch.setattr("mys3d.web.admin.is_from_this_machine", lambda _: False)
    house, body = await open_house(), '{"bucket": "photos"}'
    lines = f"Host: x\r\nAuthorization: Bearer {token}\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n"
    answer = await house.talk(f"POST {API}/snapshot-release HTTP/1.1\r\n{lines}{body}".encode(), house.admin_port)
    assert (answer[9:12], b"only from the machine" in answer) == (b"403", True)


async def test_a_caller_that_hangs_up_causes_no_error_in_the_log(open_house: Any, token: str) -> None:
    begun = trio.Event()

    async def wait(request: Request) -> None:
        begun.set()
        await trio.sleep_forever()

    house = await open_house(answer=wait)
    with capture_logs() as logged, trio.fail_after(30):
        async with await house.connect(house.admin_port) as stream:
            await stream.send_all(
                f"GET {API}/status HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {token}\r\n\r\n".encode()
            )
            await begun.wait()
            await stream.send_eof()
            assert await read_all(stream) == b""
    assert logged == []
