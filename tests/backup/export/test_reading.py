"""Objects are verified and decrypted."""

from typing import Any

import pytest
from msgspec.structs import replace

from mys3d.auth import data_keys
from mys3d.auth.data_keys import DataKey
from mys3d.auth.vault import Vault, opener_of
from mys3d.backup.export.reading import Keys, ObjectReader
from mys3d.errors import Unavailable
from mys3d.model.encryption import Method
from mys3d.model.objects import Sealing, Version
from mys3d.objects.encrypted import _Encrypting
from mys3d.ports.outside import WrappingKey
from mys3d.registry import keys
from tests.backup.export.conftest import Stored

TEXT = bytes(range(256)) * 600


async def read(stored: Stored, version: Version, with_keys: Keys | None = None) -> bytes:
    reader = ObjectReader(stored.inventory(), stored.read, with_keys or Keys())
    return b"".join([bytes(piece) async for piece in await reader.open(version)])


async def encrypted(stored: Stored, sealing: Sealing, key: DataKey) -> Version:
    hashes = _Encrypting(frozenset(), key, has_md5_fingerprint=sealing.method == Method.CLUSTER)
    data = b"".join([*await hashes.update([TEXT], len(TEXT)), *hashes.finish()])
    return stored.put("k", data[:70_000], data[70_000:], sealing=replace(sealing, length=len(TEXT)))


async def test_another_copy_is_used_if_one_is_damaged_or_missing(stored: Stored) -> None:
    version = stored.put("k", b"one", b"two", file="a")
    stored.hold("b", b"two")
    stored.hold("c", b"two")
    stored.contents["a"] = b"onetwO"
    del stored.contents["b"]
    assert await read(stored, version) == b"onetwo"
    stored.contents["c"] = b"tw"
    with pytest.raises(Unavailable, match=r"a: the blob at offset 3 is damaged; b: the file is missing; c: the blob"):
        await read(stored, version)


async def test_the_key_ring_is_opened_with_the_openers(stored: Stored, make_grid: Any) -> None:
    ports = (await make_grid(1))[0].ports
    sealing, key = await data_keys.new_key(ports, Vault(b"k" * 32), Sealing(Method.CLUSTER, "", b""))
    stored.rows |= ports.registry.view().scan(*keys.stretch(keys.ENCRYPTION_KEYS))
    version = await encrypted(stored, sealing, key)
    assert await read(stored, version, Keys([bytes(32), opener_of(b"k" * 32)])) == TEXT
    with pytest.raises(Unavailable, match="does not open"):
        await read(stored, version, Keys([bytes(32)]))
    assert "root's secret key" in ObjectReader(stored.inventory(), stored.read, Keys()).missing_key(sealing)


async def test_each_key_of_a_customer_is_tried(stored: Stored, make_grid: Any) -> None:
    sealing, key = data_keys.new_for_customer((await make_grid(1))[0].ports, b"c" * 32)
    assert await read(stored, await encrypted(stored, sealing, key), Keys(customer_keys=[bytes(32), b"c" * 32])) == TEXT
    assert "SSE-C" in ObjectReader(stored.inventory(), stored.read, Keys(customer_keys=[bytes(32)])).missing_key(
        sealing
    )


async def test_a_key_server_that_fails_is_asked_once_for_each_key(stored: Stored) -> None:
    asked = []

    class Down:
        async def wrapping_key(self, name: str) -> WrappingKey:
            raise AssertionError("an export makes no keys")

        async def unwrap(self, name: str, wrapped: str) -> WrappingKey:
            asked.append(wrapped)
            raise Unavailable("it is sealed")

    server = ObjectReader(stored.inventory(), stored.read, Keys(server=Down())).key_server
    assert server is not None
    for wrapped in "aab":
        with pytest.raises(Unavailable, match="it is sealed"):
            await server.unwrap("key", wrapped)
    assert asked == ["a", "b"]
