"""What a pass does with one key, and what the comparison then says of it."""

import random

import pytest
from msgspec.structs import replace

import tests.importing
from mys3d import limits
from mys3d.config.cluster_settings import DropLeadingSlash
from mys3d.importer.source import Changed, Details, History
from mys3d.model.locks import Lock, Mode
from mys3d.model.objects import Content
from mys3d.model.usage import Quota
from mys3d.registry.commands import ChangeSettings, LimitBucket, SetLeadingSlash
from tests.importing import LOCKING, TAGS

move = tests.importing.move
FAR = 4_000_000_000_000


async def test_versions_and_markers_arrive_in_order_with_dates_tags_and_locks(move):
    old = move.old
    old.documents = LOCKING
    old.put("a", b"before versioning", is_null=True)
    old.put("a", b"1", tags=(("k", "v"),), lock=Lock(Mode.COMPLIANCE, FAR))
    old.put("a")
    old.put("a", b"", lock=Lock(is_held=True))
    old.put("gone", b"2")
    old.put("gone")
    assert await move.run() == {}
    assert await move.state() == old.state()
    assert move.job.plan == move.job.copied


async def test_a_header_that_the_listing_omits_is_kept_and_is_not_a_difference(move, monkeypatch):
    stored, history = move.old.put("a", b"1"), move.old.history
    listed, stored.details = stored.details, Details(Content("text/plain", (("expires", "never"),)))

    async def without_expires(bucket, key):
        return History(key, [replace(each, details=listed) for each in (await history(bucket, key)).versions])

    monkeypatch.setattr(move.old, "history", without_expires)
    assert await move.run() == {}
    assert move.job.copied.updated_versions == 0


async def test_a_legal_hold_that_was_turned_off_differs_from_one_that_was_never_set(move):
    move.old.documents = LOCKING
    stored = move.old.put("a", b"1")
    await move.run()
    stored.details = replace(stored.details, lock=Lock(is_held=False))
    assert (await move.run(), move.job.copied.updated_versions) == ({}, 1)


async def test_a_later_run_copies_only_what_changed_and_its_plan_counts_that(move):
    old = move.old
    first, tagged = old.put("a", b"1"), old.put("b", b"2")
    old.put("c", b"3", is_null=True)
    await move.run()
    old.remove(first)
    tagged.details = Details(Content("text/plain", tags=(("k", "v"),)))
    old.put("c", b"33", is_null=True)
    old.reads.clear()
    assert await move.run() == {}
    assert (await move.state(), old.reads) == (old.state(), ["c"])
    plan, copied = move.job.plan, move.job.copied
    assert (plan.copied_versions, plan.deleted_versions, copied.updated_versions) == (1, 1, 1)


@pytest.mark.slow
@pytest.mark.parametrize("is_versioned", [False, True])
@pytest.mark.parametrize("at_source", ["overwritten", "deleted"])
@pytest.mark.parametrize("change", [("PUT", "/a", b"mine"), ("DELETE", "/a")])
async def test_a_key_that_a_client_wrote_or_deleted_stays_as_it_is(move, is_versioned, at_source, change):
    old = move.old
    old.documents = old.documents if is_versioned else {}
    first = old.put("a", b"1", is_null=not is_versioned)
    await move.run()
    await move.s3(*change)
    before = move.versions("a")
    old.put("a", b"2", is_null=not is_versioned) if at_source == "overwritten" else old.remove(first)
    differences = await move.run()
    assert move.versions("a") == before
    assert list(differences) == (["a"] if before or old.state() else [])


@pytest.mark.parametrize("was_imported", [False, True])
async def test_an_object_that_was_left_out_arrives_after_a_deletion_only_if_its_key_was_never_imported(
    move, was_imported
):
    move.old.documents = {}
    if was_imported:
        move.old.put("a", b"first", is_null=True)
    await move.run()
    await move.s3("PUT", "/a", b"mine")
    move.old.put("a", b"theirs", is_null=True)
    assert list(await move.run()) == ["a"] and (await move.s3("GET", "/a")).body == b"mine"
    await move.s3("DELETE", "/a")
    differences = await move.run()
    if was_imported:
        assert list(differences) == ["a"] and not move.versions("a")
    else:
        assert not differences and (await move.s3("GET", "/a")).body == b"theirs"


async def test_tags_of_a_client_protect_their_version_and_its_own_objects_are_differences(move):
    move.old.documents = {}
    move.old.put("a", b"1", is_null=True)
    await move.run()
    await move.s3("PUT", "/a?tagging", TAGS)
    await move.s3("PUT", "/mine", b"x")
    move.old.put("a", b"2", is_null=True)
    assert await move.run() == {
        "a": "The version that it replaces was changed in this cluster.",
        "mine": "It exists only in this cluster.",
    }
    assert (await move.s3("GET", "/a")).body == b"1"


@pytest.mark.slow
async def test_an_older_version_never_becomes_current_in_place_of_an_unreadable_one(move):
    move.old.put("a", b"1")
    newest = move.old.put("a", b"2")
    newest.unreadable = "It is damaged."
    for _ in range(2):
        assert await move.run() == {"a": "The version v2 is not imported. It is damaged."}
        assert [each.is_marker for each in move.versions("a")] == [False, True]
    newest.unreadable = ""
    assert await move.run() == {}
    assert await move.state() == move.old.state()


@pytest.mark.slow
@pytest.mark.parametrize("lock", [None, Lock(Mode.COMPLIANCE, FAR)])
async def test_a_version_that_becomes_readable_is_put_in_its_place_unless_locks_forbid_it(move, lock):
    move.old.documents = LOCKING
    move.old.put("a", b"1")
    late = move.old.put("a", b"2")
    move.old.put("a", b"3", lock=lock)
    late.unreadable = "It is damaged."
    assert list(await move.run()) == ["a"]
    late.unreadable = ""
    if lock is None:
        assert (await move.run(), await move.state()) == ({}, move.old.state())
    else:
        assert (list(await move.run()), len(move.versions("a"))) == (["a"], 2)


@pytest.mark.slow
async def test_versions_that_are_listed_and_not_served_do_not_hold_up_newer_ones(move):
    expired = [move.old.put("a", b"old") for _ in range(8)]
    move.old.put("a", b"new")

    async def not_found(stored):
        if stored in expired:
            raise Changed

    move.old.before_read = not_found
    assert "lists it but does not serve it" in (await move.run())["a"]
    assert (await move.s3("GET", "/a")).body == b"new"


@pytest.mark.slow
async def test_only_a_compliance_retention_outlasts_the_deletion_at_the_source(move):
    move.old.documents = LOCKING
    locks = {"c": Lock(Mode.COMPLIANCE, FAR), "g": Lock(Mode.GOVERNANCE, FAR), "h": Lock(is_held=True)}
    for key, lock in locks.items():
        move.old.put(key, b"1", lock=lock)
    await move.run()
    move.old.keys.clear()
    assert await move.run(keeps_deleted=True) == {}
    assert list(await move.state()) == list(locks)
    assert list(await move.run()) == list(await move.state()) == ["c"]


@pytest.mark.slow
async def test_nothing_is_deleted_when_the_source_was_emptied_or_lost_the_bucket(move, monkeypatch):
    monkeypatch.setattr(limits, "import_emptied_versions_min", 2)
    for key in "ab":
        move.old.put(key, b"1")
    await move.run()
    move.old.keys.clear()
    assert list(await move.run()) == ["a", "b"]
    move.old.names = []
    assert "gone at the source" in (await move.run())[""]
    assert list(await move.state()) == ["a", "b"]


@pytest.mark.slow
async def test_a_quota_and_a_key_that_is_too_long_are_differences_with_their_reasons(move):
    await move.run()
    await move.ports.registry.propose(LimitBucket(move.bucket.id, Quota(bytes_max=1)))
    move.old.put("a", b"too much")
    move.old.put("k" * 2000, b"")
    differences = await move.run()
    assert "quota" in differences["a"]
    assert "at most 1024 bytes" in differences["k" * 1024]


async def test_a_key_that_its_bucket_would_hide_is_left_out_until_the_bucket_keeps_slashes(move):
    await move.ports.registry.propose(ChangeSettings(drop_leading_slash=DropLeadingSlash.ON))
    move.old.put("/a", b"with a slash")
    move.old.put("a", b"without")
    differences = await move.run()
    assert list(differences) == ["/a"]
    assert f"mys3d bucket drop-leading-slash {move.bucket.name} off" in differences["/a"]
    await move.ports.registry.propose(SetLeadingSlash(move.bucket.id, drops=False))
    assert await move.run() == {}
    assert await move.state() == move.old.state()


@pytest.mark.slow
async def test_a_version_from_the_future_is_dated_now_and_is_not_a_difference(move):
    stored = move.old.put("a", b"1")
    stored.version = replace(stored.version, modified_at=FAR)
    assert await move.run() == {}
    assert move.versions("a")[0].modified_at < FAR


def change_at_random(old, chance):
    key = chance.choice("abcd")
    versions = old.keys.get(key, [])
    kind = chance.randrange(6)
    if kind < 3 or not versions:
        parts = [chance.randbytes(chance.randrange(20)) for _ in range(chance.choice((0, 1, 1, 2)))]
        old.put(key, *parts, is_null=chance.random() < 0.3)
    elif kind < 5:
        old.remove(chance.choice(versions))
    else:
        chance.choice(versions).details = Details(Content("text/plain", tags=(("n", str(chance.random())),)))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(30))
async def test_random_histories_end_equal_although_the_source_changes_during_the_passes(move, seed):
    chance, old = random.Random(seed), move.old
    old.lists_details, old.order = chance.random() < 0.5, chance.choice((None, lambda key: -ord(key)))

    async def meddle(_):
        if chance.random() < 0.3:
            change_at_random(old, chance)

    for _ in range(4):
        for _ in range(chance.randrange(12)):
            change_at_random(old, chance)
        old.before_read = meddle
        await move.run()
        old.before_read = None
        assert await move.run() == {}
        assert await move.state() == old.state()


async def test_a_copy_stays_while_its_version_cannot_be_copied_again(move):
    first, second, _ = (move.old.put("a", data) for data in (b"1", b"2", b"3"))
    first.unreadable = "It is damaged."
    await move.run()
    first.unreadable, second.unreadable = "", "It is damaged."
    assert list(await move.run()) == ["a"]
    assert [each[3] for each in (await move.state())["a"]] == [b"2", b"1", b"3"]
    second.unreadable = ""
    assert (await move.run(), await move.state()) == ({}, move.old.state())


async def test_a_volume_that_hides_the_etags_of_encrypted_versions_leaves_their_copies_alone(move):
    stored = [move.old.put("current", b"1"), move.old.put("older", b"2")]
    move.old.put("older")
    await move.run()
    before = await move.state()
    for each in stored:
        each.version = replace(each.version, etag="", obstacle="MinIO encrypted it.")
    differences = await move.run()
    assert await move.state() == before
    assert differences["current"] == "The version v1 cannot be compared. MinIO encrypted it."


async def test_keep_deleted_keeps_objects_and_does_not_hide_one_that_the_source_serves_again(move):
    move.old.put("undeleted", b"1")
    move.old.put("suspended", b"2", is_null=True)
    gone = [move.old.put("undeleted"), move.old.put("expired", b"3"), move.old.put("expired")]
    await move.run()
    for each in gone:
        move.old.remove(each)
    move.old.put("suspended", is_null=True)
    assert await move.run(keeps_deleted=True) == {}
    assert [(await move.s3("GET", f"/{key}")).body for key in ("undeleted", "suspended")] == [b"1", b"2"]
    assert [each.is_marker for each in move.versions("expired")] == [False, True]


async def test_sizes_that_no_counter_can_hold_end_neither_the_node_nor_the_import(move):
    for key in "abc":
        stored = move.old.put(key, b"1")
        stored.version = replace(stored.version, size=2**63 - 1)
    assert list(await move.run()) == ["a", "b", "c"]


@pytest.mark.parametrize("lists_details", [False, True])
async def test_a_version_arrives_without_metadata_that_cannot_be_stored_and_that_is_a_difference(move, lists_details):
    move.old.lists_details = lists_details
    move.old.put("a", b"1", dropped=("x-minio-meta-own",))
    assert (await move.plan()).plan.left_out_keys == 0
    assert list(move.findings("note")) == ["a"] * lists_details
    assert "without this metadata: x-minio-meta-own." in (await move.run())["a"]
    assert await move.state() == move.old.state()
