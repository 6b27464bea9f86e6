"""What becomes of the copies of a node that is away.

Invariant: the leader acts on the same answer that status shows. A rebuild never lowers the number of copies or the
write quorum, starts only if the new copies fit, and does not start when a fault of the network is the likelier cause.
Source: docs/decisions/0051-copies-are-rebuilt-and-votes-are-spread.md.
"""

import enum
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

import msgspec

from mys3d import limits
from mys3d.config.cluster_settings import ClusterSettings
from mys3d.duties.free_space import room_bytes
from mys3d.duties.membership.layouts import gains, next_homes, nodes_of
from mys3d.model.members import Intent, Layout, Member, MemberState
from mys3d.model.names import Instant, NodeId
from mys3d.ports import DiskUsage, NodeStatus
from mys3d.registry.members import REBUILDS

_AWAY_SHARE: Final = 3  # when more than a third of the homes are away at once, they hardly died one by one


class Stage(enum.StrEnum):
    """Where a rebuild stands, or why there is none."""

    WAITING = "waiting"  # until `starts_at`
    DUE = "due"  # nothing is in the way: the leader starts it once it has seen the absence itself
    RUNNING = "running"
    DONE = "done"  # the node is no home any more
    RETURNING = "returning"  # it answers again, and is a home once it has done so for a while
    RETURNED_FULL = "returned-full"  # it answers again, and is a home once it has `lacking_bytes` more
    MAINTENANCE = "maintenance"
    TOO_FEW = "too-few-nodes"  # fewer than three homes would remain
    SWITCHED_OFF = "switched-off"
    OLD_SOFTWARE = "old-software"  # on `nodes`
    TOO_MANY_AWAY = "too-many-away"  # `nodes`
    ZONE_AWAY = "zone-away"  # `nodes`, which are all homes of its zone
    TAKER_AWAY = "taker-away"  # `nodes` would have to take copies, and do not answer
    NO_ROOM = "no-room"  # on `nodes`; the first one lacks `lacking_bytes`


class Rebuild(msgspec.Struct, frozen=True):
    """The prospects of one node's copies."""

    node: NodeId
    stage: Stage
    away_since: Instant  # 0: not recorded (yet)
    starts_at: Instant = Instant(0)  # of WAITING and DUE
    nodes: tuple[NodeId, ...] = ()  # that are in the way
    lacking_bytes: int = 0


@dataclass(frozen=True, slots=True)
class Outlook:
    """What a rebuild is decided from."""

    members: tuple[Member, ...]
    layout: Layout
    settings: ClusterSettings
    now: Instant
    up: frozenset[NodeId]  # see `reached`
    disks: Mapping[NodeId, DiskUsage]  # of the nodes that answered
    partition: tuple[float, float] = (0.0, 0.0)  # blobs and bytes, from `queries.average_copies`

    def is_full(self, node: NodeId) -> bool:
        return node in self.disks and not self.disks[node].is_writable

    def lacking_bytes(self, node: NodeId, partitions_count: float) -> int:
        """How much more room a node that answered needs for so many further partitions. 0: they fit."""
        blobs_count, bytes_count = self.partition
        needed = partitions_count * (bytes_count + blobs_count * limits.rebuild_blob_overhead_bytes)
        needed = needed * 100 / limits.rebuild_room_percent
        return max(1, int(needed)) if self.is_full(node) else max(0, int(needed) - room_bytes(self.disks[node]))


def reached(answers: Mapping[NodeId, NodeStatus]) -> frozenset[NodeId]:
    """The nodes that answered, and those that one of them reaches."""
    return frozenset(answers).union(*(answer.reaches or () for answer in answers.values()))


def rebuilds(known: Outlook) -> tuple[Rebuild, ...]:
    """One record for each home that is away, and for each member that is excluded."""
    base = nodes_of(known.layout.base)
    staying = [member for member in known.members if member.state is MemberState.ACTIVE and member.is_staying()]
    excluded = [_progress(known, member, member.id in base) for member in staying if member.is_excluded]
    absent = [member for member in staying if member.is_storage() and member.id in base - known.up]
    return (*excluded, *(_prospect(known, member) for member in absent))


def _progress(known: Outlook, member: Member, is_home: bool) -> Rebuild:
    """Of an excluded member. A running rebuild that has another stage than RUNNING is given up by the leader."""
    if member.id in known.up:
        lacking = 0 if is_home or member.id not in known.disks else _lacking_to_return(known, member)
        return Rebuild(
            member.id, Stage.RETURNED_FULL if lacking else Stage.RETURNING, member.away_since, lacking_bytes=lacking
        )
    if not is_home:
        return Rebuild(member.id, Stage.DONE, member.away_since)
    return (
        _ruled_out(known, member) or _filled_up(known, member) or Rebuild(member.id, Stage.RUNNING, member.away_since)
    )


def _lacking_to_return(known: Outlook, member: Member) -> int:
    """LIMIT: garbage on its disk counts as a part of its share, until it has been collected."""
    homes = (*_other_homes(known, member), member)
    share = _gains(known.layout, homes, frozenset(each.id for each in homes) - known.up).get(member.id, 0)
    held = known.disks[member.id].blobs_count / known.partition[0] if known.partition[0] else 0.0
    return known.lacking_bytes(member.id, max(0.0, share - held))


def _prospect(known: Outlook, member: Member) -> Rebuild:
    """An obstacle is named at once, and not only when the waiting time is over."""
    obstacle = _ruled_out(known, member) or _network_fault(known, member) or _no_place(known, member)
    if obstacle is not None:
        return obstacle
    starts_at = Instant((member.away_since or known.now) + known.settings.rebuild_after_ms)
    return Rebuild(member.id, Stage.DUE if starts_at <= known.now else Stage.WAITING, member.away_since, starts_at)


def _ruled_out(known: Outlook, member: Member) -> Rebuild | None:
    if member.intent is Intent.PAUSE:
        return Rebuild(member.id, Stage.MAINTENANCE, member.away_since)
    if len(_other_homes(known, member)) < limits.replicas_max:
        return Rebuild(member.id, Stage.TOO_FEW, member.away_since)
    if not known.settings.rebuild_after_ms:
        return Rebuild(member.id, Stage.SWITCHED_OFF, member.away_since)
    old = tuple(each.id for each in known.members if each.level < REBUILDS)
    return Rebuild(member.id, Stage.OLD_SOFTWARE, member.away_since, nodes=old) if old else None


def _network_fault(known: Outlook, member: Member) -> Rebuild | None:
    """A node that has only just returned still counts as away, so that the last one to return is not taken for dead.
    One in maintenance does not: it was announced."""
    homes = sorted((member, *_other_homes(known, member)), key=lambda each: each.id)
    gone = [each for each in homes if (each.id not in known.up or each.away_since) and each.intent is not Intent.PAUSE]
    if len(gone) > 1 and _AWAY_SHARE * len(gone) > len(homes):
        return Rebuild(member.id, Stage.TOO_MANY_AWAY, member.away_since, nodes=tuple(each.id for each in gone))
    zone = [each for each in homes if each.zone == member.zone]
    if len(zone) > 1 and all(each in gone for each in zone):
        return Rebuild(member.id, Stage.ZONE_AWAY, member.away_since, nodes=tuple(each.id for each in zone))
    return None


def _no_place(known: Outlook, member: Member) -> Rebuild | None:
    """LIMIT: copies that a taker has from an earlier attempt are counted as if it still had to get them."""
    homes = _other_homes(known, member)
    gained = _gains(known.layout, homes, frozenset(each.id for each in homes) - known.up)
    silent = tuple(node for node in gained if node not in known.disks)
    if silent:
        return Rebuild(member.id, Stage.TAKER_AWAY, member.away_since, nodes=silent)
    lacking = {node: known.lacking_bytes(node, count) for node, count in gained.items()}
    tight = sorted((node for node in lacking if lacking[node] > 0), key=lambda node: -lacking[node])
    if not tight:
        return None
    return Rebuild(member.id, Stage.NO_ROOM, member.away_since, nodes=tuple(tight), lacking_bytes=lacking[tight[0]])


def _filled_up(known: Outlook, member: Member) -> Rebuild | None:
    """A full taker would keep the change open, and nothing is collected in partitions that move."""
    layout = known.layout
    takers = [node for node, count in gains(layout).items() if count] if layout.target else []
    full = tuple(node for node in takers if node not in layout.reported and known.is_full(node))
    return Rebuild(member.id, Stage.NO_ROOM, member.away_since, nodes=full) if full else None


def _other_homes(known: Outlook, member: Member) -> tuple[Member, ...]:
    """The homes of a layout without `member`, as `layouts.Situation.storage` chooses them."""
    able = nodes_of(known.layout.base) | known.up
    return tuple(each for each in known.members if each.is_storage() and each.id in able and each.id != member.id)


@lru_cache(maxsize=16)  # a layout takes tens of milliseconds, and each status asks for it while a node is away
def _gains(layout: Layout, homes: tuple[Member, ...], absent: frozenset[NodeId]) -> Mapping[NodeId, int]:
    """How many partitions each node would get, of the nodes that would get any."""
    planned = msgspec.structs.replace(layout, target=next_homes(layout, homes, absent))
    return {node: count for node, count in gains(planned).items() if count}
