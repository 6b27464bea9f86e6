"""Amazon's Query protocol: a form comes in, an XML document goes out.        Floor: iam (pure). Called by: front.

Law: a parameter that an action does not know is refused: one that is ignored may have protected something.
Source: IAM API Reference, "Making query requests"; Smithy, "AWS Query protocol", serialisation of lists and errors.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.s3 import uri, xml

FORM_TYPE: Final = "application/x-www-form-urlencoded"
CONTENT_TYPE: Final = (b"content-type", b"text/xml")  # of responses
_MEMBER: Final = "member"


class Parameters(msgspec.Struct, frozen=True, rename="pascal", forbid_unknown_fields=True, kw_only=True):
    """The parameters of one action: `user_name` is UserName on the wire."""


def read_form(body: bytes) -> dict[str, str]:
    """The parameters of a form, as text. Raises S3Error ValidationError."""
    texts: dict[str, str] = {}
    try:
        for raw_name, raw_value in uri.pairs_of(body.replace(b"+", b" ")):
            name = raw_name.decode()
            if name in texts:
                raise S3Error("ValidationError", f"The parameter {name} was sent more than once.")
            texts[name] = raw_value.decode()
    except UnicodeDecodeError as error:
        raise S3Error("ValidationError", "The form is not UTF-8.") from error
    except S3Error as error:
        raise S3Error("ValidationError", error.message or "The form has a broken escape.") from error
    return texts


def bind(record: type[Parameters], texts: Mapping[str, str]) -> Parameters:
    """The record of an action. Raises S3Error ValidationError: which parameter is wrong, and what was expected."""
    tree = _listed(_tree_of(texts), 0)
    for field in msgspec.structs.fields(record):
        if tree.get(field.encode_name) == "" and field.default == ():
            del tree[field.encode_name]  # SDKs write an empty list as an empty text
    try:
        return msgspec.convert(tree, record, strict=False)
    except msgspec.ValidationError as error:
        what, _, place = str(error).partition(" - at `$.")
        named = f"{place.rstrip('`')}: {what[0].lower()}{what[1:]}" if place else what
        raise S3Error("ValidationError", f"{named}.") from error


def _tree_of(texts: Mapping[str, str]) -> dict[str, Any]:
    """`Tags.member.1.Key=a` as {"Tags": {"member": {"1": {"Key": "a"}}}}."""
    root: dict[str, Any] = {}
    for name, value in texts.items():
        *folders, last = name.split(".", limits.query_depth_max)
        place = root
        for folder in folders:
            place = place.setdefault(folder, {})
            if not isinstance(place, dict):
                raise _contradictory(name)
        if last in place:
            raise _contradictory(name)
        place[last] = value
    return root


def _contradictory(name: str) -> S3Error:
    return S3Error("ValidationError", f"The parameter {name} is both a text and a structure.")


def _listed(tree: Any, depth: int) -> Any:
    """The same with lists for what has numbered members, in their order."""
    if not isinstance(tree, dict):
        return tree
    members = tree.get(_MEMBER)
    if len(tree) == 1 and isinstance(members, dict) and all(name.isascii() and name.isdigit() for name in members):
        return [_listed(members[name], depth + 1) for name in sorted(members, key=lambda name: (len(name), name))]
    return {name: _listed(value, depth + 1) for name, value in tree.items()}


def write_answer(action: str, namespace: str, result: xml.Tree | None, request_id: str) -> bytes:
    """`result`: None: the action has none."""
    tree: dict[str, xml.Node] = {} if result is None else {f"{action}Result": result}
    return xml.write(f"{action}Response", tree | {"ResponseMetadata": {"RequestId": request_id}}, namespace=namespace)


def write_error(code: str, message: str, namespace: str, request_id: str, *, is_ours: bool) -> bytes:
    """`is_ours`: the client did nothing wrong."""
    error: xml.Tree = {"Type": "Receiver" if is_ours else "Sender", "Code": code, "Message": message}
    return xml.write("ErrorResponse", {"Error": error, "RequestId": request_id}, namespace=namespace)
