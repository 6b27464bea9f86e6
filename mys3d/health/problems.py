"""What is wrong with a cluster, by the reports of its members.

Invariant: health follows from these records alone: a cluster is healthy when it has none but warnings. A problem that
only one node can report has that node's name as its value `node`.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice
from typing import Final

from msgspec import structs

from mys3d import limits
from mys3d.config.cluster_settings import SingleMachineWrites
from mys3d.duties.membership.rebuilds import Rebuild
from mys3d.health.absent import absent_members
from mys3d.health.clocks import clock_problems
from mys3d.health.coding_problems import coding_problems
from mys3d.health.disks import disk_problems
from mys3d.health.drives import drive_problems
from mys3d.health.minio_compatibility import compatibility_problems, kms_key_problems
from mys3d.health.protection import protection_problems
from mys3d.health.redundancy import staying_disks
from mys3d.health.reports import Reports, follows
from mys3d.health.rollbacks import rollback_problems
from mys3d.health.tolerance import blockers
from mys3d.health.troubles import Trouble, in_order
from mys3d.health.two_machines import witness_problems
from mys3d.health.window import window_problems
from mys3d.messages import Message, Remedy
from mys3d.model.members import MemberState
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.ports import NodeStatus

_CRITICAL, _DEGRADED, _WARNING = Severity

# The remedies also cover a recovery that was made already, because a former member cannot tell.
NO_MAJORITY: Final = Template(
    "no-majority",
    Kind.NO_MAJORITY,
    _CRITICAL,
    "cluster_problems.no-majority",
    "cluster_problems.no-majority-risk",
    "cluster_problems.no-majority-remedy",
)
# The directory of the node that is asked may not be that of the other one.
NO_MAJORITY_ELSEWHERE: Final = replace(
    NO_MAJORITY, name="no-majority-elsewhere", remedy="cluster_problems.no-majority-elsewhere-remedy"
)
# The log index of a node without its journal may count writes that diverged from those of the cluster.
NO_MAJORITY_UNDECIDED: Final = replace(
    NO_MAJORITY, name="no-majority-undecided", remedy="cluster_problems.no-majority-undecided-remedy"
)
JOURNALS_LOST: Final = replace(NO_MAJORITY, name="journals-lost", remedy="cluster_problems.journals-lost-remedy")
JOURNALS_LOST_UNDECIDED: Final = replace(
    NO_MAJORITY, name="journals-lost-undecided", remedy="cluster_problems.journals-lost-undecided-remedy"
)
_WITH_SHARDS: Final = {
    each: replace(each, name=f"{each.name}-coded", risk="cluster_problems.no-majority-coded-risk")
    for each in (NO_MAJORITY, NO_MAJORITY_ELSEWHERE, NO_MAJORITY_UNDECIDED, JOURNALS_LOST, JOURNALS_LOST_UNDECIDED)
}
NO_LEADER: Final = Template(
    "no-leader",
    Kind.NO_LEADER,
    _CRITICAL,
    "cluster_problems.no-leader",
    "cluster_problems.no-majority-risk",
    "cluster_problems.no-leader-remedy",
)
LEADER_STALLED: Final = Template(
    "leader-stalled",
    Kind.LEADER_STALLED,
    _CRITICAL,
    "cluster_problems.leader-stalled",
    "cluster_problems.leader-stalled-risk",
    "cluster_problems.leader-stalled-remedy",
)
NO_WRITE_QUORUM: Final = Template(
    "no-write-quorum",
    Kind.NO_WRITE_QUORUM,
    _CRITICAL,
    "cluster_problems.no-write-quorum",
    "cluster_problems.no-write-quorum-risk",
    "cluster_problems.no-write-quorum-remedy",
)
WRITES_NEED_BOTH: Final = replace(
    NO_WRITE_QUORUM,
    name="writes-need-both",
    text="cluster_problems.writes-need-both",
    remedy="cluster_problems.writes-need-both-remedy",
    calls=(Remedy("settings", {"single_machine_writes": "on"}),),
)
NO_ROOM_FOR_COPIES: Final = replace(
    NO_WRITE_QUORUM,
    name="no-room-for-copies",
    text="cluster_problems.no-room-for-copies",
    remedy="cluster_problems.no-room-for-copies-remedy",
)
LINK_DOWN: Final = Template(
    "link-down",
    Kind.LINK_DOWN,
    _DEGRADED,
    "cluster_problems.link-down",
    "cluster_problems.link-down-risk",
    "cluster_problems.link-down-remedy",
)
NOT_FOLLOWING: Final = Template(
    "not-following",
    Kind.NODE_BEHIND,
    _DEGRADED,
    "cluster_problems.not-following",
    "cluster_problems.not-following-risk",
    "cluster_problems.not-following-remedy",
)
LAGGING: Final = Template(
    "lagging",
    Kind.NODE_BEHIND,
    _DEGRADED,
    "cluster_problems.lagging",
    "cluster_problems.not-following-risk",
    "cluster_problems.lagging-remedy",
)
LEADER_LAGGING: Final = replace(
    LAGGING,
    name="leader-lagging",
    text="cluster_problems.leader-lagging",
    remedy="cluster_problems.leader-lagging-remedy",
)
STALLED: Final = Template(
    "stalled",
    Kind.NODE_BEHIND,
    _DEGRADED,
    "cluster_problems.stalled",
    "cluster_problems.not-following-risk",
    "cluster_problems.leader-stalled-remedy",
)
DIFFERS: Final = Template(
    "registry-differs",
    Kind.REGISTRY_DIFFERS,
    _DEGRADED,
    "cluster_problems.registry-differs",
    "cluster_problems.registry-differs-risk",
    "cluster_problems.registry-differs-remedy",
    (Remedy("doctor", {}),),
)
UNFOUND: Final = Template(
    "blobs-unfound",
    Kind.BLOBS_UNREADABLE,
    _CRITICAL,
    "cluster_problems.blobs-unfound",
    "cluster_problems.blobs-unfound-risk",
    "cluster_problems.blobs-unfound-remedy",
    (Remedy("lost", {}),),
)
ALL_HOMES_DOWN: Final = Template(
    "all-homes-down",
    Kind.BLOBS_UNREADABLE,
    _CRITICAL,
    "cluster_problems.all-homes-down",
    "cluster_problems.blobs-unfound-risk",
    "cluster_problems.all-homes-down-remedy",
)
ALL_HOMES_DOWN_CODED: Final = replace(
    ALL_HOMES_DOWN, name="all-homes-down-coded", text="cluster_problems.all-homes-down-coded"
)


def _under_replicated(name: str, remedy: str) -> Template:
    text, risk = "cluster_problems.under-replicated", "cluster_problems.under-replicated-risk"
    return Template(name, Kind.UNDER_REPLICATED, _DEGRADED, text, risk, remedy)


COPIES_AWAY: Final = _under_replicated("copies-away", "cluster_problems.copies-away-remedy")
COPIES_BLOCKED: Final = _under_replicated("copies-blocked", "cluster_problems.copies-blocked-remedy")
COPIES_COMING: Final = _under_replicated("copies-coming", "cluster_problems.copies-coming-remedy")
UNCHECKED: Final = Template(
    "copies-unchecked",
    Kind.COPIES_UNCHECKED,
    _DEGRADED,
    "cluster_problems.copies-unchecked",
    "",
    "cluster_problems.copies-unchecked-remedy",
)
DUTY_FAILS: Final = Template(
    "duty-fails", Kind.DUTY_FAILS, _WARNING, "cluster_problems.duty-fails", "", "cluster_problems.duty-fails-remedy"
)
FEW_ZONES: Final = Template(
    "few-zones",
    Kind.ZONE_RISK,
    _WARNING,
    "cluster_problems.few-zones",
    "cluster_problems.few-zones-risk",
    "cluster_problems.few-zones-remedy",
    (Remedy("token", {}),),
)
ZONE_VOTES: Final = Template(
    "zone-votes",
    Kind.ZONE_RISK,
    _WARNING,
    "cluster_problems.few-zones",
    "cluster_problems.zone-votes-risk",
    "cluster_problems.zone-votes-remedy",
)
ZONE_QUORUM: Final = Template(
    "zone-quorum",
    Kind.ZONE_RISK,
    _WARNING,
    "cluster_problems.few-zones",
    "cluster_problems.zone-quorum-risk",
    "cluster_problems.zone-quorum-remedy",
    (Remedy("token", {}),),
)
ZONE_SHARDS: Final = Template(
    "zone-shards",
    Kind.ZONE_RISK,
    _WARNING,
    "cluster_problems.few-zones",
    "cluster_problems.zone-shards-risk",
    "cluster_problems.zone-shards-remedy",
)
SHARED_MACHINE: Final = Template(
    "shared-machine",
    Kind.MACHINE_RISK,
    _WARNING,
    "cluster_problems.shared-machine",
    "cluster_problems.shared-machine-risk",
    "cluster_problems.shared-machine-remedy",
)
UPGRADE: Final = Template(
    "upgrade-incomplete",
    Kind.UPGRADE_INCOMPLETE,
    _WARNING,
    "cluster_problems.upgrade-incomplete",
    "cluster_problems.upgrade-incomplete-risk",
    "cluster_problems.upgrade-incomplete-remedy",
)
NAME_SHARED: Final = Template(
    "name-shared",
    Kind.NAME_SHARED,
    _WARNING,
    "cluster_problems.name-shared",
    "cluster_problems.name-shared-risk",
    "cluster_problems.name-shared-remedy",
)

# What the health checks, which anyone may ask, say of each kind.
_TROUBLES: Final[dict[str, Message]] = {
    Kind.NODE_DOWN: Trouble.AWAY,
    Kind.LINK_DOWN: Trouble.CUT,
    Kind.NODE_BEHIND: Trouble.BEHIND,
    Kind.CLOCK_SKEW: Trouble.SKEWED,
    Kind.BLOBS_UNREADABLE: Trouble.UNREADABLE,
    Kind.UNDER_REPLICATED: Trouble.MISSING,
    Kind.COPIES_UNCHECKED: Trouble.CHECKING,
    Kind.SHARDS_UNREADABLE: Trouble.UNREADABLE,
    Kind.SHARDS_MISSING: Trouble.SHARDS_MISSING,
    Kind.SHARDS_WRONG: Trouble.SHARDS_WRONG,
    Kind.SHARDS_UNDECODABLE: Trouble.SHARDS_WRONG,
    Kind.SHARDS_AWAY: Trouble.SHARDS_AWAY,
    Kind.SHARDS_UNCHECKED: Trouble.SHARDS_CHECKING,
    Kind.SURVIVE_UNMET: Trouble.SURVIVE_UNMET,
    Kind.DISK_FULL: Trouble.FULL,
    Kind.DISK_OFFLINE: Trouble.DISK_OUT,
    Kind.TOO_FEW_DISKS: Trouble.FEW_DISKS,
    Kind.DISK_COPIES_MISSING: Trouble.MISSING,
    Kind.MIRRORS_MISSING: Trouble.MISSING,
    Kind.SINGLE_MACHINE_WRITES: Trouble.SINGLE_COPIES,
    Kind.REGISTRY_DIFFERS: Trouble.DIFFERENT,
    Kind.ROLLED_BACK: Trouble.ROLLED_BACK,
}


def problems_of(reports: Reports, now: int, rebuilds: Iterable[Rebuild] = (), away_count: int = 0) -> list[Problem]:
    """`away_count`: the blobs that have a home which is down. Without the last two only details are missing."""
    problems = [
        *_standstill(reports),
        *absent_members(reports, rebuilds, now),
        *islice(_links(reports), limits.links_listed_max),
        *_followers(reports),
        *clock_problems(reports),
        *_copies(reports, away_count),
        *coding_problems(reports),
        *witness_problems(reports),
        *_failure_domains(reports),
        *window_problems(reports),
        *rollback_problems(reports),
        *compatibility_problems(reports),
        *kms_key_problems(reports),
    ]
    for node, answer in reports.answers.items():
        problems += disk_problems(reports, node)
        problems += drive_problems(reports.named([node]), answer.disk, answer.mirrors)
        problems += protection_problems(reports, node)
        if reports.standstill is None:  # else they all fail, for a reason that is listed
            problems += _of_duties(reports.named([node]), answer, now)
        problems += answer.warnings
    shared = (name for name, count in Counter(reports.names.values()).items() if count > 1)
    return [*problems, *map(NAME_SHARED.problem, shared)]


def troubles_of(reports: Reports, problems: list[Problem]) -> tuple[Message, ...]:
    """Why the cluster is not healthy, without names. Empty: it is."""
    if reports.standstill is not None:
        return (reports.standstill,)
    kinds = {each.kind for each in problems if each.severity is not _WARNING}
    if not reports.lacking:
        kinds.discard(Kind.UNDER_REPLICATED)  # the copies are on a node that is down, and that is said
    serious = {_TROUBLES[kind] for kind in kinds} | ({Trouble.FULL} if reports.full else set())
    return in_order(serious)


def _standstill(reports: Reports) -> Iterator[Problem]:
    """A node that is left behind has its record among the followers."""
    match reports.standstill:
        case Trouble.NO_MAJORITY:
            yield _no_majority(reports)
        case Trouble.NO_LEADER:
            yield NO_LEADER.problem()
        case Trouble.STALLED if reports.leader is not None:
            yield LEADER_STALLED.problem(reports.named([reports.leader]))
        case Trouble.FEW_TAKERS:
            yield _no_write_quorum(reports)


def _no_majority(reports: Reports) -> Problem:
    """A node is named for the recovery only if it has kept its journal, and no other is ahead of it."""
    logs = {node: answer.raft for node, answer in reports.answers.items()}
    reset = reports.reset
    best = max(logs, key=lambda node: (logs[node].last_index, node not in reset, node == reports.node))
    silent = set(reports.voters).difference(logs)
    if reset and not silent:
        template = JOURNALS_LOST_UNDECIDED if best in reset else JOURNALS_LOST
    elif best in reset:
        template = NO_MAJORITY_UNDECIDED
    else:
        template = NO_MAJORITY if best == reports.node else NO_MAJORITY_ELSEWHERE
    template = _WITH_SHARDS[template] if reports.coded.blobs_count else template
    nodes = {"reset": reset, "nodes": silent} if best in reset else {"best": {best}}
    names, resources = {key: reports.named(each) for key, each in nodes.items()}, reports.resources
    counts = {"up": len(reports.voters_up), "count": resources.voters_count, "needed": resources.majority}
    return template.problem("", 0, **names, **counts)


def _no_write_quorum(reports: Reports) -> Problem:
    """The setting is suggested only where writes would then succeed."""
    allowed = replace(reports, settings=structs.replace(reports.settings, single_machine_writes=SingleMachineWrites.ON))
    if allowed.standstill is None:
        return WRITES_NEED_BOTH.problem(nodes=reports.named(allowed.pair - reports.connected))
    if (
        reports.copies_count == 1
        and reports.disk_copies_count > 1
        and any(map(staying_disks, reports.answers.values()))
    ):
        return NO_ROOM_FOR_COPIES.problem()
    return NO_WRITE_QUORUM.problem(up=len(reports.resources.writable), needed=reports.resources.writers_needed)


def _links(reports: Reports) -> Iterator[Problem]:
    ends = {member.id: (member.name, member.addresses.peers) for member in reports.members}
    for (one, one_address), (other, other_address) in sorted(sorted(map(ends.__getitem__, c)) for c in reports.cuts):
        subject = f"{one}, {other}"
        yield LINK_DOWN.problem(subject, one=one, other=other, one_address=one_address, other_address=other_address)


def _followers(reports: Reports) -> Iterator[Problem]:
    yield from (DIFFERS.problem(reports.named([node])) for node in reports.differing)
    if reports.leader is None or reports.standstill in (Trouble.NO_MAJORITY, Trouble.NO_LEADER):
        return
    idle = (reports.expected & reports.answers.keys()) - reports.serving
    if reports.standstill is Trouble.STALLED:
        idle -= {reports.leader}
    if reports.standstill is Trouble.LEFT_BEHIND:
        idle |= {reports.node}
    for node in sorted(idle):
        answer, name = reports.answers[node], reports.named([node])
        if answer.raft.is_stalled:
            yield STALLED.problem(name, node=name)
        elif node == reports.leader:
            yield LEADER_LAGGING.problem(name, node=name)
        elif follows(answer, reports.leader):
            yield LAGGING.problem(name, node=name)
        else:
            yield NOT_FOLLOWING.problem(name, node=name, leader=reports.named([reports.leader]))


def _copies(reports: Reports, away_count: int) -> Iterator[Problem]:
    gone = [partition for partition, count in reports.copies_left.items() if not count]
    unfound = {each.digest: each for answer in reports.answers.values() for each in answer.unfound}
    if gone:
        homes = reports.named({node for partition in gone for node in reports.scheme.initial_homes(partition)})
        template = ALL_HOMES_DOWN_CODED if reports.coded.blobs_count else ALL_HOMES_DOWN
        yield template.problem(percent=max(1, 100 * len(gone) // limits.partitions_count), nodes=homes)
    elif unfound and reports.is_confirmed:
        yield UNFOUND.problem("", min(each.since for each in unfound.values()), count=len(unfound))
    counts = {"count": away_count + sum(reports.lacking.values()), "copies": reports.copies_count}
    if blocked := reports.full.intersection(reports.lacking):
        yield COPIES_BLOCKED.problem("", 0, nodes=reports.named(blocked), **counts)
    elif away_count:
        away = {
            node for partition in reports.copies_left for node in reports.scheme.initial_homes(partition)
        } - reports.up
        since = min((each.away_since for each in reports.members if each.id in away and each.away_since), default=0)
        yield COPIES_AWAY.problem("", since, nodes=reports.named(away), **counts)
    elif fetching := [node for node, count in reports.lacking.items() if _can_fetch(reports.answers[node], count)]:
        yield COPIES_COMING.problem("", 0, nodes=reports.named(fetching), **counts)
    for name in sorted(reports.named([node]) for node in reports.unchecked):
        yield UNCHECKED.problem(name, node=name)


def _can_fetch(answer: NodeStatus, lacking_count: int) -> bool:
    """False when waiting does not help, because no node has the blobs that this one lacks."""
    return len(answer.unfound) - answer.coded_unfound_count < min(lacking_count, limits.unfound_listed_max)


def _failure_domains(reports: Reports) -> Iterator[Problem]:
    """The machines and zones whose loss would not be survived even if all nodes were well."""
    members = [member for member in reports.members if member.state is MemberState.ACTIVE]
    zones = sorted({member.zone for member in members})
    if not reports.has_zones and not reports.shared_machines:
        return
    storage = frozenset(member.id for member in members if member.is_storage() or member.is_excluded)
    voting = frozenset(reports.voters)
    at_best = replace(
        reports.resources, voting=voting, writable=storage, cuts=frozenset(), partners=reports.pair, cramped=frozenset()
    )
    at_best = replace(at_best, spreads=reports.shards.planned, holders=reports.shards.nodes)
    for machine, lost in reports.shared_machines.items():
        if {Trouble.VOTE_NEEDED, Trouble.SPACE_NEEDED, Trouble.SHARDS_NEEDED}.intersection(blockers(at_best, lost)):
            yield SHARED_MACHINE.problem(machine, nodes=reports.named(lost))
    for zone in zones if reports.has_zones else ():
        lost = frozenset[NodeId](member.id for member in members if member.zone == zone)
        if lost in reports.shared_machines.values():
            continue  # the zone is a single machine, which was judged above
        reasons = blockers(at_best, lost)
        if Trouble.VOTE_NEEDED in reasons and len(zones) == 2:
            yield FEW_ZONES.problem(zone)
        elif Trouble.VOTE_NEEDED in reasons:
            yield ZONE_VOTES.problem(zone, votes=len(lost & at_best.voting), count=at_best.voters_count)
        elif Trouble.SPACE_NEEDED in reasons:
            yield ZONE_QUORUM.problem(zone, needed=at_best.write_quorum)
        elif Trouble.SHARDS_NEEDED in reasons:
            yield ZONE_SHARDS.problem(zone)


def _of_duties(name: str, answer: NodeStatus, now: int) -> Iterator[Problem]:
    """A step that fails during an election needs no one."""
    for duty, work in answer.duties.items():
        if work.trouble and now - work.failing_since >= 1000 * limits.duty_trouble_seconds:
            yield DUTY_FAILS.problem(f"{name}:{duty}", work.failing_since, node=name, duty=duty, why=work.trouble)
