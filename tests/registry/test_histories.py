"""A new history is paused, and its versions are not mistaken for those of the former one."""

import pytest
from msgspec.structs import replace

import tests.sites
from mys3d.admin import calls
from mys3d.admin.transfer import targets as admin
from mys3d.duties.replication.newer_replicas import HELD_BACK
from mys3d.errors import Reason, Rejected
from mys3d.model.objects import Replica
from mys3d.model.replication import origin_of, site_of
from mys3d.model.schedules import Schedule
from mys3d.objects.bulk_delete import mark_replica
from mys3d.registry import histories
from mys3d.registry.commands import PutSchedule

sites = tests.sites.sites


async def test_a_paused_target_gets_no_request_and_a_new_one_is_not_paused(sites, autojump_clock):
    a, b = await sites.pair()
    await a.put("old")
    await sites.settle()
    await a.begin_history()
    await a.replicate_to(b)  # as a script at the start may
    await a.replicate_to(c := await sites.open("c"))
    b.received.clear()
    await a.put("k")
    await sites.settle(40)
    assert (b.received, c.contents(), a.problems()) == ([], a.contents(), ["targets-paused"])
    assert (await a.progress())["awaits_resume"]
    assert (await a.resume()).replication == ["b"]
    await sites.settle()
    assert (b.contents(), a.problems(), (await a.resume()).replication) == (a.contents(), [], [])


async def test_only_what_is_named_is_resumed(sites, autojump_clock):
    a, _ = await sites.pair()
    await a.replicate_to(await sites.open("c"))
    for name, is_paused in (("daily", False), ("by-hand", True)):
        schedule = Schedule(1, name, f"/{name}", 86_400, 0, is_paused=is_paused)
        await a.ports.registry.propose(PutSchedule(schedule, a.client.services.vault.generation))
    await a.begin_history()
    with pytest.raises(Rejected) as raised:
        await admin.resume(a.ports, calls.ResumeTargets(("b", "typo")))
    assert raised.value.reason is Reason.NO_SUCH_TARGET
    assert await admin.resume(a.ports, calls.ResumeTargets(("c",))) == calls.ResumedTargets(["c"], [], [])
    assert histories.paused(a.ports.registry.view()) == (["b"], [], ["daily"])
    await admin.remove(a.ports, calls.RemoveTarget("b"))
    assert histories.paused(a.ports.registry.view()).replication == []


async def lost_marker(a, b, later: int) -> None:
    """Give the target what the former history would have sent, at the same moment and so many log entries later."""
    origin = origin_of(site_of(a.bucket), a.entries()[0].version)
    await mark_replica(b.ports, b.bucket, "k", Replica(replace(origin, version=origin.version + later)))


@pytest.mark.parametrize("later", [0, 1000])
async def test_a_mys3d_takes_a_new_version_whose_id_and_time_the_former_history_has_used(sites, autojump_clock, later):
    a, b = await sites.pair(is_mutual=not later)
    await a.begin_history()
    await a.put("k", b"new")
    await sites.settle(0.1)
    await lost_marker(a, b, later)
    await a.resume()
    await sites.settle()
    assert ((await b("GET", "/k")).body, await a.status("/k")) == (b"new", "COMPLETED")
    if not later:
        await b.tag("/k", "there")
        await sites.settle()
        assert a.entries()[0].version.content.tags == (("t", "there"),)


async def test_an_inherited_version_goes_on_top_at_a_mys3d_only_when_asked(sites, autojump_clock):
    a, b = await sites.pair(deletes=True)
    await a.begin_history(lambda: a.put("k", b"Monday"))
    await lost_marker(a, b, 1000)
    await a.resume()
    await sites.settle()
    assert (len(b.entries()), await a.reasons()) == (1, {"k": str(HELD_BACK)})
    await a.retry(overwrite=True)
    await sites.settle()
    await a.tag("/k", "here")
    await sites.settle()
    assert (b.contents()[0], len(b.entries()), a.problems()) == (a.contents()[0], 2, [])
