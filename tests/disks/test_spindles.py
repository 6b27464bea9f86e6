"""A slow call is a spin-up only on a hard disk that has rested, and only for a limited time."""

import os
import threading
from pathlib import Path

import pytest

from mys3d import limits
from mys3d.disks.spindles import Spindles, touch_durably
from tests.spinning import Bay


@pytest.mark.parametrize(
    ("name", "pause", "waited", "expected"),
    [
        ("hdd", limits.disk_rest_seconds, 30, 30),
        ("hdd", limits.disk_rest_seconds - 1, 30, 0),
        ("hdd", 3600, limits.spin_up_seconds_max, 0),
        ("ssd", 3600, 30, 0),
    ],
)
def test_what_counts_as_a_spin_up(name, pause, waited, expected):
    bay = Bay()
    spindle = bay.spindles.of(Path(name))
    spindle.sync(lambda: None)
    bay.now += pause
    spindle.call(lambda: None)  # it may have been served from memory

    def wait():
        bay.now += waited
        return bay.spindles.spin_up_seconds()

    assert spindle.call(wait) == expected


def test_resting_hard_disks_are_woken_at_the_same_time_and_no_others():
    together, touched = threading.Barrier(2, timeout=30), []

    def touch(folder):
        together.wait()
        touched.append(folder.name)

    spindles = Spindles(lambda folder: folder.name != "ssd", lambda: 0.0, touch)
    spindles.of(Path("busy")).sync(lambda: None)
    for _ in range(2):
        spindles.wake(map(Path, ("a", "busy", "ssd", "b")))
    assert sorted(touched) == ["a", "b"]


def test_a_disk_that_never_wakes_is_waited_for_once():
    bay, hung = Bay(), Path("hung")

    def hang(_):
        bay.touched.append(hung)
        bay.now += limits.spin_up_seconds_max
        bay.awake.wait(60)

    spindles = Spindles(lambda _: True, lambda: bay.now, hang)
    for _ in range(2):
        spindles.wake([hung])
    assert bay.touched == [hung] and not spindles.spin_up_seconds()
    bay.awake.set()


def test_waking_leaves_no_file_and_survives_a_missing_directory(tmp_path):
    os.utime(tmp_path, (0, 0))
    touch_durably(tmp_path)
    Spindles(lambda _: True).wake([tmp_path / "gone"])
    assert tmp_path.stat().st_mtime > 0 and not list(tmp_path.iterdir())
