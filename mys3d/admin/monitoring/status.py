"""The state of the whole cluster, as one record and one sentence.

Invariant: the sentence never promises more than is true now. "Can lose N nodes" means: any N of the nodes that are up
may be lost for good now, and every object stays readable and writes continue (health/tolerance.py).
"""

from collections.abc import Iterable
from functools import partial
from typing import Final

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import (
    ClusterName,
    ClusterStatus,
    CopyCounts,
    GarbageState,
    LayoutState,
    NodeSpace,
    NodeState,
)
from mys3d.admin.handlers import handles
from mys3d.admin.monitoring.warnings import cluster_warnings
from mys3d.admin.topology.plans import removal_progress
from mys3d.admin.transfer.backup_status import backup_states
from mys3d.admin.transfer.imports import state_of
from mys3d.admin.transfer.targets import all_waiting
from mys3d.duties.membership.changes import holds_nothing
from mys3d.duties.membership.rebuilds import Outlook, Rebuild, rebuilds
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.health.coding_state import node_coding
from mys3d.health.disks import disk_states
from mys3d.health.hosts import drops_syncs
from mys3d.health.import_problems import import_warnings
from mys3d.health.moving import progress_of
from mys3d.health.problems import UPGRADE, problems_of, troubles_of
from mys3d.health.redundancy import has_doubtful_drives, mirrored_count, staying_disks
from mys3d.health.reports import Reports, collect_reports, machines_survived, tolerance_of
from mys3d.health.space import space_of
from mys3d.health.states import Tolerance, mount_name
from mys3d.health.takeover_problems import takeover_among, with_takeover
from mys3d.health.transfers import transfers_of
from mys3d.health.troubles import Trouble
from mys3d.health.window import window_state
from mys3d.messages import Message
from mys3d.model.members import Intent, Member, MemberState
from mys3d.model.problems import by_urgency
from mys3d.ports import DiskUsage, NodeStatus, Ports
from mys3d.registry import imports, levels, queries, usage
from mys3d.runtime.meters import Traffic

FORMAT: Final = 1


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
    takeover = takeover_among(reports.answers.values())
    of_import = with_takeover(of_import, takeover, job)
    problems = problems_of(reports, now, prospects, away_count) + cluster_warnings(ports) + of_import
    troubles, tolerance = troubles_of(reports, problems), tolerance_of(reports)
    if to_upgrade:
        problems.append(UPGRADE.problem(nodes=", ".join(sorted(to_upgrade))))
    is_held = takeover is not None and not takeover.is_complete  # that node serves nothing
    serves_nothing = is_held and ports.takeover().state is not None
    is_writable = reports.standstill is None and not serves_nothing
    return ClusterStatus(
        format=FORMAT,
        cluster=ClusterName(cluster.cluster_id.hex(), cluster.region),
        health="unavailable" if not is_writable else "degraded" if troubles or is_held else "healthy",
        writable=is_writable,
        sentence=Trouble.TAKING_OVER if serves_nothing else sentence_of(reports, tolerance),
        copies=CopyCounts(reports.copies_count, away_count + sum(reports.lacking.values())),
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
        window=window_state(reports, now),
        disk_removal=removal_progress(reports),
        takeover=takeover,
        transfers=transfers_of(reports, progress),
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
    votes = member.id in reports.voters and member.id not in reports.reset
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
        disk=NodeSpace(disk.size_bytes, disk.free_bytes, disk.blobs_count, disk.directories),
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


def sentence_of(reports: Reports, tolerance: Tolerance) -> Message:
    """What is true now; when the cluster is degraded, with the reason."""
    differing = reports.named(reports.differing)
    first = [Message("status.registry-differs", nodes=differing)] if differing else []
    if rolled_back := [node for node, answer in reports.answers.items() if answer.mirrors.rolled_back_at]:
        first.append(Message("status.rolled-back", nodes=reports.named(rolled_back)))
    if reports.standstill is not None:
        return Message("status.clauses", clauses=(*first, _standstill(reports)))
    answers = reports.answers
    offline = [node for node, answer in answers.items() if any(each.offline for each in answer.disk.directories)]
    failed = [(node, each) for node in offline for each in answers[node].disk.directories if each.offline]
    offline_count = len({(node, mount_name(each.mount_point, each.path)) for node, each in failed})
    moving = [answer.copies for answer in answers.values() if answer.copies.bytes_moving]
    is_rebalancing = reports.plan is not None and bool(reports.plan.moving)
    awaited = [] if reports.plan is None else [answers.get(node) for node in reports.plan.awaited]
    shards_wait = bool(awaited) and all(each is not None and each.coding.awaits_window for each in awaited)
    awaits_window = any(each.awaits_window for each in moving) or (is_rebalancing and shards_wait)
    unfound_count = len({each.digest for answer in answers.values() for each in answer.unfound})
    single_count = sum(each.blobs_count for each in reports.single_copies)
    machines = machines_survived(reports)
    clauses = {
        Message("status.can-lose-machines", count=machines): reports.shared_machines and machines,
        Message("status.needs-machines"): reports.shared_machines and not machines,
        Message("status.can-lose-zones", count=tolerance.zones): reports.has_zones and tolerance.zones,
        Message("status.needs-zones"): reports.has_zones and not tolerance.zones,
        Message("status.nodes-full", nodes=reports.named(reports.full)): reports.full,
        Message("status.directory-offline", nodes=reports.named(offline)): offline_count == 1,
        Message("status.disks-offline", count=offline_count, nodes=reports.named(offline)): offline_count > 1,
        Message("status.blobs-lost", count=unfound_count): unfound_count,
        Message("status.shards-unreadable"): reports.shards.unreadable_count,
        Message("status.single-copies", count=single_count): single_count,
        Message("hosts.power-cut-loses-writes"): any(drops_syncs(each.warnings) for each in answers.values()),
        Message("status.writes-alone"): len(reports.resources.partners) == 1,
        Message("status.moving-to-nodes"): reports.layout.target,
        Message("status.moving-between-disks"): any(not each.awaits_window for each in moving),
        Message("status.rebalancing"): is_rebalancing and not shards_wait,
        Message("status.move-awaits-window"): awaits_window,
    }
    return Message(
        "status.clauses",
        clauses=(*first, *_promises(reports, tolerance), *(clause for clause, holds in clauses.items() if holds)),
    )


def _promises(reports: Reports, tolerance: Tolerance) -> list[Message]:
    """With fewer than three machines, disks matter, and so do failures that stop requests but lose nothing."""
    machines = reports.expected.union(reports.answers) - reports.witnesses
    if len(machines) == 1 and machines <= reports.answers.keys():
        return [_disk_losses(reports, reports.answers[min(machines)], tolerance), *_durability(tolerance)]
    disks = [Message("status.can-lose-disks", count=tolerance.disks)] if tolerance.disks > tolerance.nodes else []
    if reports.copies_count >= limits.replicas_max:
        return [_node_losses(reports, tolerance), *(disks if reports.shards.nodes else ())]
    return [_node_losses(reports, tolerance), *disks, *_durability(tolerance)]


def _durability(tolerance: Tolerance) -> list[Message]:
    """The largest loss that the data outlasts, where that is more than requests do."""
    if tolerance.nodes_without_loss and tolerance.failures_without_loss > 1:
        return [Message("status.data-survives-node-and-disk")]
    if tolerance.nodes_without_loss > tolerance.nodes_for_reads:
        return [Message("status.data-survives-node")]
    count = tolerance.disks_without_loss
    if count > max(tolerance.disks, tolerance.nodes_without_loss):
        return [Message("status.data-survives-disks", count=count)]
    return []


def _disk_losses(reports: Reports, answer: NodeStatus, tolerance: Tolerance) -> Message:
    """Of a single machine."""
    if tolerance.disks:
        return Message("status.can-lose-disks", count=tolerance.disks)
    if tolerance.disks_without_loss:
        return Message("status.other-disks-full")
    if any(each.offline for each in answer.disk.directories) and reports.settings.survive:
        return Message("status.disk-lost-already")
    if reports.settings.survive and has_doubtful_drives(answer):
        return Message("status.drives-unknown")
    if reason := _of_shards(reports):
        return Message("status.shards-need-disks", cause=reason)
    if not reports.settings.survive or len(staying_disks(answer)) < 2:
        return Message("status.no-redundancy")
    if answer.copies.blobs_lacking or mirrored_count(answer) == 1:
        return Message("status.disk-copies-coming")
    if reports.lacking:
        return Message("status.blobs-missing", count=sum(reports.lacking.values()))
    return Message("status.disks-unchecked")


def _node_losses(reports: Reports, tolerance: Tolerance) -> Message:
    members = reports.expected.union(reports.answers)
    behind = (reports.expected & reports.answers.keys()) - reports.serving
    if tolerance.nodes:
        return Message("status.can-lose-nodes", count=tolerance.nodes)
    if tolerance.nodes_for_reads and reports.copies_count == 2:
        return Message("status.only-reads-survive")
    if reports.cuts:
        return Message("status.links-down")
    if reports.skewed:
        return Message("status.clocks-differ")
    if behind:
        return Message("status.nodes-behind", nodes=reports.named(behind))
    if reports.lacking:
        return Message("status.copies-coming", count=sum(reports.lacking.values()))
    if reports.down:
        return Message("status.nodes-down", down=len(reports.down), count=len(members))
    if reports.unchecked:
        return Message("status.copies-unchecked")
    if reason := _of_shards(reports):
        return Message("status.shards-need-nodes", cause=reason)
    return Message("status.needs-both-nodes") if len(members) == 2 else Message("status.needs-nodes")


def _of_shards(reports: Reports) -> Message | None:
    """Why shards survive fewer failures than usual. None: they do not."""
    if reports.shards.lacking or reports.shards.away:
        return Message("status.shards-missing")
    if reports.shards.unchecked:
        return Trouble.SHARDS_CHECKING
    return None if reports.keeps_promise else Message("status.shards-together")


def _standstill(reports: Reports) -> Message:
    resources = reports.resources
    match reports.standstill:
        case Trouble.NO_MAJORITY:
            return Message(
                "status.no-majority", up=len(reports.voters_up), count=resources.voters_count, needed=resources.majority
            )
        case Trouble.NO_LEADER:
            return Message("status.no-leader")
        case Trouble.LEFT_BEHIND:
            return Message("status.left-behind")
        case Trouble.WRONG_CLOCK:
            return Message("status.wrong-clock")
        case Trouble.NO_TIME:
            return Message("status.no-time")
        case Trouble.STALLED:
            return Message("status.leader-stalled")
        case _ if reports.witnesses and reports.copies_count == 2 and reports.down and not reports.full:
            return Message("status.writes-need-both")
        case _ if reports.copies_count == 1 and reports.disk_copies_count > 1:
            return Message("status.disks-full")
        case _ if not resources.writable:
            return Message("status.no-writable-node")
        case _:
            return Message("status.no-write-quorum", up=len(resources.writable), needed=resources.writers_needed)
