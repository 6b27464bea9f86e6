"""What becomes of commands on their way to the leader."""

import pytest

from mys3d import limits
from mys3d.consensus.forwarding import Answer, Forwarding, silence_seconds_max

HALF = bytes(limits.raft_window_bytes_min // 2)


@pytest.fixture
def heard():
    return {}


@pytest.fixture
def forwarding(heard):
    """Of three commands, those with the request numbers 1 and 2 were sent at time 0."""
    made = Forwarding(0)
    for name in "abc":
        made.add(HALF, lambda answer, name=name: heard.update({name: answer}))
    assert list(made.frames(0.0, 0.0)) == [((1, HALF),), ((2, HALF),)]
    return made


def test_an_answer_makes_room_and_gives_the_others_more_time(forwarding, heard):
    forwarding.answered([(1, Answer.APPENDED)], 0.9 * silence_seconds_max, 0.0)
    assert list(forwarding.frames(1.8 * silence_seconds_max, 0.0)) == [((3, HALF),)]
    assert (heard, forwarding.held_bytes) == ({"a": Answer.APPENDED}, 0)


def test_a_command_is_lost_when_a_later_one_is_answered(forwarding, heard):
    forwarding.answered([(2, Answer.DENIED), (99, Answer.APPENDED)], 0.1, 0.0)
    assert heard == {"a": Answer.LOST, "b": Answer.DENIED}


def test_after_a_silence_only_what_was_sent_is_in_doubt(forwarding, heard):
    late = 1.1 * silence_seconds_max
    assert (list(forwarding.frames(late, disk_seconds=1.0)), heard) == ([], {})
    assert list(forwarding.frames(late, disk_seconds=0.0)) == []
    assert (heard, len(forwarding)) == ({"a": Answer.LOST, "b": Answer.LOST, "c": Answer.NOT_LEADER}, 0)
