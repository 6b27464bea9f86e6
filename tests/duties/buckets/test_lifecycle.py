"""Rounds of lifecycle rules: pages, cursors and periods."""

from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.duties.buckets.lifecycle import lifecycle
from mys3d.registry.commands import ChangeSettings
from tests import aging
from tests.aging import ABORT, EXPIRY, OLD, Store, el
from tests.operations.conftest import NOW
from tests.world import FakeClock

store, versioned = aging.store, aging.versioned  # fixtures


async def test_a_version_gets_a_marker_then_goes_and_then_the_marker_goes(versioned: Store) -> None:
    await versioned.put("a")
    await versioned.rules(el("Expiration", Days=3) + OLD)
    found = [await versioned.after(*when) for when in ((3, 0), (4, -1), (4, 0), (6, -1), (6, 0))]
    assert found == ["a- a1", "a- a1", "a-", "a-", ""]


@pytest.mark.parametrize("page_rows", [1, 3, 100])
async def test_the_newest_versions_are_kept_wherever_pages_end(
    versioned: Store, page_rows: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "lifecycle_page_rows", page_rows)
    monkeypatch.setattr(limits, "lifecycle_steps_max", 2)
    await versioned.put(*"aaaaaaabbbc")
    await versioned("DELETE", "/b")
    await versioned.rules(el("NoncurrentVersionExpiration", NewerNoncurrentVersions=2))
    assert await versioned.after(0) == "a7 a6 a5 b- b10 b9 c11"


async def test_unfinished_uploads_are_aborted(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "lifecycle_page_rows", 1)
    await store.rules(el("Prefix", "a") + ABORT)
    begun = [await store("POST", f"/{key}?uploads") for key in "aab"]
    await store("PUT", f"/a?partNumber=1&uploadId={begun[0].xml['UploadId']}", b"part")
    assert [each.headers.get("x-amz-abort-date") for each in begun[1:]] == ["Fri, 23 Oct 2015 00:00:00 GMT", None]
    await store.after(1, -1)
    store.registry.cluster.believe(FakeClock(NOW, stands=True))
    await store.after(1)  # only the duty thinks that it is time
    assert len((await store("GET", "?uploads")).xml["Upload"]) == 3
    store.registry.cluster.believe(store.clock)
    await store.after(2)
    assert (await store("GET", "?uploads")).xml["Upload"]["Key"] == "b"


async def test_an_interrupted_round_continues_at_its_cursor(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "lifecycle_page_rows", 1)
    monkeypatch.setattr(limits, "lifecycle_turn_pages", 1)
    await store.put("aa", "ab", "ac", "b", "c")
    await store.rules(*[el("Prefix", prefix) + EXPIRY for prefix in ("c", "ab", "ac")], el("Prefix", "a") + OLD)
    cluster, entries_count = store.registry.cluster, len(store.registry.cluster.log)
    store.registry.subscribe(lambda _: len(cluster.log) == entries_count + 2 and cluster.isolate(store.registry.node))
    assert await store.after(1) == "aa1 ac3 b4 c5"
    cluster.heal(store.registry.node)
    assert await store.after(1) == await store.after(1, 1000) == "aa1 b4"
    assert len(cluster.log) == entries_count + 4  # one for each key below a prefix
    await store.rules(EXPIRY)
    assert await store.after(1, 2000) == ""


async def test_the_duty_follows_the_length_of_a_day(store: Store, nursery: trio.Nursery, mock_clock: Any) -> None:
    await store.put("a")
    await store.rules(EXPIRY)
    mock_clock.autojump_threshold = 0  # only now: it would jump while a thread reads the rules
    store.clock.stands = False
    nursery.start_soon(lifecycle(store.ports).run)
    await store.registry.propose(ChangeSettings(day_ms=10_000))
    await trio.sleep(9.9)
    assert store.held() == "a1"
    await trio.sleep(3.1)
    assert store.held() == ""
