"""What is wrong with a cluster, by the reports of its members.        Floor: admin (pure). Called by: status, node.

Law: health follows from these records alone: a cluster is healthy when it has none but warnings. A problem that only
one node can report has that node's name as its value `node`.
"""

import statistics
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice
from typing import Final

from msgspec import structs

from mys3d import limits
from mys3d.cluster_settings import SingleMachineWrites
from mys3d.duties.rebuilds import Rebuild
from mys3d.health.absent import absent_members
from mys3d.health.coding_problems import coding_problems
from mys3d.health.disks import disk_problems
from mys3d.health.drives import drive_problems
from mys3d.health.protection import protection_problems
from mys3d.health.redundancy import staying_disks
from mys3d.health.reports import Reports, follows
from mys3d.health.tolerance import obstacles
from mys3d.health.troubles import Trouble
from mys3d.health.two_machines import witness_problems
from mys3d.model.members import MemberState
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.ports import NodeStatus

_CRITICAL, _DEGRADED, _WARNING = Severity
_NO_REQUESTS: Final = "Reads and writes fail."
# A former member cannot tell: the recovered cluster does not talk to it.
_RECOVERED: Final = " If another node was recovered already, let this one join it with --rejoin instead."

NO_MAJORITY: Final = Template(
    "no-majority",
    Kind.NO_MAJORITY,
    _CRITICAL,
    "Voters that can vote: {up} of {count}. A majority needs {needed}.",
    _NO_REQUESTS,
    "Start the other nodes, or repair the network. If they are lost for good, stop the nodes that still run, and run "
    "`mys3d recover` on {best}." + _RECOVERED,
)
# The directory of the node that is asked may not be that of the other one.
NO_MAJORITY_ELSEWHERE: Final = replace(
    NO_MAJORITY,
    name="no-majority-elsewhere",
    remedy="Start the other nodes, or repair the network. If they are lost for good, stop the nodes that still run, "
    "and run `mys3d recover --data DIR` on {best}." + _RECOVERED,
)
# The log index of a node without its journal may count writes that diverged from those of the cluster.
_UNDECIDED: Final = (
    "run `mys3d recover --data DIR` on one of them. Status cannot tell which, because these nodes lost their journals: "
    "{reset}. Avoid a node that was started with --accept-data-loss, even if its last change is later. Among the "
    "others, choose the one for which --dry-run shows the latest change."
)
_ALL_RUN: Final = "All voters run, but too few have kept their journals. Stop all nodes, and "
NO_MAJORITY_UNDECIDED: Final = replace(
    NO_MAJORITY,
    name="no-majority-undecided",
    remedy="Start {nodes}, or repair the network. If that is impossible, stop the nodes that still run, and "
    f"{_UNDECIDED}{_RECOVERED}",
)
JOURNALS_LOST: Final = replace(
    NO_MAJORITY, name="journals-lost", remedy=_ALL_RUN + "run `mys3d recover --data DIR` on {best}."
)
JOURNALS_LOST_UNDECIDED: Final = replace(NO_MAJORITY, name="journals-lost-undecided", remedy=_ALL_RUN + _UNDECIDED)
_KEEP_DISKS: Final = (
    f"{_NO_REQUESTS} Erasure-coded data also needs the disks of the other nodes, even after a recovery: do not erase "
    "them."
)
_WITH_SHARDS: Final = {
    each: replace(each, name=f"{each.name}-coded", risk=_KEEP_DISKS)
    for each in (NO_MAJORITY, NO_MAJORITY_ELSEWHERE, NO_MAJORITY_UNDECIDED, JOURNALS_LOST, JOURNALS_LOST_UNDECIDED)
}
NO_LEADER: Final = Template(
    "no-leader",
    Kind.NO_LEADER,
    _CRITICAL,
    "No leader is known.",
    _NO_REQUESTS,
    "An election takes seconds. If this lasts, check the links between the nodes and the disks of their registries.",
)
LEADER_STALLED: Final = Template(
    "leader-stalled",
    Kind.LEADER_STALLED,
    _CRITICAL,
    "The leader, {subject}, cannot write its metadata.",
    "Writes fail.",
    "Free space on the disk with its metadata.",
)
NO_WRITE_QUORUM: Final = Template(
    "no-write-quorum",
    Kind.NO_WRITE_QUORUM,
    _CRITICAL,
    "Nodes that are up and have room: {up}. A write needs {needed}.",
    "Uploads fail. Reads and deletes continue.",
    "Start the nodes or free the disks that the other problems name.",
)
WRITES_NEED_BOTH: Final = replace(
    NO_WRITE_QUORUM,
    name="writes-need-both",
    text="Each write needs both machines, and {nodes} is down.",
    remedy="Start {nodes}. To accept writes on one machine meanwhile, run `mys3d settings single_machine_writes=on`: "
    "they are lost if that machine is lost before the other one returns.",
)
NO_ROOM_FOR_COPIES: Final = replace(
    NO_WRITE_QUORUM,
    name="no-room-for-copies",
    text="Too few disks have room for the copies of an upload.",
    remedy="Free the disks that the other problems name, or add a disk.",
)
LINK_DOWN: Final = Template(
    "link-down",
    Kind.LINK_DOWN,
    _DEGRADED,
    "{one} and {other} are both running, and do not reach each other.",
    "While one of them leads, requests fail at the other.",
    "Check the network and the firewall between {one_address} and {other_address}, in both directions.",
)
CLOCK_SKEW: Final = Template(
    "clock-skew",
    Kind.CLOCK_SKEW,
    _DEGRADED,
    "The clock of {subject} differs from that of {other} by {seconds} s.",
    "Writes fail at a node whose clock is more than 2 s off that of the leader.",
    "Synchronise the clocks of all nodes by NTP, for example with timedatectl set-ntp true.",
)
_BEHIND_RISK: Final = "Requests fail there, and neither its vote nor its copies can be relied on."
NOT_FOLLOWING: Final = Template(
    "not-following",
    Kind.NODE_BEHIND,
    _DEGRADED,
    "{subject} does not hear the leader.",
    _BEHIND_RISK,
    "If this lasts, check its link to the leader, {leader}.",
)
LAGGING: Final = Template(
    "lagging",
    Kind.NODE_BEHIND,
    _DEGRADED,
    "{subject} lags behind the leader.",
    _BEHIND_RISK,
    "A node that was away catches up by itself. If its lag does not shrink, check its disk and its network.",
)
LEADER_LAGGING: Final = replace(
    LAGGING,
    name="leader-lagging",
    text="The leader, {subject}, does not serve requests in time.",
    remedy="If this lasts, check its load and the disk with its metadata.",
)
STALLED: Final = Template(
    "stalled",
    Kind.NODE_BEHIND,
    _DEGRADED,
    "{subject} cannot write its metadata.",
    _BEHIND_RISK,
    "Free space on the disk with its metadata.",
)
DIFFERS: Final = Template(
    "registry-differs",
    Kind.REGISTRY_DIFFERS,
    _DEGRADED,
    "The metadata of {subject} differs from that of the others.",
    "Its answers may be wrong.",
    "It rebuilds its metadata by itself if most nodes agree. If this lasts, run `mys3d doctor` on each node.",
)
UNFOUND: Final = Template(
    "blobs-unfound",
    Kind.BLOBS_UNREADABLE,
    _CRITICAL,
    "Blobs without a good copy on any running node: {count}.",
    "Their objects cannot be read.",
    "`mys3d lost` lists the objects, and the nodes that may still hold them.",
)
ALL_HOMES_DOWN: Final = Template(
    "all-homes-down",
    Kind.BLOBS_UNREADABLE,
    _CRITICAL,
    "All nodes that hold {percent} % of the blobs are down.",
    "Their objects cannot be read.",
    "Start {nodes}.",
)
ALL_HOMES_DOWN_CODED: Final = replace(
    ALL_HOMES_DOWN,
    name="all-homes-down-coded",
    text="All nodes that hold {percent} % of the blobs that are not erasure-coded are down.",
)


def _under_replicated(name: str, remedy: str) -> Template:
    text = "Blobs with too few copies: {count}. Each should have {copies}."
    return Template(name, Kind.UNDER_REPLICATED, _DEGRADED, text, "They survive fewer failures.", remedy)


COPIES_AWAY: Final = _under_replicated("copies-away", "The missing copies are on {nodes}.")
COPIES_BLOCKED: Final = _under_replicated("copies-blocked", "Repair continues when there is room on {nodes}.")
COPIES_COMING: Final = _under_replicated("copies-coming", "Wait while repair fetches them to {nodes}.")
UNCHECKED: Final = Template(
    "copies-unchecked",
    Kind.COPIES_UNCHECKED,
    _DEGRADED,
    "{subject} is checking whether it has all its copies.",
    "",
    "Wait. A node does this after a start, and after it has lost a copy.",
)
DUTY_FAILS: Final = Template(
    "duty-fails",
    Kind.DUTY_FAILS,
    _WARNING,
    "The background task {duty} fails on {node}: {why}.",
    "",
    "It is retried. If this lasts, read the log of {node}.",
)
_ZONE_TEXT: Final = "The cluster would not survive the loss of the zone {subject}."
FEW_ZONES: Final = Template(
    "few-zones",
    Kind.ZONE_RISK,
    _WARNING,
    _ZONE_TEXT,
    "With two zones, no placement of the votes survives the loss of either.",
    "Add a node in a third zone: run `mys3d token`, and `mys3d join - --zone ZONE` on the new machine.",
)
ZONE_VOTES: Final = Template(
    "zone-votes",
    Kind.ZONE_RISK,
    _WARNING,
    _ZONE_TEXT,
    "It has {votes} of the {count} votes.",
    "The votes are spread within minutes once all nodes are up and upgraded.",
)
ZONE_QUORUM: Final = Template(
    "zone-quorum",
    Kind.ZONE_RISK,
    _WARNING,
    _ZONE_TEXT,
    "Too few nodes would remain: a write needs {needed}.",
    "Add a node in another zone: run `mys3d token`, and `mys3d join - --zone ZONE` on the new machine.",
)
ZONE_SHARDS: Final = Template(
    "zone-shards",
    Kind.ZONE_RISK,
    _WARNING,
    _ZONE_TEXT,
    "Erasure-coded objects have too many of their shards in it.",
    "Shards are spread over zones once three zones have nodes that store objects.",
)
SHARED_MACHINE: Final = Template(
    "shared-machine",
    Kind.MACHINE_RISK,
    _WARNING,
    "The cluster would not survive the loss of the machine {subject}.",
    "These nodes run on it: {nodes}.",
    "Move nodes from it to other machines.",
)
UPGRADE: Final = Template(
    "upgrade-incomplete",
    Kind.UPGRADE_INCOMPLETE,
    _WARNING,
    "Still to be upgraded: {nodes}.",
    "Newer features are refused until then.",
    "Upgrade and restart one node at a time.",
)
NAME_SHARED: Final = Template(
    "name-shared",
    Kind.NAME_SHARED,
    _WARNING,
    "Several nodes are called {subject}.",
    "Commands need their ids.",
    "Restart one of them with --name NAME.",
)

# What the health checks, which anyone may ask, say of each kind.
_TROUBLES: Final[dict[str, Trouble]] = {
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
}


def problems_of(reports: Reports, now: int, rebuilds: Iterable[Rebuild] = (), away_count: int = 0) -> list[Problem]:
    """`away_count`: the blobs that have a home which is down. Without the last two only details are missing."""
    problems = [
        *_standstill(reports),
        *absent_members(reports, rebuilds, now),
        *islice(_links(reports), limits.links_listed_max),
        *_followers(reports),
        *_clocks(reports),
        *_copies(reports, away_count),
        *coding_problems(reports),
        *witness_problems(reports),
        *_failure_domains(reports),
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


def troubles_of(reports: Reports, problems: list[Problem]) -> tuple[Trouble, ...]:
    """Why the cluster is not healthy, without names. Empty: it is."""
    if reports.standstill is not None:
        return (reports.standstill,)
    kinds = {each.kind for each in problems if each.severity is not _WARNING}
    if not reports.lacking:
        kinds.discard(Kind.UNDER_REPLICATED)  # the copies are on a node that is down, and that is said
    serious = {_TROUBLES[kind] for kind in kinds} | ({Trouble.FULL} if reports.full else set())
    return tuple(trouble for trouble in Trouble if trouble in serious)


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
    reset = {node for node, log in logs.items() if log.awaits_promotion}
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


def _clocks(reports: Reports) -> Iterator[Problem]:
    """Of two clocks that differ, the one further from the median is named."""
    middles = {node: sum(bounds) for node, bounds in reports.offsets.items()}
    median = statistics.median(middles.values() or [0])
    for pair in sorted(map(sorted, reports.skewed)):
        other, node = sorted(pair, key=lambda each: abs(middles[each] - median))
        name, seconds = reports.named([node]), f"{reports.skew_ms(node, other) / 1000:.1f}"
        yield CLOCK_SKEW.problem(name, node=name, other=reports.named([other]), seconds=seconds)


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
        homes = reports.named({node for partition in gone for node in reports.layout.base[partition]})
        template = ALL_HOMES_DOWN_CODED if reports.coded.blobs_count else ALL_HOMES_DOWN
        yield template.problem(percent=max(1, 100 * len(gone) // limits.partitions_count), nodes=homes)
    elif unfound and reports.is_confirmed:
        yield UNFOUND.problem("", min(each.since for each in unfound.values()), count=len(unfound))
    counts = {"count": away_count + sum(reports.lacking.values()), "copies": reports.copies_count}
    if blocked := reports.full.intersection(reports.lacking):
        yield COPIES_BLOCKED.problem("", 0, nodes=reports.named(blocked), **counts)
    elif away_count:
        away = {node for partition in reports.copies_left for node in reports.layout.base[partition]} - reports.up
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
        if {Trouble.VOTE_NEEDED, Trouble.SPACE_NEEDED, Trouble.SHARDS_NEEDED}.intersection(obstacles(at_best, lost)):
            yield SHARED_MACHINE.problem(machine, nodes=reports.named(lost))
    for zone in zones if reports.has_zones else ():
        lost = frozenset[NodeId](member.id for member in members if member.zone == zone)
        if lost in reports.shared_machines.values():
            continue  # the zone is a single machine, which was judged above
        reasons = obstacles(at_best, lost)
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
