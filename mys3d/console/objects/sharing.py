"""Presigned and public URLs, for people who have no access key.

Invariant: the page says how long a link really lasts. One that temporary credentials sign ends with them, so the
lasting key that began the session signs it, if one did: it may read what its visitor may, and its links are shorter.
Source: S3 User Guide, "Sharing objects with presigned URLs"; ISO/IEC 18004 (QR codes).
"""

from dataclasses import dataclass
from typing import Final

import segno
from quart import Response

from mys3d import limits
from mys3d.auth.decisions import decide_at_once
from mys3d.auth.sessions import mark_of
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects import links
from mys3d.console.objects.named import Named, split
from mys3d.console.objects.selection import selected
from mys3d.model.names import Instant, ObjectKey
from mys3d.policy.decide import ANONYMOUS, Resource
from mys3d.policy.facts import Context
from mys3d.policy.work import Exhausted
from mys3d.registry import queries
from mys3d.s3.signer import Signer

SECONDS: Final = (900, 3600, 12 * 3600, 86_400, 3 * 86_400, 7 * 86_400)  # S3: a link lasts for 7 days at most


@dataclass(frozen=True, slots=True)
class Signing:
    """`ends_at`: of the credentials. None: they last."""

    signer: Signer
    ends_at: Instant | None


@page("/share-form", "POST")
async def show_form(visit: Visit) -> Response:
    """Offer the lifetimes that the credentials can keep, and the time until they end."""
    selection, ends_at = selected(visit), signing_of(visit.visitor).ends_at
    objects = _at_most(visit, [Named(selection.bucket, row.key, row.version) for row in selection.rows])
    left = _seconds_left(visit, ends_at)
    return visit.show(
        "objects_share.html",
        objects=objects,
        lifetimes=[seconds for seconds in SECONDS if seconds <= left],
        longer=next((seconds for seconds in SECONDS if seconds > left), None),
        ends_at=ends_at,
        public_url=await _public_url_if_readable(visit, objects[0]) if len(objects) == 1 else "",
    )


@page("/share", "POST")
async def share(visit: Visit) -> Response:
    """Create a presigned URL for each object."""
    version, wanted = visit.given.get("version", ""), visit.given["seconds"]
    objects = _at_most(visit, [Named(*split(path), version) for path in visit.listed("path")])
    if wanted not in map(str, SECONDS):
        raise FieldError("seconds", visit.t("Choose one of these lifetimes."))
    now, signing = visit.visitor.ports.clock.now(), signing_of(visit.visitor)
    seconds = max(1, min(int(wanted), _seconds_left(visit, signing.ends_at)))
    saves = "saves" in visit.given
    urls = [links.link(visit, each, links.download(each) if saves else {}, seconds, signing.signer) for each in objects]
    picture = picture_of(urls[0]) if len(urls) == 1 else ""
    ends_at, is_cut = now + seconds * 1000, seconds < int(wanted)
    return visit.show("object_link.html", urls=urls, picture=picture, ends_at=ends_at, is_cut=is_cut)


def _at_most(visit: Visit, objects: list[Named]) -> list[Named]:
    """Raises FieldError."""
    if not 0 < len(objects) <= limits.console_rows:
        raise FieldError("", visit.t("Select 1 to {count} objects to share.", count=limits.console_rows))
    return objects


def _seconds_left(visit: Visit, ends_at: Instant | None) -> int:
    return SECONDS[-1] if ends_at is None else (ends_at - visit.visitor.ports.clock.now()) // 1000


async def _public_url_if_readable(visit: Visit, named: Named) -> str:
    """Raises Refusal when the visitor cannot read the object: a presigned URL would not work either."""
    await visit.visitor.s3("HEAD", named.bucket, named.key, named.versioned)
    return public_url(visit, named)


def public_url(visit: Visit, named: Named) -> str:
    """The address at which anyone can read an object that the visitor has read. Empty: it is not known to be public."""
    visitor, bucket = visit.visitor, visit.visitor.bucket(named.bucket)
    if bucket is None or named.version or bucket.charges_requesters:
        return ""
    version = queries.live(visitor.ports.registry.view(), bucket.id, ObjectKey(named.key))
    if version is None:
        return ""
    resource = Resource(bucket, named.key, version.acl, version.content.tags)
    context = Context(is_encrypted=visit.s3_origin.startswith("https:"), now=visitor.ports.clock.now)
    try:
        verdict = decide_at_once(
            visitor.ports, ANONYMOUS, "s3:GetObject", resource, context, visitor.page_budget(bucket)
        )
    except Exhausted:
        return ""
    return visit.s3_origin + named.path if verdict.is_allowed else ""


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
