"""Console sessions that were signed out."""

from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason
from mys3d.model.sessions import Session
from mys3d.registry import invariants, keys, queries
from mys3d.registry.levels import level_of
from mys3d.registry.sign_outs import is_signed_out, sign_out


def session(secret, issued_at=1, user="ann"):
    return Session(secret, user, False, "", issued_at, issued_at + 1000, "", b"", is_console=True)


def rows_count(machine):
    return len(list(machine.rows.scan(*keys.stretch(keys.SIGN_OUTS))))


def test_only_the_session_that_signs_out_ends(machine):
    machine.done(sign_out(session("one"), 2**50))
    assert is_signed_out(machine.rows, session("one"))
    assert not is_signed_out(machine.rows, session("two"))
    assert not is_signed_out(machine.rows, session("one", user="bob"))


def test_no_session_comes_back_when_a_person_signs_out_very_often(machine):
    all_of_them = [session(str(number), 10 + number) for number in range(limits.sign_outs_max + 5)]
    for each in all_of_them:
        machine.done(sign_out(each, 2**50))
    assert all(is_signed_out(machine.rows, each) for each in all_of_them)
    assert not is_signed_out(machine.rows, session("later", 1000))
    assert not is_signed_out(machine.rows, session("of another", 10, user="bob"))
    assert (rows_count(machine), invariants.violations(machine.rows)) == (1, [])


def test_rows_of_expired_sessions_are_removed(machine):
    machine.done(replace(sign_out(session("old"), 0), until=queries.now(machine.rows)))
    machine.done(sign_out(session("new", user="bob"), 2**50))
    assert rows_count(machine) == 1
    assert is_signed_out(machine.rows, session("new", user="bob"))


def test_a_sign_out_is_bounded_and_waits_for_all_members(machine, make):
    command = sign_out(session("one"), 0)
    assert make.reason(machine.do(replace(command, person=b"x" * 100))) == Reason.INVALID_COMMAND
    assert level_of(command) == 3
