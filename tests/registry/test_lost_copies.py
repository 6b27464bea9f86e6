"""At a target without versions, no older version replaces the copy of one that was given up."""

import pytest

import tests.sites
from mys3d.admin import calls
from mys3d.admin.transfer import replication as admin
from mys3d.admin.transfer.replica_verification import verify
from mys3d.registry import lost_copies, replication
from mys3d.registry.commands import GiveUpVersion
from tests.sites import refusal

sites = tests.sites.sites


async def give_up(site, position=0):
    entry = site.entries()[position]
    await site.ports.registry.propose(GiveUpVersion(site.bucket.id, entry.key, entry.version.id))


async def repair(site):
    await verify(site.ports, site.client.services.vault, calls.VerifyReplication("photos", "b", repair=True))


async def written(sites, site, *bodies):
    paths = [await site.put("k", body) for body in bodies]
    await sites.settle(2)
    return paths


async def test_an_uncovered_version_that_was_skipped_fails_until_the_key_is_written_again(sites, autojump_clock):
    a, b = await sites.limited_pair()
    usual, b.instead = b.instead, lambda request: refusal(400, "Refused") if request.method == "PUT" else None
    await written(sites, a, b"old")
    b.instead = usual
    await written(sites, a, b"the lost one")
    assert (await a.progress())["skipped_count"] == 1
    await give_up(a)
    await sites.settle(2)
    assert (await b("GET", "/k")).body == b"the lost one"
    assert "given up" in (await a.reasons())["k"]
    await written(sites, a, b"restored")
    await sites.settle(2)
    assert ((await b("GET", "/k")).body, await a.reasons()) == (b"restored", {})


@pytest.mark.parametrize("deletes", [False, True])
async def test_no_change_of_older_versions_reaches_the_copy(sites, autojump_clock, deletes):
    a, b = await sites.limited_pair(deletes=deletes)
    *older, _, _ = await written(sites, a, b"1", b"2", b"lost too", b"the lost one")
    for _ in range(2):
        await give_up(a)
    b.received.clear()
    await repair(a)
    for path in reversed(older):
        await sites.settle(2)
        await a("DELETE", path)
    await sites.settle(2)
    assert ((await b("GET", "/k")).body, b.writes(), await a.reasons()) == (b"the lost one", [], {})


async def test_a_copy_from_before_the_target_kept_versions_is_not_taken_for_an_older_one(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", is_foreign=True)
    await a.replicate_to(b, deletes=True)
    old, _ = await written(sites, a, b"old", b"the lost one")
    await give_up(a)
    await a.tag(old, "old")
    await sites.settle(2)
    await b("PUT", "?versioning", tests.sites.VERSIONED)
    await a.retry()
    await a("DELETE", old)
    await sites.settle(2)
    assert ((await b("GET", "/k")).body, b.entries()[0].version.content.tags) == (b"the lost one", ())


@pytest.mark.parametrize("is_covered_first", [False, True])
async def test_a_copy_that_stays_as_the_null_version_is_not_deleted_for_an_older_one(
    sites, autojump_clock, is_covered_first
):
    a, b = await sites.open("a"), await sites.open("b", is_foreign=True)
    await a.replicate_to(b, deletes=True)
    old, _ = await written(sites, a, b"old", b"the lost one")
    if not is_covered_first:
        await give_up(a)
    await b("PUT", "?versioning", tests.sites.VERSIONED)
    await a.retry()
    await written(sites, a, b"newer")
    if is_covered_first:
        await give_up(a, 1)
    await a("DELETE", old)
    await sites.settle(2)
    assert ([each.version.length for each in b.entries()], await a.reasons()) == ([5, 12], {})


async def test_an_older_version_that_has_become_the_null_version_again_is_deleted(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", is_foreign=True)
    await a.replicate_to(b, deletes=True)
    old, _ = await written(sites, a, b"old", b"the lost one")
    await give_up(a)
    await a("DELETE", *await written(sites, a, b"newer"))
    await sites.settle(2)
    await b("PUT", "?versioning", tests.sites.VERSIONED)
    await a.retry()
    await a("DELETE", old)
    await sites.settle(2)
    assert (list(b.entries()), await a.reasons()) == ([], {})


@pytest.mark.parametrize("is_replaced_first", [False, True])
async def test_a_copy_that_a_newer_version_has_replaced_holds_nothing_back(sites, autojump_clock, is_replaced_first):
    a, b = await sites.limited_pair(deletes=True)
    await written(sites, a, b"old", b"the lost one")
    if not is_replaced_first:
        await give_up(a)
    (newer,) = await written(sites, a, b"newer")
    if is_replaced_first:
        await give_up(a, 1)
    await a("DELETE", newer)
    await sites.settle(2)
    assert ((await b("GET", "/k")).body, await a.reasons()) == (b"old", {})


async def test_a_resync_replaces_the_copy(sites, autojump_clock):
    a, b = await sites.limited_pair()
    await written(sites, a, b"old", b"the lost one")
    await give_up(a)
    await admin.resync(a.ports, calls.ResyncReplication("photos", "b"))
    await sites.settle(2)
    assert (await b("GET", "/k")).body == b"old"


async def test_a_target_with_versions_gets_the_uncovered_one_and_keeps_the_copy(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True)
    await written(sites, a, b"old", b"the lost one")
    await give_up(a)
    await repair(a)
    await sites.settle(2)
    assert [each.version.length for each in b.entries()] == [3, 12, 3]


@pytest.mark.parametrize("level", [3, 4])
async def test_the_row_waits_for_level_4(sites, autojump_clock, monkeypatch, level):
    a, _ = await sites.limited_pair()
    await written(sites, a, b"old", b"the lost one")
    monkeypatch.setattr("mys3d.registry.members.lowest_level", lambda _: level)
    await give_up(a)
    view = a.ports.registry.view()
    (link,) = replication.plan(view, a.bucket.id).links
    assert lost_copies.is_newer(view, link.id, "k", a.entries()[0].version.id) == (level == 4)
