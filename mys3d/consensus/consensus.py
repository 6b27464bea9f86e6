"""The replicated registry of one node.        Floor: driver. Called by: node.

`Consensus` is ports.Registry for requests and duties and ports.WireListener for the peers; `run` keeps it going.
Law: at start the store has applied no more than the journal holds, and agrees with it on the last applied term; with a
store ahead of its journal the node refuses to start and changes nothing. A store that ends before the journal begins
needs a snapshot, and its node is no candidate until then. Once a journal exists, the voters come from the log and the
store, never from the configuration.
Damage of the store ends `run`: leadership is handed over first, and this node neither votes nor replies any more.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import nullcontext
from random import Random
from time import perf_counter
from typing import Final, TypeVar

import structlog
import trio

from mys3d import limits
from mys3d.consensus import compaction, membership, messages, raft, ticker
from mys3d.consensus.anatomy import Peer, by_id
from mys3d.consensus.applier import Applier, Machine, voters_in
from mys3d.consensus.compaction import Compaction
from mys3d.consensus.comparing import Comparing
from mys3d.consensus.disk import BASE, Disk
from mys3d.consensus.identity import Life, VoteRenounced
from mys3d.consensus.install import Installer
from mys3d.consensus.journal import Journal
from mys3d.consensus.proposer import Proposer, Reach
from mys3d.consensus.purge import Purge
from mys3d.consensus.raft import Answer, Raft
from mys3d.consensus.read_index import ReadIndex
from mys3d.consensus.snapshot import Snapshots, SnapshotStore
from mys3d.consensus.spilling import Spilling
from mys3d.consensus.store_faults import StoreDamaged, again
from mys3d.consensus.ticker import Sync, Ticker
from mys3d.consensus.timekeeper import Timekeeper
from mys3d.consensus.transport import RaftTransport
from mys3d.consensus.writer import own_thread
from mys3d.errors import Unavailable, own_message_of
from mys3d.messages import Message
from mys3d.model.cluster_time import Reading
from mys3d.model.names import LogIndex, NodeId, Term
from mys3d.ports import SPENT, AppliedEntry, Clock, Entropy, RaftStatus, SnapshotOffer, Wire
from mys3d.ports.requesters import requester_of
from mys3d.ports.secret_fences import fence_for_log, propose_fenced
from mys3d.registry import members
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import Command, CompareRows, CondemnRows
from mys3d.registry.keyring import SecretFence
from mys3d.registry.outcomes import Applied
from mys3d.registry.transaction import Reader
from mys3d.runtime.spin_ups import PatientTimeout, spin_ups

T = TypeVar("T")

log = structlog.get_logger("mys3d.consensus")

scan_threads_max: Final = 4
retry_seconds: Final = 0.02  # between two attempts at a barrier or a change of voters
voter_deadline_seconds: Final = 10.0
hand_over_seconds: Final = 0.5  # a leader that cannot write rows tries to hand over this often


class StoreAhead(Exception):
    """The store and the journal contradict each other. Nothing was changed; the text says what each of them holds."""


class Consensus:
    """One node of the Raft group. Construct it, connect it, then keep `run` running."""

    def __init__(
        self,
        node: NodeId,
        disk: Disk,
        store: SnapshotStore,
        machine: Machine,
        wire: Wire,
        clock: Clock,
        entropy: Entropy,
        initial_voters: Sequence[NodeId] = (),
        *,
        life: Life = Life(),  # noqa: B008 # frozen
        dice: Random | None = None,
        sync: Sync = ticker.in_thread,
        log_keep_entries: int = limits.log_keep_entries,
    ) -> None:
        """`initial_voters`: of a brand-new cluster, the same on each; a joiner, or a later start, needs none."""
        raft.prove()
        self.node = node
        self.view: Callable[[], Reader] = store.reader  # of ports.Registry; a request calls it five times
        self._store = store
        self._machine = machine
        self._clock, self._wire, self._sync = clock, wire, sync
        self._journal = Journal(disk, store.generation)
        applied, applied_term = machine.applied(store.reader())
        _check_store(self._journal, applied, applied_term)
        self._genesis(initial_voters, applied, life)
        self._transport = RaftTransport(node, wire)
        voters = voters_in(machine, store.reader())
        dice = Random(entropy.token(16)) if dice is None else dice
        self.raft = Raft(node, self._journal, self._transport, clock, dice, voters, life)
        self.ticker = Ticker(self.raft, clock, sync, self._after_tick, self._after_sync)
        self.reach = Reach(self.raft, clock)
        self.timekeeper = Timekeeper(node, clock)
        self.proposer = self._make_proposer(entropy)
        self.applier = Applier(self.raft, store, machine, clock, self.proposer.settled)
        self.applier.distrust = store.distrust
        self.read_index = ReadIndex(self.raft, clock)
        self.ticker.on_hang, self.ticker.is_quiet = self._on_hang, self._is_quiet
        self.ticker.is_spinning_up = disk.is_spinning_up
        self.ticker.is_store_damaged = lambda: store.damage is not None
        self.snapshots = Snapshots(store, self.raft, clock, sync)
        self.installer = Installer(self.raft, store, machine, self.applier, self.proposer)
        self._threads = trio.CapacityLimiter(scan_threads_max)
        self.comparing = Comparing(node, lambda kept: kept.enter_context(store.snapshot()), self._stand_down)
        self.applier.subscribers.add(self.comparing.on_applied, (CompareRows, CondemnRows))
        self._keep_time()
        self._seen_leader = (0, "")
        self._damage: StoreDamaged | None = None
        self._damaged = trio.Event()
        self._handed_over_at = self._compared_clocks_at = 0.0
        self._is_clock_doubted = False
        self._next_hand_over_at: dict[str, float] = {}  # by the id of a voter
        self.raft.start(applied)
        self.spilling = Spilling(self.raft, store, clock, self.ticker.wake)
        self.compaction = Compaction(self.raft, log_keep_entries, self.snapshots.held_index, self.spilling.before_trim)
        self._purge = Purge(self.raft, store, self.snapshots, self.spilling, self.installer, sync, self.ticker.wake)

    def _make_proposer(self, entropy: Entropy) -> Proposer:
        return Proposer(
            self.raft,
            self._clock,
            entropy,
            self._machine.encode,
            self.ticker.wake,
            lambda: self.reach.has_no_majority,
            lambda operation: self._machine.outcome(self._store.reader(), operation),
            lambda: self.timekeeper.for_proposal(self._store.reader()),
        )

    def _keep_time(self) -> None:
        def observe(*_: object) -> None:
            self.timekeeper.observe(self._store.reader())

        observe()
        self.subscribe(observe)
        self.on_replaced(observe)
        self.raft.clocks.expected = self.timekeeper.expected

    @property
    def is_stale(self) -> bool:
        """The store ends before the journal begins: this node needs a snapshot of another one."""
        return self.raft.is_stale

    @property
    def is_led(self) -> bool:
        """This node leads, or receives from a leader that it can reach."""
        silence = self._clock.monotonic() - self.raft.leader_seen_at
        follows = self.raft.leader_in_reach() is not None and silence < limits.peer_silence_seconds
        return self.raft.is_leader() or follows

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Tick and apply until cancelled; the journal is closed then. Raises StoreDamaged."""
        known = spin_ups()
        self.raft.disk_speeds.is_spinning_up = known.is_any
        self.proposer.excuses = known.excuses
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._apply)
                nursery.start_soon(self._tick)
                nursery.start_soon(self.ticker.beat)
                nursery.start_soon(self.read_index.run, self.ticker.hurry)
                nursery.start_soon(self._end_when_damaged)
                nursery.start_soon(self.comparing.run)
                nursery.start_soon(self.compaction.run, self._store.flush, self._sync, self.ticker.wake)
                nursery.start_soon(self.installer.run, self._wire, self.ticker, self._sync)
                nursery.start_soon(self.snapshots.expire)
                nursery.start_soon(self.spilling.run, self._sync)
                nursery.start_soon(compaction.sweep, self._store, self._sync, self.applier.wait_for_next)
                task_status.started()
        finally:
            self.proposer.close()
            self.read_index.close()
            self._journal.disk.close()

    def set_members(self, members: Iterable[NodeId], witnesses: Iterable[NodeId] = ()) -> None:
        """Set the nodes to replicate to: voters, and learners, which hold the log but have no vote."""
        self.raft.witnesses = frozenset(map(Peer, witnesses))
        self.raft.set_members(members)
        self.ticker.wake()

    # --- ports.Registry

    async def propose(self, command: Command) -> Applied:
        return await propose_fenced(self._propose, command)

    async def _propose(self, command: Command, fence: SecretFence | None) -> Applied:
        if self.timekeeper.hides_jump(self._store.reader()):
            await self.barrier()  # these rows may be from before the last member was upgraded
        fence = await fence_for_log(self, fence)
        self._refuse_when_damaged()
        reader = self._store.reader()
        obstacle = self._machine.obstacle(reader, command)
        if obstacle:
            raise Unavailable(obstacle)
        began = perf_counter()
        try:
            return await self.proposer.propose(command, requester_of(reader, command, self.node), fence)
        finally:
            SPENT.get().registry += perf_counter() - began

    async def barrier(self) -> LogIndex:
        self._refuse_when_damaged()
        began, until = perf_counter(), trio.current_time() + limits.barrier_deadline_seconds
        try:
            index = await self.read_index.confirmed()  # at the latest when its round has failed
            if index is not None and index <= self.raft.last_applied:
                return index
            return await self._catch_up(index, until)
        finally:
            SPENT.get().registry += perf_counter() - began

    async def _catch_up(self, index: LogIndex | None, until: float) -> LogIndex:
        """The rest of a barrier whose first round failed, or brought an index that is not applied yet."""
        with PatientTimeout(until - trio.current_time()):
            while index is None and not self.reach.has_no_majority:
                await trio.sleep(retry_seconds)
                index = await self.read_index.confirmed()
            if index is not None:
                await self.applier.wait(index)
                return index
        cause = Message("consensus.no-confirmed-leader") if index is None else Message("consensus.catching-up")
        raise Unavailable(Message("refusals.at-node", node=self.node, cause=cause))

    async def scan(self, query: Callable[[Reader], T]) -> T:
        with self._store.snapshot() as reader:
            try:
                return await trio.to_thread.run_sync(query, reader, limiter=self._threads)
            except RowDamaged as error:
                raise self._report_corruption(error, reader) from error

    def report_corruption(self, damage: RowDamaged) -> Unavailable:
        return self._report_corruption(damage, None)

    def _report_corruption(self, damage: RowDamaged, rows: Reader | None) -> Unavailable:
        if self._store.distrust(own_message_of(damage), rows):
            return Unavailable(Message("metadata_disks.row-damaged", error=str(damage)))
        self._stand_down(StoreDamaged(str(damage)))
        return StoreDamaged(str(damage))

    async def prove(self) -> None:
        try:
            await trio.to_thread.run_sync(self._store.prove, limiter=self._threads)
        except StoreDamaged as error:
            self._stand_down(error)
            raise

    async def purge(self) -> None:
        self._refuse_when_damaged()
        await self._purge.run()

    def status(self) -> RaftStatus:
        raft = self.raft
        return RaftStatus(
            term=Term(raft.term),
            leader=NodeId(raft.leader.id) if raft.leader is not None else None,
            voters=tuple(sorted(raft.voters_row.now())),
            is_leader=raft.is_leader(),
            applied_index=LogIndex(raft.last_applied),
            commit_index=LogIndex(raft.commit_index),
            last_index=LogIndex(raft.log.last_index),
            lag=raft.lag(),
            compared=self.comparing.found(),
            awaits_promotion=raft.awaits_promotion(),
            is_stalled=raft.is_stalled,
            refuses_clocks=raft.is_leader() and self._is_clock_doubted,
            has_unflushed_voters=self.compaction.has_unflushed_voters(),
        )

    def time(self) -> Reading:
        return self.timekeeper.read()

    def subscribe(
        self, listener: Callable[[Sequence[AppliedEntry]], None], kinds: Iterable[type[Command]] | None = None
    ) -> None:
        self.applier.subscribers.add(listener, kinds)

    def on_replaced(self, listener: Callable[[], None]) -> None:
        self.installer.on_replaced.append(listener)

    def caught_up(self, node: NodeId) -> bool:
        return self.raft.caught_up(node)

    def incarnation_of(self, node: NodeId) -> bytes | None:
        return self.raft.incarnations.get(Peer(node)) or None if self.raft.is_leader() else None

    async def set_voter(self, node: NodeId, votes: bool) -> None:
        """Give `node` its vote or take it. May be repeated. Raises Unavailable when this is not done by the deadline.

        A leader that gives up its own vote hands over first, and its successor makes the change. A promotion names
        the incarnation that has caught up.
        """
        if not self.raft.is_leader():
            raise Unavailable(Message("consensus.not-leader", node=self.node))
        with trio.move_on_after(voter_deadline_seconds):
            while not self._is_settled(node, votes):
                if node == self.node and not votes and self.raft.is_leader():
                    self.raft.hand_over()
                else:
                    incarnation = self.raft.incarnations.get(Peer(node), b"") if votes else b""
                    self.raft.submit(membership.encode_change(node, votes, incarnation), _ignore)
                self.ticker.wake()
                await trio.sleep(retry_seconds)
            return
        raise Unavailable(Message("consensus.not-promoted" if votes else "consensus.not-demoted", node=node))

    def renounce(self) -> None:
        """In a pair, only a voter that lost its journal may lose its vote (identity.py). Raises VoteRenounced, once."""
        if self.raft.is_voter():
            raise VoteRenounced(
                "this node is to have no vote: as one of two voters it gives up its journal and its promises"
            )

    async def flush(self) -> None:
        """Write the present rows to disk. While the disk is full, this is left to the next compaction."""
        try:
            await self._sync(self._store.flush)
        except Unavailable as error:
            log.warning("the rows are not on disk yet", why=str(error))

    async def hand_over(self) -> bool:
        """Pass on the leadership before a planned stop. True: this node does not lead any more."""
        with trio.move_on_after(limits.barrier_deadline_seconds):
            while self.raft.is_leader() and self.raft.successors():
                self.raft.hand_over()
                self.ticker.wake()
                await trio.sleep(retry_seconds)
        return not self.raft.is_leader()

    # --- ports.WireListener

    def on_frame(self, node: NodeId, frame: bytes) -> None:
        if messages.is_about_reads(frame):
            self.ticker.receive_now(node, frame)
        else:
            self.ticker.enqueue(node, frame)

    def on_connected(self, node: NodeId) -> None:
        self.ticker.enqueue(node, ticker.OPENED)

    def on_disconnected(self, node: NodeId) -> None:
        self.ticker.enqueue(node, ticker.CLOSED)

    async def on_open_snapshot(self, since: LogIndex) -> SnapshotOffer:
        return await self.snapshots.open(since)

    async def on_snapshot_piece(self, snapshot: int, file: int, start: int, stop: int) -> bytes:
        return await self.snapshots.piece(snapshot, file, start, stop)

    # --- inside

    async def _tick(self) -> None:
        with own_thread() if self._sync is ticker.in_thread else nullcontext(self._sync) as self.ticker.sync:
            await self.ticker.run()

    async def _apply(self) -> None:
        try:
            await self.applier.run()
        except StoreDamaged as error:
            self._stand_down(error)

    def _stand_down(self, damage: Unavailable) -> None:
        """Refuse all proposals and reads from now on, and end `run` as soon as another node leads."""
        if self._damage is None:
            self._damage = again(damage) if isinstance(damage, StoreDamaged) else StoreDamaged(str(damage))
            self.raft.is_stalled = True
            self._damaged.set()
            log.error("this node stands down", node=self.node, why=str(damage))

    async def _end_when_damaged(self) -> None:
        await self._damaged.wait()
        with trio.move_on_after(limits.store_hand_over_seconds):
            await self.hand_over()
        self._refuse_when_damaged()

    def _refuse_when_damaged(self) -> None:
        if self._damage is not None:
            raise again(self._damage)

    def _genesis(self, initial_voters: Sequence[NodeId], applied: LogIndex, life: Life) -> None:
        """A brand-new journal begins with its voters as ordinary entries, the same on each of them.

        A single founder names its incarnation. Several initial voters do not know those of the others.
        """
        journal = self._journal
        is_new = journal.last_index == BASE[1] and applied <= BASE[1]
        if not is_new or not initial_voters:
            return
        for node in sorted(initial_voters):
            incarnation = life.incarnation if list(initial_voters) == [self.node] else b""
            journal.add(membership.encode_change(node, True, incarnation), journal.last_index + 1, 0)
        work = journal.take()
        journal.disk.write(work)
        journal.wrote(work)

    def _is_settled(self, node: NodeId, votes: bool) -> bool:
        row = self.raft.voters_row
        return (node in row.applied) == votes and not any(change[1] == node for change in row.changes)

    def _after_tick(self) -> None:
        self.reach.look()
        self.read_index.pump()
        self.proposer.pump()
        self.applier.wake()
        self.spilling.look()
        self.compaction.look()
        self.installer.look()
        self._note_leader()
        self._look_after_store()
        self._look_after_clock()

    def _on_hang(self) -> None:
        self.read_index.pump()
        self._transport.flush_now()
        self.proposer.expire()

    def _is_quiet(self) -> bool:
        """A leader is known and connected, and no task waits for an outcome or an index."""
        raft = self.raft
        is_led = raft.is_leader() or raft.leader_in_reach() is not None
        return is_led and self.proposer.is_idle and self.read_index.is_idle

    def _note_leader(self) -> None:
        """Log every change of leader: the first thing that an operator looks for after an outage."""
        raft = self.raft
        if raft.leader is not None and (raft.term, raft.leader.id) != self._seen_leader:
            self._seen_leader = (raft.term, raft.leader.id)
            log.info("leader", node=self.node, term=raft.term, leader=raft.leader.id, last_index=raft.log.last_index)

    def _look_after_store(self) -> None:
        """Check for damage that any reader, in any thread, has found. A leader that cannot write rows hands over
        to a voter that can."""
        if self._damage is None and (damage := self._store.damage) is not None:
            self._stand_down(damage)
        now = self._clock.monotonic()
        if self.raft.is_stalled and self.raft.is_leader() and now - self._handed_over_at >= hand_over_seconds:
            self._handed_over_at = now
            self.raft.hand_over(self.raft.disk_speeds.writable(self.raft.voters))

    def _look_after_clock(self) -> None:
        """A leader with a wrong clock takes no proposals, so it hands over to a voter that can."""
        raft, now = self.raft, self._clock.monotonic()
        if now - self._compared_clocks_at >= hand_over_seconds and raft.is_leader():
            self._compared_clocks_at, self._is_clock_doubted = now, raft.clocks.is_doubted(raft.voters)
            if self._is_clock_doubted:
                self._hand_over_for_clock(now)

    def _hand_over_for_clock(self, now: float) -> None:
        """Hand over to a voter with the right time. Else to one that is ahead of the counted time, because it may have
        run for longer and believe its own clock. An earlier release believes the earlier of two clocks instead.

        Hand-overs to a voter that may hand back at once are rate-limited.
        """
        raft, earlier = self.raft, members.ids_below(self._store.reader(), members.COUNTED_TIME)
        better = raft.clocks.better(raft.voters)
        if raft.hand_over({each for each in better if each.id not in earlier}):
            log.error("this node hands over: its clock differs from those of the other voters", node=self.node)
            return
        ahead = raft.clocks.ahead([each for each in raft.voters if each.id not in earlier])
        for voter in (*sorted(better, key=by_id), *ahead):
            if now >= self._next_hand_over_at.get(voter.id, now) and raft.hand_over({voter}):
                self._next_hand_over_at[voter.id] = now + limits.clock_hand_over_seconds
                log.warning("clock.handed_over", successor=voter.id)
                return

    def _after_sync(self) -> None:
        self.applier.wake()


def _check_store(journal: Journal, applied: LogIndex, term: Term) -> None:
    """Raise StoreAhead when the journal does not continue the store, and a snapshot must not replace it."""
    held = f"the journal holds entries {journal.first_index + 1} to {journal.last_index}"
    if applied > journal.last_index:
        raise StoreAhead(f"the store has applied entry {applied}, but {held}: entries were lost from the journal")
    if applied > 0 and applied >= journal.first_index:
        found = journal[applied - journal.first_index][2]
        if found != term:
            raise StoreAhead(
                f"the store applied entry {applied} in term {term}, but the journal has it in term {found}"
            )


def _ignore(answer: Answer) -> None:
    """A change of the voters is submitted again until it is applied."""
