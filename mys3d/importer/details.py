"""What a version of a source has besides its bytes, read from its headers.

Invariant: the result is what a PUT with these headers would store here. What cannot be stored is refused, or named
in `Details.dropped`.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.importer.source import Details, Unreadable
from mys3d.messages import Message
from mys3d.model.locks import Lock, Mode
from mys3d.operations.storing import REDIRECT, STORAGE_CLASSES, Described, content_of
from mys3d.s3 import dates
from mys3d.s3.encoding import decode_words, encode_words
from mys3d.s3.message import CONTROL
from mys3d.s3.tags import checked

METADATA: Final = "x-amz-meta-"
ENCRYPTION: Final = "x-amz-server-side-encryption"
CUSTOMER_KEY: Final = Message("imports.customer-key")

_NAME: Final = re.compile(r"[-!#-'*+.0-9^-z|~]*")  # RFC 9110, 5.6.2, in lower case
# Metadata under MinIO's own prefix, Amazon's count of entries that no header can hold, and the context of SSE-KMS.
_DROPPED: Final = ("x-minio-meta-", "x-amz-missing-meta", f"{ENCRYPTION}-context")
_METHODS: Final = {"": "", "AES256": "AES256", "aws:kms": "aws:kms", "aws:kms:dsse": "aws:kms"}
_REFUSALS: Final = {
    "MetadataTooLarge": Message("imports.metadata-too-large", most=limits.metadata_bytes_max),
    "InvalidRedirectLocation": Message("imports.invalid-redirect"),
    "InvalidTag": Message("imports.invalid-tags"),
    "BadRequest": Message("imports.invalid-tags"),  # too many
}


def details_of(headers: Mapping[str, str], tags: Sequence[tuple[str, str]]) -> Details:
    """`headers`: as in the answer to HeadObject, as text, by lower-case name. Others are ignored. Raises Unreadable."""
    if f"{ENCRYPTION}-customer-algorithm" in headers:
        raise Unreadable(CUSTOMER_KEY)
    method = _METHODS.get(headers.get(ENCRYPTION, ""))
    if method is None:
        raise Unreadable(Message("imports.unknown-encryption"))
    try:
        content = content_of(_described(headers), guesses_type=False, is_decoded=True)
        if tags:
            content = replace(content, tags=checked(tags, limits.object_tags_max))
    except S3Error as error:
        raise Unreadable(_REFUSALS[error.code]) from error
    values = (content.content_type, *[value for _, value in content.headers + content.metadata])
    if CONTROL.search("".join(values)) or not _NAME.fullmatch("".join([name for name, _ in content.metadata])):
        raise Unreadable(Message("imports.invalid-metadata"))
    key_id = headers.get(f"{ENCRYPTION}-aws-kms-key-id", "") if method == "aws:kms" else ""
    dropped = sorted(name for name in headers if name.startswith(_DROPPED))[: limits.source_dropped_names_max]
    return Details(content, _lock_of(headers), method, key_id, tuple(dropped))


def _described(headers: Mapping[str, str]) -> Described:
    """A storage class is only a label here, so that of a MinIO tier, which S3 does not know, becomes STANDARD."""
    metadata = [(name[len(METADATA) :], _decoded(text)) for name, text in headers.items() if name.startswith(METADATA)]
    storage_class = headers.get("x-amz-storage-class")
    return Described(
        bucket="",
        key="",
        content_type=headers.get("content-type"),
        cache_control=headers.get("cache-control"),
        content_disposition=headers.get("content-disposition"),
        content_encoding=headers.get("content-encoding"),
        content_language=headers.get("content-language"),
        expires=headers.get("expires"),
        website_redirect_location=headers.get(REDIRECT),
        storage_class=storage_class if storage_class in STORAGE_CLASSES else None,
        metadata=tuple(sorted(metadata)),
    )


def _decoded(text: str) -> str:
    """Undo the encoding of RFC 2047, which does not count towards the size limit, if our answers restore it exactly."""
    plain = decode_words(text)
    return plain if encode_words(plain) == text and not CONTROL.search(plain) else text


def _lock_of(headers: Mapping[str, str]) -> Lock | None:
    """A retention that has ended is kept too. Raises Unreadable."""
    mode = headers.get("x-amz-object-lock-mode", "").upper()
    hold = headers.get("x-amz-object-lock-legal-hold", "").upper()
    is_held = hold == "ON" if hold else None
    if not mode:
        return Lock(is_held=is_held) if hold else None
    until = dates.parse_date(headers.get("x-amz-object-lock-retain-until-date", ""))
    if until is None or mode not in list(Mode):
        raise Unreadable(Message("imports.invalid-retention"))
    return Lock(Mode(mode), until, is_held)
