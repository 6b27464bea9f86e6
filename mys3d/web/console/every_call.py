"""Every call of the admin API as a form, for what no page does better.        Floor: web. Called by: frame.

Law: fields, their help and their bounds come from the records of the calls, as those of `mys3d admin` do.
"""

from collections.abc import Iterable
from typing import Any

import msgspec
from msgspec import inspect
from quart import Response

from mys3d.admin.calls import CALLS, Call, Request
from mys3d.admin.fields import fields_of, help_of, kind_of, refusal
from mys3d.errors import Reason, Rejected
from mys3d.web.console.frame import Visit, page

_DRY: str = "dry_run"


@page("/calls")
async def show(visit: Visit) -> Response:
    """All calls that answer in text."""
    found = [call for call in CALLS.values() if not call.has_bytes]
    return visit.show("calls.html", section="nodes", found=found)


@page("/call")
async def show_one(visit: Visit) -> Response:
    """The form of one call."""
    call = _named(visit)
    return visit.show(
        "call.html", section="nodes", call=call, fields=[_field(call, each) for each in _fields(call)], answer=None
    )


@page("/call", "POST")
async def make(visit: Visit) -> Response:
    """Make a call. Its answer is shown below the form, which keeps what was typed, secrets excepted."""
    call = _named(visit)
    answer = await visit.visitor.ask(_record(visit, call))
    text = msgspec.json.format(msgspec.json.encode(answer)).decode()
    return visit.show(
        "call.html", section="nodes", call=call, fields=[_field(call, each) for each in _fields(call)], answer=text
    )


def _named(visit: Visit) -> Call:
    call = CALLS.get(visit.given.get("name", ""))
    if call is None or call.has_bytes:
        raise Rejected(Reason.INVALID_COMMAND, visit.t("There is no such page."))
    return call


def _fields(call: Call) -> Iterable[inspect.Field]:
    return fields_of(call.record)


def _field(call: Call, field: inspect.Field) -> dict[str, Any]:
    kind = kind_of(field)
    choices: tuple[str, ...] = ()
    if isinstance(kind, inspect.EnumType):
        choices = tuple(choice.value for choice in kind.cls)
    elif isinstance(kind, inspect.BoolType):
        choices = ("true", "false")
    return {
        "name": field.name,
        "help": help_of(field),
        "is_needed": field.required,
        "is_secret": call.is_secret(field.name),
        "is_list": isinstance(kind, inspect.VarTupleType),
        "choices": choices,
        "given": "true" if field.name == _DRY else "",
    }


def _record(visit: Visit, call: Call) -> Request:
    """Empty fields are not sent. Raises Rejected INVALID_COMMAND."""
    given: dict[str, Any] = {}
    for field in _fields(call):
        text = visit.given.get(f"field-{field.name}", "")
        if text:
            given[field.name] = text.splitlines() if isinstance(kind_of(field), inspect.VarTupleType) else text
    try:
        return msgspec.convert(given, call.record, strict=False)
    except msgspec.ValidationError as error:
        raise Rejected(Reason.INVALID_COMMAND, refusal(call.record, error)) from error
