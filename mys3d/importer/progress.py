"""The row of a running import, as the node that runs it knows it.        Floor: importer. Called by: job, walk.

Law: position, totals and findings change together and are saved together, so a job that continues from its row counts
and reports nothing twice.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.model.imports import Finding, Import, Position, Totals, Verdict
from mys3d.ports import ObjectPorts
from mys3d.registry.codec import encode
from mys3d.registry.commands import UpdateImport


def shortened(text: str) -> str:
    """Text from the source may be long, and may not be valid Unicode."""
    return text[: limits.import_text_chars_max].encode(errors="replace").decode()


class Progress:
    def __init__(self, ports: ObjectPorts, job: Import) -> None:
        self.job = job
        self.deleted_counts: Final = Counter[str]()  # versions by bucket, as given to `add`; they are not saved
        self.spare_count = 0  # further deleted versions, with which nothing is lost
        self._ports: Final = ports
        self._saved = job
        self._unsaved: list[Finding] = []  # the last ones of `job.findings_count`
        self._lock: Final = trio.Lock()

    @property
    def is_crowded(self) -> bool:
        """True when it has to be saved before more findings are added."""
        return len(self._unsaved) >= limits.import_window_keys

    def add(self, position: Position, totals: Totals, findings: Sequence[Finding] = (), spare_count: int = 0) -> None:
        job = self.job
        self.deleted_counts[position.bucket] += totals.deleted_versions - spare_count
        self.spare_count += spare_count
        self._unsaved += [Finding(each.verdict, *map(shortened, _texts(each))) for each in findings]
        self.job = replace(
            job,
            position=Position(position.bucket, shortened(position.key), position.is_done),
            walk=job.walk + totals,
            findings_count=job.findings_count + len(findings),
            differences_count=job.differences_count + sum(each.verdict is Verdict.DIFFERENT for each in findings),
            error="",
        )

    async def count_deletion(self) -> None:
        """Count a version as deleted at once, and return when that is saved. Raises as `save`."""
        self.job = replace(self.job, walk=self.job.walk + Totals(deleted_versions=1))
        count = self.job.deleted_versions
        try:
            async with self._lock:
                if self._saved.deleted_versions < count:  # else the save of another key has included it
                    await self._save()
        except BaseException:
            self.uncount_deletion()
            raise

    def uncount_deletion(self) -> None:
        self.job = replace(self.job, walk=self.job.walk + Totals(deleted_versions=-1))

    async def change(self, job: Import) -> None:
        """Save a row that has the same findings, or none. Raises as `save`."""
        async with self._lock:
            self.job = job
            if not job.findings_count:
                self._unsaved = []
            await self._save()

    async def save(self) -> None:
        """Raises Rejected NO_SUCH_IMPORT (it was cancelled, or another node runs it), Unavailable, OutcomeUnknown."""
        async with self._lock:
            await self._save()

    async def _save(self) -> None:
        job, findings = self.job, self._unsaved[:]
        if job == self._saved:
            return
        first, batches = job.findings_count - len(findings), list(_batches(findings))
        for number, batch in enumerate(batches, 1):  # rows beyond the count are not read, so only the last one counts
            row = job if number == len(batches) else self._saved
            update = UpdateImport(replace(row, revision=self._saved.revision), first, batch)
            self._saved = replace(row, revision=(await self._ports.registry.propose(update)).index)
            first += len(batch)
        self.job = replace(self.job, revision=self._saved.revision)
        del self._unsaved[: len(findings)]


def _texts(finding: Finding) -> tuple[str, str, str, str]:
    return finding.kind, finding.name, finding.text, finding.bucket


def _batches(findings: Sequence[Finding]) -> Iterator[tuple[Finding, ...]]:
    """At least one, and each fits a command."""
    batch: list[Finding] = []
    size = 0
    for finding in findings:
        if size >= limits.import_findings_bytes_max or len(batch) >= limits.import_findings_max:
            yield tuple(batch)
            batch, size = [], 0
        batch.append(finding)
        size += len(encode(finding))
    yield tuple(batch)
