"""Which events get a line in the audit log, and when it is written.        Floor: driver. Called by: node.

Law: a request leaves its event in a queue and goes on; a thread makes the lines of some hundred milliseconds and writes
them at once. So a slow disk delays no request, and a killed process loses what it did not write yet. The queue, the
rate of refusals and the disk are bounded, and at each bound a caller that floods loses its own lines, not another's.
"""

import os
import re
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Final, TypeVar

import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.audit.lines import READS, REFUSALS, UNSIGNED, Owner, is_refused, left_out_line, lines_of, owner_of
from mys3d.audit.search import search, verify
from mys3d.audit.series import Bounds, Series
from mys3d.config.cluster_settings import AuditReads
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import is_directory
from mys3d.messages import Message
from mys3d.model.audit import REFUSED_KEY, Answer, Question
from mys3d.model.names import Instant, UserId
from mys3d.model.shares import shed
from mys3d.ports import Clock, Event, ObjectRegistry, Registry
from mys3d.registry import queries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import ChangeSettings

log = structlog.get_logger("mys3d.audit")

T = TypeVar("T")

AUDIT_NAME: Final = "audit"  # the folder in the data directory
# The files of both series and of their ledgers, also while one is being copied.
AUDIT_FILES: Final = re.compile(r"(ledger-)?(changes|refusals)-\d{8,}((-\w+){4})?\.jsonl(\.new)?")
NOBODY: Final[Owner] = ("", "", "", REFUSALS)  # counts the events that were left out, if their owner is not known
_MAYBE_REMOVED: Final = frozenset(("", "ServiceUnavailable"))  # codes of a key of DeleteObjects
_EVENT_BYTES: Final = 1024  # of memory, about
_KEY_BYTES: Final = 160  # ... for each of its keys, beside the texts
_DETAILS_BYTES: Final = 32 * 1024  # ... for its fields, or for the head of the request in its verdict

_Waiting = dict[Owner, list[tuple[Instant, Event | Sequence[bytes], int]]]  # events or their lines, with their weight


class _Choice(ABC):
    """Decides which events get a line."""

    def __init__(self, registry: ObjectRegistry, clock: Clock) -> None:
        self._registry: Final = registry
        self._clock: Final = clock
        self.has_reads = False
        self._window_ends = 0.0
        self._refused: Final[Counter[Owner]] = Counter()  # in this window
        self._refused_in: Final[Counter[str]] = Counter()  # ... by account

    def note(self, event: Event) -> None:
        is_read = event.is_read or event.method in READS
        if event.status < 300 and is_read and not self.has_reads:
            return
        if event.keys:
            self._note_keys(event)
        elif is_refused(event):
            self._note_refusal(self._clock.now(), event)
        elif self.has_reads if is_read else not 400 <= event.status < 500:  # else nothing changed
            event.refusal = None  # what was decided by older rows was decided again, and allowed
            self._keep(owner_of(event, is_refusal=False), self._clock.now(), event)

    @abstractmethod
    def _keep(self, owner: Owner, at: Instant, event: Event) -> None: ...

    @abstractmethod
    def leave_out(self, owner: Owner, count: int) -> None:
        """Count events that get no line."""

    def _note_keys(self, event: Event) -> None:
        """The refused keys of a DeleteObjects are a refusal. The others are a change, if one of them is."""
        keys, at = event.keys, self._clock.now()  # of two lines with one time, `why` finds the refusal
        refused = [each for each in keys if each[2] == REFUSED_KEY]
        if refused and self._note_refusal(at, replace(event, keys=refused, status=403, code=REFUSED_KEY)):
            keys = [each for each in keys if each[2] != REFUSED_KEY]
        if not event.status or any(code in _MAYBE_REMOVED for _, _, code in keys):
            self._keep(owner_of(event, is_refusal=False), at, replace(event, keys=keys, refusal=None))

    def _note_refusal(self, at: Instant, event: Event) -> bool:
        """Return whether it was kept."""
        owner = owner_of(event, is_refusal=True)
        if not self._admit_refusal(owner):
            return False
        if self._refused_in[owner[0]] > limits.audit_reasons_max:
            event = replace(event, refusal=None)
        self._keep(owner, at, event)
        return True

    def _admit_refusal(self, owner: Owner) -> bool:
        """True while a caller was seldom refused lately. Anyone can have many addresses: strangers share a bound."""
        now = self._clock.monotonic()
        if now >= self._window_ends:
            self._window_ends = now + limits.audit_window_seconds
            self._refused.clear()
            self._refused_in.clear()
        is_crowded = owner[0] == UNSIGNED and self._refused_in[UNSIGNED] >= limits.audit_strangers_max
        if is_crowded or self._refused[owner] >= limits.audit_refusals_each_max:
            self.leave_out(NOBODY if is_crowded else owner, 1)
            return False
        self._refused[owner] += 1
        self._refused_in[owner[0]] += 1
        return True


class ForwardedAudit(_Choice):
    """Implements ports.ObjectAudit in a gateway. `add` leads to `AuditLog.add` of its node."""

    def __init__(self, registry: ObjectRegistry, clock: Clock, add: Callable[[Owner, list[bytes]], None]) -> None:
        super().__init__(registry, clock)
        self._add: Final = add
        self.left_out = 0

    def leave_out(self, owner: Owner, count: int) -> None:
        self.left_out += count

    def _keep(self, owner: Owner, at: Instant, event: Event) -> None:
        self._add(owner, lines_of(at, event, _names_in(self._registry, [event])))


class AuditLog(_Choice):
    """Implements ports.Audit. `run` writes."""

    def __init__(
        self,
        folder: Path | Callable[[], Path],
        registry: ObjectRegistry,
        clock: Clock,
        has_given_up: Callable[[Path], bool] = lambda _: False,
    ) -> None:
        """If `folder` changes, because its disk has failed, a new log begins there.

        `has_given_up` says, without waiting, whether the directory around such a folder is out of service.
        """
        super().__init__(registry, clock)
        self._where: Final[Callable[[], Path]] = (lambda: folder) if isinstance(folder, Path) else folder
        self._has_given_up: Final = has_given_up
        self._files = _Files(self._where, self._where())
        self._writing: Final = trio.Lock()
        self._reading: Final = trio.CapacityLimiter(1)  # a search may read half a gigabyte, and anyone can ask for one
        self._waiting: _Waiting = {}
        self._waiting_bytes = 0
        self._left_out: Counter[Owner] = Counter()
        self._is_failing = False
        self._news = trio.Event()

    def follow(self, registry: Registry) -> None:
        """Have `run` read the settings again whenever they may have changed."""
        registry.subscribe(lambda _: self._news.set(), (ChangeSettings,))
        registry.on_replaced(lambda: self._news.set())  # `run` replaces the event

    def add(self, owner: Owner, lines: Sequence[bytes]) -> None:
        """Keep the lines that a gateway has made of one event."""
        if owner[-1] != REFUSALS or self._admit_refusal(owner):
            self._queue(owner, self._clock.now(), lines, _EVENT_BYTES + sum(map(len, lines)))

    def leave_out(self, owner: Owner, count: int) -> None:
        if count:
            owner = (*owner[:-1], REFUSALS)
            is_named = owner in self._left_out or len(self._left_out) < limits.audit_strangers_max
            self._left_out[owner if is_named else NOBODY] += count
            self._news.set()

    def _keep(self, owner: Owner, at: Instant, event: Event) -> None:
        weight = _EVENT_BYTES + len(event.key) + len(event.bucket) + len(event.message)
        if event.keys:
            weight += sum(_KEY_BYTES + len(key) + len(version) for key, version, _ in event.keys)
        if event.fields or event.refusal is not None:
            weight += _DETAILS_BYTES
        self._queue(owner, at, event, weight)

    def _queue(self, owner: Owner, at: Instant, event: Event | Sequence[bytes], weight: int) -> None:
        self._waiting.setdefault(owner, []).append((at, event, weight))
        self._waiting_bytes += weight
        self._news.set()
        if self._waiting_bytes > limits.audit_waiting_bytes_max:
            self._shed_waiting()

    def _shed_waiting(self) -> None:
        """Drop the newest events of whoever has most, an eighth of the queue at once."""
        weights = {owner: [weight for _, _, weight in reversed(items)] for owner, items in self._waiting.items()}
        for owner, count in shed(weights, self._waiting_bytes - limits.audit_waiting_bytes_max * 7 // 8).items():
            self._waiting_bytes -= sum(weights[owner][:count])
            del self._waiting[owner][-count:]
            if not self._waiting[owner]:
                del self._waiting[owner]
            self.leave_out(owner, count)

    async def run(self) -> None:
        """Write until cancelled, and then what is left."""
        try:
            while True:
                self.has_reads = queries.settings(self._registry.view()).audit_reads is AuditReads.ON
                if self._waiting or self._left_out:
                    await self._write()
                    await trio.sleep(limits.audit_write_seconds)
                else:
                    self._news = trio.Event()
                    await self._news.wait()
        finally:
            with trio.CancelScope(shield=True):
                await self._write()
                async with self._writing:
                    await self._close()

    async def find(self, question: Question) -> Answer:
        await self._write()
        try:
            async with self._reading:
                async with self._writing:
                    look = await self._on_files(partial(self._files.prepare, question))
                    folder = self._files.folder
                await trio.lowlevel.checkpoint()
                return await self._on_disk(look, lambda: folder)
        except OSError as error:
            raise Unavailable(Message("requests.audit-log-unreadable", error=str(error))) from error

    async def while_paused(self, work: Callable[[], Awaitable[None]]) -> None:
        """Run `work` while the files are neither written nor read. It needs a time limit. Raises OSError."""
        async with self._reading, self._writing:
            await self._on_files(self._files.close)
            with trio.CancelScope(shield=True):  # or the last lines could be written while it goes on
                await work()

    async def _write(self) -> None:
        async with self._writing:
            await trio.lowlevel.checkpoint()
            waiting, self._waiting, self._waiting_bytes = self._waiting, {}, 0
            left_out, self._left_out = self._left_out, Counter()
            if not waiting and not left_out:
                return
            events = (event for items in waiting.values() for _, event, _ in items if isinstance(event, Event))
            names = _names_in(self._registry, events)
            try:
                await self._on_files(partial(self._files.put, waiting, left_out, names, self._clock.now()))
            except OSError as error:
                waiting, left_out = waiting.copy(), left_out.copy()  # an abandoned thread may still change them
                for owner, count in (*left_out.items(), *((owner, len(items)) for owner, items in waiting.items())):
                    self.leave_out(owner, count)
                if not self._is_failing:
                    log.error("the audit log cannot be written", why=str(error))
                self._is_failing = True
            else:
                self._is_failing = False

    async def _close(self) -> None:
        try:
            await self._on_files(self._files.close)
        except OSError as error:
            log.error("the audit log cannot be written", why=str(error))

    async def _on_files(self, work: Callable[[], T]) -> T:
        """Run a method of `_files`, which is replaced if its thread may still be running. Raises OSError."""
        files = self._files
        try:
            return await self._on_disk(work, lambda: files.folder)
        except _DiskGivenUp:
            files.is_abandoned, self._files = True, _Files(self._where, files.folder)
            raise

    async def _on_disk(self, work: Callable[[], T], folder: Callable[[], Path]) -> T:
        """Wait for a thread, even when cancelled, unless the node gives up the disk meanwhile. Raises OSError."""
        failure: OSError = _DiskGivenUp("its disk went out of service")

        async def watch(scope: trio.CancelScope) -> None:
            while True:
                await trio.sleep(limits.disk_probe_seconds)
                if self._has_given_up(folder().parent):
                    scope.cancel()

        with trio.CancelScope(shield=True):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(watch, nursery.cancel_scope)
                try:
                    return await trio.to_thread.run_sync(work, abandon_on_cancel=True)
                except OSError as error:  # raised below, where the nursery does not wrap it
                    failure = error
                finally:
                    nursery.cancel_scope.cancel()
        raise failure


class _DiskGivenUp(OSError):
    """A call has not returned, and its disk is out of service."""


class _Files:
    """Both series, in the folder that is in service. One thread at a time calls these methods, which raise OSError."""

    def __init__(self, where: Callable[[], Path], folder: Path) -> None:
        self._where: Final = where
        self.folder = folder
        self.is_abandoned = False  # a thread that returns late must not write beside its successor
        self._opened: tuple[Series, Series] | None = None  # refusals and changes

    def prepare(self, question: Question) -> Callable[[], Answer]:
        """Note how the files are now, and return what reads them while writing goes on."""
        refusals, changes = self._series()
        if question.is_check:
            snapshots = [(series, series.snapshot()) for series in (refusals, changes)]
            return lambda: verify(snapshots)
        files = refusals.files(), changes.files(only_shared=question.only_refused)  # 0.2 kept refused keys there
        return lambda: search(refusals.folder, question, *files)

    def put(self, waiting: _Waiting, left_out: Counter[Owner], names: Mapping[str, str], now: Instant) -> None:
        """Write, and remove from `waiting` and `left_out` what was written."""
        refusals, changes = self._series()
        for owner in list(waiting):
            lines: list[bytes] = []
            for at, event, _ in waiting[owner]:
                lines += lines_of(at, event, names) if isinstance(event, Event) else event
            (refusals if owner[-1] == REFUSALS else changes).append(owner, lines)
            del waiting[owner]
        for owner in list(left_out):
            refusals.append(owner, [left_out_line(now, owner, left_out[owner])])
            del left_out[owner]

    def close(self) -> None:
        if self._opened is not None:
            for series in self._series():
                series.note_digests()

    def _series(self) -> tuple[Series, Series]:
        folder = self._where()
        if self.is_abandoned:
            raise _DiskGivenUp
        if folder != self.folder:
            self.folder, self._opened = folder, None
        if not is_directory(folder):
            self._make_folder()
        if self._opened is None:
            self._opened = (
                Series(folder, REFUSALS, Bounds(limits.audit_refusals_bytes_max)),
                Series(folder, "changes", Bounds(limits.audit_changes_bytes_max)),
            )
        return self._opened

    def _make_folder(self) -> None:
        """The parent is opened before its disk is checked: by path, the folder could land on an empty mount point."""
        parent = os.open(self.folder.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            if self._where() == self.folder:
                os.mkdir(self.folder.name, 0o700, dir_fd=parent)
        finally:
            os.close(parent)


def _names_in(registry: ObjectRegistry, events: Iterable[Event]) -> dict[str, str]:
    """The names of all users that lines will speak of. Without rows, a line still has the access key."""
    found: dict[str, str] = {}
    try:
        view = registry.view()
        for event in events:
            users = [UserId(event.caller.actor)]
            if event.caller.is_root:
                found[str(event.caller.user)] = "root"
            if event.refusal is not None and event.refusal.resource.bucket is not None:
                users += [event.refusal.resource.bucket.owner, event.refusal.resource.initiator or UserId("")]
            for user in users:
                if user and user not in found:
                    found[user] = queries.called(view, user)
    except (Unavailable, RowDamaged):
        return found
    return found
