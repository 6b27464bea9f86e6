"""Plans, copies or compares one key.

Invariant: all three follow the same steps, so a plan counts what a pass would do, and a comparison finds what is left
to do. Nothing is deleted, and no difference is reported, before both sides of that key were read again.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Final

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected, S3Error, Unavailable, message_of, refusal_as_cause
from mys3d.importer.deletions import Deletions
from mys3d.importer.matching import PLACEHOLDER, Matching, is_same, unequal_details
from mys3d.importer.retries import with_retries
from mys3d.importer.source import NULL, Changed, Details, History, Source, SourceVersion, Unreadable
from mys3d.importer.transfer import Transfers
from mys3d.messages import Message
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.imports import Claim, Import, Imported, Phase, Totals
from mys3d.model.locks import Lock
from mys3d.model.names import BucketId, Instant, ObjectKey, VersionId
from mys3d.model.objects import Version
from mys3d.ports import ObjectPorts
from mys3d.registry import imported, queries, versions
from mys3d.registry.commands import DeleteImported, ImportMarker, NoteNotImported, UpdateImported
from mys3d.registry.imported import LocalKey
from mys3d.registry.transaction import Reader
from mys3d.s3 import version_ids

_WRITTEN_HERE: Final = Message("imports.written-here")
_ONLY_HERE: Final = Message("imports.only-here")
_EMPTIED: Final = Message("imports.source-emptied")
_NOT_PLANNED: Final = Message("imports.not-planned")
_RECREATED: Final = Message("imports.bucket-recreated")
_NOT_SERVED: Final = Message("imports.not-served")
_REFUSALS: Final = {
    Reason.QUOTA_EXCEEDED: Message("imports.over-quota"),
    Reason.LOCKED: Message("imports.locked"),
    Reason.NOT_VERSIONED: Message("imports.not-versioned"),
    Reason.NOT_LOCKABLE: Message("imports.not-lockable"),
    Reason.TOO_LARGE: Message("imports.row-too-large"),
    Reason.INVALID_COMMAND: Message("imports.not-storable"),
}


@dataclass(slots=True)
class Result:
    """What was done with one key, or would be."""

    totals: Totals = field(default_factory=Totals)
    obstacle: str = ""  # why it will not be as at the source
    todo: str = ""  # the first thing that a pass changes
    dropped: str = ""  # which metadata of a version its copy lacks
    has_missed: bool = False  # an attempt did not find a version that the source had listed
    spare_count: int = 0  # of the planned deletions, those with which nothing is lost

    def count(self, **added: int) -> None:
        self.totals += Totals(**added)


class Keys:
    """The keys of one bucket in one walk. `bucket`: None if it does not exist here yet."""

    def __init__(
        self, job: Import, source: Source, transfers: Transfers, deletions: Deletions, name: str,
        bucket: Bucket | None, *, is_emptied: bool,
    ) -> None:  # fmt: skip
        self.job, self.source, self.transfers, self.name, self.bucket = job, source, transfers, name, bucket
        self.ports: Final[ObjectPorts] = transfers.ports
        self.digest: Final = imported.digest(source.identity)
        self.deletions: Final = deletions
        self.is_emptied: Final = is_emptied
        self.writes: Final = job.phase is Phase.COPYING
        self.asks_for_details: Final = job.phase is Phase.COMPARING or job.pass_number > 1

    async def settle(self, key: str, history: History | None, local: LocalKey | None) -> Result:
        """`history`, `local`: as they were listed; None: unknown. Raises Rejected, Unavailable, OutcomeUnknown."""
        done = Result()
        if not 1 <= len(key.encode()) <= limits.key_bytes_max:
            return Result(Totals(keys=1), str(Message("imports.key-too-long", most=limits.key_bytes_max)))
        if key.startswith("/") and self._drops_leading_slash():
            return Result(Totals(keys=1), str(Message("leading_slashes.not-imported", bucket=self.name)))
        if history is None and local is not None and not local.ledger and self.job.phase is not Phase.COMPARING:
            return done
        listed = [(history, local)]

        async def attempt() -> Result:
            for _ in range(limits.import_attempts_max):
                try:
                    return await self._attempt(ObjectKey(key), done, *(listed.pop() if listed else (None, None)))
                except Changed:
                    done.has_missed = True
                except _Stale:
                    continue
                except Unreadable as error:
                    return Result(done.totals + Totals(keys=1), str(error))
            return Result(done.totals + Totals(keys=1), todo=str(Message("imports.keeps-changing")))

        return await with_retries(attempt)

    def _drops_leading_slash(self) -> bool:
        view = self.ports.registry.view()
        bucket = None if self.bucket is None else queries.bucket_by_id(view, self.bucket.id)
        return (bucket or queries.settings(view)).drops_leading_slash

    async def _attempt(self, key: ObjectKey, done: Result, history: History | None, local: LocalKey | None) -> Result:
        is_fresh = history is None
        if local is None:
            await self.ports.registry.barrier()
            local = await self.ports.registry.scan(partial(_local, bucket=self.bucket, key=key))
        history = history or await self.source.history(self.name, key)
        if history.obstacle or not local.is_complete:
            raise Unreadable(
                history.obstacle or Message("imports.too-many-versions", most=limits.import_key_versions_max)
            )
        matching = Matching(local, self.digest)
        stamps = matching.stamps_of(history.versions)
        if matching.is_own and (gone := matching.other_than(stamps)):
            if self.writes and not is_fresh:
                raise _Stale
            if stamps or not self.job.options.keeps_deleted:
                await self._require_same_bucket(gone)
        steps = _Steps(self, key, matching, done if self.writes else Result(has_missed=done.has_missed))
        steps.result.obstacle = ""
        try:
            await (steps.follow(history, stamps) if matching.is_own else steps.compare(history))
        except Rejected as refusal:
            if refusal.reason is Reason.KEY_CHANGED:
                raise _Stale from refusal
            if refusal.reason in (Reason.NO_SUCH_IMPORT, Reason.NO_SUCH_BUCKET):
                raise
            raise Unavailable(refusal_as_cause(refusal)) from refusal  # such as a bucket that has just begun to encrypt
        result = steps.result
        if self.job.phase is Phase.COMPARING and not is_fresh and (result.todo or result.obstacle):
            raise _Stale
        size = sum(each.size for each in history.versions)
        result.count(keys=int(bool(stamps)), versions=len(stamps), bytes=size)
        return result

    async def _require_same_bucket(self, gone: list[Version]) -> None:
        """Before these versions are deleted, overwritten or hidden. Raises Unreadable, Unusable, Unavailable."""
        assert self.bucket is not None, "it has versions"
        if self.writes:
            await self.deletions.confirm_source()
        if self.deletions.is_recreated(self.bucket, gone):
            raise Unreadable(_RECREATED)


class _Stale(Exception):
    """Both sides of the key have to be read again."""


def _local(reader: Reader, bucket: Bucket | None, key: ObjectKey) -> LocalKey:
    return LocalKey(key) if bucket is None else imported.local_key(reader, bucket.id, key)


class _Steps:
    """One attempt at one key."""

    def __init__(self, keys: Keys, key: ObjectKey, matching: Matching, result: Result) -> None:
        self._keys, self._ports, self._key, self._matching, self.result = keys, keys.ports, key, matching, result
        self._claim = Claim(keys.job.id, keys.digest, matching.newest)
        self._bucket_id: Final = BucketId(0) if keys.bucket is None else keys.bucket.id

    async def compare(self, history: History) -> None:
        """Of a key that is not the import's to change."""
        here, there = self._matching.local.versions, history.versions
        if not there and here:
            self._leave_out(_WRITTEN_HERE if self._matching.is_imported else _ONLY_HERE)
        elif len(here) != len(there) or not all(map(is_same, here, there)):
            self._leave_out(_WRITTEN_HERE)
        elif not self._keys.writes:
            for own, other in zip(here, there, strict=True):
                await self._compare_details(own, other)

    async def follow(self, history: History, stamps: list[bytes]) -> None:
        """Of a key that only this source has written to."""
        matching, has_current, has_any = self._matching, True, False
        last_here = max((position for position, stamp in enumerate(stamps) if matching.has(stamp)), default=0)
        own, not_added = None, set[bytes]()
        for position, (version, stamp) in enumerate(zip(history.versions, stamps, strict=True)):
            if (own := matching.take(stamp)) is not None:
                await self._update(own, version)
                has_current = True
            elif self._keys.job.options.keeps_deleted and matching.is_deleted_by(version):
                has_current = True
            elif matching.was_deleted(stamp):
                has_current = self._leave_out(Message("imports.deleted-here", version=_named(version)))
            elif position < last_here and matching.is_pinned(self._ports.clock.now()):
                has_current = self._leave_out(Message("imports.beneath-locked", version=_named(version)))
            else:
                has_current = await self._add(version, stamp)
            has_any |= has_current
            if not has_current:
                not_added.add(stamp)
        if has_current:
            await self._delete_surplus({*stamps, PLACEHOLDER}, not_added, own)
        elif has_any or matching.local.versions:
            await self._hide_older(history.versions[-1])

    async def _delete_surplus(self, known: set[bytes], not_added: set[bytes], current: Version | None) -> None:
        """`current`: the copy of the source's newest version, if it was here before."""
        for own in self._matching.surplus():
            stamp = self._matching.stamp(own)
            hides = own.is_marker and current is not None and not current.is_marker and own.id > current.id
            is_kept = self._keys.job.options.keeps_deleted and stamp not in known and not hides
            if not is_kept and stamp not in not_added:  # a copy that is out of order may be the only readable one
                await self._delete(own, is_spare=stamp in known)

    def _require_second_miss(self) -> None:
        """Raises Changed, unless the key was listed again after a version was not found."""
        if not self.result.has_missed:
            raise Changed

    def _leave_out(self, why: Message | str) -> bool:
        """`why`: text if it comes from a listing, or from the row of an earlier failure."""
        self.result.obstacle = self.result.obstacle or str(why)
        return False

    def _note(self, todo: Message, **counts: int) -> None:
        self.result.todo = self.result.todo or str(todo)
        self.result.count(**counts)

    def _note_dropped(self, version: SourceVersion, details: Details | None) -> None:
        if details is not None and details.dropped:
            dropped = Message("imports.metadata-dropped", version=_named(version), names=details.dropped)
            self.result.dropped = str(dropped)

    async def _add(self, version: SourceVersion, stamp: bytes) -> bool:
        """False: it cannot be imported."""
        is_null, matching = version.id == NULL, self._matching
        why = version.obstacle
        if is_null and any(each.is_null and not matching.is_untouched(each) for each in matching.local.versions):
            why = str(Message("imports.replaced-changed"))
        elif not why and self._keys.job.phase is Phase.COMPARING:
            why = matching.failure_of(stamp)
        elif not why and self._keys.writes:
            why = await self._attempt(partial(self._write, version, stamp))
            if why and why != matching.failure_of(stamp):
                text = why[: limits.import_text_chars_max]
                await self._ports.registry.propose(
                    NoteNotImported(self._bucket_id, self._key, self._claim, stamp, text)
                )
        if why:
            return self._leave_out(
                why if is_null else Message("imports.version-left-out", version=_named(version), why=why)
            )
        matching.added(is_null=is_null)
        self._note_dropped(version, version.details)
        self._note(
            Message("imports.version-missing", version=_named(version)), copied_versions=1, copied_bytes=version.size
        )
        return True

    async def _attempt(self, change: Callable[[], Awaitable[object]]) -> str:
        """Return why a change is impossible. Empty: it was made."""
        try:
            await change()
        except Changed:
            self._require_second_miss()
            return str(_NOT_SERVED)
        except Unreadable as error:
            return str(error) or str(Message("imports.unreadable"))
        except S3Error as error:
            return error.message or error.code
        except Rejected as refusal:
            if refusal.reason not in _REFUSALS:
                raise
            return str(_REFUSALS[refusal.reason])
        return ""

    async def _write(self, version: SourceVersion, stamp: bytes) -> None:
        assert self._keys.bucket is not None, "a pass creates the bucket first"
        ahead_seconds = (version.modified_at - self._ports.clock.now()) / 1000
        if 0 < ahead_seconds <= limits.import_clock_wait_seconds:
            await trio.sleep(ahead_seconds + 0.001)
        new = Imported(self._claim, stamp, Instant(max(0, version.modified_at)), version.id == NULL)
        if version.is_marker:
            made = VersionId((await self._ports.registry.propose(ImportMarker(self._bucket_id, self._key, new))).index)
        else:
            made = await self._keys.transfers.copy(self._keys.bucket, version, new)
        self._claim = replace(self._claim, newest=made)

    async def _hide_older(self, unreadable: SourceVersion) -> None:
        """The current version is missing, and clients must not get an older one in its place."""
        view = self._ports.registry.view()
        bucket, current = queries.bucket_by_id(view, self._bucket_id), versions.live(view, self._bucket_id, self._key)
        if self._keys.writes and current is not None and bucket and bucket.versioning is not Versioning.NEVER:
            marker = SourceVersion(self._key, "placeholder", unreadable.modified_at, is_marker=True)
            await self._write(marker, PLACEHOLDER)

    async def _differing(self, own: Version, version: SourceVersion) -> tuple[tuple[Message, ...], Details | None]:
        """A listing may lack a header, so a difference that it shows is confirmed first."""
        details = version.details
        is_doubtful = self._keys.asks_for_details if details is None else bool(unequal_details(own, details))
        if is_doubtful and not own.is_marker:
            details = None
            try:
                details = await self._keys.source.details(self._keys.name, version)
            except Unreadable as error:
                self._leave_out(Message("imports.not-comparable", version=_named(version), why=message_of(error)))
            except Changed:
                self._require_second_miss()
                self._leave_out(Message("imports.not-comparable", version=_named(version), why=_NOT_SERVED))
        self._note_dropped(version, details)
        return () if details is None or own.is_marker else unequal_details(own, details), details

    async def _compare_details(self, own: Version, version: SourceVersion) -> None:
        if what := (await self._differing(own, version))[0]:
            self._leave_out(Message("imports.differs-and-stays", version=_named(version), details=what))

    async def _update(self, own: Version, version: SourceVersion) -> None:
        if version.obstacle and (own.length, own.etag) != (version.size, version.etag):
            self._leave_out(Message("imports.not-comparable", version=_named(version), why=version.obstacle))
            return
        if not own.is_marker and own.etag != version.etag:
            self._leave_out(Message("imports.etag-differs", version=_named(version), here=own.etag, there=version.etag))
        if not self._matching.is_untouched(own):
            await self._compare_details(own, version)
            return
        what, details = await self._differing(own, version)
        if not what or details is None:
            return
        if not (own.lock or Lock()).may_become(details.lock or Lock(), self._ports.clock.now(), bypasses=True):
            self._leave_out(Message("imports.differs-and-locked", version=_named(version), details=what))
            return
        command = UpdateImported(self._bucket_id, self._key, self._claim, own.id, details.content, details.lock)
        if self._keys.writes and (why := await self._attempt(partial(self._ports.registry.propose, command))):
            self._leave_out(why)
        else:
            self._note(Message("imports.details-differ", version=_named(version), details=what), updated_versions=1)

    async def _delete(self, own: Version, *, is_spare: bool) -> None:
        """`is_spare`: it is a placeholder, or was copied again further up, so nothing is lost with it."""
        if self._keys.is_emptied:
            self._leave_out(_EMPTIED)
        elif not self._matching.is_untouched(own):
            self._leave_out(Message("imports.gone-but-changed", version=version_ids.of(own)))
        elif imported.is_in_compliance(own.lock, self._ports.clock.now()):
            self._leave_out(
                Message("imports.gone-but-stays", version=version_ids.of(own), why=_REFUSALS[Reason.LOCKED])
            )
        elif self._keys.deletions.is_plan_used_up and not is_spare:
            self._leave_out(_NOT_PLANNED)
        elif self._keys.writes:
            command = DeleteImported(self._bucket_id, self._key, self._claim, own.id)
            await self._keys.deletions.counted(partial(self._ports.registry.propose, command))
        else:
            self._note(Message("imports.version-gone", version=version_ids.of(own)), deleted_versions=1)
            self.result.spare_count += is_spare


def _named(version: SourceVersion) -> Message:
    if version.is_marker:
        return Message("imports.the-marker", id=version.id)
    return Message("imports.the-object") if version.id == NULL else Message("imports.the-version", id=version.id)
