"""The setting of a bucket, and the rows of compressed versions and parts."""

import msgspec
import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason
from mys3d.model.body import InlineBlobs
from mys3d.model.objects import Sealing
from mys3d.model.uploads import Part, table_of
from mys3d.registry import counters, keys, queries
from mys3d.registry.codec import encode
from mys3d.registry.commands import CompleteUpload, DeleteBucket, SetCompression, SetTrash
from mys3d.registry.levels import LEVEL, level_of, obstacle
from tests.registry.test_levels import with_levels


def test_compression_is_off_until_it_is_turned_on(machine):
    bucket = machine.bucket()
    before = queries.bucket(machine.rows, "photos")
    machine.done(SetCompression(bucket, True))
    assert (before.compresses, queries.bucket(machine.rows, "photos").compresses) == (False, True)
    machine.done(SetCompression(bucket, False))
    assert queries.bucket(machine.rows, "photos") == before
    assert machine.do(SetCompression(99, True)).reason is Reason.NO_SUCH_BUCKET


def test_it_waits_until_no_member_has_release_0_2(machine, make):
    with_levels(machine, n2=2, n1=LEVEL)
    assert obstacle(machine.rows, SetCompression(2, True)).startswith("upgrade n2 first")
    for command in (make.put(2, "k", "x"), make.part(2, "k", 5, 1, "x")):
        assert level_of(command) < level_of(replace(command, original_length=9)) == 3
    assert level_of(replace(make.complete(2, "k", 5, 1, [(1, 9)]), length=9, has_lengths=True)) == 3


def test_rows_have_the_fields_of_release_0_2_while_nothing_is_compressed(machine, make):
    bucket = machine.bucket()
    machine.done(SetTrash(bucket, 1))
    body = machine.upload(bucket)
    machine.done(make.part(bucket, "k", body, 1, "x"))
    machine.done(make.complete(bucket, "k", body, 1, [(1, 1)]))
    version = queries.live(machine.rows, bucket, "k").id
    machine.done(make.delete(bucket, "k"))
    machine.done(DeleteBucket(bucket, "photos"))

    def fields(key: bytes) -> list:
        return msgspec.msgpack.decode(machine.rows.get(key))

    assert (len(fields(keys.part(body, 1))), len(fields(keys.part_table(body)))) == (6, 2)
    holders = keys.trashed(bucket, "k", version), keys.deleted_bucket(bucket), keys.counters(bucket)
    assert [len(fields(key)[1]) for key in holders] == [14, 13, 9]


@pytest.mark.parametrize("length", [0, -1, limits.put_bytes_max + 1])
def test_an_impossible_original_length_is_refused(machine, make, length):
    bucket = machine.bucket()
    for command in (make.put(bucket, "k", "x"), make.part(bucket, "k", machine.upload(bucket), 1, "x")):
        assert machine.do(replace(command, original_length=length)).reason is Reason.INVALID_COMMAND


def test_a_body_is_not_both_compressed_and_encrypted(machine, make):
    command = replace(make.put(machine.bucket(), "k", "x"), original_length=9, sealing=Sealing("AES256", "", b"k"))
    assert "both compressed and encrypted" in machine.do(command).detail


def test_a_table_of_parts_answers_in_original_and_in_stored_bytes(machine, make):
    with_levels(machine, n1=LEVEL)
    bucket = machine.bucket()
    upload = machine.upload(bucket)
    for number, (stored, length) in enumerate([("a", 10), ("left over", 10), ("plain", None), ("bb", 7)], 1):
        machine.done(replace(make.part(bucket, "k", upload, number, stored), original_length=length))
    runs, size, length, _ = table_of(
        [each for each in queries.uploaded_parts(machine.rows, upload, 0, 9) if each[0] != 2]
    )
    command = CompleteUpload(bucket, "k", upload, 4, runs, size, "e-3", (), length=length, has_lengths=True)
    assert machine.do(replace(command, length=0)).reason is Reason.INVALID_COMMAND
    machine.done(command)
    version, held = queries.live(machine.rows, bucket, "k"), counters.held(machine.rows, bucket)
    assert (version.size, version.length, held.bytes_count, held.saved_bytes) == (8, 22, 22, 14)
    assert queries.part_lengths_of(machine.rows, version.body).part_range(3) == (15, 22)
    assert queries.parts_of(machine.rows, version.body).part_range(3) == (6, 8)


@pytest.mark.parametrize("step", [0, 1], ids=["of one length", "of all lengths"])
def test_the_most_parts_fit_into_a_command_although_they_shrank_differently(step):
    numbers = range(1, limits.parts_max + 1)
    parts = [(n, Part(1, InlineBlobs(()), 10**6 + n, "e", 0, original_length=10**8 + step * n)) for n in numbers]
    runs, size, length, has_lengths = table_of(parts)
    command = CompleteUpload(2, "k" * 1024, 5, 1, runs, size, "e", (), length=length, has_lengths=has_lengths)
    assert command.fault() == ""
    assert len(encode(command)) < limits.command_bytes_max - 1000
