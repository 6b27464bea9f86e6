"""Whether a limit allows all that a bucket policy grants."""

import json
from itertools import product
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mys3d.policy.coverage import access_in, allows_everything, uncovered, whole_bucket
from mys3d.policy.language import Request, parse_policy

B = "arn:aws:s3:::b"


def policy(*statements: dict[str, Any]) -> Any:
    return parse_policy(json.dumps({"Version": "2012-10-17", "Statement": statements}), has_principals=False)


def allow(action: Any, resource: Any = "*", **more: Any) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": action, "Resource": resource, **more}


def covers(limit: Any, granted: Any) -> bool:
    return uncovered(limit, access_in(granted.statements, B), whole_bucket(B)) is None


READ = allow("s3:GetObject", f"{B}/public/*")


@pytest.mark.parametrize(
    ("limit", "granted", "is_covered"),
    [
        ([allow("s3:Get*", f"{B}/*")], READ, True),
        ([allow("*"), allow("s3:Delete*", Effect="Deny")], READ, True),
        ([allow("*"), allow("s3:*", f"{B}/private/*", Effect="Deny")], READ, True),
        ([allow("*"), allow("s3:*", f"{B}/*.key", Effect="Deny")], READ, False),
        ([allow("s3:GetObject", f"{B}/public/?")], READ, False),
        ([allow("s3:GetObject", f"{B}/${{aws:username}}/*")], READ, False),
        ([allow("s3:GetObject", Condition={"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}})], READ, False),
        (
            [allow("s3:ListBucket", B), allow("s3:GetObject", f"{B}/*")],
            allow(["s3:ListBucket", "s3:GetObject"], [B, f"{B}/*"]),
            True,
        ),
        ([allow("s3:PutBucketPolicy")], allow("s3:PutBucketPolicy", B), False),
        ([allow("s3:*", [B, f"{B}/*"])], allow("*"), True),
    ],
)
def test_a_grant_is_covered_by_a_limit_that_certainly_allows_it(limit: Any, granted: Any, is_covered: bool) -> None:
    assert covers(policy(*limit), policy(granted)) == is_covered


def test_long_policies_are_compared_as_the_whole_bucket() -> None:
    places = [f"{B}/{number}" for number in range(100)]
    assert not covers(policy(allow("s3:GetObject", places)), policy(allow("s3:GetObject", places)))
    assert covers(policy(allow("s3:*", [*places, B, f"{B}/*"])), policy(allow("s3:GetObject", places)))


def test_only_a_plain_allow_of_everything_limits_nothing() -> None:
    assert allows_everything(policy(allow("*")))
    for limit in ([allow("s3:*")], [allow("*", B)], [allow("*"), allow("s3:GetObject", Effect="Deny")]):
        assert not allows_everything(policy(*limit))


STATEMENTS = st.builds(
    lambda effect, action, actions, resource, key: {"Effect": effect, action: actions, resource: f"{B}/{key}"},
    st.sampled_from(["Allow", "Allow", "Deny"]),
    st.sampled_from(["Action", "Action", "NotAction"]),
    st.sampled_from(["*", "s3:*", "s3:Get*", "s3:GetObject", "s3:?etObject", "s3:*Object", "s3:PutObject"]),
    st.sampled_from(["Resource", "Resource", "NotResource"]),
    st.text("ab*?", min_size=1, max_size=3),
)
REQUESTS = [
    Request(frozenset(), action, f"{B}/{''.join(key)}", lambda _: None)
    for action in ("s3:getobject", "s3:putobject")
    for length in (1, 2, 3)
    for key in product("ab", repeat=length)
]


@settings(max_examples=300, deadline=None, derandomize=True, database=None)
@given(st.lists(STATEMENTS, min_size=1, max_size=3), STATEMENTS)
def test_what_is_covered_is_allowed_by_the_evaluator(limit: Any, statement: Any) -> None:
    limit, granted = policy(*limit), policy(statement | {"Effect": "Allow"})
    if covers(limit, granted):
        decided = [limit.effect(each) for each in REQUESTS if granted.effect(each) is not None]
        assert all(each is not None and not each.is_deny for each in decided)
