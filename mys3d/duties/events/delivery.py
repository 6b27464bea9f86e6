"""Delivers events to their targets.

Invariant: an event leaves the outbox only after its target has accepted it, so another leader sends again what was in
doubt. No event is sent while an earlier one of its key has failed. Each target has its own queue and its own task.
LIMIT: only the oldest `limits.changes_dropped_max` events of a target are tried. If it refuses them all, the rest wait
until these are dropped or skipped.
"""

import math
from collections.abc import Iterator, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field
from functools import partial
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.auth.targets import secret_of
from mys3d.auth.vault import Vault
from mys3d.duties.duty import NEVER, Duty, is_in_charge
from mys3d.duties.events.held import Holds
from mys3d.duties.events.refused import Attempt, Refusals
from mys3d.duties.monitoring.node_warnings import time_of
from mys3d.duties.posting import Webhook
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable
from mys3d.model.changes import Backlog, Dropped, Noted, Stream
from mys3d.model.events import Message
from mys3d.model.names import BucketId
from mys3d.model.targets import Kind, Target
from mys3d.ports import AppliedEntry, Ports, Publisher
from mys3d.registry import dropped_events, histories, members, outbox, queries, targets
from mys3d.registry.commands import (
    ApplyDeclared,
    DropChanges,
    DropRefused,
    NoteTrouble,
    PutTarget,
    RemoveTarget,
    ResumeTargets,
)
from mys3d.registry.events import queue_of
from mys3d.registry.owners import owner_element
from mys3d.registry.transaction import Reader
from mys3d.runtime.backoff import next_delay
from mys3d.runtime.meters import Counter, Gauge
from mys3d.s3.events import message_of

SENT: Final = Counter("mys3d_events_sent_total", "Events that a target accepted.", "target")
FAILED: Final = Counter("mys3d_events_failures_total", "Attempts to send events that failed.", "target")
DISCARDED: Final = Counter("mys3d_events_discarded_total", "Events that were skipped, or whose target was removed.")
WAITING: Final = Gauge("mys3d_events_waiting", "Events that a target has not accepted yet.", "target")
AGE: Final = Gauge("mys3d_events_oldest_seconds", "The age of the oldest event that waits; 0: none does.", "target")
DROPPED: Final = Gauge("mys3d_events_dropped", "Events dropped since the last `mys3d target acknowledge`.", "target")
LIMIT: Final = Gauge("mys3d_events_backlog_limit", "How many events may wait for one target.")

_CONFIRMED_PER_SLOT: Final = 16  # a batch for a broker grows by one message with so many confirmed in a row
_PACE_SECONDS: Final = 0.02  # between two rounds, so that a busy bucket shares one commit among many events
_TICK_SECONDS: Final = 1.0  # a new leader begins within it, and the gauges are as old

log = structlog.get_logger("mys3d.duties")

Page = list[tuple[int, Message]]  # with their sequence numbers, oldest first


def publisher_for(ports: Ports, target: Target) -> Publisher:
    return Webhook(ports) if target.kind is Kind.WEBHOOK else ports.publisher()


class Events:
    """Keeps a task running for each queue that is not empty. In a cluster without targets it never wakes."""

    def __init__(self, ports: Ports, vault: Vault) -> None:
        self._ports: Final = ports
        self._vault: Final = vault
        self._targets: dict[BucketId, Target] = {}  # by their queues
        self._running: Final[set[BucketId]] = set()
        self._logged: dict[BucketId, tuple[Dropped, float]] = {}  # the last report of dropped events, and its time
        self._is_needed = True
        self._news = trio.Event()
        self.duty: Final = Duty(ports, "events", self._look, lambda: _TICK_SECONDS if self._is_needed else NEVER)
        ports.registry.subscribe(self._on_applied)
        ports.registry.on_replaced(self._wake)

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        has_events = False
        for entry in entries:
            if isinstance(entry.command, (PutTarget, RemoveTarget, ResumeTargets, ApplyDeclared)):
                self._wake()
            for change in entry.effects.changes:
                has_events |= change.is_event
        if has_events and self._ports.registry.status().is_leader:
            self._wake()

    def _wake(self) -> None:
        self._news.set()
        self._news = trio.Event()
        self.duty.wake()

    async def _look(self) -> None:
        async with trio.open_nursery() as nursery:
            while True:
                news, waiting = self._news, await self._survey()
                for queue in waiting if is_in_charge(self._ports) else ():
                    if queue not in self._running:
                        self._running.add(queue)
                        nursery.start_soon(self._serve, queue, self._targets.get(queue))
                if not self._running:
                    return
                self.duty.work.looked_at = self._ports.clock.now()
                await trio.sleep(5 * _PACE_SECONDS)
                with trio.move_on_after(_TICK_SECONDS):
                    await news.wait()

    async def _survey(self) -> list[BucketId]:
        """Read the targets, set the gauges, and return the queues that are neither empty nor paused."""
        self._is_needed = True
        try:
            self._targets, backlogs, dropped = await self._ports.registry.scan(_queues)
        except Unavailable as error:
            log.debug("events.paused", why=str(error))
            return []
        self._is_needed = bool(self._targets or backlogs)
        WAITING.clear()
        AGE.clear()
        DROPPED.clear()
        LIMIT.set(queries.settings(self._ports.registry.view()).event_backlog_max)
        for queue, target in self._targets.items():
            found = backlogs.get(queue)
            WAITING.set(0 if found is None else found.count, target.name)
            AGE.set(0 if found is None else max(0, self._ports.clock.now() - found.oldest_at) / 1000, target.name)
            DROPPED.set(dropped[queue].count if queue in dropped else 0, target.name)
        self._log_dropped(dropped)
        view = self._ports.registry.view()
        return [queue for queue in backlogs if not histories.is_paused(view, self._targets.get(queue))]

    def _log_dropped(self, dropped: dict[BucketId, Dropped]) -> None:
        now = trio.current_time()
        self._logged = {queue: report for queue, report in self._logged.items() if queue in dropped}
        for queue, loss in dropped.items():
            logged, logged_at = self._logged.get(queue, (None, -math.inf))
            if loss != logged and now - logged_at >= limits.event_drops_log_seconds:
                self._logged[queue] = loss, now
                log.warning(
                    "events.dropped",
                    target=self._targets[queue].name,
                    count=loss.count,
                    refused=loss.refused_count,
                    first=time_of(loss.first_at),
                    last=time_of(loss.last_at),
                )

    async def _serve(self, queue: BucketId, target: Target | None) -> None:
        try:
            await (_discard(self._ports, queue) if target is None else self._deliver(target))
        except (Rejected, Unavailable, OutcomeUnknown) as error:  # of the registry: the next look starts again
            log.info("events.paused", why=str(error))
            await trio.sleep(_TICK_SECONDS)
        finally:
            self._running.remove(queue)

    async def _deliver(self, target: Target) -> None:
        """Run rounds until the queue stays empty, the target changes, or another node leads."""
        registry = self._ports.registry
        async with aclosing(publisher_for(self._ports, target)) as publisher:
            courier = _Courier(self._ports, self._vault, target, publisher)
            while await self._fills(queue_of(target)):
                news = self._news
                await registry.barrier()  # a leader that was cut off must not send what another one has sent
                if not registry.status().is_leader or targets.target(registry.view(), target.name) != target:
                    return
                due_at = await courier.round()
                await trio.sleep(_PACE_SECONDS)
                with trio.move_on_at(due_at):
                    await news.wait()

    async def _fills(self, queue: BucketId) -> bool:
        """Wait a while for a queue to have events, so that a connection outlasts short pauses."""
        with trio.move_on_after(limits.event_pause_seconds_max) as scope:
            while outbox.backlog(self._ports.registry.view(), Stream.EVENTS, queue) is None:
                await self._news.wait()
                await trio.sleep(_PACE_SECONDS)
        return not scope.cancelled_caught


@dataclass(slots=True)
class _Round:
    """What became of one page of events."""

    accepted: list[int] = field(default_factory=list)
    given_up: Page = field(default_factory=list)
    troubles: list[str] = field(default_factory=list)


class _Courier:
    """Sends the queue of one target, and remembers which keys failed."""

    def __init__(self, ports: Ports, vault: Vault, target: Target, publisher: Publisher) -> None:
        self._ports: Final = ports
        self._vault: Final = vault
        self._target: Final = target
        self._publisher: Final = publisher
        self._again_at: dict[str, float] = {}  # of keys in the page, on the clock of trio
        self._pause_seconds = 0.0
        self._holds: Final = Holds(ports, target.name)
        self._refusals: Final = Refusals()
        self._confirmed_count = 0  # by a broker, since its last failure

    async def round(self) -> float:
        """Send what is due of the oldest events. Return when more is due. Raises as `Registry.propose`."""
        registry, queue, done = self._ports.registry, queue_of(self._target), _Round()
        page, has_more = await self._allowed()
        if self._target.kind is Kind.WEBHOOK:
            await self._send_by_key(page, done)
            is_down = len(done.troubles) >= limits.event_posts_max or len(page) == limits.changes_dropped_max
        else:
            await self._send_in_batches(page, done)
            is_down = bool(done.troubles)
        if done.accepted:
            await registry.propose(DropChanges(Stream.EVENTS, queue, tuple(done.accepted)))
        if done.given_up:
            await self._drop_refused(done.given_up)
        if done.troubles:
            self._pause_seconds = self._next_pause()
            await self._report(done.troubles[0][: outbox.TROUBLE_CHARS_MAX])
        elif not self._again_at:
            self._pause_seconds = 0.0
            await self._report(self._holds.trouble[: outbox.TROUBLE_CHARS_MAX])
        if done.accepted or has_more:
            return 0.0
        if is_down:
            await trio.sleep(self._pause_seconds)
            return 0.0
        return min(self._again_at.values(), default=self._holds.review_at if self._holds.trouble else 0.0)

    async def _allowed(self) -> tuple[Page, bool]:
        """The oldest events that may be sent, and whether others were passed, so that the next page is another one."""
        registry, queue, holds = self._ports.registry, queue_of(self._target), self._holds
        await holds.review()
        after = holds.passed
        events = await registry.scan(partial(_events, queue=queue, after=after))
        allowed, unwanted = await holds.sort([event for event, _ in events])
        if unwanted:
            await registry.propose(DropChanges(Stream.EVENTS, queue, tuple(sorted(unwanted))))
            DISCARDED.add(len(unwanted))
        page = [(event.sequence, message) for event, message in events if event.sequence in allowed]
        return page, bool(unwanted) or holds.passed > after

    def _next_pause(self) -> float:
        return next_delay(self._pause_seconds, 10 * _PACE_SECONDS, limits.event_pause_seconds_max)

    async def _send_in_batches(self, page: Page, done: _Round) -> None:
        """In order, until the first failure.

        A broker can reject one message of a batch and accept the next, so a batch has no key twice. After a failure the
        batches are single messages at first: a queue with room for a few gets exactly those, once and in order.
        """
        stop_at, start = trio.current_time() + _TICK_SECONDS, 0  # then commit the progress, and confirm the leadership
        while start < len(page) and trio.current_time() <= stop_at:
            batch = _until_a_key_repeats(page[start : start + max(1, self._confirmed_count // _CONFIRMED_PER_SLOT)])
            if not await self._send(batch, done):
                self._confirmed_count = 0
                return
            self._confirmed_count += len(batch)
            self._pause_seconds = 0.0
            start += len(batch)

    async def _send_by_key(self, page: Page, done: _Round) -> None:
        """Many keys at once. Those that failed come last, so that a few refused events do not hold up the others."""
        self._refusals.keep_only({sequence for sequence, _ in page})
        chains: dict[str, Page] = {}
        for event in page:
            chains.setdefault(event[1].key, []).append(event)
        now = trio.current_time()
        again_at = self._again_at = {key: at for key, at in self._again_at.items() if key in chains}
        due = [key for key in chains if key not in again_at]
        due += sorted((key for key in again_at if again_at[key] <= now), key=again_at.__getitem__)

        async def work(keys: Iterator[str]) -> None:
            for key in keys:
                for event in chains[key]:
                    if trio.current_time() > now + _TICK_SECONDS:  # commit the progress, and confirm the leadership
                        return
                    if not await self._send([event], done):
                        again_at[key] = trio.current_time() + self._next_pause()
                        return
                    again_at.pop(key, None)

        async with trio.open_nursery() as nursery:
            shared = iter(due)
            for _ in due[: limits.event_posts_max]:
                nursery.start_soon(work, shared)

    async def _send(self, events: Page, done: _Round) -> bool:
        """True when the target has accepted them all."""
        target, began = self._target, trio.current_time()
        try:
            await self._publisher.publish(target, secret_of(self._vault, target), [message for _, message in events])
        except Unavailable as error:
            FAILED.add(1, target.name)
            done.troubles.append(str(error))
            if self._refusals.is_final(events[0][0], error, Attempt(began, trio.current_time())):
                done.given_up += events
            return False
        self._refusals.note_accepted(Attempt(began, trio.current_time()))
        SENT.add(len(events), target.name)
        done.accepted += [sequence for sequence, _ in events]
        return True

    async def _drop_refused(self, events: Page) -> None:
        registry = self._ports.registry
        if members.lowest_level(registry.view()) < members.EVENT_DETAILS:  # they wait until all members can count them
            return
        await registry.propose(DropRefused(queue_of(self._target), tuple(sequence for sequence, _ in events)))
        for _, message in events:
            log.warning("events.refused", target=self._target.name, key=message.key)

    async def _report(self, trouble: str) -> None:
        """Keep the reason in the registry, so that every node can show it."""
        queue = queue_of(self._target)
        found = outbox.backlog(self._ports.registry.view(), Stream.EVENTS, queue)
        if found is None or found.trouble == trouble:
            return
        if not found.trouble:
            log.warning("events.failing", target=self._target.name, why=trouble)
        await self._ports.registry.propose(NoteTrouble(Stream.EVENTS, queue, trouble))


def _until_a_key_repeats(events: Page) -> Page:
    keys: set[str] = set()
    for position, (_, message) in enumerate(events):
        if message.key in keys:
            return events[:position]
        keys.add(message.key)
    return events


def _queues(reader: Reader) -> tuple[dict[BucketId, Target], dict[BucketId, Backlog], dict[BucketId, Dropped]]:
    receivers = {queue_of(each): each for each in targets.targets(reader) if each.kind is not Kind.S3}
    backlogs = outbox.backlogs(reader, Stream.EVENTS, 0, 2 * limits.targets_max)  # also of removed targets
    dropped = {queue: loss for queue in receivers if (loss := dropped_events.dropped(reader, queue)) is not None}
    return receivers, {each.bucket: each for each in backlogs}, dropped


def _events(reader: Reader, queue: BucketId, after: int = 0) -> list[tuple[Noted, Message]]:
    cluster = queries.cluster(reader)
    assert cluster is not None, "a cluster with targets was initialised"
    found = outbox.noted(reader, Stream.EVENTS, queue, after, limits.changes_dropped_max)
    events = [(each, each.notice.owner) for each in found if each.notice is not None]
    ids = {owner: owner_element(reader, owner)["ID"] for owner in {owner for _, owner in events}}
    return [(each, message_of(each, cluster.region, ids[owner])) for each, owner in events]


async def _discard(ports: Ports, queue: BucketId) -> None:
    """Empty the queue of a target that was removed. One that is added under its name has another queue."""
    while await discard_oldest(ports, queue, limits.changes_dropped_max):  # noqa: ASYNC110 # it batches
        await trio.sleep(_PACE_SECONDS)


async def discard_oldest(ports: Ports, queue: BucketId, count: int) -> list[Message]:
    """Remove at most one page of events without sending them, and return them. Raises as `Registry.propose`."""
    page = (await ports.registry.scan(partial(_events, queue=queue)))[:count]
    if page:
        await ports.registry.propose(DropChanges(Stream.EVENTS, queue, tuple(event.sequence for event, _ in page)))
        DISCARDED.add(len(page))
    return [message for _, message in page]
