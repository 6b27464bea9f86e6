"""The derivation never changes, because existing backups are sealed with it."""

from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

from mys3d.auth.slow_hash import derive_key


def test_the_key_is_that_of_scrypt_with_the_released_cost() -> None:
    assert derive_key("sécret", b"salt") == Scrypt(b"salt", 32, n=2**15, r=8, p=1).derive("sécret".encode())
