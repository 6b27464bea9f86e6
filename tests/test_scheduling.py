"""Disk threads give way to the event loop."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from mys3d.scheduling import avoid_preempting


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has these scheduling policies")
@pytest.mark.parametrize(("before", "after"), [("SCHED_OTHER", "SCHED_BATCH"), ("SCHED_IDLE", "SCHED_IDLE")])
def test_only_the_calling_thread_changes_its_policy_and_only_from_the_default(before: str, after: str) -> None:
    def change_policy() -> int:
        os.sched_setscheduler(0, getattr(os, before), os.sched_param(0))
        avoid_preempting()
        return os.sched_getscheduler(0)

    own_policy = os.sched_getscheduler(0)
    with ThreadPoolExecutor(1) as pool:
        assert pool.submit(change_policy).result() == getattr(os, after)
    assert os.sched_getscheduler(0) == own_policy
