"""Verify a Signature Version 4 that may have passed a proxy, and say why one is wrong.

Invariant: a signature is good for the host that arrived, and for the host of `s3.endpoint`: both are this store. It is
also good with the headers that `alterations.restored` puts back. All other trials only explain a refusal.
Source: "Signing AWS API requests": the Host header is always signed.
"""

from functools import lru_cache
from typing import Final
from urllib.parse import urlsplit

import structlog

from mys3d import limits
from mys3d.errors import S3Error, message_of
from mys3d.messages import Message
from mys3d.model.names import Instant
from mys3d.s3 import alterations, sigv4
from mys3d.s3.message import Request

_MISMATCH: Final = "SignatureDoesNotMatch"
_PORTS: Final = {"http": 80, "https": 443}

log = structlog.get_logger("mys3d.s3")


class Altered(S3Error):
    """A signature that is right for another request, which has become this one on its way."""


def verify(endpoint: str, request: Request, claim: sigv4.Claim, key: bytes) -> None:
    """Compare a signature as `sigv4.verify`, for each host name of this store. `endpoint`: its public URL, or empty.

    Raises S3Error.
    """
    try:
        sigv4.verify(request, claim, key)
    except S3Error as error:
        if error.code != _MISMATCH:
            raise
        whole, public = alterations.restored(request, claim), host_of(endpoint)
        # An absent header may also have been signed as empty.
        forms = [request] if whole is request else [request, whole]
        if public not in ("", request.header(b"host")):
            forms += [_sent_to(public, each) for each in forms]
        if not any(sigv4.is_signed(each, claim, key) for each in forms[1:]):
            raise _explained(error, whole, claim, key, public) from None


def _explained(error: S3Error, request: Request, claim: sigv4.Claim, key: bytes, public: str) -> S3Error:
    """Name the cause of a mismatch. Only the holder of a valid signature learns more than it has sent."""
    arrived, sent_to = request.header(b"host") or "", request.header(b"x-forwarded-host") or ""
    if sent_to not in ("", arrived, public) and sigv4.is_signed(_sent_to(sent_to, request), claim, key):
        why = Message("keys.host-changed", signed=sent_to, proxy=request.remote, host=arrived)
        return Altered(error.code, why, **error.fields)
    for form in (request,) if public in ("", arrived) else (request, _sent_to(public, request)):
        for original, why in alterations.originals(form, claim):
            if sigv4.is_signed(original, claim, key):
                return Altered(error.code, why, **error.fields)
    name = alterations.missing_header(request, claim)
    return S3Error(error.code, Message("signatures.header-missing", name=name), **error.fields) if name else error


def _sent_to(host: str, request: Request) -> Request:
    return alterations.with_header(request, b"host", host.encode("latin-1"))


@lru_cache(maxsize=8)
def host_of(endpoint: str) -> str:
    """The Host header that clients of a URL send; empty without one."""
    parts = urlsplit(endpoint)
    return parts.netloc.removesuffix(f":{_PORTS[parts.scheme]}") if endpoint else ""


class Mismatches:
    """Logs why signatures are wrong, at most once a period: anyone can send such requests."""

    def __init__(self, endpoint: str = "") -> None:
        self._host: Final = host_of(endpoint)
        self._from = 0  # not logged again before this

    def explain(self, request: Request, error: Exception, now: Instant) -> str:
        """Return what operators are told about a refusal that a proxy may have caused. Empty: it is another one."""
        if not isinstance(error, S3Error) or error.code != _MISMATCH:
            return ""
        arrived = request.header(b"host") or ""
        if isinstance(error, Altered) or message_of(error).is_a("signatures.header-missing"):
            why = error.message
        elif error.message or arrived == self._host or not _is_host_signed(request):
            return ""
        else:
            has_port = alterations.has_port(arrived)
            why = str(Message("signatures.unexplained" if has_port else "signatures.without-port", host=arrived))
        if now >= self._from:
            self._from = now + int(1000 * limits.complaint_seconds)
            log.warning(why, client=request.remote)
        return why


def _is_host_signed(request: Request) -> bool:
    """Not by Version 2, nor in a form."""
    return (request.header(b"authorization") or "").startswith(sigv4.ALGORITHM) or b"X-Amz-" in request.raw_query
