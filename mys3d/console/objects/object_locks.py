"""The retention and the legal hold of a version.

A form names the version that its reader saw. Whatever cannot be taken back, or ends a protection, is confirmed first.
Source: S3 API, PutObjectRetention, PutObjectLegalHold; S3 User Guide, "Locking objects with Object Lock".
"""

from datetime import date
from http import HTTPStatus
from typing import Final

from quart import Response

from mys3d import limits
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects.described import describe
from mys3d.console.objects.named import Named, in_form
from mys3d.model.locks import Lock, Mode
from mys3d.model.names import Instant
from mys3d.s3 import dates, xml

_BYPASS: Final = "s3:BypassGovernanceRetention"
_EPOCH: Final = date(1970, 1, 1)


@page("/save-retention", "POST")
async def save_retention(visit: Visit) -> Response:
    """`mode`: of S3, or `none`."""
    named = in_form(visit)
    old, new = (await describe(visit.visitor, named)).lock, _wanted(visit)
    bypasses = not old.may_become(new, now(visit), bypasses=False)
    if bypasses and old.mode is Mode.COMPLIANCE:
        text = visit.t("A compliance retention can only be extended. It ends on {day}.", day=day_of(old.until))
        raise FieldError("until" if new.mode is old.mode else "mode", text)
    if bypasses and visit.visitor.lacks(_BYPASS, named.bucket, named.key):
        text = visit.t("Without the permission {name}, a governance retention can only be extended.", name=_BYPASS)
        raise FieldError("until" if new.mode is old.mode else "mode", text, status=HTTPStatus.FORBIDDEN)
    _confirm(visit, named, old, new, bypasses=bypasses)
    fields = [("Mode", new.mode.value), ("RetainUntilDate", dates.iso_date(new.until))] if new.mode else []
    headers = {"x-amz-bypass-governance-retention": "true"} if bypasses else {}
    body = xml.row("Retention", fields).encode()
    await visit.visitor.s3("PUT", named.bucket, named.key, {"retention": "", **named.versioned}, headers, body)
    return _back(visit, named, visit.t("The retention was saved."))


@page("/save-legal-hold", "POST")
async def save_legal_hold(visit: Visit) -> Response:
    """`status`: ON or OFF."""
    named, is_held = in_form(visit), visit.given["status"] == "ON"
    if not is_held:
        effect = visit.t("Unless a retention protects it, this version of {name} can then be deleted.", name=named.name)
        visit.confirm(visit.t("Remove the legal hold?"), effect, button=visit.t("Remove legal hold"))
    body = xml.row("LegalHold", [("Status", "ON" if is_held else "OFF")]).encode()
    await visit.visitor.s3("PUT", named.bucket, named.key, {"legal-hold": "", **named.versioned}, body=body)
    return _back(visit, named, visit.t("The legal hold is on.") if is_held else visit.t("The legal hold was removed."))


async def lock_in_force(visit: Visit, named: Named) -> Lock | None:
    """The lock that keeps a version from being deleted. None: the visitor can see none. Raises Refusal."""
    try:
        lock = (await describe(visit.visitor, named)).lock
    except Refusal as refusal:
        if refusal.status not in (HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN):  # it may be deleted, and not read
            raise
        return None
    return lock if lock.forbids(now(visit)) else None


def now(visit: Visit) -> Instant:
    """The time by which the next change of a lock is judged."""
    return visit.visitor.ports.registry.time().trusted


def day_of(moment: int) -> str:
    """The day in UTC, as a date field has it."""
    return dates.iso_date(Instant(moment))[:10]


def _wanted(visit: Visit) -> Lock:
    """A retention lasts until the last second of its day. Raises FieldError, ValueError."""
    if visit.given["mode"] == "none":
        return Lock()
    mode = Mode(visit.given["mode"])
    try:
        day = date.fromisoformat(visit.given.get("until", "").strip())
    except ValueError as error:
        raise FieldError("until", visit.t("Choose the last day of the retention.")) from error
    until = ((day - _EPOCH).days + 1) * limits.day_ms - 1000
    if not 0 < until - now(visit) <= limits.retention_days_max * limits.day_ms:
        raise FieldError("until", visit.t("Choose a day between today and 100 years from now."))
    return Lock(mode, Instant(until))


def _confirm(visit: Visit, named: Named, old: Lock, new: Lock, *, bypasses: bool) -> None:
    """Raises Question."""
    if new.mode is Mode.COMPLIANCE:
        effect = visit.tn(
            max(1, (new.until - now(visit)) // limits.day_ms),
            "Nobody, not even root, can delete this version of {name} until {day} ({count} day).",
            "Nobody, not even root, can delete this version of {name} until {day} ({count} days).",
            name=named.name,
            day=day_of(new.until),
        )
        rest = visit.t("A compliance retention cannot be shortened or removed.")
        visit.confirm(visit.t("Lock in compliance mode?"), effect, rest, button=visit.t("Lock this version"))
    elif bypasses:
        effect = visit.t(
            "This version of {name} can then be deleted before {day}.", name=named.name, day=day_of(old.until)
        )
        visit.confirm(visit.t("Bypass the governance retention?"), effect, button=visit.t("Bypass retention"))


def _back(visit: Visit, named: Named, said: str) -> Response:
    """`is_current`: the page showed the object as such, and not one of its versions."""
    return visit.go(
        "object", said, **(Named(named.bucket, named.key) if visit.given.get("is_current") else named).query
    )
