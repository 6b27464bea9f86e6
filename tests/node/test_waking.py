"""One disk that spins up wakes the others, and the first request after a pause does not block the loop."""

import os
import threading
from types import SimpleNamespace

import pytest
import trio

from mys3d import limits
from mys3d.node import waking
from mys3d.node.waking import Waking, are_tables_cached
from mys3d.runtime.spin_ups import Rotation, spin_ups
from tests.blobs.machine import until
from tests.spinning import Bay


@pytest.mark.parametrize(("kind", "probe_seconds"), [("call", 3600.0), ("probe", 0.01)])
async def test_a_call_that_waits_for_one_disk_wakes_all_and_is_reported(
    tmp_path, nursery, monkeypatch, kind, probe_seconds
):
    monkeypatch.setattr(limits, "spin_up_look_seconds", 0.01)
    monkeypatch.setattr(limits, "disk_probe_seconds", probe_seconds)
    bay, folders, entered = Bay(), [tmp_path / name for name in ("a", "b", "ssd")], threading.Event()
    await nursery.start(Waking("n1", bay.spindles, lambda: folders, list).run)
    assert spin_ups().own() is Rotation.RESTING and not spin_ups().is_any()

    def read():
        entered.set()
        bay.awake.wait(60)

    nursery.start_soon(trio.to_thread.run_sync, getattr(bay.spindles.of(folders[0]), kind), read)
    await until(entered.is_set)
    bay.now += limits.spin_up_others_seconds
    await until(lambda: len(bay.touched) == 2)
    assert spin_ups().own() is Rotation.SPINNING_UP and spin_ups().is_at("n1")
    bay.awake.set()
    await until(lambda: spin_ups().own() is Rotation.AWAKE)
    assert sorted(bay.touched) == folders[:2]


async def test_a_call_that_began_before_the_watch_is_noticed(tmp_path, nursery, monkeypatch):
    monkeypatch.setattr(limits, "spin_up_look_seconds", 0.01)
    monkeypatch.setattr(limits, "disk_probe_seconds", 3600.0)
    bay = Bay()
    nursery.start_soon(trio.to_thread.run_sync, bay.spindles.of(tmp_path / "a").call, bay.awake.wait, 60)
    await until(bay.spindles.has_calls)
    bay.now += limits.spin_up_notice_seconds
    await nursery.start(Waking("n1", bay.spindles, list, list).run)
    await until(lambda: spin_ups().is_at("n1"))
    bay.awake.set()


@pytest.mark.parametrize(
    ("registry", "is_cached", "wakes"), [("a", False, True), ("a", True, False), ("ssd", False, False)]
)
async def test_a_request_wakes_the_disks_only_if_its_lookups_may_need_them(
    tmp_path, monkeypatch, registry, is_cached, wakes
):
    monkeypatch.setattr(waking, "are_tables_cached", lambda _: is_cached)
    monkeypatch.setattr(limits, "spin_up_others_seconds", 60)
    bay, folders = Bay(), [tmp_path / registry, tmp_path / "b"]
    bay.awake.set()
    bay.spindles.of(folders[0]).classify()
    node = Waking("n1", bay.spindles, lambda: folders, lambda: (folders[0], folders[0]))
    await node.before_lookups()
    bay.now += limits.lookup_pause_seconds
    await node.before_lookups()  # it follows another request closely
    assert sorted(bay.touched) == (folders if wakes else [])


async def test_a_steady_flow_of_requests_does_not_put_off_the_check(tmp_path, monkeypatch):
    checks, bay = [], Bay()
    monkeypatch.setattr(waking, "are_tables_cached", lambda folder: checks.append(folder) or True)
    monkeypatch.setattr(limits, "spin_up_others_seconds", 3600)
    monkeypatch.setattr(waking, "trio", SimpleNamespace(**vars(trio) | {"current_time": lambda: bay.now}))
    node = Waking("n1", bay.spindles, list, lambda: (tmp_path, tmp_path))
    for _ in range(9):
        await node.before_lookups()
        bay.now += limits.lookup_pause_seconds / 4
    assert len(checks) == 3


def test_tables_count_as_cached_only_if_all_their_pages_are(tmp_path, monkeypatch):
    (tmp_path / "1.sst").write_bytes(bytes(limits.MIB + 10))
    cached_bytes = limits.MIB + 10
    monkeypatch.setattr(os, "RWF_NOWAIT", 8, raising=False)  # some builds of Python lack it
    monkeypatch.setattr(os, "preadv", lambda _, rooms, start, __: min(len(rooms[0]), cached_bytes - start))
    assert are_tables_cached(tmp_path)
    cached_bytes -= 1
    assert not are_tables_cached(tmp_path)
