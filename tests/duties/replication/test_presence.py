"""A target that was replaced or emptied is noticed, and nothing is deleted for its sake."""

import pytest

import tests.sites
from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.transfer import replica_verification
from mys3d.admin.transfer import replication as admin
from mys3d.cli.buckets.replication import lines_of
from mys3d.duties.buckets.lifecycle import run_due
from mys3d.errors import Rejected
from mys3d.ports import HttpAnswer
from mys3d.registry import members, queries, replica_status
from mys3d.registry.commands import ChangeSettings
from tests.sites import LOCKING, Site, refusal

sites = tests.sites.sites
PERIOD = 3
EXPIRY = (
    b"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration>"
    b"<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"
    b"</Rule></LifecycleConfiguration>"
)


@pytest.fixture(autouse=True)
def often(monkeypatch):
    monkeypatch.setattr(limits, "replication_presence_seconds", PERIOD)
    monkeypatch.setattr(limits, "remote_inline_bytes_max", 2**20)  # virtual time would run on while a thread parses


async def filled(sites, kind: str = "limited", count: int = 3, **given) -> tuple[Site, Site]:
    a, b = await (sites.limited_pair(**given) if kind == "limited" else sites.pair(is_foreign=kind != "mys3d", **given))
    for number in range(count):
        await a.put(f"k{number:02}")
    await sites.settle(2 * PERIOD)
    return a, b


async def replaced(sites, b: Site) -> Site:
    """An empty store at the same address."""
    b.stop_leader()
    headers = None if b.bucket.lock is None else LOCKING
    return await sites.open("b", headers, is_foreign=b.is_foreign, alters=b.alters, instead=b.instead)


async def expire(a: Site, sites) -> None:
    await a.ports.registry.propose(ChangeSettings(day_ms=100))
    await a("PUT", "?lifecycle", EXPIRY)
    await sites.settle(0.3)
    await run_due(a.ports, a.replicator.presence.removable)


@pytest.mark.parametrize("kind", ["limited", "versions", "mys3d"])
async def test_an_idle_link_notices_a_replaced_target_and_a_resync_fills_it(sites, autojump_clock, kind):
    a, b = await filled(sites, kind)
    b = await replaced(sites, b)
    await sites.settle(2 * PERIOD)
    (link,) = await admin.status(a.ports, calls.ReplicationStatus())
    assert (a.problems(), link.is_failing, await a.status("/k00")) == (["replicas-missing"], True, "FAILED")
    assert "COPIES MISSING" in next(lines_of(link))
    await admin.resync(a.ports, calls.ResyncReplication("photos", "b"))
    await sites.settle(2 * PERIOD)
    assert (len(b.entries()), a.problems(), await a.status("/k00")) == (3, [], "COMPLETED")


async def test_a_repair_fills_it_too(sites, autojump_clock):
    a, b = await filled(sites, "versions")
    for number in range(3):
        await b("DELETE", f"/k{number:02}")
    await sites.settle(2 * PERIOD)
    assert a.problems() == ["replicas-missing"]
    request = calls.VerifyReplication("photos", "b", repair=True)
    await replica_verification.verify(a.ports, a.client.services.vault, request)
    await sites.settle()
    assert ((await b("GET", "/k02")).body, a.problems()) == (b"x", [])


async def test_another_store_gets_no_write_or_deletion_and_the_right_one_catches_up(sites, autojump_clock):
    a, b = await filled(sites)
    other = await replaced(sites, b)
    await other.put("k00", b"someone else's")
    await a("DELETE", "/k00"), await a.put("new")
    a.change_leader()
    await sites.settle()
    assert ([each for each in other.received if each.method not in ("GET", "HEAD")]) == []
    assert a.problems() == ["replicas-missing"]
    sites.put_back(b)
    await sites.settle()
    assert ([each.key for each in b.entries()], a.problems()) == (["k01", "k02", "new"], [])


async def test_copies_that_went_to_the_replacement_do_not_hide_the_loss(sites, autojump_clock):
    a, b = await filled(sites)
    other = await replaced(sites, b)
    sites.put_back(b)
    b.afterwards = lambda request: request.method == "PUT" and sites.put_back(other)
    for number in range(40):
        await a.put(f"z{number}")
    await sites.settle(2 * PERIOD)
    assert other.entries() and a.problems() == ["replicas-missing"]
    a.change_leader()
    await sites.settle(2 * PERIOD)
    assert a.problems() == ["replicas-missing"]
    b.afterwards = lambda request: None
    sites.put_back(b)
    await sites.settle(2 * PERIOD)
    assert a.problems() == ["replicas-missing"]


async def test_a_target_that_removes_most_copies_by_itself_goes_on(sites, autojump_clock):
    a, b = await filled(sites, count=12)
    for number in set(range(12)) - {6}:
        await b("DELETE", f"/k{number:02}")
    await sites.settle(2 * PERIOD)
    assert a.problems() == []
    await b("DELETE", "/k06")
    await sites.settle(2 * PERIOD)
    assert a.problems() == ["replicas-missing"]
    await a.retry(accept_missing=True)
    await a.put("new")
    await sites.settle()
    assert ([each.key for each in b.entries()], a.problems()) == (["new"], [])


async def test_an_idle_check_is_one_request_and_no_log_entry_even_if_the_target_is_off(sites, autojump_clock):
    a, b = await filled(sites)
    applied = queries.applied(a.ports.registry.view())
    b.received.clear()
    await sites.settle(4 * PERIOD + 0.1)
    assert {(each.method, each.url) for each in b.received} == {("HEAD", b.received[0].url)}
    assert len(b.received) == 4
    b.is_down = True
    await sites.settle(2 * PERIOD)
    b.is_down, b.instead = False, lambda request: refusal(503, "SlowDown")
    await sites.settle(2 * PERIOD)
    assert (queries.applied(a.ports.registry.view()), a.problems()) == (applied, [])


@pytest.mark.parametrize(
    "answer", [refusal(403, "No"), refusal(404, "No"), HttpAnswer(404), HttpAnswer(200, {"content-type": "text/html"})]
)
async def test_an_idle_link_stops_when_its_key_its_bucket_or_its_store_is_gone(sites, autojump_clock, answer):
    a, b = await filled(sites)
    b.instead = lambda request: answer
    await sites.settle(2 * PERIOD)
    assert a.problems() == ["replication-stopped"]


@pytest.mark.parametrize("fate", ["intact", "replaced", "down", "paused"])
async def test_lifecycle_rules_remove_a_version_only_while_its_target_is_confirmed(sites, autojump_clock, fate):
    a, b = await filled(sites, count=1)
    await expire(a, sites)
    assert [each.version.is_marker for each in a.entries()] == [True, False]
    if fate == "replaced":
        await replaced(sites, b)
    elif fate == "paused":
        await a.begin_history()
    b.is_down = fate == "down"
    await expire(a, sites)
    assert any(not each.version.is_marker for each in a.entries()) == (fate != "intact")
    problem = {"replaced": ["replicas-missing"], "down": ["replication-stopped"], "paused": ["targets-paused"]}
    assert a.problems() == problem.get(fate, [])


async def test_no_loss_is_stored_until_all_members_know_such_documents(sites, autojump_clock, monkeypatch):
    a, b = await filled(sites)
    monkeypatch.setattr(replica_status, "LEVEL", members.lowest_level(a.ports.registry.view()) + 1)
    await replaced(sites, b)
    await sites.settle(2 * PERIOD)
    assert replica_status.LOSS.named(a.ports.registry.view(), a.bucket.id) == {}
    with pytest.raises(Rejected, match=r"upgrade .* first"):
        await a.retry(accept_missing=True)


async def test_deleted_keys_at_both_ends_of_a_bucket_do_not_hide_a_loss(sites, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "replication_step_max", 4)
    a, b = await filled(sites)
    for key in ("cache/1", "cache/2", "tmp/1", "tmp/2"):
        await a.put(key), await a("DELETE", f"/{key}")
    await sites.settle(2 * PERIOD)
    await replaced(sites, b)
    a.change_leader()
    await sites.settle(2 * PERIOD)
    assert a.problems() == ["replicas-missing"]


async def test_a_busy_answer_for_the_last_copy_is_no_loss(sites, autojump_clock):
    a, b = await filled(sites, "versions", count=2)
    await a("DELETE", "/k01")
    await sites.settle(2 * PERIOD)
    await b("DELETE", "/k00")
    b.instead = lambda request: refusal(503, "SlowDown") if "k01?versionId" in request.url else None
    await sites.settle(4 * PERIOD)
    assert a.problems() == []


@pytest.mark.parametrize("kind", ["limited", "versions", "mys3d"])
async def test_a_target_that_replication_has_emptied_goes_on(sites, autojump_clock, kind):
    a, b = await filled(sites, kind, count=0, deletes=True)
    path, _ = await a.put("purged"), await a.put("marked")
    await sites.settle(2 * PERIOD)
    await a("DELETE", path), await a("DELETE", "/marked")
    await sites.settle(2 * PERIOD)
    a.change_leader()
    await a.put("new")
    await sites.settle(2 * PERIOD)
    assert ((await b("GET", "/new")).body, a.problems()) == (b"x", [])


async def test_a_loss_ends_when_the_other_site_turns_out_to_have_deleted_those_versions(sites, autojump_clock):
    a, b = await filled(sites, "mys3d", count=1, is_mutual=True, deletes=True)
    a.is_down = True
    await b("DELETE", f"/k00?versionId={(await b('HEAD', '/k00')).headers['x-amz-version-id']}")
    await sites.settle(2 * PERIOD)
    assert a.problems() == ["replicas-missing"]
    a.is_down = False
    await a.put("new")
    await sites.settle(2 * PERIOD)
    assert ([each.key for each in b.entries()], a.problems()) == (["new"], [])


@pytest.mark.parametrize("may_list", [False, True])
async def test_an_access_key_that_may_not_read_is_no_loss(sites, autojump_clock, may_list):
    a, b = await filled(sites, "versions")

    def deny(request):
        is_denied = (request.method == "HEAD" and "photos/" in request.url) or (
            request.method == "GET" and not may_list
        )
        return refusal(403, "AccessDenied") if is_denied else None

    b.instead = deny
    a.change_leader()
    await a.put("k00", b"again")
    await sites.settle(2 * PERIOD)
    assert ((await b("GET", "/k00")).body, a.problems()) == (b"again", [])
