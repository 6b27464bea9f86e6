"""Scales the limits of mys3d down, in each Python process that has this directory in its PYTHONPATH.

So the node, the commands and their child processes agree, and no module has read a limit before. An object of 4 KiB is
then stored, read and repaired in the same steps as one of 1 MiB, and there are as many volumes and backup files.
"""

import resource
import sys

DIVISOR = 256  # as in `bench.full_machine.machine`
MEMORY_BYTES = 2 * 10**9
SCALED = (
    # What makes a blob, a shard and a volume
    "blob_bytes_max", "sub_digest_bytes", "carried_bytes_max", "volume_bytes_max", "volume_bytes_min",
    "preallocation_bytes_min", "preallocation_bytes_max", "punch_bytes_min", "seal_early_bytes_min",
    "shard_buffer_bytes",
    # The steps of reads
    "hash_batch_bytes", "read_piece_bytes", "read_piece_bytes_max", "read_ahead_from_bytes", "read_ahead_bytes_max",
    "read_ahead_step_bytes", "disk_window_from_bytes", "disk_window_bytes", "disk_window_bytes_max",
    # The steps of background work
    "seek_bytes", "run_bytes", "shard_run_bytes", "stretch_bytes", "repair_bytes_max", "repair_bytes_min",
    "disk_copy_bytes_max", "compaction_step_bytes", "scrub_step_bytes", "scrub_shards_bytes_max",
    "backup_read_bytes_max", "backup_pack_bytes", "backup_reread_bytes_min",
)  # fmt: skip


def scale() -> None:
    from mys3d import limits

    known = vars(limits)  # an earlier checkout lacks some
    changed = {name: known[name] // DIVISOR for name in SCALED if name in known}
    changed["coded_bytes_min"] = limits.data_shards_count * changed["sub_digest_bytes"] + 1
    # These shards are smaller than a page, so no hole frees them. Compaction would do work that real ones do not cause.
    changed["compaction_dead_percent"] = 95
    changed["gc_rest_seconds_max"] = 0.0  # it would take the commands that begin its short epochs for requests
    if "server" in sys.orig_argv:  # the next step need not wait for this: nothing is deleted during a backup
        changed["gc_hold_ms_max"] = 1000
    vars(limits).update(changed)
    resource.setrlimit(resource.RLIMIT_RSS, (MEMORY_BYTES, MEMORY_BYTES))


try:
    scale()
except Exception as error:  # Python would print it, and go on with the real limits
    raise SystemExit(f"the limits cannot be scaled: {error!r}") from error
