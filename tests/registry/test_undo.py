"""What comes back from the trash, and what an undo never destroys."""

import pytest
from msgspec.structs import replace

from mys3d.errors import Reason
from mys3d.model.buckets import Versioning
from mys3d.objects.undelete import undo_of
from mys3d.registry import queries, undo
from mys3d.registry.commands import DeleteObject, RenameObject, SetTrash, SetVersioning
from mys3d.registry.trash import Scope
from tests.registry.test_trash import items, with_trash


def write(machine, make, bucket, steps):
    """`a1` puts the entity tag 1 at the key a, `a-` deletes it."""
    for key, etag in steps.split():
        machine.done(make.delete(bucket, key) if etag == "-" else make.put(bucket, key, etag, etag=etag))


def undone(machine, bucket, since=None, limit=100):
    """Undo all; returns what is visible then."""
    start = None
    while start != b"":
        chosen, start = undo.undoable(machine.rows, Scope(bucket), since, start or b"", limit)
        for entry in chosen:
            machine.done(undo_of(machine.rows, entry.item))
    return " ".join(key + found.etag for key in "abcdef" if (found := queries.live(machine.rows, bucket, key)))


@pytest.mark.parametrize("limit", [1, 2, 100])
@pytest.mark.parametrize(("has_time", "expected"), [(False, "a4 b2 c1 d2 e2 f2"), (True, "a1 b1 d2 e2 f1")])
def test_keys_get_back_what_was_deleted_or_what_they_held_at_a_time(machine, make, limit, has_time, expected):
    bucket = with_trash(machine)
    write(machine, make, bucket, "a0 a1 b1 c1 c- f1")
    since = queries.now(machine.rows) + 1 if has_time else None
    write(machine, make, bucket, "a2 a3 a4 b2 b- d1 d2 e1 e2 e- f- f2")
    assert undone(machine, bucket, since, limit) == expected
    assert undone(machine, bucket, since, limit) == expected, "a repetition changes nothing"


def test_an_old_object_that_was_renamed_later_is_not_what_its_key_held(machine, make):
    bucket = with_trash(machine)
    write(machine, make, bucket, "a1 b2")
    since = queries.now(machine.rows) + 1
    machine.done(RenameObject(bucket, "b", "a", machine.index - 1, machine.index))
    assert [undone(machine, bucket, since) for _ in range(2)] == ["b2", "b2"]


def test_an_old_version_does_not_replace_a_newer_one(machine, make):
    bucket = with_trash(machine)
    write(machine, make, bucket, "a1 b1 c1")
    machine.done(SetVersioning(bucket, Versioning.ENABLED))
    write(machine, make, bucket, "a2 b2")
    machine.done(DeleteObject(bucket, "b", machine.index))
    machine.done(DeleteObject(bucket, "a", 0))
    machine.done(SetVersioning(bucket, Versioning.SUSPENDED))
    write(machine, make, bucket, "c-")
    assert undone(machine, bucket) == "a2 b2 c1"


def test_an_undo_is_refused_when_something_could_be_lost(machine, make):
    bucket = with_trash(machine)
    write(machine, make, bucket, "a1 a-")
    (item,) = items(machine)
    late = undo_of(machine.rows, item)
    write(machine, make, bucket, "a2")
    assert machine.do(late).reason is Reason.KEY_CHANGED
    machine.done(SetTrash(bucket, 0))
    assert machine.do(undo_of(machine.rows, item)).reason is Reason.STILL_NEEDED
    assert machine.do(undo_of(machine.rows, replace(item, version=1))).reason is Reason.NOT_IN_TRASH
    assert machine.do(undo_of(machine.rows, replace(item, bucket=99))).reason is Reason.NO_SUCH_BUCKET
