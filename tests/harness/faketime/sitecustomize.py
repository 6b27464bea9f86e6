"""Make `time.sleep` work under libfaketime. Python imports this file at its start, if it is on PYTHONPATH.

libfaketime 0.9.10 subtracts the wall clock from a deadline on the monotonic clock, so `clock_nanosleep` fails with
EINVAL. `select` takes a duration.
"""

import select
import time


def _sleep(seconds: float) -> None:
    select.select([], [], [], seconds)


time.sleep = _sleep
