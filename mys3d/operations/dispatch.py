"""S3's side of the request pipeline: find the operation, read its fields, word its errors.        Floor: operations.

Called by: web.
Law: route, authenticate, authorise, bind, run, render: in this order. An operation decides on its permission where it
looks up its bucket or object (`call`). Memory for a page of a list is taken before the page is made, and given back
when it was sent.
Source: S3 API Reference, "Error responses"; answers of Amazon S3 recorded in 2026.
"""

import dataclasses
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from functools import partial
from typing import Final, NoReturn, Self

from msgspec.structs import replace

from mys3d import limits
from mys3d.api.authenticate import Signer, authenticate, confirm_at_commit
from mys3d.api.pipeline import serve
from mys3d.api.public_host import Altered
from mys3d.api.restrictions import Granted
from mys3d.api.services import Services
from mys3d.engine.budget import BufferBudget, Reservation
from mys3d.errors import Rejected, S3Error
from mys3d.model.declarations import Declaration, Impact
from mys3d.model.snapshots import BUCKET_PREFIX
from mys3d.operations import (
    abac,
    access_logging,
    acls,
    buckets,
    configurations,
    copying,
    cors,
    default_encryption,
    extensions,
    inventories,
    lifecycle,
    listening,
    listings,
    notification,
    objects,
    payment,
    policies,
    posting,
    removing,
    replication,
    rewrapping,
    storing,
    tagging,
    unset,
    uploads,
    website,
)
from mys3d.operations.answering import HttpExchange, failure_of
from mys3d.operations.call import (
    Allowed,
    Call,
    bucket_for_write,
    check_not_revoked,
    is_decided_by_document,
    object_for_write,
)
from mys3d.operations.leading_slashes import key_of_path
from mys3d.operations.minio_habits import without_empty_fields
from mys3d.operations.objects import object_key
from mys3d.operations.payload import Payload, read_document, read_text
from mys3d.operations.refusals import UNBUILT
from mys3d.operations.snapshots import enter_snapshot
from mys3d.policy.decide import ANONYMOUS, OF_VERSIONS, Resource
from mys3d.policy.facts import Context
from mys3d.ports import Event
from mys3d.s3 import conditions, errors, message, promises, request_fields, uri, version_ids
from mys3d.s3.message import BodySource, Request, Response
from mys3d.s3.router import SUB_RESOURCES, route
from mys3d.s3.signing import Way, effective, way_of
from mys3d.s3.table import TABLE, Field, Row, TextBody, Wire, XmlBody, bind

FAMILIES: Final = (
    buckets,
    objects,
    storing,
    copying,
    cors,
    removing,
    rewrapping,
    listings,
    policies,
    posting,
    tagging,
    notification,
    listening,
    uploads,
    acls,
    default_encryption,
    configurations,
    payment,
    replication,
    access_logging,
    website,
    inventories,
    lifecycle,
    abac,
    unset,
)  # importing them fills the table

_PREFLIGHT: Final = Declaration("", Impact.READ)


def dispatch(services: Services, request: Request, body: BodySource) -> Awaitable[Response]:
    """Answer one request. Never raises anything but cancellation; a streamed body may still break while it is sent."""
    return serve((_Preflight if request.method == "OPTIONS" else _Operation)(services, request, body))


class S3Exchange(HttpExchange):
    """A request whose errors are those of S3."""

    decides_on_rows = True

    def translate(self, error: Exception) -> S3Error:
        match error:
            case S3Error() if error.code in errors.CATALOGUE:
                return error
            case Rejected():
                return errors.refusal_error(error)
            case _:
                return failure_of(self.request, error)

    def render(self, error: S3Error) -> Response:
        request, status = self.request, errors.status_of(error)
        headers = [(b"content-type", b"application/xml"), *headers_of(error)]
        if request.method == "HEAD":  # RFC 9110, 9.3.2: no content, whatever the status
            return Response(status, headers)
        error = explained(error, request, self.services.domains)
        resource = request.raw_path.decode("latin-1")
        return Response(status, headers, errors.render(error, resource, request.id, self.services.host_id))


class _Preflight(S3Exchange):
    """OPTIONS, which is never signed and needs no permission."""

    async def authenticate(self) -> None:
        self.declaration = _PREFLIGHT

    async def read(self) -> None:
        """It has headers alone."""

    def run(self) -> Awaitable[Response]:
        return cors.preflight(self.services, self.request)


class _Operation(S3Exchange):
    """A request for an operation of the table."""

    _hides_missing_bucket = False  # probes written for MinIO expect 403 at any path

    def translate(self, error: Exception) -> S3Error:
        refusal = super().translate(error)
        return S3Error("AccessDenied") if self._hides_missing_bucket and refusal.code == "NoSuchBucket" else refusal

    def authenticate(self) -> Coroutine[object, object, None]:
        return self._authenticate_with_plus() if b"+" in self.request.raw_query else self._authenticate(self.request)

    async def _authenticate_with_plus(self) -> None:
        """A "+" in a query is a space, as in S3, unless the signature proves that the client meant a plus."""
        with_spaces = dataclasses.replace(self.request, raw_query=self.request.raw_query.replace(b"+", b"%20"))
        try:
            await self._authenticate(with_spaces)
        except S3Error as error:
            if error.code not in ("SignatureDoesNotMatch", "InvalidAccessKeyId") or isinstance(error, Altered):
                raise
            await self._authenticate(self.request)

    async def _authenticate(self, request: Request) -> None:
        services, event = self.services, self.event
        way = way_of(request)
        wire = _wire(request, way, services.domains)
        target, headers = wire.target, wire.headers
        event.operation = route(request.method, target, wire.query, headers)
        event.bucket, event.key = target.bucket, target.key
        event.agent = headers.get("user-agent", "")[: limits.audit_text_chars_max]
        signer = await authenticate(services, request, way, wire)
        event.caller = signer.principal
        wire = without_empty_fields(services, wire)
        headers = wire.headers
        if way is Way.ANONYMOUS and request.method in ("GET", "HEAD"):
            self._hides_missing_bucket = services.has_minio_habits
        row = TABLE.get(event.operation) or _unknown(event, wire)
        self._row, self._wire, self.declaration = row, wire, row.declaration
        self._call = Call(
            services,
            signer.principal,
            row.declaration.permission,
            _payload(row, request, wire, signer, self.body),
            services.endpoint or f"{request.scheme}://{headers.get('host', '')}",
            headers.get("x-amz-expected-bucket-owner"),
            headers.get("x-amz-source-expected-bucket-owner"),
            target.key,
            Context(
                request.remote,
                request.scheme == "https",
                headers,
                wire.query,
                services.ports.clock.now,
                request.tls_version,
                _CREATION.get(event.operation, _NOTHING),
                operation=event.operation,
            ),
            None,
            event,
            signed_headers="" if signer.claim is None or way.is_query else signer.claim.signed_headers,
            made_until=request.made_until,
        )

    async def read(self) -> None:
        if self._call.key.startswith("/"):
            await self._drop_leading_slash()
        call, row, wire = self._call, self._row, self._wire
        if wire.target.bucket.startswith(BUCKET_PREFIX):
            call = self._call = await enter_snapshot(call, row, wire.target.bucket)
        if not wire.target.bucket or call.action == "s3:CreateBucket":
            await _authorise_without_bucket(call, wire.target.bucket)
        if row.payload is None:
            request_fields.check(row.name, wire, row.headers)
            self._record = bind(row, wire)
        else:
            await self._read_document(row.payload)

    async def _drop_leading_slash(self) -> None:
        key = self.event.key = await key_of_path(self._call, self._wire)
        self._call = replace(self._call, key=key)
        self._wire = replace(self._wire, target=replace(self._wire.target, key=key))

    async def _read_document(self, field: Field) -> None:
        call, row, wire = self._call, self._row, self._wire
        allowed = await _authorise(call, row, wire)
        request_fields.check(row.name, wire, row.headers)
        self.held, clock = Reservation(call.services.budget), call.services.ports.clock
        began = clock.monotonic()
        document = await _document(row.name, field, call.payload, self.held)
        if clock.monotonic() - began > limits.decision_seconds:
            check_not_revoked(call)
            allowed = await _authorise(call, row, wire)
        self._call, self._record = replace(call, allowed=allowed), bind(row, wire, document)

    async def granted(self) -> Granted:
        assert self._row.grants is not None, "an operation that grants says what"
        found: Granted = await self._row.grants(self._call, self._record)
        return found

    def run(self) -> Awaitable[Response]:
        row = self._row
        if row.is_page:
            return in_room(self.services.pages, partial(row.run, self._call, self._record))
        return extensions.run(self._call, self._record) or row.run(self._call, self._record)


def _unknown(event: Event, wire: Wire) -> NoReturn:
    """Raises S3Error AccessDenied, NotImplemented."""
    if event.caller == ANONYMOUS:
        raise S3Error("AccessDenied")
    marks = "".join([f" ?{mark}" for mark in wire.query if mark in SUB_RESOURCES])
    why = UNBUILT.get(event.operation, "")
    raise S3Error("NotImplemented", f"The operation {event.operation}{marks} is not implemented{why and f': {why}'}.")


# What policies that demand conditional writes ask. Source: S3 User Guide, "Enforce conditional writes".
_NOTHING: Final[Mapping[str, str]] = {}
_CREATION: Final[Mapping[str, Mapping[str, str]]] = {
    name: {"s3:objectcreationoperation": creates}
    for creates, names in (
        ("true", ("PutObject", "CopyObject", "CompleteMultipartUpload", "PostObject", "RenameObject")),
        ("false", ("CreateMultipartUpload", "UploadPart", "UploadPartCopy")),
    )
    for name in names
}


def _wire(request: Request, way: Way, domains: tuple[str, ...]) -> Wire:
    headers = message.texts(request.headers)
    target = uri.target_of(request.raw_path, headers.get("host", ""), domains)
    if not request.raw_query:
        return Wire(target, {}, headers)
    query = request.query
    if "events" in query:  # the only name that may be repeated
        query["events"] = ",".join(value.decode() for name, value in request.pairs if name == b"events")
    for name, text in effective(way, query).items():
        if name in conditions.HEADERS or name not in headers:
            headers[name] = text
    return Wire(target, query, headers)


async def _authorise_without_bucket(call: Call, name: str) -> None:
    """Decide on a request that concerns no existing bucket. Others are decided where the bucket is looked up.

    Raises S3Error AccessDenied, Unavailable.
    """
    is_fenced = call.action == "s3:CreateBucket" and confirm_at_commit(call.services, call.caller)
    if not is_fenced and call.caller != ANONYMOUS:
        await call.services.ports.registry.barrier()  # a right may have been taken back through another node
    if not is_decided_by_document(call) and call.event.operation != "ListBuckets":  # that one decides itself
        await call.check(Resource(name=name))


async def _authorise(call: Call, row: Row, wire: Wire) -> Allowed | None:
    """Never read the document of a caller without access, unless a policy asks for what it says: what it is for is
    looked up here, and returned. Raises S3Error: AccessDenied, NoSuchBucket.
    """
    if not wire.target.bucket or row.action == "s3:CreateBucket":
        return None
    try:
        if row.action not in OF_VERSIONS:
            return await bucket_for_write(call, wire.target.bucket), None
        named = version_ids.parse(wire.query.get("versionId"))
        return await object_for_write(call, wire.target.bucket, object_key(wire.target.key), named)
    except S3Error as error:
        if error.code != "AccessDenied" or not is_decided_by_document(call):
            raise
    return None


def _payload(row: Row, request: Request, wire: Wire, signer: Signer, body: BodySource) -> Payload:
    """The body of a GET, HEAD or DELETE means nothing (RFC 9110, 9.3.1) and is never read."""
    if request.method not in ("PUT", "POST"):
        return Payload(body, promises.NOTHING)
    promised = promises.read(wire.headers, row.headers)
    return Payload(body, promised, signer.chunk_signer() if promised.framing.signs_chunks else None)


async def _document(operation: str, field: Field, payload: Payload, held: Reservation) -> object | None:
    if isinstance(field.place, TextBody):
        return await read_text(payload, field.place.bytes_max, held)
    assert isinstance(field.place, XmlBody)
    assert isinstance(field.kind, type)
    try:
        return await read_document(payload, field.place.root, field.kind, field.place.bytes_max, held)
    except S3Error as error:
        if error.code != "MalformedXML":
            raise
        if error.record is not None and error.record.is_a("s3_settings.element"):
            request_fields.check_element(operation, str(error.record.values["name"]))
        raise S3Error(field.place.malformed, error.record or error.message) from error


_RETRY: Final = ((b"retry-after", b"1"),)


def headers_of(error: S3Error) -> tuple[tuple[bytes, bytes], ...]:
    """The headers that belong to an error."""
    if error.code == "InvalidRange":
        return ((b"content-range", f"bytes */{error.fields['ActualObjectSize']}".encode()),)
    own = tuple((name.encode(), value.encode()) for name, value in error.headers)
    return (*_RETRY, *own) if errors.status_of(error) == 503 else own


# What S3 tells with a code, where it is in the request. The rest is known where the error arises.
_FIELDS: Final[Mapping[str, tuple[str, ...]]] = {
    "BucketAlreadyExists": ("BucketName",),
    "BucketAlreadyOwnedByYou": ("BucketName",),
    "BucketNotEmpty": ("BucketName",),
    "ConditionalRequestConflict": ("Key",),
    "InvalidPart": ("UploadId",),
    "InvalidPartOrder": ("UploadId",),
    "MethodNotAllowed": ("Method",),
    "NoSuchBucket": ("BucketName",),
    "NoSuchKey": ("Key",),
    "NoSuchUpload": ("UploadId",),
    "NoSuchVersion": ("Key", "VersionId"),
}


def explained(error: S3Error, request: Request, domains: tuple[str, ...]) -> S3Error:
    """Return the error with all fields that S3 has for its kind."""
    message = error.message
    header = error.fields.get("Header", "")
    if error.code == "NotImplemented" and header not in message:
        message = message or errors.CATALOGUE[error.code].message
        message += f" This concerns the header {header}." if message.endswith(".") else f": {header}"
    missing = [name for name in _FIELDS.get(error.code, ()) if name not in error.fields]
    if not missing and message == error.message:
        return error
    found = _said_by(request, domains) if missing else {}
    fields = {name: found[name] for name in missing if found.get(name)}
    return S3Error(error.code, message, **fields, **error.fields).with_headers(*error.headers)


def _said_by(request: Request, domains: tuple[str, ...]) -> dict[str, str]:
    """Fields of the request, by their names in error documents."""
    try:
        target = uri.target_of(request.raw_path, request.header(b"host") or "", domains)
        query = request.query
    except S3Error:  # the error is about this, or came before it
        return {"Method": request.method}
    return {
        "Method": request.method,
        "BucketName": target.bucket,
        "Key": target.key,
        "VersionId": query.get("versionId", ""),
        "UploadId": query.get("uploadId", ""),
    }


async def in_room(budget: BufferBudget, make: Callable[[], Awaitable[Response]]) -> Response:
    """Make a page once there is memory for it. Raises Unavailable, and what `make` raises."""
    held = Reservation(budget)
    try:
        await held.cover(limits.page_bytes_max)
        response = await make()
    except BaseException:
        held.give_back()
        raise
    assert isinstance(response.body, bytes), "a page is made as a whole"
    size = len(response.body)
    if size <= limits.read_piece_bytes:  # as much as a download may hold
        held.give_back()
        return response
    held.shrink(size)
    response.body, response.length = _HeldPage(response.body, held), size
    return response


class _HeldPage:
    """A long page that is sent piece by piece. Gives its memory back at the end, also after an error."""

    def __init__(self, page: bytes, held: Reservation) -> None:
        self._page = memoryview(page)
        self._held: Final = held

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> memoryview:
        piece, self._page = self._page[: limits.read_piece_bytes], self._page[limits.read_piece_bytes :]
        if not piece:
            raise StopAsyncIteration
        return piece

    async def aclose(self) -> None:
        self._page = memoryview(b"")
        self._held.give_back()
