"""Websites on host names of their own: what a browser gets there.        Floor: operations. Called by: node.

Law: a visitor is no one, whatever the request says of itself: a site shows what policies and access control lists let
everyone read. A host name is that of a site or of S3, never of both. Every answer is for people, errors too.
Source: S3 User Guide, "Website endpoints", "Configuring an index document", "Configuring a custom error document",
"Configuring a redirect".
"""

from collections.abc import Awaitable, Callable, Mapping
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.api import pipeline
from mys3d.api.services import Services
from mys3d.errors import S3Error
from mys3d.model.buckets import Bucket
from mys3d.operations import objects
from mys3d.operations.answering import ERRORS
from mys3d.operations.answers import header
from mys3d.operations.call import Call, bucket_known
from mys3d.operations.dispatch import S3Exchange, headers_of
from mys3d.operations.payload import Payload
from mys3d.operations.storing import REDIRECT
from mys3d.policy.decide import ANONYMOUS
from mys3d.policy.facts import Context
from mys3d.ports import Event
from mys3d.s3 import errors, message, promises, uri, website
from mys3d.s3.message import BodySource, Request, Response
from mys3d.s3.table import TABLE, Wire, bind
from mys3d.s3.uri import Target
from mys3d.s3.website import WEBSITE, WebsiteConfiguration

Serve = Callable[[Request, BodySource], Awaitable[Response]]
_METHODS: Final[Mapping[str, str]] = {"GET": "WebsiteGetObject", "HEAD": "WebsiteHeadObject"}
_TYPE: Final = (b"content-type", b"text/html; charset=utf-8")
_PLAIN: Final = (b"content-security-policy", b"default-src 'none'")  # of pages that we write
_REDIRECT: Final = REDIRECT.encode()
_NOT_OF_ERRORS: Final = (b"last-modified", b"accept-ranges")  # caches would keep an error by the age of its page


def serve(services: Services, otherwise: Serve, request: Request, body: BodySource) -> Awaitable[Response]:
    """Answer a request to the host name of a site; `otherwise` answers all others. Never raises, as `dispatch`."""
    if not services.websites or request.method == "OPTIONS":
        return otherwise(request, body)
    bucket = uri.site_of(request.header(b"host") or "", services.websites)
    if not bucket:
        return otherwise(request, body)
    return pipeline.serve(_Visit(services, request, body, bucket))


class _Visit(S3Exchange):
    """A request to a site. Its pages are read by GetObject, which decides on each."""

    def __init__(self, services: Services, request: Request, body: BodySource, bucket: str) -> None:
        super().__init__(services, request, body)
        self.event.operation, self.event.bucket = _METHODS.get(request.method, "none"), bucket

    async def authenticate(self) -> None:
        self.declaration = TABLE["GetObject"].declaration

    async def read(self) -> None:
        if self.request.method not in _METHODS:
            raise S3Error("MethodNotAllowed", Method=self.request.method).with_headers(("allow", "GET, HEAD, OPTIONS"))

    def run(self) -> Awaitable[Response]:
        return _answer(self.services, self.request, self.body, self.event)

    def render(self, error: S3Error) -> Response:
        status = errors.status_of(error)
        fields = {
            "Code": error.code,
            "Message": error.message or errors.CATALOGUE[error.code].message,
            "Key": self.event.key,
            "RequestId": self.request.id,
            "HostId": self.services.host_id,
        }
        return Response(status, [_TYPE, _PLAIN, *headers_of(error)], website.error_page(status, fields))


class _Site(msgspec.Struct, frozen=True):
    """One request to a site."""

    call: Call
    bucket: Bucket
    configuration: WebsiteConfiguration
    headers: Mapping[str, str]  # conditions and ranges
    origin: str
    query: bytes

    async def read(self, key: str, headers: Mapping[str, str], *, is_head: bool = False) -> Response:
        """An object as everyone may read it. Raises S3Error and the like."""
        key = self.bucket.stored_key(key)
        call = replace(self.call, key=key)
        row = TABLE["HeadObject" if is_head else "GetObject"]
        record = bind(row, Wire(Target(self.bucket.name, key), {}, headers))
        assert isinstance(record, objects.Read)
        return await row.run(call, record)


async def _answer(services: Services, request: Request, body: BodySource, event: Event) -> Response:
    """Raises all errors of GetObject."""
    headers = message.texts(request.headers)
    event.key = uri.decode_text(request.raw_path[1:])
    event.agent = headers.get("user-agent", "")[: limits.audit_text_chars_max]
    call = Call(
        services,
        ANONYMOUS,
        "s3:GetObject",
        Payload(body, promises.NOTHING),
        services.endpoint,
        key=event.key,
        context=Context(
            request.remote,
            request.scheme == "https",
            {name: value for name, value in headers.items() if name in ("referer", "user-agent")},
            {},
            services.ports.clock.now,
            request.tls_version,
        ),
        event=event,
    )
    registry = services.ports.registry
    await registry.barrier()
    bucket = bucket_known(call, event.bucket)
    event.key, configuration = bucket.stored_key(event.key), WEBSITE.of(registry.view(), bucket.id)
    if configuration is None:
        raise S3Error("NoSuchWebsiteConfiguration", BucketName=event.bucket)
    given = {name: value for name, value in headers.items() if name.startswith("if-") or name == "range"}
    origin = f"{request.scheme}://{headers.get('host', '')}"
    site = _Site(call, bucket, configuration, given, origin, request.raw_query)
    return await _page(site, event, is_head=request.method == "HEAD")


async def _page(site: _Site, event: Event, *, is_head: bool) -> Response:
    """Raises all errors of GetObject."""
    key = event.key
    moved = website.redirected(site.configuration, key, 0, site.origin)
    if moved is not None:
        return _moved(site, *moved)
    try:
        found = await site.read(_with_index(site, key), site.headers, is_head=is_head)
    except S3Error as error:
        return await _instead(site, event, error, is_head=is_head)
    return _redirect_of(found) or found


def _redirect_of(page: Response) -> Response | None:
    """None: the object does not redirect its visitors."""
    location = next((value for name, value in page.headers if name == _REDIRECT), None)
    return None if location is None else Response(301, [(b"location", location)])


def _with_index(site: _Site, key: str) -> str:
    """A folder is shown by the index document in it."""
    index = site.configuration.index
    assert index is not None, "a site without one redirects every request"
    return key if key and not key.endswith("/") else key + index.suffix


def _moved(site: _Site, status: int, place: str) -> Response:
    """The visitor's query comes last, also after a fragment, where the router of a single-page site looks for it."""
    separator = b"&" if "?" in place.rpartition("#")[2] else b"?"
    query = separator + site.query if site.query else b""
    return Response(status, [(b"location", place.encode() + query)])


async def _instead(site: _Site, event: Event, error: S3Error, *, is_head: bool) -> Response:
    """What a visitor gets in the place of a page: a folder, another address, or the page for errors.

    Raises `error` when there is nothing of the kind.
    """
    key, status = event.key, errors.status_of(error)
    if status in (403, 404) and key and not key.endswith("/") and await _is_folder(site, key):
        return Response(302, [header("location", f"/{uri.encode(key.encode(), safe='/')}/")])
    moved = website.redirected(site.configuration, key, status, site.origin)
    if moved is not None:
        return _moved(site, *moved)
    if site.configuration.error is None or not 400 <= status < 500:
        raise error
    try:
        found = await site.read(site.configuration.error.key, {}, is_head=is_head)
    except S3Error:
        raise error from None
    event.code, event.message = error.code, error.message
    ERRORS.add(1, error.code)
    kept = [(name, value) for name, value in found.headers if name not in _NOT_OF_ERRORS]
    return _redirect_of(found) or Response(
        status, [*kept, header("x-amz-error-code", error.code)], found.body, found.length
    )


async def _is_folder(site: _Site, key: str) -> bool:
    """True when everyone may read an index document below `key`."""
    try:
        await site.read(_with_index(site, f"{key}/"), {}, is_head=True)
    except S3Error:
        return False
    return True
