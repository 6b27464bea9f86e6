"""A cluster that continues an earlier state leaves what its former history has replicated since."""

import pytest

import tests.sites
from mys3d.admin import calls
from mys3d.admin.transfer import replica_verification
from mys3d.admin.transfer import replication as admin
from mys3d.duties.replication.newer_replicas import HELD_BACK
from mys3d.ports import HttpAnswer
from mys3d.s3 import version_ids
from tests.duties.replication.test_presence import expire
from tests.sites import ENCRYPTED, VERSIONED, Site

sites = tests.sites.sites
HELD = str(HELD_BACK)
either_store = pytest.mark.parametrize("has_versions", [False, True])


async def pair(sites, has_versions: bool, **given) -> tuple[Site, Site]:
    return await (sites.pair(is_foreign=True, **given) if has_versions else sites.limited_pair(**given))


async def bodies(site: Site, *keys: str) -> list[bytes | int]:
    answers = [await site.client("GET", f"/photos/{key}") for key in keys]
    return [each.body if each.status == 200 else each.status for each in answers]


async def differences(site: Site, *, repair: bool = False) -> dict[str, tuple[str, bool]]:
    """The template of each key's difference, and whether a repair is offered."""
    request = calls.VerifyReplication("photos", "b", repair=repair)
    page = await replica_verification.verify(site.ports, site.client.services.vault, request)
    assert all(each.is_queued == (repair and each.can_repair) for each in page.differences)
    return {each.key: (each.detail.id.partition(".")[2], each.can_repair) for each in page.differences}


@either_store
async def test_changes_that_waited_are_held_back_until_the_operator_overwrites(sites, autojump_clock, has_versions):
    a, b = await pair(sites, has_versions)
    for key in ("report", "same", "gone"):
        await a.put(key, b"first")
    await sites.settle()
    await a.begin_history(lambda: a.put("ledger", b"Monday"), lambda: a("DELETE", "/report"))
    await a.put("same", b"second"), await a("DELETE", "/gone"), await a.put("new", b"new")
    await b.put("ledger", b"Friday"), await b.put("report", b"Friday")
    await a.resume()
    await sites.settle()
    assert await bodies(b, "ledger", "report", "same", "gone", "new") == [b"Friday", b"Friday", b"second", 404, b"new"]
    assert (await a.reasons(), a.problems()) == ({"ledger": HELD, "report": HELD}, ["replicas-held-back"])
    await a.retry()
    await sites.settle()
    assert await bodies(b, "ledger", "report") == [b"Friday", b"Friday"]
    await a.retry(overwrite=True)
    await sites.settle()
    assert (await bodies(b, "ledger", "report"), a.problems()) == ([b"Monday", 404], [])


@either_store
@pytest.mark.parametrize("way", ["resync", "add again"])
async def test_sending_again_leaves_newer_replicas(sites, autojump_clock, has_versions, way):
    a, b = await pair(sites, has_versions)
    await a.put("changed", b"Monday"), await a.put("kept", b"1"), await a.put("kept", b"2")
    await sites.settle()
    await a.begin_history()
    await b.put("changed", b"Friday")
    await a.resume()
    if way == "resync":
        await admin.resync(a.ports, calls.ResyncReplication("photos", "b"))
    else:
        await admin.remove(a.ports, calls.RemoveReplication("photos", "b"))
        await a.replicate_to(b)
    await sites.settle()
    assert (await bodies(b, "changed", "kept"), await a.reasons()) == ([b"Friday", b"2"], {"changed": HELD})


async def test_the_deletion_of_a_version_removes_only_that_version_from_a_store_without_versions(sites, autojump_clock):
    a, b = await sites.limited_pair(deletes=True)
    await a.put("two", b"1"), await a.put("two-changed", b"1")
    paths = [await a.put(key, b"2") for key in ("one", "two", "changed", "two-changed")]
    await a.put("marked")
    await sites.settle()
    await a.begin_history()
    for key in ("changed", "two-changed", "marked"):
        await b.put(key, b"Friday")
    await a.resume()
    for path in (*paths, "/marked"):
        await a("DELETE", path)
    await sites.settle()
    assert await bodies(b, "one", "two", "changed", "two-changed", "marked") == [404, b"1", *[b"Friday"] * 3]
    assert await a.reasons() == dict.fromkeys(("changed", "two-changed", "marked"), HELD)


async def test_a_replica_that_is_uploaded_here_is_no_longer_held_back(sites, autojump_clock):
    a, b = await sites.limited_pair()
    await a.begin_history(lambda: a.put("before", b"Monday"), lambda: a.put("after", b"Monday"))
    await b.put("before", b"Friday"), await b.put("after", b"Friday"), await b.put("paused", b"Friday")
    await a.put("before", b"Friday"), await a.put("paused", b"Saturday")
    await a.resume()
    await sites.settle()
    assert await a.reasons() == {"after": HELD, "paused": HELD}
    await a.put("after", b"Friday")
    await sites.settle()
    assert (await bodies(b, "before", "after", "paused"), await a.reasons()) == ([b"Friday"] * 3, {"paused": HELD})


async def test_a_later_delete_marker_and_later_tags_stay(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True)
    await a.put("tagged"), await a.put("untagged")
    await sites.settle()
    await a.begin_history(lambda: a.put("k"), lambda: a.tag("/tagged", "Monday"), lambda: a.tag("/untagged", "Monday"))
    await b.put("k"), await b("DELETE", "/k"), await b.tag("/tagged", "Friday")
    await a.resume()
    await sites.settle()
    assert (await bodies(b, "k"), await a.reasons()) == ([404], {"k": HELD, "tagged": HELD})
    assert b"Friday" in (await b("GET", "/tagged?tagging")).body
    assert b"Monday" in (await b("GET", "/untagged?tagging")).body


async def test_a_legal_hold_that_was_set_again_is_not_released(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True)
    await a.put("k", headers={"x-amz-object-lock-legal-hold": "ON"})
    await sites.settle()
    await a.begin_history(lambda: a("PUT", "/k?legal-hold", b"<LegalHold><Status>OFF</Status></LegalHold>"))
    await a.resume()
    await sites.settle()
    assert (b.entries()[0].version.lock.is_held, await a.reasons()) == (True, {"k": HELD})


async def test_bytes_decide_where_etags_cannot(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True)
    await a.put("same", b"Monday", ENCRYPTED), await a.put("changed", b"Monday", ENCRYPTED)
    await sites.settle()
    await a.begin_history(lambda: a.put("same", b"2"), lambda: a.put("changed", b"2"))
    await b.put("changed", b"Friday", ENCRYPTED)
    await a.resume()
    await sites.settle()
    assert (await bodies(b, "same", "changed"), await a.reasons()) == ([b"2", b"Friday"], {"changed": HELD})


async def test_an_access_key_that_may_not_read_goes_by_the_listing(sites, autojump_clock):
    a, b = await sites.limited_pair()
    await a.put("same", b"1")
    await sites.settle()
    await a.begin_history(lambda: a.put("same", b"2"), lambda: a.put("changed", b"2"))
    await b.put("changed", b"Friday")
    b.instead = lambda request: HttpAnswer(403) if request.method == "HEAD" and "photos/" in request.url else None
    await a.resume()
    await sites.settle()
    assert (await bodies(b, "same", "changed"), await a.reasons()) == ([b"2", b"Friday"], {"changed": HELD})


async def test_the_permission_to_overwrite_ends_with_its_history(sites, autojump_clock):
    a, b = await sites.limited_pair()
    await a.begin_history()
    await a.retry(overwrite=True)
    await a.begin_history(lambda: a.put("k", b"Monday"))
    await b.put("k", b"Friday")
    await a.resume()
    await sites.settle()
    assert await bodies(b, "k") == [b"Friday"]


@pytest.mark.parametrize("then", ["delete again", "expire the version", "delete all versions"])
async def test_a_deletion_that_is_held_back_does_not_get_through_later(sites, autojump_clock, then):
    a, b = await sites.limited_pair(deletes=True)
    path = await a.put("k", b"Monday")
    await sites.settle()
    await a.begin_history()
    await b.put("k", b"Friday")
    await a.resume()
    marker = (await a("DELETE", "/k")).headers["x-amz-version-id"]
    await sites.settle()
    if then == "delete again":
        await a("DELETE", "/k")
    elif then == "expire the version":
        await expire(a, sites)
        assert [each.version.is_marker for each in a.entries()] == [True]
        await a.retry()
    else:
        await a("DELETE", path), await a("DELETE", f"/k?versionId={marker}")
    await sites.settle()
    assert (await bodies(b, "k"), await a.reasons()) == ([b"Friday"], {"k": HELD})
    await a.retry(overwrite=True)
    await sites.settle()
    assert (await bodies(b, "k"), a.problems()) == ([404], [])


async def test_what_was_written_after_the_resume_is_deleted_as_usual(sites, autojump_clock):
    a, b = await sites.limited_pair(deletes=True)
    await a.begin_history()
    await a.resume()
    path, _ = await a.put("purged"), await a.put("marked")
    await sites.settle()
    await a("DELETE", path), await a("DELETE", "/marked"), await a("DELETE", "/marked"), await a("DELETE", "/none")
    await a("DELETE", await a.put("short-lived"))
    await sites.settle()
    assert (b.entries(), a.problems()) == ((), [])


async def test_a_deletion_that_was_not_queued_yet_in_the_backup_spares_the_same_bytes(sites, autojump_clock):
    a, b = await sites.limited_pair(deletes=True)
    path = await a.put("k", b"uploaded again on Friday")
    await sites.settle()
    await a.begin_history(lambda: a("DELETE", path))
    await a.resume()
    await sites.settle()
    assert (await bodies(b, "k"), await a.reasons()) == ([b"uploaded again on Friday"], {"k": HELD})


@either_store
async def test_a_repair_replaces_a_newer_replica_only_with_consent(sites, autojump_clock, has_versions):
    a, b = await pair(sites, has_versions)
    await a.put("changed", b"Monday"), await a.put("lost"), await a.put("behind", b"1"), await a.put("behind", b"2")
    await sites.settle()
    await a.begin_history()
    await b.put("changed", b"Friday")
    for key in ("lost", "behind"):
        newest = next(each for each in b.entries() if each.key == key)
        await b("DELETE", f"/{key}?versionId={version_ids.of(newest.version)}")
    await a.resume()
    newer = "newer-version" if has_versions else "may-be-newer"
    assert await differences(a, repair=True) == {
        "changed": (newer, False),
        "lost": ("missing", True),
        "behind": ("etag" if has_versions else "missing", True),
    }
    await sites.settle()
    assert (await bodies(b, "changed", "lost", "behind"), a.problems()) == ([b"Friday", b"x", b"2"], [])
    await a.retry(overwrite=True)
    assert await differences(a, repair=True) == {"changed": (newer, True)}
    await sites.settle()
    assert (await bodies(b, "changed"), await differences(a)) == ([b"Monday"], {})


@pytest.mark.parametrize("is_null", [False, True])
async def test_newer_replicas_at_a_mys3d_are_named_and_only_a_write_ends_them(sites, autojump_clock, is_null):
    a, b = await sites.open("a"), await sites.open("b")
    if not is_null:
        await a("PUT", "?versioning", VERSIONED)
    for key in ("changed", "deleted", "tagged", "revived"):
        await a.put(key, b"Monday")
    await a.replicate_to(b)
    await a("DELETE", "/revived")
    await sites.settle()
    await a.begin_history()
    await b.put("changed", b"Friday 2"), await b("DELETE", "/deleted")
    await b.tag("/tagged", "Friday"), await b.put("revived", b"Friday")
    expected = {
        "changed": ("newer-version", False),
        "deleted": ("newer-marker", False),
        "tagged": ("may-be-newer", False),
        "revived": ("newer-version", False),
    }
    assert await differences(a) == expected
    await a.resume()
    await a.retry(overwrite=True)
    assert await differences(a, repair=True) == expected
    await a.put("changed", b"Friday 2"), await a("DELETE", "/deleted")
    await a.tag("/tagged", "Friday"), await a("DELETE", "/revived")
    await sites.settle()
    assert (await differences(a), await bodies(b, "changed", "deleted", "revived")) == ({}, [b"Friday 2", 404, 404])


async def test_repeating_add_mends_a_deleted_bucket_as_the_message_says(sites, autojump_clock):
    a, b = await sites.pair()
    await a.put("k")
    await sites.settle()
    await b("DELETE", f"/k?versionId={version_ids.of(b.entries()[0].version)}"), await b("DELETE", "")
    await a.put("new")
    await sites.settle()
    assert "repeat replicate add" in (await a.progress())["trouble"]
    await a.replicate_to(b)
    await sites.settle()
    assert (await bodies(b, "k", "new"), a.problems()) == ([b"x", b"x"], [])
