"""Limits of warnings, and of the messages to a webhook.        Floor: ground."""

from typing import Final

warning_ahead_days: Final = 14  # How early a warning announces that something expires or a disk will be full.
warnings_of_kind_max: Final = 10  # Warnings of one kind from the registry, or from one node; users can cause many.
watched_of_kind_max: Final = 100  # Access keys or buckets whose rows each status reads.
# The interval between scans for such access keys and buckets. Changes are seen at once.
watch_scan_seconds: Final = 3600.0
watch_page_rows: Final = 1_000  # Rows that such a scan reads at once.
watch_page_holders: Final = 200  # Buckets, users or access keys whose policies such a scan parses at once.
key_in_use_days: Final = 35  # An access key is in use for this long after a request: monthly jobs count.
key_expired_days: Final = 3  # How long an access key is reported after it has expired.
key_server_probe_seconds: Final = 60.0  # The interval between probes of the key server.
key_server_again_seconds: Final = 10.0  # The interval after a probe of the key server has failed.
host_check_seconds: Final = 60.0  # The interval at which a node checks whether a warning about its host has ended.
host_check_start_seconds: Final = 2.0  # How long a start waits for the first of these checks.

disk_look_seconds: Final = 60.0  # The interval between two forecasts.
disk_sample_seconds: Final = 3600  # The interval between two samples of the free space.
disk_samples_max: Final = 21 * 24 + 1  # Samples of one file system: three weeks, 10 KB.

# How long scrapes reuse a status. In a large cluster it is a second for each member.
problems_metric_seconds: Final = 5.0
recent_space_seconds: Final = 5.0  # How long answers to Veeam's SOSAPI reuse the free space of the cluster.

alert_tick_seconds: Final = 5.0  # The interval at which the node that sends alerts checks for problems.
# Another node sends the alerts after this long without word from that one. A check may take 5 s more.
alert_takeover_seconds: Final = 20.0
alert_leaderless_seconds: Final = 15.0  # A node that has known no leader for this long lets another one send.
alert_critical_seconds: Final = 30.0  # A critical problem is sent when it has lasted this long; an election is shorter.
# Any other problem is sent when it has lasted this long. The restart of a node is shorter.
alert_other_seconds: Final = 60.0
alert_reminder_seconds: Final = 86_400.0  # That the targets of a restored cluster are paused is sent again this often.
alert_resolved_seconds: Final = 60.0  # The end of a problem is sent when it has been gone for this long.
# That delay doubles each time a problem returns within this time, and grows to at most this.
alert_flapping_seconds: Final = 3600.0
# The shortest interval between two messages: ntfy.sh allows one in 5 s, Slack one a second.
alert_pace_seconds: Final = 30.0
alert_seconds: Final = 10.0  # The timeout of the alert webhook.
alert_retry_seconds: Final = 10.0  # The backoff after the alert webhook has failed. It doubles.
alert_retry_seconds_max: Final = 300.0  # The longest backoff for the alert webhook.
alert_retry_after_seconds_max: Final = 3600.0  # The longest pause that a webhook may ask for.
alerts_max: Final = 128  # Problems that are remembered as sent or ended; they travel in one control frame.
alerts_critical_reserve: Final = 16  # The part of `alerts_max` that is reserved for critical problems.
alert_text_bytes_max: Final = 500  # The size of each sentence of a problem in a message.
alert_subject_bytes_max: Final = 200  # The size of the subject of a problem in a message.
