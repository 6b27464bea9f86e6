"""The blobs and rows of a node that does not run.

Invariant: as for a running node: when `keep` returns, the blobs are durable, and existing ones are not written again.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import trio

from mys3d import limits
from mys3d.blobs.space import measure_beside
from mys3d.blobs.store import BlobStore
from mys3d.config import NodeConfig
from mys3d.consensus.store import RocksStore
from mys3d.disks.local import LocalDisks
from mys3d.filesystem.durable import Files, Folder
from mys3d.model.body import BlobRef
from mys3d.model.names import GcEpoch
from mys3d.peers.identity import Identity
from mys3d.registry.transaction import Transaction

_AT_ONCE = 64  # share one sync
_TOUCH = GcEpoch(0)


def store_of(config: NodeConfig, identity: Identity, roster: Files | None = None) -> BlobStore:
    """The blobs of this node; to be entered in a Trio loop. Raises Unavailable then."""
    space = measure_beside([config.data, config.registry_path])
    return BlobStore(
        config.blobs,
        identity.cluster_id,
        roster=roster or Folder(config.data),
        data=config.data,
        keeps_left_out=True,
        space=space,
        local_disks=LocalDisks(config.drives, config.disk_classes),
        direct_writes=config.direct_writes,
    )


async def keep(blobs: BlobStore, found: Iterable[tuple[BlobRef, bytes]]) -> None:
    """Make verified blobs durable. Raises Unavailable: the disk is full, or fails."""
    batch: list[tuple[BlobRef, bytes]] = []
    for each in found:
        batch.append(each)
        if len(batch) == _AT_ONCE:
            await _keep(blobs, batch)
            batch = []
    await _keep(blobs, batch)


async def _keep(blobs: BlobStore, batch: Sequence[tuple[BlobRef, bytes]]) -> None:
    async with trio.open_nursery() as nursery:
        for blob, data in batch:
            nursery.start_soon(blobs.put, blob.digest, [data], _TOUCH)


@contextmanager
def scratch(path: Path) -> Iterator[Transaction]:
    """A temporary copy of a registry that may be changed; an empty directory gives an empty one. Raises Unavailable."""
    store = RocksStore(path)
    try:
        yield _Scratch(store)
    finally:
        store.close()


class _Scratch:
    """A transaction of any size, without atomicity: its writes go to the store in batches."""

    def __init__(self, store: RocksStore) -> None:
        self._store = store
        self._pending: dict[bytes, bytes | None] = {}
        self._unflushed_bytes = 0

    def get(self, key: bytes, /) -> bytes | None:
        return self._pending[key] if key in self._pending else self._store.reader().get(key)

    def scan(self, start: bytes, stop: bytes, /, *, reverse: bool = False) -> Iterator[tuple[bytes, bytes]]:
        self._write()
        return self._store.reader().scan(start, stop, reverse=reverse)

    def put(self, key: bytes, value: bytes | None, /) -> None:
        self._pending[key] = value
        self._unflushed_bytes += len(key) + len(value or b"")
        if len(self._pending) >= limits.backup_scratch_rows:
            self._write()

    def delete(self, key: bytes, /) -> None:
        self.put(key, None)

    def _write(self) -> None:
        if self._pending:
            self._store.write(self._pending.items())
            self._pending = {}
        if self._unflushed_bytes >= limits.backup_scratch_bytes:
            self._store.flush()
            self._unflushed_bytes = 0
