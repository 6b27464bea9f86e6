"""Links to an object for people who have no access key.        Floor: web. Called by: frame.

Law: the page says how long a link really lasts. One that temporary credentials sign ends with them, so the lasting key
that began the session signs it, if one did: it may read what its visitor may, and its links are shorter.
Source: S3 User Guide, "Sharing objects with presigned URLs"; ISO/IEC 18004 (QR codes).
"""

from dataclasses import dataclass
from typing import Final

import segno
from quart import Response

from mys3d.auth.sessions import mark_of
from mys3d.errors import S3Error
from mys3d.model.names import Instant
from mys3d.registry import queries
from mys3d.s3.signer import Signer
from mys3d.web.console import links
from mys3d.web.console.frame import Visit, page
from mys3d.web.console.named import in_form
from mys3d.web.console.visitor import Visitor

SECONDS: Final = (900, 3600, 12 * 3600, 86_400, 3 * 86_400, 7 * 86_400)  # S3: a link lasts for 7 days at most


@dataclass(frozen=True, slots=True)
class Signing:
    """`ends_at`: of the credentials. None: they last."""

    signer: Signer
    ends_at: Instant | None


@page("/share", "POST")
async def share(visit: Visit) -> Response:
    """Make a link, as a piece of the page of an object."""
    named, wanted = in_form(visit), visit.given["seconds"]
    if wanted not in map(str, SECONDS):
        raise S3Error("InvalidArgument", f"A link lasts for one of {SECONDS} seconds, not {wanted!r}.")
    now, signing = visit.visitor.ports.clock.now(), signing_of(visit.visitor)
    left = None if signing.ends_at is None else (signing.ends_at - now) // 1000
    seconds = int(wanted) if left is None else max(1, min(int(wanted), left))
    query = links.download(named) if "saves" in visit.given else {}
    link = links.link(visit, named, query, seconds, signing.signer)
    ends_at, is_cut = now + seconds * 1000, seconds < int(wanted)
    return visit.show("object_link.html", link=link, picture=picture_of(link), ends_at=ends_at, is_cut=is_cut)


def signing_of(visitor: Visitor) -> Signing:
    """The credentials that sign a link of this visitor."""
    session, services, now = visitor.session, visitor.parts.services, visitor.ports.clock.now()
    is_whole = not (session.name or session.role or session.texts or session.policies)
    found = queries.credential(visitor.ports.registry.view(), session.key) if session.key and is_whole else None
    if found is None:
        return Signing(visitor.signer, session.ends_at)
    secrets = services.vault.accepted(found.access_key, found.sealed_secret, now)
    secret = next((each for each in secrets if mark_of(each) == session.key_mark), None)
    if secret is None:  # it was replaced a moment ago
        return Signing(visitor.signer, session.ends_at)
    return Signing(Signer(found.access_key, secret, "", services.region), found.expires_at)


def picture_of(link: str) -> str:
    """A link as a QR code: the address of an SVG. Empty: it is too long for one."""
    try:
        return segno.make(link, error="l", micro=False).svg_data_uri(light="white", omitsize=True)
    except segno.DataOverflowError:
        return ""
