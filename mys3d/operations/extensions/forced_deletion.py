"""MinIO's forced deletion: of all versions of a key and of the folder of that name, or of a bucket that is not empty.

Invariant: nothing is deleted that MinIO would keep, or that was written after the request began. Each version is
deleted by the ordinary command, with the permission that its own request would need, so locks, the trash, snapshots and
events apply. A 204 means that all of it is gone; after an error, the same request continues.
Source: MinIO RELEASE.2025-01-20, as `make minio-habits` compares it.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth import needs
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.messages import Message
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.replication import ReplicationRule
from mys3d.objects.bulk_delete import Progress, Result, delete_page, resume
from mys3d.objects.proposals import commit_time
from mys3d.operations.buckets import DeleteBucket, check_deleting_snapshots, delete_empty
from mys3d.operations.call import Call, bucket_for_write, bucket_now, check_not_revoked, writing_to
from mys3d.operations.objects import object_key
from mys3d.operations.removing import DeleteObject, delete_object, named
from mys3d.policy.decide import ANONYMOUS, Resource
from mys3d.registry import entries, queries, snapshots
from mys3d.registry.contents import Page, Place, removable
from mys3d.registry.replication import REPLICATION
from mys3d.s3.extensions import FORCE_DELETE
from mys3d.s3.message import Response

_HAS_LOCKS: Final = "A forced deletion is not allowed in a bucket with object lock."


async def delete_folder(call: Call, request: DeleteObject) -> Response:
    """`q/` covers the keys that begin so. `q` covers that key and the longer ones among those.

    With a condition, or without a signature of the header, at most the ordinary deletion of the key is done.
    """
    key = object_key(request.key)
    bucket = await _bucket_of(call, request.bucket)
    until, _ = queries.applied(call.services.ports.registry.view())
    folder = Place(bucket.id, key if key.endswith("/") else f"{key}/", until)
    places = [folder] if key.endswith("/") else [folder, Place(bucket.id, key, until, is_key=True)]
    deletion = _Deletion(call, bucket, folder.prefix)
    is_conditional = (request.if_match, request.if_match_size, request.if_match_last_modified_time) != (None,) * 3
    if is_conditional or not _is_signed(call):
        if await deletion.needs_force(places):
            why = "A deletion with a condition cannot be forced on versions or on a folder"
            raise S3Error("NotImplemented", why, Header=FORCE_DELETE) if is_conditional else _not_signed()
        if bucket.versioning is Versioning.NEVER or request.if_match is not None:
            return await delete_object(call, request)
        return Response(204)  # the key has no version, and an ordinary deletion would give it a delete marker
    if bucket.lock is not None:
        raise S3Error("InvalidRequest", _HAS_LOCKS)
    overlapping = (rule for rule in _rules(call, bucket) if key.startswith(rule.prefix) or rule.prefix.startswith(key))
    if any(rule.copies_deletes for rule in overlapping):  # MinIO would keep the replicas
        raise S3Error("InvalidRequest", "A forced deletion is not allowed where deletions of versions are replicated.")
    await deletion.run(places)
    return Response(204)


async def delete_bucket(call: Call, request: DeleteBucket) -> Response:
    """An empty bucket needs no force, so nothing that forbids force applies to it."""
    try:
        return await delete_empty(call, await bucket_for_write(call, request.bucket))
    except Rejected as refusal:
        if refusal.reason is not Reason.BUCKET_NOT_EMPTY:
            raise
    except S3Error as error:
        if error.code != "BucketNotEmpty":
            raise
    if not _is_signed(call):
        raise _not_signed()
    bucket = await _bucket_of(call, request.bucket)
    await call.acting("s3:ForceDeleteBucket").check(Resource(bucket))
    if bucket.lock is not None:
        raise _not_allowed(_HAS_LOCKS)
    if any(rule.is_enabled or rule.copies_deletes for rule in _rules(call, bucket)):
        raise _not_allowed("A bucket with replication rules cannot be deleted by force. Remove the rules first.")
    if bucket.newest_snapshot:
        await check_deleting_snapshots(call, bucket)
        await commit_time(call.services.ports)  # their locks end by the registry's time, not by this machine's
    view = call.services.ports.registry.view()
    if snapshots.in_use(view, bucket.id):
        raise S3Error("OperationAborted", Message("s3.being-restored"))
    snapshots.check_bucket_deletion(view, bucket.id, entries.clock(view).reading.trusted)
    await _Deletion(call, bucket, "").run([Place(bucket.id, "", queries.applied(view)[0])])
    return await delete_empty(call, bucket)


def _is_signed(call: Call) -> bool:
    """Other headers than x-amz- ones need no signature, so the holder of a presigned URL could add this one."""
    return call.caller == ANONYMOUS or FORCE_DELETE in call.signed_headers.split(";")


def _not_signed() -> S3Error:
    why = f"{FORCE_DELETE} must be signed in an Authorization header of Signature Version 4."
    return S3Error("AccessDenied", why, HeadersNotSigned=FORCE_DELETE)


async def _bucket_of(call: Call, name: str) -> Bucket:
    await call.services.ports.registry.barrier()
    return await bucket_now(call, name)


def _rules(call: Call, bucket: Bucket) -> Sequence[ReplicationRule]:
    replication = REPLICATION.of(call.services.ports.registry.view(), bucket.id)
    return () if replication is None else replication.rules


def _not_allowed(why: str) -> S3Error:
    return S3Error("MethodNotAllowed", why, Method="DELETE", ResourceType="BUCKET")


class _Deletion:
    """The steps of one request. `folder`: its prefix; empty: the whole bucket."""

    def __init__(self, call: Call, bucket: Bucket, folder: str) -> None:
        self._call: Final = call
        self._bucket: Final = bucket
        self._folder: Final = folder
        self._deadline: Final = call.services.ports.clock.monotonic() + limits.forced_deletion_seconds
        self._removed_count = 0

    async def run(self, places: Sequence[Place]) -> None:
        """Raises S3Error, Rejected, Unavailable, OutcomeUnknown."""
        ports = self._call.services.ports
        for place in places:
            await self._check_ahead(place)
        for place in places:
            progress = Progress(place.until, 0)
            while not progress.is_done:
                await resume(
                    ports, self._bucket, place.prefix, progress, self._delete, repeats=True, is_key=place.is_key
                )

    async def needs_force(self, places: Sequence[Place]) -> bool:
        """False if they hold nothing, or only the named object of a bucket that never had versions."""
        ordinary = self._call.key if self._bucket.versioning is Versioning.NEVER else None
        registry = self._call.services.ports.registry
        for place in places:
            after = b""
            for _ in range(limits.forced_checked_pages_max):
                page = await registry.scan(partial(removable, place=place, after=after, limit=limits.delete_keys_max))
                if any(each.key != ordinary for each in self._covered(page).removals):
                    return True
                after = page.after
                if not after or page.uploads:  # they come last
                    break
            else:
                return True
        return False

    async def _check_ahead(self, place: Place) -> None:
        """So a request that is refused deletes nothing, unless it covers very many versions."""
        registry, after = self._call.services.ports.registry, b""
        for _ in range(limits.forced_checked_pages_max):
            page = await registry.scan(partial(removable, place=place, after=after, limit=limits.delete_keys_max))
            await self._check(self._covered(page))
            after = page.after
            if not after:
                return

    def _covered(self, page: Page) -> Page:
        """As in MinIO, unfinished uploads stay, and so does the object of the folder unless the request names it."""
        kept = None if self._call.key == self._folder else self._folder
        return Page([each for each in page.removals if each.key != kept], [], page.after)

    async def _check(self, page: Page) -> Bucket:
        """Return the bucket as it is now. The refusal names no key, since the caller may not know it."""
        call, registry = self._call, self._call.services.ports.registry
        bucket = queries.bucket_by_id(registry.view(), self._bucket.id)
        if bucket is None:
            raise S3Error("NoSuchBucket", BucketName=self._bucket.name)
        check_not_revoked(call)
        call.event.budget.renew()
        if any(each.key != call.key for each in page.removals):
            await self._check_listing(bucket)
        for need in needs.to_remove(registry.view, bucket, page):
            await trio.lowlevel.checkpoint()
            if not await call.may_also(need):
                raise S3Error("AccessDenied", f"A forced deletion needs {need.action} for every object that it covers.")
        return bucket

    async def _check_listing(self, bucket: Bucket) -> None:
        """A caller who may not list could only delete the keys that it knows. MinIO's policies do not promise that."""
        call, need = self._call, needs.to_list(bucket, self._folder)
        verdict = await call.decide_need(need)
        if not verdict.is_allowed and (call.caller == ANONYMOUS or not verdict.follows_minio):
            call.event.refusal = verdict
            raise S3Error("AccessDenied", f"A forced deletion of other keys than the named one needs {need.action}.")

    async def _delete(self, found: Page) -> Result:
        call, ports, page = self._call, self._call.services.ports, self._covered(found)
        if not page.removals:
            return Result(0, [])
        if self._removed_count and ports.clock.monotonic() >= self._deadline:
            why = f"{self._removed_count} versions were deleted, and more are left. Send the request again."
            raise S3Error("SlowDown", why)
        bucket = await self._check(page)
        refused: dict[str, str] | None = None  # None: the outcome is not known, also when the client hangs up
        try:
            with writing_to(call, bucket):
                result = await delete_page(ports, bucket, page)
            refused = dict(result.refused)
        finally:
            self._note(page, refused)
        if result.refused:  # as by a lock that is new. To go on could delete the marker that hides such a version
            raise Rejected(Reason(result.refused[0][1]))
        self._removed_count += result.removed_count
        return result

    def _note(self, page: Page, refused: dict[str, str] | None) -> None:
        """The audit log gets the keys of each page, as of a DeleteObjects: one event could not hold all of them."""
        code = "ServiceUnavailable" if refused is None else ""
        keys = [
            (str(each.key), named(each) or "", "AccessDenied" if refused and each.key in refused else code)
            for each in page.removals
        ]
        status = 503 if refused is None else 204
        self._call.services.ports.audit.note(replace(self._call.event, keys=keys, status=status, refusal=None))
