"""What a probe believes, and what it leaves behind."""

import pytest

import tests.sites
from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.transfer import targets
from mys3d.duties.replication.probing import PROBE_NAME
from mys3d.errors import Rejected, Unavailable
from mys3d.model.targets import Kind
from mys3d.ports import HttpAnswer
from tests.operations.conftest import ACCESS_KEY, SECRET
from tests.sites import LOCKING, VERSIONED, configuration, refusal

sites = tests.sites.sites
RETENTION = (
    b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
    b"<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
)


def lacking(answer):
    return {name: result for name, result in answer["capabilities"]["features"].items() if result != "yes"}


async def test_a_probe_stays_under_the_prefix_and_leaves_nothing_despite_a_default_retention(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", LOCKING, is_foreign=True)
    await b("PUT", "?object-lock", RETENTION)
    assert lacking(await a.replicate_to(b, prefix="in/")) == {"uneven-parts": "unproven"}
    assert all(f"/in/{PROBE_NAME}" in each.url for each in b.received if each.method in ("PUT", "DELETE"))
    count = len(b.received)
    await sites.settle()
    assert (b.entries(), len(b.received)) == ((), count)


async def test_a_mys3d_gets_no_probe_objects(sites, autojump_clock):
    a, b = await sites.pair()
    assert (lacking(await a.progress()), [each for each in b.received if PROBE_NAME in each.url]) == ({}, [])


async def test_a_denied_probe_proves_nothing(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", LOCKING, is_foreign=True)
    b.instead = lambda request: refusal(403, "AccessDenied") if PROBE_NAME in request.url else None
    capabilities = (await a.replicate_to(b))["capabilities"]
    assert [name for name, result in capabilities["features"].items() if result != "unproven"] == ["locks"]
    assert "could not write a probe object" in capabilities["note"]


@pytest.mark.slow
async def test_probe_objects_that_cannot_be_deleted_are_reported_and_removed_later(sites, autojump_clock, monkeypatch):
    a, b = await sites.open("a"), await sites.open("b", LOCKING, is_foreign=True)
    b.instead = lambda request: refusal(403, "AccessDenied") if request.method == "DELETE" else None
    added = await a.replicate_to(b)
    assert lacking(added)["versions"] == "unproven"
    assert f"{len(b.entries())} tiny objects remain" in added["capabilities"]["note"]
    b.instead = a.instead
    monkeypatch.setattr(limits, "replication_probe_stale_seconds", 0)
    assert "versions" not in lacking(await a.retry())
    assert [each.key[0] for each in b.entries()] == ["/"]  # the listing of the prefix does not show this one


async def test_versions_are_not_believed_if_a_deletion_does_not_uncover_the_one_beneath(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", LOCKING, is_foreign=True)
    b.instead = lambda request: HttpAnswer(204) if "-versions?versionId" in request.url else None
    assert lacking(await a.replicate_to(b))["versions"] == "no"


async def test_a_busy_target_gives_no_result(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", is_foreign=True)
    b.instead = lambda request: refusal(503, "SlowDown") if "-tags" in request.url else None
    with pytest.raises(Rejected, match="could not find out what the target supports"):
        await a.replicate_to(b)
    assert b.entries() == ()


@pytest.mark.slow
async def test_the_leader_probes_a_target_that_a_rule_names_and_again_when_its_versioning_changes(
    sites, autojump_clock
):
    a, b = await sites.open("a", LOCKING), await sites.open("b", is_foreign=True)
    options = ("bucket=photos", f"access-key={ACCESS_KEY}")
    await targets.add(
        a.ports, a.client.services.vault, calls.AddTarget("b", Kind.S3, "http://b", options, SECRET, "", ("photos",))
    )
    await a("PUT", "?replication", configuration())
    await sites.settle()
    assert lacking(await a.progress())["versions"] == "no"
    await b("PUT", "?versioning", VERSIONED)
    await a.put("k")
    await sites.settle()
    assert ("versions" in lacking(await a.progress()), b.contents()) == (False, a.contents())


async def test_a_server_error_does_not_count_as_the_end_of_versioning(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True)
    errors = [HttpAnswer(500)]
    b.instead = lambda request: errors.pop() if errors and "?versioning" in request.url else None
    await a.put("k")
    await sites.settle(2)
    assert (errors, "versions" in lacking(await a.progress()), b.contents()) == ([], False, a.contents())


@pytest.mark.slow
@pytest.mark.parametrize("answer", [refusal(507, "XMinioStorageFull"), refusal(400, "XMinioAdminBucketQuotaExceeded")])
@pytest.mark.parametrize("word", [PROBE_NAME, "-encryption"])
async def test_a_full_target_keeps_what_it_has_proven(sites, autojump_clock, answer, word):
    a, b = await sites.pair(is_foreign=True)
    b.instead = lambda request: answer if request.method == "PUT" and word in request.url else None
    with pytest.raises(Unavailable, match="could not find out what the target supports"):
        await a.retry()
    assert lacking(await a.progress()) == {"uneven-parts": "unproven"}


@pytest.mark.slow
async def test_a_refused_deletion_does_not_show_that_there_are_no_versions(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", LOCKING, is_foreign=True)
    b.instead = lambda request: refusal(400, "InvalidRequest") if request.method == "DELETE" else None
    assert lacking(await a.replicate_to(b))["versions"] == "unproven"


@pytest.mark.slow
@pytest.mark.parametrize(("headers", "result"), [(LOCKING, "yes"), (None, "unproven")])
async def test_versions_can_be_proven_by_a_key_that_may_not_read_the_setting(sites, autojump_clock, headers, result):
    a, b = await sites.open("a"), await sites.open("b", headers, is_foreign=True)
    b.instead = lambda request: refusal(403, "AccessDenied") if "?versioning" in request.url else None
    assert ((await a.replicate_to(b))["capabilities"]["features"]["versions"], b.entries()) == (result, ())


@pytest.mark.slow
async def test_an_object_with_a_similar_name_is_not_taken_for_a_leftover(sites, autojump_clock, monkeypatch):
    a, b = await sites.pair(is_foreign=True)
    await a.put(f"{PROBE_NAME}notes.txt")
    await sites.settle()
    monkeypatch.setattr(limits, "replication_probe_stale_seconds", 0)
    await a.retry()
    assert b.contents() == a.contents()
