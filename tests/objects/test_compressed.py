"""Bodies that are compressed while they arrive, and ranges of them. Whole requests: operations/test_compression.py."""

import hashlib
import struct
import tracemalloc
from copy import copy
from pathlib import Path
from random import Random

import pytest
import trio.testing

from mys3d import limits
from mys3d.engine.budget import BufferBudget
from mys3d.engine.intake import Pause
from mys3d.engine.put import store_body
from mys3d.errors import Damaged, Unavailable
from mys3d.model.body import InlineBlobs
from mys3d.model.digest import partition_of
from mys3d.model.objects import Content, Version
from mys3d.objects.codec import PLAIN
from mys3d.objects.compressed import _OFFSET, COMPRESSED, FRAME_BYTES, zstd
from mys3d.objects.read import open_object
from tests.coding import add_disks, put_coded, rotating, set_plan
from tests.engine.coded_grid import Coded
from tests.engine.test_intake import Known
from tests.grid import Pieces, read_small

FRAME, BLOB = FRAME_BYTES, limits.blob_bytes_max
NOISE = Random(1).randbytes(BLOB + 3 * FRAME)
LINES = b"".join(b'{"line": %d, "level": "info", "path": "/photos/%x"}\n' % (n, n * 7919) for n in range(5000))
STORED = Path(__file__).with_name("compressed_body.bin")  # written once; never regenerate it


def text(length: int) -> bytes:
    return (LINES * (length // len(LINES) + 1))[:length]


def version_of(body, size: int, length: int | None) -> Version:
    return Version(1, 1, True, 0, size, "", body, Content(""), original_length=length)


async def store(ports, source, budget=None, codec=COMPRESSED) -> Version:
    budget, encoder = budget or BufferBudget(), codec.encoder(frozenset())
    before = budget.free_bytes
    stored = await store_body(ports, budget, source, encoder)
    assert budget.free_bytes == before
    assert all(0 < blob.length <= BLOB for blob in stored.body.blobs)
    assert sum(blob.length for blob in stored.body.blobs) == stored.stored_size
    version = version_of(stored.body, stored.stored_size, codec.original_length(encoder))
    assert (version.length, stored.fingerprint) == (stored.size, hashlib.md5(await read(ports, version)).digest())
    return version


async def read(ports, version: Version, start: int = 0, stop: int | None = None) -> bytes:
    pieces = open_object(ports, version).read(start, version.length if stop is None else stop)
    return b"".join([piece async for piece in pieces])


def streamed(data: bytes, step: int = 50_000) -> Pieces:
    return Pieces(*[data[at : at + step] for at in range(0, len(data), step)])


@pytest.fixture
async def ports(make_grid):
    return (await make_grid(1))[0].ports


@pytest.mark.parametrize("source", [Known, streamed])
@pytest.mark.parametrize("length", [1000, FRAME, FRAME + 1, BLOB + 77])
async def test_text_shrinks_and_reads_back(ports, source, length):
    version = await store(ports, source(text(length)))
    assert version.size < length / 3
    assert await read(ports, version) == text(length)


@pytest.mark.parametrize("source", [Known, streamed])
@pytest.mark.parametrize("length", [0, 1, 1000, BLOB + 77])
async def test_what_does_not_shrink_is_a_plain_body_with_the_same_blobs(ports, source, length):
    version = await store(ports, source(NOISE[:length]))
    assert version == await store(ports, source(NOISE[:length]), codec=PLAIN)


async def test_noise_is_neither_copied_nor_compressed():
    batch = memoryview(NOISE)[: limits.hash_batch_bytes]
    (stored,) = await COMPRESSED.encoder(frozenset()).update([batch], len(batch))
    assert stored is batch


@pytest.mark.parametrize("source", [Known, streamed])
async def test_text_between_noise_is_compressed(ports, source):
    data = NOISE[: limits.MIB + 999] + text(limits.MIB) + NOISE[: 2 * limits.MIB + 5 * FRAME // 2]
    version = await store(ports, source(data))
    assert version.saved_bytes > 0.7 * limits.MIB
    assert await read(ports, version) == data


async def test_a_table_that_does_not_fit_into_the_last_blob_gets_its_own(ports):
    data = text(BLOB) + NOISE[:BLOB]
    version = await store(ports, Known(data))
    assert [blob.length for blob in version.body.blobs[1:]] == [BLOB, 8 * (2 * BLOB // FRAME - 1)]
    assert await read(ports, version, 2 * BLOB - 5) == data[-5:]


class Slow(Known):
    """A client that pauses once after each of these many bytes."""

    def __init__(self, data: bytes, *pauses: int) -> None:
        super().__init__(data, step=10_000)
        self._pauses = list(pauses)

    async def read_into(self, room: memoryview) -> int:
        if self._pauses and self._at >= self._pauses[0]:
            del self._pauses[0]
            raise Pause
        return await super().read_into(room)


async def test_a_blob_that_ends_early_for_a_slow_client_costs_one_frame(ports):
    data = text(20 * FRAME + 5)
    version = await store(ports, Slow(data, FRAME + 1, 7 * FRAME + 30_000), BufferBudget(BLOB))
    assert len(version.body.blobs) == 3
    assert 2 * FRAME < version.size < 2 * FRAME + len(data) / 4
    assert await read(ports, version) == data


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 40))])
async def test_any_mixture_is_encoded_in_its_buffer_wherever_its_client_pauses(ports, seed):
    dice = Random(seed)
    lengths = [dice.randrange(1, dice.choice((FRAME, limits.MIB, 2 * limits.MIB))) for _ in range(dice.randint(3, 9))]
    data = b"".join(dice.choice((text, bytes, dice.randbytes, dice.randbytes))(length) for length in lengths)
    pauses = sorted(dice.sample(range(len(data)), dice.randrange(6)))
    assert await read(ports, await store(ports, Slow(data, *pauses), BufferBudget(BLOB))) == data


class Stored:
    """Stored bytes without a node, and the ranges that were read of them."""

    def __init__(self, data: bytes, length: int, size: int | None = None) -> None:
        self._data, self.asked = data, []
        self._version = version_of(InlineBlobs(()), len(data) if size is None else size, length)

    def _read(self, body, start: int, stop: int) -> "Stored":
        self.asked.append((start, stop))
        stream = copy(self)
        stream._left = memoryview(self._data)[start:stop]
        return stream

    async def __anext__(self) -> memoryview:
        if not self._left:
            raise StopAsyncIteration
        piece, self._left = self._left[:30_000], self._left[30_000:]
        return piece

    def pieces(self, start: int = 0, stop: int | None = None):
        return COMPRESSED.decode(self._read, self._version.body, self._version, start, stop or self._version.length)

    async def read(self, start: int = 0, stop: int | None = None) -> bytes:
        return b"".join([piece async for piece in self.pieces(start, stop)])


def body_of(*frames: bytes) -> bytes:
    """As docs/formats/compression.md describes it."""
    starts = [sum(map(len, frames[:number])) for number in range(1, len(frames))]
    return b"".join(frames) + struct.pack(f">{len(starts)}Q", *starts)


async def test_a_range_reads_only_its_frames_and_their_offsets():
    frames = [zstd.compress(bytes([number]) * FRAME) for number in range(100)]
    stored, table = Stored(body_of(*frames), 100 * FRAME), sum(map(len, frames))
    assert await stored.read(41 * FRAME - 1, 41 * FRAME + 2) == b"())"
    first = sum(map(len, frames[:40]))
    assert stored.asked == [(table + 8 * 39, table + 8 * 42), (first, first + len(frames[40] + frames[41]))]


async def test_a_body_that_shrank_a_lot_comes_in_small_pieces_and_lets_other_tasks_run():
    pieces = Stored(body_of(*[zstd.compress(bytes(FRAME))] * 1000), 1000 * FRAME).pieces()
    for _ in range(3):
        assert len(await anext(pieces)) == limits.read_piece_bytes
    with trio.testing.assert_checkpoints():
        await anext(pieces)


async def test_stored_bytes_of_the_first_format_stay_readable(ports):
    """Two compressed frames, then a short one that is stored as it is."""
    data = b"".join(b"%d\n" % (number // 500) for number in range(50_000))[: 2 * FRAME]
    data += hashlib.shake_128(b"noise").digest(300)
    assert await Stored(STORED.read_bytes(), len(data)).read() == data
    written = await store(ports, Known(data))
    assert (await read_small(ports, written.body, 0, written.size))[-316:-16] == data[-300:]


def frame_of(descriptor: bytes, blocks_count: int, repeats: int = FRAME) -> bytes:
    """A frame of any header, with blocks that each repeat one byte. RFC 8878, 3.1.1."""
    blocks = [(repeats << 3 | 2 | (left == 1)).to_bytes(3, "little") + b"x" for left in range(blocks_count, 0, -1)]
    return b"\x28\xb5\x2f\xfd" + descriptor + b"".join(blocks)


def declaring(size: int, window_log: int = 16) -> bytes:
    return bytes([0xC0, (window_log - 10) << 3]) + size.to_bytes(8, "little")


GOOD = frame_of(declaring(FRAME), 1)
HOSTILE = {
    "declares a gigabyte": frame_of(declaring(2**30), 2**14 - 9),
    "declares little and holds a gigabyte": frame_of(declaring(FRAME), 2**14 - 9),
    "declares no size": frame_of(b"\x00\x30", 2**14 - 9),
    "wants a large window": frame_of(declaring(FRAME, 27), 2)[:-4],
    "holds less than it declares": frame_of(declaring(FRAME), 1, 100),
    "is followed by further frames": GOOD * 3000,
    "is followed by a byte": GOOD + b"\x00",
    "is cut off": zstd.compress(text(FRAME))[:-20],
    "is skippable": b"\x50\x2a\x4d\x18" + bytes(4),
    "is only a magic number": GOOD[:4],
    "is noise": NOISE[:5000],
}


@pytest.mark.parametrize("name", HOSTILE)
async def test_a_hostile_frame_is_damage_and_takes_little_memory(name):
    stored = Stored(body_of(GOOD, HOSTILE[name], GOOD), 3 * FRAME)
    assert await stored.read(0, FRAME) == await stored.read(2 * FRAME) == b"x" * FRAME
    tracemalloc.start()
    try:
        with pytest.raises(Damaged, match="frame 1 "):
            await stored.read(FRAME, FRAME + 1)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 5 * FRAME  # the frame, its joined pieces, the output, and the library's copy of unread input


async def test_a_frame_that_wants_a_large_window_is_refused_before_the_library_allocates_it():
    with pytest.raises(Damaged, match="too much memory"):
        await Stored(HOSTILE["wants a large window"], FRAME).read()


@pytest.mark.parametrize("offsets", [(0, 36), (36, 18), (18, 18), (18, 2**63), (2**64 - 1, 36), (17, 36), (18, 55)])
@pytest.mark.parametrize("span", [(0, 3 * FRAME), (FRAME, FRAME + 1)])
async def test_a_hostile_table_is_damage(offsets, span):
    assert len(GOOD) == 18
    with pytest.raises(Damaged):
        await Stored(GOOD * 3 + struct.pack(">2Q", *offsets), 3 * FRAME).read(*span)


async def test_a_body_that_is_too_short_is_damage_and_not_a_short_object():
    with pytest.raises(Damaged, match="shorter than its table"):
        await Stored(GOOD, 2**32).read()
    with pytest.raises(Damaged, match="too early"):
        await Stored(GOOD[:10], FRAME, size=len(GOOD)).read()


async def test_any_changed_byte_gives_damage_or_the_right_number_of_bytes():
    """Digests of blobs notice such changes first. Without them, the decoder still keeps to its bounds."""
    data, dice, outcomes = body_of(zstd.compress(text(FRAME)), GOOD, zstd.compress(text(900))), Random(2), set()
    for _ in range(200):
        changed = bytearray(data)
        changed[dice.choice((dice.randrange(len(data)), dice.randrange(-200, 20)))] ^= dice.randrange(1, 256)
        try:
            outcomes.add(len(await Stored(bytes(changed), 2 * FRAME + 900).read()))
        except Damaged:
            outcomes.add(None)
    assert outcomes == {None, 2 * FRAME + 900}


async def test_a_whole_download_notices_a_wrong_shard_in_the_blob_with_the_table(
    make_grid, without_threads, autojump_clock, monkeypatch
):
    grid, count = await make_grid(1), limits.coded_bytes_min // FRAME + 2
    data = NOISE[: count * FRAME]  # frames that are stored as they are, so zstd checks nothing
    stored = data + b"".join(_OFFSET.pack(number * FRAME) for number in range(1, count))
    plan = await set_plan(grid, rotating(add_disks(grid, 4), 12), 1)
    (blob,) = await put_coded(grid, "coded", stored)
    Coded(grid, blob, stored, plan.base[partition_of(blob.digest)]).falsify(1)
    ports, version = grid[0].ports, version_of(InlineBlobs((blob,)), len(stored), len(data))
    monkeypatch.setattr(ports.downloads, "may_hold_blob", lambda _: False)
    with pytest.raises(Unavailable, match="a shard is wrong"):
        await read(ports, version)
    assert await read(ports, version) == data
