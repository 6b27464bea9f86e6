"""What a restricted credential may still grant. What it may not is in test_pipeline.py."""

from dataclasses import replace
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.access import create_key
from mys3d.admin.rights import change_rights
from tests.api.calls import ALL, policy
from tests.iam.conftest import READER, ROOT, Caller, assume, caller_within, iam, make_key, make_role, refused, trust
from tests.operations.conftest import SECRET, Client

__all__ = ["iam", "make_role"]

FENCE = f"{ROOT}:policy/fence"
NO_DELETES = policy(ALL, {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "*"})


async def key(client: Client, user: str = "ann", **limits: Any) -> Client:
    made = await create_key(client.services.ports, client.services.vault, calls.CreateKey(user, **limits))
    return replace(client, access_key=made["access_key"], secret=made["secret_key"])


def public(action: str, effect: str = "Allow") -> dict[str, Any]:
    return {"Effect": effect, "Principal": "*", "Action": action, "Resource": "arn:aws:s3:::anns/*"}


async def test_a_limited_key_shares_what_it_may_do_itself(client: Client, ann: Client) -> None:
    await ann("PUT", "/anns")
    limited = await key(client, policy=NO_DELETES)
    assert (await limited("PUT", "/anns?policy", policy(public("s3:GetObject")).encode())).status == 204
    assert (await limited("PUT", "/anns?acl", headers={"x-amz-acl": "public-read"})).status == 200
    wider = await limited("PUT", "/anns?policy", policy(public("s3:DeleteObject")).encode())
    assert "cannot give others s3:DeleteObject on arn:aws:s3:::anns/*" in wider.message
    whole = await key(client, buckets=("anns",))
    assert (await whole("PUT", "/anns?policy", policy(public("s3:*")).encode())).status == 204


async def test_an_expiring_key_keeps_and_narrows_what_is_shared(client: Client, ann: Client) -> None:
    await ann("PUT", "/anns")
    await ann("PUT", "/anns?policy", policy(public("s3:GetObject")).encode())
    brief = await key(client, expires_seconds=60)
    narrower = policy(public("s3:GetObject"), public("s3:PutObject", "Deny")).encode()
    assert (await brief("PUT", "/anns?policy", narrower)).status == 204
    assert "would outlast it" in (await brief("DELETE", "/anns?policy")).message
    assert (await brief("PUT", "/anns?acl", headers={"x-amz-acl": "private"})).status == 200
    assert (await brief("PUT", "/anns-too")).status == 200
    assert (await brief("PUT", "/anns-too/k", b"x", {"x-amz-acl": "public-read"})).status == 200


async def fenced(iam: Caller, boundary: str) -> Caller:
    await iam.create_policy(PolicyName="fence", PolicyDocument=boundary)
    await iam.create_user(UserName="lead", PermissionsBoundary=FENCE)
    await iam.attach_user_policy(UserName="lead", PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
    await make_key(iam, "lead", "LEAD")
    return Caller(replace(iam.store, access_key="LEAD", secret=SECRET))


async def test_a_user_with_a_boundary_manages_users_with_the_same_one(iam: Caller) -> None:
    lead = await fenced(iam, NO_DELETES)
    await lead.create_user(UserName="new", PermissionsBoundary=FENCE)
    await lead.attach_user_policy(UserName="new", PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
    assert (await lead.create_access_key(UserName="new"))["AccessKey"]["UserName"] == "new"
    for name in ("new", "lead"):
        assert await refused(lead.delete_user_permissions_boundary(UserName=name)) == "AccessDenied"
    wider = lead.create_policy_version(PolicyArn=FENCE, PolicyDocument=policy(ALL), SetAsDefault=True)
    assert await refused(wider) == "AccessDenied"


async def test_a_boundary_that_differs_for_each_user_leaves_only_own_credentials(iam: Caller) -> None:
    home = {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::homes/${aws:username}/*"}
    lead = await fenced(iam, policy(home, ALL | {"Action": "iam:*"}))
    await iam.create_user(UserName="other", PermissionsBoundary=FENCE)
    assert (await lead.create_access_key())["AccessKey"]["UserName"] == "lead"
    assert await refused(lead.create_access_key(UserName="other")) == "AccessDenied"
    assert await refused(lead.update_user(UserName="lead", NewUserName="boss")) == "AccessDenied"


async def test_the_head_of_an_account_passes_its_boundary_on_to_its_users(client: Client, ann: Client) -> None:
    await change_rights(client.services.ports, calls.ChangeRights("ann", boundary="IAMFullAccess"))
    await Caller(ann).create_user(UserName="member")
    assert (await Caller(ann).create_access_key(UserName="member"))["AccessKey"]["UserName"] == "member"


@pytest.mark.parametrize(("action", "resource", "is_allowed"), [
    ("sts:AssumeRole", READER, True), ("sts:*", "*", True), ("*", READER, False),
])  # fmt: skip
async def test_a_limited_key_assumes_a_role_that_its_policy_is_meant_for(
    iam: Caller, make_role: Any, action: str, resource: str, is_allowed: bool
) -> None:
    await iam.create_user(UserName="job")
    await make_role(trust(f"{ROOT}:user/job"))
    limited = await key(iam.store, "job", policy=policy({"Effect": "Allow", "Action": action, "Resource": resource}))
    asking = assume(Caller(limited, "sts"))
    assert "Credentials" in await asking if is_allowed else await refused(asking) == "AccessDenied"


async def test_a_role_session_ends_with_the_session_that_asked_for_it(iam: Caller, make_role: Any) -> None:
    await iam.create_user(UserName="job")
    await make_role(trust(f"{ROOT}:user/job"))
    first = await Caller(await key(iam.store, "job"), "sts").get_session_token(DurationSeconds=900)
    second = await assume(caller_within(iam.store, first))
    assert second["Credentials"]["Expiration"] == first["Credentials"]["Expiration"]
