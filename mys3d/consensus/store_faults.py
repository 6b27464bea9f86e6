"""What the errors of RocksDB mean.

There are three cases. The store is stalled, or the machine refuses something (space, permission, files):
Unavailable, nothing is lost, try again. Too many open files during a write: StoreStuck, it accepts no rows until it is
opened again. Everything else is damage: StoreDamaged, and no row is trusted from then on.
Invariant: callers decide by the type of the error, never by its text.
"""

from pathlib import Path
from typing import Final

from rocksdict import DbClosedError

from mys3d.errors import Unavailable
from mys3d.filesystem.rocksdb_errors import Cause, cause_of
from mys3d.messages import Message

_REFUSALS: Final = {  # what the machine refuses, and what an operator can do about it
    Cause.ALREADY_OPEN: "metadata_disks.already-open",
    Cause.LOCKED: "metadata_disks.locked",
    Cause.PERMISSION_DENIED: "metadata_disks.permission-denied",
    Cause.QUOTA_EXCEEDED: "metadata_disks.quota-exceeded",
    Cause.READ_ONLY: "metadata_disks.read-only",
    Cause.TOO_MANY_FILES: "metadata_disks.too-many-files",
    Cause.CLOSED: "troubles.stopping",
}


class StoreBusy(Unavailable):
    """The store cannot be used now, although its disk is sound: it is locked or stalled, or too many files are open."""


class StoreStalled(StoreBusy):
    """RocksDB accepts no rows until it has flushed or compacted some."""


class StoreDamaged(Unavailable):
    """The rows of this node cannot be trusted: other nodes must serve requests until they are rebuilt."""


class StoreStuck(StoreDamaged):
    """RocksDB accepts no rows until it is opened again. None is damaged: unflushed rows are in the journal."""


class StoreOutOfFiles(StoreStuck):
    """A write found too many files open. The disk is sound."""


def is_of_rocksdb(error: Exception) -> bool:
    """True when the error comes from RocksDB, and not from a misuse or a fault of our own."""
    return type(error) is Exception or isinstance(error, DbClosedError)


def fault_of(error: Exception, path: Path, *, is_write: bool = False) -> Unavailable:
    """Translate what RocksDB raised for the store at `path`."""
    text, cause = str(error).strip(), cause_of(error)
    if is_write and cause is Cause.TOO_MANY_FILES:
        return StoreOutOfFiles(Message("metadata_disks.out-of-files", path=path, error=text))
    if cause is Cause.STALLED:
        return StoreStalled(Message("metadata_disks.stalled", path=path, error=text))
    if cause is Cause.DISK_FULL:
        return Unavailable(Message("metadata_disks.full", path=path))
    if cause in _REFUSALS:
        kind = StoreBusy if cause in (Cause.LOCKED, Cause.TOO_MANY_FILES) else Unavailable
        return kind(Message("metadata_disks.unusable", path=path, advice=Message(_REFUSALS[cause]), error=text))
    return StoreDamaged(Message("metadata_disks.damaged", path=path, error=text or type(error).__name__))


class Faults:
    """Translates all errors of one store, and keeps the first damage for good."""

    def __init__(self, path: Path) -> None:
        self.path: Final = path
        self.damage: StoreDamaged | None = None

    def explain(self, error: Exception, *, is_write: bool = False) -> Unavailable:
        """Return what `error` means, to be raised from it. Raises `error` itself when it is not from RocksDB."""
        if isinstance(error, Unavailable):
            fault = error
        elif is_of_rocksdb(error):
            fault = fault_of(error, self.path, is_write=is_write)
        else:
            raise error
        if isinstance(fault, StoreDamaged) and self.damage is None:
            self.damage = again(fault)
        return fault

    def refuse_when_damaged(self) -> None:
        if self.damage is not None:
            raise again(self.damage)


def again(damage: StoreDamaged) -> StoreDamaged:
    """The same in another exception: a traceback would keep iterators, and so the store, open."""
    return type(damage)(*damage.args)
