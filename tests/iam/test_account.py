"""What is in an account, by name."""

import json
from collections.abc import Callable

import pytest

from mys3d import limits
from mys3d.admin.access.rights import change_rights
from mys3d.admin.calls import ChangeRights
from tests.iam.conftest import Caller, make_key, refused
from tests.iam.test_attached import POLICY


async def test_a_member_of_an_account_is_found_by_its_own_name(iam: Caller, as_user: Callable[..., Caller]) -> None:
    made = (await iam.create_user(UserName="carol"))["User"]
    await make_key(iam, "carol", "CAROL")
    statement = {"Effect": "Allow", "Action": "iam:GetUser", "Resource": made["Arn"]}
    policy = json.dumps({"Statement": statement})
    await attach(iam, made["UserName"], policy)
    assert (await as_user("CAROL").get_user())["User"] == made


async def attach(iam: Caller, user: str, policy: str) -> None:
    request = ChangeRights(user=user, attach=("own",), text=policy)
    await change_rights(iam.store.services.ports, request)


async def test_root_sees_its_own_however_much_other_accounts_have(
    iam: Caller, as_user: Callable[..., Caller], monkeypatch: pytest.MonkeyPatch
) -> None:
    ann = as_user("ANN")
    for name in ("a", "b", "c"):
        await ann.create_group(GroupName=name)
        await ann.create_policy(PolicyName=name, PolicyDocument=json.dumps(POLICY))
    monkeypatch.setattr(limits, "policies_max", 2)
    await iam.create_group(GroupName="team")
    await iam.create_policy(PolicyName="look", PolicyDocument=json.dumps(POLICY))
    assert [each["GroupName"] for each in (await iam.list_groups())["Groups"]] == ["team"]
    assert [each["PolicyName"] for each in (await iam.list_policies(Scope="Local"))["Policies"]] == ["look"]
    assert await refused(ann.create_group(GroupName="d")) == "LimitExceeded"
