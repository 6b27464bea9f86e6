"""The heartbeat of the engine: one cycle after the other.        Floor: driver. Called by: consensus.

A cycle is started by a frame, a proposal or an apply, or after 50 ms (200 ms when no task waits for one, 500 ms when
the log has been unchanged for a while): deliver the inbox -> tick -> send the messages that promise nothing ->
one journal sync in a thread -> send those that rely on it. The only member of a cluster has no cycles without work.
Law: only messages of barriers are handled while a sync runs, so our own entry is on disk before anything counts it;
replication to the followers overlaps the sync. A leader sends heartbeats during a slow sync, and may hand over after.
"""

import math
from collections import deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Final, TypeVar

import trio

from mys3d import limits
from mys3d.consensus import messages
from mys3d.consensus.anatomy import append_entries_seconds
from mys3d.consensus.disk import Work
from mys3d.consensus.gathering import Gathering
from mys3d.consensus.raft import Raft
from mys3d.model.names import NodeId
from mys3d.ports import Clock
from mys3d.runtime.ticks import tick_after

busy_seconds: Final = 0.05  # a cycle begins at least this often while a task waits for one,
quiet_seconds: Final = 0.2  # ... or for the next heartbeat
hang_seconds: Final = 0.25  # readers and proposals are looked after without a cycle when none begins for longer
beats_seconds_max: Final = 2.0  # a sync may hang for this long before the followers are left to elect another leader
OPENED: Final = b"opened"  # lane events share the inbox, so that they keep their order among the frames
CLOSED: Final = b"closed"

_threads: Final = trio.CapacityLimiter(8)  # not the shared pool: blob traffic must not delay a journal sync

Sync = Callable[[Callable[[], None]], Awaitable[None]]
T = TypeVar("T")


async def in_thread(work: Callable[[], None]) -> None:
    """Run blocking disk work off the loop. The syncs of cycles have a thread of their own: writer.py."""
    await trio.to_thread.run_sync(work, limiter=_threads)


async def result_of(sync: Sync, work: Callable[[], T]) -> T:
    """Run blocking work through the same seam, and return what it returns."""
    found = list[T]()
    await sync(lambda: found.append(work()))
    return found[0]


@dataclass(slots=True)
class Ticker:
    """Owns the inbox and the order of a cycle. `after_tick` runs before anything of the cycle is sent."""

    raft: Raft
    clock: Clock
    sync: Sync
    after_tick: Callable[[], None]
    after_sync: Callable[[], None]
    is_quiet: Callable[[], bool] = lambda: False  # no task waits for a cycle
    on_hang: Callable[[], None] = lambda: None  # called by each beat while no cycle begins
    is_spinning_up: Callable[[], bool] = lambda: False  # a disk of the journal: the others do not hold up a sync
    is_store_damaged: Callable[[], bool] = lambda: False  # any thread may find that, and none of them begins a cycle
    cycles: int = 0
    frames_dropped: int = 0  # inbox full, unknown sender, or not a message
    longest_tick: float = 0.0
    _inbox: deque[tuple[NodeId, bytes]] = field(default_factory=deque)
    _inbox_bytes: int = 0
    _wake: trio.Event = field(default_factory=trio.Event)
    _hurry: trio.Event | None = None  # ends a long rest of `beat`; None: there is none
    _began_at: float = 0.0  # when the last cycle began
    _changed_at: float = math.inf  # when a cycle last had something to write, or a connection changed
    _applied_index: int = 0  # when the last cycle began
    _is_idle: bool = False  # `beat` takes its longest rest
    _writing_since: float | None = None  # None: no sync is under way
    _spinning_at: float | None = None  # when a spin-up was last seen during that sync
    _interlude: tuple[Callable[[], Awaitable[None]], trio.Event] | None = None

    def wake(self) -> None:
        """Begin a cycle, and end a long rest of `beat`, because a task waits now."""
        self._is_idle = False
        self._wake.set()
        self.hurry()

    def hurry(self) -> None:
        """End a long rest of `beat`."""
        if self._hurry is not None:
            self._hurry.set()

    def idle_seconds(self) -> float:
        """For how long the log and the connections have been unchanged. 0 while there is something to do."""
        return self.clock.monotonic() - self._changed_at if self._is_idle else 0.0

    def enqueue(self, node: NodeId, frame: bytes) -> None:
        """Put a frame from the wire, or OPENED or CLOSED, into the inbox."""
        is_full = (
            len(self._inbox) >= limits.peer_queue_frames_max or self._inbox_bytes + len(frame) > limits.inbox_bytes_max
        )
        if is_full and frame is not OPENED and frame is not CLOSED:
            self.frames_dropped += 1  # Raft recovers as from a lost lane
            return
        self._inbox.append((node, frame))
        self._inbox_bytes += len(frame)
        if frame is CLOSED or frame is OPENED:
            self._changed_at, self._is_idle = self.clock.monotonic(), False
        if frame is CLOSED:
            self.wake()  # it may be the connection to the leader: an election may follow
        elif not (self._is_idle and messages.is_append_reply(frame)):  # the next heartbeat's cycle is soon enough
            self._wake.set()

    def receive_now(self, node: NodeId, frame: bytes) -> None:
        """Handle a frame of a barrier without a cycle."""
        self._receive(node, frame)
        self.raft.transport.flush_now()

    async def run(self) -> None:
        gathering = Gathering(self.raft.queued_count, self.clock)
        while True:
            if not self._wake.is_set():
                await self._wake.wait()
            await gathering.wait()
            self._wake = trio.Event()
            work = self.begin()
            if work is not None:
                await self._write(work)
            self.finish(work)
            if self._interlude is not None:
                (interlude, done), self._interlude = self._interlude, None
                await interlude()
                done.set()
            if self._wake.is_set():  # else other tasks have their turn during the wait
                await trio.lowlevel.checkpoint()

    async def beat(self) -> None:
        """Wake `run` when nothing else does. A deadline for each of its waits would cost 12 us a cycle.

        While a leader's sync hangs, it sends heartbeats, but only for a while, so that another node can replace it.
        A spin-up is waited for: the disks of a successor would be asleep too, and its election needs them.
        Heartbeats promise nothing, so they may be sent before the sync ends. Their replies wait in the inbox.
        """
        sent_at = 0.0
        while True:
            await self._rest()
            since, now = self._writing_since, self.clock.monotonic()
            if now - self._began_at > hang_seconds:
                self.on_hang()
            if since is None:
                if self._needs_cycle(now):
                    self._wake.set()
                continue
            if self.is_spinning_up():
                self._spinning_at = now
            is_due = now - max(since, sent_at) >= append_entries_seconds
            if is_due and now - (self._spinning_at or since) <= beats_seconds_max:
                sent_at = now
                self.raft.send_heartbeats()
                self.raft.transport.flush_now()

    def _needs_cycle(self, now: float) -> bool:
        raft = self.raft
        if not self._is_idle:
            return True
        if not raft.is_leader():
            return now >= raft.election_deadline  # until then, heartbeats begin its cycles
        return not self._is_only_member() or self._applied_index < raft.log.last_index or self.is_store_damaged()

    def _is_only_member(self) -> bool:
        return self.raft.is_leader() and not self.raft.voters and not self.raft.learners

    async def _rest(self) -> None:
        self._is_idle = False
        if not self.is_quiet():
            await trio.sleep(busy_seconds)
            return
        self._hurry, self._is_idle, now = trio.Event(), self._has_nothing_to_send(), trio.current_time()
        with trio.move_on_at(self._idle_until(now) if self._is_idle else now + quiet_seconds):
            await self._hurry.wait()
        self._hurry = None

    def _has_nothing_to_send(self) -> bool:
        """True if the log has been unchanged for a while, and a leader's connected members have all of it."""
        raft = self.raft
        if self._is_only_member():
            return True
        if self.clock.monotonic() - self._changed_at < limits.raft_idle_after_seconds:
            return False
        last = raft.log.last_index
        return not raft.is_leader() or all(raft.match_index.get(node) == last for node in raft.connected)

    def _idle_until(self, now: float) -> float:
        """A follower wakes when its election timeout ends, so failover takes no longer than under load."""
        if self._is_only_member():
            return tick_after(now, limits.store_damage_look_seconds)
        tick = tick_after(now, limits.raft_idle_seconds)
        if self.raft.is_leader():
            return tick
        seconds = self.raft.election_deadline - self.clock.monotonic()
        return min(tick, now + max(seconds, busy_seconds)) if seconds > 0 else now + quiet_seconds

    async def between_cycles(self, work: Callable[[], Awaitable[None]]) -> None:
        """Run `work` between two cycles: nothing is received, ticked, sent or written meanwhile."""
        assert self._interlude is None, "one interlude at a time"
        done = trio.Event()
        self._interlude = (work, done)
        self._wake.set()
        await done.wait()

    def begin(self) -> Work | None:
        """The first half of a cycle. Returns what must be written before `finish`, None when nothing."""
        started = self._began_at = self.clock.monotonic()
        self.raft.spares_replies = self._is_idle
        self._applied_index = self.raft.last_applied
        self._deliver()
        self.raft.hand_over_when_slow()  # now that the acknowledgements of the slow sync are in
        self.raft.hand_over_when_witness()
        self.raft.tick()
        self.after_tick()
        self.raft.transport.flush_now()
        self.cycles += 1
        self.longest_tick = max(self.longest_tick, self.clock.monotonic() - started)
        return self.raft.log.take() if self.raft.log.is_dirty else None

    def finish(self, work: Work | None) -> None:
        """The second half: the journal holds `work`."""
        if work is not None:
            self.raft.log.wrote(work)
        self.raft.transport.flush_gated()
        self.after_sync()
        if self.raft.has_more_to_do() or self._inbox:
            self._wake.set()

    async def _write(self, work: Work) -> None:
        started = self._writing_since = self.clock.monotonic()
        if started - self._changed_at >= limits.raft_idle_after_seconds:
            self.raft.excuse_silence()  # their last replies are a second old, and their disks may be asleep
        self._changed_at, self._is_idle = started, False
        await self.sync(lambda: self.raft.log.disk.write(work))
        was_spin_up, self._writing_since, self._spinning_at = self._spinning_at is not None, None, None
        self.raft.wrote(self.clock.monotonic() - started, work.syncs_count, was_spin_up=was_spin_up)

    def _deliver(self) -> None:
        """Handle the frames that are in the inbox now."""
        for _ in range(len(self._inbox)):
            node, frame = self._inbox.popleft()
            self._inbox_bytes -= len(frame)
            if frame is OPENED:
                self.raft.lane_opened(node)
            elif frame is CLOSED:
                self.raft.lane_closed(node)
            else:
                self._receive(node, frame)

    def _receive(self, node: NodeId, frame: bytes) -> None:
        if not self.raft.transport.knows(node):
            self.frames_dropped += 1
            return
        try:
            message = messages.decode(frame)
        except ValueError:
            self.frames_dropped += 1
            return
        self.raft.receive(node, message)
