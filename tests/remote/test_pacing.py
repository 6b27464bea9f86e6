"""Pauses between writes to one key, seen by a target that would order them by whole seconds."""

from itertools import pairwise

import pytest
import trio

import tests.sites
from mys3d.duties.replication.probing import PROBE_NAME
from mys3d.errors import Unavailable
from mys3d.ports import HttpAnswer
from mys3d.remote.pacing import Pacer, makes_version
from tests.harness.waiting import until
from tests.sites import LOCKING

sites = tests.sites.sites


def note_writes(site):
    """The times at which each path gets a version. Returns them."""
    times = {}

    def note(request):
        path, _, query = request.url.partition("?")
        if request.method in ("PUT", "DELETE") and not query:
            times.setdefault(path.partition("/photos/")[2], []).append(trio.current_time())

    site.afterwards = note
    return times


def shortest_pause(times):
    return min(later - earlier for each in times.values() for earlier, later in pairwise(each))


async def write_backlog(site):
    for key in "abcdef":
        await site.put(key, b"1")
        await site.put(key, b"2")
        await site("DELETE", f"/{key}")


@pytest.mark.parametrize("host", ["s3.us-west-004.backblazeb2.com", "id.r2.cloudflarestorage.com"])
async def test_versions_of_a_key_reach_a_known_store_a_second_apart_also_from_a_new_leader(sites, autojump_clock, host):
    a, b = await sites.open("a", LOCKING), await sites.open(host, LOCKING, is_foreign=True)
    times = note_writes(b)
    await a.replicate_to(b, name="b")
    await write_backlog(a)
    await until(lambda: "a" in times, 3600, pause=0.1)
    await trio.sleep(0.1)
    a.change_leader()
    await sites.settle(6)
    assert b.contents() == a.contents()
    assert any(name.startswith(PROBE_NAME) and len(each) == 3 for name, each in times.items())
    assert shortest_pause(times) >= 1
    assert times["f"][-1] - times["a"][-1] < 1  # the keys do not wait for each other


async def test_other_stores_get_no_pauses(sites, autojump_clock):
    a, b = await sites.pair(is_foreign=True)
    times = note_writes(b)
    await write_backlog(a)
    await sites.settle()
    assert b.contents() == a.contents()
    assert times["f"][-1] - times["a"][0] < 1


async def test_a_store_that_keeps_the_order_only_with_pauses_gets_them_under_any_name(sites, autojump_clock):
    a, b = await sites.open("a", LOCKING), await sites.open("b", LOCKING, is_foreign=True)
    times = note_writes(b)

    def show_an_older_version(request, answer):
        made = times.get(request.url.partition("prefix=")[2].partition("&")[0], [])
        is_tie = len(made) > 1 and made[-1] - made[-2] < 1
        return HttpAnswer(200, {}, answer.body.replace(b"<Size>3<", b"<Size>2<")) if is_tie else answer

    b.alters = show_an_older_version
    assert (await a.replicate_to(b))["capabilities"]["features"]["versions"] == "yes"
    times.clear()
    await write_backlog(a)
    await sites.settle(6)
    assert b.contents() == a.contents()
    assert shortest_pause(times) >= 1


async def test_a_failed_write_counts_because_it_may_have_arrived(autojump_clock):
    pacer = Pacer()
    with pytest.raises(Unavailable):
        async with pacer.writing("a"):
            raise Unavailable("no answer")
    failed_at = trio.current_time()
    async with pacer.writing("b"):
        assert trio.current_time() == failed_at
    async with pacer.writing("a"):
        assert trio.current_time() >= failed_at + 1


def test_parts_tags_and_deletions_of_one_version_do_not_wait():
    assert all(makes_version("POST", {name: ""}) for name in ("uploads", "uploadId"))
    others = [("PUT", {"uploadId": "u", "partNumber": "1"}), ("PUT", {"tagging": ""}), ("DELETE", {"versionId": "v"})]
    assert not any(makes_version(*each) for each in [*others, ("GET", {})])
