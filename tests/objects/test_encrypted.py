"""Bodies that are encrypted while they arrive, and opened while they are read."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from mys3d import limits
from mys3d.auth.data_keys import DataKey
from mys3d.engine.budget import BufferBudget
from mys3d.engine.intake import Pause
from mys3d.engine.put import store_body
from mys3d.errors import Damaged
from mys3d.model.body import InlineBlobs
from mys3d.model.objects import Content, Sealing, Version
from mys3d.model.sealing import SEALED_PIECE_BYTES, sealed_length
from mys3d.objects.encrypted import Encrypted
from mys3d.objects.read import open_object

MakeGrid = Callable[[int], Awaitable[Any]]
SEALING = Sealing("AES256", "", b"")
KEY = Encrypted(SEALING, DataKey(b"k" * 32))
PIECE = limits.plain_piece_bytes
TEXT = bytes(range(251)) * (5 * PIECE // 251 + 1)


async def read(ports: Any, body: Any, length: int, key: Encrypted = KEY) -> bytes:
    version = Version(1, 1, True, 0, sealed_length(length), "", body, Content(""), sealing=key.sealing_for(length))
    found = open_object(ports, version, key).read(0, length)
    return b"".join([bytes(piece) async for piece in found])


@pytest.mark.parametrize("size", [0, 1, PIECE, PIECE + 1, limits.blob_bytes_max, 2 * limits.blob_bytes_max + 77])
async def test_a_body_opens_as_it_was_sealed(make_grid: MakeGrid, pieces: Any, size: int) -> None:
    ports = (await make_grid(1))[0].ports
    text = (TEXT * (size // len(TEXT) + 1))[:size]
    source = pieces(*[text[at : at + 50_000] for at in range(0, size, 50_000)])
    stored = await store_body(ports, BufferBudget(), source, KEY.encoder(frozenset()))
    assert (stored.size, stored.stored_size) == (size, sealed_length(size))
    assert await read(ports, stored.body, size) == text


class Slow:
    """A client that pauses after each piece."""

    def __init__(self, *pieces: bytes) -> None:
        self._left = [each for piece in pieces for each in (piece, None)]

    async def read(self) -> bytes:
        if not self._left:
            return b""
        piece = self._left.pop(0)
        if piece is None:
            raise Pause
        return piece


async def test_a_slow_client_that_others_wait_for_keeps_no_buffer(make_grid: MakeGrid) -> None:
    ports, budget = (await make_grid(1))[0].ports, BufferBudget(limits.blob_bytes_max)
    sent = [TEXT[at : at + 40_000] for at in range(0, len(TEXT), 40_000)]
    stored = await store_body(ports, budget, Slow(*sent), KEY.encoder(frozenset()))
    assert await read(ports, stored.body, len(TEXT)) == TEXT


@pytest.fixture
async def sealed(make_grid: MakeGrid, pieces: Any) -> tuple[Any, bytes]:
    """A grid, and the stored bytes of TEXT."""
    grid = await make_grid(1)
    stored = await store_body(grid[0].ports, BufferBudget(), pieces(TEXT), KEY.encoder(frozenset()))
    found = [await grid[0].ports.blobs.read(blob.digest, 0, blob.length) for blob in stored.body.blobs]
    return grid, b"".join(map(bytes, found))


CUT = SEALED_PIECE_BYTES


@pytest.mark.parametrize(
    "change",
    [
        lambda data: data[CUT : 2 * CUT] + data[:CUT] + data[2 * CUT :],
        lambda data: data[:CUT] + bytes([data[CUT] ^ 1]) + data[CUT + 1 :],
        lambda data: data[: 2 * CUT],
    ],
    ids=["reordered", "a changed bit", "cut off"],
)
async def test_what_was_changed_does_not_open(sealed: tuple[Any, bytes], change: Callable[[bytes], bytes]) -> None:
    grid, data = sealed
    changed = change(data)
    body = InlineBlobs((await grid.hold(changed, [0]),))
    length = 2 * PIECE if len(changed) == 2 * CUT else len(TEXT)
    with pytest.raises(Damaged, match="does not open"):
        await read(grid[0].ports, body, length)


async def test_bytes_that_are_missing_are_no_end(sealed: tuple[Any, bytes]) -> None:
    grid, data = sealed
    body = InlineBlobs((await grid.hold(data[: 2 * CUT], [0]),))
    with pytest.raises(Damaged, match="are missing"):
        await read(grid[0].ports, body, len(TEXT))


async def test_another_key_opens_nothing(sealed: tuple[Any, bytes]) -> None:
    grid, data = sealed
    body = InlineBlobs((await grid.hold(data, [0]),))
    with pytest.raises(Damaged):
        await read(grid[0].ports, body, len(TEXT), key=Encrypted(SEALING, DataKey(b"s" * 32)))
