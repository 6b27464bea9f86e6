"""Deletes keys, and all that was counted in a bucket or folder, as the visitor.

Invariant: it is done by S3 requests of the visitor, so it deletes what the visitor may delete, and nothing else.
"""

from collections.abc import Sequence
from datetime import UTC, datetime
from functools import partial
from typing import NamedTuple

from mys3d.console.frame.messages import explain
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visitor import Visitor
from mys3d.console.frame.words import ENGLISH
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.names import BucketName, LogIndex
from mys3d.objects.bulk_delete import Progress, Result, resume
from mys3d.registry import queries
from mys3d.registry.contents import Page, Removal
from mys3d.registry.objects import made_until
from mys3d.s3 import upload_ids, version_ids, xml


class Target(NamedTuple):
    """One key of an S3 request that deletes."""

    key: str
    version: str = ""  # empty: the object as such
    modified_at: str = ""  # a condition, as the next two; empty: none
    size: str = ""
    etag: str = ""


def right_to_list(bucket: Bucket) -> str:
    """What someone needs who learns what a bucket holds."""
    return "s3:ListBucket" if bucket.versioning is Versioning.NEVER else "s3:ListBucketVersions"


async def go_on(visitor: Visitor, name: str, prefix: str, progress: Progress, language: str = ENGLISH) -> None:
    """Delete for about a second. Raises Refusal when S3 refuses a whole request, S3Error, Unavailable."""
    await visitor.ports.registry.barrier()  # that of the visit may have failed, and old rows hide later writes
    bucket = queries.bucket(visitor.ports.registry.view(), BucketName(name))
    if bucket is None:
        raise S3Error("NoSuchBucket")
    if visitor.lacks(right_to_list(bucket), bucket.name):
        raise S3Error("AccessDenied", Message("pages.permission-needed", name=right_to_list(bucket)))
    until = made_until(visitor.ports.registry.view(), progress.until)
    await resume(
        visitor.ports, bucket, prefix, progress, partial(_delete_page, visitor, bucket, prefix, language, until)
    )


async def delete_targets(
    visitor: Visitor, bucket: str, targets: Sequence[Target], language: str, until: LogIndex | None = None
) -> Result:
    """Send one request for all keys that XML can hold, and one for each other key. Reasons are in `language`.

    `until`: what later entries have made stays.
    """
    rows: list[str] = []
    refused: list[tuple[str, S3Error]] = []
    for target in targets:
        if xml.is_holdable(target.key):
            fields = zip(("Key", "VersionId", "LastModifiedTime", "Size", "ETag"), target, strict=True)
            rows.append(xml.row("Object", [(name, text) for name, text in fields if text or name == "Key"]))
            continue
        query = {"versionId": target.version} if target.version else {}
        conditions = {"x-amz-if-match-last-modified-time": target.modified_at, "x-amz-if-match-size": target.size}
        headers = {name: text for name, text in (conditions | {"if-match": target.etag}).items() if text}
        try:
            await visitor.s3("DELETE", bucket, target.key, query, headers, made_until=until)
        except Refusal as refusal:
            refused.append((target.key, refusal))
    if rows:
        body = xml.write_list("Delete", {"Quiet": "true"}, rows)
        reply = await visitor.s3("POST", bucket, query={"delete": ""}, body=body, made_until=until)
        errors = zip(reply.tree.get("Error", []), reply.key_refusals, strict=True)
        refused += [(each["Key"], S3Error(each["Code"], message or "")) for each, message in errors]
    refused = [(key, error) for key, error in refused if error.code != "NoSuchKey"]  # someone else was faster
    return Result(len(targets) - len(refused), [(key, explain(error, language, "")[1]) for key, error in refused])


async def _delete_page(
    visitor: Visitor, bucket: Bucket, prefix: str, language: str, until: LogIndex | None, page: Page
) -> Result:
    if page.uploads or not page.after:  # raises unless the visitor may list uploads
        await visitor.s3("GET", bucket.name, query={"uploads": "", "encoding-type": "url", "prefix": prefix})
    for upload in page.uploads:
        await visitor.s3("DELETE", bucket.name, upload.key, {"uploadId": upload_ids.write(upload.id, upload.token)})
    targets = [_target(bucket, each) for each in page.removals]
    result = await delete_targets(visitor, bucket.name, targets, language, until)
    return Result(result.removed_count + len(page.uploads), result.refused)


def _target(bucket: Bucket, removal: Removal) -> Target:
    """A null version may be replaced under the same name meanwhile, so its date, size and ETag tell it apart."""
    version, condition = removal.wanted.version, removal.wanted.precondition
    assert version is not None, "a count names versions"
    target = Target(removal.key, "" if bucket.versioning is Versioning.NEVER else version_ids.text_of(version))
    if condition.if_modified_at is None:
        return target
    moment = datetime.fromtimestamp(condition.if_modified_at / 1000, UTC).isoformat(timespec="milliseconds")
    return target._replace(
        modified_at=moment.replace("+00:00", "Z"), size=str(condition.if_size), etag=condition.if_match
    )
