"""Data sealed under a cluster key opens only with that key and for its purpose."""

from collections.abc import Callable
from typing import Any

import pytest

from mys3d.auth import cluster_keys
from mys3d.auth.cluster_keys import NONCE_BYTES, WrongKey

KEY, OTHER, NONCE = bytes(32), bytes([1]) * 32, bytes(range(NONCE_BYTES))


def test_a_fingerprint_tells_keys_apart() -> None:
    assert cluster_keys.fingerprint(KEY) == cluster_keys.fingerprint(bytes(32)) != cluster_keys.fingerprint(OTHER)
    assert len(cluster_keys.fingerprint(KEY)) == cluster_keys.FINGERPRINT_BYTES


def test_what_is_sealed_opens_for_its_purpose_under_its_key() -> None:
    sealed = cluster_keys.seal(KEY, b"purpose", b"secret", NONCE)
    assert b"secret" not in sealed
    assert cluster_keys.unseal(KEY, b"purpose", sealed) == b"secret"
    for key, purpose, found in ((OTHER, b"purpose", sealed), (KEY, b"another", sealed), (KEY, b"purpose", sealed[:9])):
        with pytest.raises(WrongKey):
            cluster_keys.unseal(key, purpose, found)


def test_an_envelope_opens_for_the_owner_of_the_certificate_alone(papers_of: Callable[[int], Any]) -> None:
    sealed = cluster_keys.enclose(KEY, papers_of(0).certificate)
    assert cluster_keys.disclose(sealed, papers_of(0).key) == KEY
    for found, number in ((sealed, 1), (sealed[:-1], 0), (b"", 0)):
        with pytest.raises(WrongKey):
            cluster_keys.disclose(found, papers_of(number).key)


def test_nothing_is_sealed_for_an_invalid_certificate() -> None:
    with pytest.raises(ValueError, match="asn1"):
        cluster_keys.enclose(KEY, b"nonsense")
