"""Consensus in memory: many nodes with one shared log.

Invariant: a node applies the log in order with the product's own rules; when a test isolates or pauses a node, this
causes exactly the errors that ports.Registry names.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final, TypeVar

import trio

from mys3d import limits
from mys3d.consensus.subscribers import Subscribers
from mys3d.consensus.timekeeper import Timekeeper
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable
from mys3d.model.changes import Requester
from mys3d.model.cluster_time import Offset, Reading
from mys3d.model.names import Instant, LogIndex, NodeId, OperationId, Term
from mys3d.ports import AppliedEntry, Clock, Compared, RaftStatus
from mys3d.ports.requesters import requester_of
from mys3d.ports.secret_fences import fence_for_log, propose_fenced
from mys3d.registry.apply import apply_command, apply_membership
from mys3d.registry.codec import FORMAT, RowDamaged
from mys3d.registry.commands import Command, CompareRows, Proposal, encode_proposal
from mys3d.registry.comparing import digest_rows
from mys3d.registry.keyring import SecretFence
from mys3d.registry.levels import behind, obstacle
from mys3d.registry.memory import MemoryRows
from mys3d.registry.outcomes import Applied, Effects, Outcome
from mys3d.registry.queries import applied, incarnations, member, voters
from mys3d.registry.transaction import Overlay, Reader

T = TypeVar("T")

caught_up_entries: Final = 8
_first_instant: Final = 1_700_000_000_000


@dataclass(frozen=True, slots=True)
class LogEntry:
    """A proposal, or (with `node`) a change of the voters."""

    term: Term
    payload: bytes = b""
    node: NodeId | None = None
    votes: bool = False
    incarnation: bytes = b""


class MemoryCluster:
    """The log, its nodes, and the faults that a test can cause."""

    def __init__(self, clock: Clock | None = None) -> None:
        """Without a clock, each proposal is one millisecond after the one before it."""
        self.log: Final[list[LogEntry]] = []
        self.nodes: Final[dict[NodeId, MemoryRegistry]] = {}
        self.term = Term(1)
        self.incarnations: Final[dict[NodeId, bytes]] = {}  # of nodes that a test restarts in another one
        self._leader: NodeId | None = None
        self.clock = clock
        self._operations_count = 0

    def registry(self, node: NodeId) -> "MemoryRegistry":
        """The registry of one node; a new node applies the log from its beginning."""
        if node not in self.nodes:
            self.nodes[node] = MemoryRegistry(self, node)
            self.nodes[node].follow()
        return self.nodes[node]

    def pause(self, node: NodeId) -> None:
        """Stop `node` from applying entries. It stays connected."""
        self.registry(node).is_paused = True

    def isolate(self, node: NodeId) -> None:
        """Disconnect `node` from all others."""
        self.registry(node).is_isolated = True

    def heal(self, node: NodeId) -> None:
        """Undo `pause` and `isolate`; the node catches up at once."""
        registry = self.registry(node)
        registry.is_paused = registry.is_isolated = False
        registry.follow()

    def leader(self) -> NodeId | None:
        """The leader keeps leading while it is connected to a majority of the voters."""
        voting = self._voters()
        up = [node for node in voting if not self.nodes[node].is_isolated]
        if len(up) * 2 <= len(voting):
            return None
        if self._leader not in up:
            if self._leader is not None:
                self.term = Term(self.term + 1)
            self._leader = min(up, key=self._is_witness)
        return self._leader

    def hand_over(self, node: NodeId) -> bool:
        """Make another connected voter the leader. False: there is none."""
        others = [each for each in self._voters() if each != node and not self.nodes[each].is_isolated]
        others = [each for each in others if not self._is_witness(each)]
        if others:
            self._leader, self.term = others[0], Term(self.term + 1)
        return bool(others)

    def _is_witness(self, node: NodeId) -> bool:
        own = member(self.nodes[node].view(), node)
        return own is not None and own.is_witness

    def append(self, entry: LogEntry) -> LogIndex:
        """Commit an entry; every connected node applies it."""
        self.log.append(entry)
        for registry in self.nodes.values():
            registry.follow()
        return LogIndex(len(self.log))

    def proposal(
        self,
        command: Command,
        applied_index: LogIndex,
        requester: Requester | None = None,
        fence: SecretFence | None = None,
        offset: Offset | None = None,
    ) -> Proposal:
        self._operations_count += 1
        operation = OperationId(self._operations_count.to_bytes(16, "big"))
        expires_at = LogIndex(applied_index + limits.operation_lifetime_entries)
        return Proposal(FORMAT, operation, expires_at, self.now(), command, requester, fence, offset)

    def believe(self, clock: Clock) -> None:
        """Take all times from this clock, and believe its jumps: for tests in which days pass at once."""
        self.clock = clock
        for registry in self.nodes.values():
            registry.timekeeper = None

    def now(self) -> Instant:
        return Instant(_first_instant + self._operations_count) if self.clock is None else self.clock.now()

    def _voters(self) -> tuple[NodeId, ...]:
        """The voters according to the longest log; before the first entry every node votes."""
        newest = max(self.nodes.values(), key=lambda registry: registry.applied_index)
        found = tuple(node for node in voters(newest.rows) if node in self.nodes)
        return found or tuple(self.nodes)


@dataclass(eq=False)
class MemoryRegistry:
    """ports.Registry of one node."""

    cluster: MemoryCluster
    node: NodeId
    rows: MemoryRows = field(default_factory=MemoryRows)
    is_paused: bool = False
    is_isolated: bool = False
    applied_index: LogIndex = field(default_factory=lambda: LogIndex(0))
    damage: Unavailable | None = None  # why it stood down; None: it did not
    _outcomes: list[Outcome | None] = field(default_factory=list)
    _subscribers: Subscribers = field(default_factory=Subscribers)
    _compared: list[Compared] = field(default_factory=list)
    _moved: trio.Event = field(default_factory=trio.Event)
    timekeeper: Timekeeper | None = None  # None: every time is believed

    def __post_init__(self) -> None:
        self.restart_clock()

    def restart_clock(self) -> None:
        """Forget the running time, as a node does that starts again."""
        if self.cluster.clock is not None:
            self.timekeeper = Timekeeper(self.node, self.cluster.clock)
            self.timekeeper.observe(self.rows)

    def time(self) -> Reading:
        return Reading(self.cluster.now(), self.cluster.now()) if self.timekeeper is None else self.timekeeper.read()

    async def propose(self, command: Command) -> Applied:
        """Raises Rejected, Unavailable (no majority is connected), OutcomeUnknown (not applied here in time)."""
        return await propose_fenced(self._propose, command)

    async def _propose(self, command: Command, fence: SecretFence | None) -> Applied:
        fence = await fence_for_log(self, fence)
        await trio.lowlevel.checkpoint()
        self._connected()
        if why := obstacle(self.rows, command):
            raise Unavailable(why)
        requester = requester_of(self.rows, command, self.node)
        offset = None if self.timekeeper is None else self.timekeeper.for_proposal(self.rows)[1]
        proposal = self.cluster.proposal(command, self.applied_index, requester, fence, offset)
        index = self.cluster.append(LogEntry(self.cluster.term, encode_proposal(proposal)))
        with trio.move_on_after(limits.propose_deadline_seconds):
            await self._until(index)
        if self.applied_index < index:
            raise OutcomeUnknown(proposal.operation)
        outcome = self._outcomes[index - 1]
        if isinstance(outcome, Rejected):
            raise Rejected(outcome.reason, outcome.detail)
        assert outcome is not None, f"entry {index} is a proposal"
        return outcome

    async def barrier(self) -> LogIndex:
        await trio.lowlevel.checkpoint()
        self._connected()
        index = LogIndex(len(self.cluster.log))
        with trio.move_on_after(limits.barrier_deadline_seconds):
            await self._until(index)
        if self.applied_index < index:
            raise Unavailable(f"node {self.node} applied {self.applied_index} of {index} entries")
        return index

    def view(self) -> Reader:
        return self.rows

    async def scan(self, query: Callable[[Reader], T]) -> T:
        await trio.lowlevel.checkpoint()
        try:
            return query(self.rows)
        except RowDamaged as error:
            raise self.report_corruption(error) from error

    def report_corruption(self, damage: RowDamaged) -> Unavailable:
        self.damage = Unavailable(str(damage))
        return self.damage

    async def prove(self) -> None:
        await trio.lowlevel.checkpoint()
        if self.damage is not None:
            raise self.damage

    async def purge(self) -> None:
        """There are no files here."""
        await self.prove()

    def status(self) -> RaftStatus:
        leader = None if self.is_isolated else self.cluster.leader()
        is_leader = leader == self.node
        last = LogIndex(len(self.cluster.log))
        others = self.cluster.nodes.values() if is_leader else ()
        return RaftStatus(
            term=self.cluster.term,
            leader=leader,
            voters=voters(self.rows),
            is_leader=is_leader,
            applied_index=self.applied_index,
            commit_index=self.applied_index if self.is_isolated else last,
            last_index=self.applied_index if self.is_isolated else last,
            lag={other.node: last - other.applied_index for other in others if other is not self},
            compared=tuple(self._compared[-limits.compared_kept_max :]),
            awaits_promotion=self._awaits_promotion(),
        )

    def _awaits_promotion(self) -> bool:
        own = self.cluster.incarnations.get(self.node)
        return self.node in voters(self.rows) and own not in (None, incarnations(self.rows).get(self.node))

    def subscribe(
        self, listener: Callable[[Sequence[AppliedEntry]], None], kinds: Iterable[type[Command]] | None = None
    ) -> None:
        self._subscribers.add(listener, kinds)

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Nothing is ever replaced here: a node applies the whole log."""

    async def set_voter(self, node: NodeId, votes: bool) -> None:
        await trio.lowlevel.checkpoint()
        self._leading()
        self.cluster.append(
            LogEntry(self.cluster.term, b"", node, votes, self.incarnation_of(node) or b"" if votes else b"")
        )

    def renounce(self) -> None:
        self.cluster.incarnations.setdefault(self.node, b"renounced" + self.node.encode()[:7])

    async def hand_over(self) -> bool:
        await trio.lowlevel.checkpoint()
        return not self.status().is_leader or self.cluster.hand_over(self.node)

    def incarnation_of(self, node: NodeId) -> bytes | None:
        if node not in self.cluster.nodes or not self.status().is_leader:
            return None
        return self.cluster.incarnations.get(node, incarnations(self.rows).get(node))

    def caught_up(self, node: NodeId) -> bool:
        other = self.cluster.nodes.get(node)
        if other is None or not self.status().is_leader:
            return False
        return len(self.cluster.log) - other.applied_index <= caught_up_entries

    def follow(self) -> None:
        """Apply the rest of the log, unless this node is paused or isolated."""
        if self.is_paused or self.is_isolated:
            return
        entries = [entry for entry in map(self._apply, self.cluster.log[self.applied_index :]) if entry is not None]
        if entries and self.timekeeper is not None:
            self.timekeeper.observe(self.rows)
        self._moved.set()
        self._moved = trio.Event()
        self._subscribers.notify(entries)

    def _apply(self, entry: LogEntry) -> AppliedEntry | None:
        index = LogIndex(self.applied_index + 1)
        overlay = Overlay(self.rows)
        command, outcome, effects = None, None, Effects()
        if entry.node is None:
            command, outcome = apply_command(overlay, index, entry.term, entry.payload, effects)
        else:
            apply_membership(overlay, index, entry.term, entry.node, entry.votes, entry.incarnation)
        self.rows.commit(overlay.writes())
        assert applied(self.rows) == (index, entry.term), f"entry {index} wrote its applied row"
        if isinstance(command, CompareRows) and isinstance(outcome, Applied) and not behind(self.rows):
            self._compared.append(Compared(index, *digest_rows(self.rows, command.start, command.rows_max)))
        self._outcomes.append(outcome)
        self.applied_index = index
        return AppliedEntry(index, command, outcome, effects) if command is not None and outcome is not None else None

    async def _until(self, index: LogIndex) -> None:
        while self.applied_index < index:
            await self._moved.wait()

    def _connected(self) -> None:
        if self.damage is not None:
            raise Unavailable(str(self.damage))
        if self.is_isolated or self.cluster.leader() is None:
            raise Unavailable(f"node {self.node} has no connection to a leader")

    def _leading(self) -> None:
        if not self.status().is_leader:
            raise Unavailable(f"node {self.node} is not the leader")
