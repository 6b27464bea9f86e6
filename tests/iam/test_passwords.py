"""Passwords of users, and signing in with them."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

import pytest
from botocore.exceptions import ClientError

from mys3d import limits
from mys3d.auth.passwords import SALT_BYTES, digest_of
from mys3d.auth.sessions import seal
from mys3d.errors import Rejected
from mys3d.iam.passwords import begin_by_password, check_login, choose_password, may_choose
from mys3d.policy.facts import Context
from mys3d.registry import queries
from mys3d.registry.commands import DeleteUser, SetPassword
from tests.iam.conftest import Caller, Make, assume, caller_within, refused
from tests.operations.conftest import NOW, Client
from tests.operations.test_audit_events import Heard

PASSWORD: Final = "correct horse"
OWN: Final = '{"Statement": {"Effect": "Allow", "Action": "iam:ChangePassword", "Resource": "*"}}'


async def set_password(store: Client, name: str, password: str) -> None:
    ports = store.services.ports
    user = queries.find_user(ports.registry.view(), name)
    assert user is not None
    digest = await digest_of(password, ports.entropy.token(SALT_BYTES)) if password else ""
    await ports.registry.propose(SetPassword(user.id, digest))


async def signed_in(store: Client, name: str, service: str = "sts", password: str = PASSWORD) -> Caller:
    """A caller with the credentials that a password gives."""
    found = await check_login(store.services, name, password)
    assert found is not None
    access_key, session = begin_by_password(store.services, found, 3600)
    assert session.ends_at == NOW + 3_600_000
    token = seal(store.services.vault, access_key, session, store.services.ports.entropy.token(12))
    return Caller(replace(store, access_key=access_key, secret=session.secret, token=token), service, token)


async def test_a_password_gives_credentials_of_its_user(client: Client, carol: Caller) -> None:
    await set_password(client, "carol", PASSWORD)
    session = await signed_in(client, "carol")
    assert (await session.get_caller_identity())["Arn"] == "arn:aws:iam::000000000000:user/team/carol"


@pytest.mark.parametrize(("name", "password"), [("carol", "correct Horse"), ("carol", ""), ("dan", PASSWORD)])
async def test_a_wrong_name_or_password_gives_nothing(client: Client, carol: Caller, name: str, password: str) -> None:
    await set_password(client, "carol", PASSWORD)
    assert await check_login(client.services, name, password) is None


async def test_a_user_without_password_cannot_sign_in(client: Client, carol: Caller) -> None:
    for password in ("", PASSWORD):
        assert await check_login(client.services, "carol", password) is None


@pytest.mark.parametrize("after", ["another one", PASSWORD, ""])
async def test_another_password_ends_the_sessions_of_the_one_before(client: Client, carol: Caller, after: str) -> None:
    """Also the same one set again."""
    await set_password(client, "carol", PASSWORD)
    session = await signed_in(client, "carol")
    await set_password(client, "carol", after)
    assert await refused(session.get_caller_identity()) == "ExpiredToken"


async def test_sessions_end_with_their_user(client: Client, carol: Caller) -> None:
    await set_password(client, "carol", PASSWORD)
    session = await signed_in(client, "carol")
    user = queries.find_user(client.services.ports.registry.view(), "carol")
    assert user is not None
    await client.services.ports.registry.propose(DeleteUser(user.id))
    assert await refused(session.get_caller_identity()) == "ExpiredToken"


async def test_a_role_that_a_password_session_assumes_ends_with_the_password(
    client: Client, carol: Caller, make_role: Make
) -> None:
    await make_role()
    await set_password(client, "carol", PASSWORD)
    role = caller_within(client, await assume(await signed_in(client, "carol")))
    assert (await role.get_caller_identity())["Arn"].endswith("assumed-role/Reader/build-7")
    await set_password(client, "carol", "another one")
    assert await refused(role.get_caller_identity()) == "ExpiredToken"


async def test_a_login_profile_is_created_changed_shown_and_deleted(client: Client, iam: Caller) -> None:
    await iam.create_user(UserName="carol")
    made = (await iam.create_login_profile(UserName="carol", Password=PASSWORD))["LoginProfile"]
    assert (made["UserName"], made["PasswordResetRequired"]) == ("carol", False)
    assert await refused(iam.create_login_profile(UserName="carol", Password=PASSWORD)) == "EntityAlreadyExists"
    assert (await iam.get_login_profile(UserName="carol"))["LoginProfile"] == made
    await iam.update_login_profile(UserName="carol", Password="another one")
    await iam.update_login_profile(UserName="carol", PasswordResetRequired=False)
    assert await check_login(client.services, "carol", PASSWORD) is None
    assert await check_login(client.services, "carol", "another one") is not None
    assert await refused(iam.delete_user(UserName="carol")) == "DeleteConflict"
    await iam.delete_login_profile(UserName="carol")
    assert await refused(iam.get_login_profile(UserName="carol")) == "NoSuchEntity"
    await iam.delete_user(UserName="carol")


async def test_what_a_password_cannot_be_is_refused(iam: Caller, carol: Caller) -> None:
    for wrong in ({"Password": "short"}, {}):
        assert await refused(iam.create_login_profile(UserName="carol", **wrong)) == "ValidationError"
    assert await refused(iam.create_login_profile(UserName="dora", Password=PASSWORD)) == "NoSuchEntity"
    assert await refused(iam.create_login_profile(Password=PASSWORD)) == "ValidationError"  # root


async def test_a_user_changes_its_own_password(client: Client, iam: Caller, carol: Caller, as_user: Any) -> None:
    await iam.create_login_profile(UserName="carol", Password=PASSWORD)
    own = as_user("CAROL")
    wanted = {"OldPassword": PASSWORD, "NewPassword": "another one"}
    assert await refused(own.change_password(**wanted)) == "AccessDenied"  # no policy allows it
    await iam.put_user_policy(UserName="carol", PolicyName="own", PolicyDocument=OWN)
    assert await refused(own.change_password(**wanted | {"OldPassword": "correct Horse"})) == "AccessDenied"
    await own.change_password(**wanted)
    assert await check_login(client.services, "carol", "another one") is not None


async def test_the_old_password_cannot_be_guessed(iam: Caller, carol: Caller, as_user: Any) -> None:
    await iam.create_login_profile(UserName="carol", Password=PASSWORD)
    await iam.put_user_policy(UserName="carol", PolicyName="own", PolicyDocument=OWN)
    messages = []
    for each in range(limits.sign_ins_at_once + 1):
        with pytest.raises(ClientError) as caught:
            await as_user("CAROL").change_password(OldPassword=f"guess {each}", NewPassword="another one")
        messages.append(str(caught.value))
    assert "incorrect" in messages[-2]
    assert "too many attempts" in messages[-1]


async def test_a_password_may_be_good_for_choosing_another_one_alone(client: Client, iam: Caller) -> None:
    await iam.create_user(UserName="carol")
    made = await iam.create_login_profile(UserName="carol", Password=PASSWORD, PasswordResetRequired=True)
    assert made["LoginProfile"]["PasswordResetRequired"] is True
    login = await check_login(client.services, "carol", PASSWORD)
    assert login is not None
    assert await may_choose(client.services, login, Context())
    with pytest.raises(Rejected, match="another password than"):
        await choose_password(client.services, login, PASSWORD)
    login = await choose_password(client.services, login, "another one")
    assert not login.password.must_change
    assert not await may_choose(client.services, login, Context())
    await iam.update_login_profile(UserName="carol", PasswordResetRequired=True)
    assert (await iam.get_login_profile(UserName="carol"))["LoginProfile"]["PasswordResetRequired"] is True
    await iam.update_login_profile(UserName="carol", Password=PASSWORD)
    assert (await iam.get_login_profile(UserName="carol"))["LoginProfile"]["PasswordResetRequired"] is False


async def test_no_log_contains_a_password(iam: Caller, with_ports: Callable[..., Any]) -> None:
    heard = Heard()
    iam.store = with_ports(iam.store, audit=heard)
    await iam.create_user(UserName="carol")
    await iam.create_login_profile(UserName="carol", Password=PASSWORD)
    assert heard[-1].operation == "CreateLoginProfile"
    assert PASSWORD not in repr(heard)
