"""What the errors of RocksDB mean.        Floor: driver (pure). Called by: store, store_readers, generations.

Law: there are three cases. The store is stalled, or the machine refuses something (space, permission, files):
Unavailable, nothing is lost, try again. Too many open files during a write: StoreStuck, it accepts no rows until it is
opened again. Everything else is damage: StoreDamaged, and no row is trusted from then on.
rocksdict 0.3.29 raises the bare class Exception for all of these, so the text decides (docs/decisions/0009); an
exception of any other class is a fault of our own code, not of the store.
"""

from pathlib import Path
from typing import Final

from rocksdict import DbClosedError

from mys3d.errors import Unavailable

STALLED: Final = "Result incomplete"  # no_slowdown: "Result incomplete: Write stall"
FULL: Final = "No space left on device"
SCARCE: Final = "Too many open files"
LOCKED: Final = "While lock file"
_REFUSALS: Final = {  # what the machine refuses, and what an operator can do about it
    "lock hold by current process": "this process has it open already",
    LOCKED: "another process runs on it: stop that one first",
    "Permission denied": "give this user the right to read and write it",
    "Read-only file system": "mount its file system for writing",
    SCARCE: "raise the limit of open files (ulimit -n) of this process",
    "DB instance already closed": "this node is stopping",
}


class StoreDamaged(Unavailable):
    """The rows of this node cannot be trusted: other nodes must serve requests until they are rebuilt."""


class StoreStuck(StoreDamaged):
    """RocksDB accepts no rows until it is opened again. None is damaged: unflushed rows are in the journal."""


def is_of_rocksdb(error: Exception) -> bool:
    """True when the error comes from RocksDB, and not from a misuse or a fault of our own."""
    return type(error) is Exception or isinstance(error, DbClosedError)


def fault_of(error: Exception, path: Path, *, is_write: bool = False) -> Unavailable:
    """Translate what RocksDB raised for the store at `path`."""
    text = str(error).strip()
    if is_write and SCARCE in text:
        return StoreStuck(f"the registry in {path} has to be opened again: {text}")
    if text.startswith(STALLED):
        return Unavailable(f"writes to the registry in {path} are stalled: {text}")
    if FULL in text:
        advice = "free some space: this node continues by itself"
        return Unavailable(f"the disk of the registry in {path} is full: {advice}")
    for sign, advice in _REFUSALS.items():
        if sign in text:
            return Unavailable(f"the registry in {path} is not usable: {advice} ({text})")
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
