"""Configurations of buckets in the JSON that the AWS CLI and the SDKs take.

Invariant: the JSON is translated to the XML that an SDK would send, and read as that. So no rule exists twice.
Source: botocore's model of S3, in which members of a shape have names of their own in XML.
"""

from collections.abc import Mapping
from datetime import date, datetime
from difflib import get_close_matches
from typing import Any, Final, TypeVar, get_args, get_origin

from mys3d.messages import Message
from mys3d.s3 import schema, xml

Record = TypeVar("Record")

# By record and element. Any other element has its own name, and that with an "s" if it is repeated.
_MEMBERS: Final[Mapping[tuple[str, str], str]] = {
    ("BlockedEncryptionTypes", "EncryptionType"): "EncryptionType",
    ("Filter", "S3Key"): "Key",
    ("Filter", "Tag"): "Tag",
    ("NotificationConfiguration", "CloudFunctionConfiguration"): "LambdaFunctionConfigurations",
    ("ToFunction", "CloudFunction"): "LambdaFunctionArn",
    ("ToQueue", "Queue"): "QueueArn",
    ("ToTopic", "Topic"): "TopicArn",
}
_WRAPPED: Final = "RoutingRules"  # the one list that XML has in an element of its own
_NUMBER_STOP: Final = 2**63


class Misplaced(ValueError):
    """A value that has no place in the record. `path`: the names and positions, from 1, that lead to it."""

    def __init__(self, path: tuple[str, ...], message: Message) -> None:
        super().__init__(message)
        self.path: Final = path


def read(record: type[Record], value: object) -> Record:
    """Raises Misplaced, and S3Error as `schema.read`."""
    return schema.read(record, None, xml.write("Document", _tree(record, value, ())))


def _tree(record: Any, value: object, path: tuple[str, ...]) -> xml.Tree:
    if not isinstance(value, dict):
        raise Misplaced(path, Message("declared.table"))
    members = {_member(record, field.type): field for field in schema.fields(record)}
    tree: dict[str, xml.Node] = {}
    for name, given in value.items():
        if name not in members:
            raise Misplaced(path, unknown_name(name, tuple(members)))
        kind, element = get_args(members[name].type)
        if element.name == _WRAPPED:
            tree[name] = _tree(schema.elements(record)[name], {name: given}, path) if given != [] else []
        else:
            tree[element.name] = _nodes(schema.bare(kind), given, (*path, name), element.count_max)
    for name, field in members.items():
        if field.required and value.get(name, []) == []:
            raise Misplaced(path, Message("declared.missing-name", name=name))
    return tree


def _member(record: type[object], hint: object) -> str:
    kind, element = get_args(hint)
    usual = f"{element.name}s" if get_origin(kind) is tuple else element.name
    return _MEMBERS.get((record.__name__, element.name), usual)


def _nodes(kind: Any, value: object, path: tuple[str, ...], count_max: int | None) -> xml.Node:
    if get_origin(kind) is not tuple:
        return _node(kind, value, path)
    if path[-1] == "Tag":  # a filter has one without a list
        value = [value]
    if not isinstance(value, list):
        raise Misplaced(path, Message("declared.any-list"))
    if count_max is not None and len(value) > count_max:
        raise Misplaced(path, Message("declared.long-list", most=count_max, count=len(value)))
    return [_node(get_args(kind)[0], each, (*path, str(number))) for number, each in enumerate(value, 1)]


def _node(kind: Any, value: object, path: tuple[str, ...]) -> xml.Node:
    if schema.is_record(kind):
        return _tree(kind, value, path) or None
    if kind is bool:
        if not isinstance(value, bool):
            raise Misplaced(path, Message("declared.boolean"))
        return str(value).lower()
    if type(value) is int and 0 <= value < _NUMBER_STOP:  # some numbers of the API are text in its records
        return str(value)
    if kind is int or path[-1] in ("Days", "Years"):
        raise Misplaced(path, Message("declared.count"))
    if path[-1] == "Date" and isinstance(value, str | date):
        return _in_utc(value if isinstance(value, str) else value.isoformat())
    if not isinstance(value, str) or not xml.is_holdable(value):
        raise Misplaced(path, Message("declared.text"))
    return value


def _in_utc(text: str) -> str:
    """As in the AWS CLI, a date without a zone is in UTC."""
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:
        return text
    return text if moment.tzinfo else f"{moment.isoformat()}Z"


def unknown_name(name: str, known: tuple[str, ...]) -> Message:
    """Suggest a similar name, or else list all."""
    near = [each for each in known if each.lower() == name.lower()] or get_close_matches(name, known, n=1, cutoff=0.6)
    if near:
        return Message("declared.misspelled-name", name=name, near=near[0])
    return Message("declared.unknown-name", name=name, known=known)
