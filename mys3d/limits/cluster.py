"""Limits of the registry, the consensus and the lanes between nodes.        Floor: ground."""

from typing import Final

from mys3d.limits.requests import key_bytes_max
from mys3d.limits.storage import buffer_bytes
from mys3d.limits.units import GIB, KIB, MIB

# --- Registry and consensus -------------------------------------------------------------------------------------
command_bytes_max: Final = 128 * KIB  # The size of a command, which is one entry of the Raft log.
command_rows_max: Final = 4096  # Registry rows that one command may touch.
removal_rows_max: Final = 1024  # The part of those rows for bodies and versions. All releases must agree on it.
snapshots_max: Final = 256  # Snapshots of a bucket; as many deleted ones may wait for their sweep.
# Snapshots that a schedule may keep. The rest is for restores and manual snapshots.
scheduled_snapshots_max: Final = 240
# Further reserved snapshots: the new one before the oldest is deleted, and one being restored.
scheduled_snapshots_spare: Final = 2
snapshot_lock_days_max: Final = 366  # How far ahead the lock of a snapshot may end. It can be extended later.
# The share of a bucket whose loss raises the alarm, unless its schedule sets another. Measured: decision 124.
mass_change_percent: Final = 65
# How long a snapshot schedule waits at most after a new leader, a clock change or a refusal.
snapshot_schedule_tick_seconds: Final = 60.0
snapshot_name_chars_max: Final = 40  # The length of the name of a snapshot.
snapshots_listed_max: Final = 1000  # A list of snapshots ends with the bucket that reaches this many.
diff_changes_max: Final = 1000  # Changes in one page of a snapshot diff.
diff_step_keys_max: Final = 200  # Changed keys that a diff looks up in one state of the registry.
diff_step_rows_max: Final = 2000  # Rows that a diff scans in one state of the registry.
# The memory in which a node notes the keys that changed between snapshots: about 200,000 keys of 40 bytes.
changed_keys_bytes_max: Final = 32 * MIB
restores_max: Final = 64  # Unfinished snapshot restores in the whole cluster. Each status reads them all.
# Keys that one step of a restore compares. The command that ends the step deletes a receipt for each.
restore_keys_max: Final = 1000
# Writes of a restore in flight: they share syncs of the log, and a request waits behind no more than these.
restore_writes_max: Final = 32
restore_examples_max: Final = 3  # Keys of each kind in a plan.
# Bodies with several names that a plan remembers. It asks for room in the quota for each name of any further one.
restore_groups_max: Final = 1000
restore_left_out_max: Final = 20  # Skipped keys that a restore lists. It counts the others.
restore_reason_chars_max: Final = 400  # The length of a reason that a restore records.
restore_retry_seconds: Final = 2.0  # The time until a blocked restore is tried again, or a new leader continues one.
restore_idle_seconds: Final = 600.0  # The interval between checks for restores while none is running.
restore_poll_seconds: Final = 0.5  # The poll interval of the command that follows a restore.
restore_blocked_polls: Final = 8  # Polls that must show an obstacle before that command ends: longer than a retry.
restore_shown_seconds: Final = 5.0  # The interval between the progress lines of that command.
restore_silence_seconds: Final = 60.0  # How long that command waits while no node responds.
# Rows that one step of cleaning up a deleted snapshot touches: more than one key can have saved.
sweep_rows_max: Final = 1024
# Rows that a command may write when it saves rows for snapshots. The rest of `command_rows_max` is for reads.
saving_rows_max: Final = 3584
# The interval between checks for snapshot cleanups that an earlier leader left. A deletion starts one at once.
sweep_tick_seconds: Final = 30.0
count_rows_max: Final = 500  # Rows that one step of the first count of a bucket reads: 2 ms.
count_tick_seconds: Final = 60.0  # The interval between checks for buckets that are not counted yet.
count_buckets_max: Final = 1000  # Buckets that one such check reads.
changes_dropped_max: Final = 500  # Queued changes that one command drops. It looks each of them up on the event loop.
targets_max: Final = 100  # Event and replication targets in a cluster.
target_bytes_max: Final = 32 * KIB  # The size of the definition of a target, with its certificates.
event_rules_max: Final = 100  # Event notification rules of a bucket, as in S3.
# Targets that receive one change; each costs up to two rows for each key of a bulk delete.
event_targets_max: Final = 4
event_posts_max: Final = 16  # Concurrent requests to one webhook.
event_seconds: Final = 10.0  # The timeout of an event target.
# The longest pause before another attempt; an idle connection to a broker is kept as long.
event_pause_seconds_max: Final = 5.0
event_idle_seconds: Final = 20.0  # A connection to a broker that was unused for this long has missed heartbeats.
event_redirects_max: Final = 3  # Redirects of one request to a webhook.
event_refusal_seconds: Final = 300.0  # An event is dropped when a webhook has refused it this long, and accepts others.
# An event is dropped when a webhook that accepts no events has refused it this long.
event_refusal_seconds_max: Final = 24 * 3600.0
event_backlog_warning_percent: Final = 50  # The share of `event_backlog_max` at which a backlog causes a warning.
event_drops_log_seconds: Final = 60.0  # The interval between two lines of the log about the dropped events of a target.
requester_field_bytes_max: Final = 256  # The size of each text about the caller that an event keeps.
# How far `restore` and `recover` advance the registry's clock: enough for 1.9 million lost entries.
restore_clock_step_ms: Final = 1_000
listeners_max: Final = 256  # Clients that listen for events at one node.
listener_changes_max: Final = 10_000  # Unread events of one listener. Beyond it, its stream ends.
members_max: Final = 400  # Nodes in a cluster. One command releases a layout, and settles every member of it.
join_skew_ms: Final = 120_000  # A machine whose clock is further off does not join: signed calls are good for a minute.
node_name_chars_max: Final = 63  # The length of a node name, as for a DNS label.
tokens_max: Final = 400  # Valid join tokens. The next command drops all that have expired.
acquaintances_look_seconds: Final = 5.0  # The interval between two checks for lost votes and for an unknown leader.
whereabouts_max: Final = 8  # Addresses tried for one node.
acquaintances_queried_max: Final = 5  # Members that a node asks for an unknown leader: as many as vote.
keys_look_seconds: Final = 5.0  # A key rotation whose leader is gone continues within this time.
# The size of a certificate in a row: a node's has 550 bytes, the authority's 700.
certificate_bytes_max: Final = 2 * KIB
# The size of an encrypted key in the keyring: an envelope has 113 bytes, the authority's key 270.
sealed_key_bytes_max: Final = 1 * KIB
rotation_attempts_max: Final = 5  # Attempts of a key rotation when members or keys change in between.
former_secret_seconds_max: Final = 30 * 86400  # How long a secret that was replaced can stay valid.
secrets_replaced_max: Final = 200  # Secrets that one command replaces, 450 bytes each at most.
operation_lifetime_entries: Final = 200_000  # The outcome of a command is remembered for this many log entries.
propose_deadline_seconds: Final = 10.0  # The timeout for committing a command.
# The timeout for cancelling a command that timed out. Without a majority, its outcome stays unknown.
cancel_deadline_seconds: Final = 5.0
barrier_deadline_seconds: Final = 5.0  # The timeout for confirming that a node is up to date before a read.
no_majority_seconds: Final = 1.0  # With no majority connected for this long, reads and commands are refused at once.
clock_error_max_ms: Final = 10_000  # A leader further off the majority's time hands over; allows for late replies.
clock_skew_max_ms: Final = 2_000  # The leader refuses proposals whose time differs more from its own.
# A longer jump of the clock, or time switched off, does not count until it is confirmed. S3 allows clients as much.
clock_gap_ms_max: Final = 15 * 60 * 1000
clock_look_seconds: Final = 5.0  # How often a node compares its clock with the counted time.
clock_hand_over_seconds: Final = 60.0  # While no clock is believed, a leader hands over to each voter only this often.
clock_ask_seconds: Final = 5.0  # The timeout for asking systemd whether the clock is synchronised.
clock_uncommitted_ms_max: Final = 60_000  # A node that stops after a longer time without entries commits the time.
clock_stop_seconds: Final = 1.0  # How long it waits for that.
clock_set_after_ms_max: Final = 24 * 3600 * 1000  # A clock that jumps ahead so soon after a start may have been behind.
clock_corrections_max: Final = 16  # Periods of dates that were given too early. Beyond that, two are merged.
clock_late_lock_ms_max: Final = 24 * 3600 * 1000  # A default retention that would end later than this is refused.
apply_slice_seconds: Final = 0.002  # The applier yields to the loop after this long.
# The clock skew between two nodes that status reports. A proposal also takes time to reach the leader.
clock_skew_reported_ms: Final = 1_500
entries_ahead: Final = 8  # Log entries applied between two checks of the clock, with their rows read together.
leader_sync_seconds_max: Final = 0.5  # A leader whose sync takes longer hands leadership to a voter with a faster disk.
faster_disk_factor: Final = 2.0  # How many times faster the slowest recent sync of that voter must have been.
sync_recent_seconds: Final = 15.0  # The last sync counts for this long; longer than the slowest election.
sync_remembered_seconds: Final = 30.0  # A node reports a slow sync for one to two times this.
sync_awaited_seconds_max: Final = 2.0  # Timeouts grow with syncs up to this: an election begins within 14 s.
# When the registry cannot be written for longer, the node accepts no proposals until it can.
store_stall_seconds: Final = 0.5
store_hand_over_seconds: Final = 2.0  # A leader whose rows are damaged tries for this long to pass leadership on.
quarantined_stores_max: Final = 2  # Damaged stores kept aside for rescue, besides the newest one with rows.
# More than `quarantined_stores_max` damaged stores within this time indicate a failing disk.
quarantine_period_ms: Final = 3600 * 1000
quarantined_journals_max: Final = 2  # Journals that could not be trusted, kept aside for rescue: the newest ones.
registry_buffer_bytes: Final = 8 * MIB  # Registry rows in memory: lost in a crash, replayed from the journal.
registry_level_bytes: Final = 8 * MIB  # The size of the registry's first level, and of its smallest files.
# The smallest block cache of the registry. Flushes fill it, so all of it is in use soon.
registry_cache_bytes: Final = 8 * MIB
cache_memory_bytes_min: Final = 2 * GIB  # With more memory than this, the caches of registry and blob indexes grow.
cache_growth_divisor: Final = 16  # Together they grow by the further memory divided by this.
cache_growth_bytes_max: Final = 1 * GIB  # The most by which they grow.
# The partition size of the index and filter of a file: as large as a block of rows.
registry_index_piece_bytes: Final = 4 * KIB
standby_cache_bytes: Final = 1 * MIB  # The cache of a mirror or a copy of the registry that serves no requests.
# A metadata mirror counts as lost when its journal takes this much longer than another's.
mirror_hang_seconds: Final = 4.0
# A mirror counts as lost when its flush takes this much longer, or it accepts no rows for this long.
mirror_flush_seconds: Final = 30.0
# A mirror counts as lost when it takes this much longer to open, or this long for one step of being filled.
mirror_open_seconds: Final = 60.0
mirror_close_seconds: Final = 5.0  # A lost mirror is waited for this long, and then left open.
mirror_wait_seconds: Final = 0.25  # The interval between two checks of a thread that waits for mirrors.
mirror_look_seconds: Final = 1.0  # The interval between two checks that the files of several mirrors are still there.
# For this long after a damaged row, further reports are attributed to the mirror that was dropped for it.
mirror_trust_seconds: Final = 5.0
# The size of rows that wait for one mirror; then writes wait, or its filling fails.
mirror_backlog_bytes_max: Final = 32 * MIB
mirror_batches_at_once: Final = 4  # Batches of a mirror's backlog that are written with each new batch.
# Batches of that backlog in one write of a thread, for which the event loop may have to wait.
mirror_merged_batches_max: Final = 128
# Threads to flush, and as many to compact; each registry or index on a hung disk keeps one.
mirror_store_threads: Final = 8
# How much of each end of a registry file is compared, to confirm that it is the one copied before.
mirror_compared_bytes: Final = 16 * KIB
mirror_piece_bytes: Final = 4 * MIB  # How much is copied at once to a new mirror.
mirror_proved_bytes_per_second: Final = 256 * KIB  # A new mirror whose rows are read back more slowly counts as hung.
# The size of a registry key. A NUL of an object key takes two bytes in it, and IDs surround the key.
row_key_bytes_max: Final = 4 * key_bytes_max
# Tombstones in the registry's memory. Each listing skips those where it begins: 1 ms for this many.
listed_deletes_max: Final = 2_000
# A file of the registry is compacted if `tombstones_trigger` of so many adjacent rows are tombstones.
tombstones_window: Final = 8_192
# Neither a flush after `listed_deletes_max` deletes reaches this, nor expiring outcomes, which are half tombstones.
tombstones_trigger: Final = 7_400
sweep_rows_seconds: Final = 1.0  # How soon further tombstones are flushed to the disk.
# A batched read barrier or Raft cycle begins with the first turn of the event loop after this time.
gather_seconds_max: Final = 0.005
gather_count_max: Final = 32  # It begins earlier once this many requests wait for it. More would save little.
rows_ahead_max: Final = 64  # Rows that a scan of a snapshot reads at once.
compare_rows_max: Final = 20_000  # Rows in one comparison of the nodes: about 25 ms of a thread.
compare_step_seconds: Final = 2.0  # The pause between two ranges: a million rows are compared in two minutes.
compare_tick_seconds: Final = 30.0  # The pause after the last range, a difference, or a member that was too busy.
idle_pause_seconds: Final = 86_400.0  # Comparisons and epochs of an idle cluster begin again after this.
compare_wait_seconds: Final = 5.0  # The other nodes have this long to report their checksum.
compared_kept_max: Final = 8  # Checksums that a node remembers.
# The default of `registry.log_keep_entries`. The log is truncated once it has half as many more.
log_keep_entries: Final = 20_000
log_keep_entries_max: Final = 25_000  # The highest value of `registry.log_keep_entries`.
log_entries_max: Final = 40_000  # Log entries in memory; beyond it nothing is appended before something is applied.
# The size of the log in memory. Beyond it, nothing is appended before something is applied.
log_bytes_max: Final = 64 * MIB
proposals_bytes_max: Final = 64 * MIB  # The size of commands waiting on one node; more are refused.
inbox_bytes_max: Final = 64 * MIB  # Raft frames that have arrived and wait for the next cycle; more are dropped.
raft_window_bytes_min: Final = 64 * KIB  # The smallest window of commands on their way to one node: 0.1 s at 5 Mbit/s.
raft_window_bytes_max: Final = 4 * MIB  # The largest window of commands on their way to one node.
raft_window_frames_max: Final = 16  # Raft frames in flight to one node. Further commands wait and share a frame.
raft_queue_seconds: Final = 0.2  # Responses that come this much later than the fastest one shrink the window.
snapshot_piece_bytes: Final = 1 * MIB  # The size of one response to a node that fetches a registry snapshot.
snapshot_piece_seconds: Final = 30.0  # The timeout for one piece of a registry snapshot.
snapshot_reserve_bytes: Final = 64 * MIB  # A snapshot leaves this much free: the journal may be on the same disk.
snapshot_open_seconds: Final = 60.0  # The timeout for flushing the registry and taking a snapshot of it.
snapshot_retries_max: Final = 5  # Retries of one piece when the connection breaks.
snapshot_idle_seconds: Final = 60.0  # A registry snapshot that no node has read for this long is dropped.
snapshot_quiet_seconds: Final = 5.0  # It is dropped after this idle time if another snapshot is needed.
snapshots_kept_max: Final = 2  # Registry snapshots that a node keeps at a time. Several nodes may fetch the same one.
snapshot_files_max: Final = 10_000  # Files in a registry snapshot.
snapshot_rest_seconds: Final = 1.0  # The pause between attempts to fetch a registry snapshot.
# The size of the spill: log entries that the leader keeps in a temporary file for members that catch up.
spill_bytes_max: Final = 4 * GIB
spill_free_divisor: Final = 4  # The spill takes at most the free space of its disk divided by this.
spill_page_bytes: Final = 1 * MIB  # The size of the entries of the spill that are written and read together.
spill_pages_max: Final = 16_384  # Pages of the spill, each of which keeps about 300 bytes in memory.
spill_pages_cached_max: Final = 8  # Pages of the spill that are in memory to be sent. Further members wait.
# The spill is dropped when more than this waits for a disk that wrote nothing between two truncations of the log.
# A disk that is only slow may be behind by `log_bytes_max`.
spill_unwritten_bytes_max: Final = 16 * MIB
# The time to remove deleted bodies from journal and registry; a rewrite under way is finished.
purge_seconds: Final = 60.0
purge_look_seconds: Final = 0.05  # The interval between two checks at what a purge waits for.
purge_followers_seconds: Final = 5.0  # A leader waits this long for connected members before it cuts their entries.
# The space that must be free for the rewrite: RocksDB's first two levels, and a file of each other.
purge_room_bytes_max: Final = 512 * MIB
check_names_max: Final = 1_000_000  # Blobs whose names a check of the registry counts at once: about 200 MB.
violations_max: Final = 100  # Violations that one check of the registry reports.
known_directories_max: Final = 100  # Nodes of one machine that are noted outside their directories.
volumes_named_max: Final = 256  # Directories that `server /data{1...4}` names, or that are buckets for MinIO.
configuration_bytes_max: Final = 1024 * 1024  # The size of a file with variables, or with one secret.
exposed_max: Final = 20  # Files readable by other accounts, in one list.
scan_rows_max: Final = 10_000  # Rows one scan call may visit before it must return a cursor.

# --- Peers ------------------------------------------------------------------------------------------------------
control_frame_bytes_max: Final = 1 * MIB  # The size of a frame on the control connection between two nodes.
bulk_frame_bytes_max: Final = buffer_bytes  # The size of a frame on the connection for blobs.
join_frame_bytes_max: Final = 16 * KIB  # The size of the only frame a peer without certificate may send.
peer_queue_frames_max: Final = 20_000  # Frames that wait to be sent on one connection.
peer_queue_bytes_max: Final = 64 * MIB  # The data waiting to be sent on one connection; more is refused.
# The size of the pushes to one peer that are unacknowledged, or abandoned and unsent. More wait.
peer_pushed_bytes_max: Final = 32 * MIB
# Larger blobs use the unencrypted connection if there is one, because encryption costs most for them.
plain_bulk_bytes_min: Final = 64 * KIB
peer_served_bytes_max: Final = 32 * MIB  # The size of the blobs being stored or read for one connection. More wait.
# The size of the unsent responses of one connection. Beyond it, the connection is not read.
peer_unsent_bytes_max: Final = 24 * MIB
peer_served_count_max: Final = 4_096  # Calls of one connection being served; more are not read.
peer_batch_bytes: Final = 256 * KIB  # The size of one write, and one read: TLS records are 16 KiB, so 16 of them.
peer_batch_pieces: Final = 512  # Buffers in one write; Linux IOV_MAX is 1,024.
# The first read of a frame or record, which takes small blobs whole. The rest goes straight into its buffer.
plain_first_bytes: Final = 256 * KIB
# The size of one read of an unencrypted connection: 0.2 ms of copying on the event loop.
plain_batch_bytes: Final = 1 * MIB
peer_connections_max: Final = 512  # Incoming connections of members. More are closed.
peer_strangers_max: Final = 256  # Further connections that are not authenticated yet. Newer ones replace them.
peer_joining_max: Final = 32  # Such connections without a certificate, which take more memory.
# The timeout for TLS between nodes, and again for the first frame. See `handshake_seconds`.
peer_handshake_seconds: Final = 10.0
peer_ping_seconds: Final = 1.0  # The interval between pings to a peer.
peer_silence_seconds: Final = 5.0  # A control connection that answers no ping for this long counts as broken.
peer_sweep_seconds: Final = 0.5  # How late a deadline of a call may be noticed.
# What must arrive between two deadline checks to count as progress. Less is only acknowledgements.
peer_progress_bytes_min: Final = 512
peer_backlog_bytes_min: Final = 64 * KIB  # A connection with less under way is not the one that fills a queue.
# A connection is throttled when the queue on its path is longer. An election begins after a second.
peer_queue_seconds_max: Final = 0.2
peer_brake_seconds: Final = 10.0  # A queue that stays long for this time is filled by others.
peer_braked_bytes_per_second_min: Final = 16 * KIB  # The lowest rate to which a connection is throttled.
peer_braked_bytes_per_second_max: Final = 128 * MIB  # A rate that has grown to this is not limited any more.
peer_retry_min_seconds: Final = 0.05  # The first backoff before a peer is dialled again. It doubles.
peer_retry_max_seconds: Final = 2.0  # The longest backoff before a peer is dialled again.
join_deadline_seconds: Final = 30.0  # The time from the first packet of a joining node to its grant.
have_deadline_seconds: Final = 10.0  # The timeout for asking a peer which blobs it has.
token_lifetime_seconds: Final = 3600  # How long a join token is valid.

# The poll interval of a command that waits for a drain or a replacement. Each poll asks all nodes.
departure_poll_seconds: Final = 2.0
# Polls that must show an obstacle before that command ends: longer than the restart of a node.
departure_blocked_polls: Final = 30
departure_silence_seconds: Final = 60.0  # How long that command retries while no node responds.

# --- mys3d service install --------------------------------------------------------------------------------------
service_wait_seconds: Final = 120.0  # The timeout for a node to stop or to serve, and for each program that is run.
service_poll_seconds: Final = 0.5  # The poll interval while it waits for that.
service_log_lines: Final = 15  # The lines of the log that are shown when the service does not start.
configured_root_keys_max: Final = 32  # The keys of root that a cluster with `minio_access` remembers.
