"""Nothing that was computed is returned unless it gives the blob's digest."""

from random import Random

import pytest

from mys3d import limits
from mys3d.erasure import isal
from mys3d.erasure.shards import decode, encode, rebuild
from mys3d.errors import Damaged
from mys3d.model.digest import piece_digests
from mys3d.model.shards import shard_bytes
from tests.coding import content


@pytest.mark.parametrize("length", [limits.coded_bytes_min, 600_000, 1 << 20, limits.blob_bytes_max - 1])
def test_any_eight_shards_give_the_blob(length):
    blob, data = content(1, length)
    shards = encode(blob, data, [*range(19), 127])
    assert {len(shard.data) for shard in shards} == {shard_bytes(length)}
    assert all(shard.pieces == piece_digests([shard.data], len(shard.data)) != () for shard in shards)
    for chosen in (shards[:8], shards[-8:], Random(length).sample(shards, 8)):
        assert decode(blob, {shard.number: shard.data for shard in chosen}) == data


def test_a_shard_does_not_depend_on_the_others_that_are_made():
    blob, data = content(2)
    assert encode(blob, data, [11, 3]) == [encode(blob, data, range(16))[number] for number in (11, 3)]


@pytest.mark.parametrize("length", [limits.coded_bytes_min, limits.MIB])
@pytest.mark.parametrize("piece_bytes", [1000, 65_552, limits.MIB // 8, 400_000])
def test_a_blob_in_pieces_has_the_same_shards(length, piece_bytes):
    blob, data = content(2, length)
    pieces = [data[start : start + piece_bytes] for start in range(0, length, piece_bytes)]
    assert encode(blob, [b"", *pieces, b""], range(10)) == encode(blob, data, range(10))


def test_only_a_shard_that_spans_pieces_is_copied():
    blob, data = content(2, limits.MIB)
    first, second = data[:200_000], data[200_000:]
    owners = [shard.data.obj for shard in encode(blob, [first, second], range(8))]
    assert [owner is first or owner is second for owner in owners] == [True, False, *[True] * 6]


def test_the_padding_is_zeros_in_a_buffer_that_was_used_before():
    encode(*content(1, 600_064), range(16))
    blob, data = content(2, 600_001)
    assert bytes(encode(blob, data, [7])[0].data) == data[7 * shard_bytes(blob.length) :] + bytes(63)


@pytest.mark.parametrize(("number", "at"), [(0, 0), (7, -1), (8, 5), (8, -1)])
def test_a_wrong_bit_is_found_even_in_the_padding(number, at):
    blob, data = content(3)
    shards = {shard.number: bytearray(shard.data) for shard in encode(blob, data, [0, *range(2, 9)])}
    shards[number][at] ^= 1
    with pytest.raises(Damaged):
        decode(blob, shards)


def test_a_shard_of_another_length_is_damage():
    blob, data = content(3)
    with pytest.raises(Damaged, match="does not have"):
        decode(blob, {shard.number: shard.data[shard.number :] for shard in encode(blob, data, range(8))})


@pytest.mark.parametrize("numbers", [[3], [9], range(12)])
def test_other_bytes_than_the_blob_are_not_encoded(numbers):
    with pytest.raises(Damaged):
        encode(content(4)[0], content(5)[1], numbers)


@pytest.mark.parametrize("wrong", [0, 7, 8, 11])
def test_a_wrong_bit_in_any_parity_shard_is_found_before_it_is_stored(monkeypatch, wrong):
    multiply = isal.fastest()

    def faulty(factors, sources, results):
        multiply(factors, sources, results)
        if len(results) == 12:
            results[wrong][-1] ^= 1

    monkeypatch.setattr(isal, "fastest", lambda: faulty)
    with pytest.raises(Damaged):
        encode(*content(6), range(20))


@pytest.mark.parametrize(("number", "count"), [(7, 12), (0, 16)])
def test_a_bit_that_changes_after_the_parity_was_computed_is_not_covered_by_the_pieces(monkeypatch, number, count):
    blob, data = content(7, limits.MIB)
    multiply, right, memory = isal.fastest(), encode(blob, data, range(count)), bytearray(data)

    def faulty(factors, sources, results):
        multiply(factors, sources, results)
        memory[number * shard_bytes(blob.length)] = 1 ^ right[number].data[0]

    monkeypatch.setattr(isal, "fastest", lambda: faulty)
    assert encode(blob, memory, range(count))[number].pieces == right[number].pieces


@pytest.mark.parametrize("wrong", range(8))
@pytest.mark.parametrize("numbers", [(0, 4, 8, 12), (15,), (1,), range(16)], ids=str)
def test_a_rebuild_finds_any_wrong_source(wrong, numbers):
    blob, data = content(3, 600_001)
    every = encode(blob, data, range(16))
    left = {shard.number: bytes(shard.data) for shard in every if shard.number % 4}
    assert rebuild(blob, left, numbers) == [every[number] for number in numbers]
    number = sorted(left)[wrong]
    for other in (left[number][:-1] + bytes([left[number][-1] ^ 1]), left[number][:-64]):
        with pytest.raises(Damaged):
            rebuild(blob, left | {number: other}, numbers)
