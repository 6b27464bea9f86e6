"""The time of a plan depends on the number of blobs, and not only on their bytes."""

from dataclasses import replace

import pytest

from mys3d import limits
from mys3d.admin.topology.estimates import Stored, seconds_for
from mys3d.admin.topology.plans import setup_of
from mys3d.admin.topology.replanning import recoding, replanned
from mys3d.admin.topology.survive import plan_survive
from tests.admin.coded_setups import OFF, ON, TB, hardware, planned


def stored(count, coded_bytes=TB):
    return Stored(count, TB, TB, coded_bytes, count)


@pytest.mark.parametrize("coding", [ON, OFF])
def test_a_conversion_costs_time_for_each_blob(coding):
    state, coded_bytes = (hardware([4] * 4, survived=2), 0) if coding is ON else (planned(1, 4, 2), TB)
    few, many = (plan_survive(state, stored(count, coded_bytes), 2, coding) for count in (250_000, 1_250_000))
    extra_seconds = 10**6 * limits.converted_blob_seconds
    assert few.copied_bytes == many.copied_bytes
    assert many.seconds_least - few.seconds_least == pytest.approx(extra_seconds, abs=1)
    assert many.seconds_most - few.seconds_most > 2 * extra_seconds
    scheme = "after" if coding is ON else "before"
    assert getattr(many.coding, scheme).repair_seconds_least > getattr(few.coding, scheme).repair_seconds_least


def test_another_disk_costs_time_for_each_blob_that_gets_a_shard_there():
    state = planned(1, 4, 2)
    usage = state.answers["n1"].disk
    usage = replace(usage, directories=(*usage.directories[:3], replace(usage.directories[3], id="n1d9")))
    after = replanned(state, setup_of(state), {"n1": usage})
    few, many = (recoding(state, after, stored(count)) for count in (250_000, 1_250_000))
    assert few.written_bytes == many.written_bytes == TB // 2
    assert many.idle_seconds - few.idle_seconds == pytest.approx(10**6 * limits.rebuilt_blob_seconds)
    assert recoding(state, setup_of(state), stored(250_000)) == (0, 0, 0)


def test_coded_blobs_do_not_hide_how_small_the_others_are():
    small = Stored(10**7, 10**10)
    both = Stored(10**7 + 250_000, 10**10 + TB, TB, TB, 250_000)
    assert seconds_for(10**10, both) == seconds_for(10**10, small)
