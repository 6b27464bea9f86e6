"""A cursor reveals nothing, and serves one request."""

import pytest

from mys3d.admin.buckets.sealed_cursors import SealedCursors
from mys3d.auth.vault import Vault
from mys3d.errors import Rejected
from tests.world import FakeEntropy


def cursors(subject: str = "photos", key: bytes = bytes(32)) -> SealedCursors[str]:
    return SealedCursors(Vault(key), FakeEntropy(), str, (subject,))


def test_cursors_have_one_length_and_keep_their_state() -> None:
    states = ["", "a\x01\x00", "é" * 100]
    sealed = list(map(cursors().seal, states))
    assert (list(map(cursors().open, sealed)), len(set(map(len, sealed)))) == (states, 1)


def test_other_text_and_the_cursor_of_another_request_or_key_are_refused() -> None:
    for text in ("é", "A", "AAAA", cursors("texts").seal("a"), cursors(key=b"x" * 32).seal("a")):
        with pytest.raises(Rejected):
            cursors().open(text)
