"""A node starts only from disks that are proven to be current, or on its operator's word."""

import shutil
from contextlib import closing
from dataclasses import replace

import msgspec
import pytest

from mys3d.consensus.disk import FileDisk
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors.keeper import Keeper
from mys3d.node.mirrors.starting import Unproven, choose, newest
from mys3d.node.ownership.survey import survey_for
from mys3d.peers import identity as identities
from tests.consensus.mirrored import work


def stale_first_disk(make_box):
    """Two disks, of which the node has gone on with the second. Only the first is there now."""
    box = make_box(2)
    box.with_lists(1)
    box.unplug(1)
    box.keeper()
    box.plug(1), box.unplug(2)
    return box


def refusal_of(box, **changes) -> Unproven:
    with pytest.raises(Unproven) as raised:
        box.keeper(**changes)
    return raised.value


def test_the_remaining_mirror_stands_in_for_the_data_directory(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    box.unplug(1)
    config = choose(box.config).config
    assert (config.data, config.registry_path) == (box.places[1], box.places[1] / "registry")
    assert config.named_data == box.disks[0]
    assert list(box.disks[0].iterdir()) == []


def test_a_stale_disk_alone_is_refused_with_and_without_the_note(make_box) -> None:
    box = stale_first_disk(make_box)
    expected = f"out of date: the current metadata is on the disks that were at {box.disks[1] / 'blobs'}"
    assert expected in str(refusal_of(box))
    box.lose_note()
    assert "may be out of date" in str(refusal_of(box))


def test_the_word_of_the_operator_counts_once(make_box) -> None:
    box = stale_first_disk(make_box)
    number = refusal_of(box).number
    assert f"--accept-data-loss {number}" in refusal_of(box, accepted_loss=number + 1).remedy
    assert box.keeper(accepted_loss=number).current == (box.places[0],)
    assert not choose(box.config).is_forced
    assert survey_for(box.config).found.evidence.newest.number != number


def test_a_single_node_keeps_all_current_mirrors_when_its_start_is_forced(make_box) -> None:
    box = make_box(3)
    box.with_lists(2)
    box.unplug(3), box.lose_note()
    assert box.keeper(accepted_loss=refusal_of(box).number).current == tuple(box.places[:2])
    assert choose(box.config).mirrors == tuple(box.places[:2])


def test_a_crash_before_a_forced_list_has_reached_all_disks_leaves_a_mirror(make_box, monkeypatch) -> None:
    box = make_box(4)
    box.with_lists(1)
    box.unplug(1, 4), box.lose_note()
    number, to_disks = refusal_of(box).number, Keeper.to_disks

    def crashing(keeper: Keeper, disks: dict[str, str], *lists: object) -> None:
        to_disks(keeper, {disk: path for disk, path in disks.items() if path == str(box.places[2])}, *lists)
        raise SystemExit

    with monkeypatch.context() as patched, pytest.raises(SystemExit):
        patched.setattr(Keeper, "to_disks", crashing)
        box.keeper(accepted_loss=number)
    assert survey_for(box.config).found.best == box.places[1]


def test_the_disk_that_had_the_newer_writes_is_not_overwritten_when_it_returns(make_box) -> None:
    box = stale_first_disk(make_box)
    box.keeper(accepted_loss=refusal_of(box).number)
    box.plug(2)
    assert "cannot be merged" in str(refusal_of(box))
    box.unplug(1)
    assert box.keeper(accepted_loss=refusal_of(box).number).current == (box.places[1],)


def test_without_any_mirror_there_is_nothing_to_accept(make_box) -> None:
    box = make_box(3)
    box.with_lists(1)
    box.unplug(1, 2)
    refusal = refusal_of(box)
    assert (refusal.number, "restore a backup" in refusal.remedy) == (0, True)


def test_an_image_from_before_the_mirrors_is_stale(make_box) -> None:
    box = make_box(3)
    box.with_lists(1)
    (box.places[0] / finding.LIST_NAME).unlink()
    assert choose(box.config).mirrors == (box.places[1],)


@pytest.mark.parametrize("name", ["identity", "tls/node.pem", "directories.json", "settings.json"])
def test_a_mirror_with_a_damaged_file_is_left_out(make_box, name) -> None:
    box = make_box(2)
    box.with_lists(1)
    (box.places[0] / name).write_bytes(b"rot")
    assert choose(box.config).mirrors == (box.places[1],)


def test_a_damaged_list_is_not_taken_for_no_list(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    box.unplug(2), box.lose_note()
    (box.places[0] / finding.LIST_NAME).write_bytes(b"rot")
    assert "is damaged" in str(refusal_of(box))


def test_the_note_of_a_former_node_does_not_hinder_a_new_one(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    for disk in box.disks:
        shutil.rmtree(disk)
    assert box.with_lists(1).current == tuple(box.places)
    assert not choose(box.config).is_forced


def test_a_returning_disk_whose_later_list_was_only_proposed_is_just_stale(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    path = box.places[1] / finding.LIST_NAME
    record = finding.read(path)
    proposed = msgspec.structs.replace(record.committed, number=record.committed.number + 1)
    path.write_bytes(finding.packed(msgspec.structs.replace(record, proposed=proposed)))
    box.unplug(2), box.lose_note()
    box.keeper(accepted_loss=refusal_of(box).number)
    box.plug(2)
    assert choose(box.config).mirrors == (box.places[0],)


def write_journals(box, ahead: int) -> None:
    for position, place in enumerate(box.current()):
        with closing(FileDisk(place / "journal", identities.load(place).cluster_id)) as journal:
            journal.load()
            journal.write(work(*range(2, 5 if position == ahead else 4), term=(1, None)))


@pytest.mark.parametrize("ahead", [0, 1])
def test_of_two_old_mirrors_with_one_list_the_more_advanced_one_is_taken(make_box, ahead) -> None:
    box = make_box(2)
    keeper = box.with_lists(1)
    write_journals(box, ahead)
    lists = {place / finding.LIST_NAME: (place / finding.LIST_NAME).read_bytes() for place in box.places}
    keeper.close()
    for path, data in lists.items():
        path.write_bytes(data)
    with pytest.raises(Unproven) as refusal:
        choose(box.config)
    assert choose(replace(box.config, accepted_loss=refusal.value.number)).mirrors == (box.places[ahead],)
    assert newest(box.config).mirrors == (box.places[0],), "each step of a recovery or rejoin must find the same one"
    for damaged in (place / name for place in box.places for name in ("directories.json", "settings.json")):
        damaged.write_text("rot")
        assert choose(replace(box.config, accepted_loss=refusal.value.number)).mirrors == (box.places[ahead],), damaged
        damaged.unlink()
    shutil.rmtree(box.places[0] / "journal")
    assert choose(replace(box.config, accepted_loss=refusal.value.number)).mirrors == (box.places[0],)


@pytest.mark.parametrize("ahead", [0, 1])
def test_a_crash_in_a_forced_start_leaves_the_most_advanced_mirror(make_box, monkeypatch, ahead) -> None:
    """The other one is an image from earlier in the same run, so it has the same list."""
    box = make_box(3)
    box.with_lists(2)
    write_journals(box, ahead)
    box.unplug(3)
    box.lose_note()
    with pytest.raises(Unproven) as refusal:
        choose(box.config)
    with monkeypatch.context() as patched, pytest.raises(ZeroDivisionError):
        patched.setattr(Keeper, "_commit", lambda *_: 1 / 0)
        box.keeper(accepted_loss=refusal.value.number)
    assert box.current() == [box.places[ahead]]
