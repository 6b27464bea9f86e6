"""No removal runs while a backup is made, and no backup begins during a removal."""

import errno
import os
from pathlib import Path

import pytest

from mys3d import limits
from mys3d.backup import lock as locks
from mys3d.backup.lock import Lock, locked, wait_for_removal
from mys3d.backup.places import Folder
from mys3d.errors import Unavailable


def test_each_run_sees_the_others_while_they_are_at_work(tmp_path: Path) -> None:
    place = Folder(tmp_path)
    with locked(place, "copying") as mine, locked(place, "removing") as other:
        assert other.name in mine.others()[0] and mine.name in other.others()[0]
        assert mine.others("removing") and not other.others("removing")
    assert place.names("") == []


def test_a_backup_waits_until_nothing_is_removed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    place, told = Folder(tmp_path), list[str]()
    other, mine = Lock(place, "removing"), Lock(place, "copying")
    other.renew()
    looks = iter([lambda: None, lambda: place.remove(other.name)])
    monkeypatch.setattr(locks.time, "sleep", lambda _: next(looks)())
    wait_for_removal(mine, told.append)
    assert len(told) == 1 and other.name in told[0]


def test_a_run_that_was_silent_for_long_counts_as_dead_and_knows_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, now = Folder(tmp_path), [1_000_000.0]
    monkeypatch.setattr(locks.time, "time", lambda: now[0])
    sleeper, other = Lock(place, "copying"), Lock(place, "removing")
    sleeper.renew()
    now[0] += limits.backup_lock_seconds / 2
    sleeper.renew()
    os.utime(tmp_path / sleeper.name, (0, 0))
    now[0] += limits.backup_lock_seconds - 1
    other.renew()
    assert other.others()
    with pytest.raises(Unavailable, match="count it as dead"):
        sleeper.renew()
    now[0] += 1
    assert not other.others()


@pytest.mark.parametrize("years", [-3, 3])
def test_a_lock_is_not_dead_because_a_machine_has_a_wrong_clock(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, years: int
) -> None:
    place, wrong = Folder(tmp_path), locks.time.time() + years * 365 * 86_400
    with locked(place, "copying") as running:
        monkeypatch.setattr(locks.time, "time", lambda: wrong)
        with locked(place, "removing") as mine:
            locks.remove_dead_locks(mine)
            assert running.name in mine.others()[0]
        assert locks.damaged_locks(place) == []


@pytest.mark.parametrize("data", [b"{}", b"", b'{"at": 1, "host": "\xff"}'])
def test_a_damaged_lock_counts_by_the_date_of_its_file(tmp_path: Path, data: bytes) -> None:
    place, file = Folder(tmp_path), f"{locks.LOCKS}copying-1"
    place.put(file, data)
    with locked(place, "copying") as lock:
        locks.remove_dead_locks(lock)
        assert (lock.others(), locks.damaged_locks(place)) == ([f"an unknown run ({file})"], [file])
        os.utime(tmp_path / file, (0, 0))
        assert lock.others() == []
        locks.remove_dead_locks(lock)
    assert place.names("") == []


def test_a_lock_that_was_left_in_the_future_does_not_block_for_years(tmp_path: Path) -> None:
    place, file, future = Folder(tmp_path), f"{locks.LOCKS}removing-1", locks.time.time() + 10**8
    place.put(file, b'{"at": %d, "host": "h"}' % future)
    os.utime(tmp_path / file, (future, future))
    with locked(place, "copying") as lock:
        assert lock.others() == []


def test_a_key_that_may_not_delete_leaves_dead_locks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(name: str) -> None:
        raise Unavailable(f"could not delete {name}: AccessDenied")

    place, file = Folder(tmp_path), f"{locks.LOCKS}copying-1"
    place.put(file, b'{"at": 1, "host": "h"}')
    os.utime(tmp_path / file, (0, 0))
    monkeypatch.setattr(place, "remove", refuse)
    with locked(place, "copying") as lock:
        locks.remove_dead_locks(lock)
    assert file in place.names("")


def test_a_run_whose_lock_a_removal_takes_for_dead_finds_that_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, now = Folder(tmp_path), [1_000_000.0]
    monkeypatch.setattr(locks.time, "time", lambda: now[0])
    with locked(place, "copying") as lock:
        os.utime(tmp_path / lock.name, (0, 0))  # a network file system may take the date from the client
        now[0] += limits.backup_lock_seconds  # the clock of another machine
        with locked(place, "removing") as other:
            assert other.others() == []
        now[0] += 2 * limits.backup_lock_renewal_seconds - limits.backup_lock_seconds
        with pytest.raises(Unavailable, match="lock of this run is gone"):
            lock.renew()


def test_an_empty_lock_is_not_used_where_earlier_releases_would_take_it_for_dead(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, put, later = Folder(tmp_path), Folder.put, locks.time.time() + limits.backup_lock_seconds

    def put_without_room(self: Folder, name: str, data: bytes) -> None:
        if data:
            raise OSError(errno.ENOSPC, "No space left on device")
        put(self, name, data)

    monkeypatch.setattr(Folder, "put", put_without_room)
    with locked(place, "removing") as lock:
        assert place.get(lock.name) == b""
    monkeypatch.setattr(locks.time, "time", lambda: later)
    with pytest.raises(OSError, match="No space"), locked(place, "removing"):
        pass
    assert place.names("") == []
