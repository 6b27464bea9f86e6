"""Requests to the running store that is imported.

Invariant: only GET and HEAD are sent, and only to the given address or to another regional endpoint of Amazon. A
request that keeps failing is blamed on its object only while the store answers others.
Source: S3 API, "Error responses".
"""

import enum
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final, TypeVar
from xml.etree.ElementTree import Element, ParseError, XMLParser

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Unavailable, message_of
from mys3d.importer.source import Changed, Unreadable
from mys3d.messages import Message, verbatim
from mys3d.ports import Http, HttpAnswer, HttpRequest, Ports
from mys3d.remote.address import Address, Credentials
from mys3d.remote.client import S3Client, back_off
from mys3d.remote.errors import Refused
from mys3d.s3.signer import path_of

Result = TypeVar("Result")

NOTHING: Final[Mapping[str, str]] = {}
_NAMESPACE: Final = re.compile(rb"""\sxmlns=["'][^"']*["']""")
_WRONG_KEY: Final = Message("import_source.wrong-key")
_WRONG_SECRET: Final = Message("import_source.wrong-secret")
_WRONG_TOKEN: Final = Message("import_source.wrong-token")
_WRONG_CLOCK: Final = Message("import_source.wrong-clock")
# By error code. Garage has one code for all of them, so there the beginning of the message counts.
_NOT_AUTHENTICATED: Final = {
    "InvalidAccessKeyId": _WRONG_KEY,
    "XMinioAccessKeyDisabled": _WRONG_KEY,
    "Forbidden: No such key": _WRONG_KEY,
    "SignatureDoesNotMatch": _WRONG_SECRET,
    "Forbidden: Invalid signature": _WRONG_SECRET,
    "ExpiredToken": _WRONG_TOKEN,
    "InvalidToken": _WRONG_TOKEN,
    "InvalidTokenId": _WRONG_TOKEN,
    "TokenRefreshRequired": _WRONG_TOKEN,
    "RequestTimeTooSkewed": _WRONG_CLOCK,
    "Bad request: Date is too old": _WRONG_CLOCK,
}


class Maker(enum.Enum):
    """The stores whose behaviour is known, and relied on."""

    MINIO = "MinIO"
    AMAZON = "Amazon S3"
    MYS3D = "mys3d"
    SEAWEEDFS = "SeaweedFS"
    OTHER = "S3 store"


class ReadOnly:
    """Implements ports.Http. Every request to a source passes through it."""

    def __init__(self, http: Http) -> None:
        self._http: Final = http

    async def send(self, request: HttpRequest) -> HttpAnswer:
        assert request.method in ("GET", "HEAD"), "an import never writes to its source"
        # Not signed, because proxies change it. Without it they may compress the answer.
        return await self._http.send(replace(request, headers={**request.headers, "accept-encoding": "identity"}))


class Requests:
    """To one bucket, or to the store itself if `bucket` is empty."""

    def __init__(self, ports: Ports, address: Address, credentials: Credentials, bucket: str = "") -> None:
        self._ports, self._bucket = ports, bucket
        address = Address(address.url + (path_of(bucket) if bucket else ""), address.region, address.authority)
        self._client: Final = S3Client(
            ReadOnly(ports.http), ports.clock, ports.entropy, address, lambda: credentials, follows_region=True
        )

    @property
    def region(self) -> str:
        return self._client.region

    async def send(
        self,
        method: str,
        key: str = "",
        query: Mapping[str, str] = NOTHING,
        headers: Mapping[str, str] = NOTHING,
        bytes_max: int = limits.remote_document_bytes_max,
    ) -> HttpAnswer:
        """Return the successful answer, after retries.

        Raises Refused if the store refuses this request, Unreadable if it keeps failing while the store answers others,
        and Unavailable (never Refused) if the store as a whole fails, throttles or does not accept the keys.
        """
        for attempt in range(limits.remote_attempts_max):
            try:
                return await self.send_once(method, key, query, headers, bytes_max)
            except Unavailable as error:
                if _is_final(error):
                    raise
                is_throttled = isinstance(error, Refused) and error.is_throttled
                if authentication_failure(error) or not (is_throttled or attempt + 1 < limits.source_attempts_max):
                    break
                await back_off(self._ports.entropy, attempt, error, self._ports.clock.now())
        await self._probe()
        try:
            return await self.send_once(method, key, query, headers, bytes_max)  # it may have recovered just now
        except Unavailable as error:
            if _is_final(error):
                raise
            if isinstance(error, Refused) and error.is_throttled:
                raise Unavailable(Message("import_source.unreachable", why=reason(error))) from error
            await self._probe()
            raise Unreadable(Message("import_source.request-fails", why=reason(error))) from error

    async def send_once(
        self,
        method: str,
        key: str = "",
        query: Mapping[str, str] = NOTHING,
        headers: Mapping[str, str] = NOTHING,
        bytes_max: int = limits.remote_document_bytes_max,
    ) -> HttpAnswer:
        """Raises Unavailable, Refused."""
        bytes_max = max(bytes_max, limits.source_error_bytes_max)
        return await self._client.send(method, key, query, headers, answer_bytes_max=bytes_max)

    async def _probe(self) -> None:
        """Raise Unavailable unless the store answers a simple request with these keys."""
        try:
            await self.send_once("GET", query={"max-keys": "1"} if self._bucket else NOTHING)
        except Unavailable as error:
            if not _is_final(error):
                text = authentication_failure(error) or Message("import_source.unreachable", why=reason(error))
                raise Unavailable(text) from error


def _is_final(error: Unavailable) -> bool:
    """True for a refusal of this request in particular, which a retry would not change."""
    if not isinstance(error, Refused) or authentication_failure(error):
        return False
    return error.status == 501 or not (error.is_transient or error.status >= 500)


def authentication_failure(error: Unavailable) -> Message | None:
    """Why the store does not accept the credentials. None: the error has another cause."""
    if not isinstance(error, Refused):
        return None
    matches = (
        text for sign, text in _NOT_AUTHENTICATED.items() if error.code == sign or error.message.startswith(sign)
    )
    return next(matches, None)


def is_unsupported(error: Refused) -> bool:
    """True if the store does not have the operation at all."""
    return error.status == 501 or error.code in ("NotImplemented", "UnsupportedOperation", "UnsupportedArgument")


def reason(error: Unavailable) -> Message:
    """What went wrong, as a part of a sentence."""
    if not isinstance(error, Refused):
        return message_of(error)
    explanation = f" ({error.message.rstrip('.')})" if error.message else ""
    return verbatim(f"{error.status} {error.code}".strip() + explanation)


def refusal(error: Refused, what: Message | None, *permissions: str) -> Message:
    """Why `what`, such as the tags of an object, cannot be read. None: the object itself."""
    if error.code == "NoSuchBucket":
        return Message("import_source.no-bucket")
    if error.status == 403 and error.code in ("", "AccessDenied"):
        if what is None:
            return Message("import_source.object-denied", permissions=permissions)
        return Message("import_source.denied", what=what, permissions=permissions)
    if 300 <= error.status < 400:
        return Message("import_source.other-region" if error.region else "import_source.elsewhere", region=error.region)
    if what is None:
        return Message("import_source.object-refused", why=reason(error))
    return Message("import_source.refused", what=what, why=reason(error))


def parse(document: bytes) -> Element | None:
    """Return the root of an XML document, with names that have no namespace. None: it is not XML."""
    if b"<!DOCTYPE" in document:
        return None
    parser = XMLParser(encoding="utf-8")  # without a DOCTYPE it has no entities
    document = _NAMESPACE.sub(b"", document[:512].lstrip(), count=1) + document[512:]  # most have only this one
    try:
        parser.feed(document)
        root: Element = parser.close()
    except ParseError:
        return None
    if b"xmlns" in document:
        for element in root.iter():
            element.tag = element.tag.rpartition("}")[2]
    return root


async def gather(calls: Sequence[Callable[[], Awaitable[Result]]]) -> list[Result]:
    """Run a few calls at a time, and return their results in order. The first failure ends the others."""
    if len(calls) == 1:
        return [await calls[0]()]
    results: dict[int, Result] = {}
    failures: list[Exception] = []
    waiting = enumerate(calls)

    async def work() -> None:
        try:
            for index, call in waiting:
                results[index] = await call()
        except (Unavailable, Unreadable, Changed) as error:
            failures.append(error)
            nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        for _ in range(min(len(calls), limits.source_requests_at_once)):
            nursery.start_soon(work)
    if failures:
        raise failures[0]
    return [results[index] for index in range(len(calls))]
