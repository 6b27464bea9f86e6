"""The plan and the result of an import, as text.

Invariant: names and sentences of the source are never part of a suggested command.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from mys3d import limits
from mys3d.admin.calls import ImportFinding, ImportState
from mys3d.cli.suggestions import data_words, with_data
from mys3d.messages import Message, verbatim
from mys3d.messages.units import counted, size
from mys3d.model.imports import Phase, TakeoverState, Verdict

_HEADINGS: Final = {Verdict.INCLUDED: "comes along", Verdict.LEFT_OUT: "does not come along", Verdict.NOTE: "notes"}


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


def next_steps(job: ImportState | None, paused_count: int, *, may_finish: bool = True) -> Iterator[str]:
    """After an import has ended. `paused_count`: of buckets whose lifecycle rules are paused."""
    if paused_count:
        paused = f"the lifecycle rules of {counted(paused_count, 'bucket')} are paused"
        otherwise = ", or until `mys3d import finish`" if may_finish else ""
        yield with_data(f"{paused} until an import ends without differences{otherwise}")
    if job is None or job.phase != Phase.DONE:
        return
    if job.differences_count:
        yield "next: correct the causes and run the import again, which copies only what is missing or has changed"
    elif not job.node:
        yield "next: if clients still write to the source, stop them and run the import again; then move them here"
    if not job.only_compares:
        yield with_data("an import turns on no trash, unlike the console for its new buckets: `mys3d trash on BUCKET`")
    if may_finish:
        yield with_data("when you will not import from this source again: mys3d import finish")


def takeover_line(state: TakeoverState) -> str:
    if not state.is_complete:
        return f"takeover of {state.path}: not complete, so S3 gets 503 there"
    left = f"MinIO's objects still take about {size(state.minio_bytes)}" if state.minio_bytes else "complete"
    way_back = "; MinIO would show them as they were at the takeover" * (state.can_go_back and state.minio_bytes > 0)
    deleting = f"; to delete them, on that machine: mys3d takeover delete-files {data_words(state.path)}"
    return f"takeover of {state.path}: {left}{way_back}{deleting * (state.has_copied_files and state.minio_bytes > 0)}"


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
