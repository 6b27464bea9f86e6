"""A disk counts as stalled for as long as its oldest call has waited too long."""

import pytest

from mys3d import limits
from mys3d.disks.stalls import CallTimer


def test_the_oldest_call_decides_whether_a_disk_is_stalled():
    now = [0.0]
    calls = CallTimer(lambda: now[0])

    def slow():
        assert calls.is_busy()
        assert not calls.is_stalled()
        now[0] += limits.disk_stalled_seconds
        return calls.run(lambda: (calls.is_stalled(), calls.stalled_seconds()))

    assert calls.run(slow) == (True, limits.disk_stalled_seconds)
    assert not calls.is_stalled()


def test_a_call_that_fails_is_over():
    calls = CallTimer(lambda: 0.0)
    with pytest.raises(ValueError, match="invalid literal"):
        calls.run(int, "no number")
    assert not calls.is_busy()
