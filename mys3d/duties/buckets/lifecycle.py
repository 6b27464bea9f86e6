"""Looks for objects and uploads whose lifecycle rule is due.

Invariant: each bucket with rules gets a round in each period, and another when its rules have changed. A round reads
only the prefixes that rules name, and its cursor is in the registry, so a new leader continues it. Buckets take turns,
so a large one delays no other, and after each page and command the duty rests for requests.
"""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final, NamedTuple

import trio
from blake3 import blake3
from msgspec.structs import replace

from mys3d import limits
from mys3d.duties.duty import Duty
from mys3d.duties.window import Timing, must_wait
from mys3d.model.buckets import Bucket
from mys3d.model.lifecycle import Lifecycle, Rule, Standing, precedence
from mys3d.model.names import BucketId, Instant, UploadId, VersionId
from mys3d.ports import Ports
from mys3d.registry import buckets, imports, listing, queries
from mys3d.registry.commands import ChangeSettings, RunLifecycle
from mys3d.registry.lifecycle import LIFECYCLE, MARK_BYTES, Cursor, Judge, Step, below, progress
from mys3d.registry.transaction import Reader
from mys3d.runtime.meters import Counter

ACTIONS: Final = Counter(
    "mys3d_lifecycle_actions_total", "Actions of lifecycle rules while this node was the leader.", "action"
)
ROUNDS: Final = Counter("mys3d_lifecycle_rounds_total", "Lifecycle scans of a bucket that this node completed.")

_LOOKS_PER_PERIOD: Final = 5  # where days are short

# Leaves out the steps that rely on replicas which cannot be confirmed now. Their turn comes with the next round.
Removable = Callable[[BucketId, Sequence[Step]], Awaitable[tuple[Step, ...]]]
_Rules = Sequence[tuple[int, Rule]]  # each with its position
_Last = tuple[str, int] | None  # the key and index that a page ended with; None: its prefix has no more


class _Page(NamedTuple):
    batches: list[tuple[Step, ...]]  # each fits a command
    cursor: Cursor  # after all of them


@dataclass(slots=True)
class Preview:
    """What rules would delete now. Delete markers are not counted."""

    objects_count: int = 0
    versions_count: int = 0  # noncurrent ones
    bytes_count: int = 0  # of both
    uploads_count: int = 0
    later_count: int = 0  # versions that match a rule that deletes, and are not due yet
    is_complete: bool = True  # False: there are more rows than were read


def lifecycle(ports: Ports, removable: Removable | None = None) -> Duty:
    def rest_seconds() -> float:
        return min(limits.lifecycle_tick_seconds, _period_ms(ports.registry.view()) / 1000 / _LOOKS_PER_PERIOD)

    return Duty(
        ports,
        "lifecycle",
        partial(run_due, ports, removable),
        rest_seconds,
        leader_only=True,
        changes=(ChangeSettings,),
        timing=Timing.FREES_SPACE,
    )


async def run_due(ports: Ports, removable: Removable | None = None) -> None:
    """Finish all rounds that are due. Raises Rejected (a bucket was deleted), Unavailable, OutcomeUnknown."""
    has_more = True
    while has_more and ports.registry.status().is_leader:
        has_more = False
        after: BucketId | None = BucketId(0)
        while after is not None:
            found, after = await ports.registry.scan(partial(_due, after=after, now=_now(ports)))
            for bucket, cursor in found:
                if await must_wait(ports, Timing.FREES_SPACE):
                    return
                has_more |= await _turn(ports, bucket, cursor, removable)


def preview(reader: Reader, bucket: Bucket, document: Lifecycle, now: Instant) -> Preview:
    """Count what a round with these rules would delete, in a bounded number of rows. Changes nothing."""
    judge, counted = Judge(reader, bucket, document, now), Preview()
    rows_left = min(limits.lifecycle_preview_rows, limits.lifecycle_preview_checks // max(1, len(document.rules)))
    for prefix in _prefixes(_rules(judge, of_uploads=False)):
        page = listing.list_versions(reader, bucket.id, prefix, "", listing.Start(), max(1, rows_left))
        rows_left -= len(page.entries)
        counted.is_complete &= not page.is_truncated
        for entry, standing in zip(page.entries, _standings(judge, page.entries), strict=True):
            _count(counted, judge, entry, standing)
    rules = _rules(judge, of_uploads=True)
    for prefix in _prefixes(rules):
        rows_max = max(1, limits.lifecycle_page_rows // len(rules))
        steps, last = _of_uploads(reader, judge, rules, Cursor(now, b"", prefix=prefix), rows_max)
        counted.uploads_count += len(steps)
        counted.is_complete &= last is None
    return counted


def _count(counted: Preview, judge: Judge, entry: listing.Entry, standing: Standing) -> None:
    rules = [
        rule
        for rule in judge.rules
        if rule.matches(entry.key, entry.version)
        and any(not each.storage_class for each in (rule.noncurrent if standing.newer_count else rule.current))
    ]
    if entry.version.is_marker or not rules:
        return
    actions = (judge.action(rule, entry.key, entry.version, standing) for rule in rules)
    if not any(action is not None and not action.storage_class for action in actions):
        counted.later_count += 1
        return
    counted.versions_count += standing.newer_count > 0
    counted.objects_count += standing.newer_count == 0
    counted.bytes_count += entry.version.length


def _now(ports: Ports) -> Instant:
    return ports.registry.time().trusted


def _period_ms(reader: Reader) -> int:
    return queries.settings(reader).day_ms // limits.lifecycle_rounds_per_day


def _due(reader: Reader, after: BucketId, now: Instant) -> tuple[list[tuple[BucketId, Cursor]], BucketId | None]:
    """Some rounds to begin or continue, and after which bucket the others are; None: there are no others."""
    ruled, last = LIFECYCLE.buckets(reader, after, limits.lifecycle_page_rows)
    period_ms, found = _period_ms(reader), []
    for bucket in ruled:
        if imports.is_paused(reader, bucket):
            continue
        cursor = progress(reader, bucket).cursor
        mark = blake3(buckets.document(reader, bucket, LIFECYCLE.kind)).digest(MARK_BYTES)
        if cursor is not None and not cursor.is_finished:  # also under new rules, or frequent changes would starve it
            found.append((bucket, cursor))
        elif cursor is None or cursor.mark != mark or cursor.began_at // period_ms != now // period_ms:
            found.append((bucket, Cursor(now, mark)))
    return found, last


async def _turn(ports: Ports, bucket: BucketId, cursor: Cursor, removable: Removable | None) -> bool:
    """Work on some pages of a round. True: it has more."""
    for pages_left in reversed(range(limits.lifecycle_turn_pages)):
        if not ports.registry.status().is_leader:
            return False
        began = trio.current_time()
        page = await ports.registry.scan(partial(_page, bucket=bucket, cursor=cursor, now=_now(ports)))
        if page is None:
            return False
        await trio.sleep(limits.usage_rest_factor * (trio.current_time() - began))
        *first, last = page.batches or [()]
        for steps in first:
            await _propose(ports, RunLifecycle(bucket, steps, cursor), removable)
        cursor = page.cursor
        if last or cursor.is_finished or not pages_left:
            await _propose(ports, RunLifecycle(bucket, last, cursor), removable)
        if cursor.is_finished:
            ROUNDS.add(1)
            return False
    return True


async def _propose(ports: Ports, command: RunLifecycle, removable: Removable | None) -> None:
    if command.steps and removable is not None:
        command = replace(command, steps=await removable(command.bucket, command.steps))
    began, before = trio.current_time(), progress(ports.registry.view(), command.bucket).counts
    await ports.registry.propose(command)
    for done, count in progress(ports.registry.view(), command.bucket).counts.items():
        ACTIONS.add(count - before.get(done, 0), done.value)
    await trio.sleep(trio.current_time() - began)


def _page(reader: Reader, bucket: BucketId, cursor: Cursor, now: Instant) -> _Page | None:
    """What is due in the rows after a cursor. None: the bucket or its rules are gone."""
    found, document = queries.bucket_by_id(reader, bucket), LIFECYCLE.of(reader, bucket)
    if found is None or document is None:
        return None
    judge, start = Judge(reader, found, document, now), Cursor(cursor.began_at, cursor.mark)
    left = [
        replace(start, in_uploads=in_uploads, prefix=prefix)
        for in_uploads in (False, True)
        for prefix in _prefixes(_rules(judge, in_uploads))
        if (in_uploads, prefix) >= (cursor.in_uploads, cursor.prefix)
    ]
    here, *later = *left, replace(start, is_finished=True)
    if not later:
        return _Page([], here)
    if (here.in_uploads, here.prefix) == (cursor.in_uploads, cursor.prefix):
        here = cursor
    rules = [pair for pair in _rules(judge, here.in_uploads) if (pair[1].prefix or "").startswith(here.prefix)]
    rows_max = min(limits.lifecycle_page_rows, limits.scan_rows_max // len(rules))  # each row meets each rule
    steps, last = (_of_uploads if here.in_uploads else _of_versions)(reader, judge, rules, here, rows_max)
    batches = [tuple(steps[at : at + judge.steps_max]) for at in range(0, len(steps), judge.steps_max)]
    return _Page(batches, later[0] if last is None else replace(here, key=last[0], index=last[1]))


def _rules(judge: Judge, of_uploads: bool) -> _Rules:
    """The rules that act on uploads, or on versions."""
    return [
        (position, rule)
        for position, rule in enumerate(judge.rules)
        if rule.is_enabled
        and (rule.upload_days if of_uploads else rule.current or rule.noncurrent or rule.removes_markers)
    ]


def _prefixes(rules: _Rules) -> list[str]:
    """In order, without those that lie within another."""
    found: list[str] = []
    for prefix in sorted(rule.prefix or "" for _, rule in rules):
        if not found or not prefix.startswith(found[-1]):
            found.append(prefix)
    return found


def _of_versions(reader: Reader, judge: Judge, rules: _Rules, at: Cursor, rows_max: int) -> tuple[list[Step], _Last]:
    start = listing.Start(at.key, VersionId(at.index) if at.key else None)
    page = listing.list_versions(reader, judge.bucket.id, at.prefix, "", start, rows_max)
    steps = []
    for entry, standing in zip(page.entries, _standings(judge, page.entries), strict=True):
        due = [
            (precedence(action), position)
            for position, rule in rules
            if (action := judge.action(rule, entry.key, entry.version, standing)) is not None
        ]
        if due:
            steps.append(Step(entry.key, entry.version.id, max(due)[1]))
    return steps, (page.next_after, page.entries[-1].version.id) if page.is_truncated else None


def _standings(judge: Judge, entries: Sequence[listing.Entry]) -> Iterator[Standing]:
    """The neighbours in a page give the standing of a version. Only its ends need other rows."""
    for position, entry in enumerate(entries):
        if position in (0, len(entries) - 1):
            standing = judge.standing(entry.key, entry.version)
        elif entry.is_latest:
            is_alone = entry.version.is_marker and entries[position + 1].key != entry.key
            standing = Standing(entry.version.modified_at, is_alone=is_alone)
        else:
            standing = below(entries[position - 1].version, entry.version, standing.newer_count + 1)
        yield standing


def _of_uploads(reader: Reader, judge: Judge, rules: _Rules, at: Cursor, rows_max: int) -> tuple[list[Step], _Last]:
    start = listing.Marker(at.key, UploadId(at.index) if at.key else None)
    page = listing.list_uploads(reader, judge.bucket.id, at.prefix, "", start, rows_max)
    steps = []
    for entry in page.entries:
        due = [position for position, rule in rules if judge.aborts(rule, entry.key, entry.record.begun_at)]
        if due:
            steps.append(Step(entry.key, entry.id, due[0], is_upload=True))
    return steps, None if page.following is None else (page.following.key, page.entries[-1].id)
