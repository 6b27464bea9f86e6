"""Which fetches measure a holder, and for how long a stall counts."""

import math

import pytest
import trio

from mys3d.engine.speeds import capacity_of, watched_fetch


@pytest.mark.parametrize(("size", "speed"), [(999, 0), (1000, 10_000)])
async def test_only_a_response_that_is_large_enough_is_a_sample(make_grid, autojump_clock, size, speed):
    ports = (await make_grid(1))[0].ports

    async def fetch():
        await trio.sleep(0.1)
        return bytes(size)

    assert await watched_fetch(ports, "holder", fetch, size, math.inf, 1000) == bytes(size)
    assert capacity_of(ports, ["holder"]).bytes_per_second == pytest.approx(speed)


async def test_a_holder_counts_as_slow_for_longer_after_each_stall(make_grid, autojump_clock):
    ports = (await make_grid(1))[0].ports
    for seconds in (2, 8, 32, 60):
        with pytest.raises(trio.TooSlowError):
            await watched_fetch(ports, "holder", trio.sleep_forever, 1000, 1.0, 1000)
        assert ports.pace.bytes_per_second("holder", trio.current_time() + seconds - 0.1) == 0
        assert ports.pace.bytes_per_second("holder", trio.current_time() + seconds + 0.1) is None
