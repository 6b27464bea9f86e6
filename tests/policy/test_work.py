"""Counted work: the same answer in slices, and none at all beyond the budget."""

import json

import pytest

from mys3d import limits
from mys3d.policy.language import Request, parse_policy
from mys3d.policy.work import Budget, Exhausted


def denied_at_last(operator, values):
    never = {"Effect": "Deny", "Action": "*", "Resource": "*", "Condition": {operator: {"aws:Referer": values}}}
    everything = {"Action": "*", "Resource": "*"}
    statements = [everything | {"Effect": "Allow"}, never, everything | {"Effect": "Deny", "Sid": "last"}]
    policy = parse_policy(json.dumps({"Version": "2012-10-17", "Statement": statements}), has_principals=False)
    return policy.deciding(Request(frozenset(), "s3:getobject", "arn:aws:s3:::b/k", lambda _: ("ab" * 2000,)))


@pytest.mark.parametrize(
    ("operator", "values"),
    [("StringLike", ["*?z"] * 2000), ("StringLike", ["*a?b*"] * 5), ("StringEquals", ["${aws:Referer}" * 9] * 99)],
)
def test_a_deny_behind_costly_patterns_is_found_in_slices_or_nothing_is_decided(operator, values):
    steps, budget, slices = denied_at_last(operator, values), Budget(), []
    while (done := budget.advance(steps, limits.decision_slice_work)) is None:
        slices.append(budget.spent - budget.paused_at)
        budget.paused_at = budget.spent
    assert done[0].name == "last"
    assert len(slices) > 2 and max(slices) < 2 * limits.decision_slice_work
    with pytest.raises(Exhausted, match="too expensive"):
        Budget(budget.spent // 2).finish(denied_at_last(operator, values))
