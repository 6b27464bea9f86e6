"""The list and the small files of a running node."""

import errno
import itertools
import math
import shutil
import threading
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgspec
import pytest
import structlog

from mys3d import limits
from mys3d.consensus.mirrors.mirror_list import NOT_WANTED
from mys3d.errors import Unproven
from mys3d.filesystem.durable import write_aside, write_if_mounted
from mys3d.node.identity import founding, rejoining
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors import files
from mys3d.node.mirrors import keeper as keeper_module
from mys3d.node.mirrors.placing import tolerated_in_cluster
from mys3d.node.world import MachineClock, MachineEntropy


def test_a_node_without_mirrors_gets_no_further_file(make_box) -> None:
    box = make_box(2)
    founding.open_identity(box.config, MachineEntropy(), MachineClock())
    keeper = box.keeper()
    keeper.write("cluster.key", b"new")
    keeper.close()
    assert keeper.read("cluster.key") == b"new"
    assert list(box.root.rglob("*mirror*")) == []


def test_a_node_without_mirrors_writes_nothing_into_its_empty_mount_point(make_box) -> None:
    box = make_box(1)
    founding.open_identity(box.config, MachineEntropy(), MachineClock())
    keeper = box.keeper()
    box.unplug(1)
    for work in (
        keeper.audit_folder,
        lambda: keeper.write("charts", b"new"),
        lambda: keeper.describe(box.places, 1, 2, uses_home=True),
    ):
        with pytest.raises(OSError, match="is its disk mounted"):
            work()
    founding.keep_settings(box.config)
    rejoining.note_removal(box.config.data)
    assert list(box.disks[0].iterdir()) == []


def test_a_file_goes_to_every_mirror_and_to_no_other_disk(make_box) -> None:
    box = make_box(3)
    box.with_lists(1).write("cluster.key", b"new")
    assert [(place / "cluster.key").exists() for place in box.places] == [True, True, False]
    assert (box.places[1] / "cluster.key").read_bytes() == b"new"


def test_a_mirror_that_misses_a_file_is_stale_from_then_on(make_box) -> None:
    box = make_box(2)
    keeper = box.with_lists(1)
    box.unplug(1)
    keeper.write("credentials", b"new")
    assert (keeper.read("credentials"), list(keeper.troubles)) == (b"new", [box.places[0]])
    assert keeper.audit_folder() == box.places[1] / "audit"
    box.plug(1)
    assert box.current() == [box.places[1]]


def test_if_no_mirror_takes_a_file_all_stay(make_box) -> None:
    box = make_box(2)
    keeper = box.with_lists(1)
    box.unplug(1, 2)
    with pytest.raises(FileNotFoundError):
        keeper.write("credentials", b"new")
    assert keeper.current == tuple(box.places)


def test_a_start_completes_a_write_that_was_interrupted_between_mirrors(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    (box.places[0] / "credentials").write_bytes(b"new")
    box.keeper()
    assert (box.places[1] / "credentials").read_bytes() == b"new"


def test_a_roster_that_the_first_mirror_has_lost_is_restored_from_another(make_box) -> None:
    box = make_box(2)
    roster = b'{"format": 2, "directories": {}, "added": {"/d3/blobs": null}}'.replace(b"/d3", bytes(box.root / "d3"))
    box.with_lists(1).write(founding.ROSTER_NAME, roster)
    (box.places[0] / founding.ROSTER_NAME).unlink()
    box.keeper()
    assert [(place / founding.ROSTER_NAME).read_bytes() for place in box.places] == [roster] * 2


def test_a_disk_that_goes_while_its_files_are_read_does_not_remove_them_from_the_others(make_box, monkeypatch) -> None:
    box = make_box(2)
    keeper, content = box.with_lists(1), files._content
    keeper.write(founding.ROSTER_NAME, b"the disks")

    def read(path: Path) -> bytes | None:
        if path == box.places[0] / "cluster.key" and path.exists():
            box.unplug(1)
        return content(path)

    monkeypatch.setattr(files, "_content", read)
    keeper.copy_files()
    assert keeper.read(founding.ROSTER_NAME) == b"the disks"


def test_no_write_continues_after_more_failures_at_once_than_are_survived(make_box) -> None:
    box = make_box(4)
    keeper = box.with_lists(1)
    box.unplug(1, 3)
    for _ in range(2):
        with pytest.raises(OSError, match="2 disks failed at once"):
            keeper.record((keeper.place_of(box.places[1]),), {keeper.place_of(box.places[0]): "broken"})
    box.plug(1, 3)
    assert box.keeper().current == (box.places[1],)


@pytest.mark.parametrize("removed_count", [1, 2])
def test_working_disks_that_are_removed_do_not_count_as_failed_beside_a_mirror(make_box, removed_count) -> None:
    box = make_box(5)
    keeper, staying = box.with_lists(1), box.places[:-removed_count]
    box.unplug(1)
    keeper.describe(staying, 1, 2, uses_home=True)
    assert (keeper.current, keeper.disks) == ((box.places[1],), staying[1:])
    keeper.unlock()
    box.plug(1)
    assert box.keeper().current == (box.places[1],)


def test_a_removed_disk_that_has_failed_too_stops_the_node_and_its_mount_point_stays_empty(make_box) -> None:
    box = make_box(4)
    keeper = box.with_lists(1)
    box.unplug(1, 4)
    with pytest.raises(OSError, match="2 disks failed at once"):
        keeper.describe(box.places[:3], 1, 2, uses_home=True)
    assert list(box.disks[3].iterdir()) == []


def test_an_image_that_was_taken_during_a_run_is_stale_after_it(make_box) -> None:
    box = make_box(2)
    keeper = box.with_lists(1)
    shutil.copy(box.places[0] / finding.LIST_NAME, box.root / "image")
    keeper.close()
    shutil.copy(box.root / "image", box.places[0] / finding.LIST_NAME)
    assert box.current() == [box.places[1]]


def test_no_write_continues_on_a_mirror_that_has_left_the_list(make_box) -> None:
    box = make_box(2)
    keeper = box.with_lists(1)
    first, second = keeper.places
    keeper.keep_only(box.places[0])
    with pytest.raises(OSError, match="last mirror"):
        keeper.record((second,), {first: "its journal has failed"})
    assert box.current() == [box.places[0]]


def test_a_file_is_missing_only_if_a_mounted_mirror_lacks_it(make_box) -> None:
    box = make_box(2)
    keeper = box.with_lists(1)
    (box.places[1] / "credentials").mkdir()  # reading it fails
    with pytest.raises(FileNotFoundError):
        keeper.read("credentials")
    box.unplug(1, 2)
    with pytest.raises(OSError, match="is its disk mounted") as raised:
        keeper.read("credentials")
    assert not isinstance(raised.value, FileNotFoundError)


def test_a_roster_is_not_taken_for_missing_while_an_unreadable_mirror_may_have_it(make_box) -> None:
    box = make_box(2)
    keeper = box.with_lists(1)
    keeper.write(founding.ROSTER_NAME, b"{}")
    for place in box.places:
        (place / founding.ROSTER_NAME).unlink()
    (box.places[1] / founding.ROSTER_NAME).mkdir()  # reading it fails
    with pytest.raises(IsADirectoryError):
        keeper.read(founding.ROSTER_NAME)


@pytest.mark.parametrize("number", [errno.EIO, errno.EMFILE])
def test_the_last_roster_is_not_removed_because_its_mirror_was_not_read_once(make_box, monkeypatch, number) -> None:
    box, read_all = make_box(2), files.read_all
    keeper = box.with_lists(1)
    keeper.write(founding.ROSTER_NAME, b"{}")
    (box.places[0] / founding.ROSTER_NAME).unlink()

    def failing(place: Path) -> files.Contents:
        if place == box.places[1]:
            raise OSError(number, "not now")
        return read_all(place)

    with monkeypatch.context() as patched, pytest.raises(OSError, match="not now"):
        patched.setattr(files, "read_all", failing)
        keeper.copy_files()
    keeper.copy_files()
    assert (box.places[0] / founding.ROSTER_NAME).read_bytes() == b"{}"


def test_a_roster_that_is_gone_from_all_mirrors_is_reported_once(make_box) -> None:
    box = make_box(2)
    box.with_lists(1).write(founding.ROSTER_NAME, b"{}")
    box.unplug(2)
    (box.places[0] / founding.ROSTER_NAME).unlink()
    with structlog.testing.capture_logs() as said:
        box.keeper().copy_files()
    assert [line["file"] for line in said if "no mirror in use" in line["event"]] == [founding.ROSTER_NAME]


def test_a_roster_that_is_put_back_into_one_mirror_is_kept(make_box) -> None:
    box, saved = make_box(2), b'{"format": 1, "directories": {}}'
    box.with_lists(1)
    (box.places[0] / founding.ROSTER_NAME).write_bytes(saved)
    box.keeper()
    assert [(place / founding.ROSTER_NAME).read_bytes() for place in box.places] == [saved, saved]


def test_no_mirror_is_given_up_for_one_whose_disk_has_gone(make_box) -> None:
    box = make_box(3)
    keeper = box.with_lists(2)
    box.unplug(1)
    assert not keeper.keep_only(box.places[0])
    assert box.current() == box.places[1:]


def test_no_write_continues_without_a_mirror_that_a_failed_change_may_have_listed(make_box, monkeypatch) -> None:
    box = make_box(3)
    keeper = box.with_lists(1)
    before, added = tuple(keeper.places), keeper.place_of(box.places[2])

    def write(path: Path, data: bytes, proof: Path) -> None:
        if path == box.places[0] / finding.LIST_NAME and b'"proposed":null' in data:
            raise OSError(errno.EMFILE, "Too many open files")
        write_if_mounted(path, data, proof)

    with monkeypatch.context() as patched, pytest.raises(OSError, match="Too many"):
        patched.setattr("mys3d.node.mirrors.keeper.write_if_mounted", write)
        keeper.record((*before, added), {})
    assert box.places[2] in box.current()
    with pytest.raises(OSError, match="Too many"):
        keeper.record(before, {added: "it could not be listed"})


def test_a_disk_whose_mirror_hangs_is_not_waited_for_again(make_box, monkeypatch) -> None:
    box = make_box(2)
    keeper, hang, require_list = box.with_lists(1), threading.Event(), files.require_list
    monkeypatch.setattr(limits, "mirror_files_seconds", math.inf)
    monkeypatch.setattr(limits, "mirror_doubted_seconds", 0.01)
    monkeypatch.setattr(
        files, "require_list", lambda place: hang.wait() if place == box.places[0] else require_list(place)
    )
    keeper.record((keeper.place_of(box.places[1]),), {keeper.place_of(box.places[0]): "it hangs"})
    assert keeper.disks == [box.places[1]]


def test_an_added_disk_that_hangs_is_left_out(make_box, monkeypatch, tmp_path) -> None:
    box = make_box(2)
    keeper, hang, added = box.with_lists(1), threading.Event(), tmp_path / "added"
    added.mkdir()
    monkeypatch.setattr(limits, "mirror_flush_seconds", 0.01)
    monkeypatch.setattr(
        "mys3d.node.mirrors.keeper.write_aside",
        lambda path, data: hang.wait() if path.parent == added else write_aside(path, data),
    )
    keeper.describe([*box.places, added], 1, 2, uses_home=True)
    hang.set()
    assert (keeper.disks, list(keeper.troubles)) == (box.places, [added])


@pytest.mark.parametrize("rotten", [0, 1])
@pytest.mark.parametrize("was_rotated", [False, True])
def test_a_rotten_key_is_replaced_by_the_good_one(make_box, rotten, was_rotated) -> None:
    box = make_box(2)
    keeper = box.with_lists(1)
    if was_rotated:
        keeper.write("cluster.key", b"k" * 32)
    good = keeper.read("cluster.key")
    (box.places[rotten] / "cluster.key").write_bytes(bytes([good[0] ^ 1]) + good[1:])
    box.keeper()
    assert [(place / "cluster.key").read_bytes() for place in box.places] == [good, good]


@pytest.mark.parametrize("rotten", [0, 1])
def test_a_roster_in_which_a_digit_has_rotted_is_replaced_by_the_good_one(make_box, rotten) -> None:
    """It can still be read, and would make a sound disk look like a wrong one."""
    box = make_box(2)
    good = b'{"format": 1, "directories": {"/d2/blobs": "%s"}}' % (b"50" * 16)
    box.with_lists(1).write(founding.ROSTER_NAME, good)
    (box.places[rotten] / founding.ROSTER_NAME).write_bytes(good.replace(b"50", b"70", 1))
    with structlog.testing.capture_logs() as said:
        box.keeper()
    assert [(line["path"], line["files"]) for line in said] == [(str(box.places[rotten]), [founding.ROSTER_NAME])]
    assert [(place / founding.ROSTER_NAME).read_bytes() for place in box.places] == [good, good]


def test_a_full_system_disk_does_not_make_the_loss_of_a_disk_fatal(make_box, monkeypatch) -> None:
    box = make_box(2)
    box.with_lists(1)

    def write(path: Path, data: bytes) -> None:
        if path.parent == box.config.state:
            raise OSError(errno.ENOSPC, "no space left")
        write_aside(path, data)

    monkeypatch.setattr("mys3d.node.mirrors.keeper.write_aside", write)
    keeper = box.keeper()
    box.unplug(1)
    keeper.write("credentials", b"new")
    assert keeper.current == (box.places[1],)


def test_a_disk_that_failed_since_it_was_looked_at_is_not_listed_as_new(make_box) -> None:
    box = make_box(3)
    keeper = box.with_lists(2)
    box.unplug(1)
    keeper.write("scrub.json", b"{}")
    keeper.describe(box.places, 2, 3, uses_home=True)
    assert list(box.disks[0].iterdir()) == []


def test_a_surplus_mirror_does_not_make_a_start_without_the_note_need_every_disk(make_box) -> None:
    box = make_box(4)
    box.with_lists(2)
    keeper = box.keeper()
    keeper.record(tuple(map(keeper.place_of, box.places)), {})
    box.unplug(2), box.lose_note()
    assert box.keeper().current == (box.places[0], *box.places[2:])


@pytest.mark.parametrize(("count", "survive"), [(3, 2), (4, 1), (4, 2), (6, 1)])
def test_a_node_of_a_cluster_outlasts_two_disks_on_its_other_mirror(make_box, count, survive) -> None:
    box = make_box(count)
    box.with_lists(1)
    keeper = box.keeper()
    keeper.describe(box.places, tolerated_in_cluster(survive, count), 1, uses_home=True)
    box.unplug(1, 3)
    keeper.record((keeper.place_of(box.places[1]),), {keeper.place_of(box.places[0]): "it failed"})
    box.lose_note()
    assert keeper.current == box.keeper().current == (box.places[1],)


def test_an_unlisted_disk_is_not_listed_again_before_its_pause_is_over(make_box) -> None:
    """Its blob directory may not have noticed yet that the data directory is an empty mount point."""
    box = make_box(3)
    keeper = box.with_lists(1)
    keeper.record(tuple(map(keeper.place_of, box.places)), {})
    keeper.give_up(box.places[:1], NOT_WANTED)
    box.unplug(1)
    keeper.unlist(box.places[0], "no list")
    keeper.describe(box.places, 1, 2, uses_home=True)
    assert (keeper.disks, list(box.disks[0].iterdir())) == (box.places[1:], [])


@pytest.mark.parametrize("writes_count", range(7))
def test_a_disk_that_returns_after_it_was_unlisted_proves_no_stale_mirror(make_box, monkeypatch, writes_count) -> None:
    """The node crashes after so many of the six writes of the change."""
    box, counter = make_box(3), itertools.count()
    keeper = box.with_lists(1)
    keeper.unlist(box.places[0], "no list")
    assert keeper.disks == box.places, "a current mirror stays"
    box.unplug(3)

    def crashing(write, *args) -> None:
        return write(*args) if next(counter) < writes_count else 1 / 0

    with monkeypatch.context() as patched, suppress(ZeroDivisionError):
        for name, write in (("write_aside", write_aside), ("write_if_mounted", write_if_mounted)):
            patched.setattr(keeper_module, name, partial(crashing, write))
        keeper.unlist(box.places[2], "no list")
    box.plug(3)
    assert box.keeper().current == tuple(box.places[:2])
    box.unplug(1)
    assert box.keeper().current == (box.places[1],)
    box.plug(1), box.unplug(2), box.lose_note()
    with pytest.raises(Unproven):
        box.keeper()


def test_another_disk_at_a_listed_path_is_neither_emptied_nor_overwritten(make_box) -> None:
    box = make_box(3)
    box.with_lists(1)
    keeper, path = box.keeper(), box.places[2] / finding.LIST_NAME
    keeper.require_listed(box.places[2])
    path.write_bytes(theirs := finding.packed(msgspec.structs.replace(finding.read(path), disk="of another node")))
    with pytest.raises(OSError, match="another disk"):
        keeper.require_listed(box.places[2])
    keeper.renew()
    assert path.read_bytes() == theirs and box.places[2] not in keeper.disks
