"""The choice of disks by weight."""

from typing import NamedTuple

import pytest

from mys3d.blobs.rendezvous import choose, edges_of, ordered, weights_of
from mys3d.limits import TIB
from mys3d.model.digest import digest_of, partition_of
from mys3d.model.names import Partition
from mys3d.placement.copies import usable_bytes

A, B, C = b"a" * 16, b"b" * 16, b"c" * 16
NAMES = [digest_of(b"%d" % number) for number in range(20_000)]


def firsts(candidates: list[tuple[bytes, int]]) -> list[bytes]:
    return [candidates[ordered(name, candidates)[0]][0] for name in NAMES]


def test_every_directory_is_in_the_order_once() -> None:
    assert sorted(ordered(NAMES[0], [(A, 1), (B, 2), (C, 3)])) == [0, 1, 2]
    assert ordered(NAMES[0], [(A, 1)]) == [0]


def test_a_share_follows_the_weight() -> None:
    found = firsts([(A, TIB), (B, 3 * TIB)])
    assert found.count(B) / len(found) == pytest.approx(0.75, abs=0.02)


def test_the_order_of_the_configuration_does_not_matter() -> None:
    assert firsts([(A, 5), (B, 7), (C, 1)]) == firsts([(C, 1), (B, 7), (A, 5)])


def test_a_new_directory_takes_its_share_and_nothing_else_moves() -> None:
    before, after = firsts([(A, 1), (B, 1)]), firsts([(A, 1), (B, 1), (C, 1)])
    moved = [new for old, new in zip(before, after, strict=True) if old != new]
    assert set(moved) == {C}
    assert len(moved) / len(NAMES) == pytest.approx(1 / 3, abs=0.02)


def test_a_directory_of_weight_zero_is_the_last_choice() -> None:
    assert firsts([(A, 0), (B, TIB)]).count(A) == 0


def test_the_edges_of_a_partition_are_its_own() -> None:
    for number in (0, 1, 511, 1023):
        first, last = edges_of(Partition(number))
        assert partition_of(first) == partition_of(last) == number
    assert edges_of(Partition(0))[0] == bytes(32)
    assert edges_of(Partition(1023))[1] == b"\xff" * 32


class Place(NamedTuple):
    number: int
    disk: str


def test_copies_go_to_different_disks_and_later_tests_only_fill_up() -> None:
    order = [Place(number, disk) for number, disk in enumerate("aabcd")]
    assert [each.number for each in choose(order, 3, bool)] == [0, 2, 3]
    assert [each.number for each in choose(order, 3, lambda each: each.number in (1, 4), bool)] == [1, 4, 2]


@pytest.mark.parametrize(
    ("sizes", "copies"),
    [([1, 1, 2], 2), ([1, 8], 2), ([2, 3, 4], 2), ([2, 2, 2, 5], 2), ([1, 2, 3, 4], 3), ([1, 1, 2, 4, 4, 8], 3)],
)
def test_unequal_disks_are_filled_almost_completely(sizes: list[int], copies: int) -> None:
    usable = usable_bytes([size * TIB for size in sizes], copies)
    rooms = [size * TIB * 2000 // usable for size in sizes]  # in blobs, of which 2,000 fit at best
    places = [Place(number, str(number)) for number in range(len(sizes))]
    weights = weights_of([(each.disk, sizes[each.number] * TIB) for each in places], copies)
    candidates = [(bytes([number]) * 16, weight) for number, weight in enumerate(weights)]
    stored_count = 0
    for name in NAMES:
        chosen = choose([places[at] for at in ordered(name, candidates)], copies, lambda each: rooms[each.number] > 0)
        if len(chosen) < copies:
            break
        stored_count += 1
        for each in chosen:
            rooms[each.number] -= 1
    assert 0.97 * 2000 <= stored_count <= 2000


def test_directories_on_one_disk_share_its_weight() -> None:
    first, second, third, fourth = weights_of([("a", TIB), ("a", TIB), ("b", 2 * TIB), ("c", 2 * TIB)], 2)
    assert first == second == pytest.approx(third / 2) == pytest.approx(fourth / 2)
