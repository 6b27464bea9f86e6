"""The nodes of a cluster do not lock their role in Vault. tests/outside/test_vault.py uses a real one."""

from dataclasses import dataclass, field, replace
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.auth.logins import LoginPostponed, LoginRefused, NoMajority, RoleLocked, SharedLogins
from mys3d.auth.transit import Transit
from mys3d.auth.vault import Vault
from mys3d.config.record import Kms
from mys3d.errors import Unavailable
from mys3d.model.names import AccessKey, NodeId
from mys3d.ports import HttpAnswer
from mys3d.registry.commands import PutCredential
from tests.auth.test_transit import WITH_ROLE, MemoryVault


@dataclass
class Site:
    """A registry, and a key server that counts failed logins as Vault does by default."""

    ports: Any
    failures: list[float] = field(default_factory=list)  # that it has not forgotten
    sent: list[str] = field(default_factory=list)

    async def log_in(self, node: str, secret: str, tries: int = 1, **ports: Any) -> type[Exception] | None:
        """From a process that has just started."""

        async def login() -> None:
            self.sent.append(secret)
            await trio.sleep(0.01)
            if self.failures and trio.current_time() - self.failures[-1] > 15 * 60:
                self.failures.clear()
            if len(self.failures) >= 5:
                raise RoleLocked("permission denied")
            if not secret.startswith("good"):
                self.failures.append(trio.current_time())
                raise LoginRefused("invalid role or secret ID")
            self.failures.clear()

        own = replace(self.ports, node=NodeId(node), **ports)
        logins = SharedLogins(own, Vault(bytes(32)), Kms("", role_id="role", secret_id=secret))
        for _ in range(tries - 1):
            with pytest.raises(Unavailable):
                await logins.attempt(login)
        try:
            await logins.attempt(login)
        except Unavailable as error:
            return type(error)
        return None


@pytest.fixture
async def site(make_grid: Any) -> Site:
    ports = (await make_grid(1))[0].ports
    await ports.registry.propose(PutCredential(AccessKey("root"), bytes(60), "root", is_root=True, replace=False))
    return Site(ports)


async def test_nodes_that_start_together_with_a_stale_secret_send_it_once(site: Site, autojump_clock: Any) -> None:
    async with trio.open_nursery() as nursery:
        for number in range(8):
            nursery.start_soon(site.log_in, f"n{number}", "stale")
    assert site.sent == ["stale"]
    assert await site.log_in("n1", "good") is None


async def test_restart_loops_never_lock_the_role_and_still_retry(site: Site, autojump_clock: Any) -> None:
    for _ in range(30):
        for node in ("a", "b"):
            assert await site.log_in(node, f"stale-{node}") is LoginRefused
            assert len(site.failures) <= 2
        await trio.sleep(110)
    assert len(site.sent) == 6


@pytest.mark.parametrize(("node", "secret"), [("last", "good"), ("n0", "good-new")])
async def test_the_last_attempt_is_kept_for_the_last_accepted_or_a_corrected_secret(
    site: Site, autojump_clock: Any, node: str, secret: str
) -> None:
    await site.log_in("last", "good")
    results = [await site.log_in(f"n{number}", f"stale-{number}") for number in range(6)]
    assert results == [LoginRefused] * 4 + [LoginPostponed] * 2
    assert await site.log_in(node, secret) is None
    assert await site.log_in("other", "good-too") is None


async def test_a_locked_role_is_not_held_against_the_secret(site: Site, autojump_clock: Any) -> None:
    site.failures = [trio.current_time()] * 5
    assert [await site.log_in("n1", "good") for _ in range(6)] == [RoleLocked] * 6
    site.failures.clear()
    assert await site.log_in("n1", "good") is None


@dataclass
class Failing:
    """A registry in which one method fails, after it has worked a number of times."""

    registry: Any
    method: str
    working_count: int = 0

    def __getattr__(self, name: str) -> Any:
        if name == self.method:
            self.working_count -= 1
            if self.working_count < 0:
                raise Unavailable("no majority")
        return getattr(self.registry, name)


async def test_a_node_that_cannot_read_the_history_does_not_log_in_and_one_that_cannot_write_does(
    site: Site, autojump_clock: Any
) -> None:
    assert await site.log_in("n1", "good", registry=Failing(site.ports.registry, "barrier")) is NoMajority
    assert site.sent == []
    assert await site.log_in("n1", "good", tries=2, registry=Failing(site.ports.registry, "propose")) is None


async def test_a_node_that_dies_during_its_login_delays_the_others_briefly(site: Site, autojump_clock: Any) -> None:
    await site.log_in("n1", "good", registry=Failing(site.ports.registry, "propose", working_count=1))
    assert await site.log_in("n2", "good") is Unavailable
    await trio.sleep(limits.login_turn_seconds)
    assert await site.log_in("n2", "good") is None


def client_of(site: Site, node: str, server: MemoryVault, settings: Kms = WITH_ROLE) -> Transit:
    ports = replace(site.ports, node=NodeId(node))
    return Transit(server, settings, SharedLogins(ports, Vault(bytes(32)), settings))


async def keep_asking(client: Transit) -> None:
    while True:
        with pytest.raises(Unavailable):
            await client.wrapping_key("team")
        await trio.sleep(0.5)


@pytest.mark.parametrize(
    ("url", "body"),
    [
        (WITH_ROLE.url, b'{"errors": ["source address 10.0.0.9 unauthorized by CIDR restrictions on the role"]}'),
        ("http://vault.test", b"Client sent an HTTP request to an HTTPS server."),
    ],
)
async def test_a_refusal_for_the_address_of_a_node_or_server_is_not_held_against_the_shared_secret(
    site: Site, autojump_clock: Any, url: str, body: bytes
) -> None:
    server = MemoryVault(fault=HttpAnswer(400, {}, body))
    with trio.move_on_after(10):
        await keep_asking(client_of(site, "misplaced", server, replace(WITH_ROLE, url=url)))
    assert len(server.requests) == 1
    assert await client_of(site, "healthy", MemoryVault()).wrapping_key("team")


async def test_nodes_that_cannot_reach_the_key_server_do_not_keep_the_others_waiting(
    site: Site, autojump_clock: Any
) -> None:
    silent = MemoryVault(fault=Unavailable("no answer"), seconds=limits.key_server_seconds)
    async with trio.open_nursery() as nursery:
        for node in ("a", "b"):
            nursery.start_soon(keep_asking, client_of(site, node, silent))
        await trio.sleep(4 * limits.key_server_seconds + 1)
        with trio.fail_after(1):
            await client_of(site, "healthy", MemoryVault()).wrapping_key("team")
        nursery.cancel_scope.cancel()
