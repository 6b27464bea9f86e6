"""What a node says of its disks when it starts.        Floor: admin. Called by: node.

Law: it says what new writes get, from what this node knows alone; it asks no other node. Whoever has less protection
than several directories suggest reads that here, with the command that helps.
"""

from collections import Counter
from collections.abc import Sequence
from itertools import accumulate
from pathlib import PurePath

from mys3d import limits
from mys3d.admin.growth import joining_notes
from mys3d.cluster_settings import ClusterSettings, ErasureCoding, WriteQuorum
from mys3d.duties.duty import is_witness
from mys3d.duties.layouts import nodes_of
from mys3d.duties.shard_planning import places_of_node
from mys3d.health.drives import drive_problems
from mys3d.health.redundancy import disk_name
from mys3d.health.space import capacities_of, fitting_bytes, rooms_of
from mys3d.messages.units import counted, size
from mys3d.model.members import Member
from mys3d.model.shards import Goal, ShardTable, Slots
from mys3d.placement import copies_per_node, default_survive
from mys3d.ports import DiskUsage, Mirrors, Ports
from mys3d.registry import queries, single_machine
from mys3d.shard_placement import Shape, best_shape, goal_of


def greeting(ports: Ports) -> tuple[str, ...]:
    usage, mirrors = ports.blobs.usage(), ports.mirrors()
    doubts = [f"WARNING: {each.text} {each.risk} {each.remedy}" for each in drive_problems("this node", usage, mirrors)]
    return *_of_blobs(ports, are_separate=not doubts), *lines_of_mirrors(mirrors, usage), *doubts


def _of_blobs(ports: Ports, *, are_separate: bool) -> tuple[str, ...]:
    view = ports.registry.view()
    layout = queries.layout(view)
    assert layout is not None, "a node that is ready knows its layout"
    if is_witness(ports):
        return lines_of_a_witness(queries.members(view), queries.settings(view))
    is_alone = nodes_of(layout.base) | nodes_of(layout.target) == {ports.node}
    usage, survive = ports.blobs.usage(), queries.settings(view).survive
    if is_alone:
        is_coding = queries.settings(view).erasure_coding is ErasureCoding.ON
        shape = _shape(queries.member(view, ports.node), usage, survive) if is_coding else None
        plan = queries.coding_plan(view)
        coded = plan.base if plan is not None and queries.coded_totals(view).blobs_count else ()
        return lines_of_one_machine(
            usage,
            survive,
            is_copying=ports.copies.blobs_lacking > 0,
            shape=shape,
            coded=coded,
            are_separate=are_separate,
        )
    member = queries.member(view, ports.node)
    is_new = member is not None and member.is_staying() and ports.node not in nodes_of(layout.base)
    return *lines_of_a_member(usage), *(joining_notes(view, ports.node) if is_new else ())


def _shape(member: Member | None, usage: DiskUsage, survive: int) -> Shape | None:
    """The code that this machine uses, or is about to. None: new objects keep their copies."""
    if member is None or _degraded(usage):
        return None
    places = places_of_node(member.id, usage)
    is_worthwhile = bool(places) and goal_of([member], places, survive) is Goal.SHARDS
    return best_shape([member], places, survive) if is_worthwhile else None


def lines_of_a_witness(members: Sequence[Member], settings: ClusterSettings) -> tuple[str, ...]:
    role = "this node is a witness: it stores no objects, and holds all metadata and the keys"
    machines = [each for each in members if each.is_staying() and not each.is_witness]
    if len(machines) != 2:
        return role, f"it has no vote beside {counted(len(machines), 'storage machine')}: only two need a witness"
    names = " or ".join(sorted(each.name for each in machines))
    survived = f"when `mys3d status` is healthy, reads continue while {names} is down"
    if not single_machine.obstacle(members, [each.id for each in machines], settings):
        return role, f"{survived}, and so do writes, which are then on one machine until the other has fetched them"
    if settings.write_quorum is WriteQuorum.ALL:
        return role, f"{survived}; writes need both, because write_quorum is all"
    return role, f"{survived}; writes need both, unless you accept its risk: `mys3d settings single_machine_writes=on`"


def lines_of_a_member(usage: DiskUsage) -> tuple[str, ...]:
    rooms = rooms_of(usage)
    if len(usage.directories) < 2:
        return _degraded(usage)
    first = f"{_disks(usage)} with {size(sum(rooms.values()))} free; `mys3d status` shows what the cluster survives"
    return first, *_degraded(usage)


def lines_of_one_machine(
    usage: DiskUsage,
    survive: int,
    *,
    is_copying: bool = False,
    shape: Shape | None = None,
    coded: ShardTable = (),
    are_separate: bool = True,
) -> tuple[str, ...]:
    """`coded`: where the shards of the coded blobs are. Empty: there are none.

    `are_separate`: the disks are known to be separate drives. Otherwise no loss is said to be survived.
    """
    rooms, wanted = rooms_of(usage), copies_per_node(1, survive)
    copies = min(wanted, len(rooms))
    if not rooms:
        return _degraded(usage)
    kept = "one copy of each object"
    spare_count = _spare_disks_count(coded, usage) if coded else copies - 1
    if copies > 1:
        kept = f"objects and metadata are written to {copies} of them"
        kept += f", to survive the loss of any {copies - 1}" * (are_separate and spare_count >= copies - 1)
    usable, free = (size(fitting_bytes(each.values(), copies)) for each in (capacities_of(usage), rooms))
    space = f"{usable} usable" if usable == free else f"{usable} usable, {free} of it free"
    lines = [f"{_disks(usage)}: {kept}; {space}", *_degraded(usage)]
    if shape is not None:
        code = f"{limits.data_shards_count}+{shape.shards_count - limits.data_shards_count}"
        lines.append(
            f"objects above 512 KiB are erasure-coded as {code} instead; {size(shape.usable_bytes)} of those fit"
        )
    if coded and (shape is None or spare_count < copies - 1) and (are_separate or spare_count <= 0):
        lines.append(_of_coded(coded, min(spare_count, copies - 1)))
    if is_copying:
        lines.append("older objects still lack copies: `mys3d survive` shows the progress")
    if copies < wanted and not _degraded(usage):
        lines.append(f"survive {survive} needs {wanted} disks, or more machines. To add a disk: `mys3d disk add PATH`")
    elif not survive and len(rooms) > 1:
        lines.append(
            "UNPROTECTED: losing a disk loses the objects on it, and losing the one with the metadata loses all. "
            f"To protect them: `mys3d survive {default_survive(len(rooms))}`"
        )
    elif not survive and _serving_count(usage) > 1:
        lines.append("directories on one disk do not protect each other. To add a disk: `mys3d disk add PATH`")
    return tuple(lines)


def _spare_disks_count(table: ShardTable, usage: DiskUsage) -> int:
    """How many of the disks in service may fail while every partition keeps eight shards. -1: some have fewer now."""
    disks = {each.id: disk_name(each) for each in usage.directories if not each.offline}

    def spare_count(row: Slots) -> int:
        counts = sorted(Counter(disks[place.directory] for _, place in row if place.directory in disks).values())
        return sum(left >= limits.data_shards_count for left in accumulate(counts)) - 1

    return min(map(spare_count, table))


def _of_coded(table: ShardTable, spare_count: int) -> str:
    code = f"{limits.data_shards_count}+{min(map(len, table)) - limits.data_shards_count}"
    found = f"objects that are erasure-coded as {code}"
    if spare_count < 0:
        return f"{found} have too few shards on these disks, and some cannot be read: see `mys3d status`"
    if not spare_count:
        return f"{found} cannot lose another disk"
    return f"{found} survive the loss of any {counted(spare_count, 'disk')}"


def lines_of_mirrors(mirrors: Mirrors, usage: DiskUsage) -> tuple[str, ...]:
    """Of those that are lost, unless their disk has a line as a directory for blobs."""
    told = [PurePath(each.path) for each in usage.directories if each.offline]
    places = {str(place) for path in told for place in (path.parent, path / "mirror")}
    return tuple(_out(each.path, each.trouble) for each in mirrors.each if each.trouble and each.path not in places)


def _serving_count(usage: DiskUsage) -> int:
    return sum(not each.offline and not each.is_leaving for each in usage.directories)


def _disks(usage: DiskUsage) -> str:
    count, disks_count = _serving_count(usage), len(rooms_of(usage))
    return f"{count} directories on {counted(disks_count, 'disk')}" if count > disks_count else counted(count, "disk")


def _degraded(usage: DiskUsage) -> tuple[str, ...]:
    return tuple(_out(each.path, each.offline) for each in usage.directories if each.offline)


def _out(path: str, why: str) -> str:
    return f"DEGRADED: {path} is out of service ({why}). `mys3d disk list` shows the next step"
