"""A record knows whether the file alone has disabled its key."""

import pytest

from mys3d.errors import Reason
from mys3d.registry import queries
from mys3d.registry.commands import ApplyDeclared, BeginRevision, ChangeKey, CreateKey, CreateUser
from mys3d.registry.declared_records import Record, Subject, record

ANN = "a" * 64
REMOVED = Record(1, Subject("keys", "K1"), revision=1, identity=ANN, is_removed=True, is_disabled=True)


@pytest.fixture
def removed(machine):
    """A registry in which the first revision has disabled a key."""
    machine.done(CreateUser(ANN, "ann", ""))
    machine.done(CreateKey("K1", b"sealed", ANN))
    machine.done(BeginRevision(1, b"digest"))
    machine.done(ApplyDeclared(1, 0, (ChangeKey("K1", is_disabled=True),), after=REMOVED))
    return machine


def test_other_changes_of_the_key_leave_its_record(removed):
    removed.done(ChangeKey("K1", expires_at=9))
    assert record(removed.rows, REMOVED.subject) == REMOVED


def test_an_apply_that_was_planned_before_the_key_was_disabled_by_hand_does_not_enable_it(removed):
    enabling = ApplyDeclared(1, 0, (ChangeKey("K1", is_disabled=False),), before=REMOVED)
    removed.done(ChangeKey("K1", is_disabled=True))
    assert removed.do(enabling).reason is Reason.RIGHTS_CHANGED
    assert queries.credential(removed.rows, "K1").is_disabled
