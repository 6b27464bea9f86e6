"""Limits of erasure coding.        Floor: ground. Called by: through `limits`."""

from typing import Final

from mys3d.limits.units import KIB, MIB

# The format and the plans

data_shards_count: Final = 8  # The data shards of every coded blob. Part of the format: it never changes.
shard_numbers_count: Final = 128  # Shards are numbered from 0 to one less than this. Part of the format.
coded_bytes_min: Final = 512 * KIB + 1  # A smaller blob keeps its copies: its shards would cost too many seeks.
shards_max: Final = 32  # Data and parity shards of one blob in one plan.
shard_places_max: Final = 256  # Directories in one plan, so that the plan fits into one command.
form_blobs_max: Final = 256  # Blobs whose form one command changes.
shard_questions_max: Final = 2048  # Shards or blobs in one request to another node.
shard_buffer_bytes: Final = 512 * KIB  # A buffer for computed shards holds the largest one, or several smaller ones.
shard_buffers_kept_max: Final = 80  # How many of these buffers a process keeps for reuse.
erasure_recipes_kept_max: Final = 256  # Decoding matrices that are kept, one for each combination of shards.

# Uploads to a single machine

shard_writes_max: Final = 8  # Blobs that are written as shards at once. Their parity is not part of the buffer budget.
shard_write_seconds: Final = 10.0  # A blob whose shards take longer is written as copies, on the disks that respond.
shard_write_pause_seconds: Final = 30.0  # After such a failure, uploads are written as copies for this long.

# Planning

coding_gain_percent_min: Final = 10  # Blobs are coded only where shards give this much more usable space than copies.
shape_tolerance_percent: Final = 2  # Usable space that a plan forgoes to keep its number of shards, or to have fewer.
planning_seconds: Final = 5.0  # The interval at which the leader looks at the disks while erasure coding is in use.
planning_again_seconds: Final = 30.0  # The interval at which it checks whether a plan that did not fit does now.
resize_percent_min: Final = 10  # A directory whose capacity changes by less keeps its share of the shards.
resize_steady_seconds: Final = 600.0  # A directory must keep a new capacity for this long before shards move.
move_room_percent: Final = 10  # Of the shards that a directory receives in exchange for others, this share must fit.

# Storage

# Reads

disk_patience_seconds_min: Final = 0.5  # The shortest wait for a local disk before a download reads other shards.
# While a read of a local shard takes this long on average, downloads read ahead on all disks.
disk_read_ahead_from_seconds: Final = 0.002
join_threads_max: Final = 32  # Threads of one process that each read a whole blob from its local shards.
shard_patience_unmeasured_seconds: Final = 1.0  # The shortest wait for a shard while no link has been measured.
shard_link_bytes_per_second_min: Final = 64 * KIB  # Until then, a holder may be this slow before others are asked.
slow_holder_factor: Final = 4  # A slow holder of shards is avoided if another one is this many times as fast.
wrong_shards_max: Final = 2  # Shards with valid checksums and wrong bytes that a read can find and leave out.

# Repair

suspect_blobs_max: Final = 1000  # Blobs with a wrong shard that a node remembers until the shard is quarantined.
suspect_retry_seconds_min: Final = 5.0  # The first wait before such a blob is checked again. Each further one doubles.
suspect_retry_seconds_max: Final = 600.0  # The longest of these waits.
rescan_seconds_max: Final = 600.0  # The longest wait before a partition is scanned again for blobs that failed.
shard_reads_at_once_max: Final = 32  # Shards of one directory that are verified in one switch to a thread.
# Groups of blobs that are rebuilt at once: one is read while the other is computed. More would compete for the GIL.
shard_rebuilds_max: Final = 2
shard_lookups_blobs: Final = 8  # Blobs whose shards repair looks up or verifies before other tasks get their turn.
shard_status_seconds: Final = 0.5  # How often the progress of the repair of shards is summed up for the status.
shard_report_seconds: Final = 1.0  # The shortest time between two reports of the partitions that a node has received.
shard_watch_seconds: Final = 2.0  # How often a repair of shards that has failed looks for nodes or room that are back.
shard_repair_slice_seconds: Final = 0.1  # How long the repair of shards works before it yields to requests.
shard_repair_rest_factor: Final = 1  # While there are requests, it rests so many times as long as it has worked.
shard_move_rest_factor: Final = 3  # The same for shards that are only rebalanced.
stranded_look_seconds: Final = 60.0  # How often a node with a lost disk checks that coded blobs can still be rebuilt.
cluster_load_seconds: Final = 2.0  # How often the repair of shards asks the other nodes for their requests and disks.
shard_quiet_failures_count: Final = 2  # Failed attempts to repair a shard that are not reported as an obstacle.
cluster_busy_seconds: Final = 5.0  # After a request, the repair of shards and the conversion yield for this long.
yield_seconds_max: Final = 10.0  # The longest of their rests.

# Conversion

conversion_queue_max: Final = 50_000  # New blobs whose age a node remembers: 15 MB. A scan finds the others.
conversion_blobs_max: Final = 4  # Blobs that a node converts at a time, while the cluster serves no requests.
conversion_rest_factor: Final = 9  # While there are requests, the conversion rests so many times as long as it works.
conversion_batch_seconds: Final = 2.0  # How long blobs are converted before their new form is proposed.
conversion_pace_seconds: Final = 1.0  # The pause between two rounds of the conversion, so that blobs share a command.
conversion_look_seconds: Final = 5.0  # How often the conversion looks for nodes or room that have come or gone.
conversion_failing_seconds: Final = 30.0  # For how long a blob must fail to be converted before that is reported.
conversion_reserve_percent: Final = 5  # Of each disk. The conversion uses it only in steps, and only to free space.
conversion_reserve_bytes_min: Final = 8 * MIB  # The room that the conversion always leaves on a disk.
conversion_step_epochs: Final = 3  # Epochs of garbage collection after which the old form of a blob has been dropped.

# Garbage collection

# Blobs of one partition that wait for garbage collection, 32 bytes each. With more, all its records are checked.
gc_candidates_max: Final = 2048
gc_marks_max: Final = 4_000_000  # Unreferenced blobs noted for the next round, 8 to 16 bytes each. Others go later.
gc_parked_epochs: Final = 3  # A partition with much surplus that was not confirmed is checked again after these.
gc_backstop_seconds: Final = 30 * 86_400.0  # A busy node checks all its records in this time, a partition at a time.

# Status

tolerances_kept_max: Final = 32  # Results of each pass over the places of all shards that are kept for the next status.

# Offline tools

xray_listed_blobs_max: Final = 4  # Up to so many coded blobs, `mys3d xray` lists the shards of intact blobs too.
xray_compare_seconds: Final = 5.0  # After this time, one call of `mys3d xray` decodes no further blob.
