"""What may have happened to a request between its signer and this node.

Invariant: only `restored` leads to a request being accepted, and what it adds changes neither what the request does nor
which body it may have. `originals` only helps to word a refusal, and uses nothing but the request itself.
Source: docs/decisions/0121-signed-headers-that-proxies-remove.md; RFC 9112, 6.3; RFC 9110, 10.1.1.
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from typing import Final

from mys3d import limits
from mys3d.messages import Message
from mys3d.s3.message import Request
from mys3d.s3.sigv4 import Claim

_ONLY_VALUES: Final = {b"content-length": b"0", b"expect": b"100-continue", b"transfer-encoding": b"chunked"}
_USUAL_PORTS: Final = ("443", "80", "9000", "8443", "8080")
_USUAL_ENCODINGS: Final = (b"identity", b"gzip")  # what SDKs sign
_PATH_HEADERS: Final = (b"x-original-uri", b"x-replaced-path", b"x-forwarded-uri")
# Anyone can send names, and they end up in logs and terminals.
_PLAIN_NAME: Final = re.compile(r"[A-Za-z0-9_.-]{1,48}")
_PORT: Final = re.compile(r":[0-9]*\Z")
_SLASH: Final = re.compile(rb"/")
_ITEM_BYTES: Final = 64  # hashing this much takes about as long as handling one header or query parameter

Original = tuple[Request, Message]  # what the client may have signed, and what happened to it in that case


def restored(request: Request, claim: Claim) -> Request:
    """Put back the absent signed headers that can have had only one value. Returns `request` itself if none is."""
    names = claim.signed_headers.encode().split(b";")
    absent = {name: value for name, value in _ONLY_VALUES.items() if name in names and name not in request.first}
    if b"transfer-encoding" in request.first:  # the request has a body, of any length
        absent.pop(b"content-length", None)
    return replace(request, headers=(*request.headers, *absent.items())) if absent else request


def missing_header(request: Request, claim: Claim) -> str:
    """The first signed header that the request lacks. Empty: none, or only some whose names cannot be shown."""
    absent = (name for name in claim.signed_headers.split(";") if name.encode() not in request.first)
    return next(filter(_PLAIN_NAME.fullmatch, absent), "")


def has_port(host: str) -> bool:
    return _PORT.search(host) is not None


def with_header(request: Request, name: bytes, value: bytes) -> Request:
    return replace(request, headers=(*(each for each in request.headers if each[0] != name), (name, value)))


def originals(request: Request, claim: Claim) -> Iterator[Original]:
    """Undo one usual change at a time, the most likely first. The larger the request, the fewer are tried."""
    items_count = len(request.headers) + request.raw_query.count(b"&") + claim.signed_headers.count(";")
    items_count += request.raw_path.upper().count(b"%2F")  # the pieces between these are encoded one by one
    size = len(request.raw_path) + len(request.raw_query) + sum(len(value) for _, value in request.headers)
    return islice(_originals(request, claim), limits.signature_trials_bytes_max // (size + _ITEM_BYTES * items_count))


def _originals(request: Request, claim: Claim) -> Iterator[Original]:
    if request.method == "GET":
        yield replace(request, method="HEAD"), Message("signatures.method-changed")
    if "accept-encoding" in claim.signed_headers.split(";"):
        for value in _USUAL_ENCODINGS:
            yield with_header(request, b"accept-encoding", value), Message("signatures.encoding-changed")
    before, _, last = request.raw_query.rpartition(b"&")
    name = last.partition(b"=")[0].decode("latin-1")
    if _PLAIN_NAME.fullmatch(name) and not name.startswith("X-Amz-"):
        yield replace(request, raw_query=before), Message("signatures.parameter-added", name=name)
    for host in _other_ports(request):
        yield with_header(request, b"host", host.encode("latin-1")), Message("signatures.port-changed", signed=host)
    for path in _other_paths(request):
        yield replace(request, raw_path=path), Message("signatures.path-changed")
    for path in _other_slashes(request.raw_path):
        yield replace(request, raw_path=path), Message("signatures.slashes-changed")


def _other_ports(request: Request) -> Iterator[str]:
    host = request.header(b"host") or ""
    name, told = _PORT.sub("", host), request.header(b"x-forwarded-port") or ""
    ports = (told, *_USUAL_PORTS) if _PORT.fullmatch(f":{told}") and 0 < len(told) <= 5 else _USUAL_PORTS
    return (each for each in dict.fromkeys((name, *(f"{name}:{port}" for port in ports))) if each != host)


def _other_paths(request: Request) -> Iterator[bytes]:
    """The paths that a proxy says it got, and the path without a bucket that a proxy may have put before it."""
    path, headers = request.raw_path, request.first
    told = [headers[name].partition(b"?")[0] for name in _PATH_HEADERS if name in headers]
    if b"x-forwarded-prefix" in headers:
        told.append(headers[b"x-forwarded-prefix"].rstrip(b"/") + path)
    return (each for each in (*told, b"/" + path[1:].partition(b"/")[2]) if each != path)


def _other_slashes(path: bytes) -> Iterator[bytes]:
    """The path with or without a slash at its end, and with one of its slashes doubled."""
    yield path[:-1] if path.endswith(b"/") else path + b"/"
    for slash in _SLASH.finditer(path):
        yield path[: slash.start()] + b"/" + path[slash.start() :]
