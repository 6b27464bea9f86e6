"""A backup copies what is not there yet, and counts only when all of it is there."""

import os
import time
from pathlib import Path

import pytest

from mys3d import limits
from mys3d.backup import format as form
from mys3d.backup import taking
from mys3d.backup.format import Secrets
from mys3d.backup.manifests import backups_in, manifests_in, rows_in
from mys3d.backup.packs import packs_in
from mys3d.backup.places import Folder
from mys3d.errors import Unavailable
from mys3d.filesystem import durable
from mys3d.messages import Message
from mys3d.model.digest import digest_of
from mys3d.model.names import Instant, LogIndex
from mys3d.registry import carried
from mys3d.registry.outcomes import Moment
from mys3d.registry.transaction import Overlay
from tests.backup.conftest import Memory, Origin, quiet, take, verify


async def test_the_second_backup_copies_only_what_is_new(origin: Origin, tmp_path: Path) -> None:
    first, made = take(origin, tmp_path)
    assert (first.objects_count, first.blobs_count, first.new_count, made.lost) == (20, 20, 20, ())
    await origin.store("later", b"one more")
    second, _ = take(origin, tmp_path)
    assert (second.blobs_count, second.new_count, second.new_bytes) == (21, 1, len(b"one more"))


async def test_a_run_that_was_interrupted_goes_on_where_it_stopped(
    origin: Origin, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "backup_read_blobs_max", 5)
    monkeypatch.setattr(limits, "backup_pack_bytes", 1)
    origin.fails_after = 2
    with pytest.raises(KeyboardInterrupt):
        take(origin, tmp_path)
    assert Folder(tmp_path).names(form.BACKUPS) == []
    origin.fails_after = 1_000_000
    again, _ = take(origin, tmp_path)
    assert (again.blobs_count, again.new_count) == (20, 10)


async def test_a_blob_without_copies_is_named_and_the_others_are_kept(origin: Origin, tmp_path: Path) -> None:
    digest = digest_of(b"body 3" * 100)
    del origin.held[digest]
    _, made = take(origin, tmp_path)
    assert made.lost == (digest.hex(),)
    assert sum(len(pack.blobs) for pack in packs_in(Folder(tmp_path))) == 19


async def test_a_manifest_names_only_some_of_many_lost_blobs(origin: Origin, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "backup_lost_blobs_max", 3)
    monkeypatch.setattr(limits, "backup_read_blobs_max", 2)
    for digest in list(origin.held)[:7]:
        del origin.held[digest]
    with taking.working_in(place := Memory(), quiet) as lock:
        work = taking.Backup(origin, Overlay(origin.rows), place, taking.Going(origin, lock), has_blobs=True)
        made = work.write(work.plan(), Secrets("", b"", b""), quiet)
    assert (len(made.lost), work.lost_count) == (3, 7)
    assert [(each.state, each.missing_blobs) for each in verify(place).backups] == [("incomplete", 7)]


async def test_the_cluster_keeps_its_blobs_while_they_are_copied(
    origin: Origin, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(taking, "_HOLD_SECONDS", -1.0)
    take(origin, tmp_path)
    assert origin.holds_count > 20
    monkeypatch.setattr(limits, "gc_hold_ms_max", -1)
    with pytest.raises(Unavailable, match="was held up"):
        taking.Going(origin, None)()


async def test_a_place_that_fails_does_not_make_blobs_count_as_lost(
    origin: Origin, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise Unavailable("the other store is away")

    monkeypatch.setattr(Folder, "put", refuse)
    work = taking.Backup(origin, Overlay(origin.rows), Folder(tmp_path), taking.Going(origin, None), has_blobs=True)
    with pytest.raises(Unavailable, match="the other store"):
        work.write(work.plan(), Secrets("", b"", b""), quiet)


async def test_backups_of_the_same_second_have_two_names(origin: Origin, tmp_path: Path) -> None:
    names = {take(origin, tmp_path, has_blobs=False)[1].name for _ in range(3)}
    assert len(names) == 3 and names == set(manifests_in(Folder(tmp_path)))


async def test_frozen_rows_are_fetched_file_by_file(origin: Origin, tmp_path: Path) -> None:
    taking.fetch_rows(origin, tmp_path, taking.Going(origin, None))
    assert (tmp_path / "1.sst").read_bytes() == b"first" and (tmp_path / "CURRENT").read_bytes() == b"ok"


@pytest.mark.parametrize("has_blobs", [True, False])
async def test_small_bodies_in_rows_become_blobs_unless_they_were_deleted(origin: Origin, has_blobs: bool) -> None:
    rows, place = Overlay(origin.rows), Memory()
    for body in (b"body 3" * 100, b"deleted"):
        carried.add(rows, Moment(LogIndex(1), Instant(0)), carried.Carried(1, digest_of(body), body))
    del origin.held[digest_of(b"body 3" * 100)]  # no volume has it yet
    origin.rows = rows
    _, made = take(origin, place, has_blobs=has_blobs)
    stored = b"".join([*place.data.values(), *(row for _, row in rows_in(place, made.rows))])
    assert (b"body 3" in stored, b"deleted" in stored, made.lost) == (has_blobs, False, ())


async def test_a_backup_waits_for_a_node_that_has_no_room_for_another_frozen_copy(
    origin: Origin, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def hold(*, freezes: bool) -> dict[str, object]:
        raise Unavailable(next(refusals))

    busy = Message("refusals.not-now", node="n1", cause=Message("consensus.snapshots-busy"))
    refusals = iter([busy, "no majority"])
    monkeypatch.setattr(limits, "snapshot_rest_seconds", 0.0)
    monkeypatch.setattr(origin, "hold", hold)
    with pytest.raises(Unavailable, match="no majority"):
        taking.fetch_rows(origin, tmp_path, taking.Going(origin, None))


async def test_a_backup_fails_when_its_disk_was_unmounted_meanwhile(origin: Origin, tmp_path: Path) -> None:
    place = Folder(tmp_path / "usb" / "backup")
    take(origin, place)
    await origin.store("later", b"one more")
    with taking.working_in(place, quiet) as lock:
        work = taking.Backup(origin, Overlay(origin.rows), place, taking.Going(origin, lock), has_blobs=True)
        (tmp_path / "usb").rename(tmp_path / "unplugged")
        with pytest.raises(Unavailable, match="lock of this run is gone"):
            work.write(work.plan(), Secrets("", b"", b""), quiet)
    assert manifests_in(place) == []


async def test_a_backup_fails_when_it_was_held_up_while_it_wrote_its_manifest(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    def put(name: str, data: bytes) -> None:
        now[0] += limits.backup_lock_seconds if name.startswith(form.BACKUPS) else 0
        Memory.put(place, name, data)

    place, now = Memory(), [time.time()]
    monkeypatch.setattr(time, "time", lambda: now[0])
    monkeypatch.setattr(place, "put", put)
    with pytest.raises(Unavailable, match="count it as dead"):
        take(origin, place)


async def test_a_backup_is_dated_by_its_rows_and_not_by_its_end(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, now = Memory(), [1_800_000_000.0]
    monkeypatch.setattr(time, "time", lambda: now[0])
    with taking.working_in(place, quiet) as lock:
        slow = taking.Backup(origin, Overlay(origin.rows), place, taking.Going(origin, lock), has_blobs=True)
        now[0] += 10
        _, fast = take(origin, place)
        now[0] += 10
        made = slow.write(slow.plan(), Secrets("", b"", b""), quiet)
    assert (made.taken_at, manifests_in(place)) == (1_800_000_000_000, [made.name, fast.name])


async def test_the_newest_backup_is_the_last_one_after_the_clock_was_set_back(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, now = Memory(), [2_800_000_000.0]
    monkeypatch.setattr(time, "time", lambda: now[0])
    _, first = take(origin, place)
    now[0] = 1_800_000_000.0
    _, second = take(origin, place)
    assert (second.taken_at, manifests_in(place)) == (1_800_000_000_000, [first.name, second.name])


async def test_the_hold_and_the_lock_are_renewed_after_the_clock_was_set_back(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, now = Memory(), [1_800_000_000.0]
    monkeypatch.setattr(time, "time", lambda: now[0])
    with taking.working_in(place, quiet) as lock:
        going, before = taking.Going(origin, lock), place.data[lock.name]
        now[0] -= 600
        going()
        assert origin.holds_count == 1 and place.data[lock.name] != before


async def test_a_backup_that_is_written_while_another_writes_its_manifest_gets_another_name(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, made = Memory(), []
    monkeypatch.setattr(time, "time", lambda: 1_800_000_000.0)

    def put(name: str, data: bytes) -> None:
        if name.startswith(form.BACKUPS):
            del place.put
            made.append(take(origin, place, has_blobs=False)[1])
        Memory.put(place, name, data)

    place.put = put
    made.insert(0, take(origin, place)[1])
    assert backups_in(place).readable == made


async def test_a_run_that_fetches_its_rows_for_long_keeps_its_place_in_the_order_of_names(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, now = Memory(), [1_800_000_000.0]
    monkeypatch.setattr(time, "time", lambda: now[0])
    with taking.working_in(place, quiet) as lock:
        going = taking.Going(origin, lock)
        now[0] += 10
        _, fast = take(origin, place)
        slow = taking.Backup(origin, Overlay(origin.rows), place, going, has_blobs=True)
        made = slow.write(slow.plan(), Secrets("", b"", b""), quiet)
    assert manifests_in(place) == [made.name, fast.name]


async def test_a_name_that_a_run_of_an_earlier_release_has_taken_meanwhile_is_not_used(origin: Origin) -> None:
    place = Memory()
    with taking.working_in(place, quiet) as lock:
        work = taking.Backup(origin, Overlay(origin.rows), place, taking.Going(origin, lock), has_blobs=True)
        place.put(theirs := form.manifest_file(lock.backup), b"theirs")
        work.write(work.plan(), Secrets("", b"", b""), quiet)
    assert (place.data[theirs], len(manifests_in(place))) == (b"theirs", 2)


async def test_two_runs_that_claim_one_name_at_the_same_moment_get_two(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(time, "time", lambda: 1_800_000_000.0)
    place, origin = Memory(), None
    with taking.working_in(place, quiet) as one, taking.working_in(place, quiet) as other:

        def overtake() -> None:
            place.before_change = quiet
            taking.Going(origin, other)

        place.before_change = overtake
        taking.Going(origin, one)
        assert "" < other.backup < one.backup


async def test_all_that_a_killed_run_has_left_is_synced_before_a_manifest_relies_on_it(
    origin: Origin, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    root, synced = tmp_path / "new" / "backups", set()
    take(origin, root)
    for file in root.glob("**/*.json"):
        file.unlink()

    def note(fd: int) -> None:
        if not any((root / form.BACKUPS).glob("*.json")):
            synced.add(os.fstat(fd).st_ino)

    monkeypatch.setattr(durable, "sync_file", note)
    take(origin, root)
    assert [folder for folder, _, _ in os.walk(tmp_path) if os.stat(folder).st_ino not in synced] == []
