"""What each kind of change does at each kind of target."""

import pytest

import tests.sites
from mys3d.auth.data_keys import add_key
from mys3d.duties.clock import Timekeeping
from mys3d.ports import HttpAnswer
from tests.jumping import YEAR
from tests.sites import ENCRYPTED, SSE, configuration, refusal, without_encryption

sites = tests.sites.sites
both_kinds = pytest.mark.parametrize("is_foreign", [False, True])


@both_kinds
async def test_markers_tags_locks_and_deletes_reach_the_right_version(sites, autojump_clock, is_foreign):
    a, b = await sites.pair(is_foreign=is_foreign, deletes=True)
    first, second, _ = [await a.put("k", body) for body in (b"1", b"2", b"3")]
    marker = (await a("DELETE", "/k")).headers["x-amz-version-id"]
    await sites.settle()
    assert b.contents() == a.contents()
    await a.tag(first, "é b")
    assert await a.status(first) == "PENDING"
    await a("DELETE", second)
    await a("DELETE", f"/k?versionId={marker}")
    await a.retain("k", "COMPLIANCE", 2030)
    await a("PUT", f"{first}&legal-hold", b"<LegalHold><Status>ON</Status></LegalHold>")
    await sites.settle()
    assert b.contents() == a.contents()
    await a("DELETE", f"{first}&tagging")
    await sites.settle()
    assert b.contents() == a.contents()
    assert (await a.status(first), await b.status("/k")) == ("COMPLETED", None if is_foreign else "REPLICA")


@both_kinds
@pytest.mark.parametrize("is_right", [False, True], ids=["the clocks are corrected", "the time is confirmed"])
async def test_a_retention_that_only_the_clock_has_ended_is_not_dropped(sites, autojump_clock, is_foreign, is_right):
    a, b = await sites.pair(is_foreign=is_foreign)
    await a.put("edited")
    await sites.settle(1)
    a.stop_leader()
    await a.put("new")
    for key in ("edited", "new"):
        await a.retain(key, "COMPLIANCE", 2016)
    for site in (a, b):  # a target with a right clock would refuse the signatures
        site.ports.clock.date += YEAR
    a.change_leader()
    await sites.settle(1)
    assert "not confirmed" in (await a.reasons())["new"]
    if is_right:
        a.ports.clock.has_time_source = True
        await Timekeeping(a.ports, a.client.services.vault).look()
    else:
        for site in (a, b):
            site.ports.clock.date -= YEAR
    await sites.settle(2)
    assert (await a.reasons(), len(b.entries())) == ({}, 2)
    assert is_right or b.contents() == a.contents()


async def test_a_copy_outlives_its_version_unless_deletes_are_replicated(sites, autojump_clock):
    a, b = await sites.pair()
    path = await a.put("k")
    await sites.settle()
    await a("DELETE", path)
    await sites.settle()
    assert (await b("GET", "/k")).body == b"x"


@both_kinds
async def test_an_old_version_that_matches_later_does_not_become_current(sites, autojump_clock, is_foreign):
    a, b = await sites.pair(is_foreign=is_foreign)
    await a("PUT", "?replication", configuration("<Filter><Tag><Key>t</Key><Value>1</Value></Tag></Filter>"))
    old = await a.put("k", b"old")
    await a.put("k", b"new", {"x-amz-tagging": "t=1"})
    await sites.settle()
    assert await a.status(old) is None
    await a.tag(old, "1")
    await sites.settle()
    assert ((await b("GET", "/k")).body, (await a.progress())["skipped_count"]) == (b"new", 1)


async def test_a_store_without_versions_follows_the_current_one(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", is_foreign=True)
    await a.replicate_to(b, deletes=True)
    paths = [await a.put("k", body) for body in (b"1", b"2", b"3")]
    await sites.settle()
    await a.tag(paths[1], "hidden")
    for position in (0, 2, 1):
        await a("DELETE", paths[position])
        await sites.settle()
        assert b.contents() == a.contents()[:1]


async def test_the_upload_of_a_deleted_version_is_aborted(sites, autojump_clock):
    a, b = await sites.pair()
    b.instead = lambda request: HttpAnswer(500) if "partNumber=2" in request.url else None
    await a.put_parts("k", b"1", b"2")
    await sites.settle(2)
    assert (await b("GET", "?uploads")).xml["Upload"]["Key"] == "k"
    await a("DELETE", f"/k?versionId={(await a('HEAD', '/k')).headers['x-amz-version-id']}")
    await sites.settle()
    assert "Upload" not in (await b("GET", "?uploads")).xml


@pytest.mark.parametrize("deletes", [False, True])
async def test_invented_version_ids_are_not_used_and_a_deletion_uncovers_the_version_beneath(
    sites, autojump_clock, deletes
):
    a, b = await sites.limited_pair(deletes=deletes)
    old, _, bad = [await a.put("k", body) for body in (b"old", b"good", b"bad")]
    marker = f"/k?versionId={(await a('DELETE', '/k')).headers['x-amz-version-id']}"
    await sites.settle(1)
    for path, expected in ((marker, b"bad"), (old, b"bad"), (bad, b"good")):
        await a("DELETE", path)
        await sites.settle(1.5)
        assert ((await b("GET", "/k")).body, await a.status("/k")) == (expected, "COMPLETED")
    assert b.writes("versionId") == []


async def test_an_encrypted_object_is_not_sent_to_a_store_without_encryption_until_that_is_allowed(
    sites, autojump_clock
):
    a, b = await sites.limited_pair()
    path = await a.put("k", b"secret", ENCRYPTED)
    await sites.settle(1)
    assert (await a.status(path), b.writes()) == ("FAILED", [])
    assert "allow-without encryption" in (await a.reasons())["k"]
    await a.replicate_to(b, allow_without=("encryption",))
    await sites.settle(2)
    assert (await a.status(path), [SSE in each.headers for each in b.writes()]) == ("COMPLETED", [False])


async def test_a_copy_is_removed_if_the_answer_does_not_confirm_its_encryption(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True)
    b.alters = without_encryption
    for key in ("first", "second"):
        await a.put(key, b"secret", ENCRYPTED)
        await sites.settle(1)
    assert (sorted(await a.reasons()), b.entries(), b.writes("second")) == (["first", "second"], (), [])


async def test_a_copy_without_its_tags_or_lock_counts_as_failed_until_that_is_accepted(sites, autojump_clock):
    a, b = await sites.limited_pair()
    paths = [await a.put("tagged", headers={"x-amz-tagging": "a=b"}), await a.put("later")]
    paths.append(await a.put("held", headers={"x-amz-object-lock-legal-hold": "ON"}))
    await sites.settle(1)
    await a.tag("/later", "1")
    await sites.settle(2)
    assert ([await a.status(each) for each in paths], len(b.entries())) == (["FAILED"] * 3, 3)
    await a.replicate_to(b, allow_without=("tags", "locks"))
    await sites.settle(2)
    assert ([await a.status(each) for each in paths], len(b.writes())) == (["COMPLETED"] * 3, 3)


@pytest.mark.slow
async def test_an_object_whose_tags_are_refused_is_copied_and_gets_them_later(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True)
    b.instead = lambda request: refusal(400, "InvalidTag") if "x-amz-tagging" in request.headers else None
    await a.put("k", headers={"x-amz-tagging": "a=b"})
    await sites.settle(1)
    assert ("refuses these tags" in (await a.reasons())["k"], len(b.entries())) == (True, 1)
    b.instead = a.instead
    await a.retry()
    await sites.settle(2)
    assert (b.contents(), await a.status("/k")) == (a.contents(), "COMPLETED")


@pytest.mark.slow
async def test_a_deletion_is_reported_while_versions_are_not_proven(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", tests.sites.LOCKING, is_foreign=True)
    b.instead = lambda request: refusal(403, "AccessDenied") if "-versions" in request.url else None
    await a.replicate_to(b, deletes=True)
    old, _ = await a.put("k", b"1"), await a.put("k", b"2")
    await sites.settle(1)
    await a("DELETE", old)
    await sites.settle(1)
    assert "has not proven that it supports versions" in (await a.reasons())["k"]
    b.instead = a.instead
    await a.retry()
    await sites.settle(2)
    assert (b.contents(), await a.reasons()) == (a.contents(), {})


@pytest.mark.slow
async def test_an_upload_that_was_begun_without_its_tags_is_not_completed_by_a_later_attempt(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True)
    errors = [HttpAnswer(500)] * 2

    def instead(request):
        if "x-amz-tagging" in request.headers or (request.method == "PUT" and "?tagging" in request.url):
            return refusal(400, "InvalidTag")
        return errors.pop() if errors and "partNumber=2" in request.url else None

    b.instead = instead
    await a.put_parts("k", b"1", b"2", headers={"x-amz-tagging": "a=b"})
    await sites.settle(5)
    assert ((await b("GET", "/k")).body, await a.status("/k")) == (b"12", "FAILED")
    assert "refuses these tags" in (await a.reasons())["k"]


@pytest.mark.slow
async def test_an_object_gets_the_targets_own_encryption_if_its_kms_key_may_be_left_out(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True, allow_without=("encryption",))
    b.instead = lambda request: refusal(400, "KMS.NotFoundException") if request.headers.get(SSE) == "aws:kms" else None
    key = b"<EncryptionConfiguration><ReplicaKmsKeyID>other</ReplicaKmsKeyID></EncryptionConfiguration></Destination>"
    await a("PUT", "?replication", configuration().replace(b"</Destination>", key))
    await add_key(a.ports, a.client.services.vault, "aws/s3", 1)
    await a.put("k", b"secret", {SSE: "aws:kms"})
    await sites.settle()
    assert (await a.status("/k"), (await b("HEAD", "/k")).headers.get(SSE)) == ("COMPLETED", "AES256")


@pytest.mark.slow
async def test_a_deletion_uncovers_a_copied_version_that_no_rule_matches_any_more(sites, autojump_clock):
    a, b = await sites.open("a"), await sites.open("b", is_foreign=True)
    await a.replicate_to(b)
    rule = "<Filter><Tag><Key>t</Key><Value>1</Value></Tag></Filter>"
    deletes = "<DeleteReplication><Status>Enabled</Status></DeleteReplication>"
    await a("PUT", "?replication", configuration(rule + deletes))
    good, bad = [await a.put("k", body, {"x-amz-tagging": "t=1"}) for body in (b"good", b"bad")]
    await sites.settle()
    await a.tag(good, "2")
    await a("DELETE", bad)
    await sites.settle()
    assert (await b("GET", "/k")).body == b"good"
