"""A bucket with lifecycle rules, whose days pass when a test says so.        Floor: tests."""

from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.duties.buckets.lifecycle import run_due
from mys3d.registry import buckets, invariants, listing
from mys3d.registry.commands import RunLifecycle
from mys3d.registry.lifecycle import Cursor, Step
from tests.operations.conftest import NOW, open_store, sign_at_now
from tests.operations.fields import VERSIONING
from tests.world import FakeClock

DAY = limits.day_ms
MIDNIGHT = NOW + -NOW % DAY  # 22 October 2015
TAGGED = {"x-amz-tagging": "a=1&b=2"}
HOLD = b"<LegalHold><Status>ON</Status></LegalHold>"


def el(name: str, inside: object = "", **leaves: object) -> str:
    return f"<{name}>{inside}{''.join(el(*leaf) for leaf in leaves.items())}</{name}>"


def move(days: int, target: str) -> str:
    return el("Transition", Days=days, StorageClass=target)


EXPIRY = el("Expiration", Days=1)
OLD = el("NoncurrentVersionExpiration", NoncurrentDays=1)
MARKERS = el("Expiration", ExpiredObjectDeleteMarker="true")
ABORT = el("AbortIncompleteMultipartUpload", DaysAfterInitiation=1)
TAG = el("Tag", Key="a", Value="1")


def document(*rules: str) -> bytes:
    whole = [el("Rule", rule if "<Status>" in rule else rule + el("Status", "Enabled")) for rule in rules]
    return el("LifecycleConfiguration", "".join(whole)).encode()


class Store:
    """The bucket `photos`. The registry and the duty follow `clock`; requests are still signed at NOW."""

    def __init__(self, client: Any) -> None:
        self.client = client
        self.clock = FakeClock(NOW, stands=True)
        self.ports = replace(client.services.ports, clock=self.clock)
        self.registry = self.ports.registry
        self.registry.cluster.believe(self.clock)
        self.id = buckets.find(self.registry.view(), "photos").id

    async def __call__(self, method: str, rest: str, body: bytes = b"", headers: Any = None) -> Any:
        answer = await self.client(method, f"/photos{rest}", body, headers)
        assert answer.status < 300, answer.body
        return answer

    async def rules(self, *rules: str) -> None:
        await self("PUT", "?lifecycle", document(*rules))

    async def put(self, *keys: str) -> None:
        """Each is a byte longer than the one before."""
        for size, key in enumerate(keys, 1):
            await self("PUT", f"/{key}", b"x" * size)

    def entries(self) -> Any:
        return listing.list_versions(self.registry.view(), self.id, "", "", listing.Start(), 1000).entries

    def held(self) -> str:
        """Each version as key and size; a marker has a dash."""
        return " ".join(f"{each.key}{'-' if each.version.is_marker else each.version.size}" for each in self.entries())

    async def after(self, days: int, more_ms: int = 0) -> str:
        self.clock.date = MIDNIGHT + days * DAY + more_ms
        await run_due(self.ports)
        return self.held()

    def command(self) -> RunLifecycle:
        """Suggests the first rule for every version."""
        return RunLifecycle(self.id, tuple(Step(e.key, e.version.id, 0) for e in self.entries()), Cursor(NOW, bytes(8)))


@pytest.fixture
async def store(nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Store]:
    monkeypatch.setattr("tests.consensus.memory._first_instant", NOW - DAY)
    sign_at_now(monkeypatch)
    client = await open_store(nursery)
    await client("PUT", "/photos")
    found = Store(client)
    yield found
    assert invariants.violations(found.registry.view()) == []


@pytest.fixture
async def versioned(store: Store) -> Store:
    await store("PUT", "?versioning", VERSIONING.encode())
    return store
