"""Changes to one object: its versions, tags and metadata.

Invariant: nothing is copied over a newer object: what a form changes is the object that its reader saw.
Source: S3 User Guide, "Restoring previous versions", "Editing object metadata"; S3 API, CopyObject.
"""

import re
from typing import Final

from quart import Response

from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects import listing
from mys3d.console.objects.described import KEPT, META, describe
from mys3d.console.objects.named import Named, in_form
from mys3d.errors import S3Error
from mys3d.model.buckets import Versioning
from mys3d.s3 import xml

_SOURCE: Final = "x-amz-copy-source"
_NAME: Final = re.compile(r"[\w.!#$%&'*+^`|~-]+", re.ASCII)  # RFC 9110, 5.6.2: a token


@page("/restore-version", "POST")
async def restore(visit: Visit) -> Response:
    """Make an earlier version the current one, by a copy."""
    named = in_form(visit)
    found, bucket = await describe(visit.visitor, named), visit.visitor.bucket(named.bucket)
    if bucket is not None and bucket.versioning is not Versioning.ENABLED and not bucket.trash_days:
        effect = visit.t("Versioning is suspended, so a version that was written without it is replaced permanently.")
        visit.confirm(visit.t("Restore this version?"), effect, button=visit.t("Restore"))
    headers = {_SOURCE: named.copy_source(named.version), **found.kept_by_copy}
    await visit.visitor.s3("PUT", named.bucket, named.key, headers=headers)
    return _back(visit, named, visit.t("The version was restored. A copy of it is the current version."))


@page("/undelete-object", "POST")
async def undelete(visit: Visit) -> Response:
    """Remove the delete marker that hides an object, and never a version."""
    named = in_form(visit)
    newest = (await listing.versions(visit.visitor, named.bucket, named.key, deep=True, count_max=1)).rows
    if not any(row.is_marker and (row.key, row.version) == (named.key, named.version) for row in newest):
        raise S3Error("OperationAborted")
    await visit.visitor.s3("DELETE", named.bucket, named.key, named.versioned)
    return _back(visit, named, visit.t("The delete marker was removed."))


@page("/save-tags", "POST")
async def save_tags(visit: Visit) -> Response:
    named, pairs = in_form(visit), _pairs(visit)
    rows = [xml.row("Tag", (("Key", name), ("Value", text))) for _, name, text in pairs]
    body = f"<Tagging><TagSet>{''.join(rows)}</TagSet></Tagging>".encode()
    await visit.visitor.s3("PUT", named.bucket, named.key, {"tagging": "", **named.versioned}, body=body)
    return visit.go("object", visit.t("The tags were saved."), **named.query)


@page("/save-metadata", "POST")
async def save_metadata(visit: Visit) -> Response:
    """Copy an object onto itself, with other metadata."""
    named = in_form(visit)
    found = await describe(visit.visitor, named)
    headers = {name: visit.given[name].strip() for name in KEPT if visit.given.get(name, "").strip()}
    headers |= {_header(visit, name, index): text for index, name, text in _pairs(visit)}
    headers |= {
        _SOURCE: named.copy_source(found.version if found.version != "null" else ""),
        "x-amz-copy-source-if-match": visit.given["etag"],
        "x-amz-metadata-directive": "REPLACE",
        **found.kept_by_copy,
    }
    wire = {name: text.encode().decode("latin-1") for name, text in headers.items()}
    await visit.visitor.s3("PUT", named.bucket, named.key, headers=wire)
    return _back(visit, named, visit.t("The metadata was saved."))


def _header(visit: Visit, name: str, index: int) -> str:
    """Raises FieldError."""
    if not _NAME.fullmatch(name):
        raise FieldError("name", visit.t("Use letters without accents, digits and hyphens in the name."), index)
    return META + name.lower().removeprefix(META)


def _pairs(visit: Visit) -> list[tuple[int, str, str]]:
    """The index, name and value of each row that is not empty. Raises FieldError."""
    pairs: dict[str, tuple[int, str, str]] = {}
    for index, typed in enumerate(zip(visit.listed("name"), visit.listed("value"), strict=True)):
        name, text = (each.strip() for each in typed)
        if text and not name:
            raise FieldError("name", visit.t("Enter a name for this value."), index)
        if name in pairs:
            raise FieldError("name", visit.t("This name is in the list twice."), index)
        if name:
            pairs[name] = (index, name, text)
    return list(pairs.values())


def _back(visit: Visit, named: Named, said: str) -> Response:
    return visit.go("object", said, bucket=named.bucket, key=named.key)
