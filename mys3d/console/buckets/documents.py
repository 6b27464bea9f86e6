"""The configuration documents of a bucket that the console reads and writes.

The permissions, the address and the root element of a document come from
the operation table. A tree holds a document with the names of its XML elements or JSON fields.
"""

import json
from dataclasses import dataclass
from typing import Any, Final

from mys3d.s3 import xml
from mys3d.s3.table import TABLE, Row, XmlBody

Tree = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Document:
    """One kind of document."""

    operation: str  # its name in S3, without Get, Put or Delete
    many: tuple[str, ...] = ()  # elements that repeat
    removal: str = ""  # the operation that removes it, where its name is another one

    @property
    def reading(self) -> Row:
        return TABLE[f"Get{self.operation}"]

    @property
    def writing(self) -> Row:
        return TABLE[f"Put{self.operation}"]

    @property
    def removing(self) -> Row | None:
        """None: a bucket always has one."""
        return TABLE.get(self.removal or f"Delete{self.operation}")

    @property
    def query(self) -> dict[str, str]:
        return {self.reading.uri.partition("?")[2]: ""}

    @property
    def record(self) -> type[Any]:
        """The class that S3 reads its XML into."""
        payload = self.writing.payload
        assert payload is not None and isinstance(payload.kind, type), f"{self.operation} has no record"
        return payload.kind

    @property
    def root(self) -> str:
        """Its outermost element. Empty: it is JSON."""
        payload = self.writing.payload
        assert payload is not None, f"{self.operation} has no document"
        return payload.place.root if isinstance(payload.place, XmlBody) else ""

    def tree(self, text: str) -> Tree:
        """Read a document that S3 has accepted."""
        if not text:
            return {}
        found: Tree = xml.tree_of(text.encode(), self.many) if self.root else json.loads(text.removeprefix("\ufeff"))
        return found

    def text(self, tree: Tree) -> str:
        """Write a document for S3. Empty: the bucket shall have none."""
        if not tree and self.removing is not None:
            return ""
        return xml.write(self.root, tree).decode() if self.root else json.dumps(tree, indent=2, ensure_ascii=False)


ABAC: Final = Document("BucketAbac")
ACL: Final = Document("BucketAcl", ("Grant",))
BLOCK: Final = Document("PublicAccessBlock")
CORS: Final = Document("BucketCors", ("CORSRule", "AllowedMethod", "AllowedOrigin", "AllowedHeader", "ExposeHeader"))
ENCRYPTION: Final = Document("BucketEncryption", ("EncryptionType",))
EVENTS: Final = Document("BucketNotificationConfiguration")
LIFECYCLE: Final = Document("BucketLifecycleConfiguration", removal="DeleteBucketLifecycle")
LOCK: Final = Document("ObjectLockConfiguration")
LOGGING: Final = Document("BucketLogging", ("Grant",))
OWNERSHIP: Final = Document("BucketOwnershipControls")
PAYMENT: Final = Document("BucketRequestPayment")
POLICY: Final = Document("BucketPolicy")
REPLICATION: Final = Document("BucketReplication")
TAGS: Final = Document("BucketTagging", ("Tag",))
VERSIONING: Final = Document("BucketVersioning")
WEBSITE: Final = Document("BucketWebsite", ("RoutingRule",))
