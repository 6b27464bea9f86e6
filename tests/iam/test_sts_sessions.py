"""How long temporary credentials last."""

from typing import Any

from mys3d.auth.sessions import mark_of, unseal
from mys3d.model.names import AccessKey, Instant, UserId
from mys3d.registry.commands import CreateKey
from tests.iam.conftest import Caller, caller_within, refused
from tests.operations.conftest import NOW, SECRET, Client


async def test_a_session_lasts_for_a_bounded_time(sts: Caller, carol: Caller) -> None:
    for seconds in (899, 129_601):
        assert await refused(carol.get_session_token(DurationSeconds=seconds)) == "ValidationError"
    long, short = await carol.get_session_token(DurationSeconds=129_600), await sts.get_session_token()
    other = await sts.assume_role(DurationSeconds=604_800)
    assert other["Credentials"]["Expiration"] == short["Credentials"]["Expiration"]
    assert (long["Credentials"]["Expiration"] - short["Credentials"]["Expiration"]).total_seconds() == 126_000


async def test_a_disabled_key_ends_its_sessions(client: Client, iam: Caller, carol: Caller) -> None:
    session = caller_within(client, await carol.get_session_token())
    await session.get_caller_identity()
    await iam.update_access_key(AccessKeyId="CAROL", Status="Inactive", UserName="carol")
    assert await refused(session.get_caller_identity()) == "ExpiredToken"


async def test_a_session_ends_with_the_secret_that_asked_for_it(client: Client, as_user: Any) -> None:
    """Also while the former secret of a key is still accepted."""
    services, key = client.services, AccessKey("ANN2")
    sealed = services.vault.seal(key, "a new secret", services.ports.entropy.token(12), SECRET, Instant(NOW + 1000))
    await services.ports.registry.propose(CreateKey(key, sealed, UserId("a" * 64)))
    for secret in ("a new secret", SECRET):
        found = (await as_user("ANN2", secret, "sts").get_session_token())["Credentials"]
        session = unseal(services.vault, found["AccessKeyId"], found["SessionToken"], NOW)
        assert session.key_mark == mark_of(secret)
