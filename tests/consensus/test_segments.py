"""The journal's bytes: what is read back, what is cut, what may go, what is refused; and the note of an install."""

from pathlib import Path
from random import Random

import pytest

from mys3d.consensus import segments
from mys3d.consensus.segments import (
    INSTALL_BYTES,
    Extent,
    Install,
    JournalDamaged,
    JournalForeign,
    SegmentHeader,
    TermRecord,
    dropped_count,
    parse_install,
)

CLUSTER = b"c" * 16
PATH = Path("0000000000000001.log")
HEADER = SegmentHeader(CLUSTER, sequence=1, previous_bytes=0, base_index=1, base_term=0)
SEED = segments.seed_of(HEADER)
INSTALL_PATH = Path("install")
NOTE = Install(70_000, 5, "g-00000012")


def segment(*bodies):
    data = HEADER.pack()
    for body in bodies:
        data += segments.pack_batch(body, len(data), SEED)
    return data


def entries(count, start=2):
    return b"".join(segments.pack_entry((b"\0x%d" % index, index, 1)) for index in range(start, start + count))


def test_a_segment_header_has_64_bytes_and_reads_back():
    assert len(HEADER.pack()) == 64
    assert segments.parse_header(PATH, HEADER.pack(), CLUSTER) == HEADER


def test_a_segment_of_another_cluster_is_refused():
    with pytest.raises(JournalForeign, match="expected cluster 6464"):
        segments.parse_header(PATH, HEADER.pack(), b"d" * 16)


@pytest.mark.parametrize("offset", range(64))
def test_a_changed_byte_of_a_segment_header_is_refused(offset):
    data = bytearray(HEADER.pack())
    data[offset] ^= 1
    with pytest.raises(JournalDamaged):
        segments.parse_header(PATH, bytes(data), CLUSTER)


def test_batches_and_their_records_read_back_in_order():
    bodies, stop = segments.split_batches(PATH, segment(entries(2), entries(1, 4)), SEED, is_last=True)
    found = [(kind, entry) for body in bodies for kind, entry in segments.records(PATH, body)]
    assert found == [(segments.ENTRY, (b"\0x%d" % index, index, 1)) for index in (2, 3, 4)]
    assert stop == len(segment(entries(2), entries(1, 4)))


def test_the_last_batch_is_cut_wherever_its_write_stopped():
    whole = segment(entries(2), entries(3, 4))
    kept = len(segment(entries(2)))
    for length in range(kept, len(whole)):
        assert segments.split_batches(PATH, whole[:length], SEED, is_last=True) == ([entries(2)], kept)


def test_a_changed_byte_before_a_later_batch_is_refused_wherever_it_is():
    whole = segment(entries(2), entries(3, 4), entries(1, 7))
    for offset in range(64, len(segment(entries(2), entries(3, 4)))):
        data = bytearray(whole)
        data[offset] ^= 0x10
        with pytest.raises(JournalDamaged, match=r"proves? (that )?it was synced"):
            segments.split_batches(PATH, bytes(data), SEED, is_last=True)


def test_a_sealed_segment_is_never_cut():
    with pytest.raises(JournalDamaged, match="sealed segment") as damage:
        segments.split_batches(PATH, segment(entries(2), entries(3, 4))[:-1], SEED, is_last=False)
    assert damage.value.path == PATH
    assert damage.value.offset == len(segment(entries(2)))


def test_a_payload_that_imitates_a_batch_does_not_turn_a_torn_tail_into_damage():
    forged = segments.pack_batch(b"", 99, seed=0)
    whole = segment(entries(1), segments.pack_entry((b"\0" + forged * 3, 3, 1)))
    bodies, stop = segments.split_batches(PATH, whole[:-2], SEED, is_last=True)
    assert (len(bodies), stop) == (1, len(segment(entries(1))))


def test_a_term_record_reads_back_and_a_torn_one_is_not_whole():
    data = TermRecord(CLUSTER, 3, 7, "a" * 32).pack()
    assert segments.parse_term(PATH, data, CLUSTER) == TermRecord(CLUSTER, 3, 7, "a" * 32)
    assert segments.parse_term(PATH, data[:-1], CLUSTER) is None
    assert segments.parse_term(PATH, data[:20] + b"\xff" + data[21:], CLUSTER) is None


def test_no_vote_reads_back_as_none():
    assert segments.parse_term(PATH, TermRecord(CLUSTER, 1, 7, None).pack(), CLUSTER).vote is None


def test_records_that_end_beyond_their_batch_are_refused():
    with pytest.raises(JournalDamaged):
        list(segments.records(PATH, entries(1)[:-1]))


def test_segments_at_or_below_the_floor_go_and_the_last_one_stays():
    extents = [Extent(1, None), Extent(10, None), Extent(20, None)]
    assert [dropped_count(extents, floor) for floor in (9, 10, 19, 20, 30, 99)] == [0, 1, 1, 2, 2, 2]
    assert dropped_count(extents[:1], 99) == 0


def test_a_segment_that_voids_entries_below_its_base_keeps_those_before_it():
    extents = [Extent(1, None), Extent(100, 51), Extent(200, None)]
    assert dropped_count(extents, 150) == 0
    assert dropped_count(extents, 200) == 2


def test_a_later_segment_that_voids_entries_below_an_earlier_base_keeps_that_one():
    extents = [Extent(1, None), Extent(100, None), Extent(120, 90), Extent(130, None)]
    assert dropped_count(extents, 110) == 0
    assert dropped_count(extents, 130) == 3


def test_entries_that_were_voided_keep_no_segment():
    voided_from_51 = Extent(1, 51)  # it held entries up to 100
    assert dropped_count([voided_from_51, Extent(52, None)], 52) == 1


def replayed(segments):
    """The log in these segments, as {index: value} above the first one's base; None when it is incomplete."""
    base, log = segments[0][0], {}
    last = base
    for _, records in segments:
        for kind, index, value in records:
            if kind == "void":
                if not base < index <= last:
                    return None
                log = {key: kept for key, kept in log.items() if key < index}
                last = index - 1
            elif index != last + 1:
                return None
            else:
                log[index] = value
                last = index
    return log


def extent(segment):
    base, records = segment
    voids = [index for kind, index, _ in records if kind == "void"]
    return Extent(base, min(voids, default=None))


def test_the_remaining_segments_always_hold_the_log_above_the_floor():
    dice = Random(4)
    dropped = 0
    for _ in range(3000):
        segments, last, commit, value = [(1, [])], 1, 1, 0
        for _ in range(dice.randrange(2, 60)):
            act = dice.random()
            if act < 0.2:
                segments.append((last, []))
            elif act < 0.3 and last > commit:
                void = dice.randint(commit + 1, last)
                segments[-1][1].append(("void", void, 0))
                last = void - 1
            elif act < 0.5:
                commit = dice.randint(commit, last)
            else:
                last, value = last + 1, value + 1
                segments[-1][1].append(("entry", last, value))
        whole = replayed(segments)
        count = dropped_count([extent(segment) for segment in segments], commit)
        left = replayed(segments[count:])
        assert left is not None
        assert {key: kept for key, kept in whole.items() if key > segments[count][0]} == left
        assert segments[count][0] <= commit or count == 0
        dropped += count
    assert dropped > 1000


def test_a_note_is_read_as_it_was_written():
    data = NOTE.pack(CLUSTER)
    assert len(data) == INSTALL_BYTES == 96
    assert parse_install(INSTALL_PATH, data, CLUSTER) == NOTE


def test_a_note_that_was_being_written_is_none():
    data = NOTE.pack(CLUSTER)
    assert all(parse_install(INSTALL_PATH, data[:length], CLUSTER) is None for length in range(len(data)))
    assert parse_install(INSTALL_PATH, bytes(len(data)), CLUSTER) is None


def test_a_note_of_another_cluster_refuses():
    with pytest.raises(JournalDamaged, match="of this cluster"):
        parse_install(INSTALL_PATH, NOTE.pack(b"d" * 16), CLUSTER)
