"""Which roles trust whom."""

import json
from collections.abc import Callable
from typing import Any

import pytest

from tests.iam.conftest import (
    READER,
    ROOT,
    Caller,
    Make,
    assume,
    make_key,
    refused,
    trust,
)
from tests.operations.test_audit_events import Heard


async def test_a_role_that_is_not_there_is_refused_like_one_that_trusts_others(carol: Caller, make_role: Make) -> None:
    await make_role(trust(f"{ROOT}:user/ann"))
    assert await refused(assume(carol)) == "AccessDenied"
    for role in ("Reader", "ci/reader", "ci/Writer"):
        assert await refused(assume(carol, RoleArn=f"{ROOT}:role/{role}")) == "AccessDenied"
    assert await refused(assume(carol, RoleArn="arn:xxx:xxx:xxx:xxxx")) == "ValidationError"
    assert await refused(carol.assume_role(RoleArn=READER)) == "ValidationError"


async def test_a_member_of_a_trusted_account_needs_a_policy_too(iam: Caller, carol: Caller, make_role: Make) -> None:
    await make_role(trust(f"{ROOT}:root"))
    assert await refused(assume(carol)) == "AccessDenied"
    allow = {"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": READER}}
    await iam.put_user_policy(UserName="carol", PolicyName="ci", PolicyDocument=json.dumps(allow))
    await assume(carol)


async def test_a_policy_of_the_caller_may_deny_it(iam: Caller, carol: Caller, make_role: Make) -> None:
    await make_role()
    deny = {"Statement": {"Effect": "Deny", "Action": "sts:*", "Resource": "*"}}
    await iam.put_user_policy(UserName="carol", PolicyName="no", PolicyDocument=json.dumps(deny))
    assert await refused(assume(carol)) == "AccessDenied"


async def test_a_trust_policy_may_deny_it_to_some(carol: Caller, make_role: Make) -> None:
    await make_role(trust("*"), trust(effect="Deny"))
    assert await refused(assume(carol)) == "AccessDenied"


async def test_another_account_has_to_allow_it_to_its_members(
    iam: Caller, as_user: Callable[..., Caller], make_role: Make
) -> None:
    account = (await as_user("ANN", service="sts").get_caller_identity())["Account"]
    await as_user("ANN").create_user(UserName="dora")
    await make_key(iam, f"{account}/dora", "DORA")
    await make_role(trust(f"arn:aws:iam::{account}:user/dora"), trust(f"arn:aws:iam::{account}:root"))
    await assume(as_user("ANN", service="sts"))
    dora = as_user("DORA", service="sts")
    assert await refused(assume(dora)) == "AccessDenied"
    allow = {"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": "*"}}
    await as_user("ANN").put_user_policy(UserName="dora", PolicyName="ci", PolicyDocument=json.dumps(allow))
    await assume(dora)


async def test_a_role_may_expect_an_external_id_and_a_session_name(carol: Caller, make_role: Make) -> None:
    await make_role(trust(StringEquals={"sts:ExternalId": "e-1"}, StringLike={"sts:RoleSessionName": "build-*"}))
    assert await refused(assume(carol)) == "AccessDenied"
    assert await refused(assume(carol, ExternalId="e-2")) == "AccessDenied"
    assert await refused(assume(carol, ExternalId="e-1", RoleSessionName="other")) == "AccessDenied"
    await assume(carol, ExternalId="e-1")


async def test_the_audit_log_says_why_a_role_was_refused(
    carol: Caller, make_role: Make, with_ports: Callable[..., Any]
) -> None:
    await make_role(trust(f"{ROOT}:user/ann"))
    heard = Heard()
    carol.store = with_ports(carol.store, audit=heard)
    assert await refused(assume(carol)) == "AccessDenied"
    assert heard[-1].fields["why"] == "its trust policy does not allow sts:AssumeRole to the caller"


@pytest.mark.parametrize("meant_by", ["nothing", "principal", "condition"])
async def test_a_user_name_means_another_account_only_where_that_is_named(
    iam: Caller, carol: Caller, as_user: Callable[..., Caller], make_role: Make, meant_by: str
) -> None:
    account = (await as_user("ANN", service="sts").get_caller_identity())["Account"]
    allow = json.dumps({"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": "*"}})
    await as_user("ANN").create_user(UserName="carol")
    await make_key(iam, f"{account}/carol", "NAMESAKE")
    for head in (iam, as_user("ANN")):
        await head.put_user_policy(UserName="carol", PolicyName="ci", PolicyDocument=allow)
    principal = f"arn:aws:iam::{account}:root" if meant_by == "principal" else "*"
    more = {"aws:PrincipalAccount": account} if meant_by == "condition" else {}
    await make_role(trust(principal, StringEquals={"aws:username": "carol", **more}))
    namesake = as_user("NAMESAKE", service="sts")
    allowed, other = (carol, namesake) if meant_by == "nothing" else (namesake, carol)
    await assume(allowed)
    assert await refused(assume(other)) == "AccessDenied"


async def test_a_namesake_in_another_account_is_not_excepted_from_a_deny(
    iam: Caller, carol: Caller, as_user: Callable[..., Caller], make_role: Make
) -> None:
    account = (await as_user("ANN", service="sts").get_caller_identity())["Account"]
    allow = json.dumps({"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": "*"}})
    await as_user("ANN").create_user(UserName="carol")
    await make_key(iam, f"{account}/carol", "NAMESAKE")
    for head in (iam, as_user("ANN")):
        await head.put_user_policy(UserName="carol", PolicyName="ci", PolicyDocument=allow)
    await make_role(trust("*"), trust("*", effect="Deny", StringNotEquals={"aws:username": "carol"}))
    await assume(carol)
    assert await refused(assume(as_user("NAMESAKE", service="sts"))) == "AccessDenied"
