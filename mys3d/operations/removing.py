"""Objects: remove, one or many.

Invariant: each key of DeleteObjects is decided and answered separately; a key without "Deleted" in the response may
still exist. Conditions are decided inside apply, each for its own key, in the order of the request. All keys are
decided before the first is removed, so a request that exhausts its budget removes nothing. The event of a request names
a key before its removal is proposed, so a client that hangs up removes none that the audit log does not name.
Source: S3 API, DeleteObject, DeleteObjects.
"""

from collections.abc import Sequence
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import OutcomeUnknown, Reason, Rejected, S3Error, Unavailable
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.names import Instant
from mys3d.objects.bulk_delete import delete_batch, delete_one, halves, split
from mys3d.operations.answers import XML_TYPE, header
from mys3d.operations.call import TAGS_KEPT, Call, asks, bucket_for_write, is_decided_by_key, tags_kept, writing_to
from mys3d.operations.leading_slashes import checked_key, dropping_bucket
from mys3d.operations.locking import check_bypass
from mys3d.operations.objects import object_key
from mys3d.operations.storing import precondition_of
from mys3d.policy.decide import Resource
from mys3d.policy.work import Exhausted
from mys3d.registry import members
from mys3d.registry.commands import Precondition, Wanted
from mys3d.registry.contents import Removal
from mys3d.registry.outcomes import VersionRemoved
from mys3d.s3 import dates, errors, version_ids, xml
from mys3d.s3.extensions import FORCE_DELETE
from mys3d.s3.message import Response
from mys3d.s3.schema import Element
from mys3d.s3.table import Header, Query, Uri, XmlBody, operation


def named(removal: Removal) -> str | None:
    """The version as the client named it. None: it named none."""
    return None if removal.wanted.version is None else version_ids.text_of(removal.wanted.version)


class DeleteObject(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    version_id: Annotated[str | None, Query("versionId")] = None
    if_match: Annotated[str | None, Header("If-Match")] = None
    if_match_last_modified_time: Annotated[str | None, Header("x-amz-if-match-last-modified-time")] = None
    if_match_size: Annotated[str | None, Header("x-amz-if-match-size")] = None
    bypasses: Annotated[bool, Header("x-amz-bypass-governance-retention")] = False
    is_forced: Annotated[bool, Header(FORCE_DELETE)] = False  # see `extensions`


@operation("DELETE", "/{Bucket}/{Key+}", DeleteObject)
async def delete_object(call: Call, request: DeleteObject) -> Response:
    key = object_key(request.key)
    version = version_ids.parse(request.version_id)
    precondition = Precondition(
        precondition_of(request.if_match, None).if_match,
        if_modified_at=_instant("x-amz-if-match-last-modified-time", request.if_match_last_modified_time),
        if_size=_size_given(request.if_match_size),
        if_made_until=call.made_until,
    )
    bucket = await bucket_for_write(call if version is None else call.acting(_OF_VERSIONS), request.bucket)
    await check_bypass(call, bucket, bypasses=request.bypasses)
    with writing_to(call, bucket):
        wanted = _with_existence(call, Wanted(version, precondition, request.bypasses))
        removed = await delete_one(call.services.ports, bucket, key, wanted)
    return Response(204, _headers_of(removed))


_OF_VERSIONS: Final = "s3:DeleteObjectVersion"


def _with_existence(call: Call, wanted: Wanted) -> Wanted:
    """Make If-Match fail if the key has no current object, so that only one of two clients deletes it.

    The command says so, because older members would decide otherwise. Source: S3 User Guide, "Conditional deletes".
    """
    if not wanted.precondition.if_match or wanted.version is not None:
        return wanted
    if members.lowest_level(call.services.ports.registry.view()) < members.MISSING_DELETES:
        return wanted
    return replace(wanted, precondition=replace(wanted.precondition, if_exists=True))


def _headers_of(removed: VersionRemoved) -> list[tuple[bytes, bytes]]:
    """The removed version or the new delete marker. Empty where versions were never kept."""
    headers = []
    if removed.marker is not None or removed.was_marker:
        headers.append(header("x-amz-delete-marker", "true"))
    if removed.marker is not None:
        headers.append(header("x-amz-version-id", version_ids.text_of(removed.marker, removed.is_null)))
    elif removed.version is not None:
        headers.append(header("x-amz-version-id", version_ids.text_of(removed.version)))
    return headers


def _instant(name: str, text: str | None) -> Instant | None:
    """Raises S3Error InvalidArgument unless `text` is a date, as HTTP or as XML writes one."""
    if text is None:
        return None
    found = dates.parse_date(text)
    if found is None:
        raise S3Error("InvalidArgument", f"{name} is not a date", ArgumentName=name, ArgumentValue=text)
    return Instant(max(0, found))  # nothing is older than the epoch, and nothing was made at it


def _size_given(text: str | None) -> int | None:
    """Raises S3Error InvalidArgument unless `text` is a number."""
    if text is None:
        return None
    if not (text.isascii() and text.isdigit() and len(text) <= _SIZE_DIGITS_MAX):
        name = "x-amz-if-match-size"
        raise S3Error("InvalidArgument", f"{name} is not a number of bytes", ArgumentName=name, ArgumentValue=text)
    return int(text)


_SIZE_DIGITS_MAX: Final = 18  # below 2^63, and far above any object


class ObjectIdentifier(msgspec.Struct, frozen=True):
    key: Annotated[str, Element("Key")]
    version_id: Annotated[str | None, Element("VersionId")] = None
    etag: Annotated[str | None, Element("ETag")] = None
    last_modified_time: Annotated[str | None, Element("LastModifiedTime")] = None
    size: Annotated[int | None, Element("Size")] = None


class Delete(msgspec.Struct, frozen=True):
    objects: Annotated[tuple[ObjectIdentifier, ...], Element("Object", limits.delete_keys_max)]
    quiet: Annotated[bool, Element("Quiet")] = False


class DeleteObjects(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    delete: Annotated[Delete, XmlBody("Delete", limits.xml_delete_bytes_max)]
    bypasses: Annotated[bool, Header("x-amz-bypass-governance-retention")] = False


@operation("POST", "/{Bucket}?delete", DeleteObjects, action="s3:DeleteObject")
async def delete_objects(call: Call, request: DeleteObjects) -> Response:
    bucket = await bucket_for_write(call, request.bucket)
    with_slash = next((each.key for each in request.delete.objects if each.key.startswith("/")), "")
    dropping = await dropping_bucket(call, request.bucket, with_slash)
    by_version = call.acting(_OF_VERSIONS)
    is_by_key = is_decided_by_key(call, bucket)  # else one decision holds for all: a thousand of them take 2 ms
    if not is_by_key:  # it may have been when the bucket was looked up, and then nothing is decided yet
        await call.check(Resource(bucket))
    await check_bypass(call, bucket, bypasses=request.bypasses and not is_by_key)
    may_remove_versions = is_by_key or await by_version.may(Resource(bucket))
    asks_for_tags = is_by_key and asks(call, bucket, TAGS_KEPT)
    refused: list[tuple[str, Message | None]] = []
    wanted: list[Removal] = []
    keys: list[tuple[str, str, str]] = []
    call.event.keys = keys
    for each in request.delete.objects:
        try:
            key = each.key if dropping is None else checked_key(dropping, each.key)
            each = replace(each, key=key)
            removal = _removal(call, each, bypasses=request.bypasses)
            if named(removal) is not None and not may_remove_versions:
                await by_version.check(Resource(bucket))
            if is_by_key:
                tags = tags_kept(call, bucket, removal.key, removal.wanted.version) if asks_for_tags else ()
                await (call if named(removal) is None else by_version).check(Resource(bucket, removal.key, tags=tags))
                if removal.wanted.bypasses:
                    await check_bypass(replace(call, key=removal.key), bucket, bypasses=True)
            wanted.append(removal)
        except Exhausted:
            keys.clear()  # the request is refused as a whole
            raise
        except S3Error as error:
            refused.append((_error_row(each.key, each.version_id, error), errors.own_message(error)))
            keys.append((each.key, each.version_id or "", error.code))
    removed: list[str] = []
    for batch in await split(call.services.ports, bucket, wanted):
        for removal, found in zip(batch, await _remove_noted(call, bucket, batch, keys), strict=True):
            if isinstance(found, VersionRemoved) and found.reason is None:
                removed.append(_removed_row(found))
                keys.append((removal.key, named(removal) or "", ""))
            else:
                wrong = _error_of(found)
                refused.append((_error_row(removal.key, named(removal), wrong), errors.own_message(wrong)))
                keys.append((removal.key, named(removal) or "", wrong.code))
    rows = [] if request.delete.quiet else removed
    body = xml.write_list("DeleteResult", {}, rows + [row for row, _ in refused])
    return Response(200, [XML_TYPE], body, key_refusals=tuple(message for _, message in refused))


def _removal(call: Call, request: ObjectIdentifier, *, bypasses: bool) -> Removal:
    """Raises S3Error for an invalid entry. An empty version id names none, as an absent one.

    An invalid version id matches no version: S3 refuses it as such in the request for one key alone.
    """
    if not request.key:
        raise S3Error("InvalidArgument", "A key has at least one character.")
    etag = request.etag
    if etag is not None and not 1 <= len(etag.strip()) <= limits.entity_tag_bytes_max:
        raise S3Error("InvalidArgument", "This is not an entity tag.", ArgumentName="ETag")
    precondition = Precondition(
        (etag or "").strip(),
        if_modified_at=_instant("LastModifiedTime", request.last_modified_time),
        if_size=None if request.size is None else min(request.size, 10**_SIZE_DIGITS_MAX),
        if_made_until=call.made_until,
    )
    key = object_key(request.key)
    try:
        version = version_ids.parse(request.version_id or None)
    except S3Error as error:
        raise S3Error("NoSuchVersion") from error
    return Removal(key, _with_existence(call, Wanted(version, precondition, bypasses and version is not None)))


async def _remove_noted(
    call: Call, bucket: Bucket, batch: Sequence[Removal], keys: list[tuple[str, str, str]]
) -> Sequence[VersionRemoved | S3Error]:
    """As `_remove`. Until the outcome is known, `keys` names the batch as perhaps removed: the client may hang up."""
    start = len(keys)
    keys += [(each.key, named(each) or "", _UNKNOWN) for each in batch]
    try:
        results = await _remove(call, bucket, batch)
    except (Rejected, S3Error):  # nothing of this batch was removed
        del keys[start:]
        raise
    del keys[start:]
    return results


_UNKNOWN: Final = "ServiceUnavailable"  # the code of a key that may have been removed


async def _remove(call: Call, bucket: Bucket, batch: Sequence[Removal]) -> Sequence[VersionRemoved | S3Error]:
    """Remove some keys by one command; return the result for each. The other batches of the request continue."""
    try:
        with writing_to(call, bucket):
            return await delete_batch(call.services.ports, bucket, batch)
    except Unavailable:
        return [S3Error("SlowDown")] * len(batch)
    except OutcomeUnknown:
        return [S3Error(_UNKNOWN, Message("s3.unknown-removal"))] * len(batch)
    except Rejected as refusal:
        if refusal.reason is not Reason.TOO_LARGE:
            raise
    return [result for half in halves(batch) for result in await _remove(call, bucket, half)]


def _removed_row(removed: VersionRemoved) -> str:
    fields = [("Key", str(removed.key))]
    if removed.version is not None:
        fields.append(("VersionId", version_ids.text_of(removed.version)))
    if removed.marker is not None:
        fields += [("DeleteMarker", "true"), ("DeleteMarkerVersionId", _marker_id(removed))]
    elif removed.was_marker and removed.version is not None:
        fields += [("DeleteMarker", "true"), ("DeleteMarkerVersionId", version_ids.text_of(removed.version))]
    return xml.row("Deleted", fields)


def _marker_id(removed: VersionRemoved) -> str:
    assert removed.marker is not None
    return version_ids.text_of(removed.marker, removed.is_null)


def _error_of(found: VersionRemoved | S3Error) -> S3Error:
    if isinstance(found, S3Error):
        return found
    assert found.reason is not None
    return errors.error_of(found.reason)


def _error_row(key: str, version_id: str | None, error: S3Error) -> str:
    message = error.message or errors.CATALOGUE[error.code].message
    named = [("VersionId", version_id)] if version_id else []
    return xml.row("Error", [("Key", key), *named, ("Code", error.code), ("Message", message)])
