"""An operator confirms the time that they have seen, and no access key can."""

import pytest

from mys3d.admin import calls
from mys3d.admin.buckets.snapshots import create_snapshot, delete_snapshot, list_snapshots, lock_snapshot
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


async def test_while_the_time_is_unconfirmed_a_snapshot_shows_the_end_that_a_confirmation_gives_it(site):
    await create_snapshot(site.ports, calls.CreateSnapshot("vault", "audit", 20 * DAY // 1000))
    await site.boot(off_ms=30 * DAY)
    with pytest.raises(Rejected, match="time is unconfirmed"):
        await delete_snapshot(site.ports, calls.DeleteSnapshot("vault", "audit"))
    shown = (await lock_snapshot(site.ports, calls.LockSnapshot("vault", "audit", DAY // 1000))).locked_until
    await site.synchronize()
    (listed,) = (await list_snapshots(site.ports, calls.ListSnapshots("vault"))).buckets
    assert shown == listed.snapshots[0].locked_until == site.clock.now() + DAY
