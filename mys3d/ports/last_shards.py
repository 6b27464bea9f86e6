"""Whether giving up a failed node or disk would make coded blobs unreadable for good.        Floor: ports.

Called by: auth, admin. A shard counts only if its node has answered, its directory is in service, and the node does
not know of a shard of that partition which the directory lacks.
"""

from collections.abc import Callable, Iterable

from mys3d import limits
from mys3d.model.members import partitions_of
from mys3d.model.names import Partition
from mys3d.model.shards import CodingPlan, DirectoryId, ShardPlace
from mys3d.ports import DiskUsage
from mys3d.ports.shards import CodingStatus


def needed_share(
    plan: CodingPlan, answers: Iterable[tuple[DiskUsage, CodingStatus]], is_given_up: Callable[[ShardPlace], bool]
) -> float:
    """The share of the partitions that have a shard in such a place, and fewer than eight elsewhere."""
    lacking: dict[DirectoryId, frozenset[Partition]] = {
        each.id: partitions_of(coding.lacking.get(each.id, b""))
        for disk, coding in answers
        for each in disk.directories
        if not each.offline
    }
    count = 0
    for partition, slots in enumerate(plan.base):
        others = [slot.place.directory for slot in slots if not is_given_up(slot.place)]
        left_count = sum(each in lacking and partition not in lacking[each] for each in others)
        count += len(others) < len(slots) and left_count < limits.data_shards_count
    return count / len(plan.base)


def as_percent(share: float) -> int:
    """Never 0, because any share means that some data is lost."""
    return max(1, round(100 * share))
