"""Objects; for conditions, counts and refusals see transcripts/objects.txt."""

import msgspec
import pytest

from mys3d import limits
from mys3d.errors import Reason
from mys3d.model.buckets import BucketConfiguration, Versioning
from mys3d.model.names import NULL_VERSION, BucketName, Instant, ObjectKey, VersionId
from mys3d.model.objects import Checksum, Content
from mys3d.registry import codec, commands, invariants, queries, versions
from mys3d.registry.commands import (
    BumpGcEpoch,
    ChangeBucketTags,
    CopyObject,
    DeleteBucket,
    Precondition,
    Proposal,
    RenameObject,
    SetVersioning,
    TagBucket,
    TagVersion,
)
from mys3d.registry.outcomes import VersionPut


def test_a_put_returns_the_version_it_created(machine, make):
    bucket = machine.bucket()
    outcome = machine.done(make.put(bucket, "k", "one"))
    version = queries.live(machine.rows, bucket, "k")
    assert outcome.detail == VersionPut(version.id, version.modified_at, is_null=True)
    assert version.id == outcome.index


def test_a_put_stores_all_fields_of_the_request(machine, make):
    bucket = machine.bucket()
    command = make.put(bucket, "k", "one", "two", etag="0123-2")
    machine.done(command)
    version = queries.live(machine.rows, bucket, "k")
    assert (version.body, version.content, version.etag, version.size) == (command.body, command.content, "0123-2", 6)


def test_a_put_in_flight_does_not_reach_a_recreated_bucket(machine, make):
    old = machine.bucket("photos")
    machine.done(DeleteBucket(old, BucketName("photos")))
    new = machine.bucket("photos")
    assert make.reason(machine.do(make.put(old, "k", "one"))) == Reason.NO_SUCH_BUCKET
    assert queries.live(machine.rows, new, "k") is None


def test_a_key_named_twice_in_one_delete_is_removed_once(machine, make):
    bucket = machine.bucket()
    machine.done(make.put(bucket, "k", "one"))
    removed = machine.done(make.delete_many(bucket, ["k", "k"])).detail.removed
    assert [entry.existed for entry in removed] == [True, False]


EVER = Instant(2**62)


@pytest.fixture
def source(machine, make):
    """A bucket with an object `a`, and its version."""
    bucket = machine.bucket()
    return bucket, machine.done(make.put(bucket, "a", "one", "two")).detail.version


@pytest.mark.parametrize("content", ["", "text/css"])
def test_a_copy_is_a_version_of_its_own_with_the_bytes_of_its_source(machine, make, source, content):
    bucket, version = source
    made = machine.done(make.copy(bucket, "b", "a", version, content=content)).detail
    before, copied = queries.live(machine.rows, bucket, "a"), queries.live(machine.rows, bucket, "b")
    assert (copied.id, copied.modified_at) == (made.version, made.modified_at)
    assert copied.id > before.id and copied.modified_at > before.modified_at
    assert (copied.body, copied.etag, copied.size, copied.checksums) == (
        before.body,
        before.etag,
        before.size,
        before.checksums,
    )
    assert copied.content == (Content(content) if content else before.content)


def test_a_copy_goes_to_another_bucket(machine, make, source):
    bucket, version = source
    other = machine.bucket("other")
    machine.done(CopyObject(other, ObjectKey("x"), bucket, ObjectKey("a"), VersionId(version), None))
    assert queries.live(machine.rows, other, "x").size == 6
    assert invariants.violations(machine.rows) == []


def test_a_source_that_was_overwritten_or_removed_meanwhile_is_not_copied(machine, make, source):
    bucket, version = source
    machine.done(make.put(bucket, "a", "one", "two"))
    assert make.reason(machine.do(make.copy(bucket, "b", "a", version))) == Reason.SOURCE_CHANGED
    machine.done(make.delete(bucket, "a"))
    assert make.reason(machine.do(make.copy(bucket, "b", "a", version))) == Reason.SOURCE_CHANGED
    assert queries.live(machine.rows, bucket, "b") is None


def test_a_copy_needs_no_current_epoch_because_its_blobs_stay_referenced(machine, make, source):
    bucket, version = source
    for epoch in (2, 3, 4, 5):
        machine.done(BumpGcEpoch(epoch))
    machine.done(make.copy(bucket, "b", "a", version))
    machine.done(make.delete(bucket, "a"))
    assert queries.references_count(machine.rows, make.blob("one").digest) == 1


def test_of_two_copies_under_if_none_match_one_wins(machine, make, source):
    bucket, version = source
    condition = Precondition(if_none_match="*")
    machine.done(make.copy(bucket, "b", "a", version, condition))
    again = machine.do(make.copy(bucket, "b", "a", version, condition))
    assert make.reason(again) == Reason.PRECONDITION_FAILED


def test_a_copied_body_lives_until_its_last_owner_is_gone(machine, make):
    bucket = machine.bucket()
    body = machine.staged(["a", "b"], ["c"])
    version = machine.done(make.put_staged(bucket, "k", body, 3)).detail.version
    machine.done(make.copy(bucket, "k2", "k", version))
    machine.done(make.delete(bucket, "k"))
    assert queries.bodies_dead(machine.rows, EVER) == []
    machine.done(make.delete(bucket, "k2"))
    assert [found for found, _ in queries.bodies_dead(machine.rows, EVER)] == [body.body]
    assert invariants.violations(machine.rows) == []


def test_removing_many_copies_of_one_full_list_stays_countable(machine, make):
    bucket = machine.bucket()
    texts = [f"{number}" for number in range(limits.inline_blobs_max)]
    version = machine.done(make.put(bucket, "k", *texts)).detail.version
    names = [f"c{number}" for number in range(limits.delete_command_keys_max)]
    for name in names:
        machine.done(make.copy(bucket, name, "k", version))
    machine.done(make.delete_many(bucket, names))
    assert invariants.violations(machine.rows) == []
    machine.done(make.delete(bucket, "k"))
    assert invariants.violations(machine.rows) == []
    assert queries.live(machine.rows, bucket, "k") is None


def test_the_bytes_of_a_copy_command_are_fixed():
    command = CopyObject(1, ObjectKey("b"), 2, ObjectKey("a"), VersionId(3), None)
    payload = commands.encode_proposal(Proposal(1, b"o" * 16, 9, 1, command)).hex()
    assert payload == f"9501c410{'6f' * 16}09019da26370 01a162 02a161 03c0 97a0a0c0c0c0c0c2 c0c3c0c000".replace(" ", "")
    released = f"9501c410{'6f' * 16}09019ca26370 01a162 02a161 03c0 94a0a0c0c0 c0c3c0c0"  # by 0.2
    assert commands.decode_proposal(bytes.fromhex(released)).command == command
    first = f"9501c410{'6f' * 16}090198a26370 01a162 02a161 03c0 92a0a0"  # before copies had checksums of their own
    assert commands.decode_proposal(bytes.fromhex(first)).command == command


def test_a_copy_may_have_checksums_of_its_own(machine, make, source):
    bucket, version = source
    chosen = (Checksum("CRC32", b"abcd"),)
    machine.done(CopyObject(bucket, ObjectKey("b"), bucket, ObjectKey("a"), VersionId(version), None, checksums=chosen))
    assert queries.live(machine.rows, bucket, "b").checksums == chosen


def rename(bucket, key, source, version, replaced=None):
    return RenameObject(bucket, ObjectKey(key), ObjectKey(source), VersionId(version), replaced)


def test_a_renamed_object_is_the_same_under_another_key(machine, make, source):
    bucket, version = source
    before = queries.live(machine.rows, bucket, "a")
    made = machine.done(rename(bucket, "b", "a", version)).detail
    after = queries.live(machine.rows, bucket, "b")
    assert queries.live(machine.rows, bucket, "a") is None
    assert msgspec.structs.replace(after, id=before.id) == before, "its date and all else it had"
    assert (made.version, made.modified_at) == (after.id, before.modified_at)
    assert queries.references_count(machine.rows, make.blob("one").digest) == 1
    assert invariants.violations(machine.rows) == []


def test_a_rename_replaces_only_the_expected_target(machine, make, source):
    bucket, version = source
    there = machine.done(make.put(bucket, "b", "three")).detail.version
    for replaced in (None, VersionId(there + 99)):
        assert make.reason(machine.do(rename(bucket, "b", "a", version, replaced))) == Reason.SOURCE_CHANGED
    machine.done(rename(bucket, "b", "a", version, there))
    assert queries.live(machine.rows, bucket, "b").size == 6
    assert queries.references_count(machine.rows, make.blob("three").digest) == 0
    assert invariants.violations(machine.rows) == []


def test_only_a_visible_object_is_renamed(machine, make, source):
    bucket, version = source
    assert make.reason(machine.do(rename(99, "b", "a", version))) == Reason.NO_SUCH_BUCKET
    assert make.reason(machine.do(rename(bucket, "b", "c", version))) == Reason.SOURCE_CHANGED
    assert make.reason(machine.do(rename(bucket, "b", "a", version + 1))) == Reason.SOURCE_CHANGED
    assert make.reason(machine.do(rename(bucket, "a", "a", version, version))) == Reason.SOURCE_CHANGED
    assert queries.live(machine.rows, bucket, "a").id == version


def test_of_two_renames_of_one_object_one_wins(machine, make, source):
    bucket, version = source
    machine.done(rename(bucket, "b", "a", version))
    assert make.reason(machine.do(rename(bucket, "c", "a", version))) == Reason.SOURCE_CHANGED
    assert queries.live(machine.rows, bucket, "c") is None


def test_a_renamed_staged_body_keeps_one_owner(machine, make):
    bucket = machine.bucket()
    body = machine.staged(["a", "b"], ["c"])
    version = machine.done(make.put_staged(bucket, "k", body, 3)).detail.version
    machine.done(rename(bucket, "k2", "k", version))
    assert queries.bodies_dead(machine.rows, EVER) == []
    machine.done(make.delete(bucket, "k2"))
    assert [found for found, _ in queries.bodies_dead(machine.rows, EVER)] == [body.body]
    assert invariants.violations(machine.rows) == []


@pytest.mark.parametrize("versioning", [Versioning.ENABLED, Versioning.SUSPENDED])
def test_a_rename_in_a_versioned_bucket_leaves_a_marker(machine, make, source, versioning):
    bucket, version = source
    there = machine.done(make.put(bucket, "b", "three")).detail.version
    machine.done(SetVersioning(bucket, versioning))
    machine.done(rename(bucket, "b", "a", version, there))
    assert queries.live(machine.rows, bucket, "a") is None
    assert queries.newest(machine.rows, bucket, "a").is_marker
    assert queries.live(machine.rows, bucket, "b").size == 6
    is_kept = versioning is Versioning.ENABLED
    assert (versions.made_at(machine.rows, bucket, "b", there) is not None) is is_kept
    assert (versions.made_at(machine.rows, bucket, "a", version) is not None) is is_kept
    assert invariants.violations(machine.rows) == []


def test_the_bytes_of_a_rename_command_are_fixed():
    payload = commands.encode_proposal(Proposal(1, b"o" * 16, 9, 1, rename(1, "b", "a", 3))).hex()
    assert payload == f"9501c410{'6f' * 16}0901 96a26d76 01a162a16103c0".replace(" ", "")


TAGS = (("a", "1"), ("b", "2"))


def tag(bucket, key, tags=TAGS, version=None):
    return TagVersion(bucket, ObjectKey(key), version, tags)


def test_tagging_changes_nothing_else_of_a_version(machine, make):
    bucket = machine.bucket()
    machine.done(make.put(bucket, "k", "one", "two"))
    before = queries.live(machine.rows, bucket, "k")
    detail = machine.done(tag(bucket, "k")).detail
    after = queries.live(machine.rows, bucket, "k")
    assert after.content.tags == TAGS
    assert msgspec.structs.replace(after, content=before.content) == before
    assert (detail.version, detail.modified_at, detail.is_null) == (before.id, before.modified_at, True)
    assert queries.references_count(machine.rows, make.blob("one").digest) == 1
    assert invariants.violations(machine.rows) == []


def test_tags_are_replaced_as_a_whole(machine, make):
    bucket = machine.bucket()
    machine.done(make.put(bucket, "k", "one"))
    machine.done(tag(bucket, "k"))
    machine.done(tag(bucket, "k", (("c", "3"),), NULL_VERSION))
    assert queries.live(machine.rows, bucket, "k").content.tags == (("c", "3"),)
    machine.done(tag(bucket, "k", ()))
    assert queries.live(machine.rows, bucket, "k").content.tags == ()


def test_a_missing_version_is_not_tagged(machine, make):
    bucket = machine.bucket()
    assert make.reason(machine.do(tag(99, "k"))) == Reason.NO_SUCH_BUCKET
    assert make.reason(machine.do(tag(bucket, "k"))) == Reason.NO_SUCH_KEY
    machine.done(make.put(bucket, "k", "one"))
    assert make.reason(machine.do(tag(bucket, "k", version=VersionId(99)))) == Reason.NO_SUCH_VERSION
    assert make.reason(machine.do(TagBucket(99, TAGS))) == Reason.NO_SUCH_BUCKET


def test_an_older_version_has_its_own_tags(machine, make):
    bucket = machine.bucket()
    null = machine.done(make.put(bucket, "k", "one")).detail.version
    machine.done(SetVersioning(bucket, Versioning.ENABLED))
    first = machine.done(make.put(bucket, "k", "two")).detail.version
    newest = machine.done(make.put(bucket, "k", "three")).detail.version
    machine.done(tag(bucket, "k", TAGS, first))
    machine.done(tag(bucket, "k", (("n", ""),), NULL_VERSION))
    found = [versions.made_at(machine.rows, bucket, "k", index) for index in (null, first, newest)]
    assert [version.content.tags for version in found] == [(("n", ""),), TAGS, ()]
    assert invariants.violations(machine.rows) == []


def test_a_delete_marker_has_no_tags(machine, make):
    bucket = machine.bucket()
    machine.done(SetVersioning(bucket, Versioning.ENABLED))
    machine.done(make.put(bucket, "k", "one"))
    marker = machine.done(make.delete(bucket, "k")).detail.marker
    assert make.reason(machine.do(tag(bucket, "k", version=marker))) == Reason.NO_SUCH_VERSION
    assert make.reason(machine.do(tag(bucket, "k"))) == Reason.NO_SUCH_KEY


def test_a_copy_has_the_tags_its_source_has_when_it_is_made(machine, make):
    bucket = machine.bucket()
    version = machine.done(make.put(bucket, "a", "one")).detail.version
    machine.done(tag(bucket, "a"))
    machine.done(make.copy(bucket, "b", "a", version))
    assert queries.live(machine.rows, bucket, "b").content.tags == TAGS


def test_tagging_changes_nothing_else_of_a_bucket(machine):
    machine.bucket()
    before = queries.bucket(machine.rows, "photos")
    machine.done(TagBucket(before.id, TAGS))
    after = queries.bucket(machine.rows, "photos")
    assert after.configuration == BucketConfiguration(tags=TAGS)
    assert msgspec.structs.replace(after, configuration=before.configuration) == before
    assert invariants.violations(machine.rows) == []


def test_some_tags_of_a_bucket_are_changed_and_the_others_kept(machine, make):
    bucket = machine.bucket()
    machine.done(TagBucket(bucket, (("b", "1"), ("c", "1"), ("d", "1"))))
    machine.done(ChangeBucketTags(bucket, (("c", "2"), ("a", "2")), ("d", "missing")))
    many = tuple((f"{number:03}", "v") for number in range(limits.bucket_tags_max))
    assert make.reason(machine.do(ChangeBucketTags(bucket, many))) == Reason.TOO_MANY
    assert make.reason(machine.do(ChangeBucketTags(bucket, (), ("k",) * 51))) == Reason.INVALID_COMMAND
    assert make.reason(machine.do(ChangeBucketTags(99, TAGS))) == Reason.NO_SUCH_BUCKET
    assert queries.bucket(machine.rows, "photos").configuration.tags == (("a", "2"), ("b", "1"), ("c", "2"))


@pytest.mark.parametrize("count", [limits.object_tags_max + 1, limits.bucket_tags_max + 1])
def test_more_tags_than_s3_allows_are_refused(machine, make, count):
    bucket = machine.bucket()
    machine.done(make.put(bucket, "k", "one"))
    many = tuple((f"{number:03}", "v") for number in range(count))
    assert make.reason(machine.do(tag(bucket, "k", many))) == Reason.INVALID_COMMAND
    is_too_many = count > limits.bucket_tags_max
    assert (make.reason(machine.do(TagBucket(bucket, many))) == Reason.INVALID_COMMAND) is is_too_many


def test_rows_from_before_tags_are_read():
    assert codec.decoder(Content).decode(bytes.fromhex("94a474657874909 0a8535441 4e44415244".replace(" ", "")))
    old = codec.encode(["text/plain", [], [["m", "1"]], "STANDARD"])
    assert codec.decoder(Content).decode(old) == Content("text/plain", (), (("m", "1"),))
    old = codec.encode(["eu-west-1", "", "", "", ""])
    assert codec.decoder(BucketConfiguration).decode(old) == BucketConfiguration("eu-west-1")


def test_the_bytes_of_the_commands_are_fixed():
    assert payload(TagBucket(1, TAGS)) == "93a47461676201 92 92a161a131 92a162a132".replace(" ", "")
    assert payload(TagVersion(1, ObjectKey("k"), None, ())) == "95a47461677601a16bc090"


def payload(command):
    return (
        commands.encode_proposal(Proposal(1, b"o" * 16, 9, 1, command)).hex().removeprefix(f"9501c410{'6f' * 16}0901")
    )
