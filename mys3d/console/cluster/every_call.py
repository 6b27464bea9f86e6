"""Every call of the admin API as a form, for experts.

Fields, their help and their bounds come from the records of the calls, as those of `mys3d admin` do. A call that
changes something asks first. `settings` has no form here: its own page guards each setting.
"""

from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Final

import msgspec
from msgspec import inspect
from quart import Response

from mys3d import limits
from mys3d.admin.calls import CALLS, Call, Request, Settings
from mys3d.admin.fields import fields_of, help_of, kind_of
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import Rejected, message_of
from mys3d.messages.wire import to_plain

_MULTILINE: Final = frozenset(("authority", "policy", "text"))  # certificates and policies
_COLUMNS_MAX: Final = 8  # that fit a screen


@page("/calls")
async def show(visit: Visit) -> Response:
    """The calls that answer in text, and contain the word in `find`."""
    word = visit.given.get("find", "").strip().lower()
    found = [call for name, call in sorted(CALLS.items()) if word in f"{name} {call.record.__doc__}".lower()]
    return visit.show("calls.html", found=[call for call in found if not call.has_bytes])


@page("/call")
async def show_one(visit: Visit) -> Response:
    """The form of one call."""
    call = _named(visit)
    if call.record is Settings:
        return visit.go("cluster-settings")
    is_always_refused = call.changes_machines is True and call.reads is None
    if call.is_local or (is_always_refused and await visit.visitor.is_locked_out(call.record)):
        return visit.show("call.html", call=call, instead=_with_blanks(call))
    fields = [_control(visit, call, each) for each in fields_of(call.record)]
    return visit.show("call.html", call=call, fields=fields, instead=None)


@page("/call", "POST")
async def make(visit: Visit) -> Response:
    """Make a call, and return its answer as a piece of the page."""
    call = _named(visit)
    if call.record is Settings:
        raise FieldError("", visit.t("Change settings on the Settings tab."))
    request = _record(visit, call)
    if call.changes(request):
        visit.confirm(
            visit.t("Run {name}?", name=call.name),
            visit.t("This call changes the cluster at once, and may not be reversible."),
            (call.record.__doc__ or "").replace("`", ""),
            *(f"{name}: {'••••••' if name in call.secrets else value}" for name, value in _fields_in(request)),
            button=visit.t("Run"),
        )
    pruning = _Pruning(limits.console_answer_values_max)
    try:
        response = await visit.visitor.ask(request)
    except Rejected as error:
        if not (concerned := message_of(error).field):
            raise
        status, sentence = visit.explain(error)
        raise FieldError(f"field-{concerned}", sentence, status=status) from error
    answer = pruning.pruned(to_plain(response))
    return visit.show("call_answer.html", call=call, answer=answer, is_cut=pruning.is_cut, is_table=_is_table)


def _named(visit: Visit) -> Call:
    call = CALLS.get(visit.given.get("name", ""))
    if call is None or call.has_bytes:
        raise FieldError("", visit.t("There is no such page."), status=HTTPStatus.NOT_FOUND)
    return call


def _with_blanks(call: Call) -> Request[object]:
    """A request whose required fields have their own names in capitals."""
    required = (each for each in fields_of(call.record) if each.required)
    blanks = {
        each.name: (each.name.upper(),) if isinstance(kind_of(each), inspect.VarTupleType) else each.name.upper()
        for each in required
    }
    return call.record(**blanks)


def _control(visit: Visit, call: Call, field: inspect.Field) -> dict[str, Any]:
    kind, hint = kind_of(field), help_of(field)
    control = "password" if call.is_secret(field.name) else "lines" if field.name in _MULTILINE else "text"
    if isinstance(kind, inspect.BoolType):
        control = "check"
    elif isinstance(kind, inspect.EnumType):
        control = "select"
    elif isinstance(kind, inspect.VarTupleType):
        control, hint = "lines", f"{hint} {visit.t('One on each line.')}"
    return {
        "name": field.name,
        "hint": hint,
        "control": control,
        "is_required": field.required,
        "is_checked": field.default is True,
        "choices": [(each.value, each.value) for each in kind.cls] if isinstance(kind, inspect.EnumType) else [],
    }


def _record(visit: Visit, call: Call) -> Request[object]:
    """Empty fields keep their defaults. Raises FieldError."""
    given: dict[str, object] = {}
    kinds = {field.name: kind_of(field) for field in fields_of(call.record)}
    for field in msgspec.structs.fields(call.record):
        name, kind = f"field-{field.name}", kinds[field.name]
        text = visit.given.get(name, "")
        if isinstance(kind, inspect.BoolType):
            given[field.name] = text == "true"
        elif text:
            value = [line for line in text.splitlines() if line] if isinstance(kind, inspect.VarTupleType) else text
            try:
                given[field.name] = msgspec.convert(value, field.type, strict=False)
            except msgspec.ValidationError as error:
                raise FieldError(name, _expected(visit, kind)) from error
        elif field.required:
            raise FieldError(name, visit.t("This field is required."))
    return call.record(**given)


def _expected(visit: Visit, kind: inspect.Type) -> str:
    match kind:
        case inspect.IntType(ge=int(least), le=int(most)):
            return visit.t("Enter a whole number from {least} to {most}.", least=least, most=most)
        case inspect.IntType(ge=int(least)):
            return visit.t("Enter a whole number of at least {least}.", least=least)
        case inspect.IntType():
            return visit.t("Enter a whole number.")
        case inspect.StrType(max_length=int(most)):
            return visit.t("Enter at most {most} characters.", most=most)
        case inspect.VarTupleType(max_length=int(most)):
            return visit.t("Enter at most {most} lines.", most=most)
    return visit.t("This value is not valid.")


def _fields_in(request: Request[object]) -> list[tuple[str, str]]:
    """The fields that differ from their defaults, as text."""
    fields: dict[str, object] = msgspec.to_builtins(request)
    return [
        (name, ", ".join(map(str, value)) if isinstance(value, list | tuple) else str(value))
        for name, value in fields.items()
    ]


def _is_table(rows: list[Any]) -> bool:
    """True for records with the same few fields, none of which holds another record."""
    if not all(isinstance(row, dict) and row.keys() == rows[0].keys() for row in rows):
        return False
    values = (
        each for row in rows for value in row.values() for each in (value if isinstance(value, list) else [value])
    )
    return len(rows[0]) <= _COLUMNS_MAX and not any(isinstance(each, dict) for each in values)


@dataclass(slots=True)
class _Pruning:
    """Keeps the first values of an answer, and drops the entries after them."""

    left_count: int
    is_cut: bool = False

    def pruned(self, value: object) -> object:
        self.left_count -= 1
        if isinstance(value, dict):
            return {name: self.pruned(each) for name, each in value.items() if self._has_room()}
        if isinstance(value, list | tuple):
            return [self.pruned(each) for each in value if self._has_room()]
        return value

    def _has_room(self) -> bool:
        self.is_cut = self.is_cut or self.left_count <= 0
        return not self.is_cut
