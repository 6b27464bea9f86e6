"""Replication: the leader works through the queues of all links.

Invariant: jobs of one key run one after the other, and the result of each is committed before the next begins, so a new
leader repeats at most one request a key. New and failed jobs have separate queues and workers, so failures delay no
other key. Unreachable targets are tried again for ever, with growing pauses; `backoff` decides for failed jobs. Without
a replicated bucket the duty sleeps.
"""

from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Final
from weakref import WeakValueDictionary

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.auth import authors
from mys3d.auth.vault import Vault
from mys3d.duties.duty import NEVER, Duty
from mys3d.duties.replication import probing, retries
from mys3d.duties.replication.job import Copying
from mys3d.duties.replication.presence import Presence
from mys3d.duties.replication.route import Blocked, Route, route_of
from mys3d.errors import Damaged, OutcomeUnknown, Rejected, S3Error, Unavailable
from mys3d.messages import Message
from mys3d.model.names import BucketId, Instant, ObjectKey
from mys3d.model.replication import Replication
from mys3d.model.targets import Target
from mys3d.ports import Ports
from mys3d.registry import histories, replication, targets
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import PlanCopies, RecordCopies, SetReplication
from mys3d.registry.replication import CAPABILITIES, REPLICATION, CopyResult, Job, Link, Remote, State
from mys3d.registry.transaction import Reader
from mys3d.remote.errors import Refused, printable
from mys3d.remote.pacing import Pacer
from mys3d.runtime.backoff import next_delay
from mys3d.runtime.meters import Counter, Gauge

JOBS: Final = Counter(
    "mys3d_replication_attempts_total",
    "Attempts to replicate a version or a change: done, skipped or failed.",
    "target",
    "outcome",
)
SENT: Final = Counter("mys3d_replication_sent_bytes_total", "Bytes of the versions that were replicated.", "target")
WAITING: Final = Gauge(
    "mys3d_replication_waiting",
    "Versions and changes that are pending or failed. The leader reports it.",
    "target",
    "state",
)
LAG: Final = Gauge(
    "mys3d_replication_lag_seconds", "Age of the oldest pending change. The leader reports it.", "target"
)

log = structlog.get_logger("mys3d.duties")

_KeyLocks = WeakValueDictionary[tuple[BucketId, str, ObjectKey], trio.Lock]


@dataclass(slots=True)
class _Schedule:
    """When one kind of work of one bucket runs next."""

    is_running: bool = False
    due_at: float = 0.0  # on the clock of trio
    pause_seconds: float = 0.0
    after: int = 0  # where a pass over the failed jobs continues
    failed_count: int = 0  # a longer queue of them is read less often


class _Due(msgspec.Struct, frozen=True):
    """Work that a bucket has. When its rules or target change, it is other work and begins without a pause."""

    bucket: BucketId
    link: int = 0  # 0: planning
    has_failed: bool = False  # which queue
    rules: Replication = Replication()
    target: Target | None = None
    probed_at: Instant | None = None  # None: the target has to be probed
    failed_count: int = 0  # up to a limit: while the queue is short, a new failure does not wait for a long pause


class Replicator:
    def __init__(self, ports: Ports, vault: Vault) -> None:
        self._ports, self._vault = ports, vault
        self._schedules: dict[_Due, _Schedule] = {}
        self._turns = {each: trio.Semaphore(limits.replication_links_max) for each in (False, True)}
        self._planning, self._pacer = trio.Lock(), Pacer()
        self._keys: _KeyLocks = WeakValueDictionary()
        self.presence: Final = Presence(ports, vault)
        self.duty: Final = Duty(
            ports, "replication", self.look, self._rest_seconds, leader_only=True, changes=(SetReplication,)
        )
        ports.registry.on_replaced(self.duty.wake)

    def _rest_seconds(self) -> float:
        if not self._ports.registry.status().is_leader:
            _show([], Instant(0))  # the figures of a former leader would stand still
        return limits.replication_tick_seconds if replication.is_used(self._ports.registry.view()) else NEVER

    async def look(self) -> None:
        """Work until nothing waits, or another node leads. Raises Unavailable."""
        registry, failure = self._ports.registry, None
        self._pacer = Pacer()  # another node may have led meanwhile
        async with trio.open_nursery() as nursery:
            try:
                while registry.status().is_leader and await self._start_due(nursery):  # noqa: ASYNC110 # it batches
                    await trio.sleep(limits.replication_tick_seconds)
            except Unavailable as error:
                failure = error
            nursery.cancel_scope.cancel()
        self._schedules.clear()
        if failure is not None:
            raise failure

    async def _start_due(self, nursery: trio.Nursery) -> bool:
        """False: there is no work."""
        found, lags = await self._ports.registry.scan(_survey)
        _show(lags, self._ports.clock.now())
        running = {(due.link, due.has_failed) for due, each in self._schedules.items() if each.is_running and due.link}
        self._schedules = {due: each for due, each in self._schedules.items() if each.is_running or due in found}
        for due in found:
            schedule = self._schedules.setdefault(due, _Schedule())
            is_free = not schedule.is_running and (due.link, due.has_failed) not in running
            if is_free and schedule.due_at <= trio.current_time():
                schedule.is_running = True
                nursery.start_soon(self._work, due, schedule)
        return bool(self._schedules)

    async def _work(self, due: _Due, schedule: _Schedule) -> None:
        is_well = False
        try:
            is_well = await (self._serve(due, schedule) if due.link else self._plan(due.bucket))
        except* (Unavailable, OutcomeUnknown, Rejected) as errors:
            log.info("replication.interrupted", bucket=due.bucket, why=str(_first(errors)))
        except* RowDamaged as errors:
            self._ports.registry.report_corruption(RowDamaged(str(_first(errors))))
        longer = next_delay(
            schedule.pause_seconds, limits.replication_tick_seconds, limits.replication_pause_seconds_max
        )
        schedule.pause_seconds = 0.0 if is_well else longer
        if not is_well:
            schedule.pause_seconds = max(
                schedule.pause_seconds, schedule.failed_count / limits.replication_failures_per_second
            )
        schedule.due_at, schedule.is_running = trio.current_time() + schedule.pause_seconds, False

    async def _plan(self, bucket: BucketId) -> bool:
        """Take one step, and more while whole steps are left. Rests between them leave room for requests."""
        registry = self._ports.registry
        while True:
            async with self._planning:
                began = trio.current_time()
                await registry.propose(PlanCopies(bucket))
                await trio.sleep(min(trio.current_time() - began, limits.replication_tick_seconds))
            found = replication.plan(registry.view(), bucket)
            if found is None or not replication.needs_planning(registry.view(), found, limits.replication_requests_max):
                return True

    async def _serve(self, due: _Due, schedule: _Schedule) -> bool:
        """One turn at one queue. False: pause before the next one."""
        registry, turns = self._ports.registry, self._turns[due.has_failed]
        await registry.barrier()  # a former leader may have committed results
        found = replication.plan(registry.view(), due.bucket)
        link = None if found is None else found.link(due.link)
        if link is None:
            return True
        schedule.failed_count = link.failed_count if due.has_failed else 0
        route = await self._reach(due, link)
        if route is None:
            return False
        waited = not turns.value  # the target may be replaced while other links have their turns
        async with turns:
            if waited:
                await self.presence.check(route)
            turn = _Turn(route, due.has_failed, self._keys, self.presence)
            after = await turn.run(schedule.after, lambda: turns.statistics().tasks_waiting > 0)
        schedule.after = after if due.has_failed else 0
        return not turn.is_cut_off and (not due.has_failed or after > 0)

    async def _reach(self, due: _Due, link: Link) -> Route | None:
        """Check the target and what it supports, and store why it cannot be used when that changes."""
        trouble = ""
        try:
            route = route_of(self._ports, self._vault, due.bucket, link, due.rules, self._pacer)
            if histories.is_paused(self._ports.registry.view(), route.remote.target):  # `due` may be of older rows
                return None
            await authors.check(self._ports, due.rules.author_for(link.target), ())
            await route.remote.check()
            await self.presence.check(route)
            await _refresh(route, self._keys)
        except Unavailable as error:
            trouble = printable(str(error))
        except S3Error as refusal:
            trouble = printable(refusal.message)
        if trouble != link.trouble:
            if trouble:
                log.warning("replication.stopped", target=link.target, why=trouble)
            await self._ports.registry.propose(RecordCopies(due.bucket, link.id, (), trouble))
        return None if trouble else route


def _lock_of(keys: _KeyLocks, route: Route, key: ObjectKey) -> trio.Lock:
    """By target, because a request of a link that a resync has replaced may still be running."""
    return keys.setdefault((route.bucket, route.link.target, key), trio.Lock())


async def _refresh(route: Route, keys: _KeyLocks) -> None:
    """Probe the target if it has changed. The lock of the empty key keeps both queues from doing so at once."""
    async with _lock_of(keys, route, ObjectKey("")):
        await probing.refresh(route.ports, route.bucket, route.remote, route.rules)


def _first(error: BaseException) -> BaseException:
    return _first(error.exceptions[0]) if isinstance(error, BaseExceptionGroup) else error


_Lag = tuple[Link, int, Instant | None]


def _survey(reader: Reader) -> tuple[dict[_Due, None], list[_Lag]]:
    found: dict[_Due, None] = {}
    lags = []
    for plan in replication.plans(reader):
        if replication.needs_planning(reader, plan):
            found[_Due(plan.bucket)] = None
        for link in (each for each in plan.links if each.target):
            lags.append((link, *replication.lag(reader, plan, link)))
            found |= dict.fromkeys(_work_of(reader, plan.bucket, link))
    return found, lags


def _work_of(reader: Reader, bucket: BucketId, link: Link) -> Iterator[_Due]:
    rules, target = REPLICATION.of(reader, bucket), targets.target(reader, link.target)
    if rules is None or not rules.is_enabled(link.target) or histories.is_paused(reader, target):
        return
    known = CAPABILITIES.of(reader, bucket, link.target)
    probed_at = known.probed_at if known and target and known.basis == probing.basis_of(target, rules) else None
    if link.pending_count or link.trouble or probed_at is None:
        yield _Due(bucket, link.id, False, rules, target, probed_at)
    if link.failed_count:
        yield _Due(bucket, link.id, True, rules, target, probed_at, min(link.failed_count, limits.replication_step_max))


def _show(lags: list[_Lag], now: Instant) -> None:
    WAITING.clear()
    LAG.clear()
    for link, pending_count, since in lags:
        for state, count in (("pending", pending_count), ("failed", link.failed_count)):
            WAITING.set(WAITING.series.get((link.target, state), 0) + count, link.target, state)
        LAG.set(max(LAG.series.get((link.target,), 0), (now - (since or now)) / 1000), link.target)


class _Turn:
    """Runs the jobs of one queue, many keys at a time, and commits their results in batches."""

    def __init__(self, route: Route, has_failed: bool, keys: _KeyLocks, presence: Presence) -> None:
        self.is_cut_off = False  # the target stopped answering
        self._route, self._has_failed, self._keys = route, has_failed, keys
        self._registry, self._presence = route.ports.registry, presence
        self._chains: dict[ObjectKey, deque[Job]] = {}
        self._window = trio.Semaphore(limits.replication_step_max)
        self._requests = trio.Semaphore(limits.replication_requests_max)
        self._results: deque[tuple[CopyResult, trio.Event]] = deque()
        self._has_results = trio.Event()

    async def run(self, after: int, is_awaited: Callable[[], bool]) -> int:
        """Return the job after which the next turn continues; 0: the queue was read to its end."""
        async with trio.open_nursery() as outer:
            outer.start_soon(self._commit)
            async with trio.open_nursery() as nursery:
                after = await self._feed(nursery, after, is_awaited)
            outer.cancel_scope.cancel()
        return after

    async def _feed(self, nursery: trio.Nursery, after: int, is_awaited: Callable[[], bool]) -> int:
        ends_at, has_begun = trio.current_time() + limits.replication_pause_seconds_max, False
        while self._may_send():
            page, last = await self._registry.scan(partial(self._page, after=after, now=self._route.ports.clock.now()))
            if last == after and (self._has_failed or not self._chains):
                break
            if last == after:  # new jobs do not wait for the end of a large object
                await trio.sleep(limits.replication_tick_seconds)
            if page and has_begun and not await self._is_still_known():
                break
            has_begun = True
            for job in page:
                await self._window.acquire()
                if job.key not in self._chains:
                    nursery.start_soon(self._run_chain, job.key)
                self._chains.setdefault(job.key, deque()).append(job)
            after = last
            if trio.current_time() > ends_at and is_awaited():
                return after
        return 0

    def _page(self, reader: Reader, after: int, now: Instant) -> tuple[list[Job], int]:
        """The next jobs that are due, and the sequence number up to which the queue was read."""
        route = self._route
        page = replication.jobs(reader, route.link, self._has_failed, after, limits.replication_step_max)
        due = [job for job in page if retries.is_due(reader, route.bucket, route.link, job, now)]
        return due, page[-1].sequence if page else after

    async def _is_still_known(self) -> bool:
        """A turn lasts as long as there is work, and the target or its versioning may change meanwhile."""
        try:
            if self._may_send():  # or the results for a changed target would be replaced
                await self._presence.check(self._route)
                await _refresh(self._route, self._keys)
        except Unavailable:  # the next turn stores the reason
            self.is_cut_off = True
        return not self.is_cut_off

    def _may_send(self) -> bool:
        return not self.is_cut_off and self._route.is_current()

    async def _run_chain(self, key: ObjectKey) -> None:
        chain = self._chains[key]
        while chain:
            async with _lock_of(self._keys, self._route, key):  # against the other queue, and a former link
                async with self._requests:
                    result = await self._attempt(chain.popleft())
                if result is not None:
                    await self._record(result)
            self._window.release()
        del self._chains[key]

    async def _attempt(self, job: Job) -> CopyResult | None:
        """None: there is nothing to store."""
        route = self._route
        copy = replication.copy_of(self._registry.view(), route.link.id, job.key, job.version)
        if copy is None or copy.sequence != job.sequence or not self._may_send():
            return None
        copying = Copying(route, job, copy, lambda known: self._record(CopyResult(job.sequence, known)))
        circumstances = retries.circumstances(self._registry.view(), route.bucket, route.link, job)
        try:
            remote = await _patiently(copying.run)
        except (Unavailable, OutcomeUnknown, Rejected, Damaged) as error:
            if not route.is_current() and copying.known.state is copy.remote.state:
                return None
            JOBS.add(1, route.link.target, "failed")
            if isinstance(error, Unavailable) and not isinstance(error, Blocked) and not await self._is_reachable():
                return None  # such as wrong credentials or a missing bucket: the fault is not the object's
            wait = retries.after(self._registry.view(), error, job, circumstances, route.ports.clock.now())
            result = CopyResult(job.sequence, copying.known, printable(str(error)), wait)
            return None if result == CopyResult(job.sequence, copy.remote, job.failure, job.backoff) else result
        except RowDamaged:
            raise
        except Exception as error:  # one object must not take down each leader in turn
            failure = str(Message("replication.internal-error", kind=type(error).__name__))
            if failure != job.failure:
                log.exception("replication.error", bucket=route.bucket, version=job.version)
            wait = retries.after(self._registry.view(), error, job, circumstances, route.ports.clock.now())
            return CopyResult(job.sequence, copying.known, failure, wait)
        is_skipped = remote is not None and remote.state is State.SKIPPED
        JOBS.add(1, route.link.target, "skipped" if is_skipped else "done")
        SENT.add(0 if is_skipped or remote is None else job.size, route.link.target)
        return CopyResult(job.sequence, remote, origin=None if copying.origin == copy.origin else copying.origin)

    async def _is_reachable(self) -> bool:
        try:
            await self._route.remote.check()
        except Unavailable:  # the next turn stores the reason
            self.is_cut_off = True
        return not self.is_cut_off

    async def _record(self, result: CopyResult) -> None:
        """Return once it is committed."""
        self._results.append((result, is_committed := trio.Event()))
        self._has_results.set()
        await is_committed.wait()

    async def _commit(self) -> None:
        while True:
            if not self._results:
                self._has_results = trio.Event()
                await self._has_results.wait()
            batch, size = [], 0
            while self._results and size < limits.command_bytes_max // 2:
                batch.append(self._results.popleft())
                size += len(msgspec.msgpack.encode(batch[-1][0]))
            results = tuple(result for result, _ in batch)
            await self._registry.propose(RecordCopies(self._route.bucket, self._route.link.id, results))
            for _, is_committed in batch:
                is_committed.set()


def _may_pass(error: Exception) -> bool:
    """True for an error that may be about the target or the moment, and not about one object."""
    if isinstance(error, Refused):
        return error.is_transient or error.code == "NoSuchUpload"
    return isinstance(error, Unavailable) and not isinstance(error, Blocked)


async def _patiently(run: Callable[[], Awaitable[Remote | None]]) -> Remote | None:
    """Try twice, so that a short trouble marks no object as failed."""
    try:
        return await run()
    except Unavailable as error:
        if not _may_pass(error):
            raise
    await trio.sleep(limits.replication_tick_seconds)
    return await run()
