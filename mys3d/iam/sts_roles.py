"""Sessions of roles, for those who have an access key.        Floor: iam. Called by: front.

Law: a session never has more rights than its role. Without a role the caller gets a session of itself: clients that
were made for MinIO ask for that, by no ARN or by a placeholder.
Source: STS API Reference, AssumeRole; MinIO, "AssumeRole".
"""

from typing import Annotated, Final

from msgspec import Meta

from mys3d.api.restrictions import Granted, ToRole
from mys3d.auth.sessions import principal_of
from mys3d.errors import S3Error
from mys3d.iam.actions import STS, action
from mys3d.iam.entities import Tag, tagged
from mys3d.iam.sts import check_lasting, session_arn
from mys3d.iam.sts_sessions import SECONDS_MIN, PolicyArn, PolicyText, begin, issue, limited
from mys3d.iam.sts_tags import Marks
from mys3d.iam.sts_trust import Role, account_of, check_trusted, find_role, is_placeholder, role_of
from mys3d.iam.wire import Parameters, bind
from mys3d.limits import own_session_seconds_max
from mys3d.model.access import role_id
from mys3d.model.declarations import Impact
from mys3d.operations.call import Call
from mys3d.policy.facts import Principal
from mys3d.s3.xml import Tree

SessionName = Annotated[str, Meta(pattern=r"^[A-Za-z0-9_+=,.@-]{2,64}\Z")]
_CHAINED_SECONDS_MAX: Final = 3600  # of a role that a role assumes


class OfSession(Parameters, frozen=True, kw_only=True):
    """What every session of a role may be told."""

    duration_seconds: Annotated[int, Meta(ge=SECONDS_MIN, le=own_session_seconds_max)] = 3600
    policy: PolicyText = ""
    policy_arns: Annotated[tuple[PolicyArn, ...], Meta(max_length=10)] = ()


class AssumeRole(OfSession, frozen=True, kw_only=True):
    role_arn: str = ""  # empty: the caller goes on as itself
    role_session_name: str | None = None  # as in `_Named`, unless it is unused and MinIO's habits apply
    tags: tuple[Tag, ...] = ()
    transitive_tag_keys: tuple[str, ...] = ()
    external_id: Annotated[str, Meta(max_length=1224)] = ""
    source_identity: SessionName | None = None


class _Named(Parameters, frozen=True, kw_only=True):
    role_session_name: SessionName


def _names_role(call: Call, request: AssumeRole) -> bool:
    """False: the caller asks for a session of itself."""
    if not request.role_arn or not call.services.compatibility.is_on:
        return bool(request.role_arn)
    return not is_placeholder(call.services.ports.registry.view(), call.caller.user, request.role_arn)


async def _granted(call: Call, request: AssumeRole) -> Granted:
    """A session without a role keeps every restriction. A stranger does not learn whether a role exists."""
    if not _names_role(call, request):
        return None
    role = await call.services.ports.registry.scan(lambda reader: find_role(reader, request.role_arn))
    if role is None:
        return ToRole(request.role_arn, account_of(request.role_arn), "")
    return ToRole(role.arn, role.account, role.rights.boundary)


@action(STS, AssumeRole, Impact.GRANT, grants=_granted)
async def assume_role(call: Call, request: AssumeRole) -> Tree:
    names_role = _names_role(call, request)
    if request.role_session_name is not None and (names_role or not call.services.has_minio_habits):
        bind(_Named, {"RoleSessionName": request.role_session_name})
    if not names_role:
        check_lasting(call)
        limits = limited(call, request.policy, request.policy_arns, is_minio=True)
        return issue(call, begin(call, request.duration_seconds, **limits))[1]
    if request.role_session_name is None:
        raise S3Error("ValidationError", "RoleSessionName: expected a name for the session of the role.")
    role = await role_of(call, request.role_arn)
    marks = Marks(tagged((), request.tags), request.transitive_tag_keys, request.source_identity or "")
    marks = marks.after(call.caller.via)
    external = {"sts:externalid": (request.external_id,)} if request.external_id else {}
    await check_trusted(call, role, {**marks.said, **external, "sts:rolesessionname": (request.role_session_name,)})
    if call.caller.session and request.duration_seconds > _CHAINED_SECONDS_MAX:
        raise S3Error("ValidationError", f"DurationSeconds: a role may assume another for {_CHAINED_SECONDS_MAX} s.")
    return issue_for(call, role, request, request.role_session_name, marks.facts)[1]


def issue_for(
    call: Call, role: Role, request: OfSession, name: str, facts: tuple[tuple[str, str], ...]
) -> tuple[Principal, Tree]:
    """Begin a session of a role. Returns who acts in it, and the answer. Raises S3Error."""
    if request.duration_seconds > role.rights.session_seconds:
        most = f"MaxSessionDuration of this role is {role.rights.session_seconds}"
        raise S3Error("ValidationError", f"DurationSeconds: {most}, found {request.duration_seconds}.")
    user_id = f"{role_id(role.rights)}:{name}"
    session = begin(
        call,
        request.duration_seconds,
        user=role.head,
        is_root=False,
        member=role.holder,
        name=name,
        role=role.name,
        made_at=role.rights.created_at,
        facts=(*facts, ("aws:userid", user_id)),
        **limited(role.acting(call), request.policy, request.policy_arns),
    )
    access_key, answer = issue(call, session)
    names = {"AssumedRoleId": user_id, "Arn": session_arn(role.account, role.name, name)}
    return principal_of(access_key, session), {**answer, "AssumedRoleUser": {**names}}
