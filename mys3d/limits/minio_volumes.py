"""Limits of reading the volume of a MinIO.        Floor: ground."""

from typing import Final

from mys3d.limits.units import MIB

minio_meta_bytes_max: Final = 256 * MIB  # The size of an xl.meta: 10,000 versions with 16 KiB of inline data each fit.
minio_versions_max: Final = 100_000  # Versions in an xl.meta; MinIO warns at 100 and long refused more than 10,000.
minio_document_bytes_max: Final = 16 * MIB  # The size of format.json, fs.json, a bucket's settings, a user or a policy.
minio_iam_bytes_max: Final = 64 * MIB  # The size of all users, groups and policies together.
# The size of a block under one bitrot checksum; MinIO writes 1 MiB, and wrote 10 MiB until 2021.
minio_block_bytes_max: Final = 16 * MIB
minio_chunk_bytes_max: Final = 4 * MIB  # The data that a chunk of S2 holds, by its specification.
minio_names_max: Final = 250_000  # Names that are sorted at once; a larger directory is read once for each such number.
minio_depth_max: Final = 256  # Directories inside each other; each takes a file descriptor and two stack frames.
minio_batch_keys: Final = 256  # Keys that one trip to a thread lists.
minio_batch_bytes: Final = 4 * MIB  # The size of xl.meta, after which such a batch ends early.
minio_cache_bytes: Final = 32 * MIB  # The cache of the keys that were listed last, so that opening them reads nothing.
minio_ahead_bytes: Final = 64 * MIB  # The size of blocks that were read ahead, for all downloads together.
minio_verified_bytes_max: Final = 32 * MIB  # The size of one batch of blocks. More blocks at once are verified faster.
minio_piece_bytes: Final = MIB  # The size of the pieces in which files without blocks are read.
minio_loop_bytes_max: Final = MIB // 8  # The largest data that is hashed on the event loop.
minio_uploads_max: Final = 10_000  # Unfinished uploads that are counted.
# A volume that changed within this time may be in use: a running MinIO writes to its volume about once a minute.
minio_quiet_seconds: Final = 180
# How long a takeover watches a volume after MinIO's last write. Since 2023 an idle MinIO writes every 15 s.
minio_heartbeat_seconds: Final = 20.0
takeover_poll_seconds: Final = 0.2  # The interval at which a takeover looks at its import, and for a running MinIO.
takeover_first_line_seconds: Final = 3.0  # The time until the log has the first line of its progress.
takeover_look_seconds: Final = 60.0  # The interval at which a node that serves looks whether MinIO has run.
takeover_node_bytes: Final = 16 * MIB  # The space that a takeover counts for the files of an empty node.
takeover_changes_max: Final = 20  # Changes in MinIO that a refusal or a plan lists.
