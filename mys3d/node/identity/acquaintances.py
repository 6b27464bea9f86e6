"""The members and keys that this node knows, and keeps on its disk.

Invariant: the drivers are notified of a change as soon as it is applied. It is written to disk soon afterwards, so that
a node that lost its registry still finds the others, and they accept it.
"""

import contextlib
from collections.abc import Callable, Iterable
from itertools import islice
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.auth.keychain import Keychain
from mys3d.consensus.consensus import Consensus
from mys3d.duties.duty import NEVER, Duty, on_commands
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.members import Member, removed_of
from mys3d.model.names import NodeId
from mys3d.peers.identity import Identity
from mys3d.peers.network import PeerNetwork
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import (
    InitialiseCluster,
    JoinMember,
    RemoveMember,
    ReplaceSecrets,
    RotateKeys,
    UpdateMember,
)

log = structlog.get_logger("mys3d.node")

_CHANGES: Final = (InitialiseCluster, JoinMember, UpdateMember, RemoveMember, RotateKeys, ReplaceSecrets)


class Acquaintances:
    """Passes the members of the cluster to the drivers, and keeps `identity` up to date."""

    def __init__(
        self,
        ports: Ports,
        identity: Identity,
        keys: Keychain,
        network: PeerNetwork,
        consensus: Consensus,
        on_removed: Callable[[], None],
    ) -> None:
        """`on_removed` is called when most voters report that this node is no longer a member."""
        self.identity = identity  # as it is on the disk
        self.is_removed = False
        self._on_removed: Final = on_removed
        self._keys: Final = keys
        self._network: Final = network
        self._consensus: Final = consensus
        self._has_caught_up = False
        self._was_disowned = False  # at the last check
        self._voters: tuple[NodeId, ...] = ()  # at the last check
        self._stranger: Member | None = None  # the leader, when the rows here have no address for it
        self._is_alone = False  # no member was reached at the last check
        self._writing: Final = Duty(ports, "identity", self._write_down, NEVER)
        watching = Duty(ports, "acquaintances", self._watch, limits.acquaintances_look_seconds)
        self.duties: Final = (self._writing, watching)
        on_commands(consensus, _CHANGES, self._look)
        consensus.on_replaced(self._look)
        self._look()

    def have_caught_up(self) -> None:
        """The registry is complete now: a node that is not in it was removed, perhaps while this node was down."""
        self._has_caught_up = True
        self._network.forget_seeds()
        self._writing.wake()

    async def _write_down(self) -> None:
        """Keep the files of the identity in step with the registry.

        While the log is replayed the rows are incomplete: until it has caught up, seeds are only added.
        """
        members = queries.members(self._consensus.view())
        seeds = {member.id: member.addresses.peers for member in members}
        certificates = {member.id: member.certificate for member in members if member.certificate}
        if not self._has_caught_up:
            seeds = {**self.identity.seeds, **seeds}
            certificates = {**self.identity.certificates, **certificates}
        try:
            self.identity = await trio.to_thread.run_sync(self._written, seeds, certificates)
        except Unavailable as error:  # a full disk: the registry has everything, so this node continues
            log.warning("the addresses of the other nodes are not on this node's disk yet", why=str(error))
            raise

    async def _watch(self) -> None:
        """Check for changes without a command: a vote was lost, an unknown node leads, or this one was removed.

        A member that lags does not know a new one yet, so a change counts only when two checks in a row find it.
        """
        was_disowned, self._was_disowned = self._was_disowned, self._is_disowned()
        if was_disowned and self._was_disowned:
            self.is_removed = True
            self._on_removed()
            return
        before = (self._voters, self._stranger)
        if not self._consensus.is_led:
            self._stranger = await self._leader_of_others()
        elif self._stranger is not None:
            with contextlib.suppress(Unavailable):
                await self._consensus.barrier()
                self._stranger = None  # by now its row is here, or it was removed
        if (queries.voters(self._consensus.view()), self._stranger) != before:
            self._look()

    def _is_disowned(self) -> bool:
        """True when most of the other voters report that this node is not a member."""
        others = set(self._voters) - {self.identity.node}
        return 2 * len(others & self._network.disowned_by()) > len(others)

    async def _leader_of_others(self) -> Member | None:
        """The leader's row as another member has it. It may have joined, or moved, while this node was away."""
        others = dict.fromkeys((*self._voters, *self.identity.seeds))
        others.pop(self.identity.node, None)
        reached = list(islice(filter(self._network.reachable, others), limits.acquaintances_queried_max))
        self._say_who_is_missing(others, is_alone=bool(others) and not reached)
        for node in reached:
            with contextlib.suppress(Unavailable):
                leader = (await self._network.status(node)).leader
                if leader is not None:
                    return leader
        return None

    def _say_who_is_missing(self, others: Iterable[NodeId], is_alone: bool) -> None:
        """Once, for as long as no member is reached: they may be down, or may all have moved."""
        if is_alone and not self._is_alone and not self._is_disowned():
            tried = [address for node in others if (address := self._network.address_of(node)) is not None]
            remedy = str(Message("start.find-members"))
            log.warning("no other member answers", tried=tried[: limits.acquaintances_queried_max], remedy=remedy)
        self._is_alone = is_alone

    def _written(self, seeds: dict[NodeId, str], certificates: dict[NodeId, bytes]) -> Identity:
        written = self.identity.with_seeds(seeds, certificates)
        return written.with_cluster_key(self._keys.cluster_key) if self._keys.is_registered else written

    def _look(self) -> None:
        """Pass the members of the cluster to both: from the rows, or before there are any, from the answer to the
        join."""
        view = self._consensus.view()
        if self._keys.follow(queries.keyring(view)):
            self._network.set_keys(self._keys.cluster_key, self._keys.authority)
        rows = {member.id: member for member in queries.members(view)}
        known = [] if rows else list(self.identity.seeds)
        if self._stranger is not None:
            rows[self._stranger.id] = self._stranger
        self._voters = queries.voters(view)
        removed = removed_of(rows.values(), self._voters)
        self._network.set_members(tuple(rows.values()), removed)
        witnesses = [node for node, member in rows.items() if member.is_witness]
        self._consensus.set_members([*known, *(node for node in rows if node not in removed)], witnesses)
        self._writing.wake()
