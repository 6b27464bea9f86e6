"""Limits of scheduled backups.        Floor: ground."""

from typing import Final

schedules_max: Final = 8  # Backup schedules. Each status reads all of them, and has room for a warning about each.
schedule_bytes_max: Final = 65_536  # The size of the row of a schedule, mostly certificates.
schedule_text_bytes_max: Final = 600  # The size of a reason or a line of progress in the registry.
schedule_every_seconds_min: Final = 60  # The shortest interval of a schedule.
schedule_every_seconds_max: Final = 366 * 86_400  # The longest interval of a schedule.
schedule_tick_seconds: Final = 2.0  # The interval between two checks for a due run, while there is a schedule.
schedule_turn_seconds: Final = 10.0  # A node leaves a due run to each node before it for this long.
schedule_renewal_seconds: Final = 15.0  # The interval between two renewals of the lease of a run.
schedule_unrenewed_seconds: Final = 60.0  # A run ends itself when its lease was not renewed for this long.
schedule_exit_seconds: Final = 10.0  # How long such a run takes to end at most.
schedule_lease_seconds: Final = 90.0  # This long after the last renewal, another node may start the next run.
schedule_retry_seconds: Final = 30  # The backoff after the first failure; doubled with each further one.
schedule_retry_seconds_max: Final = 3_600  # The longest backoff after a failed backup.
schedule_grace_seconds_max: Final = 3_600  # A backup is overdue one interval after it was due, and at most this long.
schedule_stall_seconds: Final = 900.0  # A run that does no work for this long counts as hung.
schedule_run_seconds_max: Final = 7 * 86_400.0  # The longest run. The next one continues where it was ended.
schedule_test_seconds: Final = 45.0  # The timeout for the test of a destination.
schedule_test_attempts: Final = 2  # Attempts of each request of that test. A person is waiting, and wants the reason.
schedule_poll_seconds: Final = 0.5  # The poll interval of a command that waits for a run.
schedule_silence_seconds: Final = 60.0  # How long that command waits while no node responds.
schedule_blocked_seconds: Final = 900.0  # How long it waits for the run to begin while no other run is in progress.
schedule_spare_bytes: Final = 256 * 1024 * 1024  # The space that stays free beside the temporary copy of the registry.

assert schedule_unrenewed_seconds + schedule_exit_seconds < schedule_lease_seconds
