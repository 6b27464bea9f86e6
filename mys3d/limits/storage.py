"""Limits of blobs, their volumes, and the work that keeps them.        Floor: ground."""

from typing import Final

from mys3d.limits.units import GIB, KIB, MIB

# --- Blobs and bodies -------------------------------------------------------------------------------------------
# The size of a blob. It halves the memory of a busy PUT against 8 MiB; bandwidth is flat above 1 MiB.
blob_bytes_max: Final = 4 * MIB
inline_blobs_max: Final = 32  # Blobs that a version row lists inline: 128 MiB.
extent_blobs_max: Final = 256  # Blobs in one extent of a larger body: about 10 KiB of digests for 1 GiB of data.
staged_lifetime_ms: Final = 24 * 3600 * 1000  # A body to which nothing was staged for this long is dropped.
abandon_seconds: Final = 2.0  # A failed PUT drops its staged body within this time, or leaves it to the leader.
reap_grace_ms: Final = 600 * 1000  # How long a deleted body keeps its blobs, so that running downloads continue.
reap_tick_seconds: Final = 5.0  # The interval at which the leader releases deleted bodies.
reap_bodies_max: Final = 100  # Bodies that one step of the leader drops or reaps.
reap_window_bodies_max: Final = 1000  # Dead bodies in one step with a maintenance window. The next follows at once.
reap_together_max: Final = 32  # Bodies of such a step that are reaped at once, so that they share syncs of the log.
reap_parts_max: Final = 128  # Parts or appends that one Reap checks: with a staged body each, 600 rows.
upload_token_bytes: Final = 16  # The size of the token in an upload ID.
# The size of the If-Match header with which an upload began. It is part of the upload ID.
upload_condition_bytes_max: Final = 128
# A repeated CompleteMultipartUpload gets the same response for this long.
completed_lifetime_ms: Final = 24 * 3600 * 1000
completed_forgotten_max: Final = 4  # Expired responses that one CompleteMultipartUpload removes: more than it adds.
part_tables_kept: Final = 8  # Decoded tables of parts kept in memory: 1.5 MiB each at worst.
# The size of the separately authenticated pieces of an encrypted body. A range decrypts only those that it touches.
plain_piece_bytes: Final = 64 * KIB
compressed_share_max: Final = 15 / 16  # A frame that keeps more of its size is not worth decompressing on each read.
# If samples keep more of their size, no frame of their batch is compressed.
compressed_sample_share_max: Final = 31 / 32
# The size of a compression sample. zstd tests it in 4 us, and a whole frame in 26.
compression_sample_bytes: Final = 512
compression_sample_step_bytes: Final = 32 * KIB  # One more compression sample is taken for each such amount of a batch.
compression_samples_max: Final = 16  # Compression samples of a batch: one for each frame of a whole batch.
sub_digest_bytes: Final = 64 * KIB  # A ranged read verifies only the ranges of this size that it touches.
# How much of a download is read at once, and held until the client has received it.
read_piece_bytes: Final = 256 * KIB
# How much of a download is read at once while the client keeps up. A piece costs 0.1 ms beside its bytes.
read_piece_bytes_max: Final = 1 * MIB
keeping_up_bytes_per_second: Final = 32 * MIB  # A client this fast counts as keeping up; 50 of them share 1.5 GB/s.
read_buffers_kept_max: Final = 12  # Reusable read buffers of one directory: 14 MiB, which smaller reads share.
headers_kept_max: Final = 64  # Verified headers of blobs that are read piece by piece: 10 KB each at most.
receive_bytes: Final = 64 * KIB  # The socket read size for uploads. Larger ones measured slower.
watermark_bytes_min: Final = 16 * KIB  # A read of fewer bytes does not wait until all of them have arrived.
watermark_bytes_max: Final = 512 * KIB  # The most that the kernel collects of a large body before it wakes the node.
watermark_seconds: Final = 0.05  # The longest time for which it collects them.
hash_batch_bytes: Final = 1 * MIB  # How much is hashed in one switch to a thread.
# The body buffers of one node. With its queues, the smallest caches and few blobs, its RSS stays below 400 MB.
buffer_budget_bytes: Final = 128 * MIB
# The size of one reusable buffer: a whole blob, or the frame around it.
buffer_bytes: Final = blob_bytes_max + 64 * KIB
buffer_bytes_min: Final = 128 * KIB  # A smaller body does not get a reusable buffer.
# Reusable buffers of one node: 65 MiB, which smaller ones share. Further ones are kept only for `give_back_seconds`.
buffers_kept_max: Final = 16
buffer_demand_requests: Final = 1000  # A reusable buffer that so many requests did not need is dropped.
buffers_excess_bytes_max: Final = 64 * MIB  # The size of these further buffers together.
buffer_filled_percent_min: Final = 90  # A further buffer is reusable only if its first request fills this much of it.
give_back_seconds: Final = 10.0  # Free memory is returned to the kernel this often: 5 ms each time under full load.
import_libraries_after_seconds: Final = 5.0  # After a start, so that the first requests do not wait for the imports.
huge_pages_seconds_min: Final = 5.0  # A process moves its memory into huge pages this long after its start.
huge_pages_seconds_max: Final = 3600.0  # It repeats that at doubling intervals, up to this one.
huge_pages_unused_percent_max: Final = 5  # The share of a huge page that may have been unused before.
# A request that waits longer for body buffers gets 503 SlowDown, unless pushes make progress.
buffer_wait_seconds: Final = 5.0
# Requests that may go on waiting for buffers while pushes make progress. Each counts towards `requests_max`.
buffer_waiting_max: Final = 128
buffer_look_seconds: Final = 0.5  # After this time a slow client loses its buffer to waiting requests.
# After this time, a slow client of an XML document over 64 KiB loses its buffer, and its request is refused.
document_pause_seconds: Final = 2.0
# A slow client keeps a buffer below this size. All connections together then hold half of the budget.
lent_bytes_min: Final = 16 * KIB

# --- Volumes ----------------------------------------------------------------------------------------------------
# The size of a volume, which is one file of blobs. It is also at most 1/64 of the disk.
volume_bytes_max: Final = 1 * GIB
volume_bytes_min: Final = 8 * MIB  # The smallest volume: room for one blob of the largest size on any disk.
preallocation_bytes_min: Final = 1 * MIB  # The file of a volume doubles when it grows, by at least this much.
preallocation_bytes_max: Final = 64 * MIB  # The file of a volume grows by at most this much.
volumes_open_max: Final = 4096  # Files of volumes that a node keeps open: a read from another one costs 0.2 ms more.
volumes_open_min: Final = 8  # Open volumes of each directory, however few files the node may open.
commit_blobs_max: Final = 256  # Blobs that share one fdatasync; more gain little.
commit_bytes_max: Final = 32 * MIB  # Bytes that share one fdatasync: a slow disk answers the first of them soon.
direct_bytes_min: Final = 512 * KIB  # A smaller record is written through the page cache: decision 84.
direct_buffer_bytes: Final = 2 * MIB  # The buffer of a directory for direct writes: one huge page.
blob_puts_waiting_max: Final = 4096  # Blobs queued for one directory; more are refused and may be tried again.
unattended_bytes_max: Final = 32 * MIB  # Queued for one disk by cancelled requests: a hanging disk takes no more.
blob_reads_waiting_max: Final = 32  # Threads that read blobs which are not cached.
damages_per_minute_max: Final = 3  # A directory that shows so many damaged records in a minute is taken out of service.
verified_lifetime_seconds: Final = 24 * 3600.0  # A held copy needs no new verification for this long.
verified_blobs_max: Final = 32_000  # Verified blobs remembered, 100 bytes each; others are read again on demand.
# Recently touched blobs that are remembered individually. Above it, whole partitions count as touched.
touched_blobs_max: Final = 200_000
punch_bytes_min: Final = 64 * KIB  # Dead data from this size on is punched out; smaller is left to compaction.
headers_step_max: Final = 4096  # Records that one step of a walk over a volume checks: 20 ms of CPU in its thread.
# An index with more rows than this for each volume to be removed is not scanned: their records are looked up instead.
index_scan_rows_max: Final = 200_000
bad_sectors_per_volume_max: Final = 1024  # Unreadable sectors that `mys3d export` skips in one volume.
# The interval between checks for volumes to compact. It shortens as the disk fills.
compaction_pause_seconds: Final = 60.0
compaction_ample_percent: Final = 20  # With less of the disk left for blobs, compaction starts sooner and runs faster.
# The dead share at which a volume is compacted: three bytes are copied to free one.
compaction_dead_percent: Final = 25
compaction_dead_percent_full: Final = 5  # The dead share at which a volume is compacted on a full disk.
compaction_dead_percent_reclaim: Final = 1  # The dead share at which `mys3d reclaim` compacts a volume.
# Volumes that are emptied, if there is room, before one scan of the index releases them all.
compaction_volumes_max: Final = 16
seal_early_bytes_min: Final = 4 * MIB  # Dead bytes for which a volume with live ones is sealed before it is full.
compaction_step_bytes: Final = 1 * MIB  # Live records copied at once; puts wait for one such write at most.
# The rate at which compaction copies live records. There is no limit on a full disk.
compaction_bytes_per_second: Final = 16 * MIB
reclaim_seconds: Final = 5.0  # The space of deleted blobs is freed this often: one index flush each time.
punches_waiting_max: Final = 10_000  # Dead records remembered for punching; the rest is left to compaction.
index_buffer_bytes: Final = 4 * MIB  # Index rows in memory: lost in a crash, read again from the volumes.
rocksdb_log_bytes_max: Final = 1 * MIB  # RocksDB begins another LOG file at this size, and keeps two.
index_rows_max: Final = 10_000  # Rows in one batch while an index is rebuilt: bounds its memory.
index_cache_bytes: Final = 4 * MIB  # The smallest block cache that the blob indexes of all directories share.
# The largest reserve of free space. A directory becomes read-only below its reserve.
disk_reserve_bytes_max: Final = 2 * GIB
disk_reserve_bytes_min: Final = 64 * MIB  # The smallest reserve of free space.
disk_reserve_percent: Final = 5  # The reserve of free space as a share of the disk, within those two bounds.
# The additional reserve on a disk that also holds the journal or the registry.
journal_reserve_bytes_max: Final = 256 * MIB
journal_reserve_divisor: Final = 16  # On a small disk, that additional reserve is at most the size divided by this.
disk_floor_divisor: Final = 4  # Compaction leaves the whole reserve divided by this to journal, registry and index.

# --- The disks of one node --------------------------------------------------------------------------------------
disk_name_length_max: Final = 255  # Characters of the name of a disk in a coding plan. The name lists its drives.
file_systems_kept_max: Final = 1024  # Directories for which a node remembers which file system they are on.
disk_copies_max: Final = 3  # Copies of a blob on one node: a single machine that survives two failures.
# The interval between checks that a directory still exists. They need no access to its disk.
disk_probe_seconds: Final = 2.0
disk_stalled_seconds: Final = 2.0  # A read or write that takes longer is also given to another disk.
disk_stalled_look_seconds: Final = 0.5  # The interval at which a waiting write checks whether its disk has stalled.
disk_hung_seconds: Final = 30.0  # A disk that takes longer while others work has failed; Linux waits as long for SCSI.
disk_idle_look_seconds: Final = 0.02  # The interval between checks whether abandoned calls to a disk have ended.
directories_removed_max: Final = 256  # Paths that a node remembers not to use, although they may be configured.
disk_room_trusted_bytes: Final = 256 * MIB  # With more room after the last batch, a put does not ask a disk again.
rebalance_room_percent: Final = 2  # The share of a disk that must be free for blobs to be moved there for balance.
ssd_headroom_percent: Final = 20  # With disk tiering, the share of an SSD that small blobs leave to the metadata.
tier_margin_percent: Final = 5  # The further share of a disk that must be free before blobs move back to it.
tier_look_seconds: Final = 60.0  # The interval between checks whether a full tier has room again.
# The copies on a hard disk up to which its index gets a filter in memory, at five bytes each.
index_filter_blobs_max: Final = 4_000_000
index_filter_step_rows: Final = 10_000  # Index rows that one step adds to such a filter.
disk_compare_blobs: Final = 4_000  # Rows that one comparison of the disks reads, or one partition: 30 ms in threads.
unfinished_blobs_max: Final = 4096  # Blobs of failed uploads that do not count as lacking copies. Older ones do.
disk_copy_blobs_max: Final = 128  # Blobs that are copied between disks at once, so that small ones share syncs.
disk_copy_bytes_max: Final = 8 * MIB  # How much is copied between disks at once. A PUT waits for this much at most.
# While there are requests, restoring copies pauses this many times as long as it works.
disk_copy_rest_factor: Final = 1
# While there are requests, rebalancing disks pauses this many times as long as it works.
disk_move_rest_factor: Final = 3
disk_rest_seconds_max: Final = 2.0  # The longest pause of copying or rebalancing between disks.
# The first backoff for copies that could not be made, moved or dropped. It doubles.
disk_retry_seconds_min: Final = 1.0
disk_retry_seconds_max: Final = 60.0  # The longest such backoff, unless the attempt was slow.
# After a slow attempt, the backoff may be this many times as long as the attempt took.
disk_retry_rest_factor: Final = 10
disk_retry_rest_seconds_max: Final = 3600.0  # The longest backoff after a slow attempt.

# --- The order of reads on hard disks ---------------------------------------------------------------------------
seek_bytes: Final = 1_200_000  # What a hard disk could read in the time of one seek: 8 ms at 150 MB/s.
run_bytes: Final = 32 * MIB  # How much repair reads from hard disks before it writes: 27 times the cost of a seek.
run_blobs_max: Final = 2048  # Blobs in one such run.
shard_run_bytes: Final = 48 * MIB  # The coded blobs in one run. Only some of their shards are written.
stretch_bytes: Final = 4 * MIB  # Repair remembers one range of wanted records for each such part of a volume.
# Volumes in which repair remembers such ranges, 2 KiB each. The blobs of others are copied in the order of digests.
swept_volumes_max: Final = 32_768
swept_from_blobs: Final = 64  # A scan queues this many missing copies before it asks where the others lie.
stretch_blobs_sent_max: Final = 16_384  # Blobs of one range that a node names to another: 650 KB.
sorted_blobs_max: Final = 250_000  # Coded blobs that the repair of shards sorts into the order of a disk: 25 MB.
positions_blobs_max: Final = 500  # Blobs whose positions one call asks for. Their digests fit into one request.
# The size of one request to the kernel to read ahead. Linux cuts a larger one to what the disk takes at once.
advice_bytes: Final = 128 * KIB
read_ahead_step_bytes: Final = 8 * MIB  # How much a hard disk is asked to read ahead at once. Other reads wait for it.
disk_window_from_bytes: Final = 1 * MIB  # A download of this size has its blobs read ahead from hard disks.
disk_window_bytes: Final = 24 * MIB  # How much of an object is read ahead at once for each hard disk of the node.
disk_window_bytes_max: Final = 96 * MIB  # The same for all disks together. A download has two windows in the cache.
disk_window_memory_divisor: Final = 16  # A window is at most the memory of the node divided by this.
disk_window_objects_max: Final = 4  # Objects that get such windows at a time. Others are read ahead by one blob.
disk_windows_kept_max: Final = 8  # The windows of one object that count as read.
disk_window_seconds: Final = 5.0  # A window that no download has asked for in this time is read again.
disk_window_bytes_per_second: Final = 4 * MIB  # A slower download is read ahead by one blob.

# --- Placement --------------------------------------------------------------------------------------------------
partitions_count: Final = 1024  # The partitions into which blobs are divided for placement on nodes.
replicas_max: Final = 3  # The replication factor across nodes, once there are enough nodes.

# --- Write path -------------------------------------------------------------------------------------------------
carried_bytes_max: Final = 8 * KIB  # The size of a small body that is sent inline in the Raft log.
# Inline bodies that may wait to be written to volumes. Further ones are pushed as large bodies are.
carried_rows_max: Final = 4096
# Inline bodies that one command drops from the registry. All releases must agree on it.
carried_dropped_max: Final = 2048
carried_pace_seconds: Final = 0.2  # Inline bodies that arrive within this time share a sync.
carried_store_bodies: Final = 4  # On average, at least this many inline bodies share the sync of a volume.
carried_store_seconds: Final = 30.0  # Fewer inline bodies are synced if the last sync was this long ago.
carried_credit_max: Final = 16  # Bodies that count towards later syncs: the end of a burst does not wait.
carried_report_bodies: Final = 32  # Stored inline bodies that share one report, which every node syncs.
carried_report_seconds: Final = 120.0  # Fewer inline bodies are reported if the first of them has waited this long.
# The interval between checks for inline bodies that only a removed member had not stored.
carried_rest_seconds: Final = 30.0
carried_stop_seconds: Final = 2.0  # How long a stopping node spends storing its last inline bodies.
# The shortest wait for the last copy. Below this, a busy core alone looks like a straggler.
straggler_min_ms: Final = 50
room_watch_seconds: Final = 2.0  # A node that refused a push is polled this often until it takes blobs again.
# After this many consecutive late pushes, writes still push to a node but do not wait for it.
lagging_misses_count: Final = 3
lagging_probe_every: Final = 64  # One push in this many waits for a lagging node, to find out whether it is fast again.
pushes_ahead_max: Final = 3  # Blobs of one body being pushed while the next is read.
speed_lifetime_seconds: Final = 60.0  # An older measurement of a link is forgotten.
paced_bytes_min: Final = 1 * MIB  # A smaller blob tells more about latency than about bandwidth.
# Clients are not slowed down while pushes are faster than this: they empty the buffers in 32 s.
paced_bytes_per_second_max: Final = 4 * MIB
# The lowest rate to which a client is slowed. Linux wakes a sender when a third of its 4 MiB are free: in 43 s.
paced_bytes_per_second_min: Final = 32 * KIB
paced_step_bytes: Final = 128 * KIB  # How much of a slowed body is read between two pauses.
fetch_piece_seconds: Final = 2.0  # A download fetches a blob in pieces if the whole one would take longer.
fetch_patience_seconds_min: Final = 0.25  # The shortest wait before a download asks another replica.
fetch_patience_factor: Final = 6  # A download asks another replica after this many times the expected time.
# How long a stalled replica is asked last. It is four times as long after each further stall.
fetch_penalty_seconds: Final = 2.0
stripe_seconds: Final = 0.04  # A stripe is what a holder sends in this time, between the two sizes of a piece.
# The next blob is requested this long, and two round trips, before the last ends.
stripes_overlap_seconds: Final = 0.05
stripes_queue_seconds: Final = 1.0  # A download has only one stripe in flight while its holders need longer for more.
client_pace_seconds: Final = 0.25  # The time constant of the moving sum of the bytes that a client has read.
read_ahead_factor: Final = 8  # A download prefetches this many times that sum, which is two seconds of reading.
read_ahead_from_bytes: Final = read_piece_bytes  # A client has read this much before anything is fetched ahead.
read_ahead_bytes_max: Final = 3 * blob_bytes_max  # How far ahead of one download a prefetched blob may begin.
read_appends_max: Final = 32  # Appends that a download looks up or reads before other requests have their turn.
read_joined_bytes: Final = 64 * KIB  # A download joins short appends until it has this much to send.
read_ahead_blobs_max: Final = 64  # Blobs that one download prefetches.
read_ahead_all_bytes_max: Final = 64 * MIB  # The prefetched data of all downloads of a node.
read_ahead_idle_seconds: Final = 5.0  # What was fetched ahead is dropped when the client reads nothing for this long.
# Prefetched data is dropped after this idle time if other downloads need the memory.
read_ahead_yield_seconds: Final = 0.5
# How much can be sent to a client that does not read: the maxima of tcp_wmem and tcp_rmem.
socket_buffers_bytes: Final = 10 * MIB
piece_bytes_min: Final = 8 * KIB  # Smaller pieces of a body are joined: a list of many small ones costs more memory.
repair_queue_max: Final = 10_000  # Missing blobs remembered one by one; more are found again by a scan.
repair_fetches_max: Final = 32  # Blobs that repair fetches concurrently, so that small ones share syncs.
repair_bytes_max: Final = 32 * MIB  # How much repair has in flight, so that large blobs do not fill the memory.
# How much repair has in flight at first, and on the slowest links: 2 s at 1 Mbit/s.
repair_bytes_min: Final = 256 * KIB
# Repair sends more at once when fetches are quicker than this, and less when they take twice as long.
repair_window_seconds: Final = 1.0
repair_congested_seconds: Final = 0.25  # A repair fetch that takes longer competes with requests for the network.
# The longest pause of repair for requests. The pauses of many fetches on a slow link add up.
repair_pause_seconds_max: Final = 10.0
# When it competes with requests, repair pauses up to this many times as long as it fetched.
repair_yield_factor: Final = 3
repair_partials_max: Final = 4  # Blobs whose first part is kept for the next attempt.
lost_named_max: Final = 20  # Objects without a good copy that `mys3d doctor` lists.
lost_listed_max: Final = 1_000  # Objects without a good copy that `mys3d lost` lists.
unfound_listed_max: Final = 1_000  # Blobs without any copy, in one status: 50 KB.
repair_unfound_max: Final = repair_queue_max // 2  # The part of the repair queue for blobs that no node had.
# The delay before a new blob is repaired: a commit may be applied before the push that belongs to it has arrived.
repair_grace_seconds: Final = 1.0
repair_backoff_max_seconds: Final = 64.0  # The longest backoff before a failed repair is retried.
repair_scan_rows: Final = 1_000  # References one reconcile step reads from the registry.
status_deadline_seconds: Final = 2.0  # A peer that has not sent its status by then is shown as unreachable.
# The shorter deadline for the status of a peer, once half of the peers have sent theirs.
status_grace_seconds: Final = 1.0
status_lag_seconds: Final = 2.0  # A node that takes longer to apply what was committed lags; a slow disk needs 1.2 s.
status_again_seconds: Final = 0.1  # The interval between status requests to a node that may lag.
disk_check_quiet_seconds: Final = 600.0  # A fully protected node stays healthy so long while it rechecks its disks.
links_listed_max: Final = 20  # Broken connections between nodes that one status lists.
node_warnings_max: Final = 100  # Warnings in the status of one node.
problem_value_length_max: Final = 500  # Characters of a name or an error in the text of a problem.
# The assumed rebalance rate of a node, for estimates only. Clients share its disks.
moved_bytes_per_second: Final = 50_000_000
duty_pace_seconds: Final = 0.25  # The shortest pause of a background task after a failure.
duty_again_seconds: Final = 10.0  # The longest pause of a background task after a failure.
duty_trouble_seconds: Final = 60.0  # A background task that fails for this long is logged. An election is over sooner.
joiner_lag_entries_max: Final = 64  # How many log entries a machine may lag when it takes the vote of a witness.
# A node that leaves fails its readiness check for this long, and still serves: two probes, and time for their effect.
leave_notice_seconds: Final = 15.0
membership_tick_seconds: Final = 0.25  # The interval between membership checks while nodes join or leave.
# The interval between membership checks otherwise, for peers that are silent or back.
membership_rest_seconds: Final = 1.0
absence_look_seconds: Final = 2.0  # The interval at which the leader polls the nodes while a member is away or returns.
absence_noted_seconds: Final = 5.0  # A shorter absence is not written to the member's row.
absence_steady_seconds: Final = 60.0  # A leader sees a member up, or away, for this long before partitions move.
# The share of a node's space that a rebuild may plan to use, because clients go on writing.
rebuild_room_percent: Final = 80
rebuild_blob_overhead_bytes: Final = 128  # About what the header and the index row add to a blob.
# How long a layout change waits for members to apply its start before it is fenced. Late ones push again.
seal_wait_seconds: Final = 2.0
# The timeout for a disk or a peer to store a blob. Time in which the network makes progress does not count.
push_deadline_seconds: Final = 10.0
fetch_deadline_seconds: Final = 30.0  # The timeout for a disk or a peer to read a blob, counted in the same way.
# After this time the other of two machines counts as down. A broken connection is back sooner.
single_machine_wait_seconds: Final = 1.0
# Disks that keep a blob which one of two machines acknowledges alone, if it has so many.
single_machine_disks: Final = 2
# The interval between checks whether the other machine is down, with `single_machine_writes`.
single_machine_look_seconds: Final = 0.2
# How long a write waits for the decision that one machine writes alone, and for an election before it.
single_writer_wait_seconds: Final = 4.0
single_writer_poll_seconds: Final = 0.05  # The interval at which a write checks for that decision.
# The interval between checks which of the blobs that one machine wrote alone have arrived.
single_copies_look_seconds: Final = 0.5
# Blobs written by one machine alone that one command reports: 34 KB, and as many rows.
single_copies_reported_max: Final = 1_000
# How often a write pushes again because its layout or GC epoch was outdated at commit. Then it gets 503.
commit_retries_max: Final = 4

# --- Garbage collection -----------------------------------------------------------------------------------------
export_batch_files: Final = 256  # Exported files that are synced and published together.
# The size at which a batch of exported files ends early. An interruption loses one batch.
export_batch_bytes: Final = 64 * MIB
# Threads that sync exported files: concurrent syncs share one commit of the file system's journal.
export_sync_threads: Final = 16
export_read_bytes_max: Final = 16 * MIB  # The size of one request with which an export reads neighbouring blobs.
export_read_objects_max: Final = 2000  # Objects that one such request covers.
# The largest gap between two blobs of one such request. A request costs about as much.
export_read_gap_bytes_max: Final = MIB
export_cache_bytes: Final = 16 * MIB  # The memory for the temporary database of an export. The rest is in a file.
# The size of one line in the list of exported objects; S3's limits allow about 100 KiB.
export_record_bytes_max: Final = MIB
gc_hold_ms_max: Final = 600_000  # No garbage collection epoch begins for this long after the last call of a backup.
backup_read_bytes_max: Final = 4 * MIB  # The size of the blobs in one response to a backup.
backup_sorted_blobs: Final = 100_000  # Blobs that a backup sorts in memory, 9 MB. It merges such runs from a file.
backup_read_blobs_max: Final = 500  # Blobs in one response to a backup. Their digests fit into one request.
# The size of a backup file that is read from a bucket; packs have about 16 MiB, indexes may have more.
backup_file_bytes_max: Final = 256 * MIB
# Unreadable blobs that a manifest names. Four million would exceed the size above, and the backup could not be read.
backup_lost_blobs_max: Final = 100_000
backup_pack_bytes: Final = 16 * MIB  # Blobs of a backup are written in files of about this size.
backup_chunk_rows: Final = 4096  # The approximate number of rows in one metadata file of a backup.
backup_chunk_bytes_max: Final = 8 * MIB  # The size of one metadata file of a backup.
# A backup that has not renewed its lock for this long counts as dead, as in restic.
backup_lock_seconds: Final = 1800.0
backup_lock_renewal_seconds: Final = 60.0  # The interval at which a backup renews its lock.
# Terms with backups that a cluster remembers. A destination that it has not used in any of them gets a new series.
timeline_stages_max: Final = 512
timeline_recoveries_max: Final = 16  # Recoveries that a cluster remembers. They fit into the request of a join.
backup_reread_days: Final = 90  # By default, backups verify all older files within this time, a share in each run.
# The least that a run verifies, so that a small destination is read every time.
backup_reread_bytes_min: Final = 64 * MIB
backup_reread_days_max: Final = 3_650  # The highest value of --reread-days.
backup_write_attempts_max: Final = 3  # Attempts to write a backup file that reads back differently.
backup_scratch_rows: Final = 1_000  # Changes to a temporary copy of the registry that are written at once.
# That copy is flushed after this much, because the store refuses writes with full buffers.
backup_scratch_bytes: Final = 8 * MIB
# Epochs without changes before garbage collection pauses: two after a start, two for touches, two looks.
gc_idle_epochs: Final = 6
gc_looks_per_period: Final = 4  # How often the epoch is checked in each period of garbage collection.
gc_look_seconds_max: Final = 30.0  # The longest interval between checks of the epoch.
gc_step_blobs: Final = 1_000  # Blobs that one step of garbage collection checks: 5 to 10 ms in a thread.
gc_rest_factor: Final = 30  # While there are requests, garbage collection pauses this many times as long as it works.
gc_walk_rest_factor: Final = 4  # The same during a walk over all records, as after a start.
gc_rest_seconds_max: Final = 1.0  # The longest pause between two steps of garbage collection.
quota_early_bytes_min: Final = 256 * KIB  # A shorter body is read before its quota is checked.
trash_days_max: Final = 3650  # How long the trash can keep objects: ten years. More is a typing error.
trash_tick_seconds: Final = 600.0  # The interval between checks for expired objects in the trash.
trash_listed_max: Final = 1_000  # Rows of the trash that one call lists or brings back: about a second.
# Restores from the trash that are proposed at once, so that they share syncs of the log.
undos_together_max: Final = 64
usage_rest_factor: Final = 4  # A scan of all objects pauses this many times as long as its last step took.
# The shortest interval between two points of the size trends, however often they are shown.
usage_seconds_min: Final = 60.0
usage_tick_seconds: Final = 3600.0  # The longest interval between two points of the size trends.
usage_buckets_max: Final = 1_000  # How many of the largest buckets have metrics and size trends.
trend_points_max: Final = 200  # Points in the size trend of a bucket: 8 days.
# The shortest distance between stored points: less than an hour, so that each hourly count is one.
trend_step_seconds: Final = 3000
trend_growth_seconds: Final = 7 * 86_400  # The period over which the growth of a bucket is reported.
contents_rows_max: Final = 5_000  # Rows in one step of counting a bucket: about 10 ms in a thread.
removed_rows_max: Final = 1_000  # Rows that emptying a bucket deletes between two checks of the elapsed time.
removals_together_max: Final = 8  # Concurrent commands that empty a bucket.
contents_call_seconds: Final = 1.0  # How long one call counts or deletes, so that a page can show progress.
handover_undo_seconds: Final = 10.0  # The time for undoing the first steps of `mys3d handover` when a later one fails.
handover_again_seconds: Final = 0.5  # The pause between attempts to undo them.
buckets_listed_max: Final = 1_000  # Buckets that one call of the admin API lists.
gc_deletes_at_once: Final = 32  # Index rows deleted before the loop runs again: about 1 ms.
# Blobs with a surplus that their assigned nodes confirm at once. They may have to read all of them.
gc_questions_max: Final = 16
gc_lag_entries_max: Final = 1_000  # A node that lags by more log entries deletes nothing.

# --- mys3d reclaim ----------------------------------------------------------------------------------------------
reclaim_poll_seconds: Final = 0.5  # The interval at which `mys3d reclaim` polls each node.
reclaim_silence_seconds: Final = 10.0  # A node that does not answer for this long is left out.
# The timeout for one garbage collection pass of all nodes, or for their running requests.
reclaim_wait_seconds_max: Final = 3600.0
reclaim_bodies_max: Final = 10_000  # Deleted bodies that one round releases.
reclaim_rounds_max: Final = 1_000  # Rounds of releasing deleted bodies in one run.
reclaim_runs_kept: Final = 8  # Results that a node remembers for the nodes that coordinate runs.
reclaim_retry_seconds: Final = 60.0  # How long `mys3d reclaim` retries while its own node does not respond.
reclaim_shown_seconds: Final = 2.0  # The interval between two lines of progress.

# --- Maintenance window -----------------------------------------------------------------------------------------
# The interval at which work that waits for the window checks the setting, the clock and the free space.
window_look_seconds: Final = 30.0
window_room_percent: Final = 10  # With less of a disk left for blobs, freeing space does not wait for the window.
window_scrub_rest_factor: Final = 3  # While there are requests, the scrub pauses this many times as long as it reads.
window_scrub_bytes_per_second: Final = 100_000_000  # The scrub rate that status assumes until it has measured one.
window_scrub_measured_seconds_min: Final = 60.0  # How long the scrub has to run in windows before its rate counts.
window_scrub_measured_seconds_max: Final = 8 * 3600.0  # Beyond this, the older half of that measurement is forgotten.

# --- Scrub ------------------------------------------------------------------------------------------------------
scrub_cycle_ms: Final = 14 * 24 * 3600 * 1000  # Every blob is verified this often. Garage takes 25 to 35 days.
# The usual scrub rate, as in Swift's auditor. It is higher when a cycle would not suffice.
scrub_bytes_per_second: Final = 10_000_000
scrub_fast_bytes_per_second: Final = 400_000_000  # The scrub rate when an operator started the round.
# The factor on the necessary scrub rate, so that a round takes at most four fifths of the cycle.
scrub_headroom: Final = 1.25
scrub_step_bytes: Final = 4 * MIB  # How much one step of the scrub reads.
# How much one step of the scrub reads of a hard disk that others follow. The shards have to stay in the page cache.
scrub_shards_bytes_max: Final = 16 * MIB
scrub_follow_factor: Final = 4  # A hard disk that follows another one reads up to this many times as much, to catch up.
paused_rounds_max: Final = 8  # Unfinished passes over a disk that are remembered: the scrub's, and those of repairs.
# The interval between scrub checkpoints. A crash repeats what was read since the last one.
scrub_checkpoint_seconds: Final = 60.0
scrub_look_seconds: Final = 5.0  # The interval between checks whether a damaged copy was replaced.
scrub_pause_ms_max: Final = 24 * 3600 * 1000  # A paused scrub resumes by itself after this time.
scrub_call_seconds: Final = 5.0  # The timeout for a peer to confirm the start or pause of a scrub.
xray_blobs_max: Final = 64  # Blobs that one call of `mys3d xray` reads on each node.
xray_bytes_max: Final = 64 * MIB  # How much one call of `mys3d xray` reads on each node: about half a second of a disk.
xray_call_seconds: Final = 10.0  # The timeout for a node to read them, enough for a busy disk.
scrub_open_max: Final = 1_000  # Damaged copies watched until they are repaired; repair knows of all.

# The share of the space that a plan may use. Mirrors, indexes and headers take some too.
planned_room_percent: Final = 95
disks_poll_seconds: Final = 0.5  # The poll interval of a command that waits for copies.
# Polls that must show an obstacle before that command ends, because the node may be retrying.
disks_obstacle_polls: Final = 6
disks_silence_seconds: Final = 60.0  # How long that command retries while no node responds.
disks_shown_seconds: Final = 5.0  # The interval between the progress lines of that command.
# The interval between the progress lines of other commands, when they do not write to a terminal.
progress_shown_seconds: Final = 5.0
disk_path_chars_max: Final = 4096  # The length of the path of a disk: PATH_MAX of Linux.
disk_link_seconds: Final = 1.0  # The timeout for resolving the symbolic links in the path of a disk that may hang.
disk_label_again_seconds: Final = 60.0  # The pause after the label of a disk could not be read or saved.
drive_text_chars_max: Final = 64  # The length of a drive's model or serial number. ATA and NVMe have at most 40.
drives_named_max: Final = 4  # Drives that a problem names for one disk. Of a larger RAID, it names none.
# --- Measuring disks ----------------------------------------------------------------------------------------------
speed_bytes_max: Final = 256 * MIB  # The scratch file of `doctor --disks`.
speed_bytes_min: Final = 16 * MIB  # A disk without room for a scratch file of this size is not measured.
speed_room_divisor: Final = 4  # The scratch file takes at most the room above a node's reserve divided by this.
speed_piece_bytes: Final = 1 * MIB  # One write or read of the scratch file.
speed_unsynced_pieces: Final = 4  # Pieces between two syncs, where writes go through the page cache.
speed_transfer_seconds: Final = 3.0  # The time for writing the scratch file, and again for reading it.
speed_syncs_max: Final = 100  # Syncs that are timed on each disk.
speed_syncs_seconds: Final = 1.0  # The time for these syncs.
speed_deadline_seconds: Final = 60.0  # A disk whose measurement takes longer has hung. It may have to spin up first.
speed_exit_seconds: Final = 2.0  # The wait for a measuring process that was killed.
speed_slower_factor: Final = 4  # A disk is reported if its peers are more than this many times as fast.
rotating_syncs_per_second_max: Final = 300  # The fastest hard disks turn 250 times a second, at 15,000 rpm.
# --- Mirrors of the metadata ------------------------------------------------------------------------------------
# The timeout for a small file, after another disk has written it. Sleeping disks are woken before it begins.
mirror_files_seconds: Final = 5.0
mirror_doubted_seconds: Final = 0.5  # That timeout on a disk whose mirror has just failed. Requests wait meanwhile.
mirror_placing_seconds: Final = 2.0  # The interval between checks for a disk that failed while the node was idle.
# The longest backoff before a mirror is filled again. It doubles with each failure.
mirror_again_seconds_max: Final = 600.0
mirror_first_seconds: Final = 5.0  # A node waits this long for its mirrors before it reports that it is ready.
mirror_forks_max: Final = 8  # Forced starts after which a disk from before them is still recognised.
lineage_runs_max: Final = 256  # Starts of a node after which a disk that was away is still recognised as its own.
lineage_runs_sent: Final = 64  # The starts that a node lists in its greeting to a peer, which has at most 4 KiB.
# While a node changes, it stamps its disks and tells its peers this often. A younger snapshot may pass for current.
lineage_step_seconds: Final = 10.0
