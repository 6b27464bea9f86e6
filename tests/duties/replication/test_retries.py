"""How often a failed copy is sent again."""

import pytest

import tests.sites
from mys3d import limits
from mys3d.registry import members
from tests.sites import refusal

sites = tests.sites.sites


async def failing(sites, answer):
    a, b = await sites.pair()
    b.instead = lambda request: answer if request.body == b"bad" else None
    return a, b, await a.put("k", b"bad")


@pytest.mark.parametrize(("status", "attempts_count"), [(400, 1), (501, 1), (403, 3)])
@pytest.mark.parametrize("how", ["retry", "target", "tags"])
@pytest.mark.slow
async def test_a_refusal_ends_the_attempts_until_something_changes(
    sites, autojump_clock, monkeypatch, status, attempts_count, how
):
    monkeypatch.setattr(limits, "replication_denials_max", 3)
    a, b, path = await failing(sites, refusal(status, "Refused"))
    await sites.settle(7)
    assert (len(b.writes()), (await a.progress())["failures"][0]["is_permanent"]) == (attempts_count, True)
    b.instead = a.instead
    await {"retry": a.retry, "target": lambda: a.replicate_to(b), "tags": lambda: a.tag(path, "1")}[how]()
    await sites.settle(2)
    assert await a.status(path) == "COMPLETED"


async def test_a_permanent_refusal_does_not_hold_up_newer_versions(sites, autojump_clock):
    a, b, _ = await failing(sites, refusal(400, "Refused"))
    await a.put("k", b"later")
    await sites.settle()
    assert b.contents() == a.contents()[:1]


async def test_a_transient_failure_backs_off_and_is_never_given_up(sites, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "replication_backoff_seconds_max", 16.0)
    monkeypatch.setattr(limits, "replication_denials_max", 2)
    a, b, path = await failing(sites, refusal(503, "SlowDown"))
    await sites.settle(12)
    assert len(b.writes()) == 2 * 4  # each attempt asks twice: at once, and after 1, 2 and 4 seconds
    b.instead = a.instead
    await sites.settle(10)
    assert await a.status(path) == "COMPLETED"


async def test_no_backoff_is_stored_while_a_member_cannot_read_it(sites, autojump_clock, monkeypatch):
    monkeypatch.setattr(members, "REPLICA_REPAIRS", 99)
    a, b, _ = await failing(sites, refusal(400, "Refused"))
    await sites.settle(2)
    assert (len(b.writes()) > 1, (await a.progress())["failures"][0]["is_permanent"]) == (True, False)


@pytest.mark.slow
async def test_a_full_quota_at_garage_is_not_taken_for_a_denial(sites, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "replication_denials_max", 2)
    a, b, path = await failing(sites, refusal(403, "AccessDenied", "Forbidden: Bucket size quota is reached"))
    await sites.settle(6)
    b.instead = a.instead
    await sites.settle()
    assert await a.status(path) == "COMPLETED"
