"""Limits of blobs, their volumes, and the work that keeps them.        Floor: ground."""

from typing import Final

from mys3d.limits.units import GIB, KIB, MIB

# --- Blobs and bodies -------------------------------------------------------------------------------------------
blob_bytes_max: Final = 4 * MIB  # halves the memory of a busy PUT against 8 MiB; bandwidth is flat above 1 MiB
inline_blobs_max: Final = 32  # a version row holds its blob list inline up to here: 128 MiB
extent_blobs_max: Final = 256  # names in one extent of a larger body, about 10 KiB: 1 GiB of bytes
staged_lifetime_ms: Final = 24 * 3600 * 1000  # a body to which nothing was staged for this long is dropped
abandon_seconds: Final = 2.0  # a failed PUT drops its staged body within this time, or leaves it to the leader
reap_grace_ms: Final = 600 * 1000  # a dead body keeps its names for this long: running downloads continue
reap_tick_seconds: Final = 5.0
reap_bodies_max: Final = 100  # bodies that one step of the leader drops or reaps
reap_parts_max: Final = 128  # parts that one Reap checks: with a staged body each, 600 rows
upload_token_bytes: Final = 16
upload_condition_bytes_max: Final = 128  # of the If-Match with which an upload began: it is part of its id
completed_lifetime_ms: Final = 24 * 3600 * 1000  # a repeated CompleteMultipartUpload gets the same answer for this long
completed_forgotten_max: Final = 4  # expired answers that one Complete forgets: more than it adds
part_tables_kept: Final = 8  # decoded tables of parts kept in memory: 1.5 MiB each at worst
plain_piece_bytes: Final = 64 * KIB  # of an encrypted body, each with a tag of its own: a range opens what it touches
compressed_share_max: Final = 15 / 16  # a frame that keeps more of its size is not worth decompressing on each read
compressed_sample_share_max: Final = 31 / 32  # if samples keep more, no frame of their batch is tried
compression_sample_bytes: Final = 512  # zstd finds out in 4 us whether so many shrink; for a whole frame it takes 26
compression_sample_step_bytes: Final = 32 * KIB  # one more sample for each so many bytes of a batch ...
compression_samples_max: Final = 16  # ... up to one for each frame of a whole batch
sub_digest_bytes: Final = 64 * KIB  # a ranged read verifies only the ranges of this size that it touches
read_piece_bytes: Final = 256 * KIB  # of a download at once, held until the client has received it
read_piece_bytes_max: Final = 1 * MIB  # the same while the client keeps up: a piece costs 0.1 ms beside its bytes
keeping_up_bytes_per_second: Final = 32 * MIB  # a client this fast keeps up; 50 share 1.5 GB/s
read_buffers_kept_max: Final = 8  # of one directory, each of a piece; 14 MiB with the smaller ones beside them
headers_kept_max: Final = 64  # verified headers of blobs that are read piece by piece: 10 KB each at most
receive_bytes: Final = 64 * KIB  # socket read size on uploads; larger was measured slower
hash_batch_bytes: Final = 1 * MIB  # hashed in one switch to a thread
buffer_budget_bytes: Final = (
    128 * MIB
)  # body buffers of one node; with the queues for disks and peers its RSS stays below 400 MB
buffer_bytes: Final = blob_bytes_max + 64 * KIB  # of one reusable buffer: a whole blob, or the frame around it
buffer_bytes_min: Final = 128 * KIB  # less is not worth a whole one
buffers_kept_max: Final = 8  # of one node, 49 MiB with the smaller ones beside them; further ones are not kept
give_back_seconds: Final = 10.0  # free memory is returned to the kernel this often: 5 ms each time under full load
buffer_wait_seconds: Final = 5.0  # waiting longer for body buffers answers 503 SlowDown, unless pushes make progress
buffer_waiting_max: Final = 128  # ... and no more than this many wait: each holds one of `requests_max` places
buffer_look_seconds: Final = 0.5  # after this time a slow client loses its buffer to waiting requests
document_pause_seconds: Final = 2.0  # the same for an XML document over 64 KiB; its request is refused then
lent_bytes_min: Final = 16 * KIB  # less is kept: this way all connections together hold half of the budget

# --- Volumes ----------------------------------------------------------------------------------------------------
volume_bytes_max: Final = 1 * GIB  # one file of blobs; also at most 1/64 of the disk
volume_bytes_min: Final = 8 * MIB  # room for one blob of the largest size on any disk
preallocation_bytes_min: Final = 1 * MIB  # the file of a volume doubles when it grows, by at least this ...
preallocation_bytes_max: Final = 64 * MIB  # ... and at most this
volumes_open_max: Final = 4096  # files of volumes that a node keeps open: a read from another one costs 0.2 ms more
volumes_open_min: Final = 8  # of each directory, however few files the node may open
commit_blobs_max: Final = 256  # blobs that share one fdatasync; more gain little
commit_bytes_max: Final = 32 * MIB  # bytes that share one fdatasync: a slow disk answers the first of them soon
direct_bytes_min: Final = 512 * KIB  # a smaller record is written through the page cache: decision 84
direct_buffer_bytes: Final = 2 * MIB  # of one direct write, and kept by each directory: one huge page
blob_puts_waiting_max: Final = 4096  # blobs queued for one directory; more are refused and may be tried again
unattended_bytes_max: Final = 32 * MIB  # queued for one disk by cancelled requests: a hanging disk takes no more
blob_reads_waiting_max: Final = 32  # threads that read blobs which are not cached
damages_per_minute_max: Final = 3  # a directory that shows so many damaged records in a minute is taken out of service
verified_lifetime_seconds: Final = 24 * 3600.0  # a held copy needs no new verification for this long
verified_blobs_max: Final = 40_000  # verified blobs remembered, 100 bytes each; others are read again on demand
touched_blobs_max: Final = 200_000  # touches remembered one by one; above it everything counts as touched
punch_bytes_min: Final = 64 * KIB  # dead data from this size on is punched out; smaller is left to compaction
headers_step_max: Final = 4096  # records that one step of a walk over a volume checks: 20 ms of CPU in its thread
compaction_pause_seconds: Final = 60.0  # between two looks for volumes to compact; shorter as the disk fills
compaction_ample_percent: Final = 20  # with less of the disk left for blobs, compaction starts sooner and runs faster
compaction_dead_percent: Final = 25  # of a volume that is worth compacting: three bytes are copied to free one ...
compaction_dead_percent_full: Final = 5  # ... and on a full disk
compaction_dead_percent_reclaim: Final = 1  # ... and for `mys3d reclaim`
compaction_volumes_max: Final = 16  # emptied, if there is room, before one scan of the index lets them all go
seal_early_bytes_min: Final = 4 * MIB  # dead bytes for which a volume with live ones is sealed before it is full
compaction_step_bytes: Final = 1 * MIB  # live records copied at once; puts wait for one such write at most
compaction_bytes_per_second: Final = 16 * MIB  # of live records copied; without a limit on a full disk
reclaim_seconds: Final = 5.0  # the space of deleted blobs is freed this often: one index flush each time
punches_waiting_max: Final = 10_000  # dead records remembered for punching; the rest is left to compaction
index_buffer_bytes: Final = 4 * MIB  # index rows in memory: lost in a crash, read again from the volumes
index_rows_max: Final = 10_000  # rows in one batch while an index is rebuilt: bounds its memory
index_cache_bytes: Final = 4 * MIB  # small: lookups by digest are random, and the page cache serves them as well
disk_reserve_bytes_max: Final = 2 * GIB  # a directory turns read-only below min(5 %, 2 GiB) free ...
disk_reserve_bytes_min: Final = 64 * MIB  # ... but at least this
disk_reserve_percent: Final = 5
journal_reserve_bytes_max: Final = 256 * MIB  # ... and this much earlier where the journal or registry is on that disk
journal_reserve_divisor: Final = 16  # of a small disk no more than this part of it
disk_floor_divisor: Final = 4  # compaction leaves this part of the whole reserve to journal, registry and index

# --- The disks of one node --------------------------------------------------------------------------------------
disk_copies_max: Final = 3  # of a blob on one node: a single machine that survives two failures
disk_probe_seconds: Final = 2.0  # between two checks that a directory is still there; they need no access to its disk
disk_stalled_seconds: Final = 2.0  # a read or write that takes longer is also given to another disk
disk_stalled_look_seconds: Final = 0.5  # how late a waiting write notices that
disk_hung_seconds: Final = 30.0  # a disk that takes longer while others work has failed; Linux waits as long for SCSI
disk_idle_look_seconds: Final = 0.02  # between two looks whether abandoned calls to a disk have ended
directories_removed_max: Final = 256  # paths that a node remembers not to use, although they may be configured
disk_room_trusted_bytes: Final = 256 * MIB  # with more room after the last batch, a put does not ask a disk again
rebalance_room_percent: Final = 2  # of a disk that must be free for blobs to be moved there for balance
disk_compare_blobs: Final = 4_000  # rows that one comparison of the disks reads, or one partition: 30 ms in threads
disk_copy_blobs_max: Final = 128  # copied between disks at once: small ones share syncs ...
disk_copy_bytes_max: Final = 8 * MIB  # ... and a put waits for this much at most
disk_copy_rest_factor: Final = 1  # while there are requests, making lacking copies rests this much longer than it works
disk_move_rest_factor: Final = 3  # ... and rebalancing
disk_rest_seconds_max: Final = 2.0  # ... but at most this long
disk_retry_seconds_min: Final = (
    1.0  # until copies are tried again that could not be made, moved or dropped; doubling ...
)
disk_retry_seconds_max: Final = 60.0  # ... up to this ...
disk_retry_rest_factor: Final = 10  # ... or to this much longer than the attempt took, up to an hour
disk_retry_rest_seconds_max: Final = 3600.0

# --- Placement --------------------------------------------------------------------------------------------------
partitions_count: Final = 1024
replicas_max: Final = 3

# --- Write path -------------------------------------------------------------------------------------------------
carried_bytes_max: Final = 8 * KIB  # of a body that travels in the log
carried_rows_max: Final = 4096  # while so many wait for volumes, further ones are pushed as large bodies are
carried_dropped_max: Final = 2048  # by one command; all releases have to decide alike
carried_pace_seconds: Final = 0.2  # bodies of this long share a sync
carried_store_bodies: Final = 4  # on average, at least so many share the sync of a volume ...
carried_store_seconds: Final = 30.0  # ... unless the last one was so long ago
carried_credit_max: Final = 16  # bodies that count towards later syncs: the end of a burst does not wait
carried_report_bodies: Final = 32  # so many share a report, which every node syncs ...
carried_report_seconds: Final = 120.0  # ... unless the first of them has waited so long
carried_rest_seconds: Final = 30.0  # between two looks for rows that only a removed member had not stored
carried_stop_seconds: Final = 2.0  # for the last of them, when a node stops
straggler_min_ms: Final = 50  # below this a busy core alone looks like a straggler
room_watch_seconds: Final = 2.0  # a node that refused a push is polled this often until it takes blobs again
lagging_misses_count: Final = 3  # after this many misses in a row a home is pushed to but not waited for
lagging_probe_every: Final = 64  # ... except by one push in this many, which may find it fast again
pushes_ahead_max: Final = 2  # blobs of one body being pushed while the next is read
speed_lifetime_seconds: Final = 60.0  # an older measurement of a link is forgotten
paced_bytes_min: Final = 1 * MIB  # a smaller blob tells more about latency than about bandwidth
paced_bytes_per_second_max: Final = 4 * MIB  # faster pushes slow no client down: they empty the buffers in 32 s
paced_bytes_per_second_min: Final = 32 * KIB  # Linux wakes a sender when a third of its 4 MiB are free: in 43 s
paced_step_bytes: Final = 128 * KIB  # of a body that is slowed down, read between two pauses
fetch_piece_seconds: Final = 2.0  # a download fetches a blob in pieces if the whole one would take longer
piece_bytes_min: Final = 8 * KIB  # smaller pieces of a body are joined: a list of many small ones costs more memory
repair_queue_max: Final = 10_000  # missing blobs remembered one by one; more are found again by a scan
repair_fetches_max: Final = 32  # blobs fetched at once in the background: small ones share syncs ...
repair_bytes_max: Final = 32 * MIB  # ... and large ones do not fill the memory
repair_bytes_min: Final = 256 * KIB  # in flight at first, and on the slowest links: 2 s at 1 Mbit/s
repair_window_seconds: Final = 1.0  # more is in flight when fetches are quicker, less when they take twice as long
repair_congested_seconds: Final = 0.25  # a fetch that takes longer competes with requests for the link ...
repair_pause_seconds_max: Final = 10.0  # for requests: the pauses of many fetches on a link that slowed down add up
repair_yield_factor: Final = 3  # ... and repair then pauses for up to this many times as long as it fetched
repair_partials_max: Final = 4  # blobs whose first part is kept for the next attempt
lost_named_max: Final = 20  # objects without a good copy that a doctor names
lost_listed_max: Final = 1_000  # ... and the command that lists them
unfound_listed_max: Final = 1_000  # blobs without any copy, in one status: 50 KB
repair_unfound_max: Final = repair_queue_max // 2  # of the queue, for blobs that no node had: the rest is for others
repair_grace_seconds: Final = 1.0  # a commit may be applied before the push that belongs to it has arrived
repair_backoff_max_seconds: Final = 64.0
repair_scan_rows: Final = 1_000  # references one reconcile step reads from the registry
status_deadline_seconds: Final = 2.0  # a peer that has not sent its status by then is shown as unreachable
status_grace_seconds: Final = 1.0  # ... or by then, once half of them have sent theirs
status_lag_seconds: Final = 2.0  # a node that takes longer to apply what was committed lags; a slow disk needs 1.2 s
status_again_seconds: Final = 0.1  # between two questions to a node that may lag
disk_check_quiet_seconds: Final = 600.0  # after a start, a comparison of the disks that finds nothing is no problem
links_listed_max: Final = 20  # broken ones, in one status
node_warnings_max: Final = 100  # in the status of one node
problem_value_length_max: Final = 500  # characters of a name or an error in the text of a problem
moved_bytes_per_second: Final = 50_000_000  # a node that gets partitions, for estimates only: disks and clients share
duty_pace_seconds: Final = 0.25  # a duty that failed waits for at least this long ...
duty_again_seconds: Final = 10.0  # ... and for at most this long
duty_trouble_seconds: Final = 60.0  # one that fails for this long is logged; an election is over sooner
joiner_lag_entries_max: Final = 64  # not yet applied by a machine that takes the vote of a witness
membership_tick_seconds: Final = 0.25  # between two checks while nodes join or leave
membership_rest_seconds: Final = 1.0  # ... and else: for peers that are silent, or back
absence_look_seconds: Final = 2.0  # between two rounds of questions by the leader, while a member is away or returns
absence_noted_seconds: Final = 5.0  # a shorter absence is not written to the member's row
absence_steady_seconds: Final = 60.0  # a leader sees a member up, or away, for this long before partitions move
rebuild_room_percent: Final = 80  # of a node's room that a rebuild may plan to use: clients go on writing
rebuild_blob_overhead_bytes: Final = 128  # about what the header and the index row add to a blob
seal_wait_seconds: Final = 2.0  # a seal waits this long for members to apply the begin; late ones push again
push_deadline_seconds: Final = 10.0  # for a disk, or a peer, to store a blob; time on a link that moves does not count
fetch_deadline_seconds: Final = 30.0  # the same to read one
single_machine_wait_seconds: Final = 1.0  # then the other machine counts as down; a broken lane is back sooner
single_machine_disks: Final = 2  # that keep a blob which one of two machines acknowledges alone, if it has so many
single_machine_look_seconds: Final = 0.2  # between two checks whether it is, while the setting applies
single_writer_wait_seconds: Final = 4.0  # a write waits this long for that decision, and for an election before it
single_writer_poll_seconds: Final = 0.05  # ... and looks for it this often
single_copies_look_seconds: Final = 0.5  # between two checks which of the blobs that one machine wrote alone are here
single_copies_reported_max: Final = 1_000  # blobs in one command: 34 KB, and as many rows
commit_retries_max: Final = 4  # old layout or GC epoch at commit: push again this often, then 503

# --- Garbage collection -----------------------------------------------------------------------------------------
export_batch_files: Final = 256  # exported files are synced and published together: so many at most ...
export_batch_bytes: Final = 64 * MIB  # ... or when they have this size. An interruption loses one batch
export_sync_threads: Final = 16  # concurrent syncs share one commit of the file system's journal
export_read_bytes_max: Final = 16 * MIB  # neighbouring blobs are read with one request of up to this size ...
export_read_objects_max: Final = 2000  # ... for so many objects at most ...
export_read_gap_bytes_max: Final = MIB  # ... if no more than this lies between two: a request costs about as much
export_cache_bytes: Final = 16 * MIB  # of the temporary database of an export in memory; the rest is in a file
export_record_bytes_max: Final = MIB  # of one line in the list of exported objects; S3's limits allow about 100 KiB
gc_hold_ms_max: Final = 600_000  # no epoch begins for this long after the last call of a backup
backup_read_bytes_max: Final = 4 * MIB  # of blobs, in one answer to a backup
backup_read_blobs_max: Final = 500  # ... and so many of them: their names fit into one request
backup_file_bytes_max: Final = 256 * MIB  # that is read from a bucket; packs have about 16 MiB, indexes may have more
backup_pack_bytes: Final = 16 * MIB  # blobs of a backup are written in files of about this size
backup_chunk_rows: Final = 4096  # rows of a backup are written in files of about this many ...
backup_chunk_bytes_max: Final = 8 * MIB  # ... and of this size at most
backup_lock_seconds: Final = 1800.0  # a run that was silent for this long is dead; as in restic
backup_lock_renewal_seconds: Final = 60.0
backup_reread_days: Final = 90  # backups read all older files again within this time, each run its share ...
backup_reread_bytes_min: Final = 64 * MIB  # ... and at least this much, so a small destination is read every time
backup_reread_days_max: Final = 3_650
backup_write_attempts_max: Final = 3  # of a file that reads back differently from what was written
backup_scratch_rows: Final = 1_000  # changes to a temporary copy of the registry that are written at once ...
backup_scratch_bytes: Final = 8 * MIB  # ... and flushed after this much: the store refuses writes with full buffers
gc_idle_epochs: Final = 6  # without any news before epochs pause: two after a start, two for touches, two walks
gc_looks_per_period: Final = 4  # how often the epoch is checked ...
gc_look_seconds_max: Final = 30.0  # ... but at least this often
gc_step_blobs: Final = 1_000  # blobs that one step of a walk checks: about 10 ms in a thread
gc_rest_factor: Final = 30  # a walk rests this much longer than its last step took ...
gc_rest_seconds_max: Final = 1.0  # ... but at most this
quota_early_bytes_min: Final = 256 * KIB  # a shorter body is read before its quota is looked at
trash_days_max: Final = 3650  # ten years: more is a typing error
trash_tick_seconds: Final = 600.0  # between two looks for what has had its days in the trash
trash_listed_max: Final = 1_000  # rows of the trash that one call lists or brings back: about a second
undos_together_max: Final = 64  # proposed at once, so that they share syncs of the log
usage_rest_factor: Final = 4  # a walk through all objects rests this much longer than its last step took
usage_seconds_min: Final = 60.0  # between two points of the trends, however often they are shown
usage_tick_seconds: Final = 3600.0  # between two of them at most
usage_buckets_max: Final = 1_000  # the largest ones, which metrics show, and whose trends are remembered
trend_points_max: Final = 200  # of a bucket: 8 days
trend_step_seconds: Final = 3000  # between two of them at least: less than an hour, so that each hourly count is one
trend_growth_seconds: Final = 7 * 86_400  # growth is told for these days
contents_rows_max: Final = 5_000  # of a bucket that is counted: about 10 ms in a thread
removed_rows_max: Final = 1_000  # of a bucket that is emptied, before the time of a call is looked at ...
removals_together_max: Final = 8  # ... by so many commands at a time
contents_call_seconds: Final = 1.0  # for which one call counts or deletes, so that a page can show how far it is
handover_undo_seconds: Final = 10.0  # for taking back the first steps when a later one fails
handover_again_seconds: Final = 0.5  # between two attempts to do so
buckets_listed_max: Final = 1_000  # by one call of the admin API
gc_deletes_at_once: Final = 32  # index rows deleted before the loop runs again: about 1 ms
gc_questions_max: Final = 16  # surplus copies that homes confirm at once: they may have to read all of them
gc_lag_entries_max: Final = 1_000  # a node that lags further deletes nothing

# --- mys3d reclaim ----------------------------------------------------------------------------------------------
reclaim_poll_seconds: Final = 0.5  # between two questions to each node
reclaim_silence_seconds: Final = 10.0  # a node that does not answer for this long is left out
reclaim_wait_seconds_max: Final = 3600.0  # for one walk of all nodes, or for their requests
reclaim_bodies_max: Final = 10_000  # dead bodies that one round releases ...
reclaim_rounds_max: Final = 1_000  # ... and such rounds
reclaim_runs_kept: Final = 8  # results that a node remembers for those who lead runs
reclaim_shown_seconds: Final = 2.0  # between two lines of progress

# --- Scrub ------------------------------------------------------------------------------------------------------
scrub_cycle_ms: Final = 14 * 24 * 3600 * 1000  # every blob is read again this often; Garage: 25 to 35 days
scrub_bytes_per_second: Final = 10_000_000  # Swift's auditor: 10 MB/s; more when a cycle would not suffice
scrub_fast_bytes_per_second: Final = 400_000_000  # when an operator started the round
scrub_headroom: Final = 1.25  # so that the fastest round takes four fifths of the cycle
scrub_step_bytes: Final = 4 * MIB
scrub_checkpoint_seconds: Final = 60.0  # a crash repeats what was read since the last one
scrub_look_seconds: Final = 5.0  # how late it is noticed that a damaged copy was replaced
scrub_pause_ms_max: Final = 24 * 3600 * 1000  # a forgotten pause ends by itself
scrub_call_seconds: Final = 5.0  # a peer has confirmed a start or pause by then
xray_blobs_max: Final = 64  # that one look at an object reads on each node ...
xray_bytes_max: Final = 64 * MIB  # ... and bytes: about half a second of a disk
xray_call_seconds: Final = 10.0  # a node with a busy disk has read them by then
scrub_open_max: Final = 1_000  # damaged copies watched until they are repaired; repair knows of all

# Plans for disks. The rates are for estimates only: a hard disk that also serves clients, and an idle SSD.
copied_bytes_per_second_min: Final = 30_000_000
copied_bytes_per_second_max: Final = 400_000_000
copied_blobs_per_second_min: Final = 50  # a seek for each
copied_blobs_per_second_max: Final = 3_000
planned_room_percent: Final = 95  # of the room that a plan may use: mirrors, indexes and headers take some too
disks_poll_seconds: Final = 0.5  # between two questions of a command that waits for copies
disks_obstacle_polls: Final = 6  # that must show an obstacle before it ends: the node may be trying again
disks_shown_seconds: Final = 5.0  # between two lines of its progress
disk_path_chars_max: Final = 4096  # PATH_MAX of Linux
disk_link_seconds: Final = 1.0  # to follow the links in the path of a disk that may hang
# --- Mirrors of the metadata ------------------------------------------------------------------------------------
mirror_files_seconds: Final = 5.0  # for a small file, after another disk has written it; a disk spins up within it
mirror_doubted_seconds: Final = 0.5  # ... on a disk whose mirror has just failed: requests wait meanwhile
mirror_placing_seconds: Final = 2.0  # how late a disk is noticed that failed while the node was idle
mirror_again_seconds_max: Final = 600.0  # the pause before a mirror is filled again doubles with each failure
mirror_first_seconds: Final = 5.0  # a node waits this long for its mirrors before it says that it is ready
mirror_forks_max: Final = 8  # forced starts after which a disk from before them is still recognised
