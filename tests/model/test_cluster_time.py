"""What ends goes by the earlier time, and what begins by the later one."""

import pytest

from mys3d.limits import clock_gap_ms_max as GAP  # noqa: N812 # a constant
from mys3d.model.cluster_time import Reading


@pytest.mark.parametrize(("wall", "offset_ms"), [(GAP, 0), (-GAP, 0), (GAP + 1, GAP + 1), (-GAP - 1, -GAP - 1)])
def test_a_clock_is_believed_up_to_the_limit(wall, offset_ms):
    reading = Reading(10**12 + wall, 10**12)
    assert (reading.offset_ms, reading.trusted - 10**12, reading.date - 10**12) == (offset_ms, *sorted((0, wall)))
