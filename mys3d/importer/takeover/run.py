"""Takes the import of a takeover to its end, and tells the node's status about it.

Invariant: the takeover is complete only after a comparison has ended, its differences were accepted, and MinIO has not
run since the survey before the import. A plan that deletes is confirmed only if the volume is still as in that survey,
and an update deletes in no bucket more than the confirmed list of changes accounts for.
Each step follows from the record and the import's row, so it resumes after a kill.
Source: docs/decisions/0145-a-takeover-leaves-minios-files.md.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final, NoReturn

import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.services import Services
from mys3d.admin.transfer import import_control
from mys3d.admin.transfer.import_fixes import fix_of
from mys3d.admin.transfer.import_progress import Pace, progress_line
from mys3d.admin.transfer.imports import state_of
from mys3d.duties.duty import Duty
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable, message_of
from mys3d.importer.duty import Importing
from mys3d.importer.progress import Progress
from mys3d.importer.takeover import record as records
from mys3d.importer.takeover.record import Contents, Deletion, Record, Stage
from mys3d.importer.volume.activity import activity_of
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.imports import Import, Options, Phase, TakeoverState, Verdict
from mys3d.model.names import BucketId
from mys3d.ports import Ports
from mys3d.registry import buckets, imported, imports
from mys3d.registry.transaction import Reader
from mys3d.runtime.software import installation

log = structlog.get_logger("mys3d.takeover")

_OWN_CHANGES: Final = (
    "imports.only-here", "imports.written-here", "imports.deleted-here", "imports.replaced-changed",
    "imports.differs-and-stays", "imports.gone-but-changed",
)  # fmt: skip
_ENDS_NODE: Final = ("takeover.minio-runs", "takeover.failed", "takeover.does-not-fit", "takeover.record-damaged")


class Takeover:
    """The part of one node. Most nodes have no record, and then it does nothing."""

    def __init__(self, ports: Ports, importing: Importing, folder: Path | None) -> None:
        """`folder`: the node's directory, if that has a record."""
        self._ports, self._importing, self._folder = ports, importing, folder
        self._record: Record | None = None
        self._unaccepted_job = 0  # it is known to have differences that an operator has to accept
        self._writing: Final = trio.Lock()
        self.state: TakeoverState | None = None  # None: this node has not taken over a volume
        self.is_pending = False  # this run of the node must not serve
        self.duties: Final = (
            [] if folder is None else [Duty(ports, "takeover", self._look, limits.takeover_look_seconds)]
        )

    async def restore(self) -> None:
        """Read the record, before the ports open. Raises Rejected, OSError."""
        if self._folder is not None:
            self._record = await trio.to_thread.run_sync(records.load, self._folder)
            self.is_pending = self._record is not None and self._record.stage is not Stage.COMPLETE
            self._importing.withheld_job = 0 if self._record is None else self._record.former_job
            with suppress(Unavailable):  # the duty tries again, and reports it
                await self.refresh()
            self.duties[0].wake()

    async def _look(self) -> None:
        """End the import of an update that an operator has taken back."""
        job = imports.current(self._ports.registry.view())
        if job is not None and job.id == self._importing.withheld_job and not self.is_pending:
            await self._resume_lifecycle()
            if not job.phase.has_ended:
                await import_control.cancel(self._ports, job.id)
            await self._save(job=job.id, accepted_job=job.id, former_job=0)
            self._importing.withheld_job = 0
        await self.refresh()

    async def _resume_lifecycle(self) -> None:
        """Rules that the import of another source has paused wait for that import."""
        assert self._record is not None
        paused = await self._ports.registry.scan(partial(_paused_of, contents=self._record.contents))
        await import_control.resume_lifecycle(self._ports, paused)

    async def refresh(self) -> None:
        """Read the record again, which commands change too, and look at the volume. Raises Rejected, Unavailable."""
        if (folder := self._folder) is not None:
            try:
                self.state = await trio.to_thread.run_sync(_state_of, folder, abandon_on_cancel=True)
            except OSError as error:
                raise Unavailable(str(error)) from error

    async def accept(self, job: int) -> None:
        """Accept the differences of an import that has ended. Raises Rejected, Unavailable."""
        found = imports.current(self._ports.registry.view())
        if self._record is None or found is None or (self._record.job, found.id, found.phase) != (job, job, Phase.DONE):
            raise Rejected(Reason.NO_SUCH_IMPORT, Message("takeover.nothing-to-accept"))
        await self._save(accepted_job=job)

    async def complete(self, services: Services) -> None:
        """Return when the node may serve. Raises Rejected: it has to stop."""
        assert self._folder is not None and self._record is not None, "it is pending"
        log.warning(str(Message("takeover.begun", path=self._folder.parent)))
        reporter, may_reuse = _Reporter(self._ports), False
        while True:
            try:
                if await self._step(services, reporter, may_reuse):
                    return
                may_reuse = True
            except (Unavailable, OutcomeUnknown) as error:
                reporter.note_delay(error)
            except Rejected as refusal:
                if message_of(refusal).is_a(*_ENDS_NODE):
                    raise
                reporter.note_delay(refusal)  # an operator has cancelled or replaced the import just now
            await trio.sleep(limits.takeover_poll_seconds)

    async def _step(self, services: Services, reporter: "_Reporter", may_reuse: bool) -> bool:
        """True: it is complete. `may_reuse`: a result with differences is of this run, so their causes still exist."""
        assert self._folder is not None and self._record is not None
        record, volume, job = self._record, self._folder.parent, imports.current(self._ports.registry.view())
        if not (activity := (await trio.to_thread.run_sync(activity_of, volume)).digest):
            raise Unavailable(Message("import_volume.unmounted", path=volume))
        if activity != record.activity:
            raise Rejected(Reason.STILL_NEEDED, Message("takeover.minio-runs", path=volume))
        if job is not None and job.id != record.job and record.job and job.phase.is_running:
            return False  # an operator has begun another import
        if job is None or job.id != record.job or job.phase is Phase.CANCELLED:
            await self._begin(services, job)
        elif job.phase is Phase.FAILED:
            await self._fail(Message("takeover.failed", path=volume, why=job.error))
        elif job.phase is Phase.PLANNED:
            await self._confirm(services, job)
        elif job.phase.is_running:
            reporter.note_progress(job)
        elif not job.differences_count or record.accepted_job == job.id or await self._has_only_own_changes(job):
            await self._resume_lifecycle()
            await self._save(stage=Stage.COMPLETE)
            is_first = record.stage is Stage.IMPORTING and record.deletion is Deletion.NONE
            ending = "takeover.complete" if is_first else "takeover.updated"
            log.warning(str(Message(ending, path=volume, count=job.walk.versions)))
            return True
        elif may_reuse:
            reporter.note_differences(job, self._folder.parent)
        else:
            await self._begin(services, job)
        return False

    async def _has_only_own_changes(self, job: Import) -> bool:
        """True if an update differs from MinIO only where clients have changed objects here, as its plan has said."""
        assert self._record is not None
        if self._record.stage is not Stage.UPDATING or job.id == self._unaccepted_job:
            return False
        step = limits.import_findings_page_max
        for start in range(0, job.findings_count, step):
            if not await self._ports.registry.scan(partial(_are_own_changes, start=start, count=step)):
                self._unaccepted_job = job.id
                return False
        return True

    async def _begin(self, services: Services, former: Import | None) -> None:
        """The first import takes the survey for its plan, because an empty cluster has nothing to lose or to skip."""
        assert self._folder is not None and self._record is not None
        ports, record = self._ports, self._record
        keeps_deleted = record.keeps_deleted or record.deletion is not Deletion.NONE
        options = Options(str(self._folder.parent), ports.node, keeps_deleted=keeps_deleted)
        if imports.is_forgetting(ports.registry.view()):
            raise Unavailable(Message("imports.still-forgetting"))
        if former is not None and not former.phase.has_ended:
            await import_control.cancel(ports, former.id)
            if former.options.address != options.address:
                log.warning(str(Message("takeover.import-cancelled", address=former.options.address)))
        async with self._importing.turn:
            job = await import_control.begin(ports, services.vault, options, None)
            if former is None and record.stage is Stage.IMPORTING:
                totals = record.contents.totals
                plan = replace(totals, copied_versions=totals.versions, copied_bytes=totals.bytes)
                await Progress(ports, job).change(replace(job, phase=Phase.PLANNED, plan=plan))
        await self._save(job=job.id)

    async def _confirm(self, services: Services, job: Import) -> None:
        if job.plan.deleted_versions and not job.options.keeps_deleted:
            deleted_counts = self._importing.planned_deletions(job)
            if deleted_counts is None:
                return await self._begin(services, job)
            if (why := await self._why_to_keep(deleted_counts)) is not None:
                await self._save(keeps_deleted=True)
                log.warning(str(why))
                return await self._begin(services, job)
        try:
            await services.answer(calls.ConfirmImport(job.id))
        except Rejected as refusal:
            if not message_of(refusal).is_a("imports.does-not-fit"):
                raise
            await import_control.cancel(self._ports, job.id)
            await self._fail(Message("takeover.does-not-fit", **message_of(refusal).values))

    async def _why_to_keep(self, deleted_counts: Mapping[str, int]) -> Message | None:
        """None: the plan may delete these versions. Raises Unavailable."""
        assert self._folder is not None and self._record is not None
        await installation().load("mys3d.importer.takeover.survey")
        from mys3d.importer.takeover.survey import has_changed

        # MinIO has not run since the survey, so no client has deleted what is gone since.
        if await has_changed(self._ports, self._folder.parent, self._record):
            return Message("takeover.changed-by-hand", path=self._folder.parent)
        if not self._record.accounts_for(deleted_counts):
            return Message("takeover.deletes-unlisted", path=self._folder.parent)
        return None

    async def _fail(self, why: Message) -> NoReturn:
        """The next start begins another import."""
        await self._save(job=0)
        raise Rejected(Reason.INVALID_COMMAND, why)

    async def _save(self, **changes: object) -> None:
        """Raises Rejected, Unavailable."""
        folder, known = self._folder, self._record
        assert folder is not None and known is not None
        async with self._writing:
            try:
                stored = await trio.to_thread.run_sync(records.load, folder)
                record = replace(stored or known, **changes)
                await trio.to_thread.run_sync(records.save, folder, record)
            except OSError as error:
                raise Unavailable(Message("metadata_disks.file-unwritable", name=folder, error=str(error))) from error
            self._record = record
        await self.refresh()


def _paused_of(reader: Reader, contents: Contents) -> list[BucketId]:
    """The paused buckets that the volume has, or whose objects came from there."""
    names = {*contents.buckets, *imported.bucket_names(reader, imported.digest(contents.source))}
    return [bucket for bucket in imports.paused_ids(reader) if buckets.bucket_name(reader, bucket) in names]


def _are_own_changes(reader: Reader, start: int, count: int) -> bool:
    """A sentence that is not recognised counts as another kind of difference."""
    different = (each for each in imports.findings(reader, start, count) if each.verdict is Verdict.DIFFERENT)
    return all(recognize(text).is_a(*_OWN_CHANGES) for text in {each.text for each in different})


def _state_of(folder: Path) -> TakeoverState | None:
    """Raises Rejected, Unavailable, OSError."""
    if (record := records.load(folder)) is None:
        return None
    activity, summaries = activity_of(folder.parent).digest, record.contents.buckets
    return TakeoverState(
        path=str(folder.parent),
        is_complete=record.stage is Stage.COMPLETE,
        began_at=record.began_at,
        job=record.job,
        is_accepted=record.accepted_job == record.job != 0,
        minio_bytes=sum(each.stored_bytes for name, each in summaries.items() if os.path.lexists(folder.parent / name)),
        can_go_back=bool(activity) and record.deletion is Deletion.NONE,
        has_copied_files=bool(activity) and record.deletion is not Deletion.ENDED,
        has_minio_run=activity not in ("", record.activity),
        emptied_source="" if record.deletion is Deletion.NONE else record.contents.source,
    )


class _Reporter:
    """Logs what the operator waits for, now and then."""

    def __init__(self, ports: Ports) -> None:
        self._ports, self._pace = ports, Pace()
        self._due = trio.current_time() + limits.takeover_first_line_seconds
        self._listed_job = 0

    def note_progress(self, job: Import) -> None:
        state = state_of(self._ports.registry.view(), job, None)
        self._pace.add(trio.current_time(), state)
        if job.error:
            self.note_delay(job.error)
        elif self._is_due():
            log.info(f"takeover: {progress_line(state)}{self._pace.words()}")

    def note_delay(self, why: object) -> None:
        if self._is_due():
            log.warning("the takeover cannot continue at the moment, and is retried", why=str(why))

    def note_differences(self, job: Import, volume: Path) -> None:
        if job.id != self._listed_job:
            self._listed_job = job.id
            found = imports.findings(self._ports.registry.view(), 0, limits.import_findings_page_max)
            different = [each for each in found if each.verdict is Verdict.DIFFERENT]
            different.sort(key=lambda each: recognize(each.text).is_a(*_OWN_CHANGES))  # those need no decision
            for each in different[: limits.import_examples_max]:
                fix = str(fix_of(each.verdict, recognize(each.text)))
                place = {"kind": each.kind, "bucket": each.bucket, "name": each.name}
                log.warning("not taken over", **place, why=f"{each.text} {fix}".rstrip())
        elif trio.current_time() < self._due:
            return
        self._due = trio.current_time() + limits.takeover_look_seconds
        log.error(str(Message("takeover.awaits-acceptance", path=volume, count=job.differences_count)))

    def _is_due(self) -> bool:
        if trio.current_time() < self._due:
            return False
        self._due = trio.current_time() + limits.import_shown_seconds
        return True
