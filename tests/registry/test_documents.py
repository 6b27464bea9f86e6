"""Documents of buckets: stored as bytes, decoded to a type, deleted with their bucket."""

import msgspec
import pytest

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.registry import invariants, keys, queries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import DeleteBucket, PutDocument
from mys3d.registry.documents import Document
from mys3d.registry.levels import level_of


class Lamp(msgspec.Struct, frozen=True, array_like=True):
    """A configuration for tests."""

    color: str
    watts: int = 0


LAMP = Document("lamp", Lamp)


def test_a_document_is_put_replaced_and_dropped(machine):
    bucket = machine.bucket()
    assert LAMP.of(machine.rows, bucket) is None
    machine.done(LAMP.put(bucket, Lamp("red", 5)))
    machine.done(Document("chair", Lamp).put(bucket, Lamp("oak")))
    machine.done(LAMP.put(bucket, Lamp("blue")))
    assert LAMP.of(machine.rows, bucket) == Lamp("blue")
    machine.done(LAMP.drop(bucket))
    assert LAMP.of(machine.rows, bucket) is None
    assert invariants.violations(machine.rows) == []


def test_documents_are_deleted_with_their_bucket(machine):
    bucket, other = machine.bucket("a"), machine.bucket("b")
    for each in (bucket, other):
        machine.done(LAMP.put(each, Lamp("red")))
    machine.done(DeleteBucket(bucket, "a"))
    assert [key for key, _ in machine.rows.scan(*keys.stretch(keys.DOCUMENTS))] == [keys.document(other, "lamp")]
    assert machine.do(LAMP.put(bucket, Lamp("red"))) == Rejected(Reason.NO_SUCH_BUCKET)


def test_an_earlier_format_stays_readable(machine):
    bucket = machine.bucket()
    machine.done(LAMP.put(bucket, Lamp("red", 5)))
    later = Document("lamp", Lamp, version=2, before={1: lambda data: Lamp(msgspec.msgpack.decode(data)[0].upper())})
    assert later.of(machine.rows, bucket) == Lamp("RED")
    machine.done(later.put(bucket, Lamp("green")))
    assert later.of(machine.rows, bucket) == Lamp("green")
    with pytest.raises(RowDamaged, match=r"a lamp of format 2, known are \[1\]"):
        LAMP.of(machine.rows, bucket)


def test_a_malformed_document_is_damage(machine):
    bucket = machine.bucket()
    machine.done(PutDocument(bucket, "lamp", b"\x01\xc0"))
    with pytest.raises(RowDamaged, match="a lamp does not decode"):
        LAMP.of(machine.rows, bucket)


def test_a_document_is_bounded(machine):
    bucket = machine.bucket()
    machine.done(PutDocument(bucket, "lamp", b"x" * limits.document_bytes_max))
    for command in (
        PutDocument(bucket, "lamp", b"x" * (limits.document_bytes_max + 1)),
        PutDocument(bucket, "", b"x"),
        PutDocument(bucket, "k" * 97, b"x"),
    ):
        assert machine.do(command).reason is Reason.INVALID_COMMAND


def test_a_kind_may_have_several_documents_with_names(machine):
    bucket, other = machine.bucket("a"), machine.bucket("b")
    for name in ("c", "a", "b"):
        machine.done(LAMP.put(bucket, Lamp(name), name))
    machine.done(LAMP.put(other, Lamp("else"), "a"))
    assert LAMP.of(machine.rows, bucket) is None
    assert LAMP.of(machine.rows, bucket, "b") == Lamp("b")
    assert list(LAMP.named(machine.rows, bucket)) == ["a", "b", "c"]
    assert LAMP.named(machine.rows, bucket, after="a") == {"b": Lamp("b"), "c": Lamp("c")}
    machine.done(LAMP.drop(bucket, "b"))
    assert list(LAMP.named(machine.rows, bucket)) == ["a", "c"]


def test_documents_with_names_are_limited_in_number(machine, monkeypatch):
    monkeypatch.setattr(limits, "named_documents_max", 2)
    bucket = machine.bucket()
    machine.done(LAMP.put(bucket, Lamp("red"), "a"))
    machine.done(LAMP.put(bucket, Lamp("red"), "b"))
    assert machine.do(LAMP.put(bucket, Lamp("red"), "c")).reason is Reason.TOO_MANY
    machine.done(LAMP.put(bucket, Lamp("blue"), "b"))


def heeded(machine):
    return queries.bucket(machine.rows, "a").heeded


def test_the_row_of_a_bucket_names_the_documents_that_requests_heed(machine):
    bell, bucket = Document("bell", Lamp, is_heeded=True), machine.bucket("a")
    horn = Document("horn", Lamp, is_heeded=True)
    machine.done(LAMP.put(bucket, Lamp("red")))
    assert heeded(machine) == ()
    machine.done(horn.put(bucket, Lamp("red")))
    for name in ("x", "y"):
        machine.done(bell.put(bucket, Lamp("red"), name))
    assert heeded(machine) == ("bell", "horn")
    machine.done(bell.drop(bucket, "x"))
    assert heeded(machine) == ("bell", "horn")
    machine.done(bell.drop(bucket, "y"))
    machine.done(bell.drop(bucket, "y"))
    assert heeded(machine) == ("horn",)
    machine.done(horn.drop(bucket))
    assert heeded(machine) == ()
    assert invariants.violations(machine.rows) == []


def test_members_with_older_software_are_upgraded_first():
    assert level_of(LAMP.put(2, Lamp("red"))) == 2


def test_the_bytes_of_a_document_are_fixed(machine):
    bucket = machine.bucket()
    machine.done(LAMP.put(bucket, Lamp("red", 5)))
    assert machine.rows.get(keys.document(bucket, "lamp")).hex() == "9201c4070192a372656405"
