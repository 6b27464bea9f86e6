"""A node's own copy of the cluster's secrets follows the registry."""

from collections.abc import Callable
from typing import Any

import pytest

from mys3d.auth import cluster_keys
from mys3d.auth.cluster_keys import NONCE_BYTES
from mys3d.auth.keychain import AUTHORITY, FORMER, Keychain
from mys3d.auth.vault import Vault
from mys3d.errors import Unavailable
from mys3d.model.access import Authority, Envelope, Keyring
from mys3d.model.names import AccessKey, NodeId

OLD, NEW, NONCE = bytes(32), bytes([1]) * 32, bytes(NONCE_BYTES)
ALICE = AccessKey("ALICE")


@pytest.fixture
def keys(papers_of: Callable[[int], Any]) -> Keychain:
    return Keychain(NodeId("n0"), papers_of(0).key, OLD, Authority(b"old", b"old key"), Vault(OLD))


def ring(key: bytes, generation: int, *envelopes: Envelope, former: bytes = b"") -> Keyring:
    sealed = cluster_keys.seal(key, AUTHORITY, b"new key", NONCE)
    return Keyring(1, generation, cluster_keys.fingerprint(key), b"new", sealed, envelopes, former)


def test_without_a_keyring_a_node_has_what_is_on_its_disk(keys: Keychain) -> None:
    assert not keys.follow(None)
    assert (keys.cluster_key, keys.authority.certificate, keys.is_registered) == (OLD, b"old", False)


def test_a_keyring_of_the_same_key_tells_the_authority(keys: Keychain) -> None:
    assert keys.follow(ring(OLD, 1))
    assert (keys.cluster_key, keys.authority, keys.vault.generation) == (OLD, Authority(b"new", b"new key"), 1)
    assert not keys.follow(ring(OLD, 1))


def test_the_next_key_comes_in_an_envelope_and_secrets_under_both_open(
    keys: Keychain, papers_of: Callable[[int], Any]
) -> None:
    before = keys.vault.seal(ALICE, "secret", NONCE)
    envelopes = [Envelope(NodeId(f"n{at}"), cluster_keys.enclose(NEW, papers_of(at).certificate)) for at in (1, 0)]
    former = cluster_keys.seal(NEW, FORMER, OLD, NONCE)
    assert keys.follow(ring(NEW, 2, *envelopes, former=former))
    assert (keys.cluster_key, keys.vault.generation) == (NEW, 2)
    assert keys.vault.open(ALICE, before) == "secret" and not keys.vault.is_present(ALICE, before)
    assert not keys.follow(ring(NEW, 2, *envelopes))
    assert keys.vault.is_present(ALICE, keys.vault.seal(ALICE, "secret", NONCE))


@pytest.mark.parametrize("name", ["n0", "n1"])
def test_a_node_without_an_envelope_keeps_its_key_and_issues_no_certificates(
    keys: Keychain, papers_of: Callable[[int], Any], name: str
) -> None:
    keyring = ring(NEW, 2, Envelope(NodeId(name), cluster_keys.enclose(NEW, papers_of(1).certificate)))
    assert keys.follow(keyring) and not keys.follow(keyring)
    assert (keys.cluster_key, keys.authority, keys.is_registered) == (OLD, Authority(b"old", b""), False)
    with pytest.raises(Unavailable, match="send this to another node"):
        keys.check(keyring)
