"""A revision never falls, and only the one that was begun last changes anything."""

from mys3d.errors import Reason
from mys3d.registry import declared, declared_records, queries
from mys3d.registry.commands import ApplyDeclared, BeginRevision, SetTrash
from mys3d.registry.levels import level_of


def test_only_the_latest_revision_changes_something_and_only_until_it_is_finished(machine):
    bucket = machine.bucket()
    late = (SetTrash(bucket, 1),)
    machine.done(BeginRevision(2, b"digest"))
    machine.done(ApplyDeclared(2, 0, (SetTrash(bucket, 9),), finishes=True))
    for command in (BeginRevision(1, b""), BeginRevision(2, b""), *(ApplyDeclared(each, 0, late) for each in range(3))):
        assert level_of(command) == 5
        assert machine.do(command).reason is Reason.RIGHTS_CHANGED
    assert declared.managed(machine.rows).finished == 2
    assert queries.bucket(machine.rows, "photos").trash_days == 9


def test_a_record_is_of_no_revision_that_is_still_to_come(machine):
    machine.done(BeginRevision(1, b"digest"))
    record = declared_records.Record(1, declared_records.Subject("buckets", "photos"), revision=2)
    assert machine.do(ApplyDeclared(1, 0, after=record)).reason is Reason.INVALID_COMMAND
