"""A set of mirrors on real files, with a log of simple entries and the rows that they write."""

import errno
import os
from pathlib import Path

from mys3d.consensus import segments
from mys3d.consensus.disk import FileDisk, Work
from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.mirrors.mirror_set import MirrorSet, Place
from mys3d.registry import entries, keys
from mys3d.registry.memory import MemoryRows
from mys3d.registry.queries import applied
from mys3d.registry.transaction import Overlay

CLUSTER = b"c" * 16
VOTER = "a" * 32
END = b"\xff" * 8


def entry(index, term=1):
    return (b"\0entry-%d" % index, index, term)


def work(*indexes, term=None, floor=0, entry_term=1):
    found = [entry(index, entry_term) for index in indexes]
    return Work(b"".join(map(segments.pack_entry, found)), term, found[-1], None, floor)


def batch(start, stop):
    """The writes of the entries [start, stop): each adds a row, changes one, and removes an earlier one."""
    rows = Overlay(MemoryRows())
    for index in range(start, stop):
        entries.put_applied(rows, index, 1)
        rows.put(b"k%05d" % index, b"v%d" % index)
        rows.put(b"last", b"%d" % index)
        if index % 3 == 0:
            rows.delete(b"k%05d" % (index - 1))
    return rows.writes()


def rows_at(index):
    return sorted((key, value) for key, value in batch(2, index + 1) if value is not None)


def rows_of(reader):
    return list(reader.scan(b"", END))


def failing(number=errno.EIO):
    def fail(*_):
        raise OSError(number, os.strerror(number))

    return fail


class Refusing:
    """Stands in for the Rdict of a store: the named methods raise `text` as rocksdict does, while it is not empty."""

    def __init__(self, store, text, *names):
        self.text, self._names, self._rows = text, names, store._store._rows
        store._store._rows = store._store.live._rows = self
        store._store.live._get = lambda key: self.get(key)

    def __getattr__(self, name):
        if self.text and name in self._names:
            raise Exception(self.text)  # noqa: TRY002 # what rocksdict raises
        return getattr(self._rows, name)


class Machine:
    """The disks of one node. `listed` is the durable list, which `start` opens."""

    def __init__(self, root: Path):
        self.a, self.b, self.c = (Place(root / name / "journal", root / name / "registry") for name in "abc")
        for name in "abc":
            (root / name).mkdir(parents=True, exist_ok=True)
        self.listed, self.lost, self.set, self.last = (self.a,), {}, None, 1

    def record(self, places, lost):
        self.listed = places
        self.lost.update({place: str(why) for place, why in lost.items()})

    def start(self):
        if len(self.listed) == 1:  # as a node does
            self.listed[0].journal.mkdir(exist_ok=True)
            self.listed[0].registry.mkdir(exist_ok=True)
        self.set = MirrorSet(self.listed, CLUSTER, lambda places, lost: self.record(places, lost))
        self.store, self.disk = self.set.store, self.set.journal()
        self.loaded = self.disk.load()
        self.last = self.loaded.entries[-1][1]
        return self

    def stop(self):
        if self.set is not None:
            stopped, self.set = self.set, None
            stopped.journal().close()
            stopped.close()

    def mirror(self, place):
        return next(mirror for mirror in self.set._mirrors.written if mirror.place == place)

    def append(self, count=1, floor=0):
        """Write entries to the journal, and apply them in one batch."""
        start, stop = self.last + 1, self.last + 1 + count
        self.disk.write(work(*range(start, stop), term=(1, VOTER) if start == 2 else None, floor=floor))
        self.last = stop - 1
        self.store.write(batch(start, stop))

    def alone(self, place):
        """What a stopped mirror holds: its journal, and its rows after the rest of that journal."""
        loaded = FileDisk(place.journal, CLUSTER).examine()
        store = GenerationStore(place.registry)
        try:
            index = max(applied(store.reader())[0], 1)
            assert loaded.entries[0][1] <= index <= loaded.entries[-1][1], "the journal does not continue the rows"
            assert index == 1 or rows_of(store.reader()) == rows_at(index)
        finally:
            store.close()
        return loaded

    def assert_whole(self, *places):
        """Stop. Exactly these mirrors are listed, and each of them has everything."""
        self.stop()
        assert self.listed == places
        for place in places:
            assert self.alone(place).entries[-1][1:] == (self.last, 1)

    def set_rows(self, place, index):
        """Make the rows of a stopped mirror those of an earlier entry, as a crash does."""
        store = GenerationStore(place.registry)
        store.write([(key, None) for key, _ in rows_of(store.reader())] + rows_at(index))
        assert store.reader().get(keys.APPLIED) is not None
        store.close()

    def write_to(self, place, *works):
        """Write to the journal of one stopped mirror."""
        disk = FileDisk(place.journal, CLUSTER)
        disk.load()
        for item in works:
            disk.write(item)
        disk.close()
