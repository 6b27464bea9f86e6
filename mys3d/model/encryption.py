"""How objects are encrypted, and by whose keys.        Floor: model (pure). Called by: registry, engine, operations.

Source: S3 User Guide, "Protecting data with server-side encryption".
"""

import enum
from typing import Final

import msgspec

from mys3d.model.names import Instant
from mys3d.model.objects import Sealing


class Method(enum.StrEnum):
    """Who has the key. The values are stored, and those of S3 where it has one."""

    CUSTOMER = "SSE-C"  # the client, who sends it with each request
    CLUSTER = "AES256"  # the key ring
    NAMED = "aws:kms"  # the key ring or an outside key server, under a name


OWN_KEY: Final = "SSE-S3"  # the name in the ring of the key for AES256
DIGEST_KEY: Final = "declared file"  # in the ring, for its digests. No client can name it, and no list shows it
USUAL_KEY: Final = "aws/s3"  # what aws:kms means without a name


class EncryptionKey(msgspec.Struct, frozen=True, array_like=True):
    """One version of a key in the ring. The row of the registry."""

    format: int
    name: str
    number: int  # from 1
    sealed: bytes
    created_at: Instant


class DefaultEncryption(msgspec.Struct, frozen=True, array_like=True):
    """How a bucket encrypts objects whose requests say nothing. None: its owner left that element out."""

    method: Method | None = None
    key_id: str | None = None
    has_bucket_key: bool | None = None
    blocked: tuple[str, ...] | None = None  # "SSE-C" or "NONE"

    def wanted(self, context: str = "") -> Sealing | None:
        """The encryption of a new object, without its data key. None: it is not encrypted."""
        if self.method is None:
            return None
        key_id = "" if self.method is Method.CLUSTER else self.key_id or USUAL_KEY
        return Sealing(self.method, key_id, b"", context=context, has_bucket_key=bool(self.has_bucket_key))
