"""Which versions a bucket has copied to its targets, and which wait.        Floor: registry (pure).

Called by: duties, operations, admin, lifecycle. A *link* is a bucket and one of its targets. It has a *copy* row for
each version that it covers, and two queues of the copies that need work: new ones and failed ones. `PlanCopies` fills
the first queue from the existing versions and then from the outbox, so a target that is down delays no other one.
Law: the versions of a key enter a queue oldest first, and a copy leaves the queues only when the target has what the
version has now, or when it is no longer wanted.
"""

import enum
from collections.abc import Iterator
from heapq import merge
from itertools import islice
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Versioning
from mys3d.model.capabilities import Capabilities
from mys3d.model.changes import Noted, Stream, What
from mys3d.model.names import NULL_VERSION, BucketId, Instant, ObjectKey, VersionId
from mys3d.model.objects import Edits, Origin, Version
from mys3d.model.replication import Replication, site_of
from mys3d.registry import bodies, buckets, faults, histories, keys, lost_copies, members, outbox, targets, versions
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.documents import Document
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

REPLICATION: Final = Document("replication", Replication, is_heeded=True)
CAPABILITIES: Final = Document("capabilities", Capabilities)  # by the name of the target
_LINKS_PER_ENTRY: Final = 64  # part of stored keys; also bounds the links of a bucket, with those that have ended
_COPIES, _NEW, _FAILED = b"c", b"n", b"f"  # after the link in a key
_FROM_THE_END: Final = b"\xff"  # above every object key: UTF-8 has no such byte


class Link(msgspec.Struct, array_like=True):
    id: int  # never used twice
    target: str  # empty: it has ended, and its rows are being removed
    since: int  # versions below this log index count as existing ones
    sequence: int = 0  # the last one that a job got
    passed: int = 0  # no new job is left up to this one: the store would step over each removed row
    pending_count: int = 0
    failed_count: int = 0
    waiting_bytes: int = 0  # of both
    copied_count: int = 0
    copied_bytes: int = 0
    skipped_count: int = 0  # because the target had a newer version
    trouble: str = ""  # why nothing can be sent
    swept: bytes = b""  # the last row that was removed after its end


class Plan(msgspec.Struct, array_like=True):
    """The row of a bucket that has links."""

    format: int
    bucket: BucketId
    changed_at: Instant
    cursor: bytes  # existing versions below it were not looked at yet; empty: all were
    links: list[Link]

    def link(self, link_id: int) -> Link | None:
        return next((each for each in self.links if each.id == link_id and each.target), None)


class State(enum.StrEnum):
    """What a target has of a version."""

    ABSENT = "a"
    PRESENT = "p"
    SKIPPED = "s"  # it had a later version first; this one is sent only if it becomes the newest here again
    REPLICA = "r"  # the version came from elsewhere, so only its changes are sent


class Remote(msgspec.Struct, frozen=True, array_like=True):
    """What is known of a version at a target."""

    state: State = State.ABSENT
    edits: Edits = Edits()  # that the copy has, or its upload
    version: str = ""  # its id there; empty: it has none, or it is not known
    upload: str = ""  # the id of its unfinished upload in parts


class Copy(msgspec.Struct, frozen=True, array_like=True):
    format: int
    origin: Origin
    remote: Remote
    sequence: int = 0  # of its job; 0: it has none
    has_failed: bool = False  # which queue the job is in
    is_deleted: bool = False  # the version is gone, and the copy has to follow
    is_resent: bool = False  # it is absent, and has to replace what the target has; `remote.version` names that


class Backoff(msgspec.Struct, frozen=True, array_like=True):
    """When a failed job runs again."""

    attempts_count: int
    retry_at: Instant | None  # None: the refusal is permanent
    circumstances: int  # a checksum of what decided the failure; when that changes, the job runs at once


class Job(msgspec.Struct, frozen=True, array_like=True):
    format: int
    sequence: int
    key: ObjectKey
    version: VersionId
    since: Instant
    size: int  # bytes to send
    failure: str = ""
    backoff: Backoff | None = None  # None: it runs with each pass over its queue
    replaces: str = ""  # after a restore: the ETag of a deleted version, which the target may still show


_plan: Final = decoder(Plan).decode
_copy: Final = decoder(Copy).decode
_job: Final = decoder(Job).decode


def _plan_key(bucket: int) -> bytes:
    return keys.REPLICATION_PLANS + keys.number(bucket)


def _rows_key(link: int, kind: bytes = b"") -> bytes:
    return keys.REPLICATION_LINKS + keys.number(link) + kind


def _copy_key(link: int, key: ObjectKey, version: int) -> bytes:
    return _rows_key(link, _COPIES) + keys.name(BucketId(0), key)[8:] + keys.number(version)


def _job_key(link: int, has_failed: bool, sequence: int) -> bytes:
    return _rows_key(link, _FAILED if has_failed else _NEW) + keys.number(sequence)


def plan(reader: Reader, bucket: BucketId) -> Plan | None:
    row = reader.get(_plan_key(bucket))
    return None if row is None else _plan(row)


def plans(reader: Reader) -> Iterator[Plan]:
    """At most `limits.replicated_buckets_max`."""
    return (_plan(row) for _, row in reader.scan(*keys.stretch(keys.REPLICATION_PLANS)))


def copy_of(reader: Reader, link: int, key: ObjectKey, version: VersionId) -> Copy | None:
    row = reader.get(_copy_key(link, key, version))
    return None if row is None else _copy(row)


def neighbours(
    reader: Reader, link: int, key: ObjectKey, version: int, *, older: bool
) -> Iterator[tuple[VersionId, Copy]]:
    """The copies of the older or newer versions of a key, the nearest first."""
    bounds = (0, version) if older else (version + 1, faults.NUMBER_STOP)
    start, stop = (_copy_key(link, key, each) for each in bounds)
    for row_key, row in islice(reader.scan(start, stop, reverse=older), limits.replication_step_max):
        yield VersionId(int.from_bytes(row_key[-8:], "big")), _copy(row)


def outermost_copies(reader: Reader, link: int, *, last: bool) -> Iterator[tuple[ObjectKey, VersionId]]:
    """The versions that have the first or the last copy rows of a link, in the order of their keys."""
    start, stop = keys.stretch(_rows_key(link, _COPIES))
    for row_key, _ in islice(reader.scan(start, stop, reverse=last), limits.replication_step_max):
        name = keys.number(0) + row_key[len(start) : -8]
        yield ObjectKey(keys.key_of(name)), VersionId(int.from_bytes(row_key[-8:], "big"))


def job_of(reader: Reader, link: int, copy: Copy) -> Job | None:
    row = reader.get(_job_key(link, copy.has_failed, copy.sequence))
    return None if row is None else _job(row)


def jobs(reader: Reader, link: Link, has_failed: bool, after: int, limit: int) -> list[Job]:
    """The oldest jobs of one queue whose sequence number is above `after`."""
    after = after if has_failed else max(after, link.passed)
    rows = reader.scan(_job_key(link.id, has_failed, after + 1), _job_key(link.id, has_failed, faults.NUMBER_STOP))
    return [_job(row) for _, row in islice(rows, limit)]


def lag(reader: Reader, found: Plan, link: Link) -> tuple[int, Instant | None]:
    """How many changes a link has not tried yet, and since when the oldest one waits, failed ones included."""
    queues = [has_failed for has_failed, count in ((False, link.pending_count), (True, link.failed_count)) if count]
    times = [job.since for has_failed in queues for job in jobs(reader, link, has_failed, 0, 1)]
    backlog = outbox.backlog(reader, Stream.REPLICATION, found.bucket)
    times += [found.changed_at] if found.cursor else []
    times += [] if backlog is None else [backlog.oldest_at]
    return link.pending_count + (0 if backlog is None else backlog.count), min(times, default=None)


def is_used(reader: Reader) -> bool:
    return next(reader.scan(*keys.stretch(keys.REPLICATION_PLANS)), None) is not None


def needs_planning(reader: Reader, found: Plan, changes_min: int = 1) -> bool:
    """True when `PlanCopies` has work. Fewer than `changes_min` changes do not count."""
    if found.cursor or not found.links or not all(link.target for link in found.links):
        return True
    backlog = outbox.backlog(reader, Stream.REPLICATION, found.bucket)
    has_ended = Stream.REPLICATION not in buckets.streams(reader, found.bucket)  # with its bucket
    return has_ended or (backlog is not None and backlog.count >= changes_min)


def is_behind(copy: Copy, version: Version) -> bool:
    state = copy.remote.state
    return state is State.ABSENT or (state in (State.PRESENT, State.REPLICA) and copy.remote.edits != version.edits)


class SetReplication(msgspec.Struct, frozen=True, array_like=True, tag="replication"):
    """Replace the rules of a bucket, and look at its existing versions again. Without rules, replication ends.

    Refused: NO_SUCH_BUCKET, NOT_VERSIONED, NO_SUCH_TARGET (or it is not for this bucket), TOO_MANY.
    """

    bucket: BucketId
    replication: Replication
    resynced: str = ""  # a target that gets everything again

    def fault(self) -> str:
        names = self.replication.targets()
        if len(names) > limits.replication_targets_max:
            return f"{len(names)} targets"
        return faults.names(*names) or REPLICATION.put(self.bucket, self.replication).fault()

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket, names = buckets.bucket_by_id(tx, self.bucket), self.replication.targets()
        if bucket is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        if names and bucket.versioning is not Versioning.ENABLED:
            return Rejected(Reason.NOT_VERSIONED, bucket.name)
        found = plan(tx, self.bucket)
        if found is None and not names:
            return REPLICATION.drop(self.bucket).apply(tx, at)
        if found is None and sum(1 for _ in plans(tx)) >= limits.replicated_buckets_max:
            return Rejected(Reason.TOO_MANY, f"at most {limits.replicated_buckets_max} buckets are replicated")
        kept = [name for name in names if name != self.resynced]
        links = [each if each.target in kept else replace(each, target="") for each in (found.links if found else ())]
        for position, name in enumerate(names):
            if any(each.target == name for each in links):
                continue
            target = targets.target(tx, name)
            if target is None or not targets.may_use(tx, bucket, target):
                return Rejected(Reason.NO_SUCH_TARGET, f"{bucket.name} may use no target {name}")
            links.append(Link(at.index * _LINKS_PER_ENTRY + position, name, 0 if name == self.resynced else at.index))
        if len(links) > _LINKS_PER_ENTRY:
            return Rejected(Reason.TOO_MANY, "the rows of earlier targets are still being removed: try again later")
        tx.put(_plan_key(self.bucket), encode(Plan(FORMAT, self.bucket, at.now, _FROM_THE_END, links)))
        document = REPLICATION.put(self.bucket, self.replication) if names else REPLICATION.drop(self.bucket)
        return document.apply(tx, at)


class PlanCopies(msgspec.Struct, frozen=True, array_like=True, tag="plan-copies"):
    """One step: queue some existing versions or changes of a bucket, and remove some rows of a link that has ended."""

    bucket: BucketId

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = plan(tx, self.bucket)
        if found is None:
            return Applied(at.index)
        planner = _Planner(tx, found)
        count = limits.replication_step_max // max(1, len(planner.links))
        if found.cursor and planner.links:
            planner.walk(count)
        else:
            changes = outbox.noted(tx, Stream.REPLICATION, self.bucket, 0, count)
            for change in changes:
                planner.follow(change)
            outbox.drop(tx, Stream.REPLICATION, self.bucket, tuple(change.sequence for change in changes))
        planner.sweep()
        if found.links or outbox.backlog(tx, Stream.REPLICATION, self.bucket) is not None:
            tx.put(_plan_key(self.bucket), encode(found))
        else:
            tx.delete(_plan_key(self.bucket))
        return Applied(at.index)


def note_replica(tx: Transaction, at: Moment, bucket: BucketId, key: ObjectKey, version: Version) -> None:
    """Keep the origin of a new replica at once: it could be deleted before the outbox is read."""
    if (found := plan(tx, bucket)) is not None:
        _Planner(tx, found).cover(key, version, at.now)
        tx.put(_plan_key(bucket), encode(found))


class _Planner:
    """Changes the rows of a bucket's links, and their counts in `found`, which the caller stores."""

    def __init__(self, tx: Transaction, found: Plan) -> None:
        bucket = buckets.bucket_by_id(tx, found.bucket)
        if bucket is None or REPLICATION.kind not in bucket.heeded:
            found.links = [replace(link, target="") for link in found.links]
        self._tx, self._plan = tx, found
        self._site = "" if bucket is None else site_of(bucket)
        self._rules = REPLICATION.of(tx, found.bucket) or Replication()
        self.links: Final = [link for link in found.links if link.target]
        self._horizons: dict[int, int] = {}

    def walk(self, count: int) -> None:
        """Walk backwards: that is the direction in which the versions of a key come oldest first."""
        rows = list(islice(merge(self._below(keys.LIVE), self._below(keys.VERSIONS), reverse=True), count))
        for _, key, row in rows:
            self.cover(key, versions.decode_version(row), self._plan.changed_at)
        self._plan.cursor = rows[-1][0] if len(rows) == count else b""

    def _below(self, table: bytes) -> Iterator[tuple[bytes, ObjectKey, bytes]]:
        start = table + keys.number(self._plan.bucket)
        for key, row in self._tx.scan(start, start + self._plan.cursor, reverse=True):
            yield key[len(start) :], ObjectKey(keys.key_of(key[1:] if table == keys.LIVE else key[1:-8])), row

    def follow(self, noted: Noted) -> None:
        what, since = noted.change.what, noted.change.at
        version = versions.made_at(self._tx, noted.bucket, noted.key, noted.version)
        if version is not None:
            self.cover(noted.key, version, since)
        elif what in (What.DELETE, What.EXPIRE):
            for link in self.links:
                self._follow_removal(link, noted)
            self._revive(noted)

    def _revive(self, noted: Noted) -> None:
        """A removal may uncover a version that was skipped."""
        newest = versions.newest(self._tx, noted.bucket, noted.key)
        for link in self.links:
            if newest is not None and copy_of(self._tx, link.id, noted.key, newest.id) is not None:
                self.cover_in(link, noted.key, newest, noted.change.at)

    def _follow_removal(self, link: Link, noted: Noted) -> None:
        tx, place = self._tx, _copy_key(link.id, noted.key, noted.version)
        copy = copy_of(tx, link.id, noted.key, noted.version)
        if copy is None:
            return
        if not (self._needs_job(link, noted, copy) or copy.remote.upload) or copy.remote.state is State.SKIPPED:
            _dequeue(tx, link, copy)
            tx.delete(place)
            return
        if not copy.sequence:  # a job that is running keeps its number, and reports the id of what it made
            history = histories.current(tx)  # after an older deletion, the same bytes may have been uploaded again
            etag = noted.change.etag if history and noted.index > history.branch.index else ""
            job = Job(FORMAT, 0, noted.key, noted.version, noted.change.at, 0, replaces=etag)
            copy = _enqueue(tx, link, copy, job)
        tx.put(place, encode(replace(copy, is_deleted=True)))

    def _needs_job(self, link: Link, noted: Noted, copy: Copy) -> bool:
        """True when the removal of a version may require a change at the target."""
        is_copied = noted.change.what is What.DELETE and self._rules.copies_deletes(link.target, noted.key)
        if members.lowest_level(self._tx) < members.REPLICA_REPAIRS:
            return is_copied
        if noted.change.what is not What.DELETE or self._was_never_sent(link, copy):
            return False
        return is_copied or versions.newest(self._tx, noted.bucket, noted.key) is not None

    def _was_never_sent(self, link: Link, copy: Copy) -> bool:
        """The leader starts only the first jobs of the queue. Dropping the later ones of deleted versions keeps the
        queue of an unreachable target from growing beyond the bucket itself."""
        if copy.remote.state is not State.ABSENT or copy.has_failed or copy.is_resent:
            return False
        if link.id not in self._horizons:
            first = jobs(self._tx, link, False, 0, limits.replication_step_max)
            self._horizons[link.id] = first[-1].sequence if len(first) == limits.replication_step_max else 0
        return 0 < self._horizons[link.id] < copy.sequence

    def cover(self, key: ObjectKey, version: Version, since: Instant) -> None:
        """Give a version its copy in each link that wants it, and a job where the copy is behind."""
        for link in self.links:
            self.cover_in(link, key, version, since)

    def cover_in(self, link: Link, key: ObjectKey, version: Version, since: Instant) -> None:
        before = copy = copy_of(self._tx, link.id, key, version.id)
        if copy is None:
            if self._rules.rule_for(link.target, key, version, link.since) is None:
                return
            state = State.REPLICA if version.is_replica else State.ABSENT
            copy = Copy(FORMAT, histories.origin_of(self._tx, self._site, version), Remote(state))
        if copy.remote.state is State.SKIPPED and versions.newest(self._tx, self._plan.bucket, key) == version:
            copy = replace(copy, remote=Remote())
        if not copy.sequence and is_behind(copy, version):
            size = version.length if copy.remote.state is State.ABSENT else 0
            copy = _enqueue(self._tx, link, copy, Job(FORMAT, 0, key, version.id, since, size))
        if copy is not before:
            self._tx.put(_copy_key(link.id, key, version.id), encode(copy))

    def sweep(self) -> None:
        link = next((each for each in self._plan.links if not each.target), None)
        if link is None:
            return
        start, stop = keys.stretch(_rows_key(link.id))
        rows = list(islice(self._tx.scan(max(start, link.swept), stop), limits.replication_step_max))
        for key, _ in rows:
            self._tx.delete(key)
            link.swept = key
        if len(rows) < limits.replication_step_max:
            self._plan.links.remove(link)


def _enqueue(tx: Transaction, link: Link, copy: Copy, job: Job) -> Copy:
    """A job without a sequence number goes to the end."""
    if not job.sequence:
        link.sequence += 1
        job = replace(job, sequence=link.sequence)
    tx.put(_job_key(link.id, bool(job.failure), job.sequence), encode(job))
    _count(link, job, 1)
    return replace(copy, sequence=job.sequence, has_failed=bool(job.failure))


def _dequeue(tx: Transaction, link: Link, copy: Copy) -> Copy:
    place = _job_key(link.id, copy.has_failed, copy.sequence)
    if (row := tx.get(place)) is not None:
        tx.delete(place)
        _count(link, _job(row), -1)
    return replace(copy, sequence=0, has_failed=False)


def _count(link: Link, job: Job, step: int) -> None:
    link.failed_count += step if job.failure else 0
    link.pending_count += 0 if job.failure else step
    link.waiting_bytes += step * job.size


class CopyResult(msgspec.Struct, frozen=True, array_like=True):
    """What came of a job. One that names an upload and no failure is still running."""

    sequence: int
    remote: Remote | None  # None: the copy is deleted, or no longer wanted
    failure: str = ""
    backoff: Backoff | None = None
    origin: Origin | None = None  # under which it was sent, if not its own


class RecordCopies(msgspec.Struct, frozen=True, array_like=True, tag="copied"):
    """Store the results of jobs, and the state of their target. Results of jobs that have ended are ignored."""

    bucket: BucketId
    link: int
    results: tuple[CopyResult, ...]
    trouble: str = ""

    def fault(self) -> str:
        if len(self.results) > limits.replication_step_max:
            return f"{len(self.results)} results"
        numbers = (self.bucket, self.link, *(result.sequence for result in self.results))
        return next(filter(None, map(faults.number, numbers)), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = plan(tx, self.bucket)
        link = None if found is None else found.link(self.link)
        if found is None or link is None:
            return Applied(at.index)
        link.trouble, planner = self.trouble, _Planner(tx, found)
        for result in self.results:
            row = tx.get(_job_key(link.id, False, result.sequence)) or tx.get(_job_key(link.id, True, result.sequence))
            if row is not None:
                _record(tx, at, link, job := _job(row), result)
                version = versions.made_at(tx, self.bucket, job.key, job.version)
                if version is not None:  # it, or the rules, may have changed while it was sent
                    planner.cover_in(link, job.key, version, at.now)
        link.passed = next((job.sequence - 1 for job in jobs(tx, link, False, 0, 1)), link.sequence)
        tx.put(_plan_key(self.bucket), encode(found))
        return Applied(at.index)


def _record(tx: Transaction, at: Moment, link: Link, job: Job, result: CopyResult) -> None:
    place, before = _copy_key(link.id, job.key, job.version), copy_of(tx, link.id, job.key, job.version)
    assert before is not None, "a job has its copy"
    copy = _dequeue(tx, link, before)
    if result.remote is None:
        tx.delete(place)
        return
    copy = replace(copy, remote=result.remote, is_resent=copy.is_resent and result.remote.state is State.ABSENT)
    copy = replace(copy, origin=result.origin or copy.origin)
    if result.failure:
        copy = _enqueue(tx, link, copy, replace(job, failure=result.failure, backoff=result.backoff))
    elif result.remote.upload:
        copy = _enqueue(tx, link, copy, job)
    elif copy.is_deleted:
        copy = _enqueue(tx, link, copy, Job(FORMAT, 0, job.key, job.version, at.now, 0))
    if before.remote.state is State.ABSENT:
        if result.remote.state is State.PRESENT:
            lost_copies.note_sent(tx, link.id, job.key, job.version, has_id=bool(result.remote.version))
        link.copied_count += result.remote.state is State.PRESENT
        link.copied_bytes += job.size if result.remote.state is State.PRESENT else 0
        link.skipped_count += result.remote.state is State.SKIPPED
    tx.put(place, encode(copy))


class ResendCopies(msgspec.Struct, frozen=True, array_like=True, tag="resend-copies"):
    """Send a version again because the target lacks it, and then the newer versions of its key, to keep their order.

    Refused: TOO_MANY (newer versions).
    """

    bucket: BucketId
    link: int
    key: ObjectKey
    version: VersionId
    replaces: str = ""  # as in `Job`

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or faults.number(self.link) or faults.number(self.version)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = plan(tx, self.bucket)
        link = None if found is None else found.link(self.link)
        first = None if link is None else copy_of(tx, link.id, self.key, self.version)
        if found is None or link is None or first is None:
            return Applied(at.index)
        newer = list(neighbours(tx, link.id, self.key, self.version, older=False))
        if len(newer) == limits.replication_step_max and not all(each.is_deleted for _, each in newer):
            return Rejected(Reason.TOO_MANY, f"its key has {len(newer)} or more newer versions")
        for version_id, copy in [(self.version, first), *newer]:
            version = versions.made_at(tx, self.bucket, self.key, version_id)
            if version is not None and copy.remote.state in (State.PRESENT, State.SKIPPED):
                absent = replace(_dequeue(tx, link, copy), remote=Remote(version=copy.remote.version), is_resent=True)
                job = Job(FORMAT, 0, self.key, version_id, at.now, version.length, replaces=self.replaces)
                tx.put(_copy_key(link.id, self.key, version_id), encode(_enqueue(tx, link, absent, job)))
        tx.put(_plan_key(self.bucket), encode(found))
        return Applied(at.index)


class GiveUpVersion(msgspec.Struct, frozen=True, array_like=True, tag="give-up"):
    """Remove a version whose bytes are lost, and leave its copies at the targets. Refused: NO_SUCH_VERSION, LOCKED."""

    bucket: BucketId
    key: ObjectKey
    version: VersionId  # the entry that made it

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or faults.number(self.version)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        lost = versions.made_at(tx, self.bucket, self.key, self.version)
        if lost is None:
            return Rejected(Reason.NO_SUCH_VERSION, self.key)
        if at.is_locked(lost):
            return Rejected(Reason.LOCKED, "it is locked")
        if (found := plan(tx, self.bucket)) is not None:
            for link in found.links:
                if (copy := copy_of(tx, link.id, self.key, lost.id)) is not None:
                    _dequeue(tx, link, copy)
                    tx.delete(_copy_key(link.id, self.key, lost.id))
                    if link.target:
                        self._protect(tx, link, copy)
            tx.put(_plan_key(self.bucket), encode(found))
        named, room = NULL_VERSION if lost.is_null else lost.id, bodies.Room(1, limits.version_rows_max)
        return Applied(at.index, versions.remove_version(tx, at, self.bucket, self.key, named, room))

    def _protect(self, tx: Transaction, link: Link, copy: Copy) -> None:
        """Note a copy that the target may still have, and that no id tells apart from those of older versions."""
        known = CAPABILITIES.of(tx, self.bucket, link.target)
        if known is not None and (known.is_mys3d or (known.obeys_version_ids and copy.remote.version)):
            return
        newer = neighbours(tx, link.id, self.key, self.version, older=False)
        ids = [each.remote.version for _, each in newer if each.remote.state is State.PRESENT]
        if (copy.remote.state is State.PRESENT or copy.is_resent) and all(ids):
            lost_copies.keep(tx, link.id, self.key, self.version, is_covered=bool(ids))


def check_replication(reader: Reader) -> Iterator[str]:
    """Each row belongs to a link, jobs and copies name each other, and a link has the jobs that it counts."""
    links = {link.id: link for found in plans(reader) for link in found.links}
    for key, row in reader.scan(*keys.stretch(keys.REPLICATION_LINKS)):
        link = links.get(keys.body_id(key))
        if link is None:
            yield f"row {key.hex()}: it belongs to no link"
        elif link.target and key[9:10] == _COPIES:
            found = _copy(row)
            needs_job = found.sequence or found.is_deleted or found.remote.state is State.ABSENT
            if needs_job and reader.get(_job_key(link.id, found.has_failed, found.sequence)) is None:
                yield f"copy {key.hex()}: it waits and has no job"
        elif link.target and key[9:10] != lost_copies.KIND:
            _count(link, job := _job(row), -1)
            copy = copy_of(reader, link.id, job.key, job.version)
            if copy is None or _job_key(link.id, copy.has_failed, copy.sequence) != key:
                yield f"job {key.hex()}: its copy does not name it"
    for link in links.values():
        if link.target and (link.pending_count or link.failed_count or link.waiting_bytes):
            yield f"link {link.id}: its queues do not have the jobs that it counts"
