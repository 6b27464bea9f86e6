"""The health checks of a node.

Invariant: live means that the event loop runs, ready that S3 requests are answered here, cluster that writes are
accepted and every blob has its copies, stop that this node may be stopped now, drained that it may stay away for good,
writes only that they are accepted. None of them waits without a deadline. Anyone may ask, so one collection of reports
runs at a time, and waiting checks share it.
"""

from collections.abc import Callable
from dataclasses import dataclass, field

import trio

from mys3d import limits
from mys3d.admin.topology.members import stop_verdict
from mys3d.duties.membership.changes import holds_nothing
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.errors import Rejected, Unavailable
from mys3d.health.problems import problems_of, troubles_of
from mys3d.health.reports import Reports, collect_reports
from mys3d.health.troubles import Trouble
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.runtime.spin_ups import spin_ups
from mys3d.web.health import Health, Verdict


@dataclass(slots=True)
class _Shared:
    """The last reports that were collected for a check."""

    turn: trio.Lock = field(default_factory=trio.Lock)
    begun_count: int = 0  # of collections
    number: int = 0  # of the one that gave `reports`
    reports: Reports | None = None


@dataclass(frozen=True, slots=True)
class Verdicts:
    """The checks of one node. `begun` is set once it has caught up and added what is declared, `announced` once the
    commands of its machine can find it, and `stopping` when its shutdown begins."""

    ports: Ports
    missing: MissingCopies
    scrub: Scrub
    begun: trio.Event
    announced: trio.Event
    stopping: trio.Event
    is_departing: Callable[[], bool] = lambda: False  # it is about to leave the cluster
    _shared: _Shared = field(default_factory=_Shared, init=False)

    def health(self) -> Health:
        return Health(self.live, self.ready, self.cluster, self.stop, self.writes, self.drained)

    async def live(self) -> Verdict:
        await trio.lowlevel.checkpoint()
        return Verdict(True)

    async def ready(self) -> Verdict:
        return Verdict(False, (Trouble.STOPPING,)) if self.is_departing() else await self._is_current()

    async def _is_current(self) -> Verdict:
        if self.stopping.is_set():
            return Verdict(False, (Trouble.STOPPING,))
        if not self.begun.is_set():
            return Verdict(False, (Trouble.STARTING,))
        try:
            with trio.fail_after(limits.ready_deadline_seconds):
                await self.announced.wait()  # the ports open a moment earlier
                await self.ports.registry.barrier()
        except (Unavailable, trio.TooSlowError) as error:
            is_led = self.announced.is_set() and self.ports.registry.status().leader is not None
            if isinstance(error, trio.TooSlowError) and is_led and spin_ups().is_own():
                return Verdict(True)  # its requests wait for the disk, and succeed
            return Verdict(False, (Trouble.NO_MAJORITY if self.announced.is_set() else Trouble.STARTING,))
        return Verdict(True)

    async def cluster(self) -> Verdict:
        try:
            reports = await self._reports()
        except Unavailable:
            return Verdict(False, (Trouble.UNKNOWN_CLUSTER,))
        troubles = troubles_of(reports, problems_of(reports, self.ports.clock.now()))
        return Verdict(not troubles, troubles)

    async def stop(self) -> Verdict:
        try:
            verdict = stop_verdict(await self._reports(is_fresh=True), self.ports.node)
        except Unavailable:
            return Verdict(False, (Trouble.UNKNOWN_CLUSTER,))
        except Rejected:
            return Verdict(True)  # it is no longer a member
        return Verdict(verdict.is_safe, verdict.reasons)

    async def drained(self) -> Verdict:
        ready = await self._is_current()
        if not ready.is_well:
            return ready
        view = self.ports.registry.view()
        member, layout = queries.member(view, self.ports.node), queries.layout(view)
        voters, plan = queries.voters(view), queries.coding_plan(view)
        if member is None or (layout is not None and holds_nothing(voters, layout, plan, member)):
            return Verdict(True)
        return Verdict(False, (Trouble.NOT_DRAINED,))

    async def writes(self) -> Verdict:
        try:
            reports = await self._reports()
        except Unavailable:
            return Verdict(False, (Trouble.UNKNOWN_CLUSTER,))
        troubles = () if reports.standstill is None else (reports.standstill,)
        return Verdict(not troubles, troubles, reports.resources.writers_needed)

    async def _reports(self, *, is_fresh: bool = False) -> Reports:
        """Those of the collection that runs now, or else of the next. `is_fresh`: always of the next, because a node
        may have been stopped just before this call. Raises Unavailable."""
        shared = self._shared
        outdated = shared.begun_count if is_fresh else shared.number
        async with shared.turn:
            if shared.reports is None or shared.number <= outdated:
                shared.begun_count += 1
                shared.reports = await collect_reports(self.ports, self.missing, self.scrub)
                shared.number = shared.begun_count
            return shared.reports
