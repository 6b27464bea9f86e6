"""The headers of MinIO's extensions of S3, and one of our own.

Source: MinIO RELEASE.2025-01-20, as `make minio-habits` compares it.
"""

from typing import Final

FORCE_DELETE: Final = "x-minio-force-delete"
AUTO_EXTRACT: Final = "x-amz-meta-snowball-auto-extract"
ARCHIVE_PREFIX: Final = "x-amz-meta-minio-snowball-prefix"
IGNORE_DIRECTORIES: Final = "x-amz-meta-minio-snowball-ignore-dirs"
IGNORE_ERRORS: Final = "x-amz-meta-minio-snowball-ignore-errors"
OF_BATCH_UPLOADS: Final = frozenset((AUTO_EXTRACT, ARCHIVE_PREFIX, IGNORE_DIRECTORIES, IGNORE_ERRORS))
HEADER_ENCODING: Final = "x-mys3d-header-encoding"
# A read with this gets the fields of a form upload as they are stored. Latin-1 would have spaces for some characters.
IN_UTF_8: Final = {HEADER_ENCODING: "utf-8"}


def is_true(value: str | None) -> bool:
    return value is not None and value.lower() == "true"


def without_effect(value: str) -> str:
    """Write a value of AUTO_EXTRACT so that a store keeps the object whole. As metadata it is the same (RFC 2047).

    MinIO unpacks an upload if the header has "true" anywhere in it.
    """
    if "true" not in value.lower():
        return value
    return f"=?UTF-8?Q?{''.join([f'={byte:02X}' for byte in value.encode()])}?="
