"""Which members are away, and when they stop and start being homes.

Invariant: a member is away when no member that answers the leader reaches it. The time is kept in its row, so the wait
continues under another leader. The leader only marks a member as excluded, when `rebuilds` says so, and takes the mark
back; `layouts` moves the partitions. Source: docs/decisions/0051-copies-are-rebuilt-and-votes-are-spread.md.
"""

from typing import Final

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty
from mys3d.duties.membership.layouts import nodes_of
from mys3d.duties.membership.rebuilds import Outlook, Rebuild, Stage, reached, rebuilds
from mys3d.engine.scheme import present_layout
from mys3d.model.members import Intent, Member, MemberState, partition_bits
from mys3d.model.names import Instant, NodeId
from mys3d.ports import NodeStatus, Ports
from mys3d.ports.asking import is_within_reach, statuses
from mys3d.registry import members, queries
from mys3d.registry.commands import UpdateMember

log = structlog.get_logger("mys3d.duties")

_NOT_AWAY: Final = Instant(0)
_NO_SAMPLE: Final = (0.0, 0.0)
_GIVEN_UP: Final = (Stage.MAINTENANCE, Stage.TOO_FEW, Stage.SWITCHED_OFF, Stage.NO_ROOM)


class Watched(msgspec.Struct, frozen=True):
    """What this leader has seen of one member."""

    member: Member
    seconds: float  # for which it has been up, or away, without a break and with the same intent
    is_following: bool  # the leader itself reaches it, and it has the log
    rebuild: Rebuild | None


def absence_step(known: Outlook, watched: Watched) -> UpdateMember | None:
    """The next change of a member's row. None: it says what is true."""
    return _when_up(known, watched) if watched.member.id in known.up else _when_away(known, watched)


def _when_away(known: Outlook, watched: Watched) -> UpdateMember | None:
    member, stage = watched.member, watched.rebuild.stage if watched.rebuild else None
    if member.state is not MemberState.ACTIVE:  # it has not arrived yet, or is being removed
        return None
    if member.is_excluded:
        if stage in _GIVEN_UP:
            return UpdateMember(member.id, is_excluded=False)
    elif watched.seconds >= _steady_seconds(known):
        if stage is Stage.DUE:
            held = partition_bits([member.id in homes for homes in known.layout.base])
            return UpdateMember(member.id, is_excluded=True, former_partitions=held)
        if _is_returning(known, member):
            return UpdateMember(member.id, is_excluded=True)
    if member.intent is Intent.PAUSE and not member.is_excluded:  # the wait begins when the maintenance ends
        return UpdateMember(member.id, away_since=_NOT_AWAY) if member.away_since else None
    is_noted = 0 < member.away_since <= known.now + limits.clock_gap_ms_max  # a later time came from a wrong clock
    if not is_noted and watched.seconds >= min(limits.absence_noted_seconds, _steady_seconds(known)):
        return UpdateMember(member.id, away_since=Instant(known.now - int(watched.seconds * 1000)))
    return None


def _when_up(known: Outlook, watched: Watched) -> UpdateMember | None:
    member, layout = watched.member, known.layout
    if _is_returning(known, member) and known.is_full(member.id) and member.id not in layout.reported:
        return UpdateMember(member.id, is_excluded=True)  # it would keep the change open, and collect no garbage
    if watched.seconds < _steady_seconds(known):
        return None
    has_room = member.id in known.disks and (watched.rebuild is None or watched.rebuild.stage is Stage.RETURNING)
    if member.is_excluded and watched.is_following and has_room:
        return UpdateMember(member.id, away_since=_NOT_AWAY, is_excluded=False)
    if member.away_since:
        return UpdateMember(member.id, away_since=_NOT_AWAY)
    if member.former_partitions and not member.is_excluded and not layout.target and not _is_returning(known, member):
        return UpdateMember(member.id, former_partitions=b"")
    return None


def _is_returning(known: Outlook, member: Member) -> bool:
    """True from the end of its exclusion until it is a home again."""
    return bool(member.former_partitions) and member.is_storage() and member.id not in nodes_of(known.layout.base)


def _steady_seconds(known: Outlook) -> float:
    """For how long a leader must itself have seen a member up, or away, before it acts on that."""
    settings = known.settings
    return min(limits.absence_steady_seconds, settings.dead_after_ms / 1000, settings.rebuild_after_ms / 1000 or NEVER)


class Absences:
    """The leader's watch over members that are away or were. It sleeps, and asks no one, while there are none."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._seen: dict[NodeId, tuple[tuple[bool, Intent], float]] = {}  # up or not; since when, on trio's clock
        self._sample = (-NEVER, _NO_SAMPLE)  # when the size of a partition was last estimated, and the result
        pace = limits.absence_look_seconds
        self.duty: Final = Duty(ports, "absences", self._look, lambda: pace if self._seen else NEVER, pace_seconds=pace)

    def wake_if_needed(self, everyone: tuple[Member, ...]) -> None:
        """Called by the leader at each of its own looks."""
        if not self._seen and self._is_needed(everyone):
            self.duty.wake()

    def _is_needed(self, everyone: tuple[Member, ...]) -> bool:
        is_known = all(member.level >= members.REBUILDS for member in everyone)
        return is_known and not all(map(self._is_settled, everyone))

    def _is_settled(self, member: Member) -> bool:
        """True for a member that is up and has no mark, or that is known to be away and is no home."""
        if member.state is not MemberState.ACTIVE:
            return True
        if is_within_reach(self._ports, member.id):
            return not (member.away_since or member.is_excluded or member.former_partitions)
        if not member.away_since or member.is_storage():
            return False
        return member.id not in nodes_of(present_layout(self._ports).base)

    async def _look(self) -> None:
        registry = self._ports.registry
        if not registry.status().is_leader or not self._is_needed(queries.members(registry.view())):
            self._seen = {}
            return
        answers = await statuses(self._ports)
        known = self._outlook(answers)
        if any(each.stage in (Stage.DUE, Stage.RETURNING) for each in rebuilds(known)):  # a yes needs a new estimate
            self._sample = (trio.current_time(), await registry.scan(queries.average_copies))
            known = self._outlook(answers)
        steps = [step for watched in self._watch(known) if (step := absence_step(known, watched)) is not None]
        for step in steps:
            await registry.propose(step)
            if step.is_excluded is not None:
                name = next(member.name for member in known.members if member.id == step.node)
                log.warning("member.excluded" if step.is_excluded else "member.included", member=name)
                del self._seen[step.node]  # no mark is set again at once
                return  # what was decided for the others counted on the homes of before

    def _outlook(self, answers: dict[NodeId, NodeStatus]) -> Outlook:
        ports, view = self._ports, self._ports.registry.view()
        everyone = queries.members(view)
        up = reached(answers).union(member.id for member in everyone if is_within_reach(self._ports, member.id))
        disks = {node: answer.disk for node, answer in answers.items()} | {ports.node: ports.blobs.usage()}
        sampled_at, sample = self._sample
        partition = sample if trio.current_time() - sampled_at < limits.absence_steady_seconds else _NO_SAMPLE
        return Outlook(everyone, present_layout(ports), queries.settings(view), ports.clock.now(), up, disks, partition)

    def _watch(self, known: Outlook) -> list[Watched]:
        ports = self._ports
        now, plans, before = trio.current_time(), {each.node: each for each in rebuilds(known)}, self._seen
        self._seen, watched = {}, []
        for member in known.members:
            node, state = member.id, (member.id in known.up, member.intent)
            since = before[node][1] if node in before and before[node][0] == state else now
            self._seen[node] = (state, since)
            is_following = node == ports.node or (ports.peers.reachable(node) and ports.registry.caught_up(node))
            watched.append(Watched(member, now - since, is_following, plans.get(node)))
        return watched
