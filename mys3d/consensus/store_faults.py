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

_REFUSALS: Final = {  # what the machine refuses, and what an operator can do about it
    Cause.ALREADY_OPEN: "this process has it open already",
    Cause.LOCKED: "another process runs on it: stop that one first",
    Cause.PERMISSION_DENIED: "give this user the right to read and write it",
    Cause.QUOTA_EXCEEDED: "raise the disk quota or free some space, and restart the node",
    Cause.READ_ONLY: "mount its file system for writing",
    Cause.TOO_MANY_FILES: "raise the limit of open files (ulimit -n) of this process",
    Cause.CLOSED: "this node is stopping",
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
        return StoreOutOfFiles(f"the registry in {path} has to be opened again: {text}")
    if cause is Cause.STALLED:
        return StoreStalled(f"writes to the registry in {path} are stalled: {text}")
    if cause is Cause.DISK_FULL:
        advice = "free some space: this node continues by itself"
        return Unavailable(f"the disk of the registry in {path} is full: {advice}")
    if cause in _REFUSALS:
        kind = StoreBusy if cause in (Cause.LOCKED, Cause.TOO_MANY_FILES) else Unavailable
        return kind(f"the registry in {path} is not usable: {_REFUSALS[cause]} ({text})")
    return StoreDamaged(f"the registry in {path} is damaged: {text or type(error).__name__}")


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
    return type(damage)(str(damage))
