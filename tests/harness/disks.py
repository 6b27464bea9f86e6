"""Build a file system in a file, and mount it over a loop device. Mounting needs root.

Invariant: a mount never gives back the file system of an earlier mount that the kernel still holds. A frozen
file system is thawed however this process ends.
"""

import ctypes
import fcntl
import os
import shutil
import struct
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random
from typing import Final

from tests.harness.waiting import NotInTime, eventually

SHUTDOWN: Final = 0x8004587D  # EXT4_IOC_SHUTDOWN
WITHOUT_FLUSHING: Final = 2
SYNC_FILE_RANGE_WRITE: Final = 2
RELEASE_SECONDS: Final = 30.0
MOMENT_SECONDS: Final = 1.0
LINGER_SECONDS: Final = 10.0


class NotHere(Exception):
    """This machine lacks a program or a privilege that the test needs. The test skips with this reason."""


def allocated_bytes(paths: Iterable[Path]) -> int:
    total = 0
    for path in paths:
        with suppress(FileNotFoundError):  # a running node has compacted it away
            total += path.stat().st_blocks * 512
    return total


def make_image(image: Path, size_bytes: int, kind: str = "ext4", *options: str) -> None:
    """Replace `image` with a sparse file that holds an empty file system. `options` go to mkfs. Raises NotHere."""
    image.unlink(missing_ok=True)
    with image.open("wb") as file:
        file.truncate(size_bytes)
    _run(f"mkfs.{kind}", *options, image)


class LoopDisk:
    """A mounted image. The constructor raises NotHere where none can be made or mounted."""

    options = "loop"

    def __init__(self, image: Path, folder: Path, size_bytes: int, kind: str = "ext4", driver: str = "auto") -> None:
        """`kind` chooses mkfs, and `driver` is the type for `mount`, such as `exfat-fuse`."""
        self.image = image
        self.folder = folder
        self.size_bytes = size_bytes
        self.kind = kind
        self.driver = driver
        folder.mkdir(parents=True, exist_ok=True)
        self.renew()

    def renew(self) -> None:
        """Mount a new, empty disk in place of this one, which is unmounted."""
        make_image(self.image, self.size_bytes, self.kind)
        self.mount()

    def mount(self) -> None:
        """Mount it afresh.

        The kernel may hold a file system for a moment after `umount`. `mount` would then reuse its loop device, and
        give back the same one: shut down, or with all that it had not written.
        """
        try:
            self._wait_until_released(MOMENT_SECONDS)
        except NotInTime:
            # A mount namespace that another test made meanwhile has a copy of the old mount. Linux detaches such
            # copies when their mount point is removed.
            with suppress(OSError):  # it is not empty
                self.folder.rmdir()
                self.folder.mkdir()
            self._wait_until_released(RELEASE_SECONDS - MOMENT_SECONDS)
        try:
            _run("mount", "-t", self.driver, "-o", self.options, self.image, self.folder)
        except OSError as error:
            raise NotHere(f"a loop device cannot be mounted here: {error}") from error
        os.listdir(self.folder)  # raises EIO if it is still shut down

    def _wait_until_released(self, seconds: float) -> None:
        eventually(lambda: not _run("losetup", "-j", self.image), seconds, f"{self.image} is released", 0.02)

    @property
    def is_mounted(self) -> bool:
        point = str(self.folder).replace(" ", "\\040")
        return f" {point} " in Path("/proc/thread-self/mountinfo").read_text()

    def unmount(self) -> None:
        """Unmount it, with patience: a gateway has volumes open until it notices that its node was killed."""
        with suppress(NotInTime):
            eventually(self.try_unmount, LINGER_SECONDS if self.is_mounted else 0, "it is unmounted", 0.02)
            return
        _run("umount", self.folder)  # raises with the cause

    def try_unmount(self) -> bool:
        """False: a process still has a file of it open."""
        return subprocess.run(["umount", self.folder], capture_output=True, check=False).returncode == 0

    def detach(self) -> None:
        """Unmount it lazily: its paths are gone, and open files continue to work."""
        _run("umount", "--lazy", self.folder)

    def fail(self) -> None:
        """Lose what was not written yet, and answer further calls with EIO. Only ext4 and XFS can."""
        shut_down(self.folder)

    def cut_power(self) -> None:
        """Lose what was not written yet. Kill the processes first, because a sync in flight may return 0."""
        self.fail()
        self.unmount()
        self.mount()

    def erase(self) -> None:
        """Delete all files, as `rm -rf` does."""
        for path in self.folder.iterdir():
            if path.is_dir():
                shutil.rmtree(path, ignore_errors=True)  # a running node may add or remove a file meanwhile
            else:
                path.unlink(missing_ok=True)

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Every write to it hangs, and no signal ends the process that waits."""
        script = 'fsfreeze --freeze "$0" && echo && read line; fsfreeze --unfreeze "$0"'
        pipe = subprocess.PIPE
        with subprocess.Popen(
            ["sh", "-c", script, str(self.folder)], stdin=pipe, stdout=pipe, start_new_session=True
        ) as guard:
            assert guard.stdout is not None
            assert guard.stdout.readline(), f"{self.folder} cannot be frozen"
            yield

    def write_back(self) -> None:
        """Write what the kernel has left dirty."""
        _run("sync", "--file-system", self.folder)

    def write_back_some(self, dice: Random, share: float = 0.5) -> None:
        """Let random ranges of a share of its files reach the disk early: a kernel writes in any order."""
        for path in sorted(self.folder.rglob("*")):
            if not path.is_file() or dice.random() >= share:
                continue
            try:
                descriptor = os.open(path, os.O_RDONLY)
            except FileNotFoundError:  # the node has just removed it
                continue
            size = max(1, os.fstat(descriptor).st_size)
            for _ in range(dice.randrange(1, 4)):
                start = dice.randrange(size)
                _sync_file_range(descriptor, start, dice.randrange(1, 1 << 20))
            os.close(descriptor)

    @property
    def device(self) -> str:
        """major:minor, for the block throttle."""
        number = self.folder.stat().st_dev
        return f"{os.major(number)}:{os.minor(number)}"


def shut_down(folder: Path) -> None:
    """Shut the file system of `folder` down without flushing anything."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.ioctl(descriptor, SHUTDOWN, struct.pack("I", WITHOUT_FLUSHING))
    finally:
        os.close(descriptor)


def _sync_file_range(descriptor: int, start: int, length: int) -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    offset = ctypes.c_int64
    libc.sync_file_range(descriptor, offset(start), offset(length), ctypes.c_uint(SYNC_FILE_RANGE_WRITE))


def _run(*words: object) -> str:
    try:
        done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
    except FileNotFoundError as error:
        raise NotHere(f"needs {words[0]}") from error
    if done.returncode != 0:
        raise OSError(f"{' '.join(map(str, words))}: {done.stderr.strip()}")
    return done.stdout
