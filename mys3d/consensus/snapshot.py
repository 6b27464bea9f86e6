"""Copies of the registry: made for other nodes, fetched from them.        Floor: driver. Called by: consensus, install.

Law: a copy never changes while it is sent; there are at most two, shared by all nodes that need one; a copy that is no
longer read is removed. The log keeps the entries that follow a copy in use, within its limits; then they are spilled.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final, Protocol

import trio

from mys3d import limits
from mys3d.consensus.applier import Store
from mys3d.consensus.raft import Raft
from mys3d.consensus.ticker import Sync, result_of
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message
from mys3d.model.names import LogIndex, NodeId
from mys3d.ports import Clock, SnapshotFile, SnapshotOffer, Wire
from mys3d.registry.transaction import Reader

_FILE_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}")


class SnapshotUnusable(Exception):
    """The received files are not a registry that can be installed. The text says why; they were removed."""


class Export(Protocol):
    """A frozen copy, as files. Every method waits for the disk."""

    @property
    def files(self) -> tuple[SnapshotFile, ...]: ...

    def read(self, file: int, start: int, stop: int) -> bytes: ...

    def close(self) -> None: ...


class Received(Protocol):
    """A complete generation that is not current yet."""

    @property
    def generation(self) -> str: ...

    @property
    def reader(self) -> Reader: ...

    def abandon(self) -> None:
        """Remove it. Waits for the disk."""
        ...


class Incoming(Protocol):
    """A copy that is being received. Every method waits for the disk."""

    def write(self, file: int, start: int, data: bytes) -> None: ...

    def finish(self) -> Received:
        """Complete, on disk, and read through. Raises SnapshotUnusable."""
        ...

    def abandon(self) -> None: ...


class Scratch(Protocol):
    """A temporary file. Every method waits for the disk; the first two raise Unavailable."""

    def append(self, data: bytes) -> None: ...

    def read(self, start: int, stop: int) -> bytes: ...

    def close(self) -> None: ...


class SnapshotStore(Store, Protocol):
    """A store that can be copied and replaced. Methods that wait for the disk run in a thread, one at a time."""

    @property
    def generation(self) -> str: ...

    @property
    def listed_deletes_count(self) -> int: ...

    def flush(self) -> None:
        """Waits for the disk."""
        ...

    def distrust(self, why: Message, rows: Reader | None = None) -> bool:
        """A row is damaged; `rows` returned it, if that is known. True: another copy is read from now on."""
        ...

    def export(self) -> Export:
        """Waits for the disk. Raises Unavailable."""
        ...

    def scratch(self) -> Scratch:
        """Open an empty temporary file. Waits for the disk. Raises Unavailable."""
        ...

    def prove(self) -> None:
        """Read all rows again from the disk. Waits for the disk. Raises StoreDamaged, Unavailable."""
        ...

    def purge(self) -> None:
        """Rewrite the files that may hold removed carried bodies. Waits for the disk. Raises Unavailable."""
        ...

    def unpurged(self) -> tuple[str, ...]:
        """Name the files and copies from before the last `purge` that are still there. Waits for the disk."""
        ...

    def receive(self, files: tuple[SnapshotFile, ...]) -> Incoming:
        """Waits for the disk. Raises Unavailable: there is no space for it."""
        ...

    def switch(self, generation: str) -> None:
        """Make `generation` current, durably; its rows are visible after `adopt`. Waits for the disk."""
        ...

    def adopt(self, generation: str) -> None:
        """Make the rows of the new generation visible. Never waits."""
        ...

    def clean(self) -> None:
        """Remove replaced generations that are no longer read. Waits for the disk."""
        ...


@dataclass(slots=True, eq=False)
class _Kept:
    offer: SnapshotOffer
    export: Export
    used_at: float
    reads_count: int = 0  # under way


class Snapshots:
    """The copies that this node keeps ready."""

    def __init__(self, store: SnapshotStore, raft: Raft, clock: Clock, sync: Sync) -> None:
        self._store: Final = store
        self._raft: Final = raft
        self._clock: Final = clock
        self._sync: Final = sync
        self._kept: Final[dict[int, _Kept]] = {}
        self._opening: Final = trio.Lock()
        self._freezing: LogIndex | None = None  # a copy of this index is being made
        self._last_id = raft.request_counter  # random at start: requests to an earlier process match nothing

    async def open(self, since: LogIndex) -> SnapshotOffer:
        """Offer the newest copy if the log still holds what follows it, else a new one. Raises Unavailable.

        The requesting node cannot use a copy from before `since`: its log begins there, or its rows are newer.
        """
        async with self._opening:
            if self._raft.is_stale or self._raft.is_installing:
                raise Unavailable("this node's own registry is not whole")
            newest = max(self._kept.values(), key=lambda kept: kept.offer.index, default=None)
            if newest is not None and newest.offer.index >= max(since, self._raft.log.first_index):
                newest.used_at = self._clock.monotonic()
                return newest.offer
            if self._raft.last_applied < since:
                raise Unavailable(f"this node's rows end at entry {self._raft.last_applied}, before entry {since}")
            await self._make_room()
            return await self._freeze()

    async def _make_room(self) -> None:
        """Remove a copy of which no piece was requested for a few seconds: it was fetched, or given up.

        Raises Unavailable when all of them are being read.
        """
        if len(self._kept) < limits.snapshots_kept_max:
            return
        longest = min(self._kept.values(), key=lambda kept: kept.used_at)
        if longest.reads_count or self._clock.monotonic() - longest.used_at < limits.snapshot_quiet_seconds:
            raise Unavailable(Message("consensus.snapshots-busy"))
        await self._remove(longest)

    async def _remove(self, kept: _Kept) -> None:
        """Remove a copy. Does nothing when another task, which waits for the disk, already does."""
        if self._kept.pop(kept.offer.id, None) is not None:
            await self._sync(kept.export.close)

    async def discard(self) -> None:
        """Remove all copies. A node that is fetching one starts again with a new one."""
        async with self._opening:
            while self._kept:
                kept = next(iter(self._kept.values()))
                with trio.CancelScope(shield=True):  # a copy that is no longer listed would never be removed
                    await self._remove(kept)

    async def _freeze(self) -> SnapshotOffer:
        index = self._freezing = LogIndex(self._raft.last_applied)
        try:
            export = await result_of(self._sync, self._store.export)
        finally:
            self._freezing = None
        self._last_id += 1
        offer = SnapshotOffer(self._last_id, index, export.files)
        self._kept[offer.id] = _Kept(offer, export, self._clock.monotonic())
        return offer

    async def piece(self, snapshot: int, file: int, start: int, stop: int) -> bytes:
        """Read a piece. Raises Unavailable."""
        kept = self._kept.get(snapshot)
        if kept is None:
            raise Unavailable(f"snapshot {snapshot} is not kept any more")
        if not 0 <= file < len(kept.offer.files) or not 0 <= start <= stop <= start + limits.snapshot_piece_bytes:
            raise Unavailable(f"snapshot {snapshot} has no piece {start} to {stop} of file {file}")
        kept.used_at = self._clock.monotonic()
        kept.reads_count += 1
        try:
            return await result_of(self._sync, partial(kept.export.read, file, start, stop))
        except FileNotFoundError as error:  # `discard` does not wait for reads
            raise Unavailable(f"snapshot {snapshot} is not kept any more") from error
        except Unavailable:  # its disk is lost: it must not be offered again
            await self._remove(kept)
            raise
        finally:
            kept.reads_count -= 1

    def held_index(self) -> int | None:
        """The lowest index of the copies that are being made or kept."""
        kept = [kept.offer.index for kept in self._kept.values()]
        return min(kept if self._freezing is None else [*kept, self._freezing], default=None)

    async def expire(self) -> None:
        """Remove unused copies and replaced generations. Runs until cancelled."""
        while True:
            await trio.sleep(limits.snapshot_idle_seconds / 4)
            await self._sync(self._store.clean)
            now = self._clock.monotonic()
            for kept in list(self._kept.values()):
                if not kept.reads_count and now - kept.used_at > limits.snapshot_idle_seconds:
                    await self._remove(kept)


async def fetch(
    wire: Wire,
    source: NodeId,
    store: SnapshotStore,
    sync: Sync,
    since: LogIndex,
    is_outdated: Callable[[LogIndex], bool] = lambda index: False,
) -> Received:
    """Fetch a copy of the registry of `source`, of entry `since` or later, complete and on disk.

    Raises Unavailable, Damaged, SnapshotUnusable, OSError: then nothing of it is left. A piece whose connection broke
    is requested again. When `source` has removed the copy, this fails and the caller starts again. It also fails as
    soon as a copy of that entry `is_outdated`.
    """
    offer = await wire.open_snapshot(source, since)
    check_files(offer.files)
    incoming = await result_of(sync, partial(store.receive, offer.files))
    try:
        for number, file in enumerate(offer.files):
            for start in range(0, file.length, limits.snapshot_piece_bytes):
                if is_outdated(offer.index):
                    raise SnapshotUnusable(f"the log has brought entry {offer.index} meanwhile")
                stop = min(start + limits.snapshot_piece_bytes, file.length)
                data = await _piece(wire, source, offer, number, start, stop)
                await sync(partial(incoming.write, number, start, data))
        return await result_of(sync, incoming.finish)
    except (Unavailable, Damaged, SnapshotUnusable, OSError):
        await sync(incoming.abandon)
        raise


async def _piece(wire: Wire, source: NodeId, offer: SnapshotOffer, file: int, start: int, stop: int) -> bytes:
    for attempt in range(limits.snapshot_retries_max):
        try:
            data = await wire.snapshot_piece(source, offer.id, file, start, stop)
        except (Unavailable, Damaged):
            if attempt + 1 == limits.snapshot_retries_max:
                raise
            await trio.sleep(limits.snapshot_rest_seconds)
            continue
        if len(data) != stop - start:
            raise SnapshotUnusable(f"{offer.files[file].name}: expected {stop - start} bytes, received {len(data)}")
        return data
    raise AssertionError("the last attempt returned or raised")


def check_files(files: Sequence[SnapshotFile]) -> None:
    """Raise SnapshotUnusable unless these names and lengths are safe to create here."""
    if not 0 < len(files) <= limits.snapshot_files_max or len({file.name for file in files}) != len(files):
        raise SnapshotUnusable(f"a snapshot of {len(files)} files")
    for file in files:
        if _FILE_NAME.fullmatch(file.name) is None or file.length < 0:
            raise SnapshotUnusable(f"a file {file.name!r} of {file.length} bytes in a snapshot")
