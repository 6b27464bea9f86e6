"""Says in a plan that a node will keep its metadata on SSDs only.

A hard disk may be a RAID, which counts as one disk but survives the failure of a drive. So the figures of a plan do not
show this loss of protection. Invariant: a node makes the move only after a plan with one of these sentences.
Source: docs/decisions/0129-the-last-mirror-on-a-hard-disk.md.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from mys3d.admin.calls import StoragePlan
from mys3d.disks import devices
from mys3d.health.reports import Reports
from mys3d.health.space import staying_of
from mys3d.messages import Message
from mys3d.model.names import NodeId
from mys3d.ports import DiskUsage, Mirror


def slow_mirrors(reports: Reports, node: NodeId) -> list[Mirror]:
    """The current mirrors that are not known to be on SSDs."""
    return [each for each in reports.answers[node].mirrors.each if each.is_current and not each.is_ssd]


def move_to_ssds(reports: Reports, node: NodeId, usage: DiskUsage) -> list[Message]:
    """The warning if a node that prefers SSDs and has these disks would move its last mirror off the hard disks."""
    mirrors, staying, slow = reports.answers[node].mirrors, staying_of(usage), slow_mirrors(reports, node)
    with_blobs = {each.disk for each in reports.answers[node].disk.directories}
    ssds = {each.disk for each in staying if each.disk_class == devices.SSD}
    ssds |= {
        each.path for each in mirrors.each if each.is_current and each.is_ssd and with_blobs.isdisjoint(each.disks)
    }
    has_hard_disk = any(each.is_hard_disk for each in slow) or any(each.is_hard_disk for each in staying)
    needed_count = min(mirrors.wanted_count, len(ssds | {each.disk for each in staying}))
    if not slow or not has_hard_disk or len(ssds) < max(1, needed_count):
        return []
    is_only = mirrors.wanted_count == 1 and reports.machines_count == 1
    message_id = "tiering.only-mirror-moves" if is_only else "tiering.last-mirror-moves"
    return [Message(message_id, node=reports.names[node], paths=tuple(each.path for each in slow))]


def drop_of_mirrors(reports: Reports, count: int) -> Iterable[Message]:
    """A warning for each node that may lose its last mirror on a hard disk when it keeps only `count` mirrors."""
    for node, answer in reports.answers.items():
        fast_count = sum(each.is_current and each.is_ssd for each in answer.mirrors.each)
        if count < answer.mirrors.wanted_count and fast_count >= count and (slow := slow_mirrors(reports, node)):
            yield Message("tiering.last-mirror-may-go", node=reports.names[node], paths=tuple(it.path for it in slow))


def with_moves(plan: StoragePlan, moves: Iterable[Message]) -> StoragePlan:
    """The move of the only metadata of a cluster counts as less protection. Any other is a note."""
    moves = list(moves)
    lowers = [each for each in moves if each.is_a("tiering.only-mirror-moves")]
    return replace(plan, lowers=(*plan.lowers, *lowers), notes=(*plan.notes, *(it for it in moves if it not in lowers)))
