"""What a node says of its disks when it starts.

Invariant: it says what new writes get, from what this node knows alone; it asks no other node. An operator with less
protection than several directories suggest reads that here, with the command that helps.
"""

from collections import Counter
from collections.abc import Sequence
from itertools import accumulate
from pathlib import PurePath

from mys3d import limits
from mys3d.admin.topology.growth import joining_notes
from mys3d.config.cluster_settings import ClusterSettings, ErasureCoding, WriteQuorum
from mys3d.duties.duty import is_witness
from mys3d.duties.erasure.planner import places_for_shards
from mys3d.duties.free_space import headrooms_on, with_pools_once
from mys3d.duties.membership.layouts import nodes_of
from mys3d.health import hosts
from mys3d.health.drives import drive_problems
from mys3d.health.redundancy import disk_name
from mys3d.health.space import capacities_of, fitting_on, rooms_of, staying_of, usable_for_shards
from mys3d.health.states import mount_name
from mys3d.messages import Message
from mys3d.model.members import Member
from mys3d.model.shards import CodingPlan, Goal, ShardTable, Slots
from mys3d.placement.copies import copies_per_node, default_survive
from mys3d.placement.shards import best_shape, goal_of
from mys3d.ports import DiskUsage, Mirrors, Ports
from mys3d.registry import queries, single_machine


def greeting(ports: Ports) -> tuple[str, ...]:
    usage, mirrors = ports.blobs.usage(), ports.mirrors()
    of_drives, of_host = drive_problems("this node", usage, mirrors), hosts.among(ports.warnings.all())
    doubts = [f"WARNING: {each.paragraph}" for each in (*of_drives, *of_host)]
    tiers = () if is_witness(ports) else lines_of_tiers(usage)
    blobs = _of_blobs(ports, are_separate=not of_drives and not hosts.shares_drive(of_host))
    return tuple(map(str, (*blobs, *tiers, *lines_of_mirrors(mirrors, usage), *doubts)))


def _of_blobs(ports: Ports, *, are_separate: bool) -> tuple[Message, ...]:
    view = ports.registry.view()
    layout = queries.layout(view)
    assert layout is not None, "a node that is ready knows its layout"
    if is_witness(ports):
        return lines_of_a_witness(queries.members(view), queries.settings(view))
    is_alone = nodes_of(layout.base) | nodes_of(layout.target) == {ports.node}
    usage, survive = with_pools_once(ports.blobs.usage()), queries.settings(view).survive
    if is_alone:
        settings = queries.settings(view)
        is_coding = settings.erasure_coding is ErasureCoding.ON
        plan = queries.coding_plan(view)
        free_bytes = _free_for_shards(queries.member(view, ports.node), usage, settings, plan) if is_coding else None
        coded = plan.base if plan is not None and queries.coded_totals(view).blobs_count else ()
        return lines_of_one_machine(
            usage,
            survive,
            is_copying=ports.copies.blobs_lacking > 0,
            free_for_shards=free_bytes,
            coded=coded,
            are_separate=are_separate,
        )
    member = queries.member(view, ports.node)
    is_new = member is not None and member.is_staying() and ports.node not in nodes_of(layout.base)
    return *lines_of_a_member(usage), *(joining_notes(view, ports.node) if is_new else ())


def _free_for_shards(
    member: Member | None, usage: DiskUsage, settings: ClusterSettings, plan: CodingPlan | None
) -> int | None:
    """As status will show it, also before the first plan is made. None: new objects keep their copies."""
    if member is None or _degraded(usage):
        return None
    if plan is not None:
        return usable_for_shards(plan, {member.id: usage}, {})
    places, survive = places_for_shards([member], {member.id: usage}, settings), settings.survive
    is_worthwhile = bool(places) and goal_of([member], places, survive) is Goal.SHARDS
    shape = best_shape([member], places, survive) if is_worthwhile else None
    if shape is None:
        return None
    return shape.usable_bytes * sum(rooms_of(usage).values()) // max(1, sum(capacities_of(usage).values()))


def lines_of_a_witness(members: Sequence[Member], settings: ClusterSettings) -> tuple[Message, ...]:
    role = Message("greeting.witness")
    machines = [each for each in members if each.is_staying() and not each.is_witness]
    if len(machines) != 2:
        return role, Message("greeting.witness-unneeded", count=len(machines))
    names = tuple(sorted(each.name for each in machines))
    if not single_machine.obstacle(members, [each.id for each in machines], settings):
        return role, Message("greeting.writes-continue", names=names)
    if settings.write_quorum is WriteQuorum.ALL:
        return role, Message("greeting.write-quorum-all", names=names)
    return role, Message("greeting.writes-need-both", names=names)


def lines_of_a_member(usage: DiskUsage) -> tuple[Message, ...]:
    rooms = rooms_of(usage)
    if len(usage.directories) < 2:
        return _degraded(usage)
    first = Message("greeting.member", disks=_disks(usage), free=sum(rooms.values()))
    return first, *_degraded(usage)


def lines_of_one_machine(
    usage: DiskUsage,
    survive: int,
    *,
    is_copying: bool = False,
    free_for_shards: int | None = None,
    coded: ShardTable = (),
    are_separate: bool = True,
) -> tuple[Message, ...]:
    """`coded`: where the shards of the coded blobs are. Empty: there are none.

    `are_separate`: the disks are known to be separate drives. Otherwise no loss is said to be survived.
    """
    rooms, wanted = rooms_of(usage), copies_per_node(1, survive)
    copies = min(wanted, len(rooms))
    if not rooms:
        return _degraded(usage)
    kept = Message("greeting.one-copy")
    spare_count = _spare_disks_count(coded, usage) if coded else copies - 1
    if copies > 1 and are_separate and spare_count >= copies - 1:
        kept = Message("greeting.copies-survive", losses=copies - 1)
    elif copies > 1:
        kept = Message("greeting.copies")
    free_bytes = fitting_on(usage, rooms, copies) if free_for_shards is None else free_for_shards
    lines = [Message("greeting.machine", disks=_disks(usage), kept=kept, free=free_bytes), *_degraded(usage)]
    if coded and spare_count < max(1, copies - 1) and (are_separate or spare_count <= 0):
        lines.append(_of_coded(min(spare_count, copies - 1)))
    if is_copying:
        lines.append(Message("greeting.copying"))
    if copies < wanted and not _degraded(usage):
        lines.append(Message("greeting.too-few-disks", survive=survive, wanted=wanted))
    elif not survive and len(rooms) > 1:
        lines.append(Message("greeting.unprotected", survive=default_survive(len(rooms))))
    elif not survive and _serving_count(usage) > 1:
        lines.append(Message("greeting.one-disk"))
    return tuple(lines)


def _spare_disks_count(table: ShardTable, usage: DiskUsage) -> int:
    """How many of the disks in service may fail while every partition keeps eight shards. -1: some have fewer now."""
    disks = {each.id: disk_name(each) for each in usage.directories if not each.offline}

    def spare_count(row: Slots) -> int:
        counts = sorted(Counter(disks[place.directory] for _, place in row if place.directory in disks).values())
        return sum(left >= limits.data_shards_count for left in accumulate(counts)) - 1

    return min(map(spare_count, table))


def _of_coded(spare_count: int) -> Message:
    if spare_count < 0:
        return Message("greeting.shards-unreadable")
    if not spare_count:
        return Message("greeting.shards-without-spare")
    return Message("greeting.shards-survive", count=spare_count)


def lines_of_tiers(usage: DiskUsage) -> tuple[Message, ...]:
    if not (ssds := headrooms_on(usage)):
        return ()
    return (Message("greeting.tiers", count=len(ssds)) if usage.is_tiered else Message("greeting.no-tiers"),)


def lines_of_mirrors(mirrors: Mirrors, usage: DiskUsage) -> tuple[Message, ...]:
    """Of those that are lost, unless their disk has a line as a directory for blobs."""
    told = [PurePath(each.path) for each in usage.directories if each.offline]
    places = {str(place) for path in told for place in (path.parent, path / "mirror")}
    return tuple(_out(each.path, each.trouble) for each in mirrors.each if each.trouble and each.path not in places)


def _serving_count(usage: DiskUsage) -> int:
    return sum(not each.offline and not each.is_leaving for each in usage.directories)


def _disks(usage: DiskUsage) -> Message:
    count, disks_count = _serving_count(usage), len(rooms_of(usage))
    names = tuple(sorted({mount_name(each.mount_point, each.path) for each in staying_of(usage)}))
    if count > disks_count:
        return Message("greeting.directories", count=count, disks=disks_count, names=names)
    return Message("greeting.disks", count=count, names=names)


def _degraded(usage: DiskUsage) -> tuple[Message, ...]:
    return tuple(_out(each.path, each.offline) for each in usage.directories if each.offline)


def _out(path: str, why: str) -> Message:
    return Message("greeting.degraded", path=path, why=why)
