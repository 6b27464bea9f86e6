"""Digests of passwords."""

import pytest

from mys3d import limits
from mys3d.auth.passwords import SALT_BYTES, digest_of, is_right
from mys3d.errors import Rejected

SALT = bytes(range(SALT_BYTES))


async def test_a_password_is_known_by_its_digest() -> None:
    digest = await digest_of("correct horse", SALT)
    assert digest.startswith("$argon2id$v=19$m=19456,t=2,p=1$")
    assert "horse" not in digest
    assert len(digest) < limits.password_digest_bytes_max
    assert await is_right("correct horse", digest)
    assert not await is_right("correct Horse", digest)


async def test_equal_passwords_have_different_digests() -> None:
    assert await digest_of("correct horse", SALT) != await digest_of("correct horse", bytes(SALT_BYTES))


async def test_accents_may_be_written_in_two_ways() -> None:
    assert await is_right("cafe\u0301 noir", await digest_of("caf\u00e9 noir", SALT))


@pytest.mark.parametrize("password", ["", "A", "password", "x" * 1_000_000])
async def test_a_user_without_password_has_no_right_one(password: str) -> None:
    assert not await is_right(password, "")


async def test_a_longer_password_than_any_is_wrong() -> None:
    longest = "x" * limits.password_chars_max
    assert not await is_right(longest + "x", await digest_of(longest, SALT))


@pytest.mark.parametrize("password", ["", "7 chars", "x" * 129, "with\na line end", "\0" * 9])
async def test_some_passwords_cannot_be_chosen(password: str) -> None:
    with pytest.raises(Rejected, match="expected a password of 8 to 128 printable characters"):
        await digest_of(password, SALT)
