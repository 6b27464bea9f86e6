"""The doubt about the time ends with a proof, and an idle node stays idle."""

import pytest
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin.access.users import rotate_secrets
from mys3d.admin.calls import RotateSecrets
from mys3d.auth.vault import Vault
from mys3d.duties.clock import Timekeeping, schedule_time
from mys3d.duties.duty import run_duties
from mys3d.model.cluster_time import Reading
from mys3d.model.locks import LockRules, Mode
from mys3d.model.names import Instant
from mys3d.registry import entries, members, queries
from mys3d.registry.commands import ChangeKey, CreateKey, LockBucket, RotateKeys
from mys3d.registry.levels import LEVEL
from tests.jumping import DAY, HOUR, YEAR, site  # noqa: F401 # a fixture
from tests.operations.conftest import with_session

# ruff: noqa: F811


async def test_it_commits_nothing_by_itself_on_a_single_node_without_a_proof(site, nursery, autojump_clock):
    await nursery.start(run_duties, [Timekeeping(site.ports, site.vault).duty])
    before = site.registry.applied_index
    for error_ms in (0, YEAR, -YEAR):
        site.clock.date += error_ms
        await trio.sleep(600)
    assert site.registry.applied_index == before


async def test_a_node_that_was_restarted_learns_the_running_time_from_the_others(make_grid, nursery, autojump_clock):
    grid = await make_grid(3)
    await trio.sleep(HOUR / 1000)
    grid[1].ports.registry.restart_clock()
    assert grid[1].ports.registry.time().offset_ms == HOUR
    await nursery.start(run_duties, [Timekeeping(node.ports, Vault(bytes(32))).duty for node in grid.nodes])
    await trio.sleep(3 * limits.clock_look_seconds)
    assert [node.ports.registry.time().offset_ms for node in grid.nodes] == [0, 0, 0]
    assert not entries.clock(grid[0].ports.registry.view()).offset_ms


async def test_a_planned_stop_of_an_idle_node_leaves_no_gap(site):
    site.clock.advance(3 * DAY)
    await Timekeeping(site.ports, site.vault).finish()
    site.registry.restart_clock()
    assert site.registry.time().offset_ms == 0


async def test_a_restart_just_after_the_clock_was_set_forward_ends_no_retention(site):
    await site.registry.propose(LockBucket(site.bucket, LockRules(Mode.COMPLIANCE, days=2)))
    await site.boot(-10 * DAY, off_ms=10 * DAY)
    timekeeping = Timekeeping(site.ports, site.vault)
    stored = await site.put("k")
    site.clock.date, site.error_ms = site.clock.date + 10 * DAY, 0
    await timekeeping.look()
    await timekeeping.finish()
    await site.boot()
    await site.synchronize()
    assert not await site.deletes("k", stored)


@pytest.mark.parametrize("act", ["push_ahead", "boot"])
async def test_the_way_back_revives_no_key_or_session_that_expired_while_the_time_was_ahead(site, act):
    sealed = queries.credential(site.registry.view(), "ANN").sealed_secret
    await site.registry.propose(ChangeKey("BOB", expires_at=Instant(site.clock.now() + 30 * DAY)))
    await getattr(site, act)(3 * YEAR)
    now = site.clock.now()
    await site.registry.propose(CreateKey("BRIEF", sealed, "a" * 64, expires_at=Instant(now + HOUR)))
    session = with_session(site.client, issued_at=now, ends_at=now + HOUR)
    assert (await session("GET", "/")).status == 200
    site.clock.advance(2 * HOUR)
    await site.synchronize()
    brief, bob = (queries.credential(site.registry.view(), name) for name in ("BRIEF", "BOB"))
    assert brief.expires_at <= site.clock.now() < bob.expires_at
    assert b"ExpiredToken" in (await session("GET", "/")).body


async def test_a_smaller_second_jump_revives_no_key_either(site):
    sealed = queries.credential(site.registry.view(), "ANN").sealed_secret
    timekeeping = Timekeeping(site.ports, site.vault)
    for name, error_ms in (("FIRST", 3 * YEAR), ("SECOND", YEAR)):
        site.clock.date += error_ms
        await site.registry.propose(CreateKey(name, sealed, "a" * 64, expires_at=Instant(site.clock.now() + HOUR)))
        await timekeeping.look()
        site.clock.date -= error_ms
        await timekeeping.look()
        assert queries.credential(site.registry.view(), name).expires_at <= site.clock.now()


@pytest.mark.parametrize("act", ["push_ahead", "boot"])
async def test_a_former_secret_that_a_clock_ahead_has_kept_never_comes_back(site, act):
    vault, start = site.vault, site.clock.now()
    await site.registry.propose(RotateKeys(1, bytes(16), b"certificate", b"key"))
    vault.use(1, vault.keys[1], None)
    await rotate_secrets(site.ports, vault, RotateSecrets(("BOB",), keep_seconds=30 * DAY // 1000))
    await site.registry.propose(CreateKey("DAMAGED", b"x" * 40, "a" * 64, generation=1))
    await getattr(site, act)(3 * YEAR)
    (rotated,) = (await rotate_secrets(site.ports, vault, RotateSecrets(("ANN",), keep_seconds=3600))).keys
    await site.synchronize()
    ann, bob = (queries.credential(site.registry.view(), name).sealed_secret for name in ("ANN", "BOB"))
    assert vault.accepted("ANN", ann, start + 3 * YEAR) == (rotated.secret_key,)
    assert len(vault.accepted("BOB", bob, start)) == 2


@pytest.mark.parametrize(("level", "behind_ms"), [(LEVEL, 0), (4, YEAR)])
async def test_schedules_run_by_the_clock_while_another_member_does(make_grid, monkeypatch, level, behind_ms):
    grid = await make_grid(2)
    ports = grid[0].ports
    everyone = [
        replace(each, level=4 if each.id == ports.node else level) for each in members.members(ports.registry.view())
    ]
    monkeypatch.setattr(members, "members", lambda _: everyone)
    now = ports.clock.now()
    reading = Reading(now - YEAR, now)
    ports.registry.time = lambda: reading
    assert schedule_time(ports) == reading.counted - behind_ms
