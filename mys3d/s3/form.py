"""An upload form of a browser, parsed as it arrives, and the policy that allows it.        Floor: s3 (pure).

Law: the result does not depend on how the input is split. The fields before the file are bounded, the file is passed on
piece by piece and never held in memory; anything after the file is ignored. A form is accepted only if every condition
of the policy holds and every field, except those of the signature, has a condition; a policy that cannot be parsed
allows nothing. Signatures are compared in constant time.
Source: RFC 7578; RFC 2046, 5.1; S3 API, "Browser-Based Uploads Using POST": the file is the last field.
Source: S3 API, "Browser-Based Uploads Using POST", "POST Policy"; S3 User Guide, the same for Signature Version 2.
"""

import base64
import enum
import hmac
import re
from collections.abc import Mapping
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.model.names import Instant
from mys3d.s3 import dates, errors
from mys3d.s3.encoding import decode_base64

_BOUNDARY: Final = re.compile(r';\s*boundary=(?:"([^"]{1,70})"|([^\s;"]{1,70}))', re.IGNORECASE)
_PARAMETER: Final = re.compile(rb';\s*([a-z*-]+)=(?:"((?:\\"|[^"])*)"|([^;\s]*))', re.IGNORECASE)
_DISPOSITION: Final = b"content-disposition:"
_FILE: Final = "file"
# A policy is JSON with two further escapes, and the examples of S3 have a comma before a closing bracket.
_STRING_OR_LAST_COMMA: Final = re.compile(rb'"(?:[^"\\]++|\\.)*+"?|,(?=\s*+[\]}])', re.DOTALL)
_ESCAPE: Final = re.compile(rb"\\.")
_OWN_ESCAPES: Final = {rb"\$": b"$", rb"\v": rb"\u000b"}
_EXEMPT: Final = frozenset({"x-amz-signature", "file", "policy", "awsaccesskeyid", "signature"})
# Ignored fields, and a checksum of the file: it grants nothing, and can only reject a damaged upload.
_FREE_PREFIXES: Final = ("x-ignore-", "x-amz-checksum-")


def boundary_of(content_type: str | None) -> bytes:
    """Raises S3Error: PreconditionFailed (not a form), MalformedPOSTRequest (no boundary)."""
    text = content_type or ""
    if text.partition(";")[0].strip().lower() != "multipart/form-data":
        raise S3Error("PreconditionFailed", Condition="Bucket POST must be of the enclosure-type multipart/form-data")
    found = _BOUNDARY.search(text)
    if found is None:
        raise S3Error("MalformedPOSTRequest", "The Content-Type has no boundary.")
    return (found.group(1) or found.group(2)).encode("latin-1")


class _State(enum.Enum):
    BEFORE = enum.auto()  # the first delimiter
    DELIMITED = enum.auto()  # after a delimiter: the end of its line, or "--"
    HEAD = enum.auto()  # the headers of a part
    FIELD = enum.auto()
    FILE = enum.auto()
    DONE = enum.auto()


class FormParser:
    """Parses one form. `fields`: by lower-case name, the first of equal names."""

    def __init__(self, boundary: bytes) -> None:
        self.fields: Final[dict[str, str]] = {}
        self.filename = ""
        self._delimiter: Final = b"\r\n--" + boundary
        self._buffer = bytearray(b"\r\n")  # so that the first delimiter looks like every other
        self._state = _State.BEFORE
        self._name = ""
        self._held = 0  # bytes of fields
        self._fields_count = 0
        self._ready = bytearray()

    @property
    def has_file(self) -> bool:
        """True once all fields are known and the bytes of the file follow."""
        return self._state in (_State.FILE, _State.DONE)

    @property
    def is_done(self) -> bool:
        """True once the whole file was found."""
        return self._state is _State.DONE

    def feed(self, data: bytes) -> None:
        """Raises S3Error: MalformedPOSTRequest, MaxPostPreDataLengthExceededError, InvalidArgument (no file)."""
        if self.is_done:
            return
        self._buffer += data
        while self._step():
            pass
        if not self.has_file and self._held + len(self._buffer) > limits.form_head_bytes_max:
            raise too_long()

    def take(self) -> bytes:
        """Return the bytes of the file that arrived since the last call."""
        taken = bytes(self._ready)
        self._ready.clear()
        return taken

    def _step(self) -> bool:
        """Advance by one state. False: that needs more bytes."""
        match self._state:
            case _State.BEFORE | _State.FIELD:
                return self._on_text()
            case _State.DELIMITED:
                return self._on_delimited()
            case _State.HEAD:
                return self._on_head()
            case _State.FILE:
                return self._on_file()
            case _State.DONE:
                return False

    def _on_text(self) -> bool:
        at = self._buffer.find(self._delimiter)
        if at < 0:
            return False
        if self._state is _State.FIELD:
            self._keep(bytes(self._buffer[:at]))
        del self._buffer[: at + len(self._delimiter)]
        self._state = _State.DELIMITED
        return True

    def _keep(self, value: bytes) -> None:
        self._held += len(self._name) + len(value)
        self._fields_count += 1
        if self._fields_count > limits.form_fields_max or self._held > limits.form_head_bytes_max:
            raise too_long()
        self.fields.setdefault(self._name, _text(value))

    def _on_delimited(self) -> bool:
        if self._buffer.startswith(b"--"):
            raise S3Error("InvalidArgument", "POST requires exactly one file upload per request.", ArgumentName="file")
        end = self._buffer.find(b"\r\n")
        if end < 0:
            return False
        if self._buffer[:end].strip(b" \t"):  # RFC 2046, 5.1.1: only transport padding may follow
            raise S3Error("MalformedPOSTRequest")
        del self._buffer[: end + 2]
        self._state = _State.HEAD
        return True

    def _on_head(self) -> bool:
        end = self._buffer.find(b"\r\n\r\n")
        if end < 0:
            return False
        if end > limits.form_part_head_bytes_max:
            raise too_long()
        lines = bytes(self._buffer[:end]).split(b"\r\n")
        del self._buffer[: end + 4]
        disposition = next((line for line in lines if line.lower().startswith(_DISPOSITION)), b"")
        parameters = {name.lower(): quoted or bare for name, quoted, bare in _PARAMETER.findall(disposition)}
        self._name = _unquoted(parameters.get(b"name", b"")).lower()
        if not self._name:
            raise S3Error("MalformedPOSTRequest", "A part of the form has no name.")
        if self._name == _FILE:
            self.filename = _unquoted(parameters.get(b"filename", b""))
        self._state = _State.FILE if self._name == _FILE else _State.FIELD
        return True

    def _on_file(self) -> bool:
        at = self._buffer.find(self._delimiter)
        if at < 0:
            at = max(0, len(self._buffer) - len(self._delimiter) + 1)  # the rest may be the beginning of a delimiter
        else:
            self._state = _State.DONE
        self._ready += self._buffer[:at]
        del self._buffer[:at]
        return False


def _text(value: bytes) -> str:
    try:
        return value.decode()
    except UnicodeDecodeError as error:
        raise S3Error("MalformedPOSTRequest", "A field of the form is not UTF-8.") from error


def _unquoted(value: bytes) -> str:
    return _text(value.replace(b'\\"', b'"'))


def too_long() -> S3Error:
    """Return the error for a form whose fields are longer than S3 allows."""
    return S3Error("MaxPostPreDataLengthExceededError", MaxPostPreDataLengthBytes=str(limits.form_head_bytes_max))


class Condition(msgspec.Struct, frozen=True):
    """What one field must contain."""

    kind: str  # "eq" or "starts-with"
    field: str  # lower-case, without "$"
    value: str

    def holds(self, found: str) -> bool:
        if self.kind == "eq":
            return found == self.value
        if self.field == "content-type":  # a list of types: each of them
            types = found.split(",", limits.form_types_max)
            return len(types) <= limits.form_types_max and all(one.strip().startswith(self.value) for one in types)
        return found.startswith(self.value)


class Policy(msgspec.Struct, frozen=True):
    expires_at: Instant
    conditions: tuple[Condition, ...]
    bytes_min: int
    bytes_max: int


def parse_policy(document: str) -> Policy:
    """Read the base64 text of a policy. Raises S3Error: InvalidPolicyDocument; AccessDenied (one can never hold)."""
    try:
        tree = msgspec.json.decode(_STRING_OR_LAST_COMMA.sub(_as_json, decode_base64(document)))
    except (ValueError, RecursionError) as error:  # msgspec.DecodeError is a ValueError
        raise _invalid("Invalid JSON.") from error
    if not isinstance(tree, dict):
        raise _invalid("It is not an object.")
    listed = tree.get("conditions")
    if not isinstance(listed, list):
        raise _invalid("Policy missing conditions.")
    conditions: list[Condition] = []
    bounds = (0, limits.put_bytes_max)
    for entry in listed:
        if isinstance(entry, list) and entry and str(entry[0]).lower() == "content-length-range":
            least, most = _range(entry)
            bounds = max(bounds[0], least), min(bounds[1], most)
        else:
            conditions += _conditions(entry)
    return Policy(_expiration(tree.get("expiration")), tuple(conditions), *bounds)


def _as_json(token: re.Match[bytes]) -> bytes:
    text = token[0]
    return b"" if text == b"," else _ESCAPE.sub(lambda escape: _OWN_ESCAPES.get(escape[0], escape[0]), text)


def _expiration(text: object) -> Instant:
    expires_at = dates.parse_iso_date(text) if isinstance(text, str) else None
    if expires_at is None:
        raise _invalid("Policy missing expiration." if text is None else f"Invalid 'expiration' value: '{text}'")
    return expires_at


def _conditions(entry: object) -> list[Condition]:
    match entry:
        case dict() if entry and all(isinstance(value, str) for value in entry.values()):
            return [Condition("eq", str(name).lower(), str(value)) for name, value in entry.items()]
        case [str() as kind, str() as field, str() as value] if kind.lower() in ("eq", "starts-with"):
            if not field.startswith("$"):  # it names no field
                raise _failed(kind, field, value)
            return [Condition(kind.lower(), field[1:].lower(), value)]
    raise _invalid(f"Invalid Simple-Condition: {msgspec.json.encode(entry).decode()[:200]}")


def _range(entry: list[object]) -> tuple[int, int]:
    if any(isinstance(value, str) and not value.isdecimal() for value in entry[1:]):
        raise _failed(*map(str, entry))
    numbers = [_number(value) for value in entry[1:]]
    if len(numbers) != 2:
        raise _invalid("Invalid content-length-range: wrong number of arguments.")
    return numbers[0], numbers[1]


def _number(value: object) -> int:
    text = str(value) if isinstance(value, int | str) and not isinstance(value, bool) else ""
    if not (text.isascii() and text.isdigit() and len(text) <= 19):
        raise _invalid("Invalid content-length-range: an argument is not a number of bytes.")
    return int(text)


def check_policy(policy: Policy, fields: Mapping[str, str], now: Instant) -> None:
    """Check a form's fields (lower-case names, including `bucket`) against its policy. Raises S3Error AccessDenied."""
    if now >= policy.expires_at:
        raise _denied("Policy expired.")
    for condition in policy.conditions:
        if not condition.holds(fields.get(condition.field, "")):
            raise _failed(condition.kind, f"${condition.field}", condition.value)
    covered = {condition.field for condition in policy.conditions} | _EXEMPT
    extra = [name for name in fields if name not in covered and not name.startswith(_FREE_PREFIXES)]
    if extra:
        raise _denied(f"Extra input fields: {', '.join(sorted(extra))}")


def verify_v4(document: str, signature: str, key: bytes) -> None:
    """`key`: the signing key of its day and region. Raises S3Error SignatureDoesNotMatch."""
    _compare(document, hmac.digest(key, document.encode(), "sha256").hex(), signature)


def verify_v2(document: str, signature: str, secret: str) -> None:
    """Raises S3Error SignatureDoesNotMatch."""
    _compare(document, base64.b64encode(hmac.digest(secret.encode(), document.encode(), "sha1")).decode(), signature)


def _compare(document: str, expected: str, signature: str) -> None:
    if not hmac.compare_digest(expected.encode(), signature.encode()):
        signed = errors.signed("StringToSign", document.encode())
        raise S3Error("SignatureDoesNotMatch", SignatureProvided=signature, **signed)


def _invalid(what: str) -> S3Error:
    return S3Error("InvalidPolicyDocument", f"Invalid Policy: {what}")


def _failed(*words: str) -> S3Error:
    quoted = ", ".join(f'"{word}"' for word in words)
    return _denied(f"Policy Condition failed: [{quoted}]")


def _denied(what: str) -> S3Error:
    return S3Error("AccessDenied", f"Invalid according to Policy: {what}")
