"""The client of a key server, against one in memory. tests/outside/test_vault.py uses a real Vault."""

import base64
import json
from dataclasses import dataclass, field

import pytest
import trio

from mys3d import limits
from mys3d.auth.data_keys import KeyRefused, NoSuchKey
from mys3d.auth.transit import Transit
from mys3d.config.record import Kms
from mys3d.errors import Unavailable
from mys3d.ports import HttpAnswer, HttpRequest

URL = "https://vault.test"
WITH_TOKEN = Kms(URL, token="first")
WITH_ROLE = Kms(URL, role_id="role", secret_id="secret")


@dataclass
class MemoryVault:
    """ports.Http: the part of Vault that a node uses."""

    versions: dict[str, int] = field(default_factory=lambda: {"mys3d": 1, "team": 1})
    token: str = "first"
    fault: HttpAnswer | Unavailable | None = None
    seconds: float = 0.0
    requests: list[HttpRequest] = field(default_factory=list)
    issued: dict[tuple[str, str], str] = field(default_factory=dict)

    async def send(self, request: HttpRequest) -> HttpAnswer:
        self.requests.append(request)
        await trio.sleep(self.seconds)
        if isinstance(self.fault, Unavailable):
            raise self.fault
        status, document = self._answer(request)
        return self.fault or HttpAnswer(status, {}, json.dumps(document).encode())

    def _answer(self, request: HttpRequest) -> tuple[int, object]:
        if request.url.endswith("/v1/sys/health"):
            return 200, {"sealed": False}
        name, fields = request.url.rpartition("/")[2], json.loads(request.body)
        if name == "login":
            is_known = fields == {"role_id": "role", "secret_id": "secret"}
            return (200, {"auth": {"client_token": self.token}}) if is_known else (400, {"errors": ["invalid role"]})
        if request.headers.get("x-vault-token") != self.token or name == "forbidden":
            return 403, {"errors": ["permission denied"]}
        if name not in self.versions:
            return 400, {"errors": ["encryption key not found"]}
        if "/decrypt/" in request.url:
            return 200, {"data": {"plaintext": self.issued[name, fields["ciphertext"]]}}
        wrapped = f"vault:v{self.versions[name]}:{len(self.issued)}"
        self.issued[name, wrapped] = base64.b64encode(b"wrapping key %19d" % len(self.issued)).decode()
        return 200, {"data": {"plaintext": self.issued[name, wrapped], "ciphertext": wrapped}}


async def test_another_node_unwraps_what_one_was_given():
    server = MemoryVault()
    settings = Kms(URL, key="team", mount="a/b", namespace="n", token="first")
    key = await Transit(server, settings).wrapping_key("SSE-S3")
    assert await Transit(server, settings).unwrap(key.name, key.wrapped) == key
    assert [each.url for each in server.requests] == [
        f"{URL}/v1/a/b/{to}/team" for to in ("datakey/plaintext", "decrypt")
    ]
    assert server.requests[0].headers["x-vault-namespace"] == "n"
    assert "wrapping key" not in repr(key)


async def test_a_deleted_key_stops_working_within_a_minute_however_often_it_is_used(autojump_clock):
    transit = Transit(server := MemoryVault(), WITH_TOKEN)
    key = await transit.wrapping_key("team")
    del server.versions["team"]
    await trio.sleep(limits.wrapping_key_seconds - 1)
    assert await transit.wrapping_key("team") == await transit.unwrap("team", key.wrapped) == key
    await trio.sleep(1)
    with pytest.raises(NoSuchKey, match="not found"):
        await transit.wrapping_key("team")
    with pytest.raises(KeyRefused, match="not found"):
        await transit.unwrap("team", key.wrapped)


async def test_the_oldest_keys_make_room(monkeypatch):
    monkeypatch.setattr(limits, "wrapping_keys_max", 2)
    transit = Transit(server := MemoryVault(), WITH_TOKEN)
    for name in ("team", "mys3d", "mys3d", "team"):
        await transit.wrapping_key(name)
    assert len(server.requests) == 3


@pytest.mark.parametrize("name", ["", "..", "a/b", "a?b", "a b", "é"])
async def test_a_name_cannot_lead_to_another_path(name):
    with pytest.raises(NoSuchKey):
        await Transit(server := MemoryVault(), WITH_TOKEN).wrapping_key(name)
    assert server.requests == []


async def test_a_role_logs_in_again_for_an_expired_token_but_not_for_each_refusal(autojump_clock):
    transit = Transit(server := MemoryVault(), WITH_ROLE)
    await transit.wrapping_key("team")
    await trio.sleep(3600)
    server.token = "second"
    await transit.wrapping_key("team")
    with pytest.raises(KeyRefused, match="permission denied"):
        await transit.wrapping_key("forbidden")
    assert sum(each.url.endswith("/login") for each in server.requests) == 2


async def test_a_wrong_role_is_named():
    with pytest.raises(Unavailable, match=r"kms\.role_id with: invalid role"):
        await Transit(MemoryVault(), Kms(URL, role_id="other")).wrapping_key("team")


@pytest.mark.parametrize(
    ("fault", "words"),
    [
        (Unavailable("refused"), "cannot be reached"),
        (HttpAnswer(503, {}, b'{"errors": ["Vault is sealed"]}'), "Vault is sealed"),
        (HttpAnswer(502, {}, b"<html>"), "status 502"),
        (HttpAnswer(200, {}, b'{"data": {"plaintext": "c2hvcnQ=", "ciphertext": "x"}}'), "as Vault does"),
    ],
)
async def test_a_fault_of_the_server_is_worth_another_try(fault, words):
    transit = Transit(server := MemoryVault(fault=fault), WITH_TOKEN)
    with pytest.raises(Unavailable, match=words) as raised:
        await transit.wrapping_key("team")
    assert not isinstance(raised.value, KeyRefused)
    server.fault = None
    await transit.wrapping_key("team")


async def test_many_requests_share_few_answers_and_none_waits_for_ever(autojump_clock):
    transit = Transit(server := MemoryVault(seconds=1), WITH_TOKEN)
    async with trio.open_nursery() as nursery:
        for _ in range(100):
            nursery.start_soon(transit.wrapping_key, "team")
    assert len(server.requests) == limits.key_server_requests_max
    server.seconds = 3600
    with pytest.raises(Unavailable, match="too slow"):
        await transit.wrapping_key("mys3d")


@pytest.mark.parametrize(("status", "pause_seconds"), [(400, 20 * 60), (403, 15)])
async def test_a_refused_login_is_not_repeated_for_each_request(autojump_clock, status, pause_seconds):
    transit = Transit(server := MemoryVault(fault=HttpAnswer(status)), WITH_ROLE)
    for _ in range(10):
        with pytest.raises(Unavailable, match=f"status {status}"):
            await transit.wrapping_key("team")
        await trio.sleep(pause_seconds / 10)
    assert len(server.requests) == 1
    server.fault = None
    await trio.sleep(1)
    assert (await transit.wrapping_key("team")).name == "team"


async def test_a_login_that_got_no_answer_is_repeated_at_once():
    transit = Transit(server := MemoryVault(fault=Unavailable("refused")), WITH_ROLE)
    with pytest.raises(Unavailable, match="cannot be reached"):
        await transit.wrapping_key("team")
    server.fault = None
    assert (await transit.wrapping_key("team")).name == "team"
