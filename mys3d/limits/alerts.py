"""Limits of warnings, and of the messages to a webhook.        Floor: ground."""

from typing import Final

warning_ahead_days: Final = 14  # so long before something expires, or a disk is full
warnings_of_kind_max: Final = 10  # from the registry, or from one node; users can cause many
watched_of_kind_max: Final = 100  # access keys or buckets whose rows each status reads
watch_scan_seconds: Final = 3600.0  # between two scans for them; changes are seen at once
watch_page_rows: Final = 1_000  # of such a scan, read at once
key_in_use_days: Final = 35  # an access key is in use for so long after a request: monthly jobs count
key_expired_days: Final = 3  # it is reported for so long after it has expired
key_server_probe_seconds: Final = 60.0  # between two probes; one that fails is repeated sooner
key_server_again_seconds: Final = 10.0

disk_look_seconds: Final = 60.0  # between two forecasts
disk_sample_seconds: Final = 3600  # between two samples of the free space
disk_samples_max: Final = 21 * 24 + 1  # of one file system: three weeks, 10 KB

problems_metric_seconds: Final = 5.0  # a scrape reuses a status so long; in a large cluster a second for each member

alert_tick_seconds: Final = 5.0  # between two looks of the node that sends
alert_takeover_seconds: Final = 20.0  # without word from it, another node sends; a look may take 5 s more
alert_leaderless_seconds: Final = 15.0  # a node that has known no leader for so long lets another one send
alert_critical_seconds: Final = 30.0  # a critical problem is sent when it has lasted so long; an election is shorter
alert_other_seconds: Final = 60.0  # any other problem; the restart of a node is shorter
alert_resolved_seconds: Final = 60.0  # its end is sent when it has been gone for so long ...
alert_flapping_seconds: Final = 3600.0  # ... or twice as long for each time that it came back within this, up to this
alert_pace_seconds: Final = 30.0  # between two messages: ntfy.sh allows one in 5 s, Slack one a second
alert_seconds: Final = 10.0  # for the webhook to answer
alert_retry_seconds: Final = 10.0  # after a failure; it doubles ...
alert_retry_seconds_max: Final = 300.0  # ... up to this
alert_retry_after_seconds_max: Final = 3600.0  # of the pause that a webhook may ask for
alerts_max: Final = 128  # problems that are remembered as sent or ended; they travel in one control frame
alerts_critical_reserve: Final = 16  # of these, places that only critical ones take
alert_text_bytes_max: Final = 500  # of each sentence of a problem in a message
alert_subject_bytes_max: Final = 200
