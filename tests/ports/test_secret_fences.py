"""A node that lags decides on credentials as the leader does, and root's writes need no barrier for that."""

import re
from collections.abc import Awaitable
from dataclasses import dataclass, replace
from typing import Any

import msgspec
import pytest
import trio
import trio.testing

from mys3d.config.cluster_settings import RootAccess
from mys3d.model.access import Envelope
from mys3d.model.names import NodeId
from mys3d.registry import members, queries
from mys3d.registry.commands import ChangeKey, ChangeSettings, Replacement, ReplaceRootKey, ReplaceSecrets, RotateKeys
from mys3d.registry.levels import LEVEL
from mys3d.s3.table import TABLE
from tests.iam.conftest import Caller, refused
from tests.operations.conftest import ACCESS_KEY, NODE, NOW, SECRET, Client, open_store, sign_at_now, with_session

BEHIND = NodeId("2" * 32)
NEW = "another secret"


@dataclass
class Pair:
    """Root's clients of the leader, and of a node that applies entries only while a request waits for it."""

    leader: Client
    behind: Client

    @property
    def registry(self) -> Any:
        return self.leader.services.ports.registry

    async def set_secret(self, secret: str, access_key: str = ACCESS_KEY, former: str = "") -> None:
        services = self.leader.services
        sealed = services.vault.seal(access_key, secret, services.ports.entropy.token(12), former, NOW + 1000)
        await self.registry.propose(ReplaceSecrets(1, (Replacement(access_key, b"", sealed),)))

    def catch_up(self) -> None:
        self.registry.cluster.heal(BEHIND)
        self.registry.cluster.pause(BEHIND)

    async def ask(self, request: Awaitable[Any]) -> Any:
        async def heal_when_needed() -> None:
            await trio.testing.wait_all_tasks_blocked()
            self.registry.cluster.heal(BEHIND)

        async with trio.open_nursery() as nursery:
            nursery.start_soon(heal_when_needed)
            answer = await request
        self.catch_up()
        return answer


@pytest.fixture
async def pair(nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> Pair:
    sign_at_now(monkeypatch)
    leader = await open_store(nursery)
    await leader("PUT", "/photos")
    await leader("PUT", "/photos/k", b"mine")
    ports = leader.services.ports
    await ports.registry.propose(RotateKeys(1, b"e" * 32, b"authority", b"key"))
    leader.services.vault.use(1, b"k" * 32, None)
    lagging = replace(ports, registry=ports.registry.cluster.registry(BEHIND))
    pair = Pair(leader, replace(leader, services=replace(leader.services, ports=lagging)))
    pair.catch_up()
    return pair


@pytest.fixture(params=["upgraded", "mixed"])
def is_mixed(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> bool:
    if request.param == "mixed":
        monkeypatch.setattr(members, "SECRET_FENCES", LEVEL + 1)
    return request.param == "mixed"


@pytest.mark.parametrize("is_session", [False, True])
async def test_roots_previous_secret_changes_and_reveals_nothing(pair: Pair, is_mixed: bool, is_session: bool) -> None:
    client = with_session(pair.behind) if is_session else pair.behind
    for request in (
        ("PUT", "/photos/k", b"overwritten"),
        ("PUT", "/photos/k", b"overwritten" * 10_000),
        ("PUT", "/photos/k", b"exists?", {"If-None-Match": "*"}),
        ("PUT", "/photos/copy", b"", {"x-amz-copy-source": "photos/k"}),
        ("DELETE", "/photos/k"),
        ("POST", "/photos/k?uploads"),
        ("PUT", "/created"),
        ("GET", "/photos/k"),
        ("GET", "/"),
    ):
        await pair.set_secret(NEW)
        assert (await pair.ask(client(*request))).status == 503, request[:2]
        assert (await pair.ask(client(*request))).code == ("ExpiredToken" if is_session else "SignatureDoesNotMatch")
        await pair.set_secret(SECRET)
        pair.catch_up()
    assert (await pair.leader("GET", "/photos/k")).body == b"mine"
    assert (await pair.leader("GET", "/photos/copy")).code == "NoSuchKey"
    assert queries.bucket(pair.registry.view(), "created") is None


async def test_no_operation_succeeds_with_roots_previous_secret(pair: Pair) -> None:
    upload = (await pair.leader("POST", "/photos/k?uploads")).xml["UploadId"]
    for row in TABLE.values():
        url = re.sub(r"\{Key\+?\}", "k", row.uri.replace("{Bucket}", "photos"))
        if "upload_id" in row.required:
            url += f"?uploadId={upload}" + "&partNumber=1" * (row.method == "PUT")
        await pair.set_secret(NEW)
        answer = await pair.ask(pair.behind.send_unchecked(pair.behind.signed(row.method, url)))
        assert answer.status in (400, 503), row.name  # 400: it lacks a document or a parameter
        await pair.set_secret(SECRET)
        pair.catch_up()


async def test_a_call_that_needs_no_permission_refuses_a_previous_secret(pair: Pair) -> None:
    await pair.set_secret(NEW)
    registry = pair.behind.services.ports.registry
    barrier = registry.barrier
    registry.barrier = lambda: pair.catch_up() or barrier()  # not earlier: this client signs in a thread
    assert await refused(Caller(pair.behind, "sts").get_caller_identity()) == "ServiceUnavailable"


@pytest.mark.parametrize(("secret", "former"), [(SECRET, ""), (NEW, SECRET)], ids=["resealed", "grace period"])
async def test_a_secret_that_is_still_valid_writes(pair: Pair, is_mixed: bool, secret: str, former: str) -> None:
    await pair.set_secret(secret, former=former)
    assert (await pair.ask(pair.behind("PUT", "/photos/k", b"newer"))).status == 200
    assert (await pair.leader("GET", "/photos/k")).body == b"newer"


async def test_roots_write_has_a_barrier_or_a_fence_and_never_both(pair: Pair, is_mixed: bool) -> None:
    barrier, barriers = pair.registry.barrier, []
    pair.registry.barrier = lambda: barriers.append(1) or barrier()
    assert (await pair.leader("PUT", "/photos/k", b"newer")).status == 200
    elements = msgspec.msgpack.decode(pair.registry.cluster.log[-1].payload)
    assert (len(barriers), len(elements)) == ((1, 5) if is_mixed else (0, 7))


@pytest.mark.parametrize("access_key", [ACCESS_KEY, "ANN"])
async def test_a_rotated_secret_works_at_once(pair: Pair, access_key: str) -> None:
    await pair.set_secret(NEW, access_key)
    assert (await pair.ask(replace(pair.behind, access_key=access_key, secret=NEW)("GET", "/"))).status == 200


@pytest.mark.parametrize("ending", [ChangeKey("ANN", is_disabled=True), ChangeKey("ANN", expires_at=NOW)])
@pytest.mark.parametrize("is_session", [False, True])
async def test_a_key_ends_and_returns_at_once(pair: Pair, ending: ChangeKey, is_session: bool) -> None:
    ann = replace(pair.behind, access_key="ANN")
    ann = with_session(ann) if is_session else ann
    await pair.registry.propose(ending)
    assert (await pair.ask(ann("PUT", "/hers"))).status in (403, 503)
    await pair.registry.propose(ChangeKey("ANN", is_disabled=False, expires_at=0))
    assert (await pair.ask(ann("PUT", "/hers"))).status == 200


async def test_a_new_cluster_key_ends_sessions_at_once(pair: Pair) -> None:
    rotation = RotateKeys(2, b"f" * 32, b"authority", b"key", (Envelope(NODE, b"sealed"),), b"former")
    await pair.registry.propose(rotation)
    assert (await pair.ask(with_session(pair.behind)("GET", "/photos/k"))).status == 503


async def test_a_node_that_is_cut_off_does_not_call_a_secret_wrong(pair: Pair) -> None:
    await pair.set_secret(NEW)
    pair.registry.cluster.isolate(BEHIND)
    assert (await replace(pair.behind, secret=NEW)("GET", "/")).status == 503


@pytest.mark.parametrize("method", ["PUT", "GET"])
@pytest.mark.parametrize("is_renamed", [False, True])
async def test_a_node_that_lags_refuses_a_root_that_is_refused(pair: Pair, method: str, is_renamed: bool) -> None:
    renaming = ReplaceRootKey(ACCESS_KEY, "other-root", b"sealed", 1)
    await pair.registry.propose(renaming if is_renamed else ChangeSettings(root_access=RootAccess.OFF))
    assert (await pair.ask(pair.behind(method, "/photos/k"))).status == 503
    assert (await pair.ask(pair.behind(method, "/photos/k"))).code == "InvalidAccessKeyId"
