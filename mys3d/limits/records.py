"""Limits of logs, reports, and what a node shows of itself.        Floor: ground."""

from typing import Final

from mys3d.limits.units import GIB, KIB, MIB

# --- Audit log --------------------------------------------------------------------------------------------------
audit_call_seconds: Final = 10.0  # The timeout of a search of the audit log: enough for a GiB of lines.
audit_check_seconds: Final = 120.0  # The timeout of a verification of the audit log: enough for the digests of a GiB.
audit_block_bytes: Final = 256 * KIB  # How much of the audit log is read at once.
audit_write_seconds: Final = 0.25  # Lines are written this often: what a killed process loses.
# The size of the events that wait to be written, some 30,000. More are only counted.
audit_waiting_bytes_max: Final = 32 * MIB
audit_line_bytes_max: Final = 64 * KIB  # The size of a line: the longest policy fits, or 1,000 keys of 50 bytes.
# The size at which a new file begins. This much of a caller's lines is removed at once.
audit_file_bytes: Final = 1 * MIB
audit_move_again_seconds: Final = 600.0  # The pause after the audit log could not be moved.
audit_move_hang_seconds: Final = 45.0  # A move of the audit log without progress for this long is given up.
audit_file_bytes_min: Final = 32 * KIB  # A file counts as at least this: a GiB has at most 32,768 of them.
audit_ledger_bytes: Final = 4 * MIB  # A ledger begins a new file when it has grown by this, and keeps two.
# The size of the log of writes, deletions and admin calls. Beyond it, old files are deleted.
audit_changes_bytes_max: Final = 1 * GIB
# The size of the log of refusals with their reasons: usually at least a day of them.
audit_refusals_bytes_max: Final = 512 * MIB
audit_disk_parts: Final = 50  # On a small disk, each of the two logs takes at most the size divided by this.
audit_window_seconds: Final = 10.0  # The window in which refusals are counted for the following limits.
audit_reasons_max: Final = 50  # Refusals of one account in one window that get their reasons; others get a bare line.
audit_refusals_each_max: Final = 20  # Refusals kept of one access key or address in one window; others are counted.
audit_strangers_max: Final = 1_000  # Refusals kept of all unsigned clients together in one window.
audit_faults_max: Final = 20  # Faults that one verification lists.
audit_removals_max: Final = 20  # Callers for whom a verification reports removed lines.
audit_text_chars_max: Final = 256  # The length of a message or of the name of a client.
audit_statements_max: Final = 50  # Statements of a policy, in one reason.
audit_answer_bytes_max: Final = 512 * KIB  # The size of the lines in the response of one node.
audit_answer_lines_max: Final = 1_000  # Lines in one response.

# --- Access logs and inventories in buckets ------------------------------------------------------------------------
# How long lines wait before they are delivered. Amazon delivers most within a few hours.
access_log_seconds: Final = 300.0
# The size of lines that wait on a node, some 30,000; a quarter is written at once.
access_log_bytes_max: Final = 16 * MIB
access_log_text_chars_max: Final = 4 * KIB  # The length of an address, or of the name of a client.
access_log_word_chars_max: Final = 256  # The length of any other field but the key.
access_log_prefix_bytes_max: Final = 800  # The length of the target prefix: the rest of a key has up to 200 bytes.
access_log_stop_seconds: Final = 5.0  # A node that stops writes its last lines for this long.
inventory_seconds: Final = 600.0  # The interval between checks for inventories that are due.
inventory_again_ms: Final = 3_600_000  # The delay before an inventory that was refused is retried.
# Rows in one file of an inventory, some 50 MB. The position is saved after each file.
inventory_rows_max: Final = 1_000_000
# Files of one inventory: 60 KiB of its document. The last one takes all remaining rows.
inventory_files_max: Final = 600
inventory_page_rows: Final = 1_000  # Rows that an inventory reads at once.
inventory_buckets_max: Final = 1_000  # Buckets that one scan for due inventories reads.
day_ms: Final = 24 * 3600 * 1000  # The length of a day.
lifecycle_rules_max: Final = 1_000  # Lifecycle rules of a bucket (S3 API, PutBucketLifecycleConfiguration).
xml_lifecycle_bytes_max: Final = 512 * KIB  # The size of a lifecycle configuration: 1,000 rules of 500 bytes.
# Daily scans of each bucket with lifecycle rules. The first begins at midnight UTC.
lifecycle_rounds_per_day: Final = 4
lifecycle_tick_seconds: Final = 60.0  # The interval between two checks for rounds that are due.
console_rules: Final = 50  # Lifecycle rules on one page of the console.
console_trash_days: Final = 7  # The trash retention that the console proposes for a new bucket.
console_counted_places_max: Final = 3  # Folders whose objects a confirmation counts, for up to a second each.
lifecycle_preview_rows: Final = 5_000  # Versions in which the console counts what a new rule would delete.
lifecycle_preview_checks: Final = 50_000  # Checks of a version against a rule, for that count.
lifecycle_page_rows: Final = 1_000  # Versions, uploads or buckets that are read at once.
lifecycle_turn_pages: Final = 20  # Pages of one bucket; then its cursor is stored, and the others have their turn.
# Lifecycle actions of one command: fewer than `delete_versions_max`, and 100 KiB of the longest keys.
lifecycle_steps_max: Final = 100
# Lifecycle actions of one command in a bucket with snapshots, where a step counts up to 32 blobs once more.
lifecycle_snapshot_steps_max: Final = 48

# --- What a node shows of itself ---------------------------------------------------------------------------------
history_step_seconds: Final = 2  # The resolution of the charts of the last minutes.
history_steps_max: Final = 450  # Points that are kept at that resolution: 15 minutes.
history_minutes_max: Final = 7 * 24 * 60  # Points that are kept at a resolution of one minute: 7 days.
history_save_seconds: Final = 600  # The interval at which the charts are saved, and so what a crash loses of them.
history_points_max: Final = 2_000  # Points in one response. No chart has more pixels.
history_points: Final = 450  # The default number of points in one response.
# A node that is more steps behind has a wrong clock, and the others do not wait for its points.
history_behind_steps: Final = 3
ask_seconds: Final = 3.0  # The timeout for another node's part of a response.
# Pairs of a bucket and an operation whose requests a node counts. Beyond this, the least recently used bucket is
# forgotten. A pair is at most 150 bytes in the response to another node.
bucket_counters_max: Final = 5_000
recent_slow_max: Final = 200  # Slow requests that a node remembers, 2 KB each at most.
recent_watched_max: Final = 2_000  # Requests of any speed that a node remembers while someone watches.
slow_request_ms: Final = 1_000  # The default of `log.slow_request_ms`: what a person notices, and an election takes.
slow_request_ms_max: Final = 3_600_000  # The highest value of `log.slow_request_ms`.
slow_lines_max: Final = 20  # Slow requests that are logged in each `slow_lines_seconds`. Others are counted.
slow_lines_seconds: Final = 10.0  # The window for `slow_lines_max`.
watch_seconds: Final = 15.0  # Recording all requests ends when nobody has watched for this long.
recent_answer_max: Final = 500  # Requests in one response.
recent_answer_bytes_max: Final = 512 * KIB  # The size of the requests of one node in a response, as JSON.
