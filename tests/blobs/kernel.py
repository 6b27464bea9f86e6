"""The reads of a `Machine`, with a page cache and disks that a test controls."""

import errno
import os
import threading
from dataclasses import dataclass, field


@dataclass
class Kernel:
    """Stands for the page cache and the disks, whichever file system the test runs on."""

    cached_count: int = 8  # the reads that find their bytes in memory
    has_nowait: bool = True
    hanging: str = ""  # the disk whose reads wait for `released`
    failing: str = ""
    released: threading.Event = field(default_factory=threading.Event)
    calls: list[tuple[str, int, int]] = field(default_factory=list)  # kind, bytes, thread

    def preadv(self, fd, buffers, offset, flags=0, real=os.preadv):
        if flags and not self.has_nowait:
            raise OSError(errno.EOPNOTSUPP, "not supported")
        if flags and len(self.calls) >= self.cached_count:
            raise BlockingIOError(errno.EAGAIN, "not in memory")
        self.calls.append(("cached" if flags else "read", sum(map(len, buffers)), threading.get_ident()))
        path = os.readlink(f"/proc/self/fd/{fd}")
        if f"/mnt/{self.hanging}/" in path:
            self.released.wait()
        if f"/mnt/{self.failing}/" in path:
            raise OSError(errno.EIO, "Input/output error")
        return real(fd, buffers, offset)

    def posix_fadvise(self, _fd, _offset, size, _advice):
        self.calls.append(("prefetch", size, threading.get_ident()))

    def sizes(self, kind: str) -> list[int]:
        return [size for each, size, _ in self.calls if each == kind]
