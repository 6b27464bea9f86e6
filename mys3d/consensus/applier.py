"""Committed entries become rows.        Floor: driver. Called by: consensus.

Law: entries are applied once, in order, only when committed and on our own disk; the rows of a slice and the applied
row reach the store in one write. A slice blocks the loop for about 2 ms. Waiting tasks are woken after the write, never
before. A write that raises Unavailable (stalled, disk full) is retried, and no proposal is accepted meanwhile; a store
that is damaged, or whose rows do not decode, ends the applier: a fault of the driver is not an outcome."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Final, Protocol

import structlog
import trio

from mys3d import limits
from mys3d.consensus import membership
from mys3d.consensus.membership import Voters
from mys3d.consensus.messages import Entry
from mys3d.consensus.raft import Raft
from mys3d.consensus.store_faults import StoreDamaged, StoreStuck
from mys3d.consensus.subscribers import Subscribers
from mys3d.errors import Unavailable, own_message_of
from mys3d.messages import Message
from mys3d.model.names import LogIndex, NodeId, OperationId, Term
from mys3d.ports import AppliedEntry, Clock
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import Command, CompareRows, Proposal
from mys3d.registry.outcomes import Effects, Outcome
from mys3d.registry.transaction import Overlay, Reader, Rows, Transaction
from mys3d.runtime.backoff import next_delay

stall_seconds: Final = 0.005  # between two attempts to write to a stalled store, doubled up to ...
stall_seconds_max: Final = 0.1

log = structlog.get_logger("mys3d.consensus")

Writes = Sequence[tuple[bytes, bytes | None]]
Payload = Proposal | bytes  # of an entry, decoded if that was possible
Settled = Callable[[bytes, Outcome], None]  # (proposal bytes, outcome)


class Store(Protocol):
    """The rows. consensus/store.py is RocksDB; registry/memory.py a sorted dict."""

    @property
    def damage(self) -> Unavailable | None: ...

    def reader(self) -> Rows: ...

    def snapshot(self) -> AbstractContextManager[Reader]: ...

    def write(self, writes: Writes) -> None: ...


@dataclass(frozen=True, slots=True)
class Machine:
    """The functions of the registry that the consensus calls. `machine.py` has those of the product."""

    overlay: Callable[[Reader], Overlay]
    apply_command: Callable[[Overlay, LogIndex, Term, Payload, Effects], tuple[Command | None, Outcome]]
    apply_noop: Callable[[Transaction, LogIndex, Term], None]
    apply_membership: Callable[[Transaction, LogIndex, Term, NodeId, bool, bytes], None]
    applied: Callable[[Reader], tuple[LogIndex, Term]]
    voters: Callable[[Reader], tuple[NodeId, ...]]
    incarnations: Callable[[Reader], dict[NodeId, bytes]]  # of the members, as their rows say
    encode: Callable[[Proposal], bytes]
    outcome: Callable[[Reader, OperationId], Outcome | None]
    obstacle: Callable[[Reader, Command], str]  # why a command must not be proposed to these members; empty: it may
    prepare: Callable[[bytes], tuple[Payload, Sequence[bytes]]]  # also which rows it will look up: a hint


def voters_in(machine: Machine, reader: Reader) -> Voters:
    """The voters that these rows know, without those of the log above them."""
    return Voters(frozenset(machine.voters(reader)), pins=dict(machine.incarnations(reader)))


@dataclass(slots=True)
class Applier:
    """Applies entries that are ready, and wakes the tasks that wait for them."""

    raft: Raft
    store: Store
    machine: Machine
    clock: Clock
    settled: Settled
    subscribers: Subscribers = field(default_factory=Subscribers)
    distrust: Callable[[Message, Reader], bool] = lambda why, rows: False  # True: another copy of the rows is read now
    slice_seconds: float = limits.apply_slice_seconds
    longest_slice: float = 0.0
    _waiting: dict[trio.Event, int] = field(default_factory=dict)  # and the index that each waits for
    _next: trio.lowlevel.ParkingLot = field(default_factory=trio.lowlevel.ParkingLot)
    _wake: trio.Event = field(default_factory=trio.Event)

    def wake(self) -> None:
        if self.raft.ready_index() > self.raft.last_applied:
            self._wake.set()

    async def run(self) -> None:
        """Apply until cancelled. Raises StoreDamaged."""
        while True:
            await self._wake.wait()
            self._wake = trio.Event()
            if self.raft.ready_index() > self.raft.last_applied:
                await self._apply_or_wait()
                self.wake()  # the rest follows after other tasks have had their turn

    async def _apply_or_wait(self) -> None:
        """Apply one slice. A stalled write is retried; after `limits.store_stall_seconds` no proposals are taken."""
        started, pause = self.clock.monotonic(), stall_seconds
        has_stalled = False  # a node that stands down takes no proposals either, and a write does not end that
        while True:
            before = self.raft.last_applied
            try:
                self.apply_slice()
            except StoreDamaged:
                raise
            except RowDamaged as error:
                why = Message("metadata_disks.lost-row", index=self.raft.last_applied + 1, cause=own_message_of(error))
                if not self.distrust(why, self.store.reader()):
                    raise StoreDamaged(why) from error
                if self.raft.last_applied != before:  # a listener read the row, and the others were not called
                    raise StoreStuck(why) from error
                continue
            except Unavailable as error:
                if self.raft.last_applied != before:  # as above: the rows are written, so a retry would call no one
                    raise StoreStuck(f"after entry {self.raft.last_applied} was applied: {error}") from error
                if not self.raft.is_stalled and self.clock.monotonic() - started >= limits.store_stall_seconds:
                    self.raft.is_stalled = has_stalled = True
                    log.error("no proposals are taken here", why=str(error))
                await trio.sleep(pause)
                pause = next_delay(pause, stall_seconds, stall_seconds_max)
                continue
            if has_stalled:
                self.raft.is_stalled = False
                log.info("proposals are taken again", stalled_seconds=round(self.clock.monotonic() - started, 1))
            return

    async def wait(self, index: LogIndex) -> None:
        """Return once this node has applied `index`."""
        if self.raft.last_applied >= index:
            return
        event = trio.Event()
        self._waiting[event] = index
        try:
            await event.wait()
        finally:
            del self._waiting[event]  # also when it gave up: a stalled node may not reach `index` for days

    async def wait_for_next(self) -> None:
        """Return once this node has applied a further entry."""
        await self._next.park()

    def apply_slice(self) -> int:
        """Apply ready entries for about `slice_seconds`; return how many. Raises Unavailable: none, try again."""
        started = self.clock.monotonic()
        rows = self.store.reader()
        overlay = self.machine.overlay(rows)
        applied: list[AppliedEntry] = []
        outcomes: list[tuple[bytes, Outcome]] = []
        last = self.raft.last_applied
        for entry, payload in self._ready(started, rows, overlay):
            self._apply(overlay, entry, payload, applied, outcomes)
            last = entry[1]
            if applied and applied[-1].index == last and isinstance(applied[-1].command, CompareRows):
                break  # its listener must see the rows as they are after this entry
        count = last - self.raft.last_applied
        if not count:
            return 0
        self.store.write(overlay.writes())
        self.raft.applied(last)
        self._notify(applied, outcomes)
        self.longest_slice = max(self.longest_slice, self.clock.monotonic() - started)
        return count

    def _ready(self, started: float, rows: Rows, overlay: Overlay) -> Iterator[tuple[Entry, Payload]]:
        """The entries of one slice with their payloads, a few at a time. One call reads the rows that they need."""
        start, stop = self.raft.last_applied + 1, self.raft.ready_index() + 1
        while start < stop:
            ready: list[tuple[Entry, Payload]] = []
            keys: list[bytes] = []
            for entry in self.raft.log.between(start, min(start + limits.entries_ahead, stop)):
                command = entry[0]
                payload, wanted = self.machine.prepare(command[1:]) if command[0] == membership.REGULAR else (b"", ())
                ready.append((entry, payload))
                keys += wanted
            if keys:
                overlay.learn(dict(zip(keys, rows.get_many(keys), strict=True)))
            yield from ready
            start += limits.entries_ahead
            if self.clock.monotonic() - started >= self.slice_seconds:
                return

    def _apply(
        self,
        overlay: Overlay,
        entry: Entry,
        payload: Payload,
        applied: list[AppliedEntry],
        outcomes: list[tuple[bytes, Outcome]],
    ) -> None:
        command, index, term = entry[0], LogIndex(entry[1]), Term(entry[2])
        kind = command[0]
        if kind == membership.REGULAR:
            effects = Effects()
            decoded, outcome = self.machine.apply_command(overlay, index, term, payload, effects)
            outcomes.append((command, outcome))
            if decoded is not None:
                applied.append(AppliedEntry(index, decoded, outcome, effects))
        elif kind == membership.MEMBERSHIP:
            self.machine.apply_membership(overlay, index, term, *membership.decode_change(command))
        else:
            assert kind == membership.NO_OP, f"entry {index} has the unknown type {kind}"
            self.machine.apply_noop(overlay, index, term)

    def wake_waiting(self) -> None:
        """Wake the tasks whose entry is applied now."""
        last_applied = self.raft.last_applied
        self._next.unpark_all()
        for event, index in self._waiting.items():
            if index <= last_applied:
                event.set()

    def _notify(self, applied: list[AppliedEntry], outcomes: list[tuple[bytes, Outcome]]) -> None:
        for command, outcome in outcomes:
            self.settled(command, outcome)
        self.subscribers.notify(applied)
        self.wake_waiting()
