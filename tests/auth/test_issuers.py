"""Tokens of OpenID providers, and the keys that sign them."""

import json
from dataclasses import dataclass, field
from functools import cache
from typing import Any

import jwt
import pytest
import trio
import trio.testing
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from jwt.algorithms import ECAlgorithm, RSAAlgorithm

from mys3d import limits
from mys3d.auth.issuers import Issuers, Page, issuer_of
from mys3d.errors import S3Error, Unavailable
from mys3d.model.names import Instant
from tests.world import DATE

ISSUER = "https://id.example/realms/ci"
NOW = DATE // 1000


@dataclass
class Watch:
    """ports.Clock: it goes on when a test says so."""

    seconds: float = 0.0

    def now(self) -> Instant:
        return Instant(DATE + int(self.seconds * 1000))

    def monotonic(self) -> float:
        return self.seconds


@cache
def private_key(name: str) -> Any:
    return ec.generate_private_key(ec.SECP256R1()) if name.startswith("ec") else rsa.generate_private_key(65537, 2048)


def jwk(name: str, **fields: object) -> dict[str, object]:
    algorithm = ECAlgorithm if name.startswith("ec") else RSAAlgorithm
    return {**algorithm.to_jwk(private_key(name).public_key(), as_dict=True), "kid": name, **fields}


def signed(key: str = "ec1", *, kid: str | None = None, algorithm: str | None = None, **claims: object) -> str:
    given = {"iss": ISSUER, "sub": "repo:a/b", "aud": "mys3d", "iat": NOW, "exp": NOW + 60, **claims}
    kind = algorithm or ("ES256" if key.startswith("ec") else "RS256")
    headers = {} if kid == "" else {"kid": kid or key}
    return jwt.encode(
        {name: value for name, value in given.items() if value is not None}, private_key(key), kind, headers
    )


@dataclass
class Provider:
    """A provider of tokens, as it answers."""

    keys: list[dict[str, object]] = field(default_factory=lambda: [jwk("ec1")])
    name: str = ISSUER
    keys_url: str = f"{ISSUER}/keys"
    fresh_seconds: float | None = None
    is_down: bool = False
    asked: list[str] = field(default_factory=list)

    async def fetch(self, url: str) -> Page:
        await trio.lowlevel.checkpoint()
        self.asked.append(url)
        if self.is_down:
            raise Unavailable("connection refused")
        if url == self.keys_url:
            return Page(json.dumps({"keys": self.keys}).encode(), self.fresh_seconds)
        assert url == f"{ISSUER}/.well-known/openid-configuration"
        return Page(json.dumps({"issuer": self.name, "jwks_uri": self.keys_url, "more": []}).encode(), None)


@pytest.fixture
def provider() -> Provider:
    return Provider()


@pytest.fixture
def watch() -> Watch:
    return Watch()


@pytest.fixture
def issuers(provider: Provider, watch: Watch) -> Issuers:
    return Issuers(watch, provider.fetch)


async def refusal(issuers: Issuers, token: str) -> S3Error:
    with pytest.raises(S3Error) as caught:
        await issuers.claims(ISSUER, token)
    return caught.value


@pytest.mark.parametrize(("key", "algorithm"), [("ec1", "ES256"), ("rsa1", "RS256"), ("rsa1", "PS512")])
async def test_a_signed_token_tells_its_claims(issuers: Issuers, provider: Provider, key: str, algorithm: str) -> None:
    provider.keys = [jwk("ec1"), jwk("rsa1"), jwk("ec2", use="enc")]
    claims = await issuers.claims(ISSUER, signed(key, algorithm=algorithm))
    assert claims["sub"] == "repo:a/b"


async def test_the_keys_are_fetched_once_for_many_tokens_at_a_time(issuers: Issuers, provider: Provider) -> None:
    async with trio.open_nursery() as nursery:
        for _ in range(5):
            nursery.start_soon(issuers.claims, ISSUER, signed())
    assert len(provider.asked) == 2


async def test_a_new_key_is_found_and_an_old_one_forgotten(issuers: Issuers, provider: Provider, watch: Watch) -> None:
    await issuers.claims(ISSUER, signed())
    provider.keys = [jwk("ec2")]
    watch.seconds += limits.issuer_pause_seconds
    assert await issuers.claims(ISSUER, signed("ec2", iat=None))
    assert "no key of its provider" in (await refusal(issuers, signed())).message


async def test_a_key_is_called_unknown_only_after_a_refresh_for_it(
    issuers: Issuers, provider: Provider, watch: Watch
) -> None:
    codes = [(await refusal(issuers, signed(kid=kid))).code for kid in ("none", "none", "other", "third")]
    assert codes == ["InvalidIdentityToken"] * 2 + ["IDPCommunicationError"] * 2
    provider.keys.append(jwk("ec2"))
    assert (await refusal(issuers, signed("ec2"))).code == "IDPCommunicationError"
    assert len(provider.asked) == 2
    watch.seconds += limits.issuer_retry_seconds
    assert await issuers.claims(ISSUER, signed("ec2"))


async def test_a_key_that_is_replaced_under_its_id_is_found(issuers: Issuers, provider: Provider, watch: Watch) -> None:
    await issuers.claims(ISSUER, signed())
    provider.keys, watch.seconds = [jwk("ec2", kid="ec1")], limits.issuer_retry_seconds
    assert await issuers.claims(ISSUER, signed("ec2", kid="ec1"))


async def test_providers_that_never_worked_do_not_evict_cached_keys(
    issuers: Issuers, provider: Provider, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "issuers_kept", 2)
    await issuers.claims(ISSUER, signed())
    provider.is_down = True
    for number in range(3):
        with pytest.raises(S3Error, match="IDPCommunicationError"):
            await issuers.description(f"https://other.example/{number}")
    assert await issuers.claims(ISSUER, signed())


async def test_keys_are_used_for_as_long_as_their_provider_says(
    issuers: Issuers, provider: Provider, watch: Watch
) -> None:
    provider.fresh_seconds = 120.0
    for _ in range(4):
        await issuers.claims(ISSUER, signed(exp=NOW + 1000))
        watch.seconds += 50
    assert len(provider.asked) == 4


async def test_a_provider_that_does_not_answer_is_not_asked_by_every_caller(
    issuers: Issuers, provider: Provider, watch: Watch
) -> None:
    provider.is_down = True
    for _ in range(3):
        assert (await refusal(issuers, signed())).code == "IDPCommunicationError"
    assert len(provider.asked) == 1
    provider.is_down = False
    watch.seconds += limits.issuer_pause_seconds
    assert await issuers.claims(ISSUER, signed())


@pytest.mark.parametrize(
    ("field_name", "value"), [("name", "https://evil.example"), ("keys_url", "http://id.example/keys")]
)
async def test_a_provider_with_another_name_or_with_open_keys_is_refused(
    issuers: Issuers, provider: Provider, field_name: str, value: str
) -> None:
    setattr(provider, field_name, value)
    assert (await refusal(issuers, signed())).code == "IDPCommunicationError"


@pytest.mark.parametrize(
    ("claims", "code"),
    [
        ({"exp": NOW}, "ExpiredTokenException"),
        ({"exp": None}, "InvalidIdentityToken"),
        ({"exp": True}, "InvalidIdentityToken"),
        ({"nbf": NOW + 3600}, "InvalidIdentityToken"),
        ({"iss": "https://evil.example"}, "InvalidIdentityToken"),
    ],
)
async def test_a_token_is_valid_for_its_issuer_and_time_alone(issuers: Issuers, claims: Any, code: str) -> None:
    assert (await refusal(issuers, signed(**claims))).code == code


async def test_a_token_signed_by_another_key_of_that_name_is_refused(issuers: Issuers) -> None:
    assert (await refusal(issuers, signed("ec2", kid="ec1"))).code == "InvalidIdentityToken"


async def test_a_public_key_is_no_secret(issuers: Issuers) -> None:
    for kind, key in (("HS256", "x" * 32), ("none", None)):
        token = jwt.encode({"iss": ISSUER, "exp": NOW + 60}, key, kind, {"kid": "ec1"})
        assert "expected a signature of the kind" in (await refusal(issuers, token)).message


async def test_a_single_key_needs_no_name(issuers: Issuers, provider: Provider, watch: Watch) -> None:
    assert await issuers.claims(ISSUER, signed(kid=""))
    provider.keys.append(jwk("ec2"))
    watch.seconds += limits.issuer_keys_seconds
    assert (await refusal(issuers, signed(kid="", exp=NOW + 9000))).code == "InvalidIdentityToken"


def test_the_issuer_of_a_token_is_read_before_it_is_verified() -> None:
    assert issuer_of(signed()) == ISSUER


@pytest.mark.parametrize("token", ["", "a.b", "a.b.c", "e30.e30.x", "e30.W10.x", "x" * 20_001])
def test_what_is_no_token_has_no_issuer(token: str) -> None:
    with pytest.raises(S3Error, match="InvalidIdentityToken"):
        issuer_of(token)


@pytest.mark.parametrize("fresh_seconds", [0, 600])
async def test_cached_keys_outlast_failing_refreshes_for_a_limited_time(
    issuers: Issuers, provider: Provider, watch: Watch, fresh_seconds: int
) -> None:
    provider.fresh_seconds, token = fresh_seconds, signed(exp=NOW + 99_999)
    await issuers.claims(ISSUER, token)
    end = fresh_seconds + limits.issuer_stale_seconds
    watch.seconds, provider.is_down = end - 1, True
    assert await issuers.claims(ISSUER, token)
    assert (await refusal(issuers, signed("ec2"))).code == "IDPCommunicationError"
    assert len(provider.asked) == 3
    assert issuers.outages() == [(ISSUER, "connection refused", watch.now(), DATE + end * 1000)]
    watch.seconds = end
    assert (await refusal(issuers, token)).code == "IDPCommunicationError"


async def test_callers_with_a_cached_key_do_not_queue_behind_a_provider_that_hangs(
    watch: Watch, nursery: trio.Nursery
) -> None:
    provider, is_answering = Provider(fresh_seconds=0), trio.Event()

    async def fetch(url: str) -> Page:
        if len(provider.asked) == 3:
            await is_answering.wait()
        return await provider.fetch(url)

    issuers = Issuers(watch, fetch)
    for provider.is_down in (False, True):
        await issuers.description(ISSUER)
        watch.seconds += limits.issuer_pause_seconds
    nursery.start_soon(issuers.retry_failing)
    await trio.testing.wait_all_tasks_blocked()
    assert await issuers.claims(ISSUER, signed(exp=NOW + 999))
    is_answering.set()


@pytest.mark.parametrize("trouble", [{"name": "INNER"}, {"keys_url": "http://INNER"}, {"is_down": True}])
async def test_the_caller_learns_nothing_of_what_a_server_answers(watch: Watch, trouble: dict[str, Any]) -> None:
    error = await refusal(Issuers(watch, Provider(**trouble).fetch), signed())
    assert error.message == f"{ISSUER}: its keys cannot be read. The log of the node says why."


@pytest.mark.parametrize("key", [{"crv": "INNER"}, {"x": 7}, {"alg": "INNER"}, {"kid": "INNER"}])
async def test_the_caller_learns_nothing_of_the_keys_of_a_server(watch: Watch, key: dict[str, Any]) -> None:
    error = await refusal(Issuers(watch, Provider([jwk("ec1") | key]).fetch), signed())
    assert error.message == "The web identity token cannot be used: no key of its provider has signed it"


async def test_a_stored_url_with_a_query_is_not_fetched(issuers: Issuers, provider: Provider) -> None:
    with pytest.raises(S3Error, match="IDPCommunicationError"):
        await issuers.claims("http://inner.invalid/any?x=", signed())
    assert provider.asked == []
