"""What the fields of a call are, in words.        Floor: admin (pure). Called by: web, cli.

Law: bounds and help are those of the record, so the HTTP API, the command line and the manual say the same.
"""

import re
from typing import Final

import msgspec
from msgspec import inspect

from mys3d.admin.calls import Request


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


def expected(kind: inspect.Type) -> str:
    """What a field takes, in words."""
    match kind:
        case inspect.BoolType():
            return "true or false"
        case inspect.EnumType(cls=choices):
            return " or ".join(choice.value for choice in choices)
        case inspect.IntType(ge=least, le=most):
            bounds = ("" if least is None else f" from {least}") + ("" if most is None else f" to {most}")
            return f"a whole number{bounds}"
        case inspect.StrType(min_length=least, max_length=most):
            unbounded = "text that is not empty" if least else "text"
            return unbounded if most is None else f"{least or 0} to {most} characters"
        case inspect.VarTupleType(item_type=item, max_length=most):
            return f"a list of {expected(item)}" + ("" if most is None else f", at most {most}")
        case inspect.TupleType(item_types=items):
            return f"[{', '.join(map(expected, items))}]"
    raise TypeError(f"{kind} has no words")


def refusal(record: type[Request[object]], error: msgspec.ValidationError) -> str:
    """Why a request is not one of `record`, with what was expected."""
    found = _PLACE.search(str(error))
    field = next((each for each in fields_of(record) if found and each.name == found[1]), None)
    return str(error) if field is None else f"{field.name}: expected {expected(kind_of(field))}"


_PLACE: Final = re.compile(r"at `\$\.(\w+)")
