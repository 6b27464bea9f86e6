"""A write of the journal returns only when every listed mirror has it."""

import errno
import itertools
import os
import shutil
import threading

import pytest

from mys3d import limits
from mys3d.consensus.disk import FileDisk
from mys3d.disks.spindles import Spindle
from mys3d.errors import Unavailable
from tests.consensus.mirrored import failing
from tests.spinning import Bay


def on_write(monkeypatch, actions):
    """Before a journal in one of these places is written, its action runs."""
    write, by_folder = FileDisk.write, {place.journal: action for place, action in actions.items()}

    def wrapped(disk, work):
        by_folder.get(disk.directory, lambda: None)()
        write(disk, work)

    monkeypatch.setattr(FileDisk, "write", wrapped)


def test_one_mirror_is_written_by_the_calling_thread_and_its_errors_pass(one, monkeypatch):
    threads = []
    on_write(monkeypatch, {one.a: lambda: threads.append(threading.current_thread())})
    one.append()
    assert threads == [threading.current_thread()]
    on_write(monkeypatch, {one.a: failing(errno.ENOSPC)})
    with pytest.raises(OSError, match="No space"):
        one.append()
    assert one.lost == {}


async def test_the_mirrors_are_written_at_the_same_time(three, monkeypatch):
    barrier = threading.Barrier(3, timeout=30)
    on_write(monkeypatch, dict.fromkeys(three.listed, barrier.wait))
    three.append()
    three.assert_whole(three.a, three.b, three.c)


async def test_the_reason_of_a_loss_does_not_say_that_the_node_ends(two):
    os.close(two.mirror(two.a).disk._file)
    two.mirror(two.a).disk._file = -1
    two.append()
    assert two.lost == {two.a: f"the journal in {two.a.journal} cannot be written: Bad file descriptor"}


@pytest.mark.parametrize("number", [errno.EIO, errno.ENOSPC])
async def test_mirrors_that_fail_are_recorded_as_lost_before_the_write_returns(three, monkeypatch, number):
    on_write(monkeypatch, {three.a: failing(number), three.c: failing(errno.EROFS)})
    three.append()
    assert three.listed == three.set.places == (three.b,) and "Read-only" in three.lost[three.c]
    three.append()
    three.assert_whole(three.b)


async def test_when_all_fail_none_is_lost(two, monkeypatch):
    on_write(monkeypatch, {two.a: failing(errno.EIO), two.b: failing(errno.EROFS)})
    with pytest.raises(OSError, match="Input/output"):
        two.append()
    two.assert_whole(two.a, two.b)


async def test_too_many_open_files_cost_no_mirror_and_the_next_start_aligns_them(two, monkeypatch):
    with monkeypatch.context() as patch:
        on_write(patch, {two.a: failing(errno.EMFILE)})
        with pytest.raises(OSError, match="Too many"):
            two.append()
    two.stop()
    assert two.start().last == 6
    two.assert_whole(two.a, two.b)


async def test_a_write_fails_when_the_loss_cannot_be_recorded(two, monkeypatch):
    on_write(monkeypatch, {two.b: failing()})
    two.record = failing(errno.EROFS)
    with pytest.raises(OSError, match="Read-only"):
        two.append()


async def test_a_hung_mirror_is_lost_and_not_filled_again_until_its_write_has_ended(two, monkeypatch):
    monkeypatch.setattr(limits, "mirror_hang_seconds", 0.03)
    release = threading.Event()
    with monkeypatch.context() as patch:
        patch.setattr(limits, "mirror_close_seconds", 0.02)
        on_write(patch, {two.a: release.wait})
        two.append()
        assert two.listed == (two.b,) and "has not answered" in two.lost[two.a]
        with pytest.raises(Unavailable, match="its disk hangs"):
            await two.set.add(two.a)
    monkeypatch.setattr(limits, "mirror_hang_seconds", 30.0)
    release.set()
    await two.set.add(two.a)
    two.append()
    two.assert_whole(two.b, two.a)


@pytest.mark.parametrize("part", ["journal", "registry"])
async def test_a_deleted_directory_is_noticed_though_its_files_are_open(two, part):
    two.disk.look()
    assert two.lost == {}
    shutil.rmtree(getattr(two.a, part))
    two.disk.look()
    two.append()
    two.assert_whole(two.b)


async def test_a_journal_that_was_replaced_by_an_older_copy_is_noticed(two, tmp_path):
    shutil.copytree(two.b.journal, tmp_path / "old")
    two.append()
    shutil.rmtree(two.b.journal)
    (tmp_path / "old").rename(two.b.journal)
    two.disk.look()
    two.assert_whole(two.a)


@pytest.mark.parametrize(("seconds", "is_kept"), [(30, True), (limits.spin_up_seconds_max, False)])
async def test_a_mirror_is_waited_for_while_its_disk_may_be_spinning_up(two, monkeypatch, seconds, is_kept):
    monkeypatch.setattr(limits, "mirror_hang_seconds", 0.01)
    monkeypatch.setattr(limits, "mirror_wait_seconds", 0.005)
    bay, others_done = Bay(), threading.Event()
    two.set._mirrors.spindles = bay.spindles
    looks, look = itertools.count(), Spindle.spin_up_seconds

    def counted_look(spindle):
        if next(looks) == 20 and is_kept:  # ten times as long as a hung mirror is waited for
            bay.awake.set()
        return look(spindle)

    def spin_up():
        bay.now += seconds
        others_done.set()
        bay.awake.wait(60)

    monkeypatch.setattr(Spindle, "spin_up_seconds", counted_look)
    on_write(monkeypatch, {two.a: spin_up, two.b: others_done.wait})
    two.append()
    bay.awake.set()
    assert two.listed == ((two.a, two.b) if is_kept else (two.b,))


async def test_the_journal_reports_only_the_spin_ups_of_its_own_disks(two, tmp_path):
    bay = Bay()
    two.set._mirrors.spindles = bay.spindles

    def wait():
        bay.now += 1
        return two.disk.is_spinning_up()

    assert bay.spindles.of(two.b.journal.parent).call(wait)
    assert not bay.spindles.of(tmp_path / "blobs").call(wait)
