"""Read and write the documents of a bucket as the visitor.

A form changes the stored document, so the parts that it does not show stay. It sends the `mark` of what its page
showed, and is refused if someone has changed the document since.
"""

import hashlib
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

from quart import Response

from mys3d.console.buckets.documents import Document, Tree
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visit import Visit, page
from mys3d.console.frame.visitor import Visitor
from mys3d.errors import S3Error
from mys3d.model.acl import GROUPS
from mys3d.model.buckets import Bucket
from mys3d.s3 import xml

_TABS: Final = {
    **dict.fromkeys(("policy", "block", "cors", "acl", "ownership"), "bucket-access"),
    **dict.fromkeys(("versioning", "lock", "encryption"), "bucket-protection"),
    **dict.fromkeys(("website", "logging", "payment", "accelerate", "abac"), "bucket-advanced"),
    **{name: f"bucket-{name}" for name in ("lifecycle", "events", "replication")},
}


@dataclass(frozen=True, slots=True)
class Stored:
    """A document as S3 returns it."""

    document: Document
    text: str  # empty: the bucket has none
    missing: str = ""  # the permission without which the visitor could not read it

    @property
    def tree(self) -> Tree:
        return self.document.tree(self.text)

    @property
    def mark(self) -> str:
        return hashlib.sha256(self.text.encode()).hexdigest()[:16]


@page("/bucket-document")
async def open_tab(visit: Visit) -> Response:
    """The address that each document had in earlier releases."""
    return visit.go(_TABS.get(visit.given.get("document", ""), "bucket"), name=visit.given["name"])


async def named_bucket(visit: Visit) -> Bucket:
    """The bucket that the field `name` names. Raises Refusal, S3Error NoSuchBucket."""
    name = visit.given["name"]
    if name:
        await visit.visitor.s3("GET", name, query={"location": ""})
    bucket = visit.visitor.bucket(name) if name else None
    if bucket is None:
        raise S3Error("NoSuchBucket")
    return bucket


async def read(visitor: Visitor, bucket: str, document: Document) -> Stored:
    """Raises Refusal."""
    try:
        return Stored(document, (await visitor.s3("GET", bucket, query=document.query)).body.decode())
    except Refusal as refusal:
        if refusal.status == HTTPStatus.NOT_FOUND and refusal.code != "NoSuchBucket":
            return Stored(document, "")
        raise


async def read_to_show(visitor: Visitor, bucket: str, document: Document) -> Stored:
    """As `read`, for a card that names the missing permission instead of failing its page."""
    if missing := visitor.lacks(document.reading.action, bucket):
        return Stored(document, "", missing)
    return await read(visitor, bucket, document)


async def read_to_edit(visit: Visit, document: Document) -> Stored:
    """As `read`, for a form. Raises FieldError if the document is not the one that its page showed."""
    stored = await read(visit.visitor, visit.given["name"], document)
    if visit.given["seen"] != stored.mark:
        why = visit.t("Someone changed this setting after you opened the page. Load the page again.")
        raise FieldError("", why, status=HTTPStatus.CONFLICT)
    return stored


async def write(visitor: Visitor, bucket: str, document: Document, content: Tree | str) -> None:
    """Store a document, or remove it if it is empty. Raises Refusal."""
    if text := content if isinstance(content, str) else document.text(content):
        await visitor.s3("PUT", bucket, query=document.query, body=text.encode())
    else:
        await visitor.s3("DELETE", bucket, query=document.query)


def require(visit: Visit, bucket: str, *actions: str) -> None:
    """Raise S3Error AccessDenied before a confirmation, or before a change that takes several requests."""
    for action in actions:
        if visit.visitor.lacks(action, bucket):
            raise S3Error("AccessDenied", visit.t("You need the permission {name}.", name=action))


def saved(visit: Visit, tab: str) -> Response:
    return visit.go(tab, visit.t("Saved."), name=visit.given["name"])


def position_in(visit: Visit, count: int) -> int | None:
    """Which of `count` rules a form is about. None: a new one. Raises FieldError."""
    text = visit.given.get("position", "")
    if text and text not in map(str, range(count)):
        raise FieldError("", visit.t("This no longer exists. Load the page again."), status=HTTPStatus.CONFLICT)
    return int(text) if text else None


def tags_in(visit: Visit) -> list[tuple[str, str]]:
    """The rows of `bucket_parts.tag_rows` that are filled in. Raises FieldError."""
    tags: dict[str, str] = {}
    for index, (key, value) in enumerate(zip(visit.listed("tag_key"), visit.listed("tag_value"), strict=True)):
        if key in tags or (value and not key):
            raise FieldError("tag_key", visit.t("Each tag needs a key of its own."), index)
        if key:
            tags[key] = value
    return list(tags.items())


def grant_of(name: str, permission: str) -> Tree:
    """A grant of an ACL. `name`: the URI of a group, or the id or e-mail address of a user."""
    kind, element = ("Group", "URI") if name in GROUPS else ("CanonicalUser", "ID")
    if "@" in name:
        kind, element = "AmazonCustomerByEmail", "EmailAddress"
    return {"Grantee": {"@xmlns:xsi": xml.XSI_NAMESPACE, "@xsi:type": kind, element: name}, "Permission": permission}


def grants_in(listed: Tree | None) -> list[tuple[str, str]]:
    """The grantee and the permission of each grant that S3 returned."""
    grants = (listed or {}).get("Grant", [])
    return [(each["Grantee"].get("URI") or each["Grantee"]["ID"], each["Permission"]) for each in grants]
