"""Read and write the event rules or the replication rules of a bucket.        Floor: web.

Called by: bucket_events, replication_rules. S3 replaces all rules at once, so a form names the document that it has
seen, and never replaces another one.
"""

import hashlib
from dataclasses import dataclass
from http import HTTPStatus
from xml.dom.minidom import parseString

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketName
from mys3d.registry import queries
from mys3d.s3 import xml
from mys3d.web.console.forms import FieldError
from mys3d.web.console.frame import Visit
from mys3d.web.console.replies import Refusal


@dataclass(frozen=True, slots=True)
class Stored:
    """One document of a bucket."""

    bucket: Bucket
    body: bytes  # empty: there is none

    @property
    def seen(self) -> str:
        """What a form sends to say that it was drawn from this document."""
        return hashlib.sha256(self.body).hexdigest()[:16]

    @property
    def text(self) -> str:
        """With each element on a line of its own."""
        return parseString(self.body).toprettyxml("  ") if self.body else ""


async def read(visit: Visit, query: str) -> Stored:
    """The document of the bucket `name`. Raises Refusal, S3Error NoSuchBucket."""
    name = visit.given["name"]
    try:
        body = (await visit.visitor.s3("GET", name, query={query: ""})).body
    except Refusal as refusal:
        if refusal.code != "ReplicationConfigurationNotFoundError":
            raise
        body = b""
    bucket = queries.bucket(visit.visitor.ports.registry.view(), BucketName(name))
    if bucket is None:
        raise S3Error("NoSuchBucket")
    return Stored(bucket, body)


async def read_to_change(visit: Visit, query: str, action: str) -> Stored:
    """As `read`, for a form that needs the permission `action`. Raises FieldError too."""
    stored = await read(visit, query)
    if missing := visit.visitor.lacks(action, stored.bucket.name):
        raise FieldError("", visit.t("You need the permission {name}.", name=missing), status=HTTPStatus.FORBIDDEN)
    if visit.given["seen"] != stored.seen:
        why = visit.t("Someone else has changed these rules meanwhile. Load the page again.")
        raise FieldError("", why, status=HTTPStatus.CONFLICT)
    return stored


def filter_in(visit: Visit, field: str) -> str:
    """A prefix or a suffix, with its spaces. Raises FieldError."""
    text = visit.given.get(field, "")
    if not xml.is_holdable(text) or len(text.encode()) > limits.key_bytes_max:
        raise FieldError(field, visit.t("Enter at most 1,024 bytes of text, without control characters."))
    return text


async def put_text(visit: Visit, bucket: Bucket, query: str, body: bytes) -> None:
    """Store a document that someone has typed. Raises FieldError."""
    with visit.field("text"):
        try:
            await visit.visitor.s3("PUT", bucket.name, query={query: ""}, body=body)
        except Refusal as refusal:
            if refusal.code == "MalformedXML":
                why = visit.t(
                    "This is not a complete configuration. Check that each element is closed and none is missing."
                )
            elif "An operator adds one" in refusal.message:
                why = visit.t("A rule names a target that does not exist, or that this bucket may not use.")
            else:
                raise
            raise FieldError("text", why) from refusal
