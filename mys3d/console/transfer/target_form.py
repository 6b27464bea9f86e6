"""The form that adds, tests and edits an event target.

The form has the fields of every kind, named KIND-OPTION, and only those of the chosen kind are read.
"""

from msgspec.structs import replace
from quart import Response

from mys3d.admin.calls import AddTarget
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.transfer import connections
from mys3d.console.transfer.targets import stored_target
from mys3d.errors import Reason, Rejected
from mys3d.model.targets import CHOICES, FORMS, Kind, Target


@page("/target")
async def show(visit: Visit) -> Response:
    """`name`: the target to edit. `bucket`: the one whose new rule needs a target."""
    former = await _former(visit, visit.given.get("name", ""))
    return visit.show("target.html", former=former, bucket=visit.given.get("bucket", ""), forms=FORMS, choices=CHOICES)


@page("/try-target", "POST")
async def try_out(visit: Visit) -> Response:
    wanted = await _wanted(visit)
    with connections.connecting(visit, f"{wanted.kind}-"):
        await visit.visitor.ask(replace(wanted, dry_run=True))
    return connections.show_result(visit, visit.t("The test event was accepted. Nothing is saved yet."))


@page("/target", "POST")
async def save(visit: Visit) -> Response:
    wanted = await _wanted(visit)
    try:
        await visit.visitor.ask(wanted)
    except Rejected as error:
        if error.reason is Reason.NAME_TAKEN:
            raise FieldError("target", visit.t("There is already a target with this name.")) from error
        raise
    said = visit.t("The target {name} was saved.", name=wanted.name)
    if bucket := visit.given.get("bucket", ""):
        return visit.go("bucket-event-rule", said, name=bucket, target=wanted.name)
    return visit.go("targets", said)


async def _former(visit: Visit, name: str) -> Target | None:
    return await stored_target(visit, name, is_s3=False) if name else None


async def _wanted(visit: Visit) -> AddTarget:
    """Raises FieldError."""
    name = connections.name_in(visit)
    former = await _former(visit, name if visit.given.get("edits") else "")
    kind = Kind(visit.given["kind"]) if former is None else former.kind
    if kind is Kind.S3:
        raise ValueError("this form is for the targets of events")
    address = connections.address_in(visit, f"{kind}-address", kind)
    options = {
        option: text
        for option in (*FORMS[kind].required, *FORMS[kind].optional)
        if (text := connections.line_in(visit, f"{kind}-{option}", is_required=option in FORMS[kind].required))
    }
    authority = connections.authority_in(visit, former)
    return AddTarget(
        name,
        kind,
        address,
        tuple(f"{option}={text}" for option, text in options.items()),
        connections.line_in(visit, f"{kind}-secret"),
        authority,
        tuple(connections.line_in(visit, "buckets").replace(",", " ").split()),
        replace=former is not None,
        keep_secret=connections.keeps_secret(visit, f"{kind}-secret", former, address, authority, options),
    )
