"""Encrypted records: what was sent arrives, and nothing else does."""

import random

import pytest
from blake3 import blake3
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from mys3d.peers.records import RECORD_BYTES_MAX, RecordChannel, directions_of
from mys3d.runtime.buffers import Buffers

DIALLER, LISTENER = b"d" * 32, b"l" * 32


class Tube:
    """A pipe in memory that returns `step` bytes at a time, from one buffer as a socket's channel does."""

    def __init__(self, data=b"", step=16_384):
        self.data, self._buffer = bytearray(data), memoryview(bytearray(step))

    async def send(self, *pieces):
        self.data += b"".join(pieces)

    async def receive(self):
        return self._buffer[: await self.receive_into(self._buffer)]

    async def receive_into(self, room):
        count = min(len(room), len(self._buffer), len(self.data))
        room[:count] = self.data[:count]
        del self.data[:count]
        return count


def dialler(tube):
    return RecordChannel(tube, *directions_of(DIALLER, LISTENER), Buffers())


def listener(tube, secret=LISTENER):
    return RecordChannel(tube, *reversed(directions_of(DIALLER, secret)), Buffers())


async def records_of(*messages):
    tube, found = Tube(), []
    sender = dialler(tube)
    for message in messages:
        await sender.send(message)
        found.append(bytes(tube.data))
        tube.data.clear()
    return found


@pytest.mark.parametrize(("step", "size"), [(1, 50), (7, 17_000), (16_384, 2 * RECORD_BYTES_MAX + 1)])
async def test_bytes_arrive_in_order_however_they_are_cut_and_read(step, size):
    dice, tube = random.Random(step), Tube(step=step)
    sender, receiver = dialler(tube), listener(tube)
    pieces = [b"head", dice.randbytes(size), b"", b"tail"]
    for _ in range(4):
        await sender.send(*pieces)
    expected, found = b"".join(pieces) * 4, bytearray()
    while len(found) < len(expected):
        room = memoryview(bytearray(dice.choice([0, 3, size // 3, 2 * size])))
        found += room[: await receiver.receive_into(room)] if room else await receiver.receive()
    assert found == expected
    with pytest.raises(OSError, match="closed"):
        await receiver.receive()


async def test_records_have_the_documented_format_and_a_new_key_after_4096():
    records = await records_of(*[b"same"] * 4098)
    secret = blake3(DIALLER + LISTENER, derive_key_context="mys3d 2026 records of a bulk lane").digest()
    for number, first in ((0, 0), (4095, 0), (4096, 4096), (4097, 4096)):
        cipher = AESGCM(blake3(first.to_bytes(12), key=secret).digest())
        assert records[number] == b"\0\0\0\4" + cipher.encrypt(number.to_bytes(12), b"same", None)


async def test_a_record_that_is_changed_or_cut_at_any_byte_is_refused():
    first, second = await records_of(b"first", b"second")
    for at in range(len(first)):
        for wire in (first[:at], first[:at] + bytes([first[at] ^ 1]) + first[at + 1 :] + second):
            with pytest.raises(OSError):
                await listener(Tube(wire)).receive_into(memoryview(bytearray(100)))


async def test_a_record_counts_only_at_its_place_in_its_direction_of_its_connection():
    first, second = await records_of(b"first", b"second")
    repeated = listener(Tube(first + first))
    assert await repeated.receive() == b"first"
    for receiver in (repeated, listener(Tube(second)), dialler(Tube(first)), listener(Tube(first), b"x" * 32)):
        with pytest.raises(OSError, match="not encrypted by the other side"):
            await receiver.receive()


@pytest.mark.parametrize("size", [0, RECORD_BYTES_MAX + 1])
async def test_a_length_out_of_bounds_is_refused_before_it_takes_memory(size):
    with pytest.raises(OSError, match=f"found {size}"):
        await listener(Tube(size.to_bytes(4))).receive()
