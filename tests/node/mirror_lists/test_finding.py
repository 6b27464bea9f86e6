"""Any disk of a node leads to its newest mirror."""

import shutil
from dataclasses import replace

import pytest

from mys3d.cli import configuration
from mys3d.config import BlobsFolder
from mys3d.node.mirror_lists import finding
from mys3d.node.ownership.survey import best_place, survey_for, survey_of
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities


def test_a_node_without_mirrors_is_its_directory(make_box) -> None:
    box = make_box(2)
    assert survey_for(box.config).found is None
    assert best_place(box.disks[0], box.config.state) == box.disks[0]


@pytest.mark.parametrize("named", ["d1", "d2", "d3/blobs", "d2/blobs/mirror"])
def test_each_name_leads_to_the_data_directory_or_to_its_stand_in(make_box, named) -> None:
    box = make_box(3)
    box.with_lists(1)
    assert best_place(box.root / named, box.config.state) == box.places[0]
    box.unplug(1)
    assert best_place(box.root / named, box.config.state) == box.places[1]


def test_a_stale_data_directory_leads_to_the_current_mirror(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    box.unplug(1)
    box.keeper()
    box.plug(1)
    assert best_place(box.disks[0], None) == box.places[1]


def test_disks_are_recognised_when_their_mount_points_are_swapped(make_box) -> None:
    box = make_box(3)
    box.with_lists(1)
    box.disks[0].rename(box.root / "x"), box.disks[2].rename(box.disks[0]), (box.root / "x").rename(box.disks[2])
    found = survey_for(box.config).found
    assert found.evidence.is_proven
    assert set(found.usable) == {box.disks[2], box.places[1]}


def test_a_copy_of_a_node_does_not_use_the_disks_of_the_original(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    shutil.copytree(box.disks[0], box.root / "copy")
    copy = replace(box.config, data=box.root / "copy", blobs=(BlobsFolder(box.root / "copy" / "blobs", None),))
    assert list(survey_for(copy).found.records) == [box.root / "copy"]


def test_a_list_with_a_flipped_bit_is_not_believed(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    path = box.places[0] / finding.LIST_NAME
    path.write_bytes(path.read_bytes().replace(b'"survive":1', b'"survive":0'))
    assert finding.read(path) is None
    assert box.current() == [box.places[1]]


@pytest.mark.parametrize("fault", ["lost", "rotten"])
def test_a_command_gets_the_remembered_settings_from_another_mirror(make_box, fault) -> None:
    box = make_box(2)
    box.config = replace(box.config, remembered={"port": 9123})
    box.with_lists(1)
    if fault == "lost":
        box.unplug(1)
    else:
        (box.disks[0] / "settings.json").write_bytes(b"{rot")
    config = configuration.config_of({"data": str(box.disks[1])})
    assert (config.named_data, config.s3_bind.port) == (box.disks[0], 9123)


@pytest.mark.parametrize("others", [(), (3,)])
def test_a_lost_disk_that_is_named_first_leads_to_the_node_and_its_note(make_box, others) -> None:
    box = make_box(3)
    box.with_lists(2)
    box.unplug(1, 2)
    found = survey_of(box.disks[1], [box.disks[number - 1] / "blobs" for number in others], box.config.state).found
    assert (found.home, found.usable, found.evidence.is_proven) == (box.disks[0], [box.places[2]], True)


def test_a_disk_of_a_former_node_does_not_lead_to_the_one_that_has_its_data_directory_now(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    box.unplug(1, 2)
    identities.create_cluster(box.disks[0], MachineEntropy(), MachineClock().now(), "h:1")
    assert survey_of(box.disks[1], (), box.config.state).found is None
