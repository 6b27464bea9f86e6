"""The shape of everything that a log entry can contain. As a script, it prints that of the `mys3d` on its path."""

import json
from collections.abc import Container, Iterator
from enum import Enum
from types import UnionType
from typing import Any, NewType, Union, get_args, get_origin

import msgspec

from mys3d.registry.commands import Proposal

# For a record its encoding and then its fields; for an enum or a union of records, ONE_OF and then its alternatives.
Shapes = dict[str, list[str]]
ONE_OF = "one of"


def shapes_of(root: type) -> Shapes:
    shapes: Shapes = {}
    _describe(root, "", shapes)
    return dict(sorted(shapes.items()))


def record_name(key: str) -> str:
    return key.partition("(")[0]


def unguarded_changes(released: Shapes, present: Shapes, frozen: Container[str]) -> Iterator[str]:
    """The changes that `registry/levels.py` would not hold back from a release whose table has the `frozen` records.

    It notices only records of a new name, and fields with a default at the end of a record in the table.
    """
    for key, before in released.items():
        now = present.get(key, [])
        if before[0] == ONE_OF:
            yield from (f"{key} lost {each}" for each in before if each not in now)
            added = [each for each in now if each not in before and (each not in present or each in released)]
        elif now[: len(before)] != before:
            yield f"{key} was {before}, and is {now}"
            continue
        else:
            added = [each for each in now[len(before) :] if " = " not in each or record_name(key) not in frozen]
        yield from (f"{key} gained {each}" for each in added)
    yield from (f"{key} reuses a name" for key in present if key not in released and record_name(key) in frozen)


def _describe(hint: Any, place: str, shapes: Shapes) -> str:
    """Return the name of a type, and add what it consists of to `shapes`."""
    if isinstance(hint, NewType):
        return _describe(hint.__supertype__, place, shapes)
    if get_args(hint):
        parts = [_describe(each, place, shapes) for each in get_args(hint)]
        if get_origin(hint) not in (Union, UnionType):
            return f"{get_origin(hint).__name__}[{', '.join(parts)}]"
        if sum(part in shapes for part in parts) < 2:
            return " | ".join(sorted(parts))
        shapes[place] = [ONE_OF, *sorted(parts)]
        return place
    if not isinstance(hint, type):
        return "..." if hint is ... else repr(hint)
    if issubclass(hint, Enum):
        key = f"enum {hint.__name__}({next(iter(hint)).name})"
        shapes[key] = [ONE_OF, *(f"{each.name} = {each.value!r}" for each in hint)]
        return key
    return _describe_record(hint, shapes) if issubclass(hint, msgspec.Struct) else hint.__name__


def _describe_record(record: type[msgspec.Struct], shapes: Shapes) -> str:
    config, fields = record.__struct_config__, msgspec.structs.fields(record)
    key = f"{record.__name__}({config.tag or fields[0].name})"  # two records may have one name
    lines = ["array" if config.array_like else "map"]
    for field in fields:
        line = f"{field.encode_name}: {_describe(field.type, f'{record.__name__}.{field.name}', shapes)}"
        default = field.default if field.default_factory is msgspec.NODEFAULT else field.default_factory()
        lines.append(line if field.required else f"{line} = {_describe_default(default)}")
    assert shapes.setdefault(key, lines) == lines, f"two different records are called {key}"
    return key


def _describe_default(value: Any) -> str:
    """A record is given without its own defaults, so that it may gain fields."""
    if not isinstance(value, msgspec.Struct):
        return repr(value.value if isinstance(value, Enum) else value)
    pairs = zip(msgspec.structs.fields(value), msgspec.structs.astuple(value), strict=True)
    given = (f"{field.name}={_describe_default(each)}" for field, each in pairs if each != field.default)
    return f"{type(value).__name__}({', '.join(given)})"


if __name__ == "__main__":
    rows = (f" {json.dumps(key)}: {json.dumps(lines)}" for key, lines in shapes_of(Proposal).items())
    print("{\n" + ",\n".join(rows) + "\n}")
