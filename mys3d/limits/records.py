"""Limits of logs, reports, and what a node shows of itself.        Floor: ground."""

from typing import Final

from mys3d.limits.units import GIB, KIB, MIB

# --- Audit log --------------------------------------------------------------------------------------------------
audit_call_seconds: Final = 10.0  # a node has searched a GiB of lines by then
audit_check_seconds: Final = 120.0  # ... and checked their digests
audit_block_bytes: Final = 256 * KIB  # read at once
audit_write_seconds: Final = 0.25  # lines are written this often: what a killed process loses
audit_waiting_bytes_max: Final = 32 * MIB  # of events that wait for that, some 30,000; more are only counted
audit_line_bytes_max: Final = 64 * KIB  # the longest policy fits, or 1,000 keys of 50 bytes
audit_file_bytes: Final = 1 * MIB  # a new file begins then; so much is removed of a caller at once
audit_file_bytes_min: Final = 32 * KIB  # a file counts as at least this: a GiB has at most 32,768 of them
audit_ledger_bytes: Final = 4 * MIB  # a ledger begins a new file when it has grown by this, and keeps two
audit_changes_bytes_max: Final = 1 * GIB  # of writes, deletions and admin calls; then old files go
audit_refusals_bytes_max: Final = 512 * MIB  # of refusals with their reasons: a day of them at most times
audit_disk_parts: Final = 50  # on a small disk each of the two takes a 50th at most
audit_window_seconds: Final = 10.0
audit_reasons_max: Final = 50  # refusals of one account in one window that get their reasons; others get a bare line
audit_refusals_each_max: Final = 20  # kept of one access key or address in one window; others are counted
audit_strangers_max: Final = 1_000  # ... of all unsigned clients together
audit_faults_max: Final = 20  # named of one check
audit_removals_max: Final = 20  # callers of whom a check says that lines were removed
audit_text_chars_max: Final = 256  # of a message or of the name of a client
audit_statements_max: Final = 50  # of a policy, in one reason
audit_answer_bytes_max: Final = 512 * KIB  # of lines, in the answer of one node
audit_answer_lines_max: Final = 1_000

# --- Access logs and inventories in buckets ------------------------------------------------------------------------
access_log_seconds: Final = 300.0  # lines wait for so long; Amazon delivers most within a few hours
access_log_bytes_max: Final = 16 * MIB  # of lines that wait on a node, some 30,000; a quarter is written at once
access_log_text_chars_max: Final = 4 * KIB  # of an address, or of the name of a client
access_log_word_chars_max: Final = 256  # of any other field but the key
access_log_prefix_bytes_max: Final = 800  # the rest of a key has up to 200 bytes
access_log_stop_seconds: Final = 5.0  # a node that stops writes its last lines for so long
inventory_seconds: Final = 600.0  # between two looks for lists that are due
inventory_again_ms: Final = 3_600_000  # after a list that was refused
inventory_rows_max: Final = 1_000_000  # of one file of a list, some 50 MB; its last row is stored then
inventory_files_max: Final = 600  # of one list: 60 KiB of its document; the last one takes all rows that are left
inventory_page_rows: Final = 1_000  # read at once
inventory_buckets_max: Final = 1_000  # looked at in one scan
day_ms: Final = 24 * 3600 * 1000
lifecycle_rules_max: Final = 1_000  # S3 API, PutBucketLifecycleConfiguration
xml_lifecycle_bytes_max: Final = 512 * KIB  # that many rules of 500 bytes
lifecycle_rounds_per_day: Final = 4  # through each bucket with rules; the first begins at midnight UTC
lifecycle_tick_seconds: Final = 60.0  # between two looks for rounds that are due
console_rules: Final = 50  # lifecycle rules on one page of the console
console_trash_days: Final = 7  # that the console proposes for a new bucket
console_counted_places_max: Final = 3  # folders whose objects a confirmation counts, for up to a second each
lifecycle_preview_rows: Final = 5_000  # versions in which the console counts what a new rule would delete
lifecycle_preview_checks: Final = 50_000  # of a version against a rule, for that count
lifecycle_page_rows: Final = 1_000  # versions, uploads or buckets that are read at once
lifecycle_turn_pages: Final = 20  # of one bucket; then its cursor is stored, and the others have their turn
lifecycle_steps_max: Final = 100  # of one command: fewer than `delete_versions_max`, and 100 KiB of the longest keys
lifecycle_snapshot_steps_max: Final = 48  # in a bucket with snapshots, where a step counts up to 32 blobs once more

# --- What a node shows of itself ---------------------------------------------------------------------------------
history_step_seconds: Final = 2
history_steps_max: Final = 450  # 15 minutes
history_minutes_max: Final = 7 * 24 * 60
history_save_seconds: Final = 600  # what a crash loses of the charts
history_points_max: Final = 2_000  # in one answer: no chart has more pixels
history_points: Final = 450  # ... unless more are asked for
history_behind_steps: Final = 3  # the clock of a node further behind is wrong: others do not wait for its steps
ask_seconds: Final = 3.0  # for the part of another node in an answer
recent_slow_max: Final = 200  # slow requests that a node remembers, 2 KB each at most
recent_watched_max: Final = 2_000  # the same of all requests, while someone watches
slow_request_ms: Final = 1_000  # without a setting: what a person notices, and an election takes
slow_request_ms_max: Final = 3_600_000
slow_lines_max: Final = 20  # of slow requests in the log, in each of the following times; others are counted
slow_lines_seconds: Final = 10.0
watch_seconds: Final = 15.0  # nobody has watched for so long: it ends
recent_answer_max: Final = 500  # requests in one answer
recent_answer_bytes_max: Final = 512 * KIB  # ... of one node, as JSON
