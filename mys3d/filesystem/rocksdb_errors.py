"""Find the cause of an error of RocksDB, for the registry and for the indexes of blobs.

rocksdict 0.3.29 raises the bare class Exception for nearly everything, so only the text tells the cause.
Invariant: no other module matches that text. Each store turns the cause into an error type of its own.
Source: docs/decisions/0009-store-faults.md.
"""

import enum
import errno
import os


class Cause(enum.Enum):
    """The values are the texts by which they are recognized, in this order."""

    STALLED = "Result incomplete"  # with no_slowdown: "Result incomplete: Write stall"
    DISK_FULL = os.strerror(errno.ENOSPC)
    QUOTA_EXCEEDED = os.strerror(errno.EDQUOT)
    ALREADY_OPEN = "lock hold by current process"
    LOCKED = "While lock file"
    PERMISSION_DENIED = os.strerror(errno.EACCES)
    READ_ONLY = os.strerror(errno.EROFS)
    TOO_MANY_FILES = os.strerror(errno.EMFILE)
    CLOSED = "DB instance already closed"
    OTHER = ""  # such as corruption, a missing file or an I/O error


def cause_of(error: Exception) -> Cause:
    """Classify an error of RocksDB or of the operating system, never one of our own."""
    text = str(error).strip()
    if text.startswith(Cause.STALLED.value):
        return Cause.STALLED
    if os.strerror(errno.ENFILE) in text:  # the limit of the whole system has the same effect as that of the process
        return Cause.TOO_MANY_FILES
    return next(cause for cause in Cause if cause is not Cause.STALLED and cause.value in text)
