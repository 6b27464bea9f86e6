"""Listing by prefixes, in memory. The real SeaweedFS: tests/outside/test_import_source.py."""

import tests.importer.stores
import tests.sites
from mys3d import limits
from tests.importer.stores import listed, source_of

sites, store = tests.sites.sites, tests.importer.stores.store


async def test_a_prefix_with_more_than_a_page_is_split_and_a_crowded_key_is_named(store, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "source_page_rows", 2)
    for key in ("a", "a0", "a0", "a1", "b"):
        await store.put(key)
    source = await source_of(store, "SeaweedFS 30GB 4.18")
    histories = await listed(source)
    assert [(each.key, len(each.versions), bool(each.obstacle)) for each in histories] == [
        ("a", 0, True),
        ("a0", 2, False),
        ("a1", 1, False),
        ("b", 1, False),
    ]
    assert [await source.history("photos", each.key) for each in histories] == histories
    assert await listed(source, after="a0") == histories[2:]
