"""S3 Control, which shares the S3 port with S3: its calls for the tags of a bucket.        Floor: operations.

Called by: node.
Law: a request is for S3 Control when it has that API's path and its account header; a bucket called `v20180820` keeps
all others. The host name does not count, because clients put the account number before it. A Deny of S3's own tag
operations also holds for these calls.
Source: S3 Control API, ListTagsForResource, TagResource, UntagResource.
"""

import re
from collections.abc import Awaitable, Callable, Mapping
from typing import Annotated, Final, NamedTuple

import msgspec

from mys3d import limits
from mys3d.api import pipeline
from mys3d.api.authenticate import authenticate
from mys3d.api.restrictions import Granted, ToBucket
from mys3d.api.services import Services
from mys3d.engine.budget import Reservation
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.model.access import account_number
from mys3d.model.buckets import Bucket
from mys3d.model.declarations import Declaration, Impact
from mys3d.model.names import BucketName
from mys3d.operations import granting
from mys3d.operations.answers import XML_TYPE, arn_of
from mys3d.operations.call import Call, bucket_known, is_decided_by_document, propose_for
from mys3d.operations.dispatch import S3Exchange, headers_of
from mys3d.operations.payload import Payload, read_document
from mys3d.operations.tagging import Tags, not_authorized, rows_of, set_of
from mys3d.policy.decide import ANONYMOUS, Resource
from mys3d.policy.facts import Context
from mys3d.registry.commands import ChangeBucketTags
from mys3d.s3 import errors, message, promises, tags, uri, xml
from mys3d.s3.message import BodySource, Request, Response
from mys3d.s3.schema import Element
from mys3d.s3.signing import way_of
from mys3d.s3.table import Wire
from mys3d.s3.tags import TagSet

Serve = Callable[[Request, BodySource], Awaitable[Response]]

PATH: Final = b"/v20180820/"
_ACCOUNT_HEADER: Final = "x-amz-account-id"
_BUCKET_TAGS: Final = re.compile(r"/v20180820/tags/arn:[a-z-]+:s3:::([a-z0-9.-]{3,63})")
_UNSUPPORTED: Final = "Of S3 Control, only ListTagsForResource, TagResource and UntagResource of a bucket are built."


class _Action(NamedTuple):
    name: str
    impact: Impact  # tags can give access in a bucket with attribute-based access control
    counterpart: str  # the permission of S3's own operation that does the same


_BY_METHOD: Final[Mapping[str, _Action]] = {
    "GET": _Action("ListTagsForResource", Impact.READ, "s3:GetBucketTagging"),
    "POST": _Action("TagResource", Impact.GRANT, "s3:PutBucketTagging"),
    "DELETE": _Action("UntagResource", Impact.GRANT, "s3:PutBucketTagging"),
}


class TagResourceRequest(msgspec.Struct, frozen=True):
    tags: Annotated[Tags, Element("Tags")]


def serve(services: Services, others: Serve, request: Request, body: BodySource) -> Awaitable[Response]:
    """Answer one request; `others` answers what is not for S3 Control. Never raises anything but cancellation."""
    if not request.raw_path.startswith(PATH) or request.header(_ACCOUNT_HEADER.encode()) is None:
        return others(request, body)
    return pipeline.serve(_ControlCall(services, request, body))


class _ControlCall(S3Exchange):
    """One call of S3 Control."""

    _added: TagSet = ()
    _removed: tuple[str, ...] = ()

    async def authenticate(self) -> None:
        services, request, event = self.services, self.request, self.event
        headers = message.texts(request.headers)
        event.agent = headers.get("user-agent", "")[: limits.audit_text_chars_max]
        action, path = _BY_METHOD.get(request.method), _BUCKET_TAGS.fullmatch(uri.decode_text(request.raw_path))
        if action is not None and path is not None:
            event.operation, event.bucket = action.name, path[1]
        wire = Wire(uri.Target(event.bucket, ""), request.query, headers)
        signer = await authenticate(services, request, way_of(request), wire)
        event.caller = signer.principal
        if event.caller == ANONYMOUS:
            raise S3Error("AccessDenied", "A request to S3 Control must be signed.")
        if action is None or path is None:
            raise S3Error("NotImplemented", _UNSUPPORTED)
        self._action, self.declaration = action, Declaration(f"s3:{action.name}", action.impact)
        promised = promises.read(headers) if request.method == "POST" else promises.NOTHING
        payload = Payload(self.body, promised, signer.chunk_signer() if promised.framing.signs_chunks else None)
        is_encrypted, now = request.scheme == "https", services.ports.clock.now
        context = Context(request.remote, is_encrypted, headers, wire.query, now, request.tls_version)
        self._call = Call(
            services, event.caller, self.declaration.permission, payload, "", context=context, event=event
        )

    async def read(self) -> None:
        await self.services.ports.registry.barrier()
        if self.request.method == "DELETE":
            keys = dict.fromkeys(value.decode() for name, value in self.request.pairs if name == b"tagKeys")
            self._removed = tuple(key for key, _ in tags.checked([(key, "") for key in keys], limits.bucket_tags_max))
        elif self.request.method == "POST":
            if not is_decided_by_document(self._call):
                await self._allowed_bucket()  # the document of a caller without access is not read
            self.held = Reservation(self.services.budget)
            document = await read_document(
                self._call.payload, "TagResourceRequest", TagResourceRequest, limits.xml_bucket_bytes_max, self.held
            )
            if not isinstance(document, TagResourceRequest):
                raise S3Error("MissingRequestBodyError")
            self._added = set_of(document.tags, limits.bucket_tags_max)
        self._call = self._call.tagging_bucket(self._added, self._removed)

    async def granted(self) -> Granted:
        bucket = await self._allowed_bucket()
        return granting.everything_in(bucket.name) if bucket.has_abac else ToBucket(arn_of(bucket.name), ())

    async def run(self) -> Response:
        bucket = await self._allowed_bucket()
        if self._action.impact is Impact.READ:
            rows = ["<Tags>", *rows_of(bucket.configuration.tags), "</Tags>"]
            document = xml.write_list("ListTagsForResourceResult", {}, rows, namespace=xml.CONTROL_NAMESPACE)
            return Response(200, [XML_TYPE], document)
        await propose_for(self._call, bucket, ChangeBucketTags(bucket.id, self._added, self._removed))
        return Response(204)

    async def _allowed_bucket(self) -> Bucket:
        """Return the bucket, once the caller may do this there. Raises S3Error NoSuchBucket, AccessDenied."""
        call = self._call
        bucket = bucket_known(call, self.event.bucket)
        if call.context.headers[_ACCOUNT_HEADER] not in (call.caller.account, account_number(bucket.owner)):
            raise S3Error("AccessDenied", f"{_ACCOUNT_HEADER} must be your account or that of the bucket's owner.")
        try:
            await call.check(Resource(bucket))
        except S3Error as refusal:
            raise not_authorized(call.action, BucketName(self.event.bucket)) from refusal
        await call.check_not_denied(self._action.counterpart, Resource(bucket))
        return bucket

    def translate(self, error: Exception) -> S3Error:
        if isinstance(error, Rejected) and error.reason is Reason.TOO_MANY:
            return S3Error("BadRequest", f"A bucket has at most {limits.bucket_tags_max} tags.")
        refusal = super().translate(error)
        return S3Error("NoSuchResource") if refusal.code == "NoSuchBucket" else refusal

    def render(self, error: S3Error) -> Response:
        body = errors.render_wrapped(error, self.request.id, self.services.host_id)
        headers = [XML_TYPE, *headers_of(error)]
        return Response(errors.status_of(error), headers, b"" if self.request.method == "HEAD" else body)
