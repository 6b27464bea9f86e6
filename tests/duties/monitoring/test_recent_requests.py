"""Which requests a node remembers: slow ones, and all while someone watches."""

import pytest
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.ports import Event, Spent
from tests.world import FakeClock


def event(key: str = "k") -> Event:
    return Event("AB12", "GET", "::1", "GetObject", bucket="photos", key=key, status=200)


def serve(recent: Recent, seconds: float, key: str = "k") -> None:
    """As the front does."""
    if seconds >= recent.from_seconds:
        recent.note(Spent(registry=seconds / 2, event=event(key)), seconds, 0, 7)


async def test_slow_requests_are_kept_and_logged() -> None:
    recent = Recent(FakeClock(), slow_ms=500)
    with capture_logs() as lines:
        serve(recent, 0.4)
        serve(recent, 0.5, "slow")
    (served,) = recent.slow(0)
    assert (served.key, served.ms, served.sent, served.parts) == ("slow", 500, 7, {"registry_ms": 250, "rest_ms": 250})
    assert [(line["event"], line["key"], line["ms"], line["registry_ms"]) for line in lines] == [
        ("slow request", "slow", 500, 250)
    ]
    assert recent.slow(served.number) == []


async def test_a_flood_of_slow_requests_is_counted_and_not_written(autojump_clock: object) -> None:
    import trio

    recent = Recent(FakeClock(), slow_ms=1)
    with capture_logs() as lines:
        for _ in range(limits.slow_lines_max + 30):
            serve(recent, 1)
        await trio.sleep(limits.slow_lines_seconds)
        serve(recent, 1)
    assert len(lines) == limits.slow_lines_max + 1
    assert lines[-1]["left_out"] == 30


async def test_all_requests_are_kept_while_someone_watches(autojump_clock: object) -> None:
    import trio

    recent = Recent(FakeClock())
    serve(recent, 9)
    assert recent.watch(0) == ([], 0)
    serve(recent, 0.001, "first")
    (first,) = recent.watch(0)[0]
    serve(recent, 0.001, "second")
    assert [served.key for served in recent.watch(first.number)[0]] == ["second"]
    await trio.sleep(limits.watch_seconds + 1)
    serve(recent, 0.001)
    assert recent.from_seconds > 1e9
    assert recent.watch(0) == ([], 0)


@pytest.mark.parametrize("slow_ms", [0, 1])
async def test_memory_is_bounded(slow_ms: int) -> None:
    recent = Recent(FakeClock(), slow_ms)
    recent.watch(0)
    for _ in range(limits.recent_watched_max + 10):
        serve(recent, 1)
    assert len(recent.watch(0)[0]) == limits.recent_watched_max
    assert len(recent.slow(0)) == (limits.recent_slow_max if slow_ms else 0)


async def test_no_credential_is_remembered() -> None:
    recent, secret = Recent(FakeClock(), 1), "S" * 40
    event = Event("AB12", "GET", "::1", key=f"k?Signature={secret}", code="InvalidAccessKeyId", claimed_key=secret)
    recent.note(Spent(event=event), 2.0, 0, 0)
    (served,) = recent.slow(0)
    assert (served.key, served.access_key) == ("k?Signature=hidden", "SSSSSSSS...")
