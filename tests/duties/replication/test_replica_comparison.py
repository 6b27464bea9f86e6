"""What counts as a difference between a version and its copy."""

import pytest

import tests.sites
from mys3d.admin.transfer.replication import route_to
from mys3d.duties.replication.replica_comparison import compare, compare_bytes
from tests.sites import ENCRYPTED

sites = tests.sites.sites


@pytest.mark.parametrize("is_foreign", [False, True])
async def test_each_property_is_compared(sites, autojump_clock, is_foreign):
    a, b = await sites.pair(is_foreign=is_foreign)
    usual = {"x-amz-meta-city": "Orléans", "cache-control": "no-cache", "x-amz-tagging": "a=b"}
    await a.put("k", b"abc", usual)
    await a.put("secret", b"abc", ENCRYPTED)
    await sites.settle(1)
    route = await route_to(a.ports, a.client.services.vault, "photos", "b")
    plain, secret = a.entries()
    assert [(await compare(route, each.key, each.version)).differences for each in (plain, secret)] == [{}, {}]
    for entry, body, headers, kind in (
        (plain, b"abcd", usual, "size"),
        (plain, b"abd", usual, "etag"),
        (plain, b"abc", usual | {"x-amz-meta-more": "1"}, "metadata"),
        (plain, b"abc", usual | {"cache-control": "private"}, "metadata"),
        (plain, b"abc", usual | {"x-amz-tagging": "a=c"}, "tags"),
        (secret, b"abc", {}, "encryption"),
    ):
        await b.put(entry.key, body, headers)
        assert list((await compare(route, entry.key, entry.version)).differences) == [kind]
    await b.put("secret", b"abd", ENCRYPTED)
    assert (await compare(route, "secret", secret.version)).differences == {}
    same, different = [await compare_bytes(route, "secret", secret.version, "", range(stop)) for stop in (2, 3)]
    assert (same, str(different)) == (None, "the bytes from 0 to 2 differ")
