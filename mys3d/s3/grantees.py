"""Grantees, as headers and documents name them.        Floor: s3 (pure). Called by: operations.

Law: an ambiguous grantee gets nothing.
Source: S3 API, PutObjectAcl, `x-amz-grant-read`: "You specify each grantee as a type=value pair".
"""

import enum
import re
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message


class Kind(enum.Enum):
    ID = "id"
    EMAIL = "emailaddress"
    GROUP = "uri"


class Grantee(msgspec.Struct, frozen=True):
    """How a grantee is named: a canonical user id, an e-mail address, or the URI of a group."""

    kind: Kind
    value: str
    argument: str = ""  # its name in an error; empty: that of its kind

    def refused(self, message: Message) -> S3Error:
        return S3Error(
            "InvalidArgument", message, ArgumentName=self.argument or self.kind.value, ArgumentValue=self.value
        )


# "*+" never backtracks, so a long text takes time in proportion to its length only.
_PAIR: Final = re.compile(r'\s*+(id|uri|emailaddress)\s*+=\s*+(?:"([^"]*+)"|([^",]*+))\s*+(,|$)', re.IGNORECASE)


def of_header(name: str, text: str) -> list[Grantee]:
    """The grantees that a header lists: `id="...", uri=...`. Raises S3Error InvalidArgument.

    A list with too many grantees is read no further than the first one over the limit.
    """
    found: list[Grantee] = []
    at = 0
    while True:
        pair = _PAIR.match(text, at)
        if pair is None:
            raise S3Error(
                "InvalidArgument",
                "Argument format not recognized",
                ArgumentName=name,
                ArgumentValue=text,
            )
        value = pair[3] if pair[2] is None else pair[2]
        found.append(Grantee(Kind(pair[1].lower()), value.strip()))
        at = pair.end()
        if not pair[4] or len(found) > limits.acl_grants_max:
            return found
