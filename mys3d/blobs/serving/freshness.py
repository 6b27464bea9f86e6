"""Which blobs were verified or touched lately, in memory.        Floor: blobs (pure). Called by: blobs.store.

Law: forgetting is safe. A forgotten verification is repeated, and touches are only dropped by touching more blobs.
LIMIT: after a restart no blob counts as verified, and garbage collection starts with every blob touched: earlier
touches are lost.
"""

from dataclasses import dataclass, field

from mys3d import limits
from mys3d.blobs.record import Key, digest_in
from mys3d.model.digest import partition_of
from mys3d.model.names import GcEpoch, Partition


class Verified:
    """Blobs whose copy here was verified within the last 24 hours, in two generations of up to 12 hours."""

    def __init__(self) -> None:
        self._young: set[Key] = set()
        self._old: set[Key] = set()
        self._since: float | None = None  # None: nothing was verified yet

    def add(self, key: Key, now: float) -> None:
        self._age(now)
        self._young.add(key)

    def discard(self, key: Key) -> None:
        self._young.discard(key)
        self._old.discard(key)

    def holds(self, key: Key, now: float) -> bool:
        self._age(now)
        return key in self._young or key in self._old

    def _age(self, now: float) -> None:
        if self._since is None:
            self._since = now
        generation = limits.verified_lifetime_seconds / 2
        if now - self._since >= 2 * generation:
            self._young, self._old, self._since = set(), set(), now
        elif now - self._since >= generation or len(self._young) >= limits.verified_blobs_max // 2:
            self._young, self._old, self._since = set(), self._young, now


@dataclass(slots=True)
class _Touched:
    """The single touches of one epoch."""

    keys: dict[Partition, set[Key]] = field(default_factory=dict)  # in the order of their first touches
    count: int = 0


class Touches:
    """In which GC epoch a write last needed a blob. Keeps the two newest epochs; an absent blob is older.

    The epoch of the put that wrote a record is in the index; only later touches are here. With too many, whole
    partitions count as touched, the earliest first: garbage collection touches the shards that stay, one partition
    after the other, and must still be able to drop their surplus.
    """

    def __init__(self) -> None:
        self._sets: dict[GcEpoch, _Touched] = {}
        self._whole: dict[Partition, GcEpoch] = {}  # everything in it counts as touched at this epoch
        self._all = GcEpoch(0)  # everything counts as touched at this epoch

    def touch(self, key: Key, epoch: GcEpoch) -> None:
        newest, partition = max(self._sets, default=epoch), partition_of(digest_in(key))
        if epoch <= self._whole_epoch(partition) or epoch < newest - 1:
            return
        if epoch > newest:
            for old in [known for known in self._sets if known < epoch - 1]:
                del self._sets[old]
        found = self._sets.get(epoch) or self._sets.setdefault(epoch, _Touched())
        keys = found.keys.setdefault(partition, set())
        found.count += key not in keys
        keys.add(key)
        if found.count > limits.touched_blobs_max:
            earliest = next(iter(found.keys))
            self._whole[earliest] = max(epoch, self._whole_epoch(earliest))
            found.count -= len(found.keys.pop(earliest))

    def remembers(self, epoch: GcEpoch) -> bool:
        """True unless a touch at `epoch` or later may have been forgotten for newer ones."""
        return epoch >= max(self._sets, default=self._all) - 1

    def touch_all(self, epoch: GcEpoch) -> None:
        """Count every blob as touched at `epoch`, because single touches may be lost."""
        self._all = max(self._all, epoch)
        self._sets = {known: names for known, names in self._sets.items() if known > self._all}

    def epoch_of(self, key: Key) -> GcEpoch:
        """The newest epoch at which `key` was touched, 0 when none is remembered."""
        partition = partition_of(digest_in(key))
        single = (epoch for epoch, found in self._sets.items() if key in found.keys.get(partition, ()))
        return max([self._whole_epoch(partition), *single])

    def _whole_epoch(self, partition: Partition) -> GcEpoch:
        return max(self._all, self._whole.get(partition, self._all))
