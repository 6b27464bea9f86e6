"""Limits of the registry, the consensus and the lanes between nodes.        Floor: ground."""

from typing import Final

from mys3d.limits.requests import key_bytes_max
from mys3d.limits.storage import buffer_bytes
from mys3d.limits.units import KIB, MIB

# --- Registry and consensus -------------------------------------------------------------------------------------
command_bytes_max: Final = 128 * KIB
command_rows_max: Final = 4096
removal_rows_max: Final = 1024  # of these, for bodies and versions; all releases have to decide alike
snapshots_max: Final = 256  # of a bucket; as many deleted ones may wait for their sweep
scheduled_snapshots_max: Final = 240  # of these, kept by its schedule: the rest is for restores and for people
scheduled_snapshots_spare: Final = 2  # also reserved: the new one before the oldest is deleted, and one being restored
snapshot_schedule_tick_seconds: Final = 60.0  # a new leader, a new time or a refused snapshot waits at most this long
snapshot_name_chars_max: Final = 40
snapshots_listed_max: Final = 1000  # an answer ends with the bucket that reaches this many
restores_max: Final = 64  # of snapshots that are unfinished in the whole cluster; status reads them all
restore_keys_max: Final = 1000  # that one step compares; the command that ends it deletes a receipt for each
restore_writes_max: Final = 32  # in flight: they share syncs of the log, and a request waits behind no more than these
restore_examples_max: Final = 3  # keys of each kind in a plan
restore_left_out_max: Final = 20  # keys that the row of a restore names; it counts the others
restore_reason_chars_max: Final = 400
restore_retry_seconds: Final = 2.0  # until a blocked restore is tried again, or a new leader continues one
restore_idle_seconds: Final = 600.0  # between two looks while none is running
restore_poll_seconds: Final = 0.5  # between two questions of the command that follows one
restore_blocked_polls: Final = 8  # that must show an obstacle before that command ends: longer than a retry
restore_shown_seconds: Final = 5.0  # between two lines of its progress
restore_silence_seconds: Final = 60.0  # for which it waits when no node answers
sweep_rows_max: Final = 1024  # that one step of a sweep touches; more than the saved rows that one key can have
saving_rows_max: Final = (
    3584  # that a command which saves rows may write; the others of `command_rows_max` are for reads
)
sweep_tick_seconds: Final = 30.0  # between two looks for sweeps that an earlier leader left; a deletion needs none
count_rows_max: Final = 500  # rows that one step of the first count of a bucket reads: 2 ms
count_tick_seconds: Final = 60.0  # between two looks for buckets that are not counted
count_buckets_max: Final = 1000  # of one look
changes_dropped_max: Final = 500  # of an outbox by one command, which looks each of them up on the loop
targets_max: Final = 100  # of events and replication, in a cluster
target_bytes_max: Final = 32 * KIB  # with its certificates
event_rules_max: Final = 100  # of a bucket: S3 quota
event_targets_max: Final = 4  # that receive one change; each costs up to two rows for each key of a bulk delete
event_posts_max: Final = 16  # to one webhook at once
event_seconds: Final = 10.0  # for a target to answer
event_pause_seconds_max: Final = 5.0  # before another attempt; an idle connection to a broker is kept as long
event_idle_seconds: Final = 20.0  # a connection to a broker that was unused for so long has missed heartbeats
event_redirects_max: Final = 3  # of one request to a webhook
event_refusal_seconds: Final = 300.0  # an event is dropped when a webhook has refused it so long, and accepts others
event_refusal_seconds_max: Final = 24 * 3600.0  # the same, when it accepts none
event_backlog_warning_percent: Final = 50  # of `event_backlog_max`
event_drops_log_seconds: Final = 60.0  # between two lines of the log about the dropped events of a target
requester_field_bytes_max: Final = 256  # of each text about the caller that an event keeps
restore_clock_step_ms: Final = 1_000  # `restore` and `recover` advance the registry's clock: 1.9 million lost entries
listeners_max: Final = 256  # clients that listen for events at one node
listener_changes_max: Final = 10_000  # unread by one of them; then its stream ends
members_max: Final = 400  # a layout is released by one command, which settles every member of it
join_skew_ms: Final = 120_000  # a machine whose clock is further off does not join: signed calls are good for a minute
node_name_chars_max: Final = 63  # as a label of DNS
tokens_max: Final = 400  # join tokens at once: the next command drops all that have expired
acquaintances_look_seconds: Final = 5.0  # between two checks for lost votes and for an unknown leader
whereabouts_max: Final = 8  # addresses tried for one node
acquaintances_queried_max: Final = 5  # members asked for that leader: as many as vote
keys_look_seconds: Final = 5.0  # a rotation whose leader is gone is continued within this
certificate_bytes_max: Final = 2 * KIB  # in a row: a node's has 550 bytes, the authority's 700
sealed_key_bytes_max: Final = 1 * KIB  # in the keyring: an envelope has 113 bytes, the authority's key 270
rotation_attempts_max: Final = 5  # when members or keys change in between
former_secret_seconds_max: Final = 30 * 86400  # how long a secret that was replaced can stay valid
secrets_replaced_max: Final = 200  # by one command, 450 bytes each at most
operation_lifetime_entries: Final = 200_000  # an outcome is remembered for this many log entries
propose_deadline_seconds: Final = 10.0
cancel_deadline_seconds: Final = 5.0  # then a proposal whose deadline passed stays in doubt: no majority answers
barrier_deadline_seconds: Final = 5.0
no_majority_seconds: Final = 1.0  # with no majority connected for this long, reads and commands are refused at once
clock_error_max_ms: Final = 10_000  # a leader further off the majority's time hands over; allows for late replies
clock_skew_max_ms: Final = 2_000  # the leader refuses proposals whose time differs more from its own
apply_slice_seconds: Final = 0.002  # the applier yields to the loop after this long
clock_skew_reported_ms: Final = 1_500  # between two nodes, in status: a proposal also takes time to reach the leader
entries_ahead: Final = 8  # applied between two checks of the clock, with their rows read together
leader_sync_seconds_max: Final = 0.5  # a leader whose sync takes longer hands over ...
faster_disk_factor: Final = 2.0  # ... to a voter whose slowest recent sync was so many times faster
sync_recent_seconds: Final = 15.0  # the last sync counts for so long; longer than the slowest election
sync_remembered_seconds: Final = 30.0  # a node reports a slow sync for one to two times this
sync_awaited_seconds_max: Final = 2.0  # timeouts grow with syncs up to this: an election begins within 14 s
store_stall_seconds: Final = 0.5  # rows that cannot be written for longer: no proposals are taken until they can
store_hand_over_seconds: Final = 2.0  # a leader whose rows are damaged tries for this long to pass leadership on
quarantined_stores_max: Final = 2  # damaged stores kept aside for rescue: the newest ones
quarantine_period_ms: Final = 3600 * 1000  # that many damaged stores within this, and one more, mean a failing disk
quarantined_journals_max: Final = 2  # journals that could not be trusted, kept aside for rescue: the newest ones
registry_buffer_bytes: Final = 8 * MIB  # rows in memory: lost in a crash, replayed from the journal
registry_cache_bytes: Final = 8 * MIB  # filled by whatever is flushed, so all of it is in use soon
registry_index_piece_bytes: Final = 4 * KIB  # of the index and filter of a file: as large as a block of rows
standby_cache_bytes: Final = 1 * MIB  # of a mirror of the registry that is not read
mirror_hang_seconds: Final = 4.0  # a mirror whose journal takes so much longer than another's is lost
mirror_flush_seconds: Final = 30.0  # ... or whose rows do, or that accepts no rows for so long
mirror_open_seconds: Final = 60.0  # ... or that takes so much longer to open, or so long for one step of being filled
mirror_close_seconds: Final = 5.0  # a lost mirror is waited for so long, and then left open
mirror_wait_seconds: Final = 0.25  # between two looks of a thread that waits for mirrors
mirror_look_seconds: Final = 1.0  # between two checks that the files of several mirrors are still there
mirror_trust_seconds: Final = 5.0  # after a damaged row, further reports are taken for the mirror that it has cost
mirror_backlog_bytes_max: Final = 32 * MIB  # of rows that wait for one mirror; then writes wait, or its filling fails
mirror_batches_at_once: Final = 4  # of a backlog, written with each new batch ...
mirror_merged_batches_max: Final = 128  # ... or in one write of a thread, for which the loop may have to wait
mirror_store_threads: Final = 8  # to flush, and as many to compact; each registry or index on a hung disk keeps one
mirror_compared_bytes: Final = 16 * KIB  # of each end of a file of rows, to see that it is the one copied before
mirror_piece_bytes: Final = 4 * MIB  # copied at once to a new mirror
mirror_proved_bytes_per_second: Final = 256 * KIB  # a new mirror whose rows are read back more slowly hangs
row_key_bytes_max: Final = 4 * key_bytes_max  # a NUL of an object key is two bytes in a row key; ids stand around it
listed_deletes_max: Final = 2_000  # in memory: each list skips those where it begins, 1 ms for so many
sweep_rows_seconds: Final = 1.0  # how soon more of them go to the disk, and are compacted there
gather_seconds_max: Final = 0.005  # a barrier or a cycle begins with the first turn of the loop after this time ...
gather_count_max: Final = 32  # ... or once so many wait for it: more would save little
rows_ahead_max: Final = 64  # that a scan of a snapshot reads at once
compare_rows_max: Final = 20_000  # rows in one comparison of the nodes: about 25 ms of a thread
compare_tick_seconds: Final = 30.0  # between two of them: a million rows are compared in 25 minutes
idle_pause_seconds: Final = 86_400.0  # comparisons and epochs of an idle cluster begin again after this
compare_wait_seconds: Final = 5.0  # the other nodes have this long to report their checksum
compared_kept_max: Final = 8  # checksums that a node remembers
log_keep_entries: Final = 20_000  # applied entries kept for nodes that lag a little; half as many more before a cut
log_keep_entries_max: Final = 25_000  # what an operator may ask for
log_entries_max: Final = 40_000  # in memory; beyond it nothing is appended before something is applied
log_bytes_max: Final = 64 * MIB  # of the log in memory, as above
proposals_bytes_max: Final = 64 * MIB  # of commands waiting on one node; more are refused
inbox_bytes_max: Final = 64 * MIB  # Raft frames that have arrived and wait for the next cycle; more are dropped
raft_window_bytes_min: Final = 64 * KIB  # of commands on their way to one node: 0.1 s at 5 Mbit/s
raft_window_bytes_max: Final = 4 * MIB
raft_window_frames_max: Final = 16  # with more, commands rather wait and share a frame
raft_queue_seconds: Final = 0.2  # answers that come so much later than the fastest one shrink the window
snapshot_piece_bytes: Final = 1 * MIB  # one answer to a node that fetches the registry
snapshot_piece_seconds: Final = 30.0
snapshot_reserve_bytes: Final = 64 * MIB  # a snapshot leaves this much free: the journal may be on the same disk
snapshot_open_seconds: Final = 60.0  # flushing the rows and freezing a copy
snapshot_retries_max: Final = 5  # of one piece, when the lane breaks
snapshot_idle_seconds: Final = 60.0  # a copy that no node has read from for this long is dropped
snapshot_quiet_seconds: Final = 5.0  # ... or for this long, when its place is needed for another one
snapshots_kept_max: Final = 2  # frozen copies of one node at a time; several nodes may fetch the same
snapshot_files_max: Final = 10_000
snapshot_rest_seconds: Final = 1.0  # between two attempts to fetch
purge_seconds: Final = 60.0  # to remove deleted bodies from journal and registry; a rewrite under way is finished
purge_look_seconds: Final = 0.05  # between two looks at what a purge waits for
purge_followers_seconds: Final = 5.0  # a leader waits so long for connected members before it cuts their entries
purge_room_bytes_max: Final = 512 * MIB  # free for the rewrite: RocksDB's first two levels, and a file of each other
check_names_max: Final = 1_000_000  # blobs whose names a check of the registry counts at once: about 200 MB
violations_max: Final = 100  # sentences of one check
known_directories_max: Final = 100  # nodes of one machine that are noted outside their directories
volumes_named_max: Final = 256  # directories that `server /data{1...4}` names, or that are buckets for MinIO
configuration_bytes_max: Final = 1024 * 1024  # a file with variables, or with one secret
exposed_max: Final = 20  # files readable by other accounts, in one list
scan_rows_max: Final = 10_000  # rows one scan call may visit before it must return a cursor

# --- Peers ------------------------------------------------------------------------------------------------------
control_frame_bytes_max: Final = 1 * MIB
bulk_frame_bytes_max: Final = buffer_bytes
join_frame_bytes_max: Final = 16 * KIB  # the only frame a peer without certificate may send
peer_queue_frames_max: Final = 20_000
peer_queue_bytes_max: Final = 64 * MIB  # waiting to be sent on one connection; more is refused
peer_pushed_bytes_max: Final = (
    32 * MIB
)  # pushes to one peer that are not acknowledged, or were given up and wait to be sent; more wait
plain_bulk_bytes_min: Final = (
    64 * KIB
)  # larger blobs take the plain lane where there is one: encryption costs most there
peer_served_bytes_max: Final = 32 * MIB  # pushes of one connection being stored, blobs being read for it; more wait
peer_unsent_bytes_max: Final = 24 * MIB  # answers of one connection that wait to be sent; beyond it is not read
peer_served_count_max: Final = 4_096  # calls of one connection being served; more are not read
peer_batch_bytes: Final = 256 * KIB  # one write, and one read: TLS records are 16 KiB, so 16 of them
peer_batch_pieces: Final = 512  # in one write; Linux IOV_MAX is 1,024
plain_first_bytes: Final = 16 * KIB  # read of what begins a frame: the rest of it goes straight into its place
plain_batch_bytes: Final = 1 * MIB  # one read of a plain lane: 0.2 ms of copying on the loop
peer_connections_max: Final = 512  # incoming, of members; more are closed
peer_strangers_max: Final = 256  # further ones, not authenticated yet; newer ones replace them
peer_joining_max: Final = 32  # the same without a certificate: these take more memory
peer_handshake_seconds: Final = 10.0  # TLS, and as long for the frame after it; reason: see `handshake_seconds`
peer_ping_seconds: Final = 1.0
peer_silence_seconds: Final = 5.0  # a control lane that answers no ping for this long is broken
peer_sweep_seconds: Final = 0.5  # how late a deadline of a call may be noticed
peer_progress_bytes_min: Final = 512  # received between two sweeps; less is only answers to pings and pushes
peer_backlog_bytes_min: Final = 64 * KIB  # a connection with less under way is not the one that fills a queue
peer_queue_seconds_max: Final = 0.2  # a longer queue on its path slows it down: an election begins after a second
peer_brake_seconds: Final = 10.0  # a queue that stays long for this time is filled by others
peer_braked_bytes_per_second_min: Final = 16 * KIB
peer_braked_bytes_per_second_max: Final = 128 * MIB  # a rate that has grown to this is not limited any more
peer_retry_min_seconds: Final = 0.05  # a lane is dialled again after this long, doubled up to ...
peer_retry_max_seconds: Final = 2.0
join_deadline_seconds: Final = 30.0  # from the first packet of a joining node to its grant
have_deadline_seconds: Final = 10.0
token_lifetime_seconds: Final = 3600

# A command that waits for a drain or a replacement
departure_poll_seconds: Final = 2.0  # between two questions: each asks all nodes for their status
departure_blocked_polls: Final = 30  # that must show an obstacle before it ends: longer than the restart of a node
departure_silence_seconds: Final = 60.0  # for which it asks again while no node answers
