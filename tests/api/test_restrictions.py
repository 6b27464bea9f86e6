"""What a restricted credential may still grant. What it may not is in test_pipeline.py."""

from dataclasses import replace
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.access.rights import change_rights, put_policy
from mys3d.admin.access.users import create_key, delete_key
from mys3d.auth.authors import author_of, check
from mys3d.auth.sessions import principal_of, unseal
from mys3d.errors import S3Error
from mys3d.model.declarations import Impact
from mys3d.policy.facts import Context
from tests.api.calls import ALL, policy
from tests.iam.conftest import READER, ROOT, Caller, assume, caller_within, iam, make_key, make_role, refused, trust
from tests.operations.conftest import SECRET, Client

__all__ = ["iam", "make_role"]

FENCE = f"{ROOT}:policy/fence"
NO_DELETES = policy(ALL, {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "*"})


async def key(client: Client, user: str = "ann", **limits: Any) -> Client:
    made = await create_key(client.services.ports, client.services.vault, calls.CreateKey(user, **limits))
    return replace(client, access_key=made.access_key, secret=made.secret_key)


def public(action: Any, effect: str = "Allow") -> dict[str, Any]:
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


async def test_the_head_of_an_account_creates_no_user_whose_name_would_lift_its_boundary(
    client: Client, ann: Client
) -> None:
    home = {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::anns/${aws:username}/*"}
    await put_policy(client.services.ports, calls.PutPolicy("home", policy(home, ALL | {"Action": "iam:*"})))
    await change_rights(client.services.ports, calls.ChangeRights("ann", boundary="home"))
    assert await refused(Caller(ann).create_user(UserName="carl")) == "AccessDenied"
    assert (await Caller(ann).create_access_key())["AccessKey"]["UserName"] == "ann"


async def test_a_key_publishes_no_version_that_it_may_not_read(client: Client, ann: Client) -> None:
    await ann("PUT", "/anns")
    await ann("PUT", "/anns/k", b"x")
    limited = await key(
        client, policy=policy(ALL, {"Effect": "Deny", "Action": "s3:GetObjectVersion", "Resource": "*"})
    )
    acl = {"x-amz-acl": "public-read"}
    assert "cannot give others" in (await limited("PUT", "/anns/k?acl&versionId=null", headers=acl)).message
    delegating = policy(public("s3:PutObjectVersionAcl")).encode()
    assert "cannot give others" in (await limited("PUT", "/anns?policy", delegating)).message


async def test_an_expiring_key_shortens_the_lists_of_an_allow_and_not_those_of_a_deny(
    client: Client, ann: Client
) -> None:
    await ann("PUT", "/anns")
    both, brief = ["s3:GetObject", "s3:PutObject"], await key(client, expires_seconds=60)
    for effect, status in (("Allow", 204), ("Deny", 403)):
        await ann("PUT", "/anns?policy", policy(public(both, effect)).encode())
        assert (await brief("PUT", "/anns?policy", policy(public(both[:1], effect)).encode())).status == status


async def test_work_that_a_role_saves_ends_with_the_expiring_key_that_assumed_it(iam: Caller, make_role: Any) -> None:
    await iam.create_user(UserName="job")
    await make_role(trust(f"{ROOT}:user/job"))
    services, authors = iam.store.services, []
    for limits in ({}, {"expires_seconds": 7200}):
        made = await key(iam.store, "job", **limits)
        found = (await assume(Caller(made, "sts")))["Credentials"]
        session = unseal(services.vault, found["AccessKeyId"], found["SessionToken"], services.ports.clock.now())
        authors.append(
            author_of(services.ports.registry.view(), principal_of(found["AccessKeyId"], session), Context())
        )
        await delete_key(services.ports, calls.DeleteKey(made.access_key))
    await check(services.ports, authors[0], ())
    with pytest.raises(S3Error, match="access key"):
        await check(services.ports, authors[1], ())


def test_disabling_a_key_in_the_console_grants_nothing() -> None:
    call, off = calls.CALLS["key-change"], calls.KeyState.DISABLED
    assert call.declaration(calls.ChangeKey("K", off)).impact is Impact.CHANGE
    assert call.declaration(calls.ChangeKey("K", off, drop_limits=True)).impact is Impact.GRANT


async def test_an_expiring_key_adds_a_policy_that_only_denies_and_replaces_none(iam: Caller) -> None:
    await iam.create_user(UserName="job")
    await iam.attach_user_policy(UserName="job", PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
    brief = Caller(await key(iam.store, "job", expires_seconds=60))
    denial = policy({"Effect": "Deny", "Action": "s3:*", "Resource": "*"})
    await brief.put_user_policy(UserName="job", PolicyName="stop", PolicyDocument=denial)
    narrower = denial.replace("s3:*", "s3:PutObject")
    assert (
        await refused(brief.put_user_policy(UserName="job", PolicyName="stop", PolicyDocument=narrower))
        == "AccessDenied"
    )
