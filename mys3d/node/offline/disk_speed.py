"""Measures the sequential speed and the syncs of one disk, in a process of its own.

No signal ends a process that waits for a hung disk, so the command must be able to leave this one behind.
Invariant: the scratch file has no name, so it is gone however the process ends. It is created only in a directory that
was just seen to be the expected one, and takes at most a quarter of the room above a node's reserve. One request of at
most `limits.speed_piece_bytes` is in flight at a time, so a running node never waits for more.
Source: docs/decisions/0143-doctor-measures-disks.md. open(2), O_TMPFILE and O_DIRECT.
"""

import enum
import errno
import fcntl
import mmap
import os
import secrets
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.blobs import file_systems, space
from mys3d.disks import devices, labels
from mys3d.disks.backing import backing_of
from mys3d.disks.local import LocalDisks
from mys3d.filesystem.durable import sync_data

_PROGRAM: Final = "mys3d.node.offline.disk_speed"
_NO_UNNAMED_FILES: Final = (errno.EOPNOTSUPP, errno.EISDIR, errno.EINVAL)
_BLOCK_BYTES: Final = 64 * limits.KIB  # a whole block on every file system, as direct writes need


class Outcome(enum.StrEnum):
    MEASURED = "measured"
    SAME_DISK = "same-disk"  # as a directory that was measured before, or is out of service
    OUT_OF_SERVICE = "out-of-service"  # by its running node
    NOT_MOUNTED = "not-mounted"
    SYSTEM_DISK = "system-disk"  # an empty directory on it, which may be a mount point
    READ_ONLY = "read-only"
    FULL = "full"
    HUNG = "hung"
    FAILED = "failed"


class Target(msgspec.Struct, frozen=True):
    """A directory to measure in. Paths are bytes, because they need not be valid UTF-8."""

    path: bytes
    markers: tuple[str, ...] = ()  # it has one of these files while its disk is mounted; empty: none is known
    classes: tuple[tuple[bytes, str], ...] = ()  # as the operator has declared them
    failed_points: tuple[bytes, ...] = ()  # the mount points of directories that their node has taken out of service
    known_disks: tuple[str, ...] = ()  # that are not measured again


class Measurement(msgspec.Struct, frozen=True):
    """The figures are 0 unless the disk was measured."""

    outcome: Outcome
    error: str = ""  # why it has failed
    disk: str = ""  # as `devices.disk_of`; empty: it is not known
    disk_class: str = ""  # "ssd" or "hdd"; empty: it is not known
    drives: tuple[labels.Drive, ...] = ()
    bypasses_cache: bool = False  # its file system is known to pass direct I/O and syncs of an unnamed file on
    bytes_count: int = 0  # of the scratch file
    write_bytes_per_second: int = 0
    read_bytes_per_second: int = 0
    syncs_per_second: float = 0.0  # by their median time
    real_path: bytes = b""  # without links; empty: the directory was not reached


def measure(target: Target) -> Measurement:
    """Measure in another process, for at most `limits.speed_deadline_seconds`. Raises OSError: it cannot start."""
    words, pipe = [sys.executable, "-P", "-m", _PROGRAM], subprocess.PIPE
    process = subprocess.Popen(words, stdin=pipe, stdout=pipe, stderr=pipe, cwd="/")
    try:
        output, errors = process.communicate(msgspec.json.encode(target), limits.speed_deadline_seconds)
    except subprocess.TimeoutExpired as error:
        return _last_of(error.output or b"")
    finally:
        _abandon(process)
    if process.returncode:
        why = errors.decode(errors="replace").strip().rpartition("\n")[2] or f"exit code {process.returncode}"
        return replace(_last_of(output), outcome=Outcome.FAILED, error=why)
    return _last_of(output)


def _abandon(process: "subprocess.Popen[bytes]") -> None:
    process.kill()
    for stream in filter(None, (process.stdout, process.stderr)):
        stream.close()
    with suppress(subprocess.TimeoutExpired):  # it ends when its disk responds
        process.wait(limits.speed_exit_seconds)


def _last_of(output: bytes) -> Measurement:
    lines = output.split(b"\n")[:-1]
    return msgspec.json.decode(lines[-1], type=Measurement) if lines else Measurement(Outcome.HUNG)


def steps(target: Target) -> Iterator[Measurement]:
    """Measure in this process. Each value is the result if the disk hangs before the next one."""
    folder, found = Path(os.fsdecode(target.path)), Measurement(Outcome.HUNG)
    try:
        with ExitStack() as stack:
            stack.callback(os.close, directory := os.open(folder, os.O_RDONLY | os.O_DIRECTORY))
            if refusal := _refusal(folder, directory, target.markers):
                yield Measurement(refusal)
                return
            yield (found := _described(folder, target))
            is_failed = os.fsencode(devices.mount_of(folder.resolve())) in target.failed_points
            if is_failed or found.disk in target.known_disks:
                yield replace(found, outcome=Outcome.SAME_DISK)
                return
            bytes_max = min(limits.speed_bytes_max, room_bytes(folder) // limits.speed_room_divisor)
            if devices.is_read_only(folder) or bytes_max < limits.speed_bytes_min:
                yield replace(found, outcome=Outcome.READ_ONLY if devices.is_read_only(folder) else Outcome.FULL)
                return
            stack.callback(os.close, fd := _open_scratch(directory))
            found = _measured(found, folder, fd, bytes_max)
    except OSError as error:
        is_missing = error.errno == errno.ENOENT and bool(target.markers)
        outcome = Outcome.NOT_MOUNTED if is_missing else Outcome.FULL if error.errno == errno.ENOSPC else Outcome.FAILED
        found = replace(found, outcome=outcome, error=error.strerror or str(error))
    yield found


def _refusal(folder: Path, directory: int, markers: tuple[str, ...]) -> Outcome | None:
    """The open directory is examined, and later written to, so an unmount in between changes nothing."""
    with os.scandir(directory) as entries:
        has_files = any(not markers or entry.name in markers for entry in entries)
    if devices.missing_mount(folder) is not None or (markers and not has_files):
        return Outcome.NOT_MOUNTED
    is_on_root = os.fstat(directory).st_dev == os.stat("/").st_dev
    is_on_system_disk = is_on_root or backing_of(folder.resolve()).is_on_system_disk  # in a container, of its host
    return Outcome.SYSTEM_DISK if is_on_system_disk and not has_files else None


def _described(folder: Path, target: Target) -> Measurement:
    disks = LocalDisks(classes=[(Path(os.fsdecode(path)), name) for path, name in target.classes])
    drives = labels.label_of(folder).drives
    return Measurement(
        Outcome.HUNG, "", disks.disk_of(folder), disks.class_of(folder), drives, real_path=os.fsencode(folder.resolve())
    )


def room_bytes(folder: Path) -> int:
    """What is free above the larger reserve, that of a disk with metadata."""
    found = space.measure(folder)
    return found.free_bytes - space.reserve_bytes(found.size_bytes, is_shared=True)


def _open_scratch(directory: int) -> int:
    """LIMIT: where files need a name, as on NFS and FUSE, a kill between two calls leaves an empty file."""
    if hasattr(os, "O_TMPFILE"):
        try:
            return os.open(".", os.O_TMPFILE | os.O_RDWR | os.O_EXCL, 0o600, dir_fd=directory)
        except OSError as error:
            if error.errno not in _NO_UNNAMED_FILES:
                raise
    name = f".mys3d-doctor-{secrets.token_hex(8)}"
    fd = os.open(name, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o600, dir_fd=directory)
    os.unlink(name, dir_fd=directory)
    return fd


def _measured(found: Measurement, folder: Path, fd: int, bytes_max: int) -> Measurement:
    is_direct = file_systems.direct_block_bytes_at(folder) > 0 and _make_direct(fd)
    piece = memoryview(mmap.mmap(-1, limits.speed_piece_bytes))  # aligned, for direct I/O
    piece[:] = os.urandom(len(piece))  # so that nothing compresses it

    def rewrite_block(_: int) -> bool:
        os.pwrite(fd, piece[:_BLOCK_BYTES], 0)
        sync_data(fd)
        return True

    def write(number: int) -> bool:
        piece[:8] = number.to_bytes(8)
        if os.pwrite(fd, piece, number * len(piece)) < len(piece):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        if not is_direct and (number + 1) % limits.speed_unsynced_pieces == 0:
            sync_data(fd)  # or a sync of the node might have to wait for all of them
        return room_bytes(folder) > number * len(piece)  # False: others are filling the disk

    def read(number: int) -> bool:
        return os.preadv(fd, [piece], number * len(piece)) > 0

    rewrite_block(0)  # it is not timed, because a sleeping disk spins up for it
    syncs = _timed(rewrite_block, limits.speed_syncs_max, limits.speed_syncs_seconds)
    writes = _timed(write, bytes_max // len(piece), limits.speed_transfer_seconds)
    write_seconds = sum(writes) + sum(_timed(lambda _: rewrite_block(0), 1, 0))
    if hasattr(os, "posix_fadvise"):
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    reads = _timed(read, len(writes), limits.speed_transfer_seconds)
    return replace(
        found,
        outcome=Outcome.MEASURED,
        bypasses_cache=is_direct,
        bytes_count=len(writes) * len(piece),
        write_bytes_per_second=round(len(writes) * len(piece) / write_seconds),
        read_bytes_per_second=round(len(reads) * len(piece) / sum(reads)),
        syncs_per_second=round(1 / statistics.median(syncs), 1),
    )


def _make_direct(fd: int) -> bool:
    """False: the file system refuses direct I/O, as ext4 does with data journaling."""
    try:
        fcntl.fcntl(fd, fcntl.F_SETFL, fcntl.fcntl(fd, fcntl.F_GETFL) | os.O_DIRECT)
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        return False
    return True


def _timed(step: Callable[[int], bool], count_max: int, seconds: float) -> list[float]:
    """Return the time of each step. They end after the first that returns False, or is late."""
    times, deadline = list[float](), time.perf_counter() + seconds
    for number in range(count_max):
        began = time.perf_counter()
        continues = step(number)
        times.append(time.perf_counter() - began)
        if not continues or time.perf_counter() >= deadline:
            break
    return times


if __name__ == "__main__":
    for each in steps(msgspec.json.decode(sys.stdin.buffer.read(), type=Target)):
        os.write(sys.stdout.fileno(), msgspec.json.encode(each) + b"\n")
