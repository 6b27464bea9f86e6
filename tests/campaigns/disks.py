"""A disk that can fail, hang, lose its power, or be slow.       Floor: tests. Called by: campaigns.

Law: in a power cut processes are killed first, then the file system is shut down without flushing anything. The other
way round would report losses that are none: a sync in flight may return 0. A frozen file system is thawed however this
process ends.
"""

import fcntl
import os
import shutil
import struct
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random

from mys3d.bench.network import run_tool
from tests.campaigns import drive
from tests.campaigns.sandbox import NotHere
from tests.released.software import eventually

SHUTDOWN = 0x8004587D  # EXT4_IOC_SHUTDOWN
WITHOUT_FLUSHING = 2
RELEASE_SECONDS = 30.0
LINGER_SECONDS = 10.0
BLKIO = Path("/sys/fs/cgroup/blkio")
SYNC_FILE_RANGE_WRITE = 2
BLOCK_BYTES = 4096


class LoopDisk:
    """A file with ext4 on it, mounted over a loop device."""

    options = "loop"

    def __init__(self, image: Path, folder: Path, size_bytes: int) -> None:
        self.image = image
        self.folder = folder
        self.size_bytes = size_bytes
        folder.mkdir(parents=True)
        self.renew()

    def renew(self) -> None:
        """Mount a new, empty disk in place of this one, which is unmounted."""
        self.image.unlink(missing_ok=True)
        with self.image.open("wb") as file:
            file.truncate(self.size_bytes)
        run_tool("mkfs.ext4", "-q", str(self.image))
        self.mount()

    def mount(self) -> None:
        """Mount it afresh.

        The kernel may hold a file system for a moment after `umount`. `mount` would then reuse its loop device, and
        give back the same one: shut down, or with all that it had not written.
        """
        eventually(
            lambda: not run_tool("losetup", "-j", str(self.image)), RELEASE_SECONDS, f"{self.image} is released", 0.02
        )
        done = subprocess.run(
            ["mount", "-o", self.options, self.image, self.folder], capture_output=True, text=True, check=False
        )
        if done.returncode != 0:
            raise NotHere(f"a loop device cannot be mounted here: {done.stderr.strip()}")
        os.listdir(self.folder)  # raises EIO if it is still shut down

    def cut_power(self) -> None:
        """Lose what was not written yet. No process may have a file open."""
        self.fail()
        self.unmount()
        self.mount()

    def fail(self) -> None:
        """Lose what was not written yet, and answer further calls with EIO."""
        descriptor = os.open(self.folder, os.O_RDONLY)
        fcntl.ioctl(descriptor, SHUTDOWN, struct.pack("I", WITHOUT_FLUSHING))
        os.close(descriptor)

    @property
    def is_mounted(self) -> bool:
        return f" {self.folder} " in Path("/proc/thread-self/mountinfo").read_text()

    def unmount(self) -> None:
        """A gateway has volumes open for reading until it notices that its node was killed."""
        deadline = time.monotonic() + LINGER_SECONDS
        while self.is_mounted and time.monotonic() < deadline:
            if self.try_unmount():
                return
            time.sleep(0.02)
        run_tool("umount", str(self.folder))  # raises with the cause

    def try_unmount(self) -> bool:
        """False: a process still has a file of it open."""
        return subprocess.run(["umount", str(self.folder)], capture_output=True, check=False).returncode == 0

    def detach(self) -> None:
        """Unmount it lazily: its paths are gone, and open files continue to work."""
        run_tool("umount", "--lazy", str(self.folder))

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
        run_tool("sync", "--file-system", str(self.folder))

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


class HardDisk(LoopDisk):
    """A loop disk whose device can sleep, or fail unnoticed."""

    options = "loop,noatime"

    def __init__(self, folder: Path, number: int, size_bytes: int) -> None:
        if not Path("/dev/fuse").exists():
            raise NotHere("needs FUSE")
        platters, bay = folder / f"d{number}.image", folder / f"d{number}.drive"
        bay.mkdir(parents=True)
        with platters.open("wb") as file:
            file.truncate(size_bytes)
        # Otherwise the kernel initializes the file system in the background.
        run_tool(
            "mkfs.ext4",
            "-q",
            "-b",
            str(BLOCK_BYTES),
            "-i",
            "8192",
            "-E",
            "lazy_itable_init=0,lazy_journal_init=0",
            str(platters),
        )
        words = [sys.executable, drive.__file__, str(platters), str(bay)]
        self._drive = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        self._confirmed()
        super().__init__(bay / drive.FILE_NAME, folder / f"d{number}", size_bytes)

    def renew(self) -> None:
        """It is formatted once."""
        self.mount()

    def order(self, words: str) -> list[int]:
        """Give the drive one of the orders that `drive.py` lists. Returns where it was read since the last one."""
        assert self._drive.stdin is not None
        os.write(self._drive.stdin.fileno(), f"{words}\n".encode())
        return self._confirmed()

    def _confirmed(self) -> list[int]:
        assert self._drive.stdout is not None
        if not (line := self._drive.stdout.readline()):
            raise NotHere("a FUSE file system cannot be mounted here")
        return list(map(int, line.split()))

    def files_read(self) -> list[str]:
        """Wake it, and name what was read last since the previous order."""
        blocks = [offset // BLOCK_BYTES for offset in self.order("wake")]
        return [f"{self.folder.parent.name}/{self.folder.name}{self._file_at(block)}" for block in blocks]

    def _file_at(self, block: int) -> str:
        def look_up(request: str) -> str:
            """It prints nothing if a write of the mounted file system gets in its way. -c: it reads no bitmaps."""
            printed = run_tool("debugfs", "-c", "-R", request, str(self.image))
            return printed.rstrip("\n").rpartition("\n")[2].split("\t")[-1]

        inode = look_up(f"icheck {block}")
        return look_up(f"ncheck {inode}") if inode.isdigit() else f": no file found for block {block}"

    def forget_cached(self) -> None:
        """Drop its files from the page cache."""
        for path in self.folder.rglob("*"):
            with suppress(FileNotFoundError, IsADirectoryError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def forget_everything(self) -> None:
        """Also drop the names, inodes and directory blocks that nothing keeps in use."""
        self.forget_cached()
        run_tool("mount", "-o", "remount", str(self.folder))
        run_tool("blockdev", "--flushbufs", f"/dev/{Path('/sys/dev/block', self.device).resolve().name}")

    def accesses(self) -> Counter[str]:
        """What its block device has done so far. The kernel counts a flush as a write of no sectors."""
        fields = Path(f"/sys/dev/block/{self.device}/stat").read_text().split()
        return Counter({"reads": int(fields[0]), "writes": int(fields[4]), "written sectors": int(fields[6])})

    def close(self) -> None:
        self.order("wake")
        if self.is_mounted:
            self.unmount()
        self._drive.communicate()


def _sync_file_range(descriptor: int, start: int, length: int) -> None:
    import ctypes

    libc = ctypes.CDLL(None, use_errno=True)
    offset = ctypes.c_int64
    libc.sync_file_range(descriptor, offset(start), offset(length), ctypes.c_uint(SYNC_FILE_RANGE_WRITE))


class Throttle:
    """A block I/O control group that slows the writes of one process to one disk."""

    def __init__(self, name: str) -> None:
        self.folder = BLKIO / name

    def slow(self, pid: int, disk: LoopDisk, bytes_per_second: int, writes_per_second: int) -> None:
        if not (BLKIO / "blkio.throttle.write_bps_device").exists():
            raise NotHere("needs the block I/O controller of control groups, version 1")
        self.folder.mkdir(exist_ok=True)
        self._write("blkio.throttle.write_bps_device", f"{disk.device} {bytes_per_second}")
        self._write("blkio.throttle.write_iops_device", f"{disk.device} {writes_per_second}")
        self._write("cgroup.procs", str(pid))

    def stop(self, disk: LoopDisk) -> None:
        """Lift the limits and give the processes back."""
        if not self.folder.exists():
            return
        self._write("blkio.throttle.write_bps_device", f"{disk.device} 0")
        self._write("blkio.throttle.write_iops_device", f"{disk.device} 0")
        for pid in (self.folder / "cgroup.procs").read_text().split():
            try:
                (BLKIO / "cgroup.procs").write_text(pid)
            except ProcessLookupError:
                continue
        self.folder.rmdir()

    def _write(self, name: str, text: str) -> None:
        (self.folder / name).write_text(text)
