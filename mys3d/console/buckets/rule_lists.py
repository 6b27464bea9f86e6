"""The event rules or the replication rules of a bucket as one document, and as a text to edit."""

from dataclasses import dataclass
from typing import Any, Final
from xml.dom.minidom import parseString

from mys3d import limits
from mys3d.console.buckets import bucket_documents, pasted
from mys3d.console.buckets.documents import EVENTS, Document
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit
from mys3d.errors import S3Error
from mys3d.model.buckets import Bucket
from mys3d.s3 import schema, xml

# The fields of event rules that the AWS CLI does not name as their XML elements.
_ELEMENTS: Final = {
    "QueueArn": "Queue",
    "TopicArn": "Topic",
    "LambdaFunctionArn": "CloudFunction",
    "LambdaFunctionConfigurations": "CloudFunctionConfigurations",
    "Key": "S3Key",
}
_RENAMED_DEPTH: Final = 4  # the document, a list of rules, a rule, its filter


@dataclass(frozen=True, slots=True)
class Stored:
    """One document with its bucket."""

    bucket: Bucket
    body: bytes  # empty: there is none
    seen: str  # what a form sends to say that it was drawn from this document

    @property
    def text(self) -> str:
        """With each element on a line of its own."""
        return parseString(self.body).toprettyxml("  ") if self.body else ""


async def read(visit: Visit, document: Document) -> Stored:
    """The document of the bucket `name`. Raises Refusal, S3Error NoSuchBucket."""
    return _with_bucket(visit, await bucket_documents.read(visit.visitor, visit.given["name"], document))


async def read_to_change(visit: Visit, document: Document) -> Stored:
    """As `read`, for a form. Its errors tell which targets exist, so the permission comes first. Raises FieldError."""
    stored = _with_bucket(visit, await bucket_documents.read_to_edit(visit, document))
    bucket_documents.require(visit, stored.bucket.name, document.writing.action)
    return stored


def _with_bucket(visit: Visit, stored: bucket_documents.Stored) -> Stored:
    bucket = visit.visitor.bucket(visit.given["name"])
    if bucket is None:
        raise S3Error("NoSuchBucket")
    return Stored(bucket, stored.text.encode(), stored.mark)


def filter_in(visit: Visit, field: str) -> str:
    """A prefix or a suffix, with its spaces. Raises FieldError."""
    text = visit.given.get(field, "")
    if not xml.is_holdable(text) or len(text.encode()) > limits.key_bytes_max:
        raise FieldError(field, visit.t("Enter at most 1,024 bytes of text, without control characters."))
    return text


def record_in(visit: Visit, document: Document) -> Any:
    """The configuration that was typed as XML or JSON. None: the field is empty. Raises FieldError."""
    text = pasted.pasted_text(visit)
    if document is not EVENTS or not text or pasted.is_xml(text):
        return pasted.record_in(visit, document)
    return pasted.record_of_json(visit, document, _renamed(pasted.parse_json(visit, text), _RENAMED_DEPTH))


def _renamed(value: object, depth: int) -> object:
    """A field that is there under both names keeps its own, and is then refused as unknown."""
    if depth and isinstance(value, list):
        return [_renamed(each, depth - 1) for each in value]
    if depth and isinstance(value, dict):
        names = {name: element for name, element in _ELEMENTS.items() if element not in value}
        return {names.get(name, name): _renamed(each, depth - 1) for name, each in value.items()}
    return value


async def put_typed(visit: Visit, bucket: Bucket, document: Document, record: object) -> None:
    """Store what `record_in` has read. Raises FieldError."""
    with visit.field(pasted.FIELD):
        await bucket_documents.write(visit.visitor, bucket.name, document, schema.tree_of(record))
