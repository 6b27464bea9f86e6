"""Who leads: pre-votes, votes, stepping down, handing over.        Floor: driver. Called by: raft (by inheritance).

Law: a term is raised only by a candidate that a majority would vote for (or that the leader chose), each voter is
counted once, and a node that receives a higher term becomes a follower. A learner is never a candidate and never
counted. But a node that gets a vote request for its incarnation decides by the logs alone: it may not have received
the entry that made it a voter yet.
A witness stands only when the other voters cannot win, hands over as soon as one has its log, and is no successor.
Source: Ongaro 2014, sections 3.4 and 9.6."""

from typing import Final

from pysyncobj.node import Node

from mys3d.consensus.anatomy import CANDIDATE, FOLLOWER, LEADER, by_id, election_seconds_min, fallback_seconds
from mys3d.consensus.append import Replication
from mys3d.consensus.messages import AppendEntries, HigherTerm, PreVote, PreVoteGranted, RequestVote, TimeoutNow, Vote
from mys3d.model.names import NodeId

# After the leader's lane broke: soon enough for a short outage, spread so that two followers rarely collide.
quick_seconds_min: Final = 0.05
quick_seconds_max: Final = 0.3
witness_timeouts_max: Final = 2  # that a witness leaves to voters which do not ask for its vote: perhaps they cannot
pause_seconds: Final = 1.0  # a leader takes no proposals for at least so long while it hands over ...
pause_again_factor: Final = 3  # ... and for a third of the time at most, so that it serves if the successor cannot lead


class Election(Replication):
    """SyncObj's elections, with a pre-vote before each and every vote checked."""

    _pre_votes: set[Node] | None = None  # None: no pre-vote is running
    _pre_vote_id: int = 0
    _is_elected_to_stand: bool = False
    _hand_over_at: float = 0.0  # until then, a successor has time to become a candidate
    _counted: set[Node]
    witnesses: frozenset[Node] = frozenset()  # perhaps this node as well
    _behind: set[Node]  # on a witness: who has asked for its vote with an older log, since it last heard a leader
    _timeouts_count: int = 0  # ... and how many elections it has left to others since then
    _paused_at: float = -1e9  # when this leader last began to hand over
    _paused_seconds: float = pause_seconds  # ... and for how long

    def tick_election(self) -> None:
        """Called before each stock tick: an expired deadline starts a pre-vote instead of a candidacy."""
        if self.state == LEADER:
            delay = self.disk_speeds.delay_seconds(self.voters & self.connected)
            self.conf.leaderFallbackTimeout = fallback_seconds + delay
            if self.disk_speeds.expects_silence():  # without a leader, reads would wait for the disks too
                self.excuse_silence()
        if self.state == LEADER or self.self_node is None or not self.voters or self.transfer_pending:
            return
        now = self._now()
        if self.election_deadline >= now or self._is_elected_to_stand:
            return
        self.election_deadline = now + self.election_timeout()
        if self._is_witness() and self._timeouts_count < witness_timeouts_max and self.successors() - self._behind:
            self._timeouts_count += 1
            return
        self._pre_votes = set()
        self._pre_vote_id += 1
        last = self.log[-1]
        for node in sorted(self.voters, key=by_id):
            addressee = self.addressee(NodeId(node.id))
            self.transport.send(node, PreVote(self._pre_vote_id, self.term + 1, last[1], last[2], *addressee))

    def excuse_silence(self) -> None:
        """Give the connected voters their whole time to reply again, before this leader steps down."""
        self.last_response.update(dict.fromkeys(self.voters & self.connected, self._now()))

    def wrote(self, seconds: float, syncs_count: int, *, was_spin_up: bool = False) -> None:
        """The journal has written a cycle's work. No message was sent or read meanwhile, so that time does not count
        against the leader, or against a candidacy, and those who answer may need as long."""
        if was_spin_up:
            self.disk_speeds.spun_up(seconds)
        else:
            self.disk_speeds.synced(seconds / syncs_count)
        if self.state != LEADER:
            self.election_deadline += seconds + self.disk_speeds.delay_seconds()

    def after_stock_tick(self) -> None:
        """Reset the permission to become a candidate: the stock code has used it."""
        if self._is_elected_to_stand:
            self._is_elected_to_stand = False

    def on_pre_vote(self, node: Node, message: PreVote) -> None:
        if self.state == LEADER:
            return
        if message.term <= self.term:
            self.transport.send(node, HigherTerm(self.term))
            return
        is_leader_alive = self._now() - self.leader_seen_at < election_seconds_min
        if not self.is_meant(message.incarnation, message.is_pair):
            return
        if self._holds_enough(message):
            if not is_leader_alive:
                self.transport.send(node, PreVoteGranted(message.id))
        elif self._is_witness():
            self._behind.add(node)
            if not is_leader_alive and self.successors() <= self._behind:
                self.election_deadline = 0.0

    def on_pre_vote_granted(self, node: Node, message: PreVoteGranted) -> None:
        if self._pre_votes is None or message.id != self._pre_vote_id or self.state == LEADER:
            return
        if self.self_node is None or node not in self.voters:
            return
        self._pre_votes.add(node)
        if (len(self._pre_votes) + 1) * 2 > len(self.voters) + 1:
            self._pre_votes = None
            self._is_elected_to_stand = True
            self.election_deadline = 0.0

    def on_request_vote(self, node: Node, message: RequestVote) -> None:
        if message.term < self.term:
            self.transport.send(node, HigherTerm(self.term))
            return
        if message.term > self.term:
            self.step_down(message.term)
        if self.state == LEADER or self.voted_for is not None:
            return
        if not self.is_meant(message.incarnation, message.is_pair):
            return
        if not self._holds_enough(message):
            return
        self.set_term(message.term, node.id)
        self._forget_election()
        self.election_deadline = self._now() + self.election_timeout()
        self.transport.send(node, Vote(message.term))

    def on_vote(self, node: Node, message: Vote) -> None:
        if self.state != CANDIDATE or message.term != self.term or node not in self.voters or self.self_node is None:
            return
        self._counted.add(node)
        if (len(self._counted) + 1) * 2 > len(self.voters) + 1:
            self._SyncObj__onBecomeLeader()

    def _accept_leader(self, node: Node, message: AppendEntries) -> None:
        super()._accept_leader(node, message)
        self._pre_votes = None
        self._forget_election()

    def _forget_election(self) -> None:
        self._behind.clear()
        self._timeouts_count, self._paused_at = 0, -1e9

    def on_higher_term(self, message: HigherTerm) -> None:
        if message.term > self.term:
            self.step_down(message.term)

    def on_timeout_now(self, node: Node, message: TimeoutNow) -> None:
        if self.self_node is None or message.term < self.term or node != self.leader:
            return
        self.election_deadline = 0.0
        self.transfer_pending = True

    def step_down(self, term: int) -> None:
        """Follow in a higher term whose leader is not known yet."""
        assert term > self.term
        self.set_term(term, None)
        self.become_follower()
        self.leader = None
        self.transfer_pending = False
        self._is_elected_to_stand = False
        self.election_deadline = self._now() + self.election_timeout()

    def on_lane_lost(self, node: Node) -> None:
        """The connection to the leader broke: start a pre-vote soon instead of after a whole timeout."""
        if node != self.leader or self.state != FOLLOWER:
            return
        self._SyncObj__onLeaderChanged()
        self.leader_seen_at = -1e9
        soon = quick_seconds_min + (quick_seconds_max - quick_seconds_min) * self._dice.random()
        self.election_deadline = min(self.election_deadline, self._now() + soon)

    def hand_over(self, among: set[Node] | None = None) -> bool:
        """Tell a follower that holds the whole log to become a candidate at once. False: there is none."""
        if self.state != LEADER:
            return False
        wanted = self.successors() if among is None else self.successors() & among
        ready = [node for node in wanted if self.match_index[node] == self.log.last_index]
        if not ready:
            return False
        successor = min(ready, key=by_id)
        self._pause(pause_seconds + self.disk_speeds.candidacy_seconds(successor))
        self.transport.send(successor, TimeoutNow(self.term))
        return True

    def _pause(self, seconds: float) -> None:
        """With one more entry, this node would refuse its successor the vote (Ongaro 2014, section 3.10)."""
        if self._now() - self._paused_at >= pause_again_factor * self._paused_seconds:
            self._paused_at, self._paused_seconds = self._now(), seconds

    def successors(self) -> set[Node]:
        """The connected voters that may be asked to lead."""
        return (self.voters & self.connected) - self.witnesses

    def hand_over_when_witness(self) -> None:
        """Under load a follower never has the whole log, so proposals wait once it has nearly caught up."""
        if self.state != LEADER or not self._is_witness():
            return
        now, able = self._now(), self.disk_speeds.writable(self.successors())
        near = {node for node in able if self.caught_up(NodeId(node.id))}
        if not near:
            return
        seconds = pause_seconds + max(map(self.disk_speeds.candidacy_seconds, near))
        self._pause(seconds)
        if now >= self._hand_over_at and self.is_handing_over() and self.hand_over(near):
            self._hand_over_at = now + seconds

    def is_handing_over(self) -> bool:
        """True while this leader appends nothing, so that its successor wins the election."""
        now = self._now()
        return now < self._paused_at + self._paused_seconds or (now < self._hand_over_at and self._is_witness())

    def _is_witness(self) -> bool:
        return self.self_node in self.witnesses

    def hand_over_when_slow(self) -> None:
        """Hand over to a voter with a clearly faster disk, if this node's is slow."""
        if self.state != LEADER or self._now() < self._hand_over_at:
            return
        faster = self.disk_speeds.faster(self.voters)
        if faster and self.hand_over(faster):
            self._hand_over_at = self._now() + election_seconds_min

    def caught_up(self, node: NodeId) -> bool:
        raise NotImplementedError

    def addressee(self, node: NodeId) -> tuple[bytes, bool]:
        raise NotImplementedError

    def is_meant(self, incarnation: bytes, is_pair: bool) -> bool:
        raise NotImplementedError

    def is_own(self, incarnation: bytes) -> bool:
        raise NotImplementedError

    def _holds_enough(self, candidate: PreVote | RequestVote) -> bool:
        """In a pair, the voter that kept its journal holds every committed entry (identity.py). The other cannot stand,
        so it must not refuse because of entries that the first one sent and then lost before their sync."""
        is_only_choice = candidate.is_pair and not self.is_own(candidate.incarnation)
        return is_only_choice or self._is_fresh(candidate.last_index, candidate.last_term)

    def _is_fresh(self, last_index: int, last_term: int) -> bool:
        last = self.log[-1]
        return (last_term, last_index) >= (last[2], last[1])
