"""Adapt Python's clocks to libfaketime. Python imports this file at its start, if it is on PYTHONPATH.

libfaketime 0.9.10 subtracts the wall clock from a deadline on the monotonic clock, so `clock_nanosleep` fails with
EINVAL. `select` takes a duration. For a similar reason the library cannot drive the monotonic clock itself: the timed
waits of locks would not end.
"""

import os
import select
import time


def _sleep(seconds: float) -> None:
    select.select([], [], [], seconds)


time.sleep = _sleep
if "FAKETIME_TIMESTAMP_FILE" in os.environ:  # see DrivenClock
    time.monotonic = time.perf_counter = time.time
