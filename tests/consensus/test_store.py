"""The registry's rows in RocksDB: what survives, and what is found to be damaged."""

import errno
import random
import shutil
from pathlib import Path
from unittest.mock import Mock

import pytest

from mys3d import limits
from mys3d.consensus import store as store_module
from mys3d.consensus.store import RocksStore, refuse_strange_records
from mys3d.consensus.store_faults import StoreDamaged, StoreStuck
from mys3d.errors import Unavailable
from mys3d.registry import entries, keys
from mys3d.registry.transaction import Overlay
from tests.harness.waiting import eventually

KIND = 6  # where a record's kind lies


@pytest.fixture
def registry(tmp_path: Path) -> Path:
    for _ in range(3):
        store = RocksStore(tmp_path)
        store.write([(b"k", b"1")])
        store.close()
    return tmp_path


def manifest_of(registry: Path) -> Path:
    return registry / (registry / "CURRENT").read_text().strip()


def starts(data: bytes) -> list[int]:
    """Where the records of a MANIFEST of one block begin."""
    found = [0]
    while found[-1] < len(data):
        found.append(found[-1] + 7 + int.from_bytes(data[found[-1] + 4 : found[-1] + 6], "little"))
    return found[:-1]


def test_a_reopened_store_keeps_its_cache_its_bloom_filters_and_its_checksums(registry: Path) -> None:
    store = RocksStore(registry)
    store.write([(b"new", b"1")])
    store.flush()
    options = (registry / "LOG").read_text()
    assert "filter_policy: bloomfilter" in options
    assert "Options.paranoid_file_checks: 1" in options  # as it was opened, before any later change
    store.set_standby(True)
    assert store._rows.property_int_value("rocksdb.block-cache-capacity") == limits.standby_cache_bytes
    store.close()


def test_a_manifest_of_rocksdb_passes(registry: Path) -> None:
    refuse_strange_records(registry)
    assert len(starts(manifest_of(registry).read_bytes())) > 3


@pytest.mark.parametrize("kind", [0, 5, 6, 7, 8, 9, 129])
def test_a_record_of_a_kind_that_rocksdb_never_writes_is_damage(registry: Path, kind: int) -> None:
    path = manifest_of(registry)
    for start in starts(path.read_bytes()):
        data = bytearray(path.read_bytes())
        before, data[start + KIND] = data[start + KIND], kind
        path.write_bytes(data)
        with pytest.raises(StoreDamaged, match=f"a record of kind {kind} at {start}"):
            RocksStore(registry)
        data[start + KIND] = before
        path.write_bytes(data)
    RocksStore(registry).close()


@pytest.mark.parametrize("head", [b"\0\0\0\0\0\x40\1", bytes(7)])
def test_a_record_that_hides_later_ones_is_damage_and_no_file_is_deleted(registry: Path, head: bytes) -> None:
    """Its length reaches beyond the end of the file, or its head is zeros."""
    path = manifest_of(registry)
    data, files = path.read_bytes(), sorted(registry.iterdir())
    for start in reversed(starts(data)[:-1]):
        path.write_bytes(data[:start] + head + data[start + len(head) :])
        with pytest.raises(StoreDamaged):
            RocksStore(registry).close()
    assert sorted(registry.iterdir()) == files


def test_a_gap_before_a_later_block_is_damage_even_with_a_journal(registry: Path) -> None:
    path = manifest_of(registry)
    data = path.read_bytes()
    path.write_bytes(data.ljust(32 * 1024, b"\0") + data[starts(data)[-1] :])
    with pytest.raises(StoreDamaged, match="goes on after its end"):
        RocksStore(registry, journal_index=1)


def test_a_manifest_that_was_cut_anywhere_passes(registry: Path) -> None:
    path = manifest_of(registry)
    data = path.read_bytes()
    for length in range(len(data)):
        path.write_bytes(data[:length])
        refuse_strange_records(registry)


def test_a_manifest_longer_than_a_block_is_read_block_by_block(registry: Path) -> None:
    """A block's last bytes hold no record when there is no room for a head."""
    path = manifest_of(registry)
    data = path.read_bytes()
    room = 32 * 1024 - len(data) - 7
    path.write_bytes(data + bytes(4) + (room - 3).to_bytes(2, "little") + b"\x01" + bytes(room) + data)
    refuse_strange_records(registry)


def test_a_tail_of_zeros_passes(registry: Path) -> None:
    path = manifest_of(registry)
    path.write_bytes(path.read_bytes() + bytes(100))
    refuse_strange_records(registry)


@pytest.mark.parametrize("text", ["MANIFEST-999999\n", "../MANIFEST-000001\n", "\xff\x00", ""])
def test_a_current_file_without_its_manifest_is_damage(registry: Path, text: str) -> None:
    (registry / "CURRENT").write_bytes(text.encode("latin-1"))
    with pytest.raises(StoreDamaged):
        RocksStore(registry)


@pytest.mark.parametrize("lost", [["CURRENT"], ["CURRENT", "*.log"]])
def test_files_of_rows_without_a_current_file_are_damage_and_stay(registry: Path, lost: list[str]) -> None:
    for path in [path for pattern in lost for path in registry.glob(pattern)]:
        path.unlink()
    before = sorted(registry.iterdir())
    for _ in range(2):
        with pytest.raises(StoreDamaged):
            RocksStore(registry).close()
    assert sorted(registry.iterdir()) == before


def test_a_manifest_that_the_disk_does_not_give_is_damage(registry: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(_: Path) -> bytes:
        raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(Path, "read_bytes", fail)
    with pytest.raises(StoreDamaged):
        RocksStore(registry)


def test_a_manifest_without_read_permission_is_not_damage(registry: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(_: Path) -> bytes:
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr(Path, "read_bytes", refuse)
    with pytest.raises(Unavailable, match="right to read") as raised:
        RocksStore(registry)
    assert not isinstance(raised.value, StoreDamaged)


def test_an_empty_directory_passes(tmp_path: Path) -> None:
    refuse_strange_records(tmp_path)


def test_rows_and_the_applied_row_are_there_after_closing(tmp_path):
    store = RocksStore(tmp_path)
    overlay = Overlay(store.reader())
    entries.put_applied(overlay, 7, 3)
    store.write(overlay.writes())
    assert store.applied_at_open == (0, 0)
    store.close()
    again = RocksStore(tmp_path)
    assert again.applied_at_open == (7, 3)
    again.close()


def test_a_new_store_makes_its_directory_but_none_around_it(tmp_path):
    with pytest.raises(FileNotFoundError):
        RocksStore(tmp_path / "a" / "b")
    store = RocksStore(tmp_path / "a")
    assert store.reader().get(b"k") is None
    store.close()


def test_a_checkpoint_is_a_store_of_its_own(store, tmp_path):
    store.write([(b"ka", b"1")])
    store.checkpoint(tmp_path / "copy")
    store.write([(b"ka", b"2")])
    copy = RocksStore(tmp_path / "copy")
    assert copy.reader().get(b"ka") == b"1"
    copy.close()


def test_a_crash_leaves_the_rows_of_the_last_flush(store, tmp_path):
    store.write([(b"ka", b"1")])
    store.flush()
    store.write([(b"kb", b"2")])
    shutil.copytree(tmp_path / "registry", tmp_path / "crashed")  # what is on disk, without closing
    crashed = RocksStore(tmp_path / "crashed")
    assert list(crashed.reader().scan(b"k", b"l")) == [(b"ka", b"1")]
    crashed.close()


def test_a_store_that_found_too_many_files_open_goes_on_when_it_is_opened_again(store, no_descriptors):
    store.write([(b"ka", b"1")])
    store.flush()
    store.write([(b"kb", b"2")])
    with no_descriptors(), pytest.raises(StoreStuck, match="Too many open files"):
        store.flush()
    with pytest.raises(StoreStuck):
        store.write([(b"kc", b"3")])
    assert isinstance(store.damage, StoreStuck)
    store.close()
    again = RocksStore(store.path)
    assert again.reader().get(b"ka") == b"1"
    again.write([(b"kc", b"3")])
    again.close()


class TestStall:
    @pytest.fixture
    def stalled(self, tmp_path, monkeypatch):
        """A store that refuses the next writes: its buffers are tiny and nothing is compacted."""
        make = store_module._options

        def tiny(cache):
            options = make(cache)
            options.set_write_buffer_size(64 * 1024)
            options.set_disable_auto_compactions(True)
            options.set_level_zero_slowdown_writes_trigger(2)
            options.set_level_zero_stop_writes_trigger(3)
            return options

        monkeypatch.setattr(store_module, "_options", tiny)
        store = RocksStore(tmp_path / "tiny")
        with pytest.raises(Unavailable, match="are stalled"):
            for number in range(20_000):
                store.write([(b"k%06d" % number, b"v" * 1000)])
        yield store
        store.close()

    def test_a_write_never_waits_and_writes_all_or_nothing(self, stalled):
        stalled.flush()
        before = list(stalled.reader().scan(b"k", b"l"))
        with pytest.raises(Unavailable, match="Write stall"):
            for number in range(20_000):
                stalled.write([(b"la%06d" % number, b"v" * 1000), (b"lb%06d" % number, b"v")])
        kept = {key[2:] for key, _ in stalled.reader().scan(b"la", b"lb")}
        assert kept == {key[2:] for key, _ in stalled.reader().scan(b"lb", b"lc")}
        assert list(stalled.reader().scan(b"k", b"l")) == before

    def test_it_is_not_damage_and_passes(self, stalled):
        assert stalled.damage is None
        stalled._rows.compact_range(None, None)
        stalled.write([(b"again", b"1")])
        assert stalled.reader().get(b"again") == b"1"


def test_a_full_disk_is_not_damage_and_says_what_to_do(tmp_path):
    """A limit on the size of files stands for the disk: what does not fit is refused, and the rows stay readable."""
    store = RocksStore(tmp_path)
    fault = Exception("IO error: No space left on device: While appending to file")
    assert "free some space: this node continues by itself" in str(store._faults.explain(fault))
    assert store.damage is None
    store.write([(b"k", b"1")])
    store.close()


def test_a_store_is_opened_for_reading_while_nothing_is_written(tmp_path):
    store = RocksStore(tmp_path)
    store.write([(b"k", b"1")])
    store.close()
    reading = RocksStore(tmp_path, is_read_only=True)
    assert reading.reader().get(b"k") == b"1"
    with pytest.raises(Unavailable):
        reading.write([(b"k", b"2")])
    reading.close()


def test_a_store_that_is_already_open_is_not_damage(store, tmp_path):
    with pytest.raises(Unavailable, match="open already") as raised:
        RocksStore(tmp_path / "registry")
    assert not isinstance(raised.value, StoreDamaged)


class TestDamage:
    @pytest.fixture
    def damaged(self, tmp_path):
        """A store of 5,000 rows with a damaged block in the middle of its file."""
        store = RocksStore(tmp_path)
        store.write([(b"k%06d" % number, bytes([number % 251]) * 200) for number in range(5_000)])
        store.close()
        (file,) = tmp_path.glob("*.sst")
        data = bytearray(file.read_bytes())
        middle = len(data) // 2
        data[middle : middle + 16] = bytes(byte ^ 0xFF for byte in data[middle : middle + 16])
        file.write_bytes(data)
        store = RocksStore(tmp_path)
        yield store
        store.close()

    @pytest.mark.parametrize("reverse", [False, True])
    def test_a_scan_over_a_damaged_block_raises_and_does_not_end(self, damaged, reverse):
        with pytest.raises(StoreDamaged, match="Corruption"):
            list(damaged.reader().scan(b"k", b"l", reverse=reverse))

    def test_a_snapshot_scan_over_a_damaged_block_raises(self, damaged):
        with damaged.snapshot() as reader, pytest.raises(StoreDamaged, match="Corruption"):
            list(reader.scan(b"k", b"l"))

    def test_a_lookup_in_a_damaged_block_raises_and_does_not_say_absent(self, damaged, tmp_path):
        lost = _first_unreadable(tmp_path)
        with RocksStore(tmp_path, is_read_only=True).snapshot() as reader, pytest.raises(StoreDamaged):
            reader.get(lost)
        with pytest.raises(StoreDamaged, match="Corruption"):
            RocksStore(tmp_path, is_read_only=True).reader().get(lost)

    def test_a_scan_that_ends_before_the_damage_is_whole(self, damaged):
        assert len(list(damaged.reader().scan(b"k000000", b"k000100"))) == 100

    def test_damage_found_once_is_damage_for_good(self, damaged):
        snapshot = damaged.snapshot()
        with snapshot as reader, pytest.raises(StoreDamaged):
            list(reader.scan(b"k", b"l"))
        assert "Corruption" in str(damaged.damage)
        for act in (
            lambda: damaged.reader().get(b"k000000"),
            lambda: damaged.reader().scan(b"k", b"l"),
            lambda: damaged.write([(b"k", b"")]),
            lambda: damaged.snapshot().__enter__(),
        ):
            with pytest.raises(StoreDamaged):
                act()

    def test_closing_a_damaged_store_lets_it_be_opened_again(self, damaged, tmp_path):
        damaged.write([(b"z", b"1")])
        with pytest.raises(StoreDamaged):
            list(damaged.reader().scan(b"k", b"l"))
        damaged.close()
        again = RocksStore(tmp_path)
        again.close()

    def test_when_the_list_of_files_is_damaged_the_rows_are_copied(self, store, tmp_path):
        """RocksDB reads that list at an open only: a node once offered copies that could not be opened."""
        store.write([(b"k%d" % number, b"row") for number in range(100)])
        store.flush()
        (manifest,) = (tmp_path / "registry").glob("MANIFEST-*")
        data = bytearray(manifest.read_bytes())
        data[len(data) // 2] ^= 0x10
        manifest.write_bytes(data)
        store.checkpoint(tmp_path / "copy")
        assert store.damage is None
        copy = RocksStore(tmp_path / "copy")
        assert len(list(copy.reader().scan(b"k", b"l"))) == 100
        copy.close()
        store.freeze(tmp_path / "frozen")
        with pytest.raises(StoreDamaged):
            store.read_back(tmp_path / "frozen")
        assert store.damage is not None

    def test_a_damaged_block_that_the_cache_hides_is_found_by_reading_back(self, store, tmp_path):
        store.write([(b"k%06d" % number, bytes([number % 251]) * 200) for number in range(5_000)])
        store.flush()
        assert len(list(store.reader().scan(b"k", b"l"))) == 5_000
        store.freeze(tmp_path / "sound")
        store.read_back(tmp_path / "sound")
        (file,) = (tmp_path / "registry").glob("*.sst")
        with file.open("r+b") as opened:
            opened.seek(file.stat().st_size // 2)
            opened.write(b"rot" * 8)
        assert len(list(store.reader().scan(b"k", b"l"))) == 5_000
        store.freeze(tmp_path / "rotten")
        with pytest.raises(StoreDamaged, match="Corruption"):
            store.read_back(tmp_path / "rotten")

    @pytest.mark.parametrize(("name", "text"), [("CURRENT", "hello"), ("CURRENT", "MANIFEST-000009\n")])
    def test_a_store_whose_files_do_not_lead_to_its_rows_is_damaged(self, tmp_path, name, text):
        RocksStore(tmp_path).close()
        (tmp_path / name).write_text(text)
        with pytest.raises(StoreDamaged):
            RocksStore(tmp_path)

    def test_rows_looked_up_together_are_never_returned_from_a_damaged_block(self, damaged, tmp_path):
        lost = _first_unreadable(tmp_path)
        with pytest.raises(StoreDamaged, match="Corruption"):
            RocksStore(tmp_path, is_read_only=True).reader().get_many([b"k000000", lost, b"none"])


def _first_unreadable(path):
    store, seen = RocksStore(path, is_read_only=True), []
    with pytest.raises(StoreDamaged, match="Corruption"):
        for key, _ in store.reader().scan(b"k", b"l"):
            seen.append(key)
    store.close()
    return b"k%06d" % (int(seen[-1][1:]) + 1)


def test_removed_rows_that_lists_walk_are_counted_until_a_flush(store):
    names = [table + b"a" for table in (keys.LIVE, keys.VERSIONS, keys.UPLOADS, keys.OUTCOMES)]
    store.write([(name, b"1") for name in names])
    assert store.listed_deletes_count == 0
    store.write([(name, None) for name in names])
    assert store.listed_deletes_count == 3
    store.flush()
    assert store.listed_deletes_count == 0


def test_a_flush_that_failed_leaves_the_count_of_removed_rows(tmp_path):
    class Full:
        def flush(self):
            raise Exception("IO error: No space left on device: While appending to file")  # noqa: TRY002 # as rocksdict

    store = RocksStore(tmp_path)
    store.write([(keys.LIVE + b"a", None)])
    rows, store._rows = store._rows, Full()
    with pytest.raises(Unavailable):
        store.flush()
    assert store.listed_deletes_count == 1
    store._rows = rows
    store.close()


def settle(store):
    store.flush()
    busy = ("rocksdb.compaction-pending", "rocksdb.num-running-compactions")
    eventually(lambda: not any(map(store._rows.property_int_value, busy)), 60, "no compaction is left", 0.01)


def large_store(path):
    """Of 20 MB, all in the last level. Returns it with the keys of its objects and of their references."""
    store, chance = RocksStore(path), random.Random(1)
    names = [(keys.LIVE + b"%06d" % number, keys.REFERENCES + chance.randbytes(32)) for number in range(20_000)]
    for start in range(0, len(names), 5_000):
        store.write([(key, chance.randbytes(500)) for pair in names[start : start + 5_000] for key in pair])
        store.flush()
    store._rows.compact_range(None, None)
    return store, names


def test_a_few_deletes_do_not_rewrite_the_store(tmp_path):
    store, names = large_store(tmp_path)
    before = store.live_files()
    store.write([(key, None) for pair in names[: limits.listed_deletes_max + 500] for key in pair])
    settle(store)
    assert before.keys() < store.live_files().keys()
    store.close()


def test_outcomes_that_expire_do_not_rewrite_the_store(tmp_path):
    """Once the log is long, each command adds one outcome and removes another."""
    (store, names), chance = large_store(tmp_path), random.Random(2)
    before = store.live_files()
    for number in range(5):  # RocksDB merges four files into the first level
        store.write([(keys.OUTCOMES + chance.randbytes(16), row) for _ in range(10_000) for row in (b"1", None)])
        store.write([(keys.APPLIED + b"-", b"1"), *((key, b"1") for key in names[number])])
        settle(store)
    assert before.keys() < store.live_files().keys()
    store.close()


def test_a_long_run_of_tombstones_is_compacted(tmp_path):
    store, names = large_store(tmp_path)
    store.write([(key, None) for key, _ in names[: limits.tombstones_window]])
    store.flush()
    eventually(lambda: not any(file["num_deletions"] for file in store._rows.live_files()), 60, "they are gone")
    store.close()


def test_a_store_of_an_earlier_release_gets_the_present_options_and_keeps_its_checksums(tmp_path, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(limits, "tombstones_window", 1024)
        earlier.setattr(limits, "tombstones_trigger", 512)
        earlier.setattr(limits, "registry_level_bytes", 256 * limits.MIB)
        store, names = large_store(tmp_path)
        store.close()
    store = RocksStore(tmp_path)
    before = store.live_files()
    store.write([(key, None) for key, _ in names[:1024]])
    settle(store)
    assert before.keys() < store.live_files().keys() and len(list(store.reader().scan(b"", b"~"))) == 40_000 - 1024
    opened, _ = sorted(tmp_path.glob("OPTIONS-*"))  # the second one is saved after the open
    wanted = {"block_protection_bytes_per_key=8", f"max_bytes_for_level_base={limits.registry_level_bytes}"}
    assert wanted <= set(opened.read_text().split())
    store.close()
    (tmp_path / "OPTIONS-000001.dbtmp").touch()  # as a crash may leave it
    assert not store_module._has_other_trigger(tmp_path)


def test_a_snapshot_skips_the_tombstones_between_two_rows_once(store):
    names = [b"k%03d" % number for number in range(100)]
    store.write([(name, name) for name in names])
    store.write([(name, None) for number, name in enumerate(names) if number not in (0, 50, 51)])
    expected = {name: name if number in (0, 50, 51) else None for number, name in enumerate(names)}
    with store.snapshot() as reader:
        reader._cursor = cursor = Mock(wraps=reader._cursor)
        assert {name: reader.get(name) for name in names} == expected
        assert cursor.seek.call_count == 5
        assert {name: reader.get(name) for name in random.Random(1).choices(names, k=2_000)} == expected


def test_a_lookup_reads_a_piece_of_a_large_index_and_not_all_of_it(tmp_path):
    """An index that no shard of the cache takes was read and unpacked again by every lookup."""
    common, chance = random.Random(1).randbytes(900), random.Random(2)
    rows = [(common + number.to_bytes(4, "big"), chance.randbytes(4_096)) for number in range(3_000)]
    chance.shuffle(rows)
    store = RocksStore(tmp_path / "rows")
    for start in range(0, len(rows), 300):
        store.write(rows[start : start + 300])
    store._rows.compact_range(None, None)  # files of the first level are pinned, and small
    reader, looked_up = store.reader(), chance.sample(rows, 200)
    before = bytes_read()
    assert all(reader.get(key) == value for key, value in looked_up)
    assert (bytes_read() - before) / len(looked_up) < 30_000
    store.close()


def bytes_read():
    """By this process so far, from disks and caches of the kernel."""
    lines = Path("/proc/self/io").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("rchar"))
