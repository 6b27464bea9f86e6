"""The Raft engine of one node: SyncObj with every unsafe part replaced.        Floor: driver. Called by: consensus.

Law: `receive` and `tick` are called on the loop, during a journal sync only for barriers; they only queue messages and
journal records. Entries above `ready_index` are not applied: they are not committed, or not on our own disk yet. We
override PySyncObj's private methods by their mangled names, so any other source than the audited one could silently
stop calling our safety fixes. The node refuses to start instead.
"""

import hashlib
from collections import deque
from collections.abc import Callable, Iterable
from functools import cache, lru_cache
from pathlib import Path
from random import Random
from typing import Any, Final

import pysyncobj.syncobj
import pysyncobj.version
from pysyncobj.node import Node

from mys3d import limits
from mys3d.consensus import membership, messages
from mys3d.consensus.anatomy import Peer, queue_commands_max
from mys3d.consensus.clocks import Clocks, time_of
from mys3d.consensus.disk import BASE
from mys3d.consensus.forwarding import Answer as Answer
from mys3d.consensus.forwarding import Callback, Forwarding
from mys3d.consensus.identity import Identity, Life
from mys3d.consensus.journal import Journal
from mys3d.consensus.membership import Voters
from mys3d.consensus.messages import Entry, Forward, ForwardReply
from mys3d.consensus.spill import Spill
from mys3d.consensus.transport import RaftTransport
from mys3d.model.names import NodeId
from mys3d.ports import Clock

PROVED_VERSION: Final = "0.3.17"
PROVED_SHA256: Final = (
    "e8bdf06797085d734df86e24ab4802fe87893dff77268565ec036f7ad4a1cfe4"  # syncobj.py of the 0.3.17 release
)
drain_commands_max: Final = 1000  # appended in one tick
caught_up_entries: Final = 64  # a learner this close to the end of the log may vote


class UnprovedEngine(Exception):
    """The installed PySyncObj is not the audited one. Install the pinned release; nothing was changed on disk."""


@cache  # a node that restarts within its process keeps its PySyncObj, whichever is installed by then
def prove(source: Path | None = None, version: str | None = None) -> None:
    """Return when PySyncObj is exactly the proved release. Raises UnprovedEngine."""
    version = str(pysyncobj.version.VERSION) if version is None else version
    source = Path(str(pysyncobj.syncobj.__file__)) if source is None else source
    if version != PROVED_VERSION:
        raise UnprovedEngine(f"pysyncobj: expected version {PROVED_VERSION}, found {version}")
    found = hashlib.sha256(source.read_bytes()).hexdigest()
    if found != PROVED_SHA256:
        raise UnprovedEngine(f"pysyncobj: expected {source} with sha256 {PROVED_SHA256}, found {found}")


_peer: Final = lru_cache(maxsize=limits.members_max)(Peer)
Origin = Callback | tuple[Node, int]  # a caller on this node, or the node that forwarded and its request number


class Raft(Identity):
    """One voter or learner."""

    def __init__(
        self,
        node: NodeId,
        journal: Journal,
        transport: RaftTransport,
        clock: Clock,
        dice: Random,
        voters: Voters,
        life: Life,
    ) -> None:
        self.incarnation, self.is_reborn = life.incarnation, life.is_reborn
        self.incarnations = {}
        transport.addressee = self.addressee
        self.probing = set()
        self.windows = {}
        self.full = set()
        self.spill = Spill(journal)
        self._probed = {}
        self._counted = set()
        self._behind = set()
        self._queue: deque[tuple[bytes, Origin]] = deque()
        self._queue_bytes = 0
        self._replies: dict[Node, list[tuple[int, int]]] = {}  # of this tick, for those who forwarded
        self._clock = clock
        self.clocks = Clocks(clock)
        self._seen_commit = 0
        self.is_stalled = False  # True: this node cannot write rows, so it takes no proposals
        self.is_stale = False
        self.is_installing = False
        self.on_voters_changed: Callable[[], None] = lambda: None
        self.voters_row = voters
        super().__init__(node, journal, transport, clock.monotonic, dice)
        self._forwarding = Forwarding(self.request_counter)
        transport.late_now = lambda: clock.now() if self.disk_speeds.inbox_seconds() else 0
        self.routes: dict[type, Callable[[Node, Any], None]] = {
            messages.AppendEntries: self.on_append_entries,
            messages.AppendReply: self.on_append_reply,
            messages.RequestVote: self.on_request_vote,
            messages.Vote: self.on_vote,
            messages.PreVote: self.on_pre_vote,
            messages.PreVoteGranted: self.on_pre_vote_granted,
            messages.HigherTerm: lambda _, message: self.on_higher_term(message),
            messages.TimeoutNow: self.on_timeout_now,
            messages.Rejoin: self.on_rejoin,
            Forward: self._on_forward,
            ForwardReply: self._on_forward_reply,
        }

    def start(self, applied: int) -> None:
        """Adopt the store's applied index and the voters of the log above it.

        A store that ends before the log begins cannot apply it, and who votes is not known: until a snapshot is
        installed this node follows, stores and acknowledges, but does not stand.
        """
        first = self.log.first_index
        self.is_stale = applied < first and first > BASE[1]
        self.last_applied = applied if self.is_stale else max(applied, first)
        self.commit_index = max(applied, first)
        self._seen_commit = self.commit_index
        self._follow_log()
        if self.self_node is not None and not self.voters:
            self.election_deadline = -1.0  # alone: no other node can be the leader

    def installed(self, index: int, voters: Voters) -> None:
        """The store holds a snapshot up to `index`, and the log follows it."""
        assert self.log.first_index <= index <= self.log.last_index
        self.is_stale = self.needs_snapshot = self.is_installing = False
        self.last_applied = index
        self.commit_index = max(self.commit_index, index)
        self._seen_commit = self.commit_index
        self.voters_row = voters
        self._follow_log()

    def _follow_log(self) -> None:
        """Take the voters of the log above the applied entry into account."""
        for entry in self.log.between(max(self.last_applied, self.log.first_index) + 1, self.log.last_index + 1):
            self.voters_row.added(entry)
        self.reconfigure()

    # --- entrances

    def receive(self, node: NodeId, message: messages.Message) -> None:
        """Handle one message of a known node."""
        self.enter()
        self.routes[type(message)](_peer(node), message)

    def tick(self) -> None:
        self.enter()
        self.tick_election()
        self._onTick(0.0)
        self.after_stock_tick()

    def lane_opened(self, node: NodeId) -> None:
        peer = Peer(node)
        if peer in self.voters or peer in self.learners:
            self.connected.add(peer)
            self.on_reconnected(peer)

    def lane_closed(self, node: NodeId) -> None:
        self.enter()
        peer = Peer(node)
        self.connected.discard(peer)
        self.on_lane_lost(peer)

    def submit(self, command: bytes, callback: Callback) -> None:
        """Queue a command for the log, here or at the leader. `callback` runs on the loop, perhaps at once."""
        if self._is_queue_full(command):
            callback(Answer.QUEUE_FULL)
            return
        self._enqueue(command, callback)

    # --- called by the applier and the ticker

    # Methods, not properties: SyncObj's constructor reads every attribute of its class before there is a state.

    def ready_index(self) -> int:
        """The last entry that may be applied."""
        if self.is_stale or self.is_installing:
            return self.last_applied
        return min(self.commit_index, self.log.durable_index)

    def applied(self, index: int) -> None:
        self.last_applied = index
        self.voters_row.settle(index)

    def queued_count(self) -> int:
        """How many commands wait for the next tick."""
        return len(self._queue)

    def has_more_to_do(self) -> bool:
        """True when another tick would move something at once."""
        if self._queue or (self.is_send_due and self.is_leader()):
            return True
        return self.is_leader() and not self.voters and self.commit_index < self.log.durable_index

    def leader_in_reach(self) -> Node | None:
        """The other node that leads, as far as is known here, if it is connected."""
        return self.leader if self.leader is not None and self.leader in self.connected else None

    def is_log_full(self) -> bool:
        """Nothing may be appended before something is applied: the memory of the log is bounded."""
        log = self.log
        return len(log) >= limits.log_entries_max or log.entries_bytes >= limits.log_bytes_max

    def caught_up(self, node: NodeId) -> bool:
        match = self.match_index.get(Peer(node), 0)
        return self.is_leader() and match >= self.log.first_index and match + caught_up_entries >= self.log.last_index

    def lag(self) -> dict[NodeId, int]:
        if not self.is_leader():
            return {}
        last = self.log.last_index
        return {NodeId(node.id): last - match for node, match in self.match_index.items()}

    # --- voters and members

    def set_members(self, members: Iterable[NodeId]) -> None:
        self.transport.members = frozenset(members)
        self.reconfigure()

    def membership_added(self, entry: Entry) -> None:
        if self.voters_row.added(entry):
            self.reconfigure()

    def membership_cut(self, index: int) -> None:
        if self.voters_row.cut(index):
            self.reconfigure()

    def reconfigure(self) -> None:
        """Bring voters, learners and what is known of each in line with the log and the members."""
        names = self.voters_row.now()
        voters = {Peer(name) for name in names if name != self.node_id}
        learners = {Peer(name) for name in self.transport.members if name != self.node_id} - voters
        for node in self.voters - voters:
            self.transport.dropNode(node)
        for node in voters - self.voters:
            self.transport.addNode(node)
            self.last_response[node] = self._now()
        for node in (voters | learners) - self.match_index.keys():
            self.next_index[node] = self.log.last_index + 1
            self.match_index[node] = 0
            self.probe(node)
        for node in self.match_index.keys() - (voters | learners):
            del self.match_index[node], self.next_index[node], self.windows[node]
            self.incarnations.pop(node, None)
            self.probing.discard(node)
            self.full.discard(node)
            self.clocks.forget(node)
            self.disk_speeds.forget(node)
        self.voters, self.learners = voters, learners
        self.connected = {node for node in voters | learners if self.transport.connected(node.id)}
        self.self_node = Peer(self.node_id) if self.is_voter() and not self.is_stale else None
        self.is_send_due = True
        self.on_voters_changed()

    def _is_change_allowed(self, command: bytes) -> bool:
        """One change at a time, after an applied entry of this term; a leader does not take its own vote."""
        node, votes, incarnation = membership.decode_change(command)
        if self.voters_row.changes or self.noop_index is None or self.last_applied < self.noop_index:
            return False
        if (node in self.voters_row.now()) == votes or not self.may_change(node, votes, incarnation):
            return False
        return self.caught_up(node) if votes else node != self.node_id

    # --- the command queue

    def _checkCommandsToApply(self) -> None:  # noqa: N802 # stock name
        appended = False
        latest = self.clocks.latest(self.voters) if self._queue and self.is_leader() else None
        for _ in range(min(len(self._queue), drain_commands_max)):
            command, origin = self._queue.popleft()
            self._queue_bytes -= len(command)
            if self.is_leader() and not self.is_handing_over():
                answer = self._append(command, latest) if not self.is_log_full() else Answer.QUEUE_FULL
                appended = appended or answer is Answer.APPENDED
                self._answer(origin, answer)
            elif isinstance(origin, tuple) or self.is_leader():
                self._answer(origin, Answer.NOT_LEADER)
            elif self.leader_in_reach() is None:
                origin(Answer.NO_LEADER)
            else:
                self._forwarding.add(command, origin)
        self._send_forwards()
        self._send_replies()
        if self.is_leader() and (appended or self.is_send_due):
            self._SyncObj__sendAppendEntries()

    def _is_queue_full(self, command: bytes) -> bool:
        is_heavy = self._queue_bytes + self._forwarding.held_bytes + len(command) > limits.proposals_bytes_max
        return self.is_stalled or is_heavy or len(self._queue) + len(self._forwarding) >= queue_commands_max

    def _enqueue(self, command: bytes, origin: Origin) -> None:
        self._queue.append((command, origin))
        self._queue_bytes += len(command)

    def _append(self, command: bytes, latest: float | None) -> Answer:
        time = time_of(command)
        if time is not None:
            if latest is None:
                return Answer.NOT_LEADER  # it is sent again: a voter will have replied, or another node will lead
            if time > latest:
                return Answer.CLOCK_SKEW
        if command[0] == membership.MEMBERSHIP and not self._is_change_allowed(command):
            return Answer.DENIED
        entry = (command, self.log.last_index + 1, self.term)
        self.log.add(*entry)
        self.membership_added(entry)
        return Answer.APPENDED

    def _send_forwards(self) -> None:
        """One frame for the commands of this tick, more when they would not fit."""
        if not self._forwarding:
            return
        if self.leader is None or self.is_leader():
            self._forwarding.give_up()
            return
        spin_up_seconds = limits.spin_up_seconds_max * self.disk_speeds.expects_silence()
        for commands in self._forwarding.frames(self._now(), self.disk_speeds.delay_seconds() + spin_up_seconds):
            self.transport.send(self.leader, Forward(self._clock.now(), commands))

    def _answer(self, origin: Origin, answer: Answer) -> None:
        if isinstance(origin, tuple):
            self._replies.setdefault(origin[0], []).append((origin[1], answer))
        else:
            origin(answer)

    def _send_replies(self) -> None:
        for node, answers in self._replies.items():
            self.transport.send(node, ForwardReply(tuple(answers)))
        self._replies = {}

    def _on_forward(self, node: Node, message: Forward) -> None:
        ahead_ms = message.now - self._clock.now()
        waited_ms = 1000 * (self.disk_speeds.delay_seconds() + self.disk_speeds.inbox_seconds())
        is_skewed = not -limits.clock_skew_max_ms - waited_ms <= ahead_ms <= limits.clock_skew_max_ms
        for request, command in message.commands:
            if is_skewed:
                self._answer((node, request), Answer.CLOCK_SKEW)
            elif len(command) < 2 or command[0] == membership.NO_OP or not membership.is_sound(command):
                self._answer((node, request), Answer.DENIED)
            elif self._is_queue_full(command):
                self._answer((node, request), Answer.QUEUE_FULL)
            else:
                self._enqueue(command, (node, request))

    def _on_forward_reply(self, node: Node, message: ForwardReply) -> None:
        self._forwarding.answered(message.answers, self._now(), self.disk_speeds.delay_seconds())

    def _SyncObj__onLeaderChanged(self) -> None:  # noqa: N802 # stock name
        self._forwarding.give_up()

    # --- stock duties that are done elsewhere

    def _SyncObj__applyLogEntries(self) -> bool:  # noqa: N802 # stock name
        """Called by the stock tick after it moved the commit index: notify the followers. The applier applies."""
        if self.commit_index > self._seen_commit:
            self._seen_commit = self.commit_index
            self.is_send_due = True
        return False

    def _SyncObj__tryLogCompaction(self) -> None:  # noqa: N802 # stock name
        """Compaction is compaction.py's."""

    def _SyncObj__setCurrentTerm(self, term: int, vote: str | None) -> None:  # noqa: N802 # stock name
        if term != self.term:
            self._counted = set()
        self._pre_votes = None  # they were for another term, or from before this node voted
        super()._SyncObj__setCurrentTerm(term, vote)
