"""Receipts keep their form on the wire."""

import msgspec

from mys3d.ports.chains import Receipt, Result


def test_a_receipt_is_an_array_with_a_numbered_result():
    encoded = [msgspec.msgpack.encode(Receipt(7, b"digest", "a", "b", result)) for result in Result]
    assert list(map(msgspec.msgpack.decode, encoded)) == [[7, b"digest", "a", "b", number, ""] for number in (1, 2, 3)]
