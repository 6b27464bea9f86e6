"""The record of something that needs a person."""

import shlex

import msgspec
import pytest

from mys3d import limits
from mys3d.messages import Message, Remedy, verbatim
from mys3d.messages.catalogue import Entry
from mys3d.model import problems
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf, Warnings, by_urgency
from tests.messages.nonsense import with_entries


@pytest.fixture
def down(monkeypatch):
    monkeypatch.setattr(problems, "TEMPLATES", {})
    wordings = {
        "general.down": "{subject} is down: {why:message}.",
        "general.start": "Start {subject}, or run `mys3d replace {subject:shell}`.",
        "general.failing": "It fails: {reason:message}",
        "general.unplugged": "the cable {number:d} is unplugged",
        "general.flooded": "The cellar is flooded.",
    }
    calls = (Remedy("depart", {"act": "replace", "node": ValueOf("subject")}),)
    with with_entries({name: Entry(wording) for name, wording in wordings.items()}):
        yield Template("down", Kind.NODE_DOWN, Severity.DEGRADED, "general.down", "", "general.start", calls)


@pytest.mark.parametrize("name", ["n1", "my box", "a`b; rm {x}", "$(it's)"])
def test_a_name_is_one_argument_of_a_command(down, name):
    problem = down.problem(name, 7, why="no route")
    assert [shlex.split(command) for command in problem.commands] == [["mys3d", "replace", name]]
    assert problem.text == f"{name} is down: no route."
    assert problem.remedy == f"Start {name}, or run `{problem.commands[0]}`."
    assert problem.remedies == (Remedy("depart", {"act": "replace", "node": name}),)
    assert (problem.kind, problem.since) == ("node-down", 7)


def test_a_long_value_is_cut(down):
    assert len(down.problem("n1", why="x" * 100_000).values["why"]) == limits.problem_value_length_max


def test_the_most_urgent_record_of_a_problem_counts(down):
    mild = Template("mild", Kind.NODE_DOWN, Severity.WARNING, "general.flooded", "", "")
    found = by_urgency([mild.problem("n2"), mild.problem("n1"), down.problem("n1", why="")])
    assert [(each.subject, each.severity) for each in found] == [("n1", "degraded"), ("n2", "warning")]


def test_a_warning_keeps_the_time_at_which_it_began(down):
    warnings = Warnings()
    warnings.put(down.problem("n1", 5, why="first"))
    warnings.put(down.problem("n1", 9, why="second"))
    assert [(each.since, each.values["why"]) for each in warnings.all()] == [(5, "second")]
    warnings.clear(Kind.NODE_DOWN, "n1")
    assert warnings.all() == ()


def test_warnings_are_bounded(down):
    warnings = Warnings()
    for number in range(2 * limits.node_warnings_max):
        warnings.put(down.problem(str(number), why=""))
    assert len(warnings.all()) == limits.node_warnings_max


def test_the_warnings_of_a_kind_are_replaced_together_and_keep_their_start() -> None:
    def warning(kind: Kind, subject: str, since: int) -> Problem:
        return Problem(kind, Severity.WARNING, subject, "", "", "", since=since)

    board, other = Warnings(), warning(Kind.KEY_SERVER_FAILS, "", 1)
    board.put(other)
    board.replace(Kind.DISK_FILLING, [warning(Kind.DISK_FILLING, subject, 1) for subject in "ab"])
    board.replace(Kind.DISK_FILLING, [warning(Kind.DISK_FILLING, subject, 2) for subject in "bcdefghijklmn"])
    assert [(each.subject, each.since) for each in board.all()[:3]] == [("", 1), ("b", 1), ("c", 2)]
    assert len(board.all()) == 1 + limits.warnings_of_kind_max


@pytest.mark.parametrize(("reason", "end"), [("refused", "refused."), ("No.", "No."), ("Mounted?", "Mounted?")])
def test_a_reason_at_the_end_of_the_text_ends_the_sentence(down, reason, end):
    failing = Template("failing", Kind.EVENTS_FAIL, Severity.WARNING, "general.failing", "", "")
    assert failing.problem(reason=reason).text == f"It fails: {end}"


@pytest.mark.parametrize(
    "cause", [Message("general.unplugged", number=2), Message("general.flooded"), verbatim("EIO")], ids=repr
)
def test_the_cause_is_a_record_again_after_it_was_sent_to_a_peer(down, cause):
    failing = Template("failing", Kind.EVENTS_FAIL, Severity.WARNING, "general.failing", "", "")
    for sent in (failing.problem(reason=cause), down.problem("n1", why=str(cause).removesuffix("."))):
        problem = msgspec.msgpack.decode(msgspec.msgpack.encode(sent), type=Problem)
        assert problem.cause == problem.explanation.text.find(cause.id) == cause
        assert str(problem.explanation.text) == problem.text


@pytest.mark.parametrize(
    ("stored", "message_id"),
    [("no-such-bucket: logs", "reason.no-such-bucket"), ("n2: The cellar is flooded.", "general.flooded")],
)
def test_a_cause_is_recognized_behind_its_reason_or_its_node(down, stored, message_id):
    problem = down.problem("n1", why=stored)
    assert problem.explanation.text.find(message_id) is not None
    assert str(problem.explanation.text) == problem.text
