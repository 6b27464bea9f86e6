"""A directory under any order of batches, crashes, torn tails, lost indexes and restarts, against a plain dict."""

import contextlib
import os
import random
import shutil
import tempfile
from pathlib import Path

from hypothesis import Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule

from mys3d import limits
from mys3d.blobs import compaction, index_ranges, reclaiming, record
from mys3d.blobs.reader import Reader
from mys3d.blobs.space import Space
from mys3d.blobs.storage import NewBlob, VolumeStorage
from mys3d.blobs.volume import DiskCalls
from mys3d.errors import Unavailable
from mys3d.limits import KIB, MIB
from mys3d.model.digest import digest_of, piece_digests
from tests.blobs.goals import calm

PAGE = 4 * KIB
LENGTHS = [1, 15, 16, 17, 100, PAGE - 80, PAGE, 64 * KIB, 64 * KIB + 1, 300_000, 600_000]


class PowerLost(OSError):
    """The sync never returned."""


class Crashes(RuleBasedStateMachine):
    """The disk keeps what was synced; each page written since is kept or lost at random."""

    def __init__(self) -> None:
        super().__init__()
        self.folder = Path(tempfile.mkdtemp(prefix="crashes", dir=os.environ.get("PYTEST_DEBUG_TEMPROOT")))
        self.acknowledged: dict[bytes, bytes] = {}
        self.free_bytes = 512 * MIB
        self.is_losing_power = False
        self.torn_count = 0  # batches that a power cut may have left with holes
        self.written: list[tuple[int, int]] = []  # offset, size: not synced yet
        self.directory = self._open()

    @initialize(seed=st.integers(0, 2**32))
    def choose(self, seed: int) -> None:
        self.chance = random.Random(seed)

    @rule(lengths=st.lists(st.sampled_from(LENGTHS), min_size=1, max_size=6))
    def commit(self, lengths: list[int]) -> None:
        batch = self._batch(lengths)
        self.directory.commit(batch)
        self.acknowledged.update({blob.key: bytes(blob.data[0]) for blob in batch})

    @rule()
    def commit_until_the_volume_is_full(self) -> None:
        self.commit([2 * MIB, 2 * MIB])

    @rule(lengths=st.lists(st.sampled_from(LENGTHS), min_size=1, max_size=6), loses_index=st.booleans())
    def lose_power_in_a_commit(self, lengths: list[int], loses_index: bool) -> None:
        self.is_losing_power = True
        self.torn_count += len(lengths)
        try:
            self.directory.commit(self._batch(lengths))
        except Unavailable:
            pass
        else:
            raise AssertionError("a batch was acknowledged without its sync")
        self.is_losing_power = False
        for path, data in self.left_behind:
            path.write_bytes(data)  # a process that lost its power did not clean up either
        self.written.clear()
        self._restart(loses_index)

    @rule(loses_index=st.booleans())
    def crash(self, loses_index: bool) -> None:
        self._restart(loses_index)

    @rule(share=st.integers(2, 4))
    def forget_some(self, share: int) -> None:
        for digest in list(self.acknowledged)[::share]:
            self.directory.forget(digest)
            del self.acknowledged[digest]

    @rule()
    def forget_all_but_one(self) -> None:
        for digest in list(self.acknowledged)[1:]:
            self.directory.forget(digest)
            del self.acknowledged[digest]

    @rule()
    def reclaim(self) -> None:
        reclaiming.punch_dead(self.directory)

    @rule()
    def compact(self) -> None:
        number = compaction.choose(self.directory, calm())
        if number is not None:
            self._copy(number)
            assert compaction.left_behind(self.directory, Reader(self.directory), number) == []
            compaction.remove_empty(self.directory)
            assert number not in self.directory.volume_numbers()

    @rule(loses_index=st.booleans())
    def remove_empty_volumes_of_a_full_disk_and_crash(self, loses_index: bool) -> None:
        self.free_bytes = 0
        compaction.seal_early(self.directory, compaction.PURGE)
        compaction.remove_empty(self.directory)
        self.free_bytes = 512 * MIB
        self._restart(loses_index)

    @rule(loses_index=st.booleans())
    def lose_power_in_a_compaction(self, loses_index: bool) -> None:
        number = compaction.choose(self.directory, calm())
        if number is None:
            return
        self.is_losing_power = True
        self.left_behind = []
        self.torn_count += self.directory.index.blobs_count + self.directory.index.shards.held_count
        with contextlib.suppress(Unavailable):
            self._copy(number)
        self.is_losing_power = False
        for path, data in self.left_behind:
            path.write_bytes(data)
        self.written.clear()
        self._restart(loses_index)

    @rule()
    def begin_the_next_volume(self) -> None:
        self.directory.seal(lambda *_: True)

    @rule(loses_index=st.booleans())
    def lose_power_at_the_beginning_of_a_volume(self, loses_index: bool) -> None:
        self.is_losing_power = True
        self.left_behind = []
        with contextlib.suppress(Unavailable):
            self.directory.seal(lambda *_: True)
        self.is_losing_power = False
        for path, data in self.left_behind:
            path.write_bytes(data)
        self.written.clear()
        self._restart(loses_index)

    def _copy(self, number: int) -> None:
        offset: int | None = 0
        while offset is not None:
            step = compaction.copy_step(self.directory, Reader(self.directory), number, offset, 300 * KIB)
            assert step.bad == []
            offset = step.next_offset

    @rule()
    def close_and_open(self) -> None:
        self.directory.close()
        self.directory = self._open()

    @rule()
    def rebuild_the_index(self) -> None:
        self.directory.close()
        shutil.rmtree(self.folder / "index")
        self.directory = self._open()

    @invariant()
    def every_acknowledged_blob_is_read_correctly(self) -> None:
        reader = Reader(self.directory)
        for digest, data in self.acknowledged.items():
            place = self.directory.index.find(digest)
            assert place is not None, f"blob of {len(data)} bytes was lost"
            assert reader.read_waiting(digest, place, 0, len(data)) == data
        assert self.directory.gaps_count <= self.torn_count

    @invariant()
    def every_held_shard_is_whole_and_counted(self) -> None:
        index, reader = self.directory.index, Reader(self.directory)
        shards = index_ranges._shards(index, b"c", b"d")
        for key, place in shards:
            reader.read_waiting(key, place, 0, place.length)
        assert index.shards == (len(shards), sum(record.record_bytes(place.length) for _, place in shards), 0)

    def teardown(self) -> None:
        self.directory.close()
        shutil.rmtree(self.folder)

    def _batch(self, lengths: list[int]) -> list[NewBlob]:
        pieces = [self.chance.randbytes(length) for length in lengths]
        return [self._new(data) for data in pieces]

    def _new(self, data: bytes) -> NewBlob:
        """Half of those that are long enough are shards, whose name is not the digest of their data."""
        if len(data) <= limits.sub_digest_bytes or data[0] % 2:
            return NewBlob(digest_of(data), [data], len(data), 1)
        flags, pieces = record.SHARD + data[1] % 128, piece_digests([data], len(data))
        return NewBlob(digest_of(data[1:]), [data], len(data), 1, flags, pieces)

    def _open(self) -> VolumeStorage:
        calls = DiskCalls(self._write, self._sync)
        return VolumeStorage(self.folder, bytes(16), calls, lambda _: Space(512 * MIB, self.free_bytes))

    def _restart(self, loses_index: bool) -> None:
        index = self.folder / "index"
        kept = {path: path.read_bytes() for path in index.iterdir() if path.is_file()}
        self.directory.index.close()
        self.directory._close_files()
        if loses_index:  # the rows since the last flush were in memory
            for path in index.iterdir():
                path.unlink()
            for path, data in kept.items():
                path.write_bytes(data)
        self.directory = self._open()

    def _write(self, fd: int, buffers: list[bytes], offset: int) -> int:
        count = os.pwritev(fd, buffers, offset)
        self.written.append((offset, count))
        return count

    def _sync(self, fd: int) -> None:
        if self.is_losing_power:
            for offset, size in self.written:
                self._tear(fd, offset, size)
            paths = [path for path in self.folder.iterdir() if path.suffix in (".volume", ".new")]
            self.left_behind = [(path, path.read_bytes()) for path in paths]
            raise PowerLost("power lost")
        os.fdatasync(fd)
        self.written.clear()

    def _tear(self, fd: int, offset: int, size: int) -> None:
        """Lose pages of an unsynced write, in any combination, never those below it."""
        for page in range(offset - offset % PAGE, offset + size, PAGE):
            if self.chance.random() < 0.5:
                start = max(page, offset)
                os.pwrite(fd, bytes(min(page + PAGE, offset + size) - start), start)


assert record.RECORDS_START == PAGE

TestCrashes = Crashes.TestCase
TestCrashes.settings = settings(
    max_examples=20, stateful_step_count=20, deadline=None, derandomize=True, phases=[Phase.generate]
)
