"""Checks that a blob directory is still at its path, and reports its faults to its status.

Invariant: a full disk and a lack of file descriptors are no faults.
Source: docs/develop/disk-states.md.
"""

import errno
import os
from pathlib import Path
from typing import Final

import structlog

from mys3d.blobs import volume
from mys3d.blobs.identity import FILE, Identity
from mys3d.blobs.index import IndexLost, IndexStuck
from mys3d.disks.states import Event
from mys3d.disks.status import Status
from mys3d.errors import Unavailable, own_message_of
from mys3d.messages import Message

log = structlog.get_logger("mys3d.blobs")


class Monitor:
    """Turns the errors of one open directory into events of its status. Any thread may use it."""

    def __init__(self, folder: Path, identity: Identity) -> None:
        """Raises OSError."""
        self.status: Final = Status()
        self._folder: Final = folder
        self._identity_path: Final = folder / FILE
        self._device: Final = os.stat(self._identity_path).st_dev
        self._identity: Final = identity
        self.status.subscribe(self._log_failure)

    @property
    def offline(self) -> Message | None:
        """Why it takes no more writes, with its path. None: it is in service."""
        cause = self.status.cause
        return None if cause is None else Message("blobs.offline", path=self._folder, cause=cause)

    def report_fault(self, cause: Message) -> None:
        self.status.report(Event.FAULT, cause)

    def report_index(self, error: IndexLost) -> None:
        """Report an index that cannot be used until this directory is reopened."""
        event = Event.INDEX_STUCK if isinstance(error, IndexStuck) else Event.INDEX_LOST
        self.status.report(event, Message("blobs.reopens-soon", cause=own_message_of(error)))

    def report_error(self, error: OSError) -> Unavailable:
        """Report an error if the disk is at fault, and return the error to raise.

        A full disk and too many open files are temporary. After any other error the disk is not trusted, and no sync is
        tried again.
        """
        if error.errno not in (*volume.FULL, *volume.SCARCE):
            self.status.report(Event.IO_ERROR, own_message_of(error))
        what = "blobs.too-many-files" if error.errno in volume.SCARCE else "blobs.no-space"
        return Unavailable(self.offline or Message(what, path=self._folder, error=str(error)))

    def _log_failure(self, event: Event) -> None:
        if event is not Event.CLOSED:
            log.error("blobs.offline", folder=str(self._folder), why=str(self.status.cause))

    def probe(self, reads: bool = False) -> None:
        """Report a fault if the directory is gone, or its file system was shut down or made read-only.

        Opening a file that is open already needs no access to the disk, so an idle one sleeps on, unless it `reads`.
        """
        try:
            self.check_present()
            os.close(os.open(self._identity_path, os.O_RDWR | os.O_CLOEXEC))
            if reads:
                if hasattr(os, "posix_fadvise"):
                    os.posix_fadvise(self._identity.lock_fd, 0, 0, os.POSIX_FADV_DONTNEED)
                os.pread(self._identity.lock_fd, 1, 0)
        except OSError as error:
            if error.errno not in (*volume.SCARCE, *volume.FULL, errno.EACCES, errno.EPERM):  # these prove nothing
                self.report_fault(own_message_of(error))

    def is_present(self) -> bool:
        """False, and offline, if the directory was deleted or unmounted: its open files would still work."""
        try:
            self.check_present()
        except OSError as error:
            self.report_fault(own_message_of(error))
        return self.offline is None

    def require_service(self) -> None:
        """Raise Unavailable unless it is present: files are removed by paths, which may lead elsewhere by now."""
        if not self.is_present():
            raise Unavailable(self.offline)

    def check_present(self, *others: Path) -> None:
        """Raise OSError if the directory, or one of these files, is gone."""
        found = os.stat(self._identity_path)
        if (found.st_dev, found.st_ino) != (self._device, os.fstat(self._identity.lock_fd).st_ino):
            raise OSError(errno.ESTALE, f"another directory is at {self._folder} now")
        for path in others:
            os.stat(path)
