"""Read a configuration as people paste it, and write one as the AWS CLI does.

Accepted are the JSON of the AWS CLI and of `mc`, and XML: alone, in a Markdown fence or inside a shell command, and
with comments, trailing commas or typographic quotes. An unknown or repeated field is refused, never skipped: a
lifecycle rule without its filter would delete everything.
"""

import json
import re
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any, Final
from xml.parsers.expat import ExpatError

from msgspec.structs import FieldInfo

from mys3d import limits
from mys3d.console.buckets.documents import Document, Tree
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit
from mys3d.errors import S3Error, message_of
from mys3d.s3 import schema, xml

FIELD: Final = "text"
_START: Final = re.compile(r"[{\[<]")
_NOISE: Final = re.compile(r'("(?:[^"\\]|\\.)*"?)|//[^\n]*|/\*.*?(?:\*/|\Z)|,(?=\s*[}\]])|[\xa0\u200b\u202f]', re.S)
_QUOTES: Final = str.maketrans("“”„", '"""')
_STRUCTURE: Final = re.compile(r'[{}\[\]"]')
_DAY: Final = re.compile(r"\d{4}-\d\d-\d\d")
_MINIO_STAMP: Final = re.compile(r"<ExpiryUpdatedAt>[^<]*</ExpiryUpdatedAt>")
_elements: Final[Callable[[Any], dict[str, object]]] = cache(schema.elements)


def pasted_text(visit: Visit) -> str:
    """What the field holds, with the line ends of Unix."""
    return visit.given[FIELD].replace("\r\n", "\n").lstrip("\ufeff").rstrip()


def is_xml(text: str) -> bool:
    start = _START.search(text)
    return start is not None and start[0] == "<"


def parse_json(visit: Visit, text: str) -> Any:
    """Raises FieldError."""
    pairs = _unique_fields(visit)
    with suppress(ValueError, RecursionError):
        return json.loads(text, object_pairs_hook=pairs)
    start = _START.search(text)
    index = 0 if start is None or '"' in text[: start.start()] else start.start()
    rest = text[index:] if '"' in text else text[index:].translate(_QUOTES)
    for _ in range(2):  # a comma may be a trailing one only once a comment is gone
        rest = _NOISE.sub(lambda found: found[1] or "\n" * found[0].count("\n"), rest)
    text = text[:index] + rest
    try:
        value, stop = json.JSONDecoder(object_pairs_hook=pairs).raw_decode(text, index)
        if extra := _STRUCTURE.search(text, stop):
            raise json.JSONDecodeError("text after the end", text, extra.start())
    except (ValueError, RecursionError) as error:
        line = error.lineno if isinstance(error, json.JSONDecodeError) else 1
        why = visit.t("This is not valid JSON. Check the commas, quotes and brackets near line {line}.", line=line)
        raise FieldError(FIELD, why) from error
    return value


def _unique_fields(visit: Visit) -> Callable[[list[tuple[str, Any]]], Tree]:
    def unique(pairs: list[tuple[str, Any]]) -> Tree:
        fields: Tree = {}
        for name, value in pairs:
            if name in fields:
                raise _repeated(visit, name)
            fields[name] = value
        return fields

    return unique


def _repeated(visit: Visit, name: str) -> FieldError:
    return FieldError(FIELD, visit.t("{field} appears more than once. Keep one of them.", field=name[:80]))


def record_in(visit: Visit, document: Document) -> Any:
    """The record of the document in the field. None: the field is empty. Raises FieldError."""
    text = pasted_text(visit)
    if not text:
        return None
    if is_xml(text):
        return record_of_xml(visit, document, text)
    return record_of_json(visit, document, parse_json(visit, text))


def record_of_json(visit: Visit, document: Document, value: object) -> Any:
    """The record of a document in the JSON of the AWS CLI. Raises FieldError."""
    tree = _node(visit, document.record, value, document.root)
    return record_of_xml(visit, document, xml.write(document.root, tree or {}).decode())


def record_of_xml(visit: Visit, document: Document, text: str) -> Any:
    """Raises FieldError."""
    start = text.find("<")
    inner = _MINIO_STAMP.sub("", text[start : text.rfind(">") + 1])
    try:
        return schema.read(document.record, document.root, inner.encode(errors="replace"))
    except S3Error as error:
        if isinstance(error.__cause__, ExpatError):
            line = error.__cause__.lineno + text.count("\n", 0, start)
            why = visit.t("A tag is incomplete or not closed near line {line}.", line=line)
        elif error.message:
            why = visit.say(message_of(error))
        else:
            why = visit.t("A required field is missing, or a field is repeated or has a wrong value.")
        raise FieldError(FIELD, why) from error


def _node(visit: Visit, kind: object, value: object, name: str) -> Any:
    """What `xml.write` takes for a JSON value that has to be of this kind."""
    if not schema.is_record(kind):
        return _leaf(visit, kind, value, name)
    known = _elements(kind)
    if isinstance(value, list) and len(known) == 1:  # JSON has no element around a list
        value = dict.fromkeys(known, value)
    if not isinstance(value, dict):
        raise FieldError(FIELD, visit.t("{field} must be a JSON object.", field=name))
    spelled = {each.lower() + ending: each for each in known for ending in ("", "s")}
    tree: Tree = {}
    for written, content in value.items():
        element = spelled.get(written.lower())
        if element is None:
            values = {"field": written[:80], "place": name, "known": ", ".join(known)}
            raise FieldError(FIELD, visit.t("{field} is not supported in {place}. Expected: {known}.", **values))
        if element in tree:
            raise _repeated(visit, written)
        is_list = isinstance(content, list) and not (written.endswith("s") and element.endswith("s"))
        if content is not None:
            tree[element] = [
                _node(visit, known[element], each, element) for each in (content if is_list else [content])
            ]
    for field, element in _fields(kind):
        if field.required and not tree.get(element):
            raise FieldError(FIELD, visit.t("{place} needs the field {field}.", place=name, field=element))
    return tree or None


def _leaf(visit: Visit, kind: object, value: object, name: str) -> str:
    text = json.dumps(value) if isinstance(value, bool | int) else value
    if kind is bool and text not in ("true", "false"):
        raise FieldError(FIELD, visit.t("{field} must be true or false.", field=name))
    if kind is not str and kind is not bool and not (isinstance(text, str) and text.isdecimal()):
        raise FieldError(FIELD, visit.t("{field} must be a whole number.", field=name))
    if not isinstance(text, str) or len(text) > limits.xml_text_chars_max:
        raise FieldError(FIELD, visit.t("{field} must be a text in quotes.", field=name))
    return f"{text}T00:00:00Z" if name == "Date" and _DAY.fullmatch(text) else text


@cache
def _fields(kind: Any) -> list[tuple[FieldInfo, str]]:
    """The fields of a record class, each with the name of its element."""
    return list(zip(schema.fields(kind), _elements(kind), strict=True))


def as_json(document: Document, text: str) -> str:
    """A stored XML document as the AWS CLI prints it. Empty: there is none."""
    if not text:
        return ""
    record = schema.read(document.record, document.root, text.encode())
    return json.dumps(_json_of(record, document.root), indent=2, ensure_ascii=False)


def _json_of(record: object, name: str) -> object:
    if not schema.is_record(type(record)):
        return record
    fields: Tree = {}
    kind: Any = type(record)
    for field, element in _fields(kind):
        value = getattr(record, field.name)
        if value is None or (value == field.default and element != "Value"):
            continue
        if not isinstance(value, tuple):
            fields[element] = _json_of(value, element)
        elif name == "Filter" and len(value) == 1:
            fields[element] = _json_of(value[0], element)
        else:
            fields[f"{element}s"] = [_json_of(each, element) for each in value]
    return fields.get(name, fields)
