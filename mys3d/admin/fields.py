"""What the fields of a call are, in words.

Invariant: bounds and help are those of the record, so the HTTP API, the command line and the manual say the same.
"""

import re
from typing import Final

import msgspec
from msgspec import inspect

from mys3d.admin.calls import Request
from mys3d.messages import Message, verbatim


def fields_of(record: type[Request[object]]) -> tuple[inspect.Field, ...]:
    found = inspect.type_info(record)
    assert isinstance(found, inspect.StructType)
    return found.fields


def kind_of(field: inspect.Field) -> inspect.Type:
    """The type of a field, without None."""
    assert isinstance(field.type, inspect.Metadata), f"{field.name} has no description"
    kind = field.type.type
    if isinstance(kind, inspect.UnionType):
        (kind,) = (each for each in kind.types if not isinstance(each, inspect.NoneType))
    return kind


def help_of(field: inspect.Field) -> str:
    assert isinstance(field.type, inspect.Metadata), f"{field.name} has no description"
    return str((field.type.extra_json_schema or {}).get("description", ""))


def expected(kind: inspect.Type) -> Message:
    """What a field takes."""
    match kind:
        case inspect.BoolType():
            return Message("fields.boolean")
        case inspect.EnumType(cls=choices):
            return Message("fields.choice", choices=tuple(choice.value for choice in choices))
        case inspect.IntType(ge=least, le=most):
            return _whole_number(least, most)
        case inspect.StrType(min_length=least, max_length=most):
            unbounded = Message("fields.some-text" if least else "fields.text")
            return unbounded if most is None else Message("fields.characters", least=least or 0, most=most)
        case inspect.VarTupleType(item_type=item, max_length=most):
            items = expected(item)
            return (
                Message("fields.list", items=items)
                if most is None
                else Message("fields.short-list", items=items, most=most)
            )
        case inspect.TupleType(item_types=kinds):
            return Message("fields.tuple", items=tuple(map(expected, kinds)))
    raise TypeError(f"{kind} has no words")


def _whole_number(least: int | None, most: int | None) -> Message:
    if least is None:
        return Message("fields.number") if most is None else Message("fields.number-to", most=most)
    if most is None:
        return Message("fields.number-from", least=least)
    return Message("fields.number-between", least=least, most=most)


def refusal(record: type[Request[object]], error: msgspec.ValidationError) -> Message:
    """Why a request is not one of `record`, with what was expected. msgspec gives the field only in its text."""
    complaint = str(error)
    if unknown := _UNKNOWN.fullmatch(complaint):
        return Message("refusals.unknown-field", name=unknown[1])
    place = _PLACE.search(complaint)
    field = next((each for each in fields_of(record) if place and each.name == place[1]), None)
    if field is None:
        return verbatim(complaint)
    return Message("fields.invalid", name=field.name, expected=expected(kind_of(field))).about(field.name)


_UNKNOWN: Final = re.compile(r"Object contains unknown field `(\w+)`")
_PLACE: Final = re.compile(r"at `\$\.(\w+)")
