"""Limits of MinIO's extensions of S3: batch uploads, forced deletions and listings with metadata."""

from typing import Final

from mys3d.limits.units import GIB, KIB, MIB

archive_entries_max: Final = 10_000  # Entries in the archive of a batch upload, with directories.
archive_bytes_max: Final = 5 * GIB  # The size of the decompressed archive of a batch upload: that of a single PUT.
# The factor by which decompression may enlarge the archive of a batch upload. gzip reaches 1,032.
archive_expansion_max: Final = 1_100
archive_expansion_free_bytes: Final = 32 * MIB  # How much an archive may expand beyond that factor.
archive_streams_max: Final = 100_000  # Gzip members or zstd frames in an archive. bgzip makes one for each 64 KiB.
archive_window_bytes_max: Final = 16 * MIB  # The zstd window of an archive, as in MinIO.
archive_step_bytes: Final = 256 * KIB  # How much of an archive is decompressed at once.
# The size of the PAX records and long names of one entry of an archive: that of the head of a request.
archive_header_bytes_max: Final = 32 * KIB
archive_records_max: Final = 256  # PAX records of one entry of an archive: as many as a request has headers.
batch_descriptions_bytes_max: Final = 24 * MIB  # The memory for the keys and metadata of one batch upload.
# The memory that a batch upload reserves at its start, beside that of decompression: enough for about 1,000 objects.
batch_first_bytes: Final = 4 * MIB
batch_carried_bytes_max: Final = 8 * MIB  # The small objects that one batch upload keeps in memory until their commits.
batch_buffered_bytes_max: Final = 128 * KIB  # Objects of a batch upload up to this size are stored concurrently.
batch_together_max: Final = 16  # Objects of one batch upload that are stored, or committed, concurrently.
batches_bytes_max: Final = 64 * MIB  # The memory that the batch uploads of a node share, apart from body buffers.
# Further memory for one batch upload at a time, when the shared memory is used up: enough for the largest.
batch_reserve_bytes: Final = (
    batch_descriptions_bytes_max + batch_together_max * batch_buffered_bytes_max - batch_first_bytes
)
batch_wait_seconds: Final = 25.0  # A batch upload that waits longer for memory gets 503 SlowDown. SDKs wait 30 to 60 s.
forced_deletion_seconds: Final = 20.0  # A forced deletion that takes longer gets 503 SlowDown. SDKs wait 30 to 60 s.
# Pages of rows whose permissions a forced deletion checks before it deletes anything: enough for 10,000 versions.
forced_checked_pages_max: Final = 32
listed_metadata_bytes_max: Final = 4 * MIB  # A page of a listing with metadata ends early if it could exceed this size.
listed_slice_bytes: Final = 32 * KIB  # How much of such a page is checked and written without a pause.
