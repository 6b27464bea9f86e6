"""Tokens of temporary credentials."""

from typing import Any

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth import sessions
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.errors import S3Error
from mys3d.model.names import AccessKey, Instant, UserId
from mys3d.model.sessions import Session
from tests.world import FakeEntropy

KEY = AccessKey("ASIAEXAMPLE")
NONCE = bytes(range(NONCE_BYTES))
SESSION = Session("secret", UserId("a" * 64), False, "rdeploy", Instant(1000), Instant(2000), AccessKey("ANN"), b"mark")


@pytest.fixture
def vault() -> Vault:
    return Vault(bytes(32))


def refusal(vault: Vault, token: str, key: str = KEY, now: int = 1500) -> str:
    with pytest.raises(S3Error) as caught:
        sessions.unseal(vault, key, token, Instant(now))
    return caught.value.code


def test_a_token_is_opened_by_every_node_that_has_the_cluster_key(vault: Vault) -> None:
    token = sessions.seal(vault, KEY, SESSION, NONCE)
    assert sessions.unseal(Vault(bytes(32)), KEY, token, Instant(1999)) == SESSION


def test_a_token_ends(vault: Vault) -> None:
    assert refusal(vault, sessions.seal(vault, KEY, SESSION, NONCE), now=2000) == "ExpiredToken"


def test_a_token_belongs_to_its_access_key(vault: Vault) -> None:
    assert refusal(vault, sessions.seal(vault, KEY, SESSION, NONCE), "ASIAOTHER") == "InvalidToken"


@pytest.mark.parametrize(
    "token", ["", "A", "no token", "é" * 40, "AQAAAAA", "A" * (limits.session_token_chars_max + 1)]
)
def test_what_is_no_token_is_refused(vault: Vault, token: str) -> None:
    assert refusal(vault, token) == "InvalidToken"


@pytest.mark.parametrize("at", [0, 6, 20, 60, -2])
def test_a_changed_token_is_refused(vault: Vault, at: int) -> None:
    token = list(sessions.seal(vault, KEY, SESSION, NONCE))
    token[at] = "x" if token[at] != "x" else "y"
    assert refusal(vault, "".join(token)) == "InvalidToken"


def test_another_cluster_key_ends_all_sessions(vault: Vault) -> None:
    """Who knew the old key could seal any token, so none of them counts, whenever it says that it was issued."""
    token = sessions.seal(vault, KEY, SESSION, NONCE)
    vault.use(1, bytes([1]) * 32, bytes(32))
    assert refusal(vault, token) == "ExpiredToken"


def test_a_token_outlives_the_founding_of_the_keyring(vault: Vault) -> None:
    token = sessions.seal(vault, KEY, SESSION, NONCE)
    vault.use(1, bytes(32), None)
    assert sessions.unseal(vault, KEY, token, Instant(1999)) == SESSION


def test_a_token_names_the_cluster_key_that_it_needs(vault: Vault) -> None:
    vault.use(7, bytes([1]) * 32, None)
    assert sessions.generation_of(sessions.seal(vault, KEY, SESSION, NONCE)) == 7


def test_a_session_with_too_many_words_is_refused(vault: Vault) -> None:
    facts: Any = tuple((f"aws:principaltag/{FakeEntropy(each).token(100).hex()}", "x") for each in range(100))
    with pytest.raises(S3Error, match="PackedPolicyTooLarge"):
        sessions.seal(vault, KEY, replace(SESSION, facts=facts), NONCE)


def test_temporary_access_keys_are_recognisable_and_differ() -> None:
    entropy = FakeEntropy()
    first, second = sessions.new_access_key(entropy), sessions.new_access_key(entropy)
    assert first != second
    assert (first[:4], len(first)) == ("ASIA", 20)


def test_another_secret_has_another_mark() -> None:
    assert sessions.mark_of("secret") == sessions.mark_of("secret") != sessions.mark_of("Secret")
