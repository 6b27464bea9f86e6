"""How many bytes of a change of the plan of shards are left.

The whole follows from the plan, so neither a restart nor a node that has finished changes it. These are estimates,
since partitions differ in size. They say nothing about protection: new shards count once their partition is reported.
"""

from collections import defaultdict
from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

from mys3d import limits
from mys3d.model.names import NodeId
from mys3d.model.shards import CodedTotals, CodingPlan, ShardTable
from mys3d.ports import NodeStatus


class Move(NamedTuple):
    left: dict[NodeId, int]  # of each node that has yet to report a partition
    moving_bytes: int = 0  # of the partitions that are still moving
    total_bytes: int = 0

    def still_missing(self, shards_count: int) -> int:
        """Of so many shards that the moving partitions have lost: those that are not rebuilt yet. Never none."""
        share = min(1.0, sum(self.left.values()) / self.moving_bytes) if self.moving_bytes else 1.0
        return max(min(shards_count, 1), round(shards_count * share))


def move_of(plan: CodingPlan, coded: CodedTotals, answers: Mapping[NodeId, NodeStatus]) -> Move:
    """Of a node that does not answer, or not for this plan, everything is left that it has not reported."""
    if not plan.moving:
        return Move({})
    gains = _gains(plan.origin or plan.base, plan.target)
    slot_bytes = coded.bytes_count / limits.partitions_count / limits.data_shards_count
    left = {}
    for node, partitions in plan.awaited.items():
        if node in answers and answers[node].coding.plan_number == plan.number:
            left[node] = answers[node].coding.bytes_coming
        else:
            left[node] = round(slot_bytes * sum(gains[node][each] for each in partitions)) if node in gains else 0
    moving_count = sum(counts[each] for counts in gains.values() for each in plan.moving)
    return Move(left, round(slot_bytes * moving_count), round(slot_bytes * sum(map(sum, gains.values()))))


@lru_cache(maxsize=2)
def _gains(origin: ShardTable, target: ShardTable) -> Mapping[NodeId, list[int]]:
    """How many slots each node gains in each partition."""
    found = defaultdict[NodeId, list[int]](lambda: [0] * limits.partitions_count)
    for partition, (old, new) in enumerate(zip(origin, target, strict=True)):
        for slot in set(new).difference(old):
            found[slot.place.node][partition] += 1
    return dict(found)
