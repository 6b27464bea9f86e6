"""Presigned URLs of objects.

The browser gets the bytes of an object from the S3 port if it reaches it, and otherwise through `relay`.
"""

from typing import Final
from urllib.parse import quote

from mys3d import limits
from mys3d.console.frame.visit import Visit
from mys3d.console.objects.named import Named
from mys3d.s3.signer import Signer, path_of
from mys3d.web import relay

_TYPE: Final = "response-content-type"
_DISPOSITION: Final = "response-content-disposition"


def download(named: Named) -> dict[str, str]:
    """What the query of a link says so that browsers save the object under its name."""
    name = named.name.strip("/") or "object"
    return {_DISPOSITION: f"attachment; filename*=UTF-8''{quote(name, safe='')}"}


def shown_as(content_type: str) -> dict[str, str]:
    """What it says so that browsers take the object for this, whatever is stored with it.

    An SVG runs scripts unless it is in an `img`, which does not care for its disposition.
    """
    return {_TYPE: content_type, _DISPOSITION: "attachment" if content_type == "image/svg+xml" else "inline"}


def link(
    visit: Visit,
    named: Named,
    query: dict[str, str],
    seconds: int = limits.console_preview_seconds,
    signer: Signer | None = None,
) -> str:
    """A link that reads an object for so long. Without a `signer` it is for this browser, and the session signs it."""
    path, query = path_of(named.bucket, named.key), {**query, **named.versioned}
    if signer is None:
        return for_browser(visit, "GET", path, query, seconds)
    return _presigned(visit, signer, "GET", path, query, seconds)


def for_browser(visit: Visit, method: str, path: str, query: dict[str, str], seconds: int) -> str:
    """An address by which this browser can transfer an object, also where it does not reach the S3 port."""
    signer = visit.visitor.signer
    if visit.reach.is_direct:
        return _presigned(visit, signer, method, path, query, seconds)
    return relay.address_of(signer.link(method, relay.HOST, path, query, seconds, visit.visitor.ports.clock.now()))


def _presigned(visit: Visit, signer: Signer, method: str, path: str, query: dict[str, str], seconds: int) -> str:
    origin, now = visit.s3_origin, visit.visitor.ports.clock.now()
    return origin + signer.link(method, origin.partition("://")[2], path, query, seconds, now)
