"""Jobs in threads: their results, and a waiting thread that leaves a hung one behind."""

import threading
from functools import partial

from mys3d import limits
from mys3d.disks.threads import Results, Worker, in_background


def test_a_worker_runs_its_jobs_in_order_and_errors_are_kept():
    results, worker = Results(3), Worker()
    for number in (2, 0, 1):
        worker.submit(partial(results.run, number, lambda number: 2 // number))
    worker.stop()
    results.wait(lambda: True, lambda: False, 1.0)
    assert list(results.values.items()) == [(2, 1), (1, 2)]
    assert isinstance(results.errors[0], ZeroDivisionError)


def test_only_the_waits_in_which_a_job_is_late_count(monkeypatch):
    monkeypatch.setattr(limits, "mirror_wait_seconds", 1 / 1024)
    results, release, lateness = Results(1), threading.Event(), [False] * 5 + [True] * 3
    in_background(partial(results.run, "hung", lambda _: release.wait()))
    results.wait(lambda: True, lambda: lateness.pop(0), 3 / 1024)
    assert results.is_open("hung") and lateness == []
    release.set()
