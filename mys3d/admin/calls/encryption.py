"""Calls about the keys that encrypt objects."""

from typing import Annotated

from msgspec import Meta, Struct

from mys3d.admin.calls.table import Request, Right, call

EncryptionKeyName = Annotated[
    str,
    Meta(pattern=r"^[A-Za-z0-9/_.-]{1,128}\Z", description="The name of the key, which clients send as SSEKMSKeyId."),
]


class EncryptionKeyInfo(Struct, frozen=True):
    name: str
    versions: int
    changed_at: int  # milliseconds since 1970


@call("encryption-key-add", Right.CHANGE)
class AddEncryptionKey(Request[EncryptionKeyInfo], frozen=True):
    """Create a key for SSE-KMS. The default one is called aws/s3."""

    name: EncryptionKeyName


@call("encryption-key-rotate", Right.CHANGE)
class RotateEncryptionKey(Request[EncryptionKeyInfo], frozen=True):
    """Give a key another version for new objects. Existing objects keep theirs."""

    name: EncryptionKeyName


@call("encryption-key-list", Right.READ)
class ListEncryptionKeys(Request[list[EncryptionKeyInfo]], frozen=True):
    """List the keys that encrypt objects, without their secrets."""
