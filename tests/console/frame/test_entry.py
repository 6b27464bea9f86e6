"""How a session begins, and what ends it."""

from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest

from mys3d import limits
from mys3d.admin.access.users import change_key, create_key, create_user
from mys3d.admin.calls import ChangeKey, CreateKey, CreateUser, KeyState
from mys3d.console.frame import entry
from mys3d.registry import queries
from mys3d.registry.commands import Replacement, ReplaceSecrets


async def test_a_session_ends_with_its_time(stranger: Any) -> None:
    parts = stranger.parts
    ticket = await entry.begin_as_root(parts)
    found = entry.visitor_of(parts, ticket, "", "http")
    assert found is not None
    assert len(entry.form_token(found.session)) == 32
    assert len(ticket) < 3000, "browsers keep 4 KB of a cookie"
    parts.services.ports.clock.date += limits.console_session_seconds * 1000
    assert entry.visitor_of(parts, ticket, "", "http") is None


async def test_a_session_ends_with_the_access_key_that_began_it(stranger: Any) -> None:
    parts, ports, vault = stranger.parts, stranger.parts.services.ports, stranger.parts.services.vault
    await create_user(ports, CreateUser("ann"))
    made: Any = await create_key(ports, vault, CreateKey("ann"))
    ticket = await entry.begin_by_key(parts, made.access_key, made.secret_key)
    assert ticket is not None
    assert entry.visitor_of(parts, ticket, "", "http") is not None
    await change_key(ports, ChangeKey(made.access_key, KeyState.DISABLED))
    assert entry.visitor_of(parts, ticket, "", "http") is None
    assert await entry.begin_by_key(parts, made.access_key, made.secret_key) is None


async def test_a_changed_ticket_belongs_to_nobody(stranger: Any) -> None:
    ticket = await entry.begin_as_root(stranger.parts)
    for other in ("", ".", "x.y", ticket[:-2], f"ASIAOTHER.{ticket.partition('.')[2]}", "é.é"):
        assert entry.visitor_of(stranger.parts, other, "", "http") is None


async def test_whoever_has_a_link_to_an_object_is_not_signed_in(stranger: Any) -> None:
    parts = stranger.parts
    root = entry.visitor_of(parts, await entry.begin_as_root(parts), "", "http")
    assert root is not None
    link = root.signer.link("GET", "s3.test", "/pictures/a.jpg", {}, 3600, parts.services.ports.clock.now())
    said = parse_qs(urlsplit(link).query)
    access_key, token = said["X-Amz-Credential"][0].partition("/")[0], said["X-Amz-Security-Token"][0]
    assert entry.visitor_of(parts, f"{access_key}.{token}", "", "http") is None
    assert entry.visitor_of(parts, f"{access_key}.{token}.", "", "http") is None
    assert entry.visitor_of(parts, f"{access_key}.{token}.{token}", "", "http") is None


@pytest.mark.parametrize("is_signed_in", [False, True])
async def test_a_secret_that_was_replaced_elsewhere_opens_no_page(
    stranger: Any, monkeypatch: pytest.MonkeyPatch, is_signed_in: bool
) -> None:
    registry, vault = stranger.parts.services.ports.registry, stranger.parts.services.vault
    barrier, name = registry.barrier, queries.root_credential(registry.view()).access_key

    async def catch_up() -> None:
        monkeypatch.setattr(registry, "barrier", barrier)
        sealed = vault.seal(name, "another secret", bytes(12))
        await registry.propose(ReplaceSecrets(vault.generation, (Replacement(name, b"", sealed),)))

    if is_signed_in:
        assert (await stranger.sign_in()).status == 303
    monkeypatch.setattr(registry, "barrier", catch_up)
    answer = await (stranger.get("buckets") if is_signed_in else stranger.sign_in())
    assert answer.status == (303 if is_signed_in else 403)
