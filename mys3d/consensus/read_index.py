"""Linearizable reads on any node.        Floor: driver. Called by: consensus, ticker (after each tick).

A round: the leader notes its commit index, then asks as many voters as it needs for a majority whether they know a
higher term. When a majority confirms, the index covers everything acknowledged before the round began. The leader asks
the voters that replied fastest last time, and the others only when these take long. Other nodes request a round from
the leader. With up to three voters, a voter's request is itself the confirmation, and is answered at once. Rounds
change nothing and promise nothing, so they wait for no cycle and no sync.
Law: a reader that arrives during a round waits for the next one; a leader starts no round before an entry of its own
term is committed. No clocks are trusted. Source: Ongaro 2014, section 6.4; the proof is in
docs/decisions/0043-a-request-confirms-its-leader.md.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

import trio
from pysyncobj.node import Node

from mys3d.consensus.anatomy import by_id
from mys3d.consensus.gathering import Gathering
from mys3d.consensus.messages import Confirm, Confirmed, ReadReply, ReadRequest
from mys3d.consensus.raft import Raft
from mys3d.model.names import LogIndex, NodeId
from mys3d.ports import Clock

round_seconds_max: Final = 1.0  # then the round has failed, and readers may request another
slow_round_seconds_max: Final = 2.0  # after a slow round: on a congested link no reply might ever be in time
patience_seconds: Final = 0.02  # when a voter takes longer to reply, the others are asked too

Callback = Callable[[LogIndex | None], None]  # None: not confirmed


@dataclass(slots=True)
class _Round:
    id: int
    term: int
    leader: Node | None
    index: LogIndex
    started: float
    waiting: list[Callback]
    confirmed: set[Node] = field(default_factory=set)
    spare: list[Node] = field(default_factory=list)  # voters to ask when the others take long


class _Waiter:
    """A task of this node that waits for the end of a round."""

    __slots__ = ("_task", "index")

    def __init__(self) -> None:
        self._task: trio.lowlevel.Task | None = trio.lowlevel.current_task()  # None: it no longer waits
        self.index: LogIndex | None = None

    def wake(self, index: LogIndex | None) -> None:
        if self._task is not None:
            self.index = index
            trio.lowlevel.reschedule(self._task)
            self._task = None

    def leave(self, _: object) -> trio.lowlevel.Abort:
        self._task = None
        return trio.lowlevel.Abort.SUCCEEDED


class ReadIndex:
    """The barrier's rounds: at most one is under way."""

    def __init__(self, raft: Raft, clock: Clock) -> None:
        self._raft = raft
        self._clock = clock
        self._waiting: list[Callback] = []
        self._round: _Round | None = None
        self._quick: list[Node] = []  # voters, the one that replied fastest in recent rounds first
        self._is_closed = False
        self._starter = trio.lowlevel.ParkingLot()
        self._gathering = Gathering(lambda: len(self._waiting), clock)
        self._began_at = -math.inf
        self._round_seconds = round_seconds_max
        self._last_id = raft.request_counter  # random at start: answers to an earlier life match nothing
        raft.routes[ReadRequest] = self._on_request
        raft.routes[ReadReply] = self._on_reply
        raft.routes[Confirm] = self._on_confirm
        raft.routes[Confirmed] = self._on_confirmed

    def request(self, callback: Callback) -> None:
        """Call `callback` with the index of a round that begins after this call."""
        self._waiting.append(callback)
        if self._round is None and len(self._waiting) == 1:
            self._starter.unpark()

    async def run(self, on_round: Callable[[], None]) -> None:
        """Begin rounds, each after the tasks that are ready now have had their turn: they share it."""
        while True:
            await self._starter.park()
            await self._gathering.wait()
            self.pump()
            self._raft.transport.flush_now()
            on_round()

    async def confirmed(self) -> LogIndex | None:
        """Wait for a round that begins after this call. Return its index; None: it failed, or there are no ticks."""
        if self._is_closed:
            await trio.lowlevel.checkpoint()
            return None
        if not self._raft.voters and self._is_established():  # the only voter is a majority
            index = LogIndex(self._raft.commit_index)
            await trio.lowlevel.checkpoint()
            return index
        waiter = _Waiter()
        self.request(waiter.wake)
        await trio.lowlevel.wait_task_rescheduled(waiter.leave)
        return waiter.index

    def close(self) -> None:
        """End all rounds with None: there will be no more ticks, so they cannot end by themselves."""
        self._is_closed = True
        if self._round is not None:
            self._end(self._round, None)
        waiting, self._waiting = self._waiting, []
        for callback in waiting:
            callback(None)

    @property
    def is_idle(self) -> bool:
        """No round is under way, and none began just now: under load they follow each other closely."""
        return self._round is None and self._clock.monotonic() - self._began_at >= patience_seconds

    def pump(self) -> None:
        """End a round that has failed, begin the next one. Called after each tick, and while a cycle hangs."""
        current, raft = self._round, self._raft
        if current is not None:
            is_same = current.term == raft.term and current.leader == raft.leader
            age = self._clock.monotonic() - current.started
            if is_same and age < self._round_seconds:
                if current.spare and age >= patience_seconds:
                    self._confirm(current, current.spare)
                    current.spare = []
                return
            self._end(current, None)
        if self._waiting:
            self._begin()

    def _begin(self) -> None:
        raft = self._raft
        self._last_id += 1
        waiting, self._waiting = self._waiting, []
        current = _Round(
            self._last_id, raft.term, raft.leader, LogIndex(raft.commit_index), self._clock.monotonic(), waiting
        )
        self._round, self._began_at = current, current.started
        if raft.is_leader():
            self._begin_as_leader(current)
        elif (leader := raft.leader_in_reach()) is None:
            self._end(current, None)
        else:
            raft.transport.send(leader, ReadRequest(current.id, raft.term, raft.incarnation, raft.is_reborn))

    def _begin_as_leader(self, current: _Round) -> None:
        raft = self._raft
        if not self._is_established():
            self._end(current, None)
            return
        if len(self._quick) != len(raft.voters) or not raft.voters.issuperset(self._quick):
            self._quick = sorted(raft.voters, key=by_id)
        ordered = sorted(self._quick, key=lambda node: node not in raft.connected)
        needed = (len(raft.voters) + 1) // 2  # with this node a majority
        current.spare = ordered[needed:]
        self._confirm(current, ordered[:needed])
        self._count(current)

    def _confirm(self, current: _Round, nodes: list[Node]) -> None:
        raft = self._raft
        for node in nodes:
            raft.transport.send(node, Confirm(current.id, raft.term, *raft.addressee(NodeId(node.id))))

    def _count(self, current: _Round) -> None:
        if (len(current.confirmed) + 1) * 2 > len(self._raft.voters) + 1:
            self._end(current, current.index)

    def _end(self, current: _Round, index: LogIndex | None) -> None:
        was_slow = self._clock.monotonic() - current.started >= round_seconds_max / 2
        self._round, self._round_seconds = None, slow_round_seconds_max if was_slow else round_seconds_max
        for callback in current.waiting:
            callback(index)
        if self._waiting:
            self._starter.unpark()

    def _on_request(self, node: Node, message: ReadRequest) -> None:
        reply, send = message.id, self._raft.transport.send
        if self._confirms(node, message):
            _answer(send, node, reply, LogIndex(self._raft.commit_index))
        else:
            self.request(lambda index: _answer(send, node, reply, index))

    def _confirms(self, node: Node, message: ReadRequest) -> bool:
        """True when the sender and this leader are a majority in one term."""
        raft = self._raft
        if len(raft.voters) > 2 or node not in raft.voters or message.term != raft.term or not self._is_established():
            return False
        pinned = raft.voters_row.incarnation_of(NodeId(node.id))
        return message.incarnation == pinned if pinned else not message.is_reborn  # as `Identity.is_own`

    def _is_established(self) -> bool:
        """This node leads, and its commit index covers all earlier terms."""
        raft = self._raft
        return raft.is_leader() and raft.noop_index is not None and raft.commit_index >= raft.noop_index

    def _on_reply(self, node: Node, message: ReadReply) -> None:
        current = self._round
        if current is not None and message.id == current.id and node == current.leader:
            self._end(current, None if message.index is None else LogIndex(message.index))

    def _on_confirm(self, node: Node, message: Confirm) -> None:
        if self._raft.term <= message.term and self._raft.is_meant(message.incarnation, message.is_pair):
            self._raft.transport.send(node, Confirmed(message.id))

    def _on_confirmed(self, node: Node, message: Confirmed) -> None:
        current, raft = self._round, self._raft
        if current is None or message.id != current.id or node not in raft.voters:
            return
        if raft.is_leader() and raft.term == current.term:
            current.confirmed.add(node)
            if node in self._quick[1:]:
                self._quick.remove(node)
                self._quick.insert(0, node)
            self._count(current)


def _answer(send: Callable[[Node, ReadReply], bool], node: Node, request: int, index: LogIndex | None) -> None:
    send(node, ReadReply(request, index))
