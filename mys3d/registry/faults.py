"""What is wrong with a field of a command; empty: nothing.        Floor: registry (pure). Called by: the commands.

Law: a command without a fault cannot make its rule raise: every number fits its key, every name has its length, every
list its bound. A refusal is INVALID_COMMAND, in the same words on every node: outcomes are rows.
"""

from collections.abc import Sequence
from operator import attrgetter
from typing import Final

from mys3d import limits
from mys3d.model.acl import Acl, Grants
from mys3d.model.body import BlobRef, InlineBlobs, SimpleBody
from mys3d.model.digest import DIGEST_BYTES

NUMBER_STOP: Final = 2**63
_LENGTH: Final = attrgetter("length")
_SEQUENCE_STOP: Final = 2**32 - 1  # four bytes in a key, and its successor as well
_NAME_BYTES_MAX: Final = 256  # names of nodes, zones, users, access keys: far above what any screen shows


def number(value: int) -> str:
    return "" if 0 <= value < NUMBER_STOP else f"number {value}"


def sequence(value: int) -> str:
    return "" if 0 <= value < _SEQUENCE_STOP else f"sequence {value}"


def names(*names: str) -> str:
    for name in names:
        if not 1 <= len(name.encode()) <= _NAME_BYTES_MAX:
            return f"a name of {len(name)} characters"
    return ""


def keys(bucket: int, *keys: str) -> str:
    """Of object keys and their bucket."""
    for key in keys:
        if not 1 <= len(key.encode()) <= limits.key_bytes_max:
            return f"an object key of {len(key)} characters"
    return number(bucket)


def row_key(key: bytes) -> str:
    return "" if len(key) <= limits.row_key_bytes_max else f"a row key of {len(key)} bytes"


def tags(tags: Sequence[tuple[str, str]], tags_max: int) -> str:
    return "" if len(tags) <= tags_max else f"{len(tags)} tags"


def certificate(data: bytes) -> str:
    return "" if len(data) <= limits.certificate_bytes_max else f"a certificate of {len(data)} bytes"


def acl(acl: Acl | None) -> str:
    return "" if acl is None else names(acl.owner) or grants(acl.grants)


def grants(grants: Grants | None) -> str:
    if grants is None or not grants:
        return ""
    is_few = len(grants) <= limits.acl_grants_max
    return names(*[grant.grantee for grant in grants]) if is_few else f"{len(grants)} grants"


def body(body: SimpleBody, size: int) -> str:
    if not isinstance(body, InlineBlobs):
        return number(body.body) or number(body.blobs_count) or number(size)
    if len(body.blobs) > limits.inline_blobs_max:
        return f"{len(body.blobs)} blobs in a row"
    length = sum(map(_LENGTH, body.blobs))
    return blobs(body.blobs) or ("" if length == size else f"size {size} for blobs of {length} bytes")


def blobs(blobs: Sequence[BlobRef]) -> str:
    for blob in blobs:
        if len(blob.digest) != DIGEST_BYTES or not 1 <= blob.length <= limits.blob_bytes_max:
            return f"a blob of {blob.length} bytes, with a digest of {len(blob.digest)}"
    return ""


def original_length(length: int | None, *, is_encrypted: bool) -> str:
    """Of a body that one PUT or part has compressed; None: it has not."""
    if length is None:
        return ""
    if is_encrypted:
        return "a body that is both compressed and encrypted"
    return "" if 0 < length <= limits.put_bytes_max else f"an original length of {length} bytes"
