"""Asks a mounted file system for its UUID, which needs neither privileges nor the device file.

Source: ioctl_xfs_fsgeometry(2); FS_IOC_GETFSUUID in Linux's include/uapi/linux/fs.h.
"""

import errno
import fcntl
import os
from pathlib import Path
from typing import Final

# Each is a request, the size of its response, and the offset of the UUID in that.
_XFS_GEOMETRY: Final = (0x80705864, 112, 64)  # XFS_IOC_FSGEOMETRY_V1, which every kernel has
_GENERIC: Final = (0x80111500, 17, 1)  # FS_IOC_GETFSUUID, since Linux 6.9
_UNSUPPORTED: Final = (errno.ENOTTY, errno.EINVAL, errno.ENOSYS, errno.EOPNOTSUPP, errno.EPERM, errno.EACCES)
_UUID_BYTES: Final = 16


def file_system_uuid(directory: Path) -> str:
    """Return the UUID in hex. Empty: the file system has none, or does not tell it. Raises OSError."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        uuid = _ask(descriptor, *_XFS_GEOMETRY) or _ask(descriptor, *_GENERIC)
    finally:
        os.close(descriptor)
    return uuid.hex() if any(uuid) else ""


def _ask(descriptor: int, request: int, response_bytes: int, offset: int) -> bytes:
    try:
        return fcntl.ioctl(descriptor, request, bytes(response_bytes))[offset : offset + _UUID_BYTES]
    except OSError as error:
        if error.errno not in _UNSUPPORTED:
            raise
        return b""
