"""Damage to one mirror costs nothing, and a node that gets another identity leaves no former self behind."""

import shutil
from contextlib import closing
from dataclasses import replace

import pytest
import trio
from click.testing import CliRunner

from mys3d.cli.root import root
from mys3d.errors import Unavailable
from mys3d.filesystem import modes
from mys3d.node import running
from mys3d.node.identity import rebirth, rejoining
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors import files
from mys3d.node.mirrors.metadata import Metadata, only_mirror
from mys3d.node.mirrors.starting import Unproven, choose
from mys3d.node.offline import recovering, refounding
from mys3d.node.offline.joining import join_cluster
from mys3d.node.ownership.survey import survey_for
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.registry import keys
from tests.node.box import until
from tests.node.offline.test_joining import UNREACHABLE


def test_after_a_change_of_identity_the_other_mirrors_do_not_start(make_box) -> None:
    box = make_box(3)
    box.with_lists(1)
    assert only_mirror(box.config).data == box.places[0]
    box.unplug(1)
    with pytest.raises(Unproven):
        choose(box.config)


def test_a_rejoin_is_finished_on_the_last_disk_although_its_identity_is_lost(make_box) -> None:
    box = make_box(3)
    box.with_lists(1)
    box.unplug(2, 3)
    box.lose_note()
    (box.places[0] / identities.NAME).unlink()
    identities.create_cluster(rejoining.prepare(box.places[0]), MachineEntropy(), MachineClock().now(), "h:1")
    running._prepare(box.config)
    assert identities.exists(box.places[0])


def test_no_registry_is_put_aside_in_place_of_a_damaged_one_whose_disk_has_gone(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    metadata = Metadata(choose(box.config))
    metadata.keeper.open()
    (box.places[1] / "registry").mkdir()
    box.unplug(1)
    running._renew_registry("it cannot be read", metadata)
    assert box.current() == box.places[1:]
    assert rebirth.quarantined(box.places[1] / "registry") == []


@pytest.mark.slow
@pytest.mark.parametrize("part", ["journal", "registry", "tls"])
async def test_a_single_node_heals_the_loss_of_a_part_of_its_data_directory(make_box, part) -> None:
    box = make_box(2)
    async with box.running():
        await box.put("kept", b"1")
    shutil.rmtree(box.disks[0] / part)
    async with box.running():
        await until(lambda: box.current() == box.places)
    box.unplug(2)
    async with box.running():
        assert await box.get("kept") == b"1"


@pytest.mark.slow
@pytest.mark.parametrize("rotten", [0, 1])
async def test_a_single_node_heals_a_lost_journal_in_one_mirror_and_a_rotten_file_in_the_other(
    make_box, rotten
) -> None:
    box = make_box(2)
    async with box.running():
        await box.put("kept", b"1")
    (box.places[rotten] / "directories.json").write_bytes(b"rot")
    shutil.rmtree(box.places[1 - rotten] / "journal")
    async with box.running():
        assert await box.get("kept") == b"1"
        await until(lambda: box.current() == box.places)


@pytest.mark.slow
async def test_a_node_is_recovered_from_a_mirror(make_box) -> None:
    box = make_box(3)
    async with box.running() as node:
        await box.put("kept", b"1")
        former = node.ports.node
    box.unplug(1)
    new = recovering.recover(choose(box.config).config, MachineClock(), MachineEntropy())
    box.plug(1)
    async with box.running() as node:
        assert (await box.get("kept"), node.ports.node) == (b"1", new)
        await until(lambda: finding.node_in(box.places[0]) == new != former)


@pytest.mark.slow
@pytest.mark.parametrize("part", ["journal", "journal/term-*", "registry"])
async def test_a_recovery_has_the_writes_that_only_the_second_mirror_has(make_box, part) -> None:
    box = make_box(2)
    async with box.running():
        pass
    shutil.copytree(box.disks[0] / "registry", box.root / "earlier")
    async with box.running():
        await box.put("kept", b"1")
    shutil.rmtree(box.disks[0] / "registry")  # after a power cut, the last writes are only in the journal
    (box.root / "earlier").rename(box.disks[0] / "registry")
    for path in list(box.disks[0].glob(part)):
        path.rename(box.root / path.name)
    assert (await recovering.look(box.config)).objects_count == 1
    recovering.recover(box.config, MachineClock(), MachineEntropy())
    async with box.running():
        assert await box.get("kept") == b"1"


def test_a_start_that_fails_for_a_rotten_file_in_each_mirror_gives_up_none(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    (box.places[0] / "directories.json").write_bytes(b"rot")
    (box.places[1] / "cluster.key").write_bytes(b"rot")
    with closing(Metadata(choose(box.config))) as metadata, pytest.raises(Unavailable, match=r"directories\.json"):
        metadata.open()
    assert box.current() == box.places
    with pytest.raises(Unavailable, match=r"directories\.json"):
        trio.run(recovering.look, box.config)


@pytest.mark.slow
async def test_a_recovery_writes_no_rows_into_the_mount_point_of_a_missing_registry(make_box) -> None:
    box = make_box(2)
    box.config = replace(box.config, registry_path=box.root / "ssd" / "registry")
    async with box.running():
        await until(lambda: box.current() == box.places)
    (box.root / "ssd").rename(box.root / "away")
    with pytest.raises(Unavailable):
        recovering.recover(box.config, MachineClock(), MachineEntropy())
    assert box.current() == box.places


@pytest.mark.slow
@pytest.mark.parametrize("named", [0, 1])
async def test_an_interrupted_recovery_in_a_mirror_is_finished_by_the_same_command(
    make_box, monkeypatch, named
) -> None:
    box = make_box(2)
    async with box.running():
        await box.put("kept", b"1")
    box.unplug(1)
    with monkeypatch.context() as patched, pytest.raises(ZeroDivisionError):
        patched.setattr(identities, "move", lambda *_: 1 / 0)
        recovering.recover(choose(box.config).config, MachineClock(), MachineEntropy())
    monkeypatch.setenv("MYS3D_STATE", str(box.config.state))
    monkeypatch.setattr(modes, "keep_private", lambda: None)  # it would change the umask of this process
    result = CliRunner().invoke(root, ["recover", "--data", str(box.disks[named]), "--yes"])
    assert result.exit_code == 0, result.output
    async with box.running():
        assert await box.get("kept") == b"1"


@pytest.mark.slow
async def test_a_forced_start_serves_what_the_stale_disk_has(make_box) -> None:
    box = make_box(2)
    async with box.running():
        await box.put("old", b"1")
    box.unplug(1)
    async with box.running():
        await box.put("new", b"2")
    box.plug(1), box.unplug(2)
    with pytest.raises(Unproven) as refusal:
        choose(box.config)
    async with box.running(accepted_loss=refusal.value.number):
        assert [await box.get("old"), await box.get("new")] == [b"1", 404]


@pytest.mark.slow
async def test_a_damaged_row_that_a_duty_reads_costs_its_mirror_and_not_the_sound_one(make_box) -> None:
    box = make_box(2)
    async with box.running() as node:
        await box.put("kept", b"1")
        node.store.chosen().store.write([(keys.SETTINGS, b"\xc1")])
        node.placing.duty.wake()
        await until(lambda: box.nodes[-1] is not node and box.nodes[-1].begun.is_set())
        await until(lambda: box.current() == box.places and box.nodes[-1].placing.duty.work.looked_at)
    assert list(box.root.rglob("damaged-*")) == []
    async with box.running():
        assert await box.get("kept") == b"1"


async def test_a_rejoin_that_fails_does_not_make_stale_disks_current(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    box.unplug(1)
    box.keeper().close()
    box.plug(1), box.unplug(2)
    with pytest.raises(Unavailable, match=r"127\.0\.0\.1:1"):
        await join_cluster(box.config, UNREACHABLE, is_rejoin=True)
    with pytest.raises(Unproven):
        choose(box.config)


def test_a_recover_that_fails_gives_up_no_mirror(make_box) -> None:
    box = make_box(2)
    box.with_lists(1).close()
    with pytest.raises(Unavailable):
        recovering.recover(box.config, MachineClock(), MachineEntropy())
    assert box.current() == box.places


@pytest.mark.parametrize("lost", [(1,), (1, 3), (2,), (1, 2)])
def test_a_node_that_was_admitted_again_starts_whichever_disks_it_has_lost(make_box, lost) -> None:
    box = make_box(3)
    box.with_lists(1).close()
    box.unplug(*lost), box.lose_note()
    place = survey_for(box.config).found.best or box.config.data
    new = identities.create_cluster(rejoining.prepare(place), MachineEntropy(), MachineClock().now(), "h:1")
    running._prepare(box.config)
    assert identities.load(choose(box.config).config.data).node == new.node


@pytest.mark.parametrize("folder", [rejoining.FOLDER, refounding.FOLDER])
def test_an_identity_that_was_never_activated_does_not_outlast_its_mirror(make_box, folder) -> None:
    box = make_box(3)
    keeper = box.with_lists(1)
    for place in box.places[1:]:
        identities.create_cluster(place / folder, MachineEntropy(), MachineClock().now(), "h:1")
    keeper.record((keeper.place_of(box.places[0]), keeper.place_of(box.places[2])), {})
    files.wipe(box.places[1], keeper.place_of(box.places[1]))
    assert list(box.root.rglob(folder)) == []


@pytest.mark.slow
async def test_a_single_node_continues_when_a_sound_registry_that_was_put_aside_is_moved_back(make_box) -> None:
    """The remedy that the manual gives for a read error that has passed."""
    box = make_box(1)
    async with box.running():
        await box.put("kept", b"1")
    recovering.recover(box.config, MachineClock(), MachineEntropy())  # so that the journal lacks the first entries
    async with box.running():
        await box.put("later", b"2")
    registry = box.config.registry_path
    aside = rebirth.put_registry_aside(registry, "a read failed", MachineClock().now())
    with pytest.RaisesGroup(Unavailable, flatten_subgroups=True):
        async with box.running():
            pass
    for entry in set(registry.iterdir()) - {aside}:
        shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
    for entry in list(aside.iterdir()):
        entry.rename(registry / entry.name)
    async with box.running():
        assert (await box.get("kept"), await box.get("later")) == (b"1", b"2")
