"""Decides when a failed replication job runs again.

Invariant: a transient failure is retried with exponential backoff, a denial a few times, and a permanent refusal not at
all. Any of them runs again at once when the target is probed again, or the rules or the version change.
"""

import zlib
from typing import Final

from mys3d import limits
from mys3d.duties.replication.remote_bucket import is_temporary
from mys3d.duties.replication.route import Blocked, Unsupported, is_covered
from mys3d.model.names import BucketId, Instant
from mys3d.registry import members, replication, versions
from mys3d.registry.replication import CAPABILITIES, Backoff, Job, Link
from mys3d.registry.transaction import Reader
from mys3d.remote.errors import ChecksumMismatch, Refused
from mys3d.runtime.backoff import backoff_delay

# Refusals that an administrator of the target usually ends soon, or that a new upload may get past.
_DENIALS: Final = (401, 403, 404, 409)


def circumstances(reader: Reader, bucket: BucketId, link: Link, job: Job) -> int:
    """A checksum of everything here that could give a job another outcome."""
    plan, capabilities = replication.plan(reader, bucket), CAPABILITIES.of(reader, bucket, link.target)
    copy = replication.copy_of(reader, link.id, job.key, job.version)
    version = versions.made_at(reader, bucket, job.key, job.version)
    facts = (
        plan and plan.changed_at,
        capabilities and capabilities.probed_at,
        copy and copy.is_deleted,
        version and (version.edits.tags, version.edits.retention, version.edits.hold),
        is_covered(reader, bucket, link.id, job.key, job.version),
    )
    return zlib.crc32(repr(facts).encode())


def is_due(reader: Reader, bucket: BucketId, link: Link, job: Job, now: Instant) -> bool:
    backoff = job.backoff
    if backoff is None or (backoff.retry_at is not None and backoff.retry_at <= now):
        return True
    return backoff.circumstances != circumstances(reader, bucket, link, job)


def after(reader: Reader, error: Exception, job: Job, at_start: int, now: Instant) -> Backoff | None:
    """`at_start`: the circumstances when the attempt began. None: the job sent nothing, and runs with each pass."""
    is_waiting = isinstance(error, Blocked) and not isinstance(error, Unsupported)
    if is_waiting or members.lowest_level(reader) < members.REPLICA_REPAIRS:
        return None
    count = 1 + (job.backoff.attempts_count if job.backoff and job.backoff.circumstances == at_start else 0)
    if _is_final(error, count):
        return Backoff(count, None, at_start)
    seconds = backoff_delay(count - 1, limits.replication_backoff_seconds_min, limits.replication_backoff_seconds_max)
    return Backoff(count, Instant(now + int(1000 * seconds)), at_start)


def _is_final(error: Exception, attempts_count: int) -> bool:
    if isinstance(error, Refused):
        if is_temporary(error):
            return False
        return error.status not in _DENIALS or attempts_count >= limits.replication_denials_max
    if isinstance(error, ChecksumMismatch):
        return attempts_count >= limits.replication_denials_max
    return isinstance(error, Unsupported)
