"""Tags: the form of the header, and what a set of tags may be.        Floor: s3 (pure). Called by: operations.

Law: keys of a set differ; a set is kept sorted by key, so that equal sets are equal rows.
Source: S3 User Guide, "Categorizing objects using tags" (10 tags, 128 and 256 characters) and "Using cost allocation
S3 bucket tags" (50 tags); AWS Billing, "User-defined tag restrictions".
"""

import unicodedata
from collections.abc import Iterable
from typing import Final

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.s3 import uri

TagSet = tuple[tuple[str, str], ...]  # sorted by key

_RESERVED: Final = "aws:"
_HEADER: Final = "x-amz-tagging"
_MARKS: Final = frozenset("+-=._:/@")
_CATEGORIES: Final = frozenset("LNZ")


def in_header(found: TagSet) -> str:
    """Tags as the header x-amz-tagging has them."""
    return "&".join([f"{uri.encode(key.encode())}={uri.encode(value.encode())}" for key, value in found])


def from_header(text: str | None) -> TagSet:
    """Read x-amz-tagging, which is written like a query: `a=1&b=2`.

    Raises S3Error: InvalidArgument for any other form, InvalidTag for a pair that is not a valid tag, BadRequest for
    too many.
    """
    if not text:
        return ()
    try:
        pairs = [(name.decode(), value.decode()) for name, value in uri.pairs_of(text.replace("+", "%20").encode())]
    except (S3Error, UnicodeDecodeError) as error:
        raise _malformed(text) from error
    names = {name for name, _ in pairs}
    if len(names) < len(pairs) or "" in names or any(piece.count("=") > 1 for piece in text.split("&")):
        raise _malformed(text)
    return checked(pairs, limits.object_tags_max)


def _malformed(text: str) -> S3Error:
    return S3Error(
        "InvalidArgument",
        f"The header '{_HEADER}' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name "
        "duplicates.",
        ArgumentName=_HEADER,
        ArgumentValue=text,
    )


def checked(pairs: Iterable[tuple[str, str]], tags_max: int) -> TagSet:
    """Return the pairs as a set. Raises S3Error InvalidTag, or BadRequest if they are too many."""
    found: dict[str, str] = {}
    for key, value in pairs:
        if key.lower().startswith(_RESERVED):
            raise S3Error("InvalidTag", Message("s3.tag-reserved", prefix=_RESERVED), TagKey=key)
        if not key or len(key) > limits.tag_key_max or not _is_plain(key):
            raise S3Error("InvalidTag", Message("s3.tag-key"), TagKey=key)
        if len(value) > limits.tag_value_max or not _is_plain(value):
            raise S3Error("InvalidTag", Message("s3.tag-value"), TagKey=key, TagValue=value)
        if key in found:
            raise S3Error("InvalidTag", Message("s3.tag-twice"), TagKey=key)
        found[key] = value
    if len(found) > tags_max:
        raise S3Error("BadRequest", Message("s3.too-many-tags", most=tags_max))
    return tuple(sorted(found.items()))


def _is_plain(text: str) -> bool:
    """True for letters, digits and spaces of any script, and the marks that S3 allows."""
    return all(sign in _MARKS or unicodedata.category(sign)[0] in _CATEGORIES for sign in text)
