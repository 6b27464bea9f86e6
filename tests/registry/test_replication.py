"""The rows of links: existing versions, what is pending, and their removal."""

import pytest

import tests.sites
from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.transfer.replication import resync
from mys3d.duties.buckets.lifecycle import run_due
from mys3d.model.replication import Replication
from mys3d.objects.undelete import undo_of
from mys3d.registry import keys, replica_status, replication, trash
from mys3d.registry.commands import RecordCopies, SetTrash, UndoBucket
from mys3d.registry.replication import REPLICATION
from mys3d.registry.transaction import Overlay
from tests.aging import document, el
from tests.sites import VERSIONED

sites = tests.sites.sites


async def test_existing_versions_are_copied_in_order_over_many_steps(sites, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "replication_step_max", 2)
    a, b = await sites.open("a"), await sites.open("b")
    await a.put("k", b"null")
    await a("PUT", "?versioning", VERSIONED)
    for number, key in enumerate(["k", "k%00", "k", "j", "k", "kk"]):
        await a.put(key, b"%d" % number)
    await a("DELETE", "/j")
    await a.replicate_to(b)
    await a.put("k", b"new")
    await sites.settle()
    assert b.contents() == a.contents()


async def test_a_version_is_pending_from_its_commit_until_it_is_copied(sites, autojump_clock):
    a, b = await sites.pair(prefix="k")
    await a.put("k")
    await a.put("other")
    for b.is_down, expected in ((True, True), (False, True), (False, False)):
        view = a.ports.registry.view()
        assert [replica_status.is_pending(view, a.bucket.id, each.key, each.version) for each in a.entries()] == [
            expected,
            False,
        ]
        await sites.settle()


@pytest.mark.parametrize("what", ["?replication", ""])
async def test_no_row_outlives_the_rules_or_the_bucket(sites, autojump_clock, monkeypatch, what):
    monkeypatch.setattr(limits, "replication_step_max", 2)
    a, b = await sites.pair(deletes=True)
    b.is_down = True
    paths = [await a.put("k") for _ in range(3)]
    await sites.settle()
    for path in [*paths, what]:
        await a("DELETE", path)
    await sites.settle()
    tables = (keys.REPLICATION_LINKS, keys.REPLICATION_PLANS, keys.OUTBOX)
    assert [key for key, _ in a.ports.registry.view().scan(b"", b"\xff") if key[:1] in tables] == []


async def test_a_late_result_is_ignored_and_a_missing_row_is_noticed(sites, autojump_clock):
    a, b = await sites.pair()
    await a.put("k")
    await sites.settle()
    b.is_down = True
    await a.tag("/k", "1")
    await sites.settle()
    [link] = replication.plan(a.ports.registry.view(), a.bucket.id).links
    await a.ports.registry.propose(
        RecordCopies(a.bucket.id, link.id, (replication.CopyResult(1, replication.Remote(), "late"),))
    )
    assert await a.status("/k") == "PENDING"
    copy, job = a.ports.registry.view().scan(*keys.stretch(keys.REPLICATION_LINKS))
    for key, _ in (copy, job):
        (rows := Overlay(a.ports.registry.view())).delete(key)
        assert list(replication.check_replication(rows))


async def test_a_deleted_bucket_comes_back_without_its_rules(sites, autojump_clock):
    a, _ = await sites.pair()
    bucket = a.bucket
    await a.ports.registry.propose(SetTrash(bucket.id, 1))
    await a("DELETE", "")
    await a.ports.registry.propose(UndoBucket(bucket.id, bucket.name, bucket.owner))
    await sites.settle()
    assert "replication" not in a.bucket.heeded
    assert not replication.is_used(a.ports.registry.view())


@pytest.mark.parametrize("is_resynced", [False, True])
async def test_an_expiry_deletes_no_copy_when_the_versions_are_listed_again(sites, autojump_clock, is_resynced):
    a, b = await sites.open("a"), await sites.open("b", is_foreign=True)
    await a.replicate_to(b)
    await a.put("k")
    await sites.settle()
    await a("PUT", "?lifecycle", document(el("Expiration", Date="2001-01-01T00:00:00Z")))
    await run_due(a.ports)
    await (resync(a.ports, calls.ResyncReplication("photos", "b")) if is_resynced else a.replicate_to(b))
    await sites.settle()
    assert a.entries()[0].version.is_marker
    assert [each.key for each in b.entries()] == ["k"]


@pytest.mark.parametrize("is_foreign", [False, True])
@pytest.mark.parametrize("pause_seconds", [0, 4])
async def test_an_undo_brings_back_a_deleted_copy(sites, autojump_clock, is_foreign, pause_seconds):
    a, b = await sites.open("a"), await sites.open("b", is_foreign=is_foreign)
    await a.replicate_to(b, deletes=True)
    await a.ports.registry.propose(SetTrash(a.bucket.id, 1))
    path = await a.put("k")
    await sites.settle()
    await a("DELETE", path)
    await sites.settle(pause_seconds)
    (entry,) = trash.all_entries(a.ports.registry.view())
    await a.ports.registry.propose(undo_of(a.ports.registry.view(), entry.item))
    await sites.settle()
    assert (await a.status("/k"), b.contents()) == ("COMPLETED", a.contents())


def test_a_document_without_authors_has_the_bytes_that_release_0_2_writes_in_its_apply():
    assert REPLICATION.put(2, Replication((), b"x")).data.hex() == "019290c40178"


async def test_the_queue_of_an_unreachable_target_does_not_grow_with_versions_that_were_deleted(
    sites, autojump_clock, monkeypatch
):
    monkeypatch.setattr(limits, "replication_step_max", 4)
    a, b = await sites.pair(deletes=True)
    copied = await a.put("copied")
    await sites.settle(1)
    b.is_down = True
    for _ in range(4):
        paths = [await a.put("k") for _ in range(3)]
        await sites.settle(0.5)
        for path in paths:
            await a("DELETE", path)
    await a("DELETE", copied)
    await a.put("kept")
    await sites.settle(1)
    assert (await a.progress())["pending_count"] == 4 + 2
    b.is_down = False
    await sites.settle(2)
    assert b.contents() == a.contents()
