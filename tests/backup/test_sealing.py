"""Only root's secret key opens what a backup keeps of secrets."""

import msgspec
import pytest

from mys3d.auth.keychain import openers_of
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.backup import sealing
from mys3d.errors import Unavailable
from mys3d.model.names import AccessKey
from mys3d.registry import queries
from tests.backup.conftest import CLUSTER_KEY, ROOT, SECRET, Origin


async def test_only_roots_key_opens_the_secrets(origin: Origin) -> None:
    sealed = sealing.seal(openers_of(queries.keyring(origin.rows), CLUSTER_KEY), ROOT, SECRET)
    assert sealing.unseal(sealed, "another secret") is None
    openers, there = sealing.unseal(sealed, SECRET), Vault(bytes([1]) * 32)
    found = queries.credential(origin.rows, ROOT)
    assert openers is not None and found is not None
    again = there.take_over(ROOT, found.sealed_secret, openers, bytes(NONCE_BYTES))
    assert again is not None and there.open(ROOT, again) == SECRET
    assert there.take_over(AccessKey("OTHER"), found.sealed_secret, openers, bytes(NONCE_BYTES)) is None
    assert CLUSTER_KEY not in msgspec.msgpack.encode(sealed)


async def test_keys_that_were_rotated_meanwhile_are_noticed(origin: Origin) -> None:
    with pytest.raises(Unavailable, match="not the current key"):
        openers_of(queries.keyring(origin.rows), bytes([9]) * 32)
