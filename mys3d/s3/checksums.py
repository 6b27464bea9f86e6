"""Checksums as S3 names, sends and compares them.        Floor: s3 (pure). Called by: operations.

Law: a checksum that a client declares, in a header, a trailer or a list of parts, is compared before anything becomes
visible.
Source: S3 User Guide, "Checking object integrity"; the ten algorithms of the S3 model of botocore 1.44.5.
"""

import base64
import hmac
from collections.abc import Mapping
from typing import Final

import msgspec

from mys3d.errors import S3Error
from mys3d.model.objects import Checksum
from mys3d.s3.encoding import decode_base64

HEADER_PREFIX: Final = "x-amz-checksum-"


class Algorithm(msgspec.Struct, frozen=True):
    """One algorithm: its name in XML, its length in bytes, and the checksum types of an upload in parts."""

    name: str
    size: int
    kinds: tuple[str, ...]  # checksum types that an upload in parts may have, the default first

    @property
    def hash(self) -> str:
        """The name of its hash function here."""
        return self.name.lower()

    @property
    def header(self) -> str:
        return HEADER_PREFIX + self.name.lower()

    @property
    def element(self) -> str:
        return f"Checksum{self.name}"


COMPOSITE: Final = "COMPOSITE"
FULL_OBJECT: Final = "FULL_OBJECT"

# Only the CRCs of parts can be combined into one of the object. S3 has no composite CRC64NVME.
_EITHER: Final = (COMPOSITE, FULL_OBJECT)
_OF_PARTS: Final = (COMPOSITE,)


ALGORITHMS: Final[Mapping[str, Algorithm]] = {
    algorithm.name: algorithm
    for algorithm in (
        Algorithm("CRC32", 4, _EITHER),
        Algorithm("CRC32C", 4, _EITHER),
        Algorithm("CRC64NVME", 8, (FULL_OBJECT,)),
        Algorithm("SHA1", 20, _OF_PARTS),
        Algorithm("SHA256", 32, _OF_PARTS),
        Algorithm("SHA512", 64, _OF_PARTS),
        Algorithm("MD5", 16, _OF_PARTS),
        Algorithm("XXHASH64", 8, _OF_PARTS),
        Algorithm("XXHASH3", 8, _OF_PARTS),
        Algorithm("XXHASH128", 16, _OF_PARTS),
    )
}
_BY_HEADER: Final = {algorithm.header: algorithm for algorithm in ALGORITHMS.values()}
HEADERS: Final = frozenset(_BY_HEADER)  # each holds the value of one algorithm
_TRY_AGAIN: Final = "Please try again with any of the valid types"
DEFAULT: Final = ALGORITHMS["CRC64NVME"]  # S3 computes this one when the client declares none


class Expected(msgspec.Struct, frozen=True):
    """What a request promises about its bytes."""

    algorithm: Algorithm
    value: bytes | None  # None: it follows in a trailer, or the client only chose the algorithm


def algorithm_of(name: str) -> Algorithm:
    """Return the algorithm of that name. Raises S3Error InvalidRequest."""
    algorithm = ALGORITHMS.get(name.upper())
    if algorithm is None:
        known = ", ".join(sorted(ALGORITHMS))
        raise S3Error("InvalidRequest", f"Checksum algorithm provided is unsupported. {_TRY_AGAIN}: [{known}]")
    return algorithm


def kind_of(algorithm: Algorithm | None, requested: str | None) -> str:
    """Return the checksum type of an upload in parts. None: none was requested. Raises S3Error InvalidRequest."""
    if requested is None:
        return (algorithm or DEFAULT).kinds[0]
    kind = requested.upper()
    if kind not in (COMPOSITE, FULL_OBJECT):
        raise S3Error("InvalidRequest", "Value for x-amz-checksum-type header is invalid.")
    if algorithm is None:
        raise S3Error(
            "InvalidRequest",
            "The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.",
        )
    if kind not in algorithm.kinds:
        raise S3Error(
            "InvalidRequest",
            f"The {kind} checksum type cannot be used with the {algorithm.name.lower()} checksum algorithm.",
        )
    return kind


def decode(header: str, text: str) -> bytes:
    """Return the value of a checksum header or trailer. Raises S3Error InvalidRequest if it is malformed."""
    algorithm = _BY_HEADER[header]
    try:
        value = decode_base64(text)
    except ValueError as error:
        raise S3Error("InvalidRequest", f"Value for {header} header is invalid.") from error
    if len(value) != algorithm.size:
        raise S3Error("InvalidRequest", f"Value for {header} header is invalid.")
    return value


def check_form(given: Mapping[str, str]) -> None:
    """Raise S3Error InvalidRequest for a malformed checksum among `given`, which has texts by algorithm."""
    for name, text in given.items():
        decode(ALGORITHMS[name].header, text.strip().partition("-")[0])


def decode_md5(text: str) -> bytes:
    """Return the value of Content-MD5. Raises S3Error InvalidDigest."""
    try:
        value = decode_base64(text)
    except ValueError as error:
        raise S3Error("InvalidDigest", **{"Content-MD5": text}) from error
    if len(value) != 16:
        raise S3Error("InvalidDigest", **{"Content-MD5": text})
    return value


def expected(headers: Mapping[str, str], trailers: frozenset[str]) -> Expected | None:
    """Return what the headers promise, or None when they promise nothing. Raises S3Error."""
    declared = list(filter(_BY_HEADER.__contains__, headers))
    coming = list(filter(_BY_HEADER.__contains__, trailers))
    if len(declared) > 1 or len(coming) > 1:
        raise S3Error(
            "InvalidRequest", "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed."
        )
    wanted = headers.get("x-amz-sdk-checksum-algorithm")
    name = (declared or coming or [""])[0]  # a header wins over a trailer
    if not name:
        if wanted:
            raise S3Error(
                "InvalidRequest",
                "x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer "
                "headers were found.",
            )
        chosen = ALGORITHMS.get(headers.get("x-amz-checksum-algorithm", "").upper())  # S3 never refuses this header
        return None if chosen is None else Expected(chosen, None)
    algorithm = _BY_HEADER[name]
    if wanted and wanted.upper() != algorithm.name:
        raise S3Error("InvalidRequest", "Value for x-amz-sdk-checksum-algorithm header is invalid.")
    return Expected(algorithm, decode(name, headers[name]) if declared else None)


def verify_md5(promised: bytes, found: bytes, *, is_part: bool = False) -> None:
    """Compare Content-MD5. Raises S3Error BadDigest. S3 writes the expected digest in hex, but for a part in Base64."""
    if not hmac.compare_digest(promised, found):
        shown = base64.b64encode(promised).decode() if is_part else promised.hex()
        raise S3Error("BadDigest", ExpectedDigest=shown, CalculatedDigest=base64.b64encode(found).decode())


def verify(name: str, promised: bytes, found: bytes) -> None:
    """Compare two checksums. Raises S3Error BadDigest."""
    if not hmac.compare_digest(promised, found):
        raise S3Error("BadDigest", f"The {name} you specified did not match the calculated checksum.")


def shown_kind(checksum: Checksum) -> str:
    return COMPOSITE if checksum.is_composite else FULL_OBJECT


def text_of(checksum: Checksum) -> str:
    """Return a checksum as headers and XML show it. S3 User Guide: a composite one ends in "-" and the parts count."""
    suffix = f"-{checksum.parts_count}" if checksum.is_composite else ""
    return base64.b64encode(checksum.value).decode() + suffix


def is_same(text: str, checksum: Checksum | None) -> bool:
    """True when `text` names this checksum. The count of parts of a composite one may be left out."""
    digits, dash, count = text.strip().partition("-")
    if checksum is None or (dash and not (checksum.is_composite and count == str(checksum.parts_count))):
        return False
    try:
        return decode_base64(digits) == checksum.value
    except ValueError:
        return False


def headers_of(checksum: Checksum, kind: str = "") -> list[tuple[str, str]]:
    """Return the two headers for a stored checksum. `kind`: of the object, when this is the checksum of a part."""
    shown = kind or shown_kind(checksum)
    return [(ALGORITHMS[checksum.algorithm].header, text_of(checksum)), ("x-amz-checksum-type", shown)]


def elements_of(checksum: Checksum) -> list[tuple[str, str]]:
    """Return the two XML elements for the checksum of an object, as names and texts."""
    return [element_of(checksum), ("ChecksumType", shown_kind(checksum))]


def element_of(checksum: Checksum) -> tuple[str, str]:
    """Return the XML element for a checksum, as its name and text."""
    return ALGORITHMS[checksum.algorithm].element, text_of(checksum)
