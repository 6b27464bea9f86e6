"""What an import has to prove before it deletes or overwrites what it imported earlier.

Invariant: the source identifies itself after the read that found something gone, and no more is deleted than the
confirmed plan says. A deletion is counted in the job's row before it is proposed, so no restart adds to the plan.
Source: docs/decisions/0131-an-import-deletes-only-its-plan.md.
"""

from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from typing import Final

import trio

from mys3d import limits
from mys3d.errors import Rejected, Unavailable
from mys3d.importer.progress import Progress
from mys3d.importer.source import Identified, Source, Unusable
from mys3d.messages import Message
from mys3d.minio.migration.draft import MayRemove, any_removal
from mys3d.model.buckets import Bucket
from mys3d.model.imports import Finding, Phase, Verdict
from mys3d.model.objects import Version
from mys3d.ports import ObjectPorts
from mys3d.registry import imports
from mys3d.registry.transaction import Reader

OTHER_SOURCE: Final = Message("imports.other-source")


class Deletions:
    """Checks the identity of the source and the budget of the plan, for one run of an import job."""

    def __init__(self, ports: ObjectPorts, source: Source, progress: Progress) -> None:
        self._ports, self._source, self._progress = ports, source, progress
        self._asking: Final = trio.Lock()
        self._asked_count = 0
        self._answered_number = 0  # of the question that `_answer` belongs to
        self._answer = Identified(source.identity)
        self._planned: frozenset[Finding] | None = None  # None: not read yet

    async def confirm_source(self) -> None:
        """Check that the source still has the same identity. Raises Unusable, Unavailable.

        Concurrent callers share one request, provided that it began after their calls.
        """
        needed = self._asked_count + 1
        async with self._asking:
            if self._answered_number < needed:
                self._asked_count = number = self._asked_count + 1
                self._answer, self._answered_number = await self._source.identify(), number
        if self._answer.identity != self._source.identity:
            raise Unusable(OTHER_SOURCE)

    def is_recreated(self, bucket: Bucket, gone: Iterable[Version]) -> bool:
        """True if the source's bucket is younger than a version that came from there. As of `confirm_source`."""
        created_at = self._answer.buckets_created_at.get(bucket.name)
        if created_at is None or created_at == bucket.created_at:  # an import gives a new bucket the source's date
            return False
        return any(each.modified_at < created_at for each in gone)

    @property
    def is_plan_used_up(self) -> bool:
        """True once the import has deleted as many versions as its confirmed plan allows. Planning has no limit."""
        job = self._progress.job
        return job.pass_number > 0 and job.deleted_versions >= job.plan.deleted_versions

    async def counted(self, delete: Callable[[], Awaitable[object]]) -> None:
        """Delete one version. Raises Rejected, Unavailable, OutcomeUnknown."""
        await self._progress.count_deletion()
        try:
            await delete()
        except (Rejected, Unavailable):  # nothing has happened
            self._progress.uncount_deletion()
            raise

    async def removals(self) -> MayRemove:
        """Which settings, users, groups, policies and keys may be removed now. Raises Unavailable."""
        job = self._progress.job
        if not job.pass_number:
            return any_removal
        if (job.phase, job.pass_number) != (Phase.COPYING, 1):  # the first pass has carried out the plan
            return frozenset[Finding]().__contains__
        if self._planned is None:
            self._planned = await self._ports.registry.scan(partial(_included, count=job.findings_count))
        return self._planned.__contains__


def _included(reader: Reader, count: int) -> frozenset[Finding]:
    """What the plan says that a pass will do. Objects have no such findings, so these are few."""
    step = limits.import_findings_page_max
    pages = (imports.findings(reader, start, step) for start in range(0, count, step))
    return frozenset(each for page in pages for each in page if each.verdict is Verdict.INCLUDED)
