"""Coded blobs that cannot be rebuilt.

Repair notices such a blob if it has a directory to store a shard of it in. If all its missing shards belong into failed
directories or onto removed nodes, nothing tries to rebuild it. So while there are such places, the partitions with
fewer than eight shards in service are checked here.
"""

from typing import Final

import trio

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty, is_cut_off
from mys3d.duties.repair.reference_walk import Cursor, next_references
from mys3d.engine.survey import Survey, held_by_no_one, survey_members
from mys3d.model.body import BlobRef, Unfound
from mys3d.model.digest import Digest
from mys3d.model.members import MemberState
from mys3d.model.names import Partition
from mys3d.model.shards import CodingPlan, Form
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import SetCodingPlan, UpdateMember


async def stranded_blobs(ports: Ports, survey: Survey) -> list[BlobRef]:
    """The first coded blobs that have fewer than eight places in service. A member may hold all of its own shards of
    such a blob, so that none of them misses it."""
    plan = queries.coding_plan(ports.registry.view())
    partitions = tuple(
        Partition(number)
        for number, slots in enumerate(plan.base if plan else ())
        if sum(slot.place.directory in survey.directories for slot in slots) < limits.data_shards_count
    )
    blobs: list[BlobRef] = []
    cursor = Cursor(partitions, None) if partitions else None
    while cursor is not None and len(blobs) < limits.unfound_listed_max:
        found, cursor = await ports.registry.scan(next_references(cursor, limits.repair_scan_rows, Form.SHARDS))
        blobs += found
    survey.is_complete &= cursor is None
    return blobs


class StrandedBlobs:
    """The coded blobs of which the places in service hold too few shards. It sleeps while no place is gone."""

    def __init__(self, ports: Ports) -> None:
        self.found: dict[Digest, Unfound] = {}  # the first ones
        self._ports: Final = ports
        self._rest_seconds = 0.0
        changes = (SetCodingPlan, UpdateMember)
        self.duty: Final = Duty(ports, "shard-losses", self._look, lambda: self._rest_seconds, changes=changes)
        ports.registry.on_replaced(self.duty.wake)

    async def _look(self) -> None:
        began, plan = trio.current_time(), queries.coding_plan(self._ports.registry.view())
        if plan is None or not self._has_lost_places(plan):
            self.found, self._rest_seconds = {}, NEVER
            return
        self._rest_seconds = limits.stranded_look_seconds
        if is_cut_off(self._ports):
            self.found = {}
            return
        survey = await survey_members(self._ports)
        blobs = await stranded_blobs(self._ports, survey)
        lost, now = await held_by_no_one(self._ports, survey, blobs) if blobs else set(), self._ports.clock.now()
        self.found = {
            blob.digest: self.found.get(blob.digest, Unfound(blob.digest, blob.length, now))
            for blob in blobs
            if blob.digest in lost
        }
        self._rest_seconds = max(self._rest_seconds, 4 * (trio.current_time() - began))

    def _has_lost_places(self, plan: CodingPlan) -> bool:
        """True if a directory of this node is gone, or a node that holds shards is being removed."""
        serving = {each.id for each in self._ports.blobs.usage().directories if not each.offline}
        if any(place.node == self._ports.node and place.directory not in serving for place in plan.places):
            return True
        staying = {
            each.id for each in queries.members(self._ports.registry.view()) if each.state is not MemberState.LEAVING
        }
        return not plan.nodes <= staying
