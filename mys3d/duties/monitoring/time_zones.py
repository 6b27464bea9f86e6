"""Warns when this machine lacks a time zone that the cluster uses.

A zone is checked by the node that is asked to set it. Other machines may have an older database, or none.
"""

from functools import partial
from typing import Final

from mys3d import limits
from mys3d.config.local_time import find_zone
from mys3d.duties.buckets.snapshot_schedules import some_schedules
from mys3d.duties.duty import NEVER, Duty, own_name
from mys3d.model.names import BucketId
from mys3d.model.problems import Kind, Severity, Template
from mys3d.ports import Ports
from mys3d.registry import queries, schedules
from mys3d.registry.commands import (
    ApplyPendingSchedule,
    ChangeSettings,
    PutSchedule,
    SetProtectedSchedule,
    SetSnapshotSchedule,
)

UNKNOWN_ZONE: Final = Template(
    "time-zone-unknown",
    Kind.TIME_ZONE_UNKNOWN,
    Severity.WARNING,
    "storage_problems.time-zone-unknown",
    "storage_problems.time-zone-unknown-risk",
    "storage_problems.time-zone-unknown-remedy",
)
_CHANGES: Final = (ApplyPendingSchedule, ChangeSettings, PutSchedule, SetProtectedSchedule, SetSnapshotSchedule)


class TimeZones:
    """Looks after a start and a change, and regularly only while a zone is missing."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._rest_seconds = 0.0
        self.duty: Final = Duty(ports, "time-zones", self._look, lambda: self._rest_seconds, changes=_CHANGES)
        ports.registry.on_replaced(self.duty.wake)

    async def _look(self) -> None:
        ports, self._rest_seconds = self._ports, limits.window_look_seconds
        unknown = sorted(zone for zone in await self._zones() if find_zone(zone) is None)
        node, now = own_name(ports), ports.clock.now()
        problems = (UNKNOWN_ZONE.problem(f"{node}:{zone}", now, node=node, zone=zone) for zone in unknown)
        ports.warnings.replace(Kind.TIME_ZONE_UNKNOWN, problems)
        self._rest_seconds = limits.window_look_seconds if unknown else NEVER

    async def _zones(self) -> set[str]:
        registry = self._ports.registry
        window = queries.settings(registry.view()).window
        zones = {each.time_zone for each in schedules.schedules(registry.view())} | ({window.zone} if window else set())
        after: BucketId | None = BucketId(0)
        while after is not None:
            found, after = await registry.scan(partial(some_schedules, after=after))
            zones.update(each.time_zone for each in found.values())
        return zones
