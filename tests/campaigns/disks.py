"""Loop disks that sleep, fail unnoticed, or are slow."""

import os
import subprocess
import sys
from collections import Counter
from contextlib import suppress
from pathlib import Path

from mys3d.bench.network import run_tool
from tests.campaigns import drive
from tests.campaigns.control_groups import EMPTY_SECONDS, is_removed
from tests.harness.disks import LoopDisk, NotHere, make_image
from tests.harness.waiting import eventually

BLKIO = Path("/sys/fs/cgroup/blkio")
BLOCK_BYTES = 4096


class HardDisk(LoopDisk):
    """A loop disk whose device can sleep, or fail unnoticed."""

    options = "loop,noatime"

    def __init__(self, folder: Path, number: int, size_bytes: int) -> None:
        if not Path("/dev/fuse").exists():
            raise NotHere("needs FUSE")
        platters, bay = folder / f"d{number}.image", folder / f"d{number}.drive"
        bay.mkdir(parents=True)
        at_once = "lazy_itable_init=0,lazy_journal_init=0"  # or the kernel initializes it in the background
        make_image(platters, size_bytes, "ext4", "-b", str(BLOCK_BYTES), "-i", "8192", "-E", at_once)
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
        eventually(self._remove, EMPTY_SECONDS, f"{self.folder} is removed")

    def _remove(self) -> bool:
        """A process that is ending cannot be moved, and stays in the group until it has closed its files."""
        for pid in (self.folder / "cgroup.procs").read_text().split():
            with suppress(ProcessLookupError):
                (BLKIO / "cgroup.procs").write_text(pid)
        return is_removed(self.folder)

    def _write(self, name: str, text: str) -> None:
        (self.folder / name).write_text(text)
