"""Follow a job that runs in the cluster, such as a drain, an import or a restore.

Invariant: following never changes the job. If the command ends first, it says that the job continues, and how to see
it again.

After each poll the job is in one of four states. While it is *running*, its progress is shown. It is *blocked* when
the cluster reports that it cannot advance, and *unreachable* when no node responds. An election or a restart causes
both for a moment, so each ends the command only when it lasts. Once the job has *ended*, with any result, the command
prints that result and chooses its exit code.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final, Generic, NamedTuple, TypeVar

from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, progress_display

_NO_RESPONSE: Final = (Exit.UNREACHABLE, Exit.TIMEOUT)
_State = TypeVar("_State")


@dataclass(frozen=True, slots=True, kw_only=True)
class Job:
    """What a job is called, and how long a command waits for it."""

    name: str  # the subject of a sentence: "the restore"
    hint: str  # how to see it again
    poll_seconds: float
    shown_seconds: float  # between two lines of progress that do not go to a terminal
    silence_seconds: float  # how long it may be unreachable
    blocked_polls: int = 1  # it stays blocked once this many polls in a row say so,
    blocked_seconds: float = 0.0  # and they span this time
    notice_seconds: float = 0.0  # how long it is blocked before `Running.notice` is printed
    announces: bool = False  # say at the start that Ctrl-C does not stop it
    survives_restarts: bool = True  # False: it ends with the node that leads it
    transient: tuple[Exit, ...] = _NO_RESPONSE  # failures of a poll that count as unreachable


class Running(NamedTuple):
    """A job that has not ended."""

    line: str  # empty: the last line stays
    share: float | None = None  # how much is done, from 0 to 1; None: unknown
    is_blocked: bool = False
    notice: tuple[str, ...] = ()  # lines that say why it is blocked; printed again only when they change


class Followed(NamedTuple, Generic[_State]):
    state: _State  # the last response
    is_blocked: bool  # False: the job has ended


def follow(
    job: Job,
    poll: Callable[[], _State],
    progress_of: Callable[[_State], Running | None],
    first: _State | None = None,
) -> Followed[_State]:
    """Poll until the job has ended or stays blocked. Progress goes to standard error.

    `poll` must be safe to repeat. `progress_of` gets each response once, returns None if the job has ended, and may
    raise Failure. `first`: a response that the command has already; None: poll at once.
    Raises Failure after Ctrl-C, and when the job stays unreachable.
    """
    with leaving_it_running(job), progress_display(job.shown_seconds) as show:
        state = retry_unreachable(job, poll) if first is None else first
        running, blockage = progress_of(state), _Blockage(job)
        if running is not None and job.announces:
            echo("this continues if you press Ctrl-C", err=True)
        while running is not None:
            if running.line:
                show(running.line, running.share)
            if blockage.has_lasted(running):
                return Followed(state, is_blocked=True)
            time.sleep(job.poll_seconds)
            state = retry_unreachable(job, poll)
            running = progress_of(state)
    return Followed(state, is_blocked=False)


def retry_unreachable(job: Job, call: Callable[[], _State]) -> _State:
    """Make a call that is safe to repeat, and repeat it while a node restarts or a leader is elected."""
    deadline = time.monotonic() + job.silence_seconds
    while True:
        try:
            return call()
        except Failure as failure:
            if failure.code not in job.transient or time.monotonic() >= deadline:
                raise
        time.sleep(job.poll_seconds)


@contextmanager
def leaving_it_running(job: Job) -> Iterator[None]:
    """Say how to come back to the job if the command has to end before it."""
    try:
        yield
    except KeyboardInterrupt:
        raise Failure(f"{job.name} continues in the cluster", job.hint, Exit.INTERRUPTED) from None
    except Failure as failure:
        if failure.code not in job.transient:
            raise
        outlook = "continues when the cluster does" if job.survives_restarts else "may have stopped"
        hint = f"{failure.hint}; then, {job.hint}" if failure.hint not in ("", job.hint) else job.hint
        raise Failure(f"{failure.message}; {job.name} {outlook}", hint, failure.code) from failure


class _Blockage:
    """The polls in a row that have found a job blocked."""

    def __init__(self, job: Job) -> None:
        self._job: Final = job
        self._polls_count = 0
        self._since = 0.0
        self._printed: tuple[str, ...] = ()

    def has_lasted(self, running: Running) -> bool:
        """Count one poll, and print its notice when that is due."""
        self._polls_count = self._polls_count + 1 if running.is_blocked else 0
        if not running.is_blocked:
            return False
        now = time.monotonic()
        if self._polls_count == 1:
            self._since = now
        if running.notice != self._printed and now - self._since >= self._job.notice_seconds:
            self._printed = running.notice
            echo(*running.notice, err=True)
        return self._polls_count >= self._job.blocked_polls and now - self._since >= self._job.blocked_seconds
