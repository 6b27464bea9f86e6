"""The problem of a member that is down."""

from dataclasses import replace

import msgspec
import pytest

from mys3d.duties.membership.rebuilds import Rebuild, Stage
from mys3d.health.absent import absent_members
from mys3d.model.members import Intent, MemberState
from tests.reports import reports


def with_last(state, /, **changes):
    return replace(state, members=(*state.members[:-1], msgspec.structs.replace(state.members[-1], **changes)))


def commands(state, stage=None):
    rebuilds = [Rebuild(state.members[-1].id, stage, 5)] if stage else []
    (problem,) = absent_members(state, rebuilds, 9)
    return problem.commands


def test_without_a_majority_no_command_is_suggested_that_needs_one():
    assert commands(reports(2, down=[2]), Stage.TOO_FEW) == ()


def test_one_of_three_is_replaced_by_a_new_machine_and_one_of_four_by_the_others():
    assert commands(reports(3, down=[3]), Stage.TOO_FEW) == ("mys3d token --replace n3", "mys3d join - --replace n3")
    assert commands(reports(4, down=[4]), Stage.WAITING) == ("mys3d replace n4",)


@pytest.mark.parametrize("stage", Stage)
def test_each_stage_of_a_rebuild_has_a_remedy(stage):
    assert commands(reports(4, down=[4]), stage)


@pytest.mark.parametrize(
    ("changes", "suggested"),
    [
        ({"state": MemberState.LEAVING}, ()),
        ({"state": MemberState.JOINING}, ("mys3d remove n4",)),
        ({"intent": Intent.PAUSE}, ("mys3d maintenance off n4",)),
    ],
)
def test_the_remedy_follows_what_the_operator_wanted(changes, suggested):
    assert commands(with_last(reports(4, down=[4]), **changes)) == suggested


def test_a_drained_node_is_removed():
    state = with_last(replace(reports(4, down=[4]), layout=reports(3).layout), intent=Intent.DRAIN)
    assert commands(state) == ("mys3d remove n4",)


def test_a_shared_name_is_replaced_by_the_id():
    assert commands(with_last(reports(4, down=[4]), name="n1"), Stage.DONE) == ("mys3d replace n4",)


def test_the_time_is_that_of_the_registry():
    (problem,) = absent_members(with_last(reports(4, down=[4]), away_since=1234), [], 9999)
    assert problem.since == 1234
