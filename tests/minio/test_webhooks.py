"""`mc admin config` for webhooks."""

import pytest

from mys3d.admin import calls
from mys3d.admin.transfer.targets import add
from mys3d.auth.targets import secret_of
from mys3d.minio.frames import unseal
from mys3d.model.targets import Kind
from mys3d.registry import targets
from tests.minio.conftest import Caller

HOOK = "http://127.0.0.1:1/hook"


def stored(root: Caller, name: str) -> tuple[str, str] | None:
    target = targets.target(root.parts.ports.registry.view(), name)
    return None if target is None else (target.address, secret_of(root.parts.vault, target))


@pytest.mark.slow  # each sealed answer takes a key derivation
async def test_a_webhook_is_set_shown_without_its_token_and_reset(root: Caller) -> None:
    line = f'notify_webhook:1 endpoint="{HOOK}?a=b" auth_token=Bearer abc== queue_limit=0'
    assert (await root.ask("PUT", "set-config-kv", line.encode())).headers["x-minio-config-applied"] == "true"
    assert stored(root, "1") == (f"{HOOK}?a=b", "Bearer abc==")
    shown = unseal(root.store.secret, (await root.ask("GET", "get-config-kv", key="notify_webhook")).body)
    assert shown == f"notify_webhook:1 endpoint={HOOK}?a=b\n".encode()
    await root("DELETE", "del-config-kv", b"notify_webhook:1")
    assert stored(root, "1") is None


async def test_a_token_does_not_follow_its_webhook_to_another_address(root: Caller) -> None:
    await root("PUT", "set-config-kv", f"notify_webhook endpoint={HOOK} auth_token=abc".encode())
    await root("PUT", "set-config-kv", b"notify_webhook queue_limit=10")
    assert stored(root, "_") == (HOOK, "abc")
    await root("PUT", "set-config-kv", f"notify_webhook endpoint={HOOK}/2".encode())
    assert stored(root, "_") == (f"{HOOK}/2", "")


async def test_what_is_not_supported_is_refused_and_changes_nothing(root: Caller, ann: Caller) -> None:
    await add(
        root.parts.ports, root.parts.vault, calls.AddTarget("bus", Kind.NATS, "nats://127.0.0.1:1", ("subject=s",))
    )
    for line, words in (
        ("notify_kafka:1 brokers=127.0.0.1:1", "mys3d target add"),
        ("", "mys3d settings"),
        ("notify_webhook:1", "expected an address"),
        (f"notify_webhook:1 endpoint={HOOK} auth_token=abc colour=red", "expected KEY=VALUE"),
        (f"notify_webhook:1 endpoint={HOOK} enable=off", "mc admin config reset"),
        (f"notify_webhook:1 endpoint={HOOK} client_cert=/c", "Client certificates"),
        (f"notify_webhook:bus endpoint={HOOK}", "of kind nats"),
    ):
        assert words in (await root.refused("PUT", "set-config-kv", line.encode()))[1]
    assert (await ann.refused("PUT", "set-config-kv", f"notify_webhook:1 endpoint={HOOK}".encode()))[
        0
    ] == "AccessDenied"
    assert "of kind nats" in (await root.refused("DELETE", "del-config-kv", b"notify_webhook:bus"))[1]
    assert "no webhook 1" in (await root.refused("DELETE", "del-config-kv", b"notify_webhook:1"))[1]
    assert [target.name for target in targets.targets(root.parts.ports.registry.view())] == ["bus"]
