"""Runs the import on the leader, or on the node that has its volume.        Floor: importer. Called by: node.

Law: the job's row is the only state, so another leader or the restarted node continues from it. Whatever a source
answers, it stops only the import and never the node: the job would otherwise end one leader after the other.
"""

from collections.abc import Mapping
from functools import partial
from typing import Final

import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin.transfer import import_control
from mys3d.api.services import Services
from mys3d.duties.duty import Duty, is_in_charge
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.importer.progress import Progress, shortened
from mys3d.importer.source import OpenSource, Unusable
from mys3d.messages import Message
from mys3d.model.imports import Import, Phase
from mys3d.ports import Ports
from mys3d.registry import buckets, imports
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import BeginImport, ConfirmImport, FinishImport, ForgetImport
from mys3d.runtime.backoff import next_delay
from mys3d.runtime.software import installation

log = structlog.get_logger("mys3d.importer")

_WORK: Final = "mys3d.importer.work"  # the rest of the importer, which most nodes never need


class Importing:
    """The part of one node."""

    def __init__(self, ports: Ports, services: Services, opener: OpenSource | None = None) -> None:
        self._ports, self._services, self._open = ports, services, opener
        self._pause_seconds = limits.import_retry_seconds
        self.turn: Final = trio.Lock()  # while another task holds it, no job is taken up
        self.withheld_job = 0  # it is about to be cancelled, and must not go on meanwhile
        self._last: Progress | None = None
        changes = (BeginImport, ConfirmImport, FinishImport)
        self.duty: Final = Duty(ports, "import", self.look, self._rest_seconds, changes=changes)
        ports.registry.on_replaced(self.duty.wake)

    def planned_deletions(self, job: Import) -> Mapping[str, int] | None:
        """The versions that a plan deletes, by bucket, without spare ones. None: the planning was interrupted."""
        if (last := self._last) is None or last.job.id != job.id:
            return None
        is_whole = last.deleted_counts.total() + last.spare_count == job.plan.deleted_versions
        return last.deleted_counts if is_whole else None

    def _rest_seconds(self) -> float:
        view = self._ports.registry.view()
        job = imports.current(view)
        is_busy = imports.is_forgetting(view) or (job is not None and job.phase.is_running)
        return self._pause_seconds if is_busy else limits.import_idle_seconds

    def _own_job(self) -> Import | None:
        job = imports.current(self._ports.registry.view())
        if job is None or not job.phase.is_running or job.id == self.withheld_job:
            return None
        return (
            job if (job.options.node == self._ports.node if job.options.node else is_in_charge(self._ports)) else None
        )

    async def look(self) -> None:
        """Raises Rejected, Unavailable, OutcomeUnknown."""
        pause, self._pause_seconds = self._pause_seconds, limits.import_retry_seconds
        if imports.is_forgetting(self._ports.registry.view()) and is_in_charge(self._ports):
            await self._forget()
        if self._own_job() is not None:
            await self._ports.registry.barrier()
        async with self.turn:
            job = self._own_job()
        if job is None:
            return
        self._last = progress = Progress(self._ports, job)
        try:
            if why := await self._run(progress):
                has_moved = progress.job.position != job.position
                self._pause_seconds = limits.import_retry_seconds if has_moved else _longer(pause)
                await progress.change(replace(progress.job, error=shortened(why), moving_bytes=0))
        except Rejected as refusal:
            if refusal.reason is not Reason.NO_SUCH_IMPORT:  # it was cancelled, or another node was faster
                raise

    async def _run(self, progress: Progress) -> str:
        """Return why the job cannot continue now. One that has never reached its source fails."""
        try:
            await installation().load(_WORK)
            from mys3d.importer.work import open_source, run_import

            await run_import(self._ports, self._services, self._open or open_source, progress, self._own_job)
        except RowDamaged as damage:
            raise self._ports.registry.report_corruption(damage) from damage
        except (Unusable, Unavailable, OutcomeUnknown, Rejected) as error:
            if isinstance(error, Rejected) and error.reason is Reason.NO_SUCH_IMPORT:
                raise
            is_first = progress.job.phase is Phase.PLANNING or progress.job.options.only_compares
            why, fails = str(error), not progress.job.source or (is_first and isinstance(error, Unusable))
        except Exception as error:  # see the law above
            log.exception("import.failed")
            why = str(Message("imports.internal-error", kind=type(error).__name__))
            fails = not progress.job.source
        else:
            return ""
        if not progress.job.phase.is_running:  # only its last update has failed, and that is sent again
            await progress.save()
            return ""
        if fails:
            progress.job = replace(progress.job, phase=Phase.FAILED)
        return why

    async def _forget(self) -> None:
        """Delete what finished imports have left."""
        ports, start = self._ports, b""
        await import_control.resume_lifecycle(ports, await ports.registry.scan(imports.paused_ids))
        await installation().load(_WORK)
        from mys3d.importer.setup import forget_setup
        from mys3d.importer.transfer import abort_uploads

        for bucket, _ in await ports.registry.scan(lambda rows: list(buckets.names(rows))):
            await abort_uploads(ports, bucket)
        await forget_setup(ports)
        while imports.is_forgetting(ports.registry.view()):
            start = next(iter(await ports.registry.scan(partial(imports.next_records, start=start))), start)
            await ports.registry.propose(ForgetImport(start))


def _longer(seconds: float) -> float:
    return next_delay(seconds, limits.import_retry_seconds, limits.import_retry_seconds_max)
