"""The progress of a running import as a line of text, for the command line and for the log of a takeover."""

from typing import Final

from mys3d import limits
from mys3d.admin.calls import ImportCounts, ImportState
from mys3d.messages.units import counted, size, span
from mys3d.model.imports import Phase
from mys3d.runtime.countdown import Samples


class Pace:
    """The rate and the remaining time of the current walk, from its progress in the last minute."""

    def __init__(self) -> None:
        self._samples: Final = Samples[ImportState](limits.import_rate_seconds)

    def add(self, now: float, job: ImportState) -> None:
        samples = self._samples.each
        if samples and _walk_of(samples[-1][1]) != _walk_of(job):
            samples.clear()
        self._samples.add(now, job)

    def words(self) -> str:
        """Empty until the walk has made progress."""
        (began, first), (now, job) = self._samples.each[0], self._samples.each[-1]
        gained = _work(job, job.walk) - _work(job, first.walk)
        if gained <= 0 or now <= began:
            return ""
        seconds, copied_bytes = now - began, job.walk.copied_bytes - first.walk.copied_bytes
        words = f"; {(job.walk.versions - first.walk.versions) / seconds:,.0f} versions/s"
        if _is_first_pass(job) and copied_bytes > 0:
            copied_count = job.walk.copied_versions - first.walk.copied_versions
            words = f"; {size(round(copied_bytes / seconds))}/s, {copied_count / seconds:,.0f} versions/s"
        left = _work(job, job.plan) - _work(job, job.walk)
        if job.phase == Phase.PLANNING or left <= 0:
            return words
        return f"{words}, about {span(left * seconds / gained)} left"


def progress_line(job: ImportState) -> str:
    """Of an import that is running."""
    walk, plan = job.walk, job.plan
    if job.phase == Phase.PLANNING:
        return f"planning: {counted(walk.versions, 'version')} listed, {size(walk.bytes)}"
    if job.phase == Phase.COMPARING:
        return f"comparing: {_share(walk.versions, plan.versions)}"
    if not _is_first_pass(job):
        checked = f"{_share(walk.versions, plan.versions)} checked for changes"
        return f"pass {job.pass_number}: {checked}, {walk.copied_versions:,} copied"
    percent = min(99, 100 * _work(job, walk) // max(1, _work(job, plan)))
    of_bytes = f" of {size(plan.copied_bytes)}" if walk.copied_bytes <= plan.copied_bytes else ""
    versions = _share(walk.copied_versions, plan.copied_versions)
    return f"copying: {percent} %, {versions}, {size(walk.copied_bytes)}{of_bytes}"


def share_done(job: ImportState) -> float | None:
    """Of the phase or pass that is running. None: the size of the source is not known yet."""
    if job.phase == Phase.PLANNING:
        return None
    if job.phase == Phase.COMPARING:
        return job.walk.versions / max(1, job.plan.versions)
    return _work(job, job.walk) / max(1, _work(job, job.plan))


def _share(done_count: int, planned_count: int) -> str:
    """A source that is in use may have grown since the plan."""
    if planned_count and done_count <= planned_count:
        return f"{done_count:,} of {counted(planned_count, 'version')}"
    return counted(done_count, "version")


def _is_first_pass(job: ImportState) -> bool:
    return job.phase == Phase.COPYING and job.pass_number <= 1


def _walk_of(job: ImportState) -> tuple[str, int]:
    return job.phase, job.pass_number


def _work(job: ImportState, totals: ImportCounts) -> int:
    """The effort of a walk in bytes. Only for the first pass is it known in advance how much will be copied."""
    listing = totals.versions * limits.import_listing_weight_bytes
    copying = totals.copied_versions * limits.import_copy_weight_bytes + totals.copied_bytes
    return listing + copying if _is_first_pass(job) else listing
