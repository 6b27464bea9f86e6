"""Signed requests to one bucket of another S3 store.

Invariant: every upload carries its MD5, and its ETag is compared with it. A listing is complete, or raises. botocore is
loaded at the first request, in a thread, so a node that talks to no other store does not pay for it.
Source: S3 API, PutObject (Content-MD5), and Object (when the ETag is an MD5).
"""

import base64
import hashlib
import re
import threading
from collections.abc import AsyncGenerator, Callable, Mapping
from functools import cache, partial
from typing import Any, Final
from urllib.parse import urlsplit

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.engine.hashing import off_loop
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.ports import Clock, Entropy, Http, HttpAnswer, HttpRequest, Streamed
from mys3d.remote.address import Address, Credentials, corrected
from mys3d.remote.errors import ChecksumMismatch, Refused
from mys3d.remote.pacing import Pacer, is_known_to_need_pauses, makes_version
from mys3d.remote.protocol import Protocol
from mys3d.runtime.backoff import backoff_delay, retry_seconds
from mys3d.runtime.threads import in_turn
from mys3d.s3.signer import Signer, query_of
from mys3d.s3.uri import encode

_NOTHING: Final[Mapping[str, str]] = {}
_MD5_ETAG: Final = re.compile(r"[0-9a-f]{32}")
_ENCRYPTION: Final = ("x-amz-server-side-encryption", "x-amz-server-side-encryption-customer-algorithm")
# For each listing: the parameters that name the next page, and the fields of an answer that give them.
_NEXT_PAGE: Final[Mapping[str, Mapping[str, str]]] = {
    "ListObjectsV2": {"ContinuationToken": "NextContinuationToken"},
    "ListObjectVersions": {"KeyMarker": "NextKeyMarker", "VersionIdMarker": "NextVersionIdMarker"},
    "ListParts": {"PartNumberMarker": "NextPartNumberMarker"},
}
_loading: Final = threading.Lock()


@cache
def _import_protocol() -> Protocol:
    return Protocol()


def load_protocol() -> Protocol:
    """Import botocore, once. This blocks for about a tenth of a second."""
    with _loading:
        return _import_protocol()


async def _protocol() -> Protocol:
    is_loaded = _import_protocol.cache_info().currsize
    return _import_protocol() if is_loaded else await trio.to_thread.run_sync(load_protocol)


class S3Client:
    """All methods raise Unavailable: Refused if the store answered with an error, ChecksumMismatch after an upload."""

    def __init__(
        self,
        http: Http,
        clock: Clock,
        entropy: Entropy,
        address: Address,
        credentials: Callable[[], Credentials],
        *,
        attempts: int = 1,
        follows_region: bool = False,
        on_retry: Callable[[Unavailable], None] | None = None,
        pacer: Pacer | None = None,
    ) -> None:
        """`attempts`: for a request that fails transiently. `follows_region`: use the one that the store names.

        `on_retry` is told of the first failure of a request that is sent again. `pacer` is shared with other clients
        that write the same keys.
        """
        self.pauses = is_known_to_need_pauses(address.url)  # between two writes to one key
        self._pacer: Final = pacer or Pacer()
        self._on_retry: Final = on_retry
        self.address = address
        self._http, self._clock, self._entropy = http, clock, entropy
        self._credentials: Final = credentials
        self._attempts: Final = attempts
        self._follows_region: Final = follows_region

    @property
    def region(self) -> str:
        return self.address.region

    async def call(
        self,
        operation: str,
        *,
        headers: Mapping[str, str] = _NOTHING,
        answer_bytes_max: int = limits.remote_document_bytes_max,
        **parameters: object,
    ) -> dict[str, Any]:
        """Run an operation with boto3's parameters, without Bucket, and return boto3's result. Body is bytes.

        `headers`: further ones. A result has only the fields that the store sent.
        """
        protocol = await _protocol()
        request, key = protocol.serialize(operation, parameters), str(parameters.get("Key", ""))
        answer = await self.send(
            request.method, key, request.query, {**request.headers, **headers}, request.body, answer_bytes_max
        )
        return await self.parse(operation, answer)

    async def parse(self, operation: str, answer: HttpAnswer) -> dict[str, Any]:
        """Return what `send` received as the result of this operation."""
        parse = partial((await _protocol()).parse, operation, answer)
        is_quick = operation == "GetObject" or len(answer.body) <= limits.remote_inline_bytes_max
        return parse() if is_quick else await in_turn(parse)

    async def pages(self, operation: str, **parameters: object) -> AsyncGenerator[dict[str, Any], None]:
        """Yield each page of ListObjectsV2, ListObjectVersions or ListParts. Keys are decoded."""
        encoding = {} if operation == "ListParts" else {"EncodingType": "url"}
        position: dict[str, object] = {}
        while True:
            page = await self.call(operation, **{**encoding, **parameters, **position})  # type: ignore[arg-type] # no option
            if "IsTruncated" not in page:
                raise Unavailable(Message("remote.listing-unclear", operation=operation))
            yield page
            if not page["IsTruncated"]:
                return
            following = {name: page[field] for name, field in _NEXT_PAGE[operation].items() if page.get(field)}
            if following in ({}, position):
                raise Unavailable(Message("remote.no-next-page", operation=operation))
            position = following

    async def send(
        self,
        method: str,
        key: str = "",
        query: Mapping[str, str] = _NOTHING,
        headers: Mapping[str, str] = _NOTHING,
        body: bytes | Streamed = b"",
        answer_bytes_max: int = limits.remote_document_bytes_max,
        *,
        checks_etag: bool = True,
    ) -> HttpAnswer:
        """Send a request and return its successful answer. Names of headers are in lower case.

        A streamed body needs its content-md5 among the headers. `checks_etag`: False if the store is told to use
        another ETag.
        """
        assert isinstance(body, bytes) or "content-md5" in headers, "every upload carries its MD5"
        path = urlsplit(self.address.url).path + (f"/{encode(key.encode(), safe='/')}" if key else "")
        url = f"{path or '/'}?{query_of(query)}"  # each attempt adds the endpoint
        given = {**await _checksums(method, body, headers), **headers}
        given = {name: _as_bytes(value) for name, value in given.items()}
        is_completion = method == "POST" and "uploadId" in query
        seconds = limits.replication_complete_seconds if is_completion else limits.outbound_seconds
        request = HttpRequest(method, url, given, body, seconds, answer_bytes_max, self.address.authority)
        if self.pauses and key and makes_version(method, query):
            async with self._pacer.writing(f"{self.address.url}/{key}"):
                answer = await self._with_retries(request)
        else:
            answer = await self._with_retries(request)
        if is_completion and not (await self.parse("CompleteMultipartUpload", answer)).get("ETag"):
            raise Unavailable(Message("remote.completed-without-etag"))
        if method == "PUT" and key and query.keys() <= {"uploadId", "partNumber"} and "x-amz-copy-source" not in given:
            _check_upload(answer, base64.b64decode(given["content-md5"]).hex() if checks_etag else "")
        return answer

    async def _with_retries(self, request: HttpRequest) -> HttpAnswer:
        for attempt in range(self._attempts - 1):
            try:
                return await self._in_its_region(request)
            except Unavailable as error:
                if isinstance(error, Refused) and not error.is_transient:
                    raise
                if attempt == 0 and self._on_retry is not None:
                    self._on_retry(error)
                await back_off(self._entropy, attempt, error, self._clock.now())
        return await self._in_its_region(request)

    async def _in_its_region(self, request: HttpRequest) -> HttpAnswer:
        for _ in range(limits.remote_region_changes_max if self._follows_region else 0):
            address = self.address
            try:
                return await self._exchange(request, address)
            except Refused as error:
                if (better := corrected(address, error.status, error.region)) == address:
                    raise
                self.address = better
        return await self._exchange(request, self.address)

    async def _exchange(self, request: HttpRequest, address: Address) -> HttpAnswer:
        """botocore's signer would take a third of the CPU time of a small request."""
        protocol, keys = await _protocol(), self._credentials()
        signer = Signer(_as_bytes(keys.access_key), keys.secret_key, _as_bytes(keys.token), address.region)
        endpoint, (path, _, query) = urlsplit(address.url), request.url.partition("?")
        headers = {"host": _as_bytes(endpoint.netloc), **request.headers}
        signed = signer.signed(request.method, path, query, headers, self._clock.now())
        url = f"{endpoint.scheme}://{endpoint.netloc}{request.url}"
        answer = await self._http.send(replace(request, url=url, headers=signed))
        if (refusal := protocol.refusal(request.method, answer)) is not None:
            raise refusal
        return answer


async def back_off(entropy: Entropy, attempt: int, error: Unavailable, now: int) -> None:
    """Wait after a failed attempt, counted from 0: exponential backoff with jitter, or as long as the store asks."""
    header = error.answer.headers.get("retry-after", "") if isinstance(error, Refused) and error.is_throttled else ""
    asked = retry_seconds(header, now, limits.remote_retry_after_seconds_max)
    longest = backoff_delay(attempt, limits.remote_backoff_seconds, limits.remote_backoff_seconds_max)
    await trio.sleep(max(asked, longest * (1 + entropy.token(1)[0] / 255) / 2))


def etag_of(answer: HttpAnswer) -> str:
    """The ETag without its quotes, in lower case."""
    return answer.headers.get("etag", "").strip('"').lower()


def _as_bytes(text: str) -> str:
    """A character for each byte of its UTF-8, as headers are signed and sent."""
    return text if text.isascii() else text.encode().decode("latin-1")


async def _checksums(method: str, body: bytes | Streamed, given: Mapping[str, str]) -> dict[str, str]:
    """A streamed body is not read twice for its SHA-256: the signature covers its MD5."""
    if isinstance(body, Streamed):
        return {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"}
    sha256 = await off_loop(partial(hashlib.sha256, body), len(body))
    headers = {"x-amz-content-sha256": sha256.hexdigest()}
    if (body or method == "PUT") and "content-md5" not in given:
        md5 = await off_loop(partial(hashlib.md5, body, usedforsecurity=False), len(body))
        headers["content-md5"] = base64.b64encode(md5.digest()).decode()
    return headers


def _check_upload(answer: HttpAnswer, md5: str) -> None:
    """An ETag of another form than an MD5, or that of an encrypted object, proves nothing either way."""
    if "etag" not in answer.headers:
        raise Unavailable(Message("remote.no-etag"))
    etag, is_encrypted = etag_of(answer), any(name in answer.headers for name in _ENCRYPTION)
    if md5 and etag != md5 and _MD5_ETAG.fullmatch(etag) and not is_encrypted:
        raise ChecksumMismatch(md5, etag, answer.headers.get("x-amz-version-id", ""))
