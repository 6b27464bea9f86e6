"""A mirror is added while the node writes, cuts its journal, fails and stops."""

import errno
import os
import shutil

import pytest
import trio

from mys3d import limits
from mys3d.consensus import generations
from mys3d.consensus.generation_files import GenerationFiles
from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.mirrors import filling as mirror_filling
from mys3d.consensus.mirrors.filling import Filling
from mys3d.consensus.mirrors.mirror_set import Place, TargetFailed
from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from tests.consensus.mirrored import failing, rows_at, rows_of

STEPS = ("prepare", "copy_rows", "open_rows", "copy_journal", "finish")


def before(monkeypatch, name, action):
    """`action` runs on the loop before each call of this step."""
    step = getattr(Filling, name)

    def wrapped(filling):
        trio.from_thread.run_sync(action)
        step(filling)

    monkeypatch.setattr(Filling, name, wrapped)


def is_empty(place):
    return not any(place.journal.glob("*")) and not GenerationFiles(place.registry).entries()


@pytest.mark.parametrize("is_cut", [False, True])
async def test_a_new_mirror_has_what_was_written_between_all_steps(one, monkeypatch, is_cut):
    def write():
        one.append(2)
        if is_cut:
            one.store.flush()
        one.append(floor=one.last * is_cut)

    monkeypatch.setattr(limits, "mirror_piece_bytes", 4096)
    monkeypatch.setattr(limits, "mirror_merged_batches_max", 2)
    for name in STEPS:
        before(monkeypatch, name, write)
    (one.a.journal / "incarnation").write_bytes(b"mine")
    await one.set.add(one.b)
    await one.set.drop(one.a, verbatim("asked"))
    assert rows_of(one.store.reader()) == rows_at(one.last)
    assert sorted(os.listdir(one.b.journal)) == sorted(os.listdir(one.a.journal))
    one.append()
    one.assert_whole(one.b)


async def test_only_files_of_a_journal_and_a_registry_are_removed_from_the_place(two):
    await two.set.drop(two.b, verbatim("asked"))
    two.append(floor=5)
    kept = [two.b.journal / "notes.log", two.b.registry / "damaged-1"]
    for path in (*kept, two.b.journal / "install", two.b.journal / "00000000000000ff.log"):
        path.write_bytes(b"x")
    await two.set.add(two.b)
    assert all(path.exists() for path in kept)
    kept[0].unlink()
    two.assert_whole(two.a, two.b)


@pytest.mark.slow
async def test_a_failure_of_any_write_to_the_new_disk_leaves_the_set_as_it_was(one, monkeypatch):
    write, left = mirror_filling.write_all, [0]

    def counted(*arguments):
        left[0] -= 1
        (failing() if left[0] == -1 else write)(*arguments)

    monkeypatch.setattr(mirror_filling, "write_all", counted)
    before(monkeypatch, "finish", one.append)
    for count in range(100):
        left[0] = count
        try:
            await one.set.add(one.b)
        except TargetFailed:
            assert one.listed == one.set.places == (one.a,) and is_empty(one.b)
            assert GenerationFiles(one.a.registry).others("g-00000001") == []
        else:
            break
    assert count > 5 and one.lost == {}
    one.assert_whole(one.a, one.b)


@pytest.mark.parametrize("name", STEPS[1:4])
@pytest.mark.slow
async def test_a_cancelled_filling_lists_nothing_and_may_be_repeated(one, monkeypatch, name):
    with monkeypatch.context() as patch, trio.CancelScope() as scope:
        before(patch, name, scope.cancel)
        await one.set.add(one.b)
    one.append()
    assert scope.cancelled_caught and one.listed == (one.a,)
    await one.set.add(one.b)
    one.assert_whole(one.a, one.b)


async def test_nothing_is_written_where_the_disk_of_a_new_mirror_was(one, monkeypatch):
    folder = one.b.journal.parent
    before(monkeypatch, "prepare", folder.rmdir)
    with pytest.raises(TargetFailed, match="No such file"):
        await one.set.add(one.b)
    assert not folder.exists() and one.listed == (one.a,)


@pytest.mark.parametrize("within", [".", "mys3d/registry"])
async def test_a_registry_of_its_own_is_not_filled_into_an_empty_mount_point(one, tmp_path, within):
    (tmp_path / "ssd").mkdir()
    with pytest.raises(Unavailable, match="nothing is mounted"):
        await one.set.add(Place(one.b.journal, tmp_path / "ssd" / within))
    assert list((tmp_path / "ssd").iterdir()) == []


async def test_a_registry_of_its_own_is_filled_again_after_it_was_emptied(one, tmp_path):
    place = Place(one.b.journal, tmp_path / "registry-apart")
    (place.registry / "g-00000001").mkdir(parents=True)
    mirror_filling.empty_place(place)
    await one.set.add(place)
    assert place in one.set.places


async def test_a_disk_without_room_is_refused_before_anything_is_copied(one, monkeypatch):
    monkeypatch.setattr(generations, "free_bytes", lambda _: limits.snapshot_reserve_bytes)
    monkeypatch.setattr(mirror_filling, "write_all", failing())
    with pytest.raises(TargetFailed, match="must be free"):
        await one.set.add(one.b)


async def test_a_filling_that_does_not_keep_up_is_given_up_and_no_write_waits(one, monkeypatch):
    monkeypatch.setattr(limits, "mirror_backlog_bytes_max", 1)
    before(monkeypatch, "open_rows", lambda: (one.append(), one.append()))
    with pytest.raises(TargetFailed, match="does not keep up"):
        await one.set.add(one.b)
    one.assert_whole(one.a)


async def test_a_purge_gives_a_filling_up_and_waits_until_its_files_are_removed(one, monkeypatch):
    waits = []
    before(monkeypatch, "finish", lambda: (one.store.purge(), waits.extend(one.store.unpurged())))
    with pytest.raises(Unavailable, match="purged") as raised:
        await one.set.add(one.b)
    assert raised.type is not TargetFailed
    assert waits == [str(one.b.registry)] and is_empty(one.b) and one.store.unpurged() == ()


@pytest.mark.slow
async def test_a_rotten_journal_is_not_copied_and_the_next_attempt_has_another_source(two):
    (path,) = two.a.journal.glob("*.log")
    with path.open("r+b") as file:
        file.seek(-1, os.SEEK_END)
        file.write(b"?")
    with pytest.raises(Unavailable, match="not whole"):
        await two.set.add(two.c)
    await two.set.add(two.c)
    two.assert_whole(two.b, two.c)


@pytest.mark.slow
async def test_a_source_that_vanishes_fails_only_the_filling(two, monkeypatch):
    before(monkeypatch, "copy_journal", lambda: (shutil.rmtree(two.a.journal), two.disk.look()))
    with pytest.raises(Unavailable):
        await two.set.add(two.c)
    two.append()
    two.assert_whole(two.b)


@pytest.mark.parametrize("name", ["copy_rows", "finish"])
async def test_the_new_disk_is_not_blamed_when_the_only_source_vanishes(one, monkeypatch, name):
    folder = one.a.journal.parent
    away = folder.with_name("away")
    before(monkeypatch, name, lambda: folder.rename(away))
    with pytest.raises(Unavailable) as raised:
        await one.set.add(one.b)
    away.rename(folder)
    assert raised.type is not TargetFailed


async def test_the_new_disk_is_not_blamed_for_a_lack_of_file_descriptors(one, monkeypatch):
    monkeypatch.setattr(mirror_filling, "write_all", failing(errno.EMFILE))
    with pytest.raises(Unavailable) as raised:
        await one.set.add(one.b)
    assert raised.type is not TargetFailed


async def test_a_list_that_may_name_the_new_mirror_is_corrected_before_the_next_write(one, monkeypatch):
    record = one.record

    def half(places, lost):
        record(places, lost)
        one.record = record
        failing(errno.EROFS)()

    one.record = half
    monkeypatch.setattr(limits, "mirror_close_seconds", 0.01)
    with pytest.raises(Unavailable, match="Read-only"):
        await one.set.add(one.b)
    assert one.listed == (one.a, one.b) and not is_empty(one.b)
    one.append()
    one.assert_whole(one.a)


def test_files_of_rows_with_one_name_and_length_are_told_apart(tmp_path) -> None:
    """Two stores number their files alike."""
    found = []
    for name in "ab":
        store = GenerationStore(tmp_path / name)
        store.write([(b"key", name.encode())])
        found += [mirror_filling._ends_of(store.export()), mirror_filling._ends_of(store.export())]
        store.close()
    assert found[0].keys() == found[2].keys() != set()
    assert found[0] == found[1] != found[2]
