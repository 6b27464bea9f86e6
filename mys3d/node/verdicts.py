"""The health checks of a node.        Floor: composition root. Called by: life.

Law: live means that the event loop runs, ready that S3 requests are answered here, cluster that writes are accepted and
every blob has its copies, stop that this node may be stopped now, writes only that they are accepted. None of them
waits longer than its deadline.
"""

from dataclasses import dataclass

import trio

from mys3d import limits
from mys3d.admin.calls import MayStop
from mys3d.admin.members import may_stop
from mys3d.admin.problems import problems_of, troubles_of
from mys3d.admin.reports import collect_reports
from mys3d.admin.troubles import Trouble
from mys3d.duties.repair import MissingCopies
from mys3d.duties.scrub import Scrub
from mys3d.errors import Rejected, Unavailable
from mys3d.ports import Ports
from mys3d.web.health import Health, Verdict


@dataclass(frozen=True, slots=True)
class Verdicts:
    """The checks of one node. `begun` is set once it has caught up and added what is declared, `stopping` when its
    shutdown begins."""

    ports: Ports
    missing: MissingCopies
    scrub: Scrub
    begun: trio.Event
    stopping: trio.Event

    def health(self) -> Health:
        return Health(self.live, self.ready, self.cluster, self.stop, self.writes)

    async def live(self) -> Verdict:
        await trio.lowlevel.checkpoint()
        return Verdict(True)

    async def ready(self) -> Verdict:
        if self.stopping.is_set():
            return Verdict(False, (Trouble.STOPPING,))
        if not self.begun.is_set():
            return Verdict(False, (Trouble.STARTING,))
        try:
            with trio.fail_after(limits.ready_deadline_seconds):
                await self.ports.registry.barrier()
        except (Unavailable, trio.TooSlowError):
            return Verdict(False, (Trouble.NO_MAJORITY,))
        return Verdict(True)

    async def cluster(self) -> Verdict:
        try:
            reports = await collect_reports(self.ports, self.missing, self.scrub)
        except Unavailable:
            return Verdict(False, (Trouble.UNKNOWN_CLUSTER,))
        troubles = troubles_of(reports, problems_of(reports, self.ports.clock.now()))
        return Verdict(not troubles, troubles)

    async def stop(self) -> Verdict:
        try:
            verdict = await may_stop(self.ports, self.missing, self.scrub, MayStop())
        except Unavailable:
            return Verdict(False, (Trouble.UNKNOWN_CLUSTER,))
        except Rejected:
            return Verdict(True)  # it is no longer a member
        return Verdict(verdict.is_safe, verdict.reasons)

    async def writes(self) -> Verdict:
        try:
            reports = await collect_reports(self.ports, self.missing, self.scrub)
        except Unavailable:
            return Verdict(False, (Trouble.UNKNOWN_CLUSTER,))
        troubles = () if reports.standstill is None else (reports.standstill,)
        return Verdict(not troubles, troubles, reports.resources.write_quorum)
