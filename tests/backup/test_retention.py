"""`--keep` never removes the last good backup."""

import errno
import time
from unittest.mock import ANY

import pytest
from msgspec.structs import replace

from mys3d.backup import files
from mys3d.backup import format as form
from mys3d.backup.lock import locked
from mys3d.backup.manifests import backups_in, manifests_in
from mys3d.backup.packs import packs_in
from mys3d.backup.retention import Removal, foresee, keep_newest, remove_backups
from mys3d.model.digest import digest_of
from mys3d.registry.memory import MemoryRows
from mys3d.registry.transaction import Overlay
from tests.backup.conftest import Memory, Origin, as_release_0_2, damage, planned, run, states, take


def pack_with(place: Memory, body: bytes) -> str:
    return next(pack.file for pack in packs_in(place) if digest_of(body) in dict(pack.blobs))


async def test_a_prune_frees_a_destination_that_has_no_byte_left(
    three: Memory, monkeypatch: pytest.MonkeyPatch
) -> None:
    *old, newest = manifests_in(three)
    roomy, capacity = Memory(three.data), sum(map(len, three.data.values()))

    def put(name: str, data: bytes) -> None:
        if sum(map(len, three.data.values())) + len(data) > capacity:
            raise OSError(errno.ENOSPC, "No space left on device")
        three.data[name] = data

    monkeypatch.setattr(three, "put", put)
    monkeypatch.setattr(time, "time", lambda: 0.0)  # the date of all files in memory
    assert remove_backups(three, old).removed_bytes == remove_backups(roomy, old).removed_bytes > 0
    assert (manifests_in(three), states(three)) == ([newest], ["complete"])


async def test_blobs_stay_while_another_run_is_at_work(three: Memory, origin: Origin) -> None:
    names = manifests_in(three)
    expected = foresee(three, origin.rows, planned(origin, three), 2)
    _, made = take(origin, three)
    packs = three.names(form.PACKS)
    with locked(three, "removing"):
        assert keep_newest(three, made, 2) == Removal([], 0, ANY)
        assert manifests_in(three) == [*names, made.name]
    with locked(three, "copying") as lock:
        removal = keep_newest(three, made, 2)
        assert lock.name in removal.waits_for and removal.removed == expected.removed == names[:2]
        assert three.names(form.PACKS) == packs
    assert keep_newest(three, made, 2).removed_bytes == expected.removed_bytes > 0
    assert (manifests_in(three), states(three)) == ([names[2], made.name], ["complete"] * 2)


async def test_a_backup_that_reuses_unnoticed_damage_replaces_no_good_one(three: Memory, origin: Origin) -> None:
    damage(three, file := pack_with(three, b"the last one" * 100))
    names = manifests_in(three)
    removal = keep_newest(three, take(origin, three)[1], 1)
    assert (removal.removed, removal.damaged, removal.is_new_complete) == (names[:1], (file,), False)
    assert states(three) == ["complete", "incomplete", "incomplete"]
    removal = keep_newest(three, take(origin, three)[1], 1)
    assert (len(removal.removed), removal.is_new_complete, states(three)) == (3, True, ["complete"])


async def test_a_backup_with_lost_blobs_does_not_count(one: Memory, origin: Origin) -> None:
    await origin.store("new", b"lost")
    del origin.held[digest_of(b"lost")]
    take(origin, one)
    await origin.store("new", b"good")
    assert keep_newest(one, take(origin, one)[1], 2).removed == []
    assert len(keep_newest(one, take(origin, one)[1], 2).removed) == 2


async def test_only_what_this_run_has_not_seen_is_read(one: Memory, origin: Origin) -> None:
    await origin.store("new", b"new")
    _, made, repair = run(origin, one)
    one.read.clear()
    assert len(keep_newest(one, made, 1, repair.catalog.verified).removed) == 1
    assert not any(file.startswith(form.PACKS) for file in one.read)


async def test_other_clusters_kinds_and_newer_software_keep_their_backups(one: Memory, origin: Origin) -> None:
    (first,) = backups_in(one).readable
    for other in (replace(first, name="1", cluster_id=b"other"), replace(first, name="2", has_blobs=False)):
        files.write_pair(one, form.manifest_file(other.name), form.write_manifest(other))
    files.write_pair(one, form.manifest_file("3"), form.write_manifest(replace(first, name="3", level=99)))
    _, made = take(origin, one)
    with pytest.raises(form.NewerBackup):
        keep_newest(one, made, 1)
    files.remove_pair(one, form.manifest_file("3"))
    assert keep_newest(one, made, 1).removed == [first.name]


async def test_a_damaged_manifest_of_this_cluster_ages_like_others(one: Memory, origin: Origin) -> None:
    as_release_0_2(one)
    (name,) = manifests_in(one)
    damage(one, form.manifest_file(name))
    removal = keep_newest(one, take(origin, one)[1], 2)
    assert (removal.removed, removal.held_for) == ([], (name,))
    removal = keep_newest(one, take(origin, one)[1], 2)
    assert (removal.removed, removal.held_for, one.names(form.HELD)) == ([name], (), [])


@pytest.mark.parametrize("is_changed", [False, True])
async def test_two_runs_that_end_together_leave_a_backup(
    one: Memory, origin: Origin, is_changed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    _, first = take(origin, one)
    monkeypatch.setattr(time, "time", lambda: first.taken_at / 1000 + 1)
    if is_changed:
        await origin.store("new", b"new")
    _, second = take(origin, one)
    keep_newest(one, first, 1)
    assert keep_newest(one, second, 1).is_new_complete
    assert (manifests_in(one), states(one)) == ([second.name], ["complete"])


async def test_nothing_is_removed_when_the_new_manifest_is_damaged(one: Memory, origin: Origin) -> None:
    _, made = take(origin, one)
    for file in files.both(form.manifest_file(made.name)):
        damage(one, file)
    before = dict(one.data)
    assert not keep_newest(one, made, 1).is_new_complete
    assert one.data == before


async def test_a_manifest_that_was_unreadable_for_a_moment_is_not_given_up_unchecked(
    one: Memory, origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    as_release_0_2(one)
    (name,) = manifests_in(one)
    await origin.store("new", b"new")
    _, made = take(origin, one)
    damage(one, pack_with(one, b"new"))
    failures = iter([b"", b""])
    get, file = one.get, form.manifest_file(name)
    monkeypatch.setattr(one, "get", lambda each: next(failures, get(each)) if each == file else get(each))
    assert keep_newest(one, made, 1).removed == []
    assert states(one) == ["complete", "incomplete"]


async def test_damage_that_is_found_while_space_is_freed_makes_the_backup_incomplete(
    one: Memory, origin: Origin
) -> None:
    for number in range(1, 20):
        await origin.store(f"k{number}", b"%d" % number)
    _, made = take(origin, one)
    damage(one, file := pack_with(one, body := b"body 0" * 100), at=one.data[file].index(body))
    removal = keep_newest(one, made, 1)
    assert (removal.damaged, removal.is_new_complete, states(one)) == ((file,), False, ["incomplete"])


async def test_a_slow_run_leaves_the_later_state_that_a_faster_one_has_written(one: Memory, origin: Origin) -> None:
    (first,) = backups_in(one).readable
    frozen = Overlay(MemoryRows(origin.rows.scan(b"", b"\xff")))
    await origin.store("new", b"new")
    _, fast = take(origin, one)
    origin.rows = frozen
    assert foresee(one, frozen, planned(origin, one), 1).removed == [first.name]
    _, slow = take(origin, one)
    assert keep_newest(one, slow, 1).removed == [first.name]
    assert (manifests_in(one), states(one)) == ([fast.name, slow.name], ["complete"] * 2)


async def test_no_backup_is_removed_for_runs_that_are_dated_before_it(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, made = Memory(), []

    def back_up(day: int) -> Removal:
        monkeypatch.setattr(time, "time", lambda: day * 86_400.0)
        expected = foresee(place, origin.rows, planned(origin, place), 2)
        made.append(take(origin, place)[1].name)
        removal = keep_newest(place, backups_in(place).readable[-1], 2)
        assert (removal.removed, removal.dated_later) == (expected.removed, expected.dated_later)
        return removal

    assert not any(back_up(day).removed for day in (100, 101, 1, 2))
    assert back_up(3).removed == [made[2]], "the runs with a wrong date replace each other"
    assert back_up(102).removed == [made[0], made[3]] and made[1] in manifests_in(place)
    assert back_up(103).removed == [made[1], made[4]]


async def test_a_backup_that_a_jump_of_the_clock_has_caused_replaces_none(origin: Origin) -> None:
    place, now = Memory(), int(1000 * time.time())

    def back_up(ahead_days: int, counted_days: float | None) -> list[str]:
        counted_at = 0 if counted_days is None else now + int(counted_days * 86_400_000)
        made = take(origin, place)[1]
        made = replace(made, taken_at=now + ahead_days * 86_400_000, counted_at=counted_at, every_seconds=86_400)
        files.remove_pair(place, form.manifest_file(made.name))
        files.write_pair(place, form.manifest_file(made.name), form.write_manifest(made))
        return keep_newest(place, made, 1).removed

    assert back_up(0, None) == back_up(900, 0.1) == back_up(1800, 0.2) == []
    assert len(back_up(1801, 1.2)) == 3
