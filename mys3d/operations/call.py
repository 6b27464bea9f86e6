"""One request on its way through an operation, and the bucket and version it means.

Invariant: an operation never reads a header or a query by itself: what it needs is a field of its record; the data of
every request (caller, body, declared length and checksums) is here. Get buckets and objects only from here: access is
checked first. `bucket_known` checks nothing; use it only before deciding on an object. A version id means exactly that
version; a delete marker is never treated as an object. A caller who may not list a bucket does not learn which keys it
lacks.
Source: S3 API, GetObject, "x-amz-delete-marker"; S3 User Guide, "Working with delete markers".
"""

import re
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Final
from urllib.parse import urlencode

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.api.authenticate import confirm_at_commit
from mys3d.api.services import Services
from mys3d.auth.decisions import decide_now, policy_of
from mys3d.auth.identities import identified_briefly
from mys3d.auth.needs import Need, places_in_snapshot
from mys3d.auth.sessions import is_alive
from mys3d.errors import Reason, Rejected, S3Error, Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.access import account_number
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.locks import Lock
from mys3d.model.names import BucketName, LogIndex, ObjectKey, VersionId, parse_bucket_name
from mys3d.model.objects import Version
from mys3d.model.snapshots import Snapshot
from mys3d.operations.answers import owner_element
from mys3d.operations.payload import Payload
from mys3d.policy.decide import ANONYMOUS, Resource, Verdict
from mys3d.policy.facts import Context, Principal
from mys3d.policy.minio_facts import IGNORES_STORED_TAGS
from mys3d.ports import Event
from mys3d.registry import queries
from mys3d.registry.commands import Command
from mys3d.registry.outcomes import Applied
from mys3d.registry.snapshot_buckets import view_of
from mys3d.registry.snapshot_rows import SnapshotView
from mys3d.registry.transaction import Reader
from mys3d.s3 import dates, version_ids
from mys3d.s3.tags import TagSet

Allowed = tuple[Bucket, Version | None]  # a bucket, or one object in it
_OWNERS_ONLY: Final = Message("s3.policy-of-owner")


class OpenSnapshot(msgspec.Struct, frozen=True):
    """A snapshot that a request names, and whose caller has the permission to read snapshots."""

    name: str  # as a bucket
    bucket: Bucket
    row: Snapshot

    def view(self, reader: Reader) -> SnapshotView:
        """Raises S3Error NoSuchBucket: it was deleted meanwhile."""
        view = view_of(reader, self.bucket.id, self.row)
        if view is None:
            raise S3Error("NoSuchBucket", Message("s3.snapshot-deleted"), BucketName=self.name)
        return view


class Call(msgspec.Struct, frozen=True):
    """The facts about a request that dispatch has determined before its operation runs."""

    services: Services
    caller: Principal
    action: str  # as policies name it, such as s3:GetObject
    payload: Payload
    origin: str  # scheme and host as the client named them, such as http://s3.example:9000
    expected_owner: str | None = None  # the account number or canonical id of the bucket's owner; None: any
    expected_source_owner: str | None = None  # of the bucket that a copy is made from
    key: str = ""  # of the object that is meant; empty: the bucket is
    context: Context = Context()
    allowed: Allowed | None = None  # the resource on which `action` was allowed, before the document was read
    event: Event = msgspec.field(default_factory=lambda: Event("", "", ""))  # what the audit log will say of it
    user_info: Mapping[str, object] | None = None  # claims that the console has fetched for a sign-in
    snapshot: OpenSnapshot | None = None  # None: the bucket is meant as it is now
    signed_headers: str = ""  # the names in an Authorization header of Signature Version 4, joined by ";"
    made_until: LogIndex | None = None  # as in `Request`

    def rows(self) -> Reader:
        """The rows in which the request finds its object. Raises S3Error NoSuchBucket."""
        view = self.services.ports.registry.view()
        return view if self.snapshot is None else self.snapshot.view(view)

    @property
    def has_minio_access(self) -> bool:
        return queries.settings(self.services.ports.registry.view()).has_minio_access

    def acting(self, action: str) -> "Call":
        """The same request, for a check of another right."""
        return replace(self, action=action, allowed=None)

    def saying(self, facts: Mapping[str, str]) -> "Call":
        """The same request, with what its body or its operation says of condition keys."""
        return replace(self, context=replace(self.context, said={**self.context.said, **facts}))

    def tagging_bucket(self, added: TagSet, removed: tuple[str, ...] = ()) -> "Call":
        """The same request, with the tags that it gives to a bucket or removes from it as condition keys."""
        # Of keys that differ only in case the first one counts, as it does among the tags that a bucket has.
        call = self.saying({f"aws:requesttag/{key.lower()}": value for key, value in reversed(added)})
        return replace(call, context=replace(call.context, tag_keys=(*(key for key, _ in added), *removed)))

    def at_minio(self, action: str) -> "Call":
        """The same check, for which policies from MinIO are asked about another action, in lower case."""
        return replace(self, context=replace(self.context, minio_action=action))

    def of_source(self, key: str) -> "Call":
        """The same request, for checks of the source of a copy."""
        return replace(self.acting("s3:GetObject"), expected_owner=self.expected_source_owner, key=key)

    async def may(self, resource: Resource) -> bool:
        """True when the caller may do with `resource` what the request asks for."""
        return (await self.decide(resource)).is_allowed

    async def decide(self, resource: Resource) -> Verdict:
        """The decision, with its reasons."""
        return await decide_now(
            self.services.ports, self.caller, self.action, resource, self.context, self.event.budget
        )

    async def check(self, resource: Resource) -> None:
        """Raise S3Error AccessDenied unless the caller may do with `resource` what the request asks for."""
        verdict = await decide_now(
            self.services.ports, self.caller, self.action, resource, self.context, self.event.budget
        )
        if not verdict.is_allowed:
            self.event.refusal = verdict
            if verdict.is_for_owners_only:
                raise S3Error("MethodNotAllowed", _OWNERS_ONLY, ResourceType="BUCKETPOLICY")
            raise S3Error("AccessDenied")

    async def honours_grants(self, resource: Resource) -> bool:
        """Check the right to give an ACL to something new. False: ignore the ACL, as MinIO did for this caller.

        Raises S3Error AccessDenied.
        """
        verdict = await self.decide(resource)
        if not verdict.is_allowed and not verdict.follows_minio:
            self.event.refusal = verdict
            raise S3Error("AccessDenied")
        return verdict.is_allowed

    async def may_also(self, need: Need) -> bool:
        """True when the caller has a further permission. Otherwise the audit log learns why the request is refused."""
        verdict = await self.decide_need(need)
        if not verdict.is_allowed:
            self.event.refusal = verdict
        return verdict.is_allowed

    async def decide_need(self, need: Need) -> Verdict:
        """The decision on a further permission, with the headers and the query of the request that would need it."""
        return await replace(self.acting(need.action), context=need.within(self.context)).decide(need.resource)

    async def check_tags(self, bucket: Bucket, tags: TagSet) -> None:
        """Raise S3Error AccessDenied unless the caller may give these tags to the object that it uploads or copies."""
        headers = {**self.context.headers, "x-amz-tagging": urlencode(tags)}
        query = {name: text for name, text in self.context.query.items() if name != "versionId"}  # the object is new
        context = replace(self.context, headers=headers, query=query, implied_by="s3:putobject")
        await replace(self.acting("s3:PutObjectTagging"), context=context).check(Resource(bucket, self.key))

    async def check_not_denied(self, action: str, resource: Resource) -> None:
        """Raise S3Error AccessDenied when a policy denies `action`, which the request does beside its own."""
        verdict = await decide_now(self.services.ports, self.caller, action, resource, self.context, self.event.budget)
        if verdict.is_denied:
            self.event.refusal = verdict
            raise S3Error("AccessDenied")


def check_not_revoked(call: Call) -> None:
    """Raise S3Error ExpiredToken when the session of a slow request was revoked meanwhile. It may expire, as in S3."""
    services, session = call.services, call.caller.via
    if session is not None and not is_alive(services.ports.registry.view(), services.vault, session, session.issued_at):
        raise S3Error("ExpiredToken")


def bucket_name(text: str) -> BucketName:
    """Raises S3Error InvalidBucketName."""
    try:
        return parse_bucket_name(text)
    except ValueError as error:
        raise S3Error(
            "InvalidBucketName", Message("s3.bucket-name", cause=message_of(error)), BucketName=text
        ) from error


async def bucket_now(call: Call, name: str) -> Bucket:
    """Return the bucket as applied here now. Raises S3Error: NoSuchBucket, AccessDenied (the caller has no right here).

    The row that is used is the one that was decided on: a bucket created again by someone else is another row.
    """
    found = bucket_known(call, name)
    if not is_decided_by_key(call, found):
        tags: TagSet = ()
        if call.action in _REMOVALS and asks(call, found, TAGS_KEPT):
            named = version_ids.parse(call.context.query.get("versionId"))
            tags = tags_kept(call, found, ObjectKey(call.key), named)
        await call.check(Resource(found, call.key, tags=tags))
    return found


_REMOVALS: Final = frozenset(("s3:DeleteObject", "s3:DeleteObjectVersion"))
TAGS_KEPT: Final = frozenset(("s3:existingobjecttag",))


def asks(call: Call, bucket: Bucket | None, keys: frozenset[str]) -> bool:
    """True when some policy that decides on a request may ask for one of these condition keys."""
    view = call.services.ports.registry.view()
    attached = None if bucket is None else policy_of(view, bucket)
    if attached is not None and attached.may_ask(keys):
        return True
    if call.caller.is_root and call.caller.via is None:
        return False  # nothing is attached to root
    caller = identified_briefly(view, call.caller)
    if caller is None:
        return True
    identity = caller.identity
    return identity is not None and any(policy.may_ask(keys) for _, policy in (*identity.rights, *identity.limits))


# What only the document of a request says.
_IN_DOCUMENTS: Final[Mapping[str, frozenset[str]]] = {
    "s3:PutObjectTagging": frozenset(("s3:requestobjecttag", "s3:requestobjecttagkeys")),
    "s3:PutObjectLegalHold": frozenset(("s3:object-lock-legal-hold",)),
    "s3:PutObjectRetention": frozenset(
        ("s3:object-lock-mode", "s3:object-lock-retain-until-date", "s3:object-lock-remaining-retention-days")
    ),
    "s3:CreateBucket": frozenset(("s3:locationconstraint", "aws:requesttag", "aws:tagkeys")),
    "s3:TagResource": frozenset(("aws:requesttag", "aws:tagkeys")),
}


def is_decided_by_document(call: Call) -> bool:
    """True when a policy asks for what the document of a request says, so that nothing is decided before it is read."""
    keys = _IN_DOCUMENTS.get(call.action)
    if keys is None:
        return False
    return asks(call, queries.bucket(call.services.ports.registry.view(), BucketName(call.event.bucket)), keys)


def tags_kept(call: Call, bucket: Bucket, key: ObjectKey, named: VersionId | None) -> TagSet:
    """The tags of an object that is to be removed. S3 knows none of them then; here they can protect it."""
    view = call.services.ports.registry.view()
    found = queries.live(view, bucket.id, key) if named is None else queries.version(view, bucket.id, key, named)
    return () if found is None else found.content.tags


def is_decided_by_key(call: Call, bucket: Bucket) -> bool:
    """True when a request removes several keys, and some policy may say something else of each."""
    if call.action != "s3:DeleteObject" or call.key:
        return False
    view = call.services.ports.registry.view()
    caller = identified_briefly(view, call.caller)
    return policy_of(view, bucket) is not None or caller is None or caller.identity is not None


def bucket_known(call: Call, name: str) -> Bucket:
    """Return the bucket as applied here now, also for its open snapshot; what the caller may do is not decided yet.

    Raises S3Error: NoSuchBucket, AccessDenied (its owner is not the expected one, or its requesters pay).
    """
    view = call.services.ports.registry.view()
    found = queries.bucket(view, BucketName(name))
    if found is None:
        if call.snapshot is None or call.snapshot.name != name:
            raise S3Error("NoSuchBucket", BucketName=name)
        found = queries.bucket_by_id(call.snapshot.view(view), call.snapshot.bucket.id)
        assert found is not None, "the bucket of a snapshot exists"
    if call.expected_owner is not None:
        _check_owner(view, found, call.expected_owner)
    if found.name == call.event.bucket:  # and not the source of a copy
        call.event.bucket_row = found
    if found.heeded and found.charges_requesters:
        _check_payer(call, found)
    return found


_ACCOUNT: Final = re.compile(r"[0-9]{12}")
_CANONICAL_ID_CHARS: Final = 64


def _check_owner(reader: Reader, bucket: Bucket, expected: str) -> None:
    """Compare the owner's account number. A long value is compared with its canonical id, as release 0.2 did.

    Raises S3Error AccessDenied, InvalidBucketOwnerAWSAccountID.
    """
    if len(expected) < _CANONICAL_ID_CHARS and _ACCOUNT.fullmatch(expected) is None:
        why = f"The value of the expected bucket owner parameter must be an AWS Account ID... [{expected}]"
        raise S3Error("InvalidBucketOwnerAWSAccountID", why)
    if expected not in (account_number(bucket.owner), owner_element(reader, bucket.owner)["ID"]):
        raise S3Error("AccessDenied")


_PAYER: Final = "x-amz-request-payer"


def _check_payer(call: Call, bucket: Bucket) -> None:
    """Raise S3Error AccessDenied unless a caller says that it would pay, or is the owner.

    Source: S3 User Guide, "Using Requester Pays general purpose buckets". No one is charged here.
    """
    caller = call.caller
    if caller != ANONYMOUS and call.context.headers.get(_PAYER, "").lower() == "requester":
        call.event.is_charged = True
    elif caller == ANONYMOUS or not (caller.is_root or caller.user == bucket.owner):
        why = Message("s3.requester-pays", bucket=bucket.name, header=_PAYER)
        raise S3Error("AccessDenied", why)


async def bucket_of_source(call: Call, name: str) -> Bucket:
    """Return the bucket that a copy is made from; `call` is that of the source (`Call.of_source`).

    The object decides if it may be copied. Raises S3Error, Unavailable.
    """

    async def find(call: Call, name: str) -> Bucket:
        return bucket_known(call, name)

    return await _for_write(call, name, find)


async def bucket_for_write(call: Call, name: str) -> Bucket:
    """Return the bucket to write to. Raises S3Error: NoSuchBucket, AccessDenied; Unavailable.

    A bucket that is known here may be gone: the command is refused then. One that is not known may have been created
    through another node a moment ago, and a right may have been revoked: only after a barrier is either certain.
    Root alone has rights that no one takes, and the commit confirms its secret.
    """
    if call.allowed is not None and call.allowed[0].name == name:
        return call.allowed[0]
    return await _for_write(call, name, bucket_now)


async def _for_write(call: Call, name: str, find: Callable[[Call, str], Awaitable[Bucket]]) -> Bucket:
    with suppress(S3Error):
        found = await find(call, name)
        if confirm_at_commit(call.services, call.caller):
            return found
    await call.services.ports.registry.barrier()
    return await find(call, name)


@contextmanager
def writing_to(call: Call, bucket: Bucket) -> Iterator[None]:
    """Around the commands for `bucket`. Raises Unavailable when it was created again and this node did not know yet.

    The refusal was applied here, so the rows are as new as it is. The command is not sent again with the new id: a
    body that began to arrive for the old bucket must not land in the new one. A retry by the client will use the new
    id.
    """
    try:
        yield
    except Rejected as refusal:
        found = queries.bucket(call.services.ports.registry.view(), bucket.name)
        if refusal.reason is Reason.NO_SUCH_BUCKET and found is not None and found.id != bucket.id:
            raise Unavailable(Message("requests.bucket-recreated", bucket=bucket.name)) from refusal
        raise


async def propose_for(call: Call, bucket: Bucket, command: Command) -> Applied:
    """Propose a command for `bucket`. Raises Rejected, OutcomeUnknown; Unavailable, as `writing_to` too."""
    with writing_to(call, bucket):
        return await call.services.ports.registry.propose(command)


Finder = Callable[[Reader, Bucket, ObjectKey, VersionId | None], Version]


async def object_now(
    call: Call, name: str, key: ObjectKey, named: VersionId | None, find: Finder | None = None
) -> tuple[Bucket, Version]:
    """Return an object as applied here now, and its bucket, once the caller may do with it what it asks for.

    Raises S3Error: NoSuchBucket, AccessDenied, and those of `find` (None: `version_meant`).
    """
    bucket = bucket_known(call, name)
    try:
        version = (find or version_meant)(call.rows(), bucket, key, named)
    except S3Error as error:
        raise await unseen(call, bucket, error) from error
    await check_allowed(call, bucket, version)
    return bucket, version


async def object_for_write(call: Call, name: str, key: ObjectKey, named: VersionId | None) -> tuple[Bucket, Version]:
    """The object whose grants are to change. It may just have been made, or granted. Raises S3Error, Unavailable."""
    if call.allowed is not None:
        bucket, version = call.allowed
        if version is not None:
            return bucket, version
    await call.services.ports.registry.barrier()
    return await object_now(call, name, key, named, bearer_meant)


def check_allowed(call: Call, bucket: Bucket, version: Version) -> Awaitable[None]:
    """Raise S3Error AccessDenied unless the caller may do with this object what it asks for."""
    if call.snapshot is not None:
        return _check_in_snapshot(call, bucket, version)
    return call.check(Resource(bucket, call.key, version.acl, version.content.tags))


async def is_allowed(call: Call, bucket: Bucket, version: Version) -> bool:
    """As `check_allowed`, for a part of a response that is left out instead of refused."""
    if call.snapshot is None:
        return await call.may(Resource(bucket, call.key, version.acl, version.content.tags))
    places = places_in_snapshot(call.services.ports.registry.view(), bucket, call.key, version)
    return all([await call.may(place) for place in places])


async def check_without_tags(call: Call, bucket: Bucket, version: Version) -> None:
    """After `check_allowed`, where MinIO does not look at the tags of the object: its policies must allow that too."""
    if asks(call, bucket, TAGS_KEPT | _IN_DOCUMENTS["s3:PutObjectTagging"]):  # at MinIO they are one set of tags
        await check_allowed(call.saying({IGNORES_STORED_TAGS: "true"}), bucket, version)


async def _check_in_snapshot(call: Call, bucket: Bucket, version: Version) -> None:
    places = places_in_snapshot(call.services.ports.registry.view(), bucket, call.key, version)
    try:
        for place in places:
            await call.check(place)
    except S3Error:
        if len(places) > 1:
            call.event.message = str(Message("s3.denied-in-snapshot"))
        raise


async def unseen(call: Call, bucket: Bucket, error: S3Error) -> S3Error:
    """The error that the caller gets for an object that was not found. Source: S3 API, GetObject, "Permissions"."""
    listing = replace(call.acting("s3:ListBucket"), context=replace(call.context, query={"prefix": call.key}))
    try:
        verdict = await listing.decide(Resource(bucket))
        if verdict.follows_minio:
            await call.check(Resource(bucket, call.key))  # MinIO tells those who could have read the object
            return error
    except S3Error as refusal:
        return refusal
    if verdict.is_allowed:
        return error
    call.event.refusal = verdict
    call.event.message = str(Message("s3.hidden-error", code=error.code))
    return S3Error("AccessDenied")


def version_meant(reader: Reader, bucket: Bucket, key: ObjectKey, named: VersionId | None) -> Version:
    """The version with that name, or the visible one (None), never a marker.

    Raises S3Error: NoSuchKey; NoSuchVersion; MethodNotAllowed (a marker was named).
    """
    if named is None:
        found = queries.live(reader, bucket.id, key)
        if found is None:
            raise _no_such_key(reader, bucket, key)
        return found
    found = queries.version(reader, bucket.id, key, named)
    if found is None:
        raise S3Error("NoSuchVersion", Key=key, VersionId=version_ids.text_of(named))
    if found.is_marker:
        raise _marker_refused(found)
    return found


def bearer_meant(reader: Reader, bucket: Bucket, key: ObjectKey, named: VersionId | None) -> Version:
    """The version whose tags or grants are meant. As in S3, this may be the delete marker that hides the key.

    Raises S3Error, as `version_meant`.
    """
    try:
        return version_meant(reader, bucket, key, named)
    except S3Error as error:
        newest = queries.newest(reader, bucket.id, key) if error.code == "NoSuchKey" else None
        if newest is None:
            raise
        raise _marker_refused(newest) from error


def _marker_refused(marker: Version) -> S3Error:
    headers = (*_marker_headers(marker), ("last-modified", dates.http_date(marker.modified_at)), ("allow", "DELETE"))
    return S3Error("MethodNotAllowed", ResourceType="DeleteMarker").with_headers(*headers)


def source_meant(reader: Reader, bucket: Bucket, key: ObjectKey, named: VersionId | None) -> Version:
    """The version that a copy is made from. Raises S3Error: NoSuchKey, NoSuchVersion, InvalidRequest (a marker)."""
    try:
        return version_meant(reader, bucket, key, named)
    except S3Error as error:
        if error.code != "MethodNotAllowed":
            raise
        raise S3Error("InvalidRequest", _MARKER) from error


def check_source_size(size: int) -> None:
    """Raises S3Error InvalidRequest when so many bytes are not copied at once."""
    if size > limits.put_bytes_max:
        raise S3Error("InvalidRequest", Message("s3.source-too-large", most=limits.put_bytes_max))


def source_headers(source: Version) -> list[tuple[bytes, bytes]]:
    """The name of the version that was copied. S3 does not return it for the null version."""
    return [] if source.is_null else [(b"x-amz-copy-source-version-id", version_ids.of(source).encode())]


_MARKER: Final = Message("s3.source-is-marker")


def version_headers(bucket: Bucket, version: Version) -> list[tuple[bytes, bytes]]:
    """The version id, in buckets that have versions."""
    if version.is_null and bucket.versioning is Versioning.NEVER:
        return []
    return [(b"x-amz-version-id", version_ids.of(version).encode())]


async def lock_headers(call: Call, bucket: Bucket, version: Version) -> list[tuple[bytes, bytes]]:
    """What an answer about a version says of its lock, to those who may know it."""
    lock, place = version.lock, Resource(bucket, call.key, version.acl, version.content.tags)
    if lock is None or call.snapshot is not None:  # a lock of the past says nothing about the present
        return []
    found = []
    if lock.mode is not None and await call.acting("s3:GetObjectRetention").may(place):
        found.append((b"x-amz-object-lock-mode", lock.mode.value.encode()))
        found.append((b"x-amz-object-lock-retain-until-date", retain_until_date(version, lock).encode()))
    if lock.is_held is not None and await call.acting("s3:GetObjectLegalHold").may(place):
        found.append((b"x-amz-object-lock-legal-hold", b"ON" if lock.is_held else b"OFF"))
    return found


def retain_until_date(version: Version, lock: Lock) -> str:
    """A date that a client chose has its milliseconds. A default retention ends whole days after Last-Modified."""
    is_default = (lock.until - version.modified_at) % limits.day_ms == 0
    return dates.iso_date(lock.until) if is_default else dates.iso_millisecond(lock.until)


def _no_such_key(reader: Reader, bucket: Bucket, key: ObjectKey) -> S3Error:
    """The header that says whether a delete marker hides the key. Some clients expect it even when none does."""
    newest = None if bucket.versioning is Versioning.NEVER else queries.newest(reader, bucket.id, key)
    headers = (("x-amz-delete-marker", "false"),) if newest is None else _marker_headers(newest)
    return S3Error("NoSuchKey", Key=key).with_headers(*headers)


def _marker_headers(marker: Version) -> tuple[tuple[str, str], ...]:
    return ("x-amz-delete-marker", "true"), ("x-amz-version-id", version_ids.of(marker))
