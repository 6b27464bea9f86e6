"""Reading one version from a running store: its details, parts, checksums and bytes.

Invariant: every request names the version, and every answer must have its ETag and the expected length, so the bytes of
two versions are never mixed. Bytes are passed on as they are stored, whatever their Content-Encoding.
Source: S3 API, GetObject, HeadObject and GetObjectAttributes; S3 User Guide, "Checking object integrity".
"""

import re
from collections.abc import AsyncGenerator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Final

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.importer.details import CUSTOMER_KEY
from mys3d.importer.live.details import DetailsReader, is_gone
from mys3d.importer.live.pages import ARCHIVED
from mys3d.importer.live.requests import NOTHING, Maker, Requests, gather, parse, refusal
from mys3d.importer.source import NULL, Changed, Details, Download, SourceVersion, Unreadable
from mys3d.messages import Message
from mys3d.model.objects import Checksum, is_etag_of_append
from mys3d.ports import HttpAnswer
from mys3d.remote.errors import Refused
from mys3d.s3 import checksums
from mys3d.s3.extensions import IN_UTF_8

_WITH_CHECKSUMS: Final = {"x-amz-checksum-mode": "ENABLED"}
_FIRST_BYTE: Final = {"range": "bytes=0-0"}
_IN_PARTS: Final = re.compile(r".+-([1-9][0-9]{0,3}|10000)")
_NUMBER: Final = re.compile(r"[0-9]{1,19}")
_NEEDS_CUSTOMER_KEY: Final = re.compile(r"server.side.encrypt|customer|object is encrypted|SSE-C", re.IGNORECASE)


@dataclass(slots=True)
class ReadAhead:
    """How many more ranges all downloads of a source may hold beyond those that they need next."""

    ranges_left: int = limits.source_all_ranges_ahead_max


class VersionReader:
    """Of one bucket. All methods raise Unreadable, Changed, Unavailable."""

    def __init__(self, requests: Requests, maker: Maker, details: DetailsReader, ahead: ReadAhead) -> None:
        self._requests, self._maker, self._details, self._ahead = requests, maker, details, ahead

    async def details(self, version: SourceVersion) -> Details:
        return await self._details.details(version, "HEAD", (await self._head(version, NOTHING)).headers)

    async def open(self, version: SourceVersion) -> Download:
        if version.size <= limits.source_small_bytes_max:
            method, answer = "GET", await self._request("GET", version, _WITH_CHECKSUMS, bytes_max=version.size)
            _check_length(len(answer.body), version.size)
            read = partial(_slice, answer.body)
        else:
            method, answer = "HEAD", await self._head(version, _WITH_CHECKSUMS)
            read = partial(self._read, version)
        details = await self._details.details(version, method, answer.headers)
        in_parts = None if is_etag_of_append(version.etag) else _IN_PARTS.fullmatch(version.etag)
        count = int(in_parts[1]) if in_parts else 0
        parts = await self._parts(version, count) if count else ()
        return Download(details, read, parts, _checksums_of(answer.headers, count))

    async def _head(self, version: SourceVersion, headers: Mapping[str, str]) -> HttpAnswer:
        try:
            answer = await self._request("HEAD", version, headers)
        except Unreadable as error:
            if isinstance(error.__cause__, Refused):  # only the answer to a GET says why
                await self._request("GET", version, _FIRST_BYTE if version.size else NOTHING)
            raise
        if "content-length" in answer.headers:
            _check_length(_number(answer.headers["content-length"]), version.size)
        return answer

    async def _read(self, version: SourceVersion, start: int, stop: int) -> AsyncGenerator[bytes, None]:
        """Several ranges are requested at once, and then yielded: a generator must not yield inside a nursery."""
        size = limits.source_range_bytes
        while start < stop:
            ahead = min(limits.source_ranges_ahead_max, self._ahead.ranges_left, (stop - start - 1) // size)
            starts = range(start, start + (1 + ahead) * size, size)
            self._ahead.ranges_left -= ahead
            try:
                pieces = await gather([partial(self._range, version, at, min(at + size, stop)) for at in starts])
                while pieces:
                    yield pieces.pop(0)
            finally:
                self._ahead.ranges_left += ahead
            start = starts.stop

    async def _range(self, version: SourceVersion, start: int, stop: int) -> bytes:
        answer = await self._request("GET", version, {"range": f"bytes={start}-{stop - 1}"}, bytes_max=stop - start)
        is_whole = answer.status == 200 and stop - start == version.size
        if not is_whole and answer.headers.get("content-range") != f"bytes {start}-{stop - 1}/{version.size}":
            raise Unreadable(Message("import_source.wrong-range"))
        _check_length(len(answer.body), stop - start)
        return answer.body

    async def _parts(self, version: SourceVersion, count: int) -> tuple[int, ...]:
        """Empty: the source does not tell them. They are never guessed, since the ETag is verified with them."""
        if count > 1:
            lengths = await self._listed_parts(version, count)
            if len(lengths) == count and sum(lengths) == version.size:  # MinIO lists encrypted and compressed lengths
                return tuple(lengths)
        with suppress(Unreadable):
            lengths = await gather([partial(self._part, version, number, count) for number in range(1, count)])
            if sum(lengths) < version.size or count == 1:  # some stores answer with the length of the whole
                return (*lengths, version.size - sum(lengths))
        return ()

    async def _listed_parts(self, version: SourceVersion, count: int) -> list[int]:
        """As many as GetObjectAttributes returns. Amazon returns them only if they have checksums."""
        lengths: list[int] = []
        query = {"attributes": "", **self._details.query(version)}
        headers = {"x-amz-object-attributes": "ObjectParts", "x-amz-max-parts": str(limits.source_page_rows)}
        if self._maker is not Maker.AMAZON:
            headers |= _FIRST_BYTE  # a store without this operation may return the object
        with suppress(Refused, Unreadable):
            while len(lengths) < count:
                root = parse((await self._requests.send("GET", version.key, query, headers)).body)
                if root is None or not (parts := root.findall("ObjectParts/Part")):
                    break
                lengths += [_number(part.findtext("Size") or "") for part in parts]
                headers["x-amz-part-number-marker"] = str(_number(parts[-1].findtext("PartNumber") or ""))
        return lengths

    async def _part(self, version: SourceVersion, number: int, count: int) -> int:
        query = {"partNumber": str(number), **self._details.query(version)}
        try:
            headers = (await self._requests.send("HEAD", version.key, query)).headers
        except Refused as error:
            raise Unreadable(Message("import_source.unknown-parts")) from error
        if headers.get("x-amz-mp-parts-count") != str(count):
            raise Unreadable(Message("import_source.unknown-parts"))
        return _number(headers.get("content-length", ""))

    async def _request(
        self, method: str, version: SourceVersion, headers: Mapping[str, str], bytes_max: int = 0
    ) -> HttpAnswer:
        query = self._details.query(version)
        headers = {**headers, **IN_UTF_8}  # to every store, since a mys3d behind a proxy may not be recognised
        if version.etag and not (query and self._maker is Maker.SEAWEEDFS):  # it compares the current version's ETag
            headers = {**headers, "if-match": f'"{version.etag}"'}
        try:
            answer = await self._requests.send(method, version.key, query, headers, bytes_max)
        except Refused as error:
            if is_gone(error):
                raise Changed from error
            raise Unreadable(_why_refused(error)) from error
        etag = answer.headers.get("etag", "").removeprefix("W/").strip('"')
        is_other = version.id != NULL and answer.headers.get("x-amz-version-id", version.id) != version.id
        if is_other or (etag and version.etag and etag != version.etag):
            raise Changed
        return answer


async def _slice(body: bytes, start: int, stop: int) -> AsyncGenerator[bytes, None]:
    if start < stop:
        yield body[start:stop]


def _number(text: str) -> int:
    """Raises Unreadable."""
    if not _NUMBER.fullmatch(text):
        raise Unreadable(Message("import_source.invalid-length"))
    return int(text)


def _check_length(received: int, expected: int) -> None:
    if received != expected:
        raise Unreadable(Message("import_source.wrong-length", received=received, expected=expected))


def _why_refused(error: Refused) -> Message:
    if error.code == "InvalidObjectState" and ("storage class" in error.message or "access tier" in error.message):
        return ARCHIVED
    if error.status == 400 and _NEEDS_CUSTOMER_KEY.search(error.message):
        return CUSTOMER_KEY
    if "kms:" in error.message:
        return refusal(error, None, "kms:Decrypt")
    return refusal(error, None, "s3:GetObject", "s3:GetObjectVersion")


def _checksums_of(headers: Mapping[str, str], parts_count: int) -> tuple[Checksum, ...]:
    """A checksum is left out if it is malformed, or if the store does not say whether it is composite."""
    kept = []
    for name in sorted(checksums.HEADERS & headers.keys()):
        algorithm = checksums.algorithm_of(name.removeprefix(checksums.HEADER_PREFIX))
        value, _, suffix = headers[name].partition("-")
        kinds = algorithm.kinds if parts_count else (checksums.FULL_OBJECT,)
        kind = checksums.COMPOSITE if suffix else headers.get("x-amz-checksum-type") or " or ".join(kinds)
        if kind in kinds and suffix in ("", str(parts_count)):
            is_composite = kind == checksums.COMPOSITE
            with suppress(S3Error):
                kept.append(
                    Checksum(algorithm.name, checksums.decode(name, value), is_composite, parts_count * is_composite)
                )
    return tuple(kept)
