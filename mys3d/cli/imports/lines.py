"""The plan, the progress and the result of an import, as text.

Invariant: names and sentences of the source are never part of a suggested command.
"""

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from typing import Final

from mys3d import limits
from mys3d.admin.calls import ImportCounts, ImportFinding, ImportState
from mys3d.cli.suggestions import with_data
from mys3d.messages import Message, verbatim
from mys3d.messages.units import counted, size, span
from mys3d.model.imports import Phase, Verdict

_HEADINGS: Final = {Verdict.INCLUDED: "comes along", Verdict.LEFT_OUT: "does not come along", Verdict.NOTE: "notes"}


class Pace:
    """The rate and the remaining time of the current walk, from its progress in the last minute."""

    def __init__(self) -> None:
        self._samples: Final[deque[tuple[float, ImportState]]] = deque()

    def add(self, now: float, job: ImportState) -> None:
        samples = self._samples
        if samples and _walk_of(samples[-1][1]) != _walk_of(job):
            samples.clear()
        samples.append((now, job))
        while len(samples) > 2 and now - samples[1][0] > limits.import_rate_seconds:
            samples.popleft()

    def words(self) -> str:
        """Empty until the walk has made progress."""
        (began, first), (now, job) = self._samples[0], self._samples[-1]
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


def plan_lines(job: ImportState, findings: Iterable[ImportFinding], *, is_complete: bool) -> Iterator[str]:
    """`is_complete`: a line for each finding, and not a summary."""
    plan = job.plan
    yield f"import from {source_words(job)}"
    yield f"  the source has {counted(plan.keys, 'object')} with {_amount(plan.versions, plan.bytes)}"
    yield f"  to copy: {_amount(plan.copied_versions, plan.copied_bytes)}"
    if plan.updated_versions:
        yield f"  to update: the tags or locks of {counted(plan.updated_versions, 'version')}"
    if plan.deleted_versions:
        deleted = counted(plan.deleted_versions, "imported version")
        yield f"  TO DELETE HERE: {deleted} that the source no longer has (--keep-deleted keeps deleted objects)"
    if plan.left_out_keys:
        yield f"  left out: {counted(plan.left_out_keys, 'object')}"
    yield from _sections(findings, is_complete)
    if (space := job.space) is not None:
        needs = f"it needs about {size(space.needed_bytes)} of {size(space.usable_bytes)} usable free space"
        yield f"{'it fits' if space.fits else 'IT DOES NOT FIT'}: {needs}"


def result_lines(job: ImportState, findings: Iterable[ImportFinding]) -> Iterator[str]:
    """Of an import that is done: what it copied, and every difference."""
    copied = job.copied
    if not job.only_compares:
        others = {"updated": copied.updated_versions, "deleted": copied.deleted_versions}
        changes = "".join(f"; {word} {count:,}" for word, count in others.items() if count)
        yield f"copied {_amount(copied.copied_versions, copied.copied_bytes)}{changes}"
    for finding in findings:
        is_difference = finding.verdict == Verdict.DIFFERENT
        yield f"  {'differs' if is_difference else 'note'}: {_finding(finding)}"
        yield from (f"  {line}" for line in _fix(finding))
    verdict = counted(job.differences_count, "difference") if job.differences_count else "no differences"
    yield f"compared {counted(job.walk.versions, 'version')} with {source_words(job)}: {verdict}"


def next_steps(job: ImportState | None, paused_count: int) -> Iterator[str]:
    """After an import has ended. `paused_count`: of buckets whose lifecycle rules are paused."""
    if paused_count:
        paused = f"the lifecycle rules of {counted(paused_count, 'bucket')} are paused"
        yield with_data(f"{paused} until an import ends without differences, or until `mys3d import finish`")
    if job is None or job.phase != Phase.DONE:
        return
    if job.differences_count:
        yield "next: correct the causes and run the import again, which copies only what is missing or has changed"
    elif not job.node:
        yield "next: if clients still write to the source, stop them and run the import again; then move them here"
    if not job.only_compares:
        yield with_data("an import turns on no trash, unlike the console for its new buckets: `mys3d trash on BUCKET`")
    yield with_data("when you will not import from this source again: mys3d import finish")


def source_words(job: ImportState) -> str:
    place = f"{job.address} on {job.node}" if job.node else job.address
    return place if job.source.is_empty else f"{place} ({job.source})"


def _sections(findings: Iterable[ImportFinding], is_complete: bool) -> Iterator[str]:
    sections: dict[str, list[ImportFinding]] = {verdict: [] for verdict in _HEADINGS}
    for finding in findings:
        sections.get(finding.verdict, sections[Verdict.NOTE]).append(finding)
    for verdict, heading in _HEADINGS.items():
        if sections[verdict]:
            yield f"{heading}:"
            yield from (f"  {line}" for line in (_listed if is_complete else _summarised)(sections[verdict]))


def _listed(findings: list[ImportFinding]) -> Iterator[str]:
    for finding in findings:
        yield _finding(finding)
        yield from _fix(finding)


def _summarised(findings: list[ImportFinding]) -> Iterator[str]:
    """One line for all findings of a kind that have the same text. Only those about objects may be left out."""
    groups: dict[tuple[str, str], list[ImportFinding]] = defaultdict(list)
    for finding in findings:
        groups[finding.kind, str(finding.text)].append(finding)
    of_objects = [group for (kind, _), group in groups.items() if kind == "object"]
    of_others = [group for (kind, _), group in groups.items() if kind != "object"]
    most = limits.import_examples_max
    for first, *others in (*of_others, *of_objects[:most]):
        names = "".join(f", {_place(each)}" for each in others[: most - 1])
        more = f" and {len(others) + 1 - most:,} more" if len(others) >= most else ""
        yield _about(f"{_subject(first)}{names}{more}", first.text)
        yield from _fix(first)
    if omitted_count := sum(map(len, of_objects[most:])):
        yield f"and {counted(omitted_count, 'more object')}; --dry-run lists them"


def _finding(finding: ImportFinding) -> str:
    return _about(_subject(finding), finding.text)


def _fix(finding: ImportFinding) -> list[str]:
    return [] if finding.fix.is_empty else [f"  -> {finding.fix}"]


def _about(subject: str, text: Message) -> str:
    """A sentence that begins with a general subject, such as "The quota", gets this one in its place."""
    if not isinstance(text.values.get("subject"), Message):
        return f"{subject}: {text}"
    return str(Message(text.id, **{**text.values, "subject": verbatim(subject)}))


def _subject(finding: ImportFinding) -> str:
    is_setting = finding.bucket and not finding.name and finding.kind != "bucket"
    return f"{finding.kind}{' of' if is_setting else ''} {_place(finding)}".rstrip()


def _place(finding: ImportFinding) -> str:
    return "/".join(filter(None, (finding.bucket, finding.name)))


def _amount(versions_count: int, bytes_count: int) -> str:
    return f"{counted(versions_count, 'version')}, {size(bytes_count)}"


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
