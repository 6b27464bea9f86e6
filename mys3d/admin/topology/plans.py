"""What a change of disks, machines or `survive` costs and protects, and how far it is.

Invariant: a plan compares two setups by the one model of failures
(health/tolerance.py), and names every figure that becomes lower. Work is done only when the nodes report so.
"""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace

import msgspec

from mys3d import limits
from mys3d.admin.calls import StoragePlan, StorageProgress
from mys3d.admin.topology.estimates import NO_CODING, Coding, seconds_for
from mys3d.admin.topology.estimates import Stored as Stored
from mys3d.config.cluster_settings import ClusterSettings, SingleMachineWrites, WriteQuorum
from mys3d.duties.free_space import headrooms_on
from mys3d.duties.membership.layouts import nodes_of
from mys3d.errors import Rejected, message_of
from mys3d.health.coding_progress import coding_blockers, coding_work, shard_bytes_left
from mys3d.health.drives import may_share_drives
from mys3d.health.hosts import caveats_of
from mys3d.health.redundancy import staying_disks
from mys3d.health.reports import Reports
from mys3d.health.space import capacities_of, excess_on_disks, fitting_bytes, fitting_in_tiers, rooms_of
from mys3d.health.states import Tolerance, mount_name
from mys3d.health.tolerance import planned_tolerance
from mys3d.health.troubles import Trouble
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.names import NodeId
from mys3d.model.shards import FailureDomains, Goal, ShardTable
from mys3d.placement.copies import copies_per_node, replicas_count
from mys3d.placement.tiers import Headrooms
from mys3d.ports import DirectoryUsage, DiskUsage, Mirror, NodeStatus
from mys3d.registry import members


@dataclass(frozen=True, slots=True)
class Coded:
    """The shards of a setup."""

    table: ShardTable
    goal: Goal  # never COPIES
    domains: FailureDomains
    has_blobs: bool = True  # some are coded already
    has_failed_disk: bool = False  # the table counts on a disk that is out of service, so new blobs keep their copies
    remaining: Tolerance | None = None  # what is survived as long as too few disks work for a rebuild; None: they do

    @property
    def code(self) -> str:
        return f"{limits.data_shards_count}+{len(self.table[0]) - limits.data_shards_count}"


@dataclass(frozen=True, slots=True)
class Setup:
    """The machines that store objects, as they are or would be."""

    machines: Mapping[NodeId, Mapping[str, int]]  # of each disk in service, the bytes of blobs that it holds when full
    settings: ClusterSettings
    has_witness: bool = False
    hosts: Mapping[NodeId, str] = field(default_factory=dict)  # nodes at one host may share disks
    coded: Coded | None = None  # None: all blobs have copies, or are converted back to them
    headrooms: Mapping[NodeId, Headrooms] = field(default_factory=dict)  # the SSDs beside hard disks, tiered or not
    caveats: tuple[Message, ...] = ()  # the warnings about hosts that limit what a plan promises

    @property
    def replicas_count(self) -> int:
        return replicas_count(len(self.machines))

    @property
    def copies_count(self) -> int:
        """On how many of its disks each machine should keep a blob."""
        return copies_per_node(self.replicas_count, self.settings.survive)

    @property
    def code(self) -> str:
        """That of new large blobs. Empty: they keep their copies."""
        return self.coded.code if self.coded is not None and self.coded.goal is Goal.SHARDS else ""

    @property
    def kept_code(self) -> str:
        """That of the blobs that stay coded while new ones keep their copies. Empty: there are none."""
        return self.coded.code if self.coded is not None and self.table and not self.code else ""

    @property
    def remaining(self) -> Tolerance | None:
        return None if self.coded is None else self.coded.remaining

    @property
    def has_failed_disk(self) -> bool:
        return self.coded is not None and self.coded.has_failed_disk

    @property
    def table(self) -> ShardTable:
        """Empty: no blob is coded, and none will be."""
        return self.coded.table if self.coded is not None and (self.code or self.coded.has_blobs) else ()

    @property
    def usable_bytes(self) -> int:
        """Of large objects."""
        return self.usable_as_shards if self.code and not self.has_failed_disk else self.usable_as_copies

    @property
    def usable_as_copies(self) -> int:
        tiers = self.headrooms if self.settings.is_tiered else {}
        machines = self.machines.items()
        fitting = [fitting_in_tiers(disks, tiers.get(node, {}), self.copies_count) for node, disks in machines]
        return fitting_bytes(fitting, self.replicas_count)

    @property
    def usable_as_shards(self) -> int:
        """A disk that is not known now has the size that the planner counted on."""
        counts, sizes = Counter[tuple[NodeId, str]](), Counter[tuple[NodeId, str]]()
        for place, count in Counter(slot.place for slots in self.table for slot in slots).items():
            counts[place.node, place.disk] += count
            sizes[place.node, place.disk] += place.size_bytes
        slots_count = limits.data_shards_count * limits.partitions_count
        return min(
            self.machines.get(node, {}).get(disk, sizes[node, disk]) * slots_count // count
            for (node, disk), count in counts.items()
        )

    def excess_bytes(self, stored: Stored) -> int:
        """How many bytes of these objects do not fit, once each has its final form. 0: all do."""
        coded_bytes = stored.large_bytes if self.code else stored.coded_bytes if self.table else 0
        share = (stored.bytes_count - coded_bytes) / max(1, self.usable_as_copies)
        share += coded_bytes / max(1, self.usable_as_shards) if coded_bytes else 0
        allowed = limits.planned_room_percent / 100
        return math.ceil(stored.bytes_count * (1 - allowed / share)) if share > allowed else 0

    @property
    def tolerance(self) -> Tolerance:
        names = [self._disk_names(node) for node, disks in self.machines.items() if disks]
        counts = [len(each) for each in names]
        if not counts:
            return Tolerance()
        return planned_tolerance(
            counts,
            self.settings.survive,
            has_witness=self.has_witness and len(counts) == 2,  # beside one or three it does not vote
            writes_alone=self.settings.single_machine_writes is SingleMachineWrites.ON,
            needs_all=self.settings.write_quorum is WriteQuorum.ALL,
            names=names,
            table=self.table,
            nodes=[node for node, disks in self.machines.items() if disks] if self.table else (),
            machine_of=None if self.coded is None else self.coded.domains.domain_of,
        )

    def _disk_names(self, node: NodeId) -> frozenset[str]:
        """The unknown disk of a machine that does not answer counts as its own."""
        return frozenset(f"{self.hosts.get(node, node)}/{disk or node}" for disk in self.machines[node])

    def copies_on(self, node: NodeId) -> int:
        return min(self.copies_count, len(self.machines.get(node, ())))

    def lacking_bytes(self, node: NodeId, stored_bytes: int) -> int:
        """By how many bytes of objects the disks of a machine are too small for these. 0: they fit."""
        return excess_on_disks(self.machines[node].values(), self.copies_count, stored_bytes)

    def with_disks(self, node: NodeId, usage: DiskUsage) -> "Setup":
        machines = {**self.machines, node: capacities_of(usage)}
        return replace(self, machines=machines, headrooms={**self.headrooms, node: headrooms_on(usage)})

    def with_survive(self, survive: int) -> "Setup":
        return replace(self, settings=msgspec.structs.replace(self.settings, survive=survive))


def setup_of(reports: Reports) -> Setup:
    """A machine that does not answer counts as one disk of the capacity that it has announced."""
    homes = nodes_of(reports.layout.target or reports.layout.base)
    answers = reports.answers
    machines = {
        member.id: capacities_of(answers[member.id].disk) if member.id in answers else {"": member.capacity_bytes}
        for member in reports.members
        if member.id in homes
    }
    has_witness = any(each.is_witness and each.is_staying() for each in reports.members)
    headrooms = {node: headrooms_on(answer.disk) for node, answer in answers.items()}
    caveats = caveats_of(each for answer in answers.values() for each in answer.warnings)
    return Setup(machines, reports.settings, has_witness, reports.hosts, _coded(reports), headrooms, caveats)


def _coded(reports: Reports) -> Coded | None:
    plan = reports.plan
    if plan is None or plan.goal is Goal.COPIES:
        return None
    domains = FailureDomains([member for member in reports.members if member.id in plan.nodes])
    has_failed_disk = not reports.shards.stranded.isdisjoint(reports.answers)
    return Coded(plan.target, plan.goal, domains, bool(reports.coded.blobs_count), has_failed_disk)


def stored_of(partition: tuple[float, float], partitions_count: int = limits.partitions_count) -> Stored:
    """`partition`: from `queries.average_partition`."""
    return Stored(partition[0] * partitions_count, round(partition[1] * partitions_count))


def plan_of(
    action: Message,
    before: Setup,
    after: Setup,
    stored: Stored,
    copied_bytes: int,
    notes: Iterable[Message],
    coding: Coding = NO_CODING,
) -> StoragePlan:
    """`copied_bytes`: without those of `coding`."""
    least, most = seconds_for(copied_bytes, stored, coding)
    if any(map(may_share_drives, after.machines.values())):
        notes = (*notes, Message("plans.assumes-drives"))
    return StoragePlan(
        action=action,
        usable_before_bytes=before.usable_bytes,
        usable_after_bytes=after.usable_bytes,
        stored_bytes=stored.bytes_count,
        copied_bytes=copied_bytes + coding.written_bytes,
        seconds_least=least,
        seconds_most=most,
        tolerance=after.remaining or after.tolerance,
        survives=describe_tolerance(after.remaining or after.tolerance),
        lowers=lowered(before.tolerance, after.tolerance),
        notes=(*notes, *after.caveats),
    )


@contextmanager
def refusals_about(field: str) -> Iterator[None]:
    """Attribute the refusals of a plan to this field of the request, unless they have a field of their own."""
    try:
        yield
    except Rejected as error:
        refusal = message_of(error)
        raise Rejected(error.reason, refusal.about(refusal.field or field)) from error


def describe_tolerance(tolerance: Tolerance) -> Message:
    """What may be lost without loss of data, and whether requests continue."""
    if not tolerance.disks_without_loss:
        nodes = tolerance.nodes_without_loss
        return Message("plans.survives-nodes-only", nodes=nodes) if nodes else Message("plans.survives-nothing")
    loss, disks, nodes = _survived_loss(tolerance), tolerance.disks, tolerance.nodes
    # No figure says whether requests continue without a machine and disks at once.
    names_both = 0 < tolerance.nodes_without_loss < tolerance.failures_without_loss
    if (disks, nodes) == (tolerance.disks_without_loss, tolerance.nodes_without_loss) and not names_both:
        return Message("plans.requests-continue", loss=loss)
    reads_continue = tolerance.nodes_for_reads > nodes
    if not disks and not nodes:
        return Message("plans.writes-stop" if reads_continue else "plans.requests-stop", loss=loss)
    if disks and nodes:
        survived = Message("plans.continues-without-either", loss=loss, disks=disks, nodes=nodes)
    elif disks:
        survived = Message("plans.continues-without-disks", loss=loss, disks=disks)
    else:
        survived = Message("plans.continues-without-nodes", loss=loss, nodes=nodes)
    return Message("plans.reads-continue", survived=survived) if reads_continue else survived


def _survived_loss(tolerance: Tolerance) -> Message:
    disks, nodes = tolerance.disks_without_loss, tolerance.nodes_without_loss
    if not nodes:
        return Message("plans.loss-of-disks", disks=disks)
    if tolerance.failures_without_loss > nodes:
        return Message("plans.loss-of-node-and-disks", disks=disks, further=tolerance.failures_without_loss - 1)
    return Message("plans.loss-of-disks-or-nodes", disks=disks, nodes=nodes)


def lowered(before: Tolerance, after: Tolerance) -> tuple[Message, ...]:
    """The figures that become lower."""
    figures = (
        ("plans.fewer-disks-without-loss", before.disks_without_loss, after.disks_without_loss),
        ("plans.fewer-nodes-without-loss", before.nodes_without_loss, after.nodes_without_loss),
        ("plans.fewer-disks", before.disks, after.disks),
        ("plans.fewer-nodes-for-reads", before.nodes_for_reads, after.nodes_for_reads),
        ("plans.fewer-nodes-for-writes", before.nodes, after.nodes),
    )
    lower = tuple(Message(figure, old=old, new=new) for figure, old, new in figures if new < old)
    if not lower and after.failures_without_loss < before.failures_without_loss:
        return (Message("plans.no-node-and-disk"),)
    return lower


def progress_of(reports: Reports, nodes: Iterable[NodeId]) -> StorageProgress:
    """Of these nodes, and of the shards of all: a change on one node moves them between nodes."""
    left_bytes, waits_for, blockers = 0, list[Message](), list[Message]()
    for node in nodes:
        name, answer = reports.names[node], reports.answers.get(node)
        if answer is None:
            blockers.append(Message("plans.node-down", node=name))
            continue
        if any(member.id == node and member.is_witness for member in reports.members):
            continue  # it keeps neither copies nor a second mirror
        left_bytes += answer.copies.bytes_lacking + answer.copies.bytes_moving
        waits_for += _work(reports, name, answer)
        blockers += _blockers(reports, name, answer)
    return StorageProgress(
        left_bytes + shard_bytes_left(reports),
        tuple(dict.fromkeys((*waits_for, *coding_work(reports)))),
        tuple(dict.fromkeys((*blockers, *coding_blockers(reports)))),
    )


def removal_progress(reports: Reports) -> StorageProgress | None:
    """What the removal of disks waits for, on any node. None: no disk is being removed."""
    nodes = [node for node, answer in reports.answers.items() if any(d.is_leaving for d in answer.disk.directories)]
    return progress_of(reports, sorted(nodes)) if nodes else None


def _work(reports: Reports, name: str, answer: NodeStatus) -> Iterator[Message]:
    copies = answer.copies
    left_bytes = copies.bytes_lacking + copies.bytes_moving
    if copies.is_checking or copies.wanted_count != reports.disk_copies_count:
        yield Message("plans.comparing", node=name)
    elif copies.awaits_window and not copies.bytes_lacking:
        yield Message("tiering.awaits-window", node=name)
    elif not copies.is_stuck and (copies.bytes_lacking or not _lacks_majority(reports, answer)):
        if left_bytes:
            yield from _emptied_disks(name, answer)
            yield Message("plans.copying", node=name, bytes=left_bytes)
        elif _emptied(answer) and not _lacks_disks(reports, answer):
            yield from _emptying(reports, name, answer)
    if _lacks_mirrors(reports, answer) and not _failing_mirrors(answer):
        yield Message("plans.mirroring", node=name)
    elif answer.mirrors.awaits_audit:
        yield Message("tiering.moving-mirrors", node=name)
    elif answer.mirrors.is_moving:
        yield Message("tiering.awaits-window" if answer.mirrors.awaits_window else "tiering.moving-mirrors", node=name)
    unfound_count = len(answer.unfound) - answer.coded_unfound_count
    if answer.blobs_missing > unfound_count and not reports.down and answer.disk.is_writable:
        yield Message("plans.fetching", node=name, count=answer.blobs_missing)
    elif answer.reconciling and not reports.standstill:
        yield Message("plans.checking", node=name)


def _emptying(reports: Reports, name: str, answer: NodeStatus) -> Iterator[Message]:
    """What keeps a disk that has no copies left to move. Nothing, if that does not end by itself."""
    coding, emptied = answer.coding, _emptied(answer)
    with_shards = {each.id for each in emptied if each.shards_count}
    if reports.plan is not None and not reports.plan.directories.isdisjoint(each.id for each in emptied):
        if not any(coding_blockers(reports)):
            yield from _emptied_disks(name, answer)
    elif not with_shards:
        if not answer.copies.cause.is_a("plans.keeps-copies", "plans.keeps-mirror", "plans.keeps-audit"):
            yield from _emptied_disks(name, answer)
        elif not _failing_mirrors(answer) and not (reports.down and _awaits_other_nodes(answer)):
            yield Message("status.on-node", node=name, cause=answer.copies.cause)
    elif any(each.id == answer.node and each.level < members.EARLY_EMPTYING for each in reports.members):
        yield Message("plans.awaits-collection", node=name)
    elif coding.unconfirmed_count:
        if not reports.down and not any(coding_blockers(reports)):
            yield Message("plans.awaits-confirmation", node=name, count=coding.unconfirmed_count)
    elif not coding.emptying_obstacle:
        yield Message("plans.verifying", node=name)


def _emptied_disks(name: str, answer: NodeStatus) -> Iterator[Message]:
    for each in _emptied(answer):
        path = mount_name(each.mount_point, each.path) if _is_alone_on_mount(each, answer) else each.path
        yield Message("plans.emptying-disk", node=name, path=path)


def _is_alone_on_mount(directory: DirectoryUsage, answer: NodeStatus) -> bool:
    """True unless the mount point of a directory is that of the system, or of another directory of the node."""
    others = (each.mount_point for each in answer.disk.directories if each is not directory and each.mount_point)
    return directory.mount_point not in ("/", *others)


def _removal_blockers(reports: Reports, name: str, answer: NodeStatus) -> Iterator[Message]:
    if _lacks_majority(reports, answer):
        yield Message("plans.needs-majority", node=name)
    elif answer.coding.emptying_obstacle:
        yield Message("status.on-node", node=name, cause=recognize(answer.coding.emptying_obstacle))
    if _awaits_other_nodes(answer):
        yield from (Message("plans.node-down", node=reports.named([node])) for node in sorted(reports.down))


def _blockers(reports: Reports, name: str, answer: NodeStatus) -> Iterator[Message]:
    yield from _removal_blockers(reports, name, answer)
    if answer.copies.is_stuck:
        yield Message("status.on-node", node=name, cause=answer.copies.cause)
    if _lacks_disks(reports, answer):
        count = len(rooms_of(answer.disk))
        yield Message("plans.lacks-disks", node=name, needed=reports.disk_copies_count, count=count)
    if _lacks_mirrors(reports, answer):
        for mirror in _failing_mirrors(answer):
            yield Message("plans.mirror-fails", node=name, path=mirror.path, cause=mirror.trouble)
    if answer.unfound:
        yield Message("plans.blobs-lost", node=name)
    elif answer.blobs_missing and (reports.down or not answer.disk.is_writable):
        yield Message("plans.cannot-fetch", node=name, count=answer.blobs_missing)


def _emptied(answer: NodeStatus) -> list[DirectoryUsage]:
    """The directories that work and are being removed."""
    return [each for each in answer.disk.directories if each.is_leaving and not each.offline]


def _awaits_other_nodes(answer: NodeStatus) -> bool:
    return bool(answer.coding.unconfirmed_count) or answer.copies.cause.is_a("plans.keeps-copies")


def _lacks_majority(reports: Reports, answer: NodeStatus) -> bool:
    """True when that stops a removal: nothing is moved or dropped without a barrier."""
    holds_data = any(each.blobs_count or each.shards_count for each in _emptied(answer))
    return holds_data and reports.standstill == Trouble.NO_MAJORITY


def _lacks_disks(reports: Reports, answer: NodeStatus) -> bool:
    return len(rooms_of(answer.disk)) < reports.disk_copies_count


def _lacks_mirrors(reports: Reports, answer: NodeStatus) -> bool:
    """Also while one is being filled. Older software has one, and one on a disk that is leaving does not count."""
    each, staying = answer.mirrors.each, staying_disks(answer)
    leaving = {directory.disk for directory in _emptied(answer)} - staying
    current = [mirror for mirror in each if mirror.is_current]
    current_count = sum(leaving.isdisjoint(mirror.disks) for mirror in current) if current else 1
    is_filling = any(not mirror.is_current and not mirror.trouble for mirror in each)
    return is_filling or current_count < min(reports.mirrors_count, len(staying))


def _failing_mirrors(answer: NodeStatus) -> list[Mirror]:
    """Those on disks in service: the others are made again elsewhere."""
    return [each for each in answer.mirrors.each if each.trouble and not staying_disks(answer).isdisjoint(each.disks)]
