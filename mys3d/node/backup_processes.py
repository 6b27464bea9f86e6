"""Runs each scheduled backup in a child process.

The child reads a `Job` from standard input, and after it an empty line whenever the lease was renewed. It writes an
`Update` whenever it has done some work, and one with its report at the end.
Invariant: the child ends when its standard input closes, so it never outlives the node. Secrets reach it only through
that pipe. A child that does no work is ended. The temporary copy of the registry lies in a current mirror of the
metadata, and a run whose mirror is given up starts again in another one.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.consensus.mirrors.mirror_set import Place
from mys3d.filesystem.durable import is_directory
from mys3d.messages import Message
from mys3d.model.schedules import Report, Result, Schedule, Task
from mys3d.ports.backups import Lease

PROGRAM: Final = "mys3d.cli.scheduled_run"
FOLDER: Final = "backup-tmp"
_RUN: Final = "run"
_TEST: Final = "test"


class Job(msgspec.Struct, frozen=True):
    """What a child is to do."""

    task: Task | None  # None: test the destination
    schedule: Schedule
    secret: str
    data: str  # the directory of the node
    registry: str
    own: tuple[str, ...]  # all directories in which the node keeps something
    scratch: str  # for temporary files
    allows_root_disk: bool = False
    backup: str = ""  # the one to verify; empty: all
    given_up: tuple[str, ...] = ()  # directories of the node that are out of service, and must not be touched


class Update(msgspec.Struct, frozen=True):
    progress: str = ""
    report: Report | None = None


class Directories(msgspec.Struct, frozen=True):
    """The directories of a node at one moment."""

    mirrors: Sequence[Place]  # the current ones
    in_service: Sequence[Path]  # with blobs or metadata
    given_up: Sequence[Path] = ()


class BackupProcesses:
    """Implements ports.backups.Backups."""

    def __init__(self, directories: Callable[[], Directories], is_ready: Callable[[], bool]) -> None:
        self.is_ready: Final = is_ready
        self._directories: Final = directories
        self._testing: Final = trio.Lock()

    async def test(self, schedule: Schedule, secret: str, *, allows_root_disk: bool) -> Report:
        seconds = limits.schedule_test_seconds
        with trio.move_on_after(seconds):
            async with self._testing:
                return await self._run_on_a_mirror(
                    lambda: replace(self._job(None, schedule, secret), allows_root_disk=allows_root_disk),
                    Lease(trio.current_time() + seconds),
                )
        return Report(Result.FAILED, str(Message("backups.test-timeout", seconds=seconds)))

    async def run(self, task: Task, schedule: Schedule, secret: str, lease: Lease, backup: str = "") -> Report:
        report = Report(Result.FAILED, str(Message("backups.run-timeout", seconds=limits.schedule_run_seconds_max)))
        with trio.move_on_after(limits.schedule_run_seconds_max):
            report = await self._run_on_a_mirror(
                lambda: replace(self._job(task, schedule, secret), backup=backup), lease
            )
        if report.result is Result.FAILED and not self.is_ready():
            return Report(Result.INTERRUPTED, str(Message("backups.node-stopped")))
        return report

    async def clean_up(self) -> None:
        """Remove the copy of the registry that a run has left when it was killed."""
        for mirror in self._directories().mirrors:
            await _clean(mirror.journal.parent / FOLDER / _RUN)

    def _job(self, task: Task | None, schedule: Schedule, secret: str) -> Job:
        now = self._directories()
        data, registry = now.mirrors[0].journal.parent, now.mirrors[0].registry
        own, given_up = tuple(map(str, now.in_service)), tuple(map(str, now.given_up))
        scratch = data / FOLDER / (_RUN if task else _TEST)
        return Job(task, schedule, secret, str(data), str(registry), own, str(scratch), given_up=given_up)

    async def _run_on_a_mirror(self, next_job: Callable[[], Job], lease: Lease) -> Report:
        for _ in range(limits.disk_copies_max):
            job = next_job()
            report = await self._run(job, lease)
            if report.result is not Result.FAILED or self._has_mirror(job):
                break
        return report

    def _has_mirror(self, job: Job) -> bool:
        return any(str(mirror.journal.parent) == job.data for mirror in self._directories().mirrors)

    async def _cancel_without_mirror(self, job: Job, scope: trio.CancelScope) -> None:
        """Otherwise the child would wait for a disk that hangs, or keep a removed one from being unmounted."""
        while True:
            await trio.sleep(limits.schedule_tick_seconds)
            if not self._has_mirror(job):
                scope.cancel()

    async def _run(self, job: Job, lease: Lease) -> Report:
        try:
            process = await trio.lowlevel.open_process(
                [sys.executable, "-P", "-m", PROGRAM],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},
            )
        except OSError as error:
            return Report(Result.FAILED, str(Message("backups.no-process", why=str(error))))
        report = Report(Result.FAILED, str(Message("backups.mirror-gone", path=job.data)))
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._cancel_without_mirror, job, nursery.cancel_scope)
                nursery.start_soon(_feed, process, job, lease)
                report = await _listen(process, lease)
                nursery.cancel_scope.cancel()
        finally:
            with trio.move_on_after(2 * limits.schedule_exit_seconds, shield=True):
                await _end(process)
                if job.task is not None:
                    await _clean(Path(job.scratch))
        return report


def empty(folder: Path) -> None:
    """The folder itself stays: a run locks it. What cannot be removed now is tried again by the next run."""
    with suppress(OSError):
        for path in folder.iterdir():
            if is_directory(path):
                shutil.rmtree(path, ignore_errors=True)
            else:
                path.unlink(missing_ok=True)


async def _clean(scratch: Path) -> None:
    with trio.move_on_after(limits.schedule_exit_seconds):
        await trio.to_thread.run_sync(empty, scratch, abandon_on_cancel=True)


async def _feed(process: trio.Process, job: Job, lease: Lease) -> None:
    assert process.stdin is not None
    with suppress(trio.BrokenResourceError):  # the child has ended, and `_listen` says how
        await process.stdin.send_all(msgspec.json.encode(job) + b"\n")
        while True:
            told = lease.valid_until
            await trio.sleep(limits.schedule_tick_seconds)
            if lease.valid_until != told:
                await process.stdin.send_all(b"\n")


async def _listen(process: trio.Process, lease: Lease) -> Report:
    assert process.stdout is not None
    rest = b""
    with trio.move_on_after(limits.schedule_stall_seconds) as stall:
        async for data in process.stdout:
            *lines, rest = (rest + data).split(b"\n")
            for line in lines:
                try:
                    update = msgspec.json.decode(line, type=Update)
                except msgspec.DecodeError as error:  # the software was replaced while this node ran
                    return Report(Result.FAILED, str(Message("backups.process-misunderstood", why=str(error))))
                if update.report is not None:
                    return update.report
                lease.progress = update.progress
            stall.deadline = trio.current_time() + limits.schedule_stall_seconds
        code = await process.wait()
        return Report(
            Result.FAILED,
            str(Message("backups.process-killed" if code < 0 else "backups.process-failed", code=abs(code))),
        )
    return Report(Result.FAILED, str(Message("backups.run-hung", seconds=limits.schedule_stall_seconds)))


async def _end(process: trio.Process) -> None:
    """Give the child time to remove its lock at the destination, and to record what it has copied."""
    assert process.stdin is not None
    assert process.stdout is not None
    try:
        await process.stdin.aclose()
        with trio.move_on_after(limits.schedule_exit_seconds):
            await process.wait()
    finally:
        process.kill()
        await process.stdout.aclose()
    await process.wait()
