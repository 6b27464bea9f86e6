"""The phases of an import: its plan, its passes and its comparison.

Invariant: a bucket has its lifecycle rules paused before its first object arrives, and gets its policy after the last
one.
Source: docs/decisions/0074-an-import-reconciles-each-key.md.
"""

from contextlib import aclosing
from functools import partial
from typing import Final

from msgspec.structs import replace

from mys3d import limits
from mys3d.admin.transfer import import_control
from mys3d.errors import message_of
from mys3d.importer.deletions import OTHER_SOURCE, Deletions
from mys3d.importer.keys import Keys
from mys3d.importer.progress import Progress
from mys3d.importer.setup import Setup
from mys3d.importer.source import Source, Unreadable, Unusable
from mys3d.importer.transfer import Transfers, abort_uploads
from mys3d.importer.walk import SourceChanged, Walk
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.imports import BucketSetup, Finding, Import, Phase, Position, Totals, Verdict
from mys3d.model.names import BucketName
from mys3d.ports import Ports
from mys3d.registry import imported, imports, queries
from mys3d.registry.imports import PAUSE, Pause

_GONE: Final = Message("imports.bucket-gone")


class Job:
    """Runs an import from its saved position."""

    def __init__(self, ports: Ports, source: Source, setup: Setup, transfers: Transfers, progress: Progress) -> None:
        self._ports, self._source, self._setup = ports, source, setup
        self._transfers, self._progress = transfers, progress
        self._deletions: Final = Deletions(ports, source, progress)

    async def run(self) -> None:
        """Until it waits for confirmation or is done. Raises Unusable, Rejected, Unavailable, OutcomeUnknown."""
        progress, identity = self._progress, imported.digest(self._source.identity)
        if progress.job.identity not in (b"", identity):
            raise Unusable(OTHER_SOURCE)
        await progress.change(replace(progress.job, source=self._source.description, identity=identity))
        while progress.job.phase.is_running:
            await self._ports.registry.barrier()
            names = sorted(set(progress.job.options.buckets or await self._source.bucket_names()))
            try:
                for name in names:
                    position = progress.job.position
                    if name > position.bucket or (name == position.bucket and not position.is_done):
                        findings = await self._bucket(name, position.key if name == position.bucket else "")
                        self._add(Position(name, is_done=True), findings)
                await self._end_walk(names)
            except SourceChanged:
                await progress.change(_next_pass(progress.job))

    def _add(self, position: Position, findings: list[Finding]) -> None:
        job = self._progress.job
        if job.may_repeat and job.phase is Phase.COMPARING and any(_is_different(each) for each in findings):
            raise SourceChanged
        self._progress.add(position, Totals(), [] if job.phase is Phase.COPYING else findings)

    async def _bucket(self, name: str, after: str) -> list[Finding]:
        """Returns the findings about the bucket itself."""
        phase, setup = self._progress.job.phase, self._setup
        try:
            settings, may_remove = await self._settings_of(name), await self._deletions.removals()
            if phase is Phase.COPYING:
                if (bucket := await setup.prepare_bucket(settings, may_remove)) is not None:
                    await self._ports.registry.propose(PAUSE.put(bucket.id, Pause()))
                    await abort_uploads(self._ports, bucket.id)
                    await self._objects(name, bucket, after)
                    await setup.finish_bucket(await self._settings_of(name), may_remove)  # they may have changed
                return []
            is_included, findings = await setup.plan_bucket(settings)
            if is_included:
                await self._objects(name, queries.bucket(self._ports.registry.view(), BucketName(name)), after)
            if phase is Phase.PLANNING:
                return findings
            compared = await setup.compare_bucket(settings, may_remove)
            if is_included or any(map(_is_different, compared)):
                return compared
            return [
                *compared,
                Finding(Verdict.DIFFERENT, "bucket", "", str(Message("imports.objects-not-imported")), name),
            ]
        except Unreadable as error:
            if phase is Phase.PLANNING and self._progress.job.options.buckets:  # it may be a typing mistake
                raise Unusable(Message("imports.bucket-unreadable", bucket=name, why=message_of(error))) from error
            verdict = Verdict.DIFFERENT if phase is Phase.COMPARING else Verdict.LEFT_OUT
            return [Finding(verdict, "bucket", "", str(error), name)]

    async def _settings_of(self, name: str) -> BucketSetup:
        settings = await self._source.bucket(name)
        await self._deletions.confirm_source()
        return settings

    async def _objects(self, name: str, bucket: Bucket | None, after: str) -> None:
        is_emptied = bucket is not None and await self._is_emptied(bucket)
        job = self._progress.job
        keys = Keys(job, self._source, self._transfers, self._deletions, name, bucket, is_emptied=is_emptied)
        await Walk(keys, self._progress).run(after)

    async def _is_emptied(self, bucket: Bucket) -> bool:
        """True when the source has none of many imported objects: someone has cleaned up after the move."""
        count = await self._ports.registry.scan(partial(imported.entries_count, bucket=bucket.id))
        if count < limits.import_emptied_versions_min:
            return False
        async with aclosing(self._source.histories(bucket.name)) as histories:
            return await anext(histories, None) is None

    async def _end_walk(self, names: list[str]) -> None:
        progress, job = self._progress, self._progress.job
        iam = await self._source.iam() if job.options.includes_users else None
        await self._deletions.confirm_source()
        may_remove = await self._deletions.removals()
        if job.phase is Phase.COPYING:
            if iam is not None:
                await self._setup.apply_iam(iam, may_remove)
            await progress.change(_after_pass(progress.job))
            return
        if job.phase is Phase.PLANNING:
            notes = [Finding(Verdict.NOTE, "source", "", text) for text in await self._source.notes()]
            self._add(job.position, notes + ([] if iam is None else await self._setup.plan_iam(iam)))
            await progress.change(replace(progress.job, phase=Phase.PLANNED, plan=progress.job.walk))
            return
        findings = [Finding(Verdict.NOTE, "source", "", text) for text in await self._source.comparison_notes()]
        findings += [] if iam is None else await self._setup.compare_iam(iam, may_remove)
        if not job.options.buckets:
            former = partial(imported.bucket_names, source=imported.digest(self._source.identity))
            gone = sorted(set(await self._ports.registry.scan(former)) - set(names))
            findings += [Finding(Verdict.DIFFERENT, "bucket", "", str(_GONE), name) for name in gone]
        if not (job.options.only_compares or job.differences_count or any(map(_is_different, findings))):
            view = self._ports.registry.view()
            here = [queries.bucket(view, BucketName(name)) for name in names]
            paused = [each.id for each in here if each is not None and imports.is_paused(view, each.id)]
            await import_control.resume_lifecycle(self._ports, paused)
        self._add(job.position, findings)
        await progress.change(replace(progress.job, phase=Phase.DONE))


def _is_different(finding: Finding) -> bool:
    return finding.verdict is Verdict.DIFFERENT


def _after_pass(job: Import) -> Import:
    """Passes end when they change nothing, or no longer catch up with the source."""
    changes, number = job.walk.changes, job.pass_number
    catches_up = number < limits.import_passes_min or changes < limits.import_shrinking * job.last_changes
    may_repeat = number == 1 or (changes > 0 and catches_up and number < limits.import_passes_max)
    ended = replace(job, copied=job.copied + job.walk, last_changes=changes, may_repeat=may_repeat)
    return ended.restarted(Phase.COMPARING)


def _next_pass(job: Import) -> Import:
    """It continues where the comparison has stopped: what lies before was just compared."""
    walk = Totals(job.walk.keys, job.walk.versions, job.walk.bytes)
    counts = {"findings_count": 0, "differences_count": 0}
    return replace(job, phase=Phase.COPYING, pass_number=job.pass_number + 1, walk=walk, **counts)
