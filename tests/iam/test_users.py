"""Users of an account, as boto3 makes and reads them."""

import json
from collections.abc import Callable

from tests.iam.conftest import ROOT, Caller, make_key, refused


async def test_a_user_is_made_found_listed_and_deleted(iam: Caller) -> None:
    made = (await iam.create_user(UserName="carol"))["User"]
    assert (made["UserName"], made["Arn"]) == ("carol", "arn:aws:iam::000000000000:user/carol")
    assert (await iam.get_user(UserName="carol"))["User"] == made
    assert "carol" in [each["UserName"] for each in (await iam.list_users())["Users"]]
    assert await refused(iam.create_user(UserName="carol")) == "EntityAlreadyExists"
    await iam.delete_user(UserName="carol")
    assert await refused(iam.get_user(UserName="carol")) == "NoSuchEntity"
    assert await refused(iam.delete_user(UserName="carol")) == "NoSuchEntity"


async def test_without_a_name_the_caller_is_meant(iam: Caller) -> None:
    assert (await iam.get_user())["User"]["Arn"] == "arn:aws:iam::000000000000:root"


async def test_a_head_has_users_of_its_own_whom_others_do_not_see(as_user: Callable[..., Caller]) -> None:
    ann, bob = as_user("ANN"), as_user("BOB")
    made = (await ann.create_user(UserName="carol"))["User"]
    assert (await bob.create_user(UserName="carol"))["User"]["Arn"] != made["Arn"]
    assert [each["UserName"] for each in (await ann.list_users())["Users"]] == ["carol"]
    await bob.delete_user(UserName="carol")
    assert (await ann.get_user(UserName="carol"))["User"] == made


async def test_a_new_name_or_path_needs_the_right_to_change_what_has_it(
    iam: Caller, as_user: Callable[..., Caller]
) -> None:
    """Policies give rights by names and paths."""
    places = [f"{ROOT}:user/team/*", f"{ROOT}:group/team/*"]
    statement = {"Effect": "Allow", "Action": ["iam:UpdateUser", "iam:UpdateGroup"], "Resource": places}
    await iam.create_user(UserName="carol", Path="/team/")
    await iam.create_group(GroupName="staff", Path="/team/")
    await iam.put_user_policy(
        UserName="carol", PolicyName="own", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": statement})
    )
    await make_key(iam, "carol", "CAROL")
    carol = as_user("CAROL")
    assert await refused(carol.update_user(UserName="carol", NewPath="/heads/")) == "AccessDenied"
    assert await refused(carol.update_group(GroupName="staff", NewPath="/")) == "AccessDenied"
    await carol.update_group(GroupName="staff", NewGroupName="people")
    await carol.update_user(UserName="carol", NewUserName="caroline", NewPath="/team/a/")
    assert (await iam.get_user(UserName="caroline"))["User"]["Path"] == "/team/a/"


async def test_an_account_cannot_use_up_the_users_of_the_cluster(iam, as_user, monkeypatch) -> None:
    for name, value in (("account_users_max", 2), ("users_max", 7), ("users_reserved", 2)):
        monkeypatch.setattr(f"mys3d.limits.{name}", value)
    ann, bob = as_user("ANN"), as_user("BOB")
    for caller, names in ((ann, "ab"), (bob, "a")):
        for name in names:
            await caller.create_user(UserName=name)
        assert await refused(caller.create_user(UserName="more")) == "LimitExceeded"
    assert (await iam.create_user(UserName="roots"))["User"]["UserName"] == "roots"


async def test_a_name_does_not_end_with_a_line_break(iam) -> None:
    assert await refused(iam.create_user(UserName="ann\n")) == "ValidationError"
    assert await refused(iam.create_user(UserName="eve", Path="/team/\n")) == "ValidationError"
