"""Incarnations: a voter is a node in one incarnation.        Floor: driver. Called by: raft (by inheritance).

Law: a node that lost its journal returns in another incarnation. It no longer knows its terms, its votes and what it
acknowledged. Until a promotion names its new incarnation it gives no vote, confirms no term, and its acknowledgements
commit nothing. So any two majorities share a node that remembers both.
A *pair* is the exception: exactly two voters, applied, and no later change in the log. The one that kept its journal
holds every committed entry, took part in every election, and holds the next change as well (`sendable_to`,
`may_change`). So it is safe for it to lead with the vote and the acknowledgements of the other one, until that one is
replaced.
A follower whose log ends before an entry that it acknowledged to the present leader has the wrong journal: the leader
sends it a Rejoin.
Source: Ongaro 2014, chapter 4 and section 3.8; incarnations distinguish servers that lost their disk."""

import msgspec
from pysyncobj.node import Node

from mys3d.consensus.anatomy import Peer
from mys3d.consensus.election import Election
from mys3d.consensus.membership import Voters
from mys3d.consensus.messages import Rejoin
from mys3d.model.names import NodeId


class Life(msgspec.Struct, frozen=True):
    """The incarnation of a running node, and whether it had an earlier one."""

    incarnation: bytes = b""
    is_reborn: bool = False


class JournalForgot(Exception):
    """The journal lacks entries that this node acknowledged. It must not vote again in this incarnation."""


class VoteRenounced(JournalForgot):
    """Handled in the same way, but nothing is wrong: this node is to have no vote any more."""


class Identity(Election):
    """The incarnations of this node and of the nodes that reply to it."""

    voters_row: Voters
    incarnation: bytes
    is_reborn: bool  # this node kept an earlier journal, in another incarnation
    incarnations: dict[Node, bytes]  # of each node, as in its last reply

    def addressee(self, node: NodeId) -> tuple[bytes, bool]:
        """Return the incarnation that a request to `node` names, and whether it and this node are a pair."""
        return self.voters_row.incarnation_of(node), self._is_partner(node)

    def is_meant(self, incarnation: bytes, is_pair: bool) -> bool:
        return is_pair or self.is_own(incarnation)

    def is_own(self, incarnation: bytes) -> bool:
        """An empty incarnation is from a log that is older than incarnations: it means the node's first one."""
        return incarnation == self.incarnation or (not incarnation and not self.is_reborn)

    def is_voter(self) -> bool:
        node = NodeId(self.node_id)
        return node in self.voters_row.now() and self.is_own(self.voters_row.incarnation_of(node))

    def awaits_promotion(self) -> bool:
        """This node is a voter in an earlier incarnation, so its votes do not count. In a pair they do."""
        me = NodeId(self.node_id)
        return me in self.voters_row.now() and not self.voters_row.is_pair() and not self.is_voter()

    def sendable_to(self, node: Node) -> int:
        """Return the last entry that may be sent to `node` now.

        A node receives the entry that takes its vote only after that is committed. Otherwise it could be the only one
        with the entry: its log would be too new to vote for another node, and it would be no voter itself.
        The third voter receives its promotion only when both others hold it: then each of the two holds everything
        that was committed, and the next change as well, so that one of them may lose its journal.
        """
        name, last = NodeId(node.id), self.log.last_index
        removed = self.voters_row.removal_of(name)
        if removed is not None and removed > self.commit_index:
            return removed - 1
        added = self.voters_row.promotion_of(name)
        if added is None or added <= self.commit_index or self.term_at(added) == 0:  # term 0: voters from the start
            return last
        before = self.voters_row.before(added)
        others = [Peer(other) for other in before if other != self.node_id]
        if len(before) == 2 and any(self.match_index.get(o, 0) < added and not self.forgot(o) for o in others):
            return added - 1
        return last

    def may_change(self, node: NodeId, votes: bool, incarnation: bytes) -> bool:
        """A promotion names the incarnation that caught up; in a pair, only a voter without its journal is demoted."""
        if votes:
            return incarnation == self.incarnations.get(Peer(node), b"")
        return len(self.voters_row.now()) != 2 or self.forgot(Peer(node))

    def forgot(self, node: Node) -> bool:
        """This voter lost its journal: it replies in an incarnation that no promotion names.

        A voter that names no incarnation runs a release that refuses to start without its journal.
        """
        pinned, present = self.voters_row.incarnation_of(NodeId(node.id)), self.incarnations.get(node)
        return node in self.voters and bool(pinned) and bool(present) and present != pinned

    def note_incarnation(self, node: Node, incarnation: bytes) -> bool:
        """True: its reply counts. What it acknowledged in an earlier incarnation is lost."""
        if self.incarnations.get(node, incarnation) != incarnation:
            self.match_index[node] = 0
            self.probe(node)
        self.incarnations[node] = incarnation
        return not self.forgot(node) or self._is_partner(NodeId(node.id))

    def _is_partner(self, node: NodeId) -> bool:
        row = self.voters_row
        return row.is_pair() and row.applied == {NodeId(self.node_id), node}

    def report_lost_entries(self, node: Node) -> None:
        match = self.match_index[node]
        if match >= self.spill.first_index:
            self.transport.send(node, Rejoin(self.term, match, self.spill.term_at(match)))

    def on_rejoin(self, node: Node, message: Rejoin) -> None:
        """Raises JournalForgot when the leader is right."""
        log = self.log
        if message.term != self.term or node != self.leader or message.index < log.first_index:
            return
        if message.index > log.last_index or self.term_at(message.index) != message.entry_term:
            held = f"the log ends at entry {log.last_index}"
            raise JournalForgot(f"this node acknowledged entry {message.index} to node {node.id}, but {held}")
