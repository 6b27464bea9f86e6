"""Passwords of users, and signing in with them.        Floor: iam. Called by: front, the console.

Law: a password opens the console and nothing else: requests to S3 and IAM are signed. Another password ends the
sessions that the one before began. No answer and no log contains one.
Source: IAM API Reference, CreateLoginProfile and its kin, ChangePassword.
"""

from typing import Annotated, NamedTuple

from msgspec import Meta

from mys3d.admin.access.passwords import put_password
from mys3d.admin.access.users import new_secret
from mys3d.api.services import Services
from mys3d.auth.decisions import decide_now
from mys3d.auth.identities import acting_as, identified
from mys3d.auth.passwords import is_right
from mys3d.auth.sessions import mark_of, new_access_key
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.iam.actions import IAM, action
from mys3d.iam.entities import Name
from mys3d.iam.users import credential_for, owner_of, user_or_caller
from mys3d.iam.wire import Parameters
from mys3d.messages import Message
from mys3d.model.access import Password, User, bare
from mys3d.model.declarations import Impact
from mys3d.model.names import AccessKey, Instant, UserId
from mys3d.model.sessions import Session
from mys3d.operations.call import Call
from mys3d.policy.decide import Resource
from mys3d.policy.facts import Context, arn_of
from mys3d.registry import queries
from mys3d.registry.commands import SetPassword
from mys3d.s3 import dates
from mys3d.s3.xml import Tree

_Text = Annotated[str, Meta(min_length=1, max_length=128)]


class OfProfile(Parameters, frozen=True, kw_only=True):
    """The parameters of an action on the password of one user."""

    user_name: Name | None = None  # None: the caller


class CreateLoginProfile(OfProfile, frozen=True, kw_only=True):
    password: Annotated[str, Meta(max_length=128)] = ""
    password_reset_required: bool = False


class UpdateLoginProfile(OfProfile, frozen=True, kw_only=True):
    password: Annotated[str, Meta(max_length=128)] = ""  # empty: as it is
    password_reset_required: bool | None = None  # None: as it is, and false for another password


class GetLoginProfile(OfProfile, frozen=True):
    pass


class DeleteLoginProfile(OfProfile, frozen=True):
    pass


class ChangePassword(Parameters, frozen=True, kw_only=True):
    old_password: _Text
    new_password: _Text


def _on(call: Call, request: OfProfile) -> str:
    return user_or_caller(call, request.user_name)


@action(IAM, CreateLoginProfile, Impact.GRANT, on=_on, grants=credential_for, secrets=("Password",))
async def create_login_profile(call: Call, request: CreateLoginProfile) -> Tree:
    if not request.password:
        raise S3Error("ValidationError", "Password: expected one for the user.")
    user, name = _user_of(call, request)
    if queries.password(call.services.ports.registry.view(), user) is not None:
        raise S3Error("EntityAlreadyExists", f"Login Profile for user {name} already exists.")
    must_change = request.password_reset_required
    await put_password(call.services.ports, user, request.password, "", must_change=must_change)
    return _shown(call, request)


@action(IAM, UpdateLoginProfile, Impact.GRANT, on=_on, grants=credential_for, secrets=("Password",))
async def update_login_profile(call: Call, request: UpdateLoginProfile) -> None:
    user, before = _find(call, request)
    must_change, ports = request.password_reset_required, call.services.ports
    if request.password:
        await put_password(ports, user, request.password, before.digest, must_change=bool(must_change))
    elif must_change is not None:
        await ports.registry.propose(SetPassword(user, before.digest, before.digest, must_change))


@action(IAM, GetLoginProfile, Impact.READ, on=_on)
async def get_login_profile(call: Call, request: GetLoginProfile) -> Tree:
    return _shown(call, request)


@action(IAM, DeleteLoginProfile, Impact.CHANGE, on=_on)
async def delete_login_profile(call: Call, request: DeleteLoginProfile) -> None:
    user, before = _find(call, request)
    await put_password(call.services.ports, user, "", before.digest)


@action(
    IAM,
    ChangePassword,
    Impact.CHANGE,
    on=lambda call, _: user_or_caller(call, None),
    secrets=("OldPassword", "NewPassword"),
)
async def change_password(call: Call, request: ChangePassword) -> None:
    """Grants nothing: who knows the present password can choose another one in the console as well."""
    services, user, address = call.services, _find(call, OfProfile())[0], call.context.address
    if seconds := services.attempts.begin(user, address, services.ports.clock.monotonic()):
        raise S3Error("AccessDenied", f"There were too many attempts: try again in {seconds} seconds.")
    login = await check_login(services, user, request.old_password)
    if login is None:
        raise S3Error("AccessDenied", "The old password was incorrect.")
    services.attempts.succeeded(user, address)
    await choose_password(services, login, request.new_password)


def _user_of(call: Call, request: OfProfile) -> tuple[UserId, str]:
    """Raises S3Error: NoSuchEntity, ValidationError."""
    user, name = owner_of(call, request.user_name)
    if queries.user(call.services.ports.registry.view(), user) is None:
        raise S3Error("ValidationError", "Root has no password: it signs in with its access key, or by a link.")
    return user, name


def _find(call: Call, request: OfProfile) -> tuple[UserId, Password]:
    """A user that has a password. Raises S3Error: NoSuchEntity, ValidationError."""
    user, name = _user_of(call, request)
    found = queries.password(call.services.ports.registry.view(), user)
    if found is None:
        raise S3Error("NoSuchEntity", f"Login Profile for User {name} cannot be found.")
    return user, found


def _shown(call: Call, request: OfProfile) -> Tree:
    name = _user_of(call, request)[1]
    found = _find(call, request)[1]
    created, must_change = dates.iso_date(found.created_at), str(found.must_change).lower()
    return {"LoginProfile": {"UserName": name, "CreateDate": created, "PasswordResetRequired": must_change}}


class Login(NamedTuple):
    """A user who has shown the right password."""

    user: User
    password: Password


async def check_login(services: Services, name: str, password: str) -> Login | None:
    """`name`: or an e-mail address. None: the name or the password is wrong, which costs the same. Root has none.

    Raises Unavailable.
    """
    registry = services.ports.registry
    await registry.barrier()
    user = queries.find_user(registry.view(), name)
    found = None if user is None else queries.password(registry.view(), user.id)
    is_accepted = await is_right(password, "" if found is None else found.digest)
    return None if user is None or found is None or not is_accepted else Login(user, found)


def begin_by_password(services: Services, login: Login, seconds: int) -> tuple[AccessKey, Session]:
    """Temporary credentials of a user. They end in `seconds`, or with the password."""
    assert not login.password.must_change, "this password is good for choosing another one"
    ports = services.ports
    who, now = acting_as(ports.registry.view(), login.user.id), ports.clock.now()
    session = Session(
        secret=new_secret(ports.entropy),
        user=who.user,
        is_root=False,
        member=who.member,
        issued_at=now,
        ends_at=Instant(now + seconds * 1000),
        key=AccessKey(""),
        key_mark=mark_of(login.password.digest),
        login=login.user.id,
    )
    return new_access_key(ports.entropy), session


async def may_choose(services: Services, login: Login, context: Context) -> bool:
    """True when a user may choose another password: always if it has to, else as policies say."""
    view = services.ports.registry.view()
    who = identified(view, acting_as(view, login.user.id))
    own = arn_of(who, bare(login.user.name)) if who.member else f"arn:aws:iam::{who.account}:root"
    verdict = await decide_now(services.ports, who, "iam:ChangePassword", Resource(arn=own or ""), context)
    return login.password.must_change or verdict.is_allowed


async def choose_password(services: Services, login: Login, password: str) -> Login:
    """Give a user another password. Returns the login with it. Sessions of the one before end.

    Raises Rejected (NO_SUCH_USER, RIGHTS_CHANGED, INVALID_COMMAND), Unavailable, OutcomeUnknown.
    """
    registry = services.ports.registry
    if login.password.must_change and await is_right(password, login.password.digest):
        raise Rejected(Reason.INVALID_COMMAND, Message("users.same-password"))
    await put_password(services.ports, login.user.id, password, login.password.digest)
    found = queries.password(registry.view(), login.user.id)
    if found is None:
        raise Rejected(Reason.RIGHTS_CHANGED, Message("users.password-removed-meanwhile"))
    return Login(login.user, found)
