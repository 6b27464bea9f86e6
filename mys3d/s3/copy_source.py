"""Which object a copy is made from: the value of x-amz-copy-source.        Floor: s3 (pure). Called by: operations.

Law: the value is decoded once, after its version was split off, so that a key may contain "?versionId=". It is encoded
like a form: a bare "+" is a space, and only %2B is a plus. Otherwise the wrong object could be copied.
Source: S3 API, CopyObject and UploadPartCopy, x-amz-copy-source.
"""

from collections.abc import Sequence
from typing import Final

import msgspec

from mys3d.errors import S3Error
from mys3d.s3 import uri

_HEADER: Final = "x-amz-copy-source"
_VERSION: Final = "?versionId="
_SCHEMES: Final = ("http:", "https:")


class CopySource(msgspec.Struct, frozen=True):
    """The names in a copy source. Nothing has been looked up yet."""

    bucket: str
    key: str
    version_id: str | None  # None: the current version; "null": the null version


def parse(header: str, domains: Sequence[str]) -> CopySource:
    """Read `/bucket/key?versionId=id`, whose first "/" may be missing, or the URL of an object below `domains`.

    Raises S3Error: InvalidArgument, KeyTooLongError; NotImplemented (an access point).
    """
    path, mark, version_id = header.partition(_VERSION)
    source = decode(_HEADER, path)
    version = decode(_HEADER, version_id) if mark else None
    bucket, _, key = source.removeprefix("/").partition("/")
    if bucket.lower() in _SCHEMES:
        host, _, path = key.removeprefix("/").partition("/")
        above = uri.bucket_of_host(host, domains)
        bucket, _, key = f"{above}/{path}".removeprefix("/").partition("/")
    elif bucket.startswith("arn:"):
        message = f"Access points are not supported. Name the source in {_HEADER} as bucket/key."
        raise S3Error("NotImplemented", message, Header=_HEADER)
    if not bucket or not key:
        why = "Copy Source must mention the source bucket and key: sourcebucket/sourcekey"
        raise S3Error("InvalidArgument", why, ArgumentName=_HEADER, ArgumentValue=header)
    return CopySource(bucket, key, version)


def decode(header: str, text: str) -> str:
    """Undo the encoding of a source in `header`. Raises S3Error: InvalidArgument, KeyTooLongError."""
    try:
        return uri.decode_text(text.replace("+", "%20").encode())
    except S3Error as error:
        if error.code == "KeyTooLongError":
            raise
        why = "Invalid copy source encoding: expected percent-encoded UTF-8."
        raise S3Error("InvalidArgument", why, ArgumentName=header, ArgumentValue=text) from error
