"""The ZIP archives that MinIO exports.        Floor: minio (pure). Called by: archives, the import.

Law: no archive is unpacked beyond its limits, whatever sizes it declares.
"""

import io
import zipfile
import zlib

from mys3d import limits
from mys3d.messages import Message


class BadArchive(Exception):
    """The text completes "The file ..."."""


def unpack(archive: bytes, bytes_max: int) -> dict[str, bytes]:
    """Its files by their paths, which have `bytes_max` together. Raises BadArchive."""
    files: dict[str, bytes] = {}
    left = bytes_max
    if archive.count(b"PK\x01\x02") > limits.import_archive_files_max:  # each entry of its directory begins so
        raise BadArchive(Message("import_source.archive-too-many-files", most=limits.import_archive_files_max))
    try:
        with zipfile.ZipFile(io.BytesIO(archive)) as opened:
            for member in opened.infolist():
                if member.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
                    raise BadArchive(Message("import_source.archive-not-deflate"))  # the others have no limit
                if member.filename in files:
                    raise BadArchive(Message("import_source.archive-duplicate"))
                with opened.open(member) as file:
                    data = files[member.filename] = file.read(left + 1)
                left -= len(data)
                if left < 0:
                    raise BadArchive(Message("import_source.archive-too-large", most=bytes_max))
    except (zipfile.BadZipFile, zlib.error, EOFError, ValueError, OverflowError, RuntimeError) as error:
        raise BadArchive(Message("import_source.archive-invalid")) from error
    return {path: data for path, data in files.items() if not path.endswith("/")}
