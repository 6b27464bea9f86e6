"""The locks of the runs that work in one destination.    Floor: backup. Called by: taking, pruning, verifying.

Law: nothing is removed while a backup is made into the same place, because that backup relies on existing files. Each
run writes its lock first, and then looks for others: of two that begin together at least one sees the other.
A lock is dead only if it is old both by the clocks of the two machines and by that of the destination. Before a run
removes files, it deletes the dead locks, so that an owner that is alive after all notices this and stops.
"""

import errno
import os
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Final, Literal, NamedTuple

import msgspec

from mys3d import limits
from mys3d.backup.format import LOCKS
from mys3d.backup.places import FileInfo, Place
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.runtime.decoding import decode_json

_PAUSE_SECONDS: Final = 2.0

Work = Literal["copying", "removing", "verifying"]


class _Sign(msgspec.Struct, frozen=True):
    """The content of a lock."""

    at: float  # seconds since 1970: the run was alive then
    host: str
    backup: str = ""  # the name that the run will give its backup


class Lock:
    """The file of one run."""

    def __init__(self, place: Place, work: Work) -> None:
        self.name: Final = f"{LOCKS}{work}-{os.urandom(8).hex()}"
        self.place: Final = place
        self._work: Final = work
        self.backup = ""  # the name that this run claims
        self._said_at: float | None = None  # None: not yet

    def renew(self) -> None:
        """Refresh the lock from time to time. Raises Unavailable when that came too late, or the lock is gone: others
        count this run as dead."""
        now = time.time()
        silent = now - self._said_at if self._said_at is not None else 0.0
        if silent > limits.backup_lock_seconds / 2:
            raise Unavailable(Message("backups.lock-expired", minutes=silent / 60))
        if self._said_at is None or abs(silent) > limits.backup_lock_renewal_seconds:
            if self._said_at is not None:
                self._require_file()
            self._write(now)

    def claim(self, backup: str) -> None:
        """Announce the name of this run's backup. Raises Unavailable."""
        self.confirm()
        self.backup = backup
        self._write(time.time())

    def claims(self) -> dict[str, str]:
        """The names that other live runs have announced, by lock file. Raises Unavailable."""
        return {each.file: each.backup for each in self.other_locks("copying") if each.is_live}

    def _write(self, now: float) -> None:
        try:
            self.place.put(self.name, msgspec.json.encode(_Sign(now, socket.gethostname(), self.backup)))
        except OSError as error:
            if error.errno != errno.ENOSPC or self._work != "removing":
                raise
            self.place.put(self.name, b"")  # it needs no room, and counts by the date of its file
            written = self.place.files(LOCKS).get(self.name)
            if written is None or abs(written.modified_at - now) > limits.backup_lock_seconds / 2:
                self.place.remove(self.name)  # earlier releases compare that date with their clocks, and ignore it
                raise
        self._said_at = now

    def confirm(self) -> None:
        """Raises Unavailable unless the lock has been held without a gap, so that no file was removed meanwhile."""
        self._require_file()
        self.renew()

    def _require_file(self) -> None:
        """It is also gone when the disk was unmounted, and the path now leads to the one below."""
        if self.place.get(self.name) is None:
            raise Unavailable(Message("backups.lock-gone", file=self.name))

    def others(self, work: str = "") -> list[str]:
        """Other live runs in this destination, or those of one kind: the machine and its lock file.

        Raises Unavailable.
        """
        locks = self.other_locks(work)
        if self._work == "removing" and not all(each.is_live for each in locks):
            for each in locks:
                if not each.is_live:
                    self.place.remove(each.file)
            locks = [each._replace(is_live=True) for each in self.other_locks(work)]  # they were written again
        return [f"{each.host} ({each.file})" for each in locks if each.is_live]

    def other_locks(self, work: str = "") -> list["LockFile"]:
        """The other locks in the destination; with `work`, only those of that kind. Raises Unavailable."""
        listed = self.place.files(LOCKS)
        own = listed.pop(self.name, None)  # its date is the present by the clock of the destination
        found = ((file, info, self.place.get(file)) for file, info in listed.items() if file.startswith(LOCKS + work))
        return [_lock_file(file, _decode_sign(data), info, own) for file, info, data in found if data is not None]


class LockFile(NamedTuple):
    file: str
    host: str
    is_live: bool
    backup: str = ""


def damaged_locks(place: Place) -> list[str]:
    """Raises Unavailable."""
    return [file for file in place.names(LOCKS) if (data := place.get(file)) is not None and _decode_sign(data) is None]


def _decode_sign(data: bytes) -> _Sign | None:
    try:
        return decode_json(data, _Sign)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return None


def _lock_file(file: str, sign: _Sign | None, info: FileInfo, own: FileInfo | None) -> LockFile:
    """A damaged lock may belong to a live run. One from the far future was left before a clock was corrected."""
    is_recent = own is None or abs(own.modified_at - info.modified_at) < limits.backup_lock_seconds
    if sign is None:
        return LockFile(file, str(Message("backups.unknown-run")), is_recent)
    return LockFile(file, sign.host, is_recent or abs(time.time() - sign.at) < limits.backup_lock_seconds, sign.backup)


def remove_dead_locks(lock: Lock) -> None:
    """As far as the destination allows it: a key that may not delete can still make backups."""
    with suppress(Unavailable):
        for each in lock.other_locks():
            if not each.is_live:
                lock.place.remove(each.file)


@contextmanager
def locked(place: Place, work: Work) -> Iterator[Lock]:
    """Raises Unavailable."""
    lock = Lock(place, work)
    lock.renew()
    try:
        yield lock
    finally:
        with suppress(Unavailable):  # a lock that stays counts for half an hour
            place.remove(lock.name)


def wait_for_removal(lock: Lock, tell: Callable[[str], None]) -> None:
    """Wait until no removal is running: until then it is not known which files stay. Raises Unavailable."""
    is_reported = False
    while others := lock.others("removing"):
        if not is_reported:
            tell(others[0])
        is_reported = True
        time.sleep(_PAUSE_SECONDS)
        lock.renew()
