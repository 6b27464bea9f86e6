"""An operator confirms the time that they have seen, and no access key can."""

import pytest

from mys3d.admin import calls
from mys3d.admin.topology.clock import confirm_clock, show_clock
from mys3d.errors import Rejected, S3Error
from tests.jumping import DAY, YEAR, site  # noqa: F401 # a fixture

# ruff: noqa: F811


@pytest.mark.parametrize("offset_ms", [YEAR, -YEAR])
async def test_a_confirmation_moves_the_counted_time_either_way_and_may_be_repeated(site, offset_ms):
    await site.boot(offset_ms)
    assert (await show_clock(site.ports)).offset_ms == offset_ms
    for _ in range(2):
        state = await confirm_clock(site.ports, calls.ConfirmClock(offset_ms))
        assert (state.offset_ms, state.counted) == (0, site.clock.now())


async def test_a_clock_that_has_jumped_since_it_was_shown_is_not_confirmed(site):
    await site.boot(YEAR)
    with pytest.raises(Rejected, match="changed since it was read"):
        await confirm_clock(site.ports, calls.ConfirmClock(DAY))
    assert site.registry.time().offset_ms == YEAR


async def test_an_access_key_cannot_confirm(site):
    await site.boot(YEAR)
    with pytest.raises(S3Error, match="No access key"):
        await confirm_clock(site.ports, calls.ConfirmClock(), caller=object())
    assert site.registry.time().offset_ms == YEAR
    assert calls.CALLS["clock-confirm"].is_local
