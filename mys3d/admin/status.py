"""The state of the whole cluster, as one record and one sentence.        Floor: admin. Called by: the calls, node.

Law: the sentence never promises more than is true now. "Can lose N nodes" means: any N of the nodes that are up may be
lost for good now, and every object stays readable and writes continue (health/tolerance.py).
"""

from collections.abc import Iterable
from functools import partial
from typing import Final, Literal

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.backup_status import backup_states
from mys3d.admin.calls import BackupState, ImportState
from mys3d.admin.handlers import handles
from mys3d.admin.imports import state_of
from mys3d.admin.targets import all_waiting
from mys3d.admin.warnings import cluster_warnings
from mys3d.duties.membership import holds_nothing
from mys3d.duties.rebuilds import Outlook, Rebuild, rebuilds
from mys3d.duties.repair import MissingCopies
from mys3d.duties.scrub import Scrub
from mys3d.health.coding_state import node_coding
from mys3d.health.disks import disk_states
from mys3d.health.import_problems import import_warnings
from mys3d.health.moving import progress_of
from mys3d.health.problems import UPGRADE, problems_of, troubles_of
from mys3d.health.redundancy import has_doubtful_drives, mirrored_count, staying_disks
from mys3d.health.reports import Reports, collect_reports, machines_survived, tolerance_of
from mys3d.health.space import space_of
from mys3d.health.states import CodingState, DiskState, MoveProgress, NodeCoding, Space, Tolerance
from mys3d.health.troubles import Trouble
from mys3d.meters import Traffic, Work
from mys3d.model.members import Intent, Member, MemberState, SingleCopies
from mys3d.model.problems import Problem, by_urgency
from mys3d.model.scrub import ScrubReport
from mys3d.model.targets import EventBacklog
from mys3d.ports import DirectoryUsage, DiskCopies, DiskUsage, NodeStatus, Ports
from mys3d.registry import imports, levels, queries, usage

FORMAT: Final = 1
Health = Literal["healthy", "degraded", "unavailable"]


class ClusterName(msgspec.Struct, frozen=True):
    id: str
    region: str


class Copies(msgspec.Struct, frozen=True):
    target: int
    missing_blobs: int  # under-replicated blobs; one that two running nodes lack counts twice


class LayoutState(msgspec.Struct, frozen=True):
    epoch: int
    sealed: int
    in_transition: bool
    progress: MoveProgress | None = None  # None: nothing moves


class Disk(msgspec.Struct, frozen=True):
    size_bytes: int
    free_bytes: int
    blobs_count: int
    directories: tuple[DirectoryUsage, ...] = ()


class GarbageState(msgspec.Struct, frozen=True):
    """Blobs that nothing names, on all nodes that answered, as their last walks left them."""

    blobs_count: int
    bytes_count: int
    walked_ago_seconds: int | None  # since the walk that is longest ago; None: one node has not ended its first yet


class NodeState(msgspec.Struct, frozen=True):
    """One line of the table. Fields of a node that did not answer are zero or empty."""

    id: str
    name: str
    zone: str
    state: str
    role: str  # "leader", "follower" or "learner"
    reachable: bool
    term: int
    applied_index: int
    lag: int  # log entries missing up to the highest known commit
    disk: Disk
    blobs_missing: int
    s3: str
    admin: str
    peers: str
    version: str
    scrub: ScrubReport | None = None
    rows_differ: bool = False  # its registry is not that of most nodes
    duties: dict[str, Work] = {}  # progress of its background work, by name
    traffic: Traffic = msgspec.field(default_factory=Traffic)
    up_seconds: int = 0  # since its start
    serving: bool = False  # it follows the leader and applies the log in time, so requests succeed there
    disks: tuple[DiskState, ...] = ()
    disk_copies: DiskCopies | None = None
    is_witness: bool = False
    machine: str = ""  # empty: it was not named
    coding: NodeCoding | None = None  # None: it did not answer, or there is no plan for shards


class ClusterStatus(msgspec.Struct, frozen=True):
    """The document of GET /_mys3d/api/v1/status."""

    format: int
    cluster: ClusterName
    health: Health
    writable: bool
    sentence: str
    copies: Copies
    layout: LayoutState
    garbage: GarbageState
    nodes: tuple[NodeState, ...]
    to_upgrade: tuple[str, ...] = ()  # names of members that run older software than others
    events: tuple[EventBacklog, ...] = ()  # by target
    troubles: tuple[Trouble, ...] = ()  # why it is not healthy
    tolerance: Tolerance = Tolerance()
    space: Space = Space()
    problems: tuple[Problem, ...] = ()  # the most urgent first
    survive: int = 0  # the setting
    copies_per_node: int = 1  # on how many of its disks each home should keep a blob
    single_copies: tuple[SingleCopies, ...] = ()  # what one of two machines acknowledged alone, and only it has
    backups: tuple[BackupState, ...] = ()
    running_import: ImportState | None = None
    coding: CodingState | None = None  # None: erasure coding is off, and no blob is coded


@handles(calls.Status)
async def cluster_status(ports: Ports, missing: MissingCopies, scrub: Scrub) -> ClusterStatus:
    """Ask every member at once and sum up. Raises Unavailable before this node knows its cluster."""
    reports = await collect_reports(ports, missing, scrub)
    away_count, prospects = await _away_count(ports, reports), await _rebuilds(ports, reports)
    progress = await progress_of(ports, reports.layout, reports.answers)
    census, of_import = await ports.registry.scan(usage.census), await import_warnings(ports, reports.down)
    view, now, layout = ports.registry.view(), ports.clock.now(), reports.layout
    cluster, to_upgrade, job = queries.cluster(view), levels.behind(view), imports.current(view)
    assert cluster is not None, "there are no reports without a cluster"
    problems = problems_of(reports, now, prospects, away_count) + cluster_warnings(ports) + of_import
    troubles, tolerance = troubles_of(reports, problems), tolerance_of(reports)
    if to_upgrade:
        problems.append(UPGRADE.problem(nodes=", ".join(sorted(to_upgrade))))
    return ClusterStatus(
        format=FORMAT,
        cluster=ClusterName(cluster.cluster_id.hex(), cluster.region),
        health="unavailable" if reports.standstill else "degraded" if troubles else "healthy",
        writable=reports.standstill is None,
        sentence=sentence_of(reports, tolerance),
        copies=Copies(reports.copies_count, away_count + sum(reports.lacking.values())),
        layout=LayoutState(layout.epoch, layout.sealed, bool(layout.target), progress),
        garbage=_garbage(reports.answers.values(), now),
        nodes=tuple(_node(reports, member) for member in reports.members),
        events=all_waiting(ports),
        to_upgrade=to_upgrade,
        troubles=troubles,
        tolerance=tolerance,
        space=space_of(reports, census),
        problems=by_urgency(problems),
        survive=reports.settings.survive,
        copies_per_node=reports.disk_copies_count,
        single_copies=reports.single_copies,
        backups=backup_states(ports),
        running_import=state_of(view, job, reports) if job is not None and job.phase.is_running else None,
        coding=reports.coding,
    )


async def _away_count(ports: Ports, reports: Reports) -> int:
    """How many blobs have a copy on a node that is down: exact for up to 2,000, else estimated from a sample."""
    partitions = reports.copies_left.keys()
    if not partitions:
        return 0
    blobs_count, _ = await ports.registry.scan(partial(queries.average_copies, among=partitions))
    return round(blobs_count * len(partitions))


async def _rebuilds(ports: Ports, reports: Reports) -> tuple[Rebuild, ...]:
    if not reports.down and not any(member.is_excluded for member in reports.members):
        return ()
    disks = {node: answer.disk for node, answer in reports.answers.items()}
    partition = await ports.registry.scan(queries.average_copies)
    now = ports.clock.now()
    return rebuilds(Outlook(reports.members, reports.layout, reports.settings, now, reports.up, disks, partition))


def _garbage(answers: Iterable[NodeStatus], now: int) -> GarbageState:
    found = [answer.garbage for answer in answers]
    first = min((garbage.walked_at for garbage in found), default=0)
    return GarbageState(
        sum(garbage.blobs_count for garbage in found),
        sum(garbage.bytes_count for garbage in found),
        max(0, now - first) // 1000 if first else None,
    )


def _state_of(reports: Reports, member: Member) -> str:
    """The state of a member; what an operator wants of it comes first."""
    if member.state is MemberState.LEAVING or member.intent is Intent.STAY:
        return member.state.value
    if member.intent is Intent.PAUSE:
        return "maintenance"
    return "drained" if holds_nothing(reports.voters, reports.layout, reports.plan, member) else "draining"


def _node(reports: Reports, member: Member) -> NodeState:
    answer = reports.answers.get(member.id)
    commit = max(each.raft.commit_index for each in reports.answers.values())
    votes = member.id in reports.voters and (answer is None or not answer.raft.awaits_promotion)
    role = "leader" if member.id == reports.leader else "follower" if votes else "learner"
    disk = answer.disk if answer is not None else DiskUsage(0, 0, 0, False)
    return NodeState(
        id=member.id,
        name=member.name,
        zone=member.zone,
        machine=member.machine,
        state=_state_of(reports, member),
        role=role,
        reachable=answer is not None,
        term=answer.raft.term if answer is not None else 0,
        applied_index=answer.raft.applied_index if answer is not None else 0,
        lag=max(0, commit - answer.raft.applied_index) if answer is not None else 0,
        disk=Disk(disk.size_bytes, disk.free_bytes, disk.blobs_count, disk.directories),
        blobs_missing=answer.blobs_missing if answer is not None else 0,
        s3=member.addresses.s3,
        admin=member.addresses.admin,
        peers=member.addresses.peers,
        version=answer.version if answer is not None else "",
        scrub=answer.scrub if answer is not None else None,
        rows_differ=member.id in reports.differing,
        duties=answer.duties if answer is not None else {},
        traffic=answer.traffic if answer is not None else Traffic(),
        up_seconds=answer.up_seconds if answer is not None else 0,
        serving=member.id in reports.serving and (reports.is_confirmed or member.id != reports.node),
        is_witness=member.is_witness,
        disks=disk_states(reports, member.id),
        disk_copies=answer.copies if answer is not None else None,
        coding=None if answer is None or reports.plan is None else node_coding(answer, reports.shards),
    )


def sentence_of(reports: Reports, tolerance: Tolerance) -> str:
    """What is true now; when the cluster is degraded, with the reason."""
    differing = reports.named(reports.differing)
    first = [f"the registry of {differing} is not that of the others"] if differing else []
    if reports.standstill is not None:
        return "; ".join([*first, _standstill(reports)])
    answers = reports.answers
    hurt = [node for node, answer in answers.items() if any(each.offline for each in answer.disk.directories)]
    unfound_count = len({each.digest for answer in answers.values() for each in answer.unfound})
    single_count = sum(each.blobs_count for each in reports.single_copies)
    machines = machines_survived(reports)
    clauses = {
        _can_lose(machines, "machine") if machines else "cannot lose a machine": reports.shared_machines,
        _can_lose(tolerance.zones, "zone") if tolerance.zones else "cannot lose a zone": reports.has_zones,
        f"{reports.named(reports.full)} can take no blobs": reports.full,
        f"{reports.named(hurt)} has a directory out of service": hurt,
        f"{unfound_count} blobs have no good copy: mys3d lost": unfound_count,
        "some erasure-coded objects cannot be read": reports.shards.unreadable_count,
        f"{single_count} blobs are on one machine only": single_count,
        "one machine acknowledges writes alone": len(reports.resources.partners) == 1,
        "data moves to other nodes": reports.layout.target,
        "data moves between disks": any(answer.copies.bytes_moving for answer in answers.values()),
        "shards are being rebalanced": reports.plan is not None and reports.plan.moving,
    }
    return "; ".join([*first, *_promises(reports, tolerance), *(text for text, holds in clauses.items() if holds)])


def _can_lose(count: int, noun: str) -> str:
    return f"can lose {count} {noun}{'s' if count > 1 else ''}"


def _promises(reports: Reports, tolerance: Tolerance) -> list[str]:
    """With fewer than three machines, disks matter, and so do failures that stop requests but lose nothing."""
    machines = reports.expected.union(reports.answers) - reports.witnesses
    if len(machines) == 1 and machines <= reports.answers.keys():
        return [_disk_losses(reports, reports.answers[min(machines)], tolerance), *_kept(tolerance)]
    disks = [_can_lose(tolerance.disks, "disk")] if tolerance.disks > tolerance.nodes else []
    if reports.copies_count >= limits.replicas_max:
        return [_node_losses(reports, tolerance), *(disks if reports.shards.nodes else ())]
    return [_node_losses(reports, tolerance), *disks, *_kept(tolerance)]


def _kept(tolerance: Tolerance) -> list[str]:
    """The largest loss that the data outlasts, where that is more than requests do."""
    if tolerance.nodes_without_loss and tolerance.failures_without_loss > 1:
        return ["no data is lost if 1 node and 1 disk fail"]
    if tolerance.nodes_without_loss > tolerance.nodes_for_reads:
        return ["no data is lost if 1 node fails"]
    count = tolerance.disks_without_loss
    if count > max(tolerance.disks, tolerance.nodes_without_loss):
        return [f"no data is lost if {count} disks fail" if count > 1 else "no data is lost if 1 disk fails"]
    return []


def _disk_losses(reports: Reports, answer: NodeStatus, tolerance: Tolerance) -> str:
    """Of a single machine."""
    if tolerance.disks:
        return _can_lose(tolerance.disks, "disk")
    if tolerance.disks_without_loss:
        return "cannot lose a disk: too few of the others have room"
    if any(each.offline for each in answer.disk.directories) and reports.settings.survive:
        return "cannot lose another disk"
    if reports.settings.survive and has_doubtful_drives(answer):
        return "may not survive the loss of a disk: its directories are not known to be on separate drives"
    if reason := _of_shards(reports):
        return f"cannot lose a disk: {reason}"
    if not reports.settings.survive or len(staying_disks(answer)) < 2:
        return "no redundancy: one node holds the only copy"
    if answer.copies.blobs_lacking or mirrored_count(answer) == 1:
        return "cannot lose a disk: copies are being made"
    if reports.lacking:
        return f"cannot lose a disk: {sum(reports.lacking.values())} blobs are missing"
    return "the copies on its disks are being checked"


def _node_losses(reports: Reports, tolerance: Tolerance) -> str:
    members = reports.expected.union(reports.answers)
    behind = (reports.expected & reports.answers.keys()) - reports.serving
    if tolerance.nodes:
        return _can_lose(tolerance.nodes, "node")
    if tolerance.nodes_for_reads and reports.copies_count == 2:
        return "reads continue if 1 node fails; writes need both machines"
    if reports.cuts:
        return "cannot lose a node: some nodes do not reach each other"
    if reports.skewed:
        return "cannot lose a node: the clocks differ"
    if behind:
        return f"cannot lose a node: {reports.named(behind)} cannot serve requests"
    if reports.lacking:
        return f"cannot lose a node: {sum(reports.lacking.values())} copies are being restored"
    if reports.down:
        return f"cannot lose another node: {len(reports.down)} of {len(members)} are down"
    if reports.unchecked:
        return "cannot lose a node: copies are being checked"
    if reason := _of_shards(reports):
        return f"cannot lose a node: {reason}"
    return "cannot lose a node: reads and writes need both" if len(members) == 2 else "cannot lose a node"


def _of_shards(reports: Reports) -> str:
    """Why shards survive fewer failures than usual. Empty: they do not."""
    if reports.shards.lacking or reports.shards.away:
        return "shards are missing"
    if reports.shards.unchecked:
        return "shards are being checked"
    return "" if reports.keeps_promise else "too many shards lie together"


def _standstill(reports: Reports) -> str:
    resources = reports.resources
    match reports.standstill:
        case Trouble.NO_MAJORITY:
            voters = f"{len(reports.voters_up)} of {resources.voters_count} voters"
            return f"reads and writes stand still: {voters} can vote, {resources.majority} are needed"
        case Trouble.NO_LEADER:
            return "reads and writes stand still: no leader is known"
        case Trouble.LEFT_BEHIND:
            return "requests fail at this node: it does not keep up with the leader"
        case Trouble.WRONG_CLOCK:
            return "writes fail at this node: its clock differs from that of the leader"
        case Trouble.STALLED:
            return "writes stand still: the leader cannot write its registry: is its disk full?"
        case _ if reports.witnesses and reports.copies_count == 2 and reports.down and not reports.full:
            return "writes stand still: they need both machines; reads continue"
        case _ if reports.copies_count == 1 and reports.disk_copies_count > 1:
            return "writes stand still: too few disks have room"
        case _ if not resources.writable:
            return "writes stand still: no node can store new data"
        case _:
            takers = f"{len(resources.writable)} nodes can take blobs"
            return f"writes stand still: {takers}, {resources.writers_needed} are needed"
