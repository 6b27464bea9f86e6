"""Sessions of roles, for those who have an access key."""

import json
from dataclasses import replace
from typing import Any

import msgspec

from mys3d.config.cluster_settings import MinioHabits
from mys3d.config.minio_compatibility import Compatibility
from mys3d.model.access import DISABLED
from mys3d.policy.ready_made import DENIAL, text_of
from mys3d.registry import codec, keys, queries
from mys3d.registry.commands import ChangeSettings
from tests.iam.conftest import ROOT, Caller, Make, assume, caller_within, refused, trust, within
from tests.operations.conftest import Client
from tests.policy.from_minio import allow, deny, text_with


async def test_who_is_trusted_gets_the_rights_of_the_role(
    client: Client, iam: Caller, carol: Caller, make_role: Make
) -> None:
    await make_role()
    await client("PUT", "/photos")
    answer = await assume(carol)
    session = within(client, answer)
    assert (await session("GET", "/photos")).status == 200
    assert (await session("PUT", "/photos/k", b"x")).code == "AccessDenied"
    role, name = (
        (await iam.get_role(RoleName="Reader"))["Role"],
        "arn:aws:sts::000000000000:assumed-role/Reader/build-7",
    )
    assert answer["AssumedRoleUser"] == {"AssumedRoleId": f"{role['RoleId']}:build-7", "Arn": name}
    found = await caller_within(client, answer).get_caller_identity()
    assert (found["Arn"], found["UserId"]) == (name, f"{role['RoleId']}:build-7")


async def test_conditions_know_the_role_of_a_session(
    client: Client, iam: Caller, carol: Caller, make_role: Make
) -> None:
    await make_role()
    role = (await iam.get_role(RoleName="Reader"))["Role"]
    said = {
        "ArnLike": {"aws:PrincipalArn": f"{ROOT}:role/ci/Read*"},
        "StringLike": {"aws:userid": f"{role['RoleId']}:*"},
    }
    condition = {**said, "Bool": {"aws:MultiFactorAuthPresent": "false"}}
    allow = {"Effect": "Allow", "Action": "s3:CreateBucket", "Resource": "*", "Condition": condition}
    await iam.put_role_policy(RoleName="Reader", PolicyName="make", PolicyDocument=json.dumps({"Statement": allow}))
    assert (await within(client, await assume(carol))("PUT", "/photos")).status == 200


async def test_the_role_limits_how_long_a_session_lasts(
    client: Client, iam: Caller, carol: Caller, make_role: Make
) -> None:
    await make_role(MaxSessionDuration=7200)
    assert await refused(assume(carol, DurationSeconds=7201)) == "ValidationError"
    session = caller_within(client, await assume(carol, DurationSeconds=7200))
    itself = json.dumps({"Statement": trust("arn:aws:sts::000000000000:assumed-role/Reader/build-7")})
    await iam.update_assume_role_policy(RoleName="Reader", PolicyDocument=itself)
    assert await refused(assume(session, DurationSeconds=3601)) == "ValidationError"
    await assume(session, DurationSeconds=3600)


async def test_a_session_is_limited_by_policies_of_the_roles_account(
    client: Client, iam: Caller, carol: Caller, make_role: Make
) -> None:
    await make_role()
    await iam.put_role_policy(RoleName="Reader", PolicyName="all", PolicyDocument=text_of("administrator"))
    await client("PUT", "/photos")
    await client("PUT", "/films")
    made = await iam.create_policy(PolicyName="films", PolicyDocument=text_of("read-only", ["films"]))
    arns = [{"arn": made["Policy"]["Arn"]}]
    session = within(client, await assume(carol, Policy=text_of("write-only", ["photos"]), PolicyArns=arns))
    assert (await session("PUT", "/photos/k", b"x")).status == 200
    assert (await session("GET", "/films")).status == 200
    assert (await session("PUT", "/films/k", b"x")).code == "AccessDenied"
    assert await refused(assume(carol, PolicyArns=[{"arn": f"{ROOT}:policy/none"}])) == "NoSuchEntity"
    assert await refused(assume(carol, Policy="{}")) == "MalformedPolicyDocument"


async def test_a_session_has_ten_policies_at_most(carol: Caller, make_role: Make) -> None:
    """Each request within it reads them all."""
    await make_role()
    arns = [{"arn": "arn:aws:iam::aws:policy/read-only"}]
    assert await refused(assume(carol, PolicyArns=arns * 11)) == "ValidationError"
    await assume(carol, PolicyArns=arns * 10)


async def test_a_session_of_a_role_ends_when_its_user_is_disabled(iam, carol, make_role) -> None:
    await make_role()
    session = within(iam.store, await assume(carol))
    assert (await session("GET", "/")).status == 200
    await iam.put_user_policy(UserName="carol", PolicyName=DISABLED, PolicyDocument=DENIAL)
    assert (await session("GET", "/")).code == "ExpiredToken"


def like_minio(caller: Caller) -> Caller:
    return replace(
        caller,
        store=replace(caller.store, services=replace(caller.store.services, own_compatibility=Compatibility(True))),
    )


async def test_a_placeholder_gives_a_session_of_the_caller_where_minio_would(client: Client, carol: Caller) -> None:
    everything = text_of("administrator")
    await client("PUT", "/photos")
    for arn in ("arn:xxx:xxx:xxx:xxxx", "arn:minio:iam:::role/unused", "arn:aws:iam::123456789012:role/demo"):
        answer = await assume(like_minio(carol), RoleArn=arn, Policy=everything)
        assert (await caller_within(client, answer).get_caller_identity())["Arn"].endswith("/carol")
        assert (await within(client, answer)("GET", "/photos")).code == "AccessDenied"
        assert await refused(assume(like_minio(caller_within(client, answer)), RoleArn=arn)) == "AccessDenied"
        assert await refused(assume(carol, RoleArn=arn)) in ("ValidationError", "AccessDenied")


async def test_minios_habits_accept_any_name_only_for_a_session_without_a_role(
    client: Client, carol: Caller, make_role: Make
) -> None:
    await make_role()
    own = {"RoleArn": "arn:xxx:xxx:xxx:xxxx", "RoleSessionName": "upload for: a/b"}
    assert await refused(assume(like_minio(carol), **own)) == "ValidationError"
    await client.services.ports.registry.propose(ChangeSettings(minio_habits=MinioHabits.ON))
    assert "Credentials" in await assume(like_minio(carol), **own)
    assert await refused(assume(like_minio(carol), RoleSessionName=own["RoleSessionName"])) == "ValidationError"


async def test_a_mistyped_role_is_never_taken_for_a_placeholder(carol: Caller, make_role: Make) -> None:
    await make_role()
    assert "AssumedRoleUser" in await assume(like_minio(carol))
    for arn in (
        f"{ROOT}:role/ci/Raeder",
        "arn:aws:iam:::role/ci/Raeder",
        "arn:aws:iam::000000000001:role/ci/Raeder",
        "arn:aws:iam:00000000000:rol/Raeder",
        "arn:asw:iam::000000000000:role/Raeder",
        "arn:minio:iam:::role/reader",
        "arn:aws:iam::123456789012:role/ci/Reader",
        "the-name-of-a-role-alone",
    ):
        assert await refused(assume(like_minio(carol), RoleArn=arn)) in ("ValidationError", "AccessDenied"), arn


async def test_a_session_of_a_role_ends_when_a_group_of_its_user_is_disabled(
    client: Client, iam: Caller, carol: Caller, make_role: Make
) -> None:
    await make_role()
    await client("PUT", "/photos")
    await iam.create_group(GroupName="team")
    await iam.add_user_to_group(GroupName="team", UserName="carol")
    session = within(client, await assume(carol))
    assert (await session("GET", "/photos")).status == 200
    await iam.put_group_policy(GroupName="team", PolicyName=DISABLED, PolicyDocument=DENIAL)
    assert (await session("GET", "/photos")).status in (400, 403)


async def test_a_session_policy_keeps_working_while_a_node_runs_release_0_2(client: Client, sts: Caller) -> None:
    registry: Any = client.services.ports.registry
    await client("PUT", "/photos")
    policy = text_with(allow("s3:*", "photos/*"), deny("s3:DeleteObject"))
    member = queries.members(registry.view())[0]
    for level, listing in ((member.level, 200), (2, 403)):
        registry.rows.commit([(keys.member(member.id), codec.encode(msgspec.structs.replace(member, level=level)))])
        session = within(client, await sts.assume_role(Policy=policy))
        assert (await session("PUT", "/photos/k", b"x")).status == 200
        assert (await session("DELETE", "/photos/k")).status == 403
        assert (await session("GET", "/photos")).status == listing
