"""Tags and locks never vanish because the source's key may not read them."""

import pytest

import tests.importer.stores
import tests.sites
from mys3d.importer.source import Unreadable
from mys3d.model.locks import Mode
from tests.importer.stores import newest, source_of, when, without
from tests.sites import refusal

sites, store = tests.sites.sites, tests.importer.stores.store

MODE, HOLD = "x-amz-object-lock-mode", "x-amz-object-lock-legal-hold"
LOCKED = {MODE: "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00Z", HOLD: "ON"}


async def test_locks_that_the_headers_omit_are_requested_or_make_the_version_unreadable(store, autojump_clock):
    await store.put("a", b"x", LOCKED)
    await store.put("free")
    source = await source_of(store)
    version = await newest(source, "a")
    lock = (await source.details("photos", version)).lock
    assert (lock.mode, lock.is_held) == (Mode.GOVERNANCE, True)
    assert (await source.details("photos", await newest(source, "free"))).lock is None
    store.alters = without(*LOCKED)
    assert (await source.details("photos", version)).lock == lock
    for word, permission in (("retention", "s3:GetObjectRetention"), ("legal-hold", "s3:GetObjectLegalHold")):
        store.instead = when(word, refusal(403, "AccessDenied"))
        with pytest.raises(Unreadable, match=permission):
            await source.open("photos", version)


@pytest.mark.parametrize("server", ["AmazonS3", "other"])
async def test_a_missing_count_of_tags_proves_nothing_without_the_permission(store, autojump_clock, server):
    await store.put("a", b"x", {"x-amz-tagging": "t=1"})
    source = await source_of(store, server)
    version = await newest(source, "a")
    store.alters = without("x-amz-tagging-count")
    if server == "other":
        assert (await source.details("photos", version)).content.tags == (("t", "1"),)
    store.instead = when("tagging", refusal(403, "AccessDenied"))
    with pytest.raises(Unreadable, match="s3:GetObjectTagging"):
        await source.open("photos", version)
