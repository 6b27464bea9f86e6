"""The program of a scheduled backup, which only a node starts.

It runs the ordinary `mys3d backup` or `mys3d backup verify` with the stored destination, and reports how that ended.
Invariant: Ctrl-C and systemd signal all processes of a node at once, and this one ignores that. It ends when its node
closes the pipe, or stops telling it that the lease was renewed.
"""

import fcntl
import io
import json
import os
import select
import shutil
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout, suppress
from pathlib import Path
from typing import Final, NoReturn, TypeVar

import click
import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.backup import directories, taking
from mys3d.backup.files import Problem
from mys3d.backup.places import Bucket, Folder, Place
from mys3d.backup.verifying import State
from mys3d.cli.backup.commands import backup
from mys3d.cli.backup.destinations import Scheduled, failing_plainly
from mys3d.cli.failure import Exit
from mys3d.config.sources import IDENTITY_NAME
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import require_mounted
from mys3d.messages import Message, clauses, verbatim
from mys3d.model.alerts import plain
from mys3d.model.schedules import Report, Result, Task, is_bucket
from mys3d.node.backup_processes import Job, Update, empty
from mys3d.remote.address import Address, Credentials
from mys3d.remote.environment import Location, resolve

_NICENESS: Final = 10  # Linux derives the I/O priority from it. With 19, a busy machine would starve the backup
_WORK_SECONDS: Final = 0.05  # of CPU time count as work; a process that hangs in a system call uses none
_STATES: Final = {
    State.COMPLETE: "backups.verified-complete",
    State.INCOMPLETE: "backups.verified-incomplete",
    State.UNRESTORABLE: "backups.verified-unrestorable",
    State.UNCHECKED: "backups.verified-unchecked",
}
_PROBLEMS: Final = {
    Problem.MISSING: Message("backups.problem-missing"),
    Problem.SIZE: Message("backups.problem-size"),
    Problem.CHECKSUM: Message("backups.problem-checksum"),
}
_Output = TypeVar("_Output")


class _Written(msgspec.Struct, frozen=True):
    """A part of what `mys3d backup --json` prints."""

    name: str
    objects_count: int
    blobs_bytes: int
    new_bytes: int
    lost_blobs: int
    damaged_files: int


class _VerifiedBackup(msgspec.Struct, frozen=True):
    name: str
    state: State


class _DamagedFile(msgspec.Struct, frozen=True):
    file: str
    problem: Problem


class _Verified(msgspec.Struct, frozen=True):
    """A part of what `mys3d backup verify --json` prints."""

    backups: list[_VerifiedBackup]
    damaged_files: list[_DamagedFile]
    damaged_count: int
    read_bytes: int


class _LastLine(io.StringIO):
    """Stands for an output stream of the command, and keeps only its last line."""

    line = ""

    def write(self, text: str) -> int:
        if not isinstance(text, str):  # click finds out in this way whether a stream takes bytes
            raise TypeError("expected text")
        self.line = text.strip().rpartition("\n")[2] or self.line
        return len(text)


def main() -> None:
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)
    signal.signal(signal.SIGUSR1, _unwind)
    line = sys.stdin.buffer.readline()
    if not line:  # the node has gone already
        return
    job, progress = msgspec.json.decode(line, type=Job), _LastLine()
    threading.Thread(target=_watch, args=(progress,), daemon=True).start()
    if job.task is not None:  # a person waits for a test
        os.nice(_NICENESS)  # on Linux only this thread, and those that it starts
    report = perform(job, progress)
    signal.signal(signal.SIGUSR1, signal.SIG_IGN)
    _tell(Update(report=replace(report, detail=plain(report.detail, limits.schedule_text_bytes_max))))


def _unwind(number: int, _: object) -> NoReturn:
    sys.exit(128 + number)


def _tell(update: Update) -> None:
    """An update is shorter than PIPE_BUF, so those of two threads do not mix."""
    with suppress(BrokenPipeError):  # the node has gone, and `_watch` ends this process
        os.write(1, msgspec.json.encode(update) + b"\n")


def _watch(progress: _LastLine) -> None:
    """Report the work of the other threads, until the node has gone or is silent. Then end the process."""
    heard_at, worked = time.monotonic(), 0.0
    while time.monotonic() - heard_at < limits.schedule_unrenewed_seconds:
        if select.select([0], [], [], 1.0)[0]:
            if not os.read(0, 1024):
                break
            heard_at = time.monotonic()
        if (total := time.process_time() - time.thread_time()) - worked >= _WORK_SECONDS:
            worked = total
            _tell(Update(plain(progress.line, limits.schedule_text_bytes_max)))
    signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGUSR1)
    time.sleep(limits.schedule_exit_seconds)
    os._exit(Exit.TIMEOUT)


def perform(job: Job, progress: _LastLine) -> Report:
    """Do the job. It changes the working directory and the temporary directory of the process."""
    try:
        with failing_plainly(), redirect_stderr(progress), _scratch(job):
            return _test(job) if job.task is None else _run(job)
    except click.ClickException as error:
        destination = job.schedule.destination
        denied = None if is_bucket(destination) else directories.why_denied(Path(destination), error.__cause__)
        return Report(Result.FAILED, str(denied or error.message))


@contextmanager
def _scratch(job: Job) -> Iterator[None]:
    """Lock the folder for temporary files, so that this run never overlaps with one of before the node restarted."""
    folder = Path(job.scratch)
    require_mounted(Path(job.data), IDENTITY_NAME)
    for each in (folder.parent, folder):
        each.mkdir(mode=0o700, exist_ok=True)
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise Unavailable(Message("backups.earlier-process")) from error
        empty(folder)
        tempfile.tempdir = os.environ["TMPDIR"] = str(folder)
        yield
    finally:
        os.close(descriptor)


def _test(job: Job) -> Report:
    """Read, list, write and delete, as a backup does with its lock."""
    mount = ""
    notes: list[Message] = []
    if not is_bucket(job.schedule.destination):
        directory, own, given_up = Path(job.schedule.destination), map(Path, job.own), map(Path, job.given_up)
        point, notes = directories.accept(directory, own, given_up, allows_root_disk=job.allows_root_disk)
        mount = str(point)
    place = _place(job)
    with taking.working_in(place, _refuse_to_wait) as lock:
        name = lock.name
    if place.get(name) is not None:
        notes.append(Message("backups.cannot-delete"))
    return Report(Result.SUCCEEDED, str(clauses(notes)), mount=mount)


def _refuse_to_wait(other: str) -> NoReturn:
    raise Unavailable(Message("backups.being-pruned", other=other))


def _place(job: Job) -> Place:
    """A directory becomes the working directory, so nothing is written below its mount point if the disk goes away."""
    schedule = job.schedule
    if not is_bucket(schedule.destination):
        os.chdir(schedule.destination)
        return Folder(Path())
    keys, region = Credentials(schedule.access_key, job.secret), schedule.region or "us-east-1"
    if schedule.bucket_url:
        url, prefix = schedule.bucket_url, schedule.destination.removeprefix("s3://").partition("/")[2]
    else:
        named = resolve(schedule.destination, keys, region)
        url, prefix = named.address.url, named.prefix.removesuffix("/")
    location = Location(Address(url, region, schedule.authority), f"{prefix}/" if prefix else "", lambda: keys)
    return Bucket(location, limits.schedule_test_attempts if job.task is None else None)


def _run(job: Job) -> Report:
    schedule = job.schedule
    if not is_bucket(schedule.destination):
        directories.check(Path(schedule.destination), Path(schedule.mount), map(Path, job.own), map(Path, job.given_up))
    _check_room(job)
    return _verify(job) if job.task is Task.VERIFY else _back_up(job)


def _back_up(job: Job) -> Report:
    keep = ["--keep", str(job.schedule.keep)] if job.schedule.keep else []
    code, facts = _command(
        job, _Written, "--data", job.data, *keep, *(["--metadata"] if job.schedule.is_metadata else [])
    )
    result, detail = Result.SUCCEEDED, verbatim("")
    if facts.lost_blobs:
        result, detail = Result.INCOMPLETE, Message("backups.lost-blobs", count=facts.lost_blobs)
    elif code:
        result, detail = Result.FAILED, Message("backups.needs-damaged-files")
    elif facts.damaged_files:
        detail = Message("backups.damaged-files-remain", count=facts.damaged_files)
    return Report(result, str(detail), facts.name, facts.objects_count, facts.blobs_bytes, facts.new_bytes)


def _verify(job: Job) -> Report:
    code, facts = _command(job, _Verified, "verify", "--read-data", *(["--backup", job.backup] if job.backup else []))
    if not code:
        return Report(Result.SUCCEEDED, backup=job.backup, bytes_count=facts.read_bytes)
    states = tuple(Message(_STATES[each.state], name=each.name) for each in facts.backups)
    if not facts.damaged_files:
        return Report(Result.FAILED, "; ".join(map(str, states)), job.backup)
    first = facts.damaged_files[0]
    detail = Message("backups.one-damaged", backups=states, file=first.file, problem=_PROBLEMS[first.problem])
    if facts.damaged_count > 1:
        detail = Message("backups.many-damaged", first=detail, count=facts.damaged_count)
    return Report(Result.FAILED, str(detail), job.backup)


def _command(job: Job, output: type[_Output], *words: str) -> tuple[int, _Output]:
    """Run `mys3d backup`, and return its exit code and its JSON. Raises what it raises."""
    answer, code = _LastLine(), 0
    arguments = [*words, "--json", job.schedule.destination]
    with redirect_stdout(answer), backup.make_context("backup", arguments, obj=Scheduled(_place(job))) as context:
        try:
            context.command.invoke(context)
        except click.exceptions.Exit as ended:
            code = ended.exit_code
    return code, msgspec.convert(json.loads(answer.line), output)


def _check_room(job: Job) -> None:
    """The copy of the registry must not fill the disk of the node. Frozen copies in there share their files."""
    sizes = {}
    for path in Path(job.registry).rglob("*"):
        with suppress(FileNotFoundError):  # a compaction has removed it
            facts = path.stat()
            sizes[facts.st_ino] = facts.st_size
    needed, free = sum(sizes.values()) + limits.schedule_spare_bytes, shutil.disk_usage(job.scratch).free
    if free < needed:
        raise Unavailable(Message("backups.no-scratch-space", needed=needed, path=job.scratch, free=free))


if __name__ == "__main__":
    main()
