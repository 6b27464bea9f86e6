"""The host name that clients use, when a proxy changed the Host header.        Floor: api. Called by:
authenticate, dispatch, and the fronts of other services on the S3 port.

Law: a signature is good for the host that arrived, and for the host of `s3.endpoint`: both are this store. What else a
request says about its host only helps to explain a refusal.
Source: "Signing AWS API requests": the Host header is always signed.
"""

from dataclasses import replace
from functools import lru_cache
from typing import Final
from urllib.parse import urlsplit

import structlog

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.names import Instant
from mys3d.s3 import sigv4
from mys3d.s3.message import Request

_MISMATCH: Final = "SignatureDoesNotMatch"
_PORTS: Final = {"http": 80, "https": 443}

log = structlog.get_logger("mys3d.s3")


class HostChanged(S3Error):
    """A signature that is right for the host name which a proxy says it was sent to."""


def verify(endpoint: str, request: Request, claim: sigv4.Claim, key: bytes) -> None:
    """Compare a signature as `sigv4.verify`, for each host name of this store. `endpoint`: its public URL, or empty.

    Raises S3Error.
    """
    try:
        sigv4.verify(request, claim, key)
    except S3Error as error:
        if error.code != _MISMATCH:
            raise
        arrived, public = request.header(b"host") or "", host_of(endpoint)
        if public not in ("", arrived) and _is_for(public, request, claim, key):
            return
        sent_to = request.header(b"x-forwarded-host") or ""
        if sent_to in ("", arrived, public) or not _is_for(sent_to, request, claim, key):
            raise
        why = Message("keys.host-changed", signed=sent_to, proxy=request.remote, host=arrived)
        raise HostChanged(error.code, why, **error.fields) from None


def _is_for(host: str, request: Request, claim: sigv4.Claim, key: bytes) -> bool:
    headers = tuple((name, host.encode("latin-1") if name == b"host" else value) for name, value in request.headers)
    try:
        sigv4.verify(replace(request, headers=headers), claim, key)
    except S3Error:
        return False
    return True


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

    def explain(self, request: Request, error: Exception, now: Instant) -> None:
        """Log what the Host header has to do with a refusal, if it may be the reason."""
        if now < self._from or not isinstance(error, S3Error) or error.code != _MISMATCH:
            return
        arrived = request.header(b"host") or ""
        if isinstance(error, HostChanged):
            why = error.message
        elif error.message or arrived == self._host or not _is_host_signed(request):
            return  # it is about something else
        else:
            why = (
                f"A signature is wrong for the Host header {arrived}: if the secret key is right, a proxy changed the "
                "header, and s3.endpoint has to be the address that clients use."
            )
        self._from = now + int(1000 * limits.complaint_seconds)
        log.warning(why, client=request.remote)


def _is_host_signed(request: Request) -> bool:
    """Not by Version 2, nor in a form."""
    return (request.header(b"authorization") or "").startswith(sigv4.ALGORITHM) or b"X-Amz-" in request.raw_query
