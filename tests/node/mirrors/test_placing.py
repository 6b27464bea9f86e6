"""Which disks of a running node have its mirrors."""

import errno
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest
import trio

from mys3d import limits
from mys3d.blobs import identity
from mys3d.consensus.mirrors.filling import Filling
from mys3d.consensus.mirrors.mirror_set import MirrorSet, Place
from mys3d.disks import devices
from mys3d.duties.repair import disk_copies
from mys3d.errors import Rejected, Unavailable
from mys3d.messages import verbatim
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors import placing
from mys3d.node.mirrors.keeper import Keeper
from mys3d.node.mirrors.placing import Placing, Site, chosen
from mys3d.registry.commands import ChangeSettings
from tests.blobs.machine import take_offline
from tests.node.box import until

LARGE = bytes(range(256)) * 100


def current(node) -> set[Path]:
    return {Path(each.path) for each in node.ports.mirrors().each if each.is_current}


def fail_during_next_filling(node, disk: Path, monkeypatch) -> trio.Event:
    """The event is set when that filling has succeeded all the same."""
    add, filled = MirrorSet.add, trio.Event()

    async def fail_and_add(mirrors: MirrorSet, place: Place) -> None:
        monkeypatch.setattr(MirrorSet, "add", add)
        take_offline(node.ports.blobs.disks, str(disk), "it hung")
        await add(mirrors, place)
        filled.set()

    monkeypatch.setattr(MirrorSet, "add", fail_and_add)
    return filled


def test_the_data_directory_comes_first_then_what_is_filled_then_fast_and_empty_disks() -> None:
    home, filled, fast, roomy, small, beside = map(Path, "abcdef")
    sites = [
        Site(small, ("5",), True, 1), Site(roomy, ("4",), True, 9), Site(fast, ("3",), False, 1),
        Site(filled, ("2",), True, 1), Site(beside, ("registry",), False, 99), Site(home, ("1", "registry"), True),
    ]  # fmt: skip
    assert chosen(sites, [filled], home, 9) == [home, filled, fast, roomy, small]
    assert chosen(sites, [filled], home, 2) == [home, filled]


async def test_a_node_goes_on_without_its_first_disk_and_mirrors_to_another(make_box) -> None:
    box = make_box(3)
    async with box.running() as node:
        await until(lambda: len(current(node)) == 2)
        await box.put("before", b"1")
        box.unplug(1)
        await box.put("after", LARGE)
        await until(lambda: current(node) == set(box.places[1:]))
        assert list(box.disks[0].iterdir()) == []
    box.plug(1), box.unplug(2)
    async with box.running() as node:
        assert [await box.get("before"), await box.get("after")] == [b"1", LARGE]
        await until(lambda: current(node) == {box.places[0], box.places[2]})


@pytest.mark.slow
async def test_mirrors_follow_the_setting_and_leave_no_keys_behind(make_box) -> None:
    box = make_box(4)
    async with box.running(cluster={"survive": 0}) as node:
        assert (current(node), list(box.root.rglob("mirrors.json"))) == ({box.places[0]}, [])
        await node.ports.registry.propose(ChangeSettings(survive=2))
        await until(lambda: len(current(node)) == 3)
        await node.ports.registry.propose(ChangeSettings(survive=0))
        await until(lambda: list(box.root.rglob("cluster.key")) == [box.places[0] / "cluster.key"])
    box.unplug(2, 3, 4), box.lose_note()
    async with box.running():
        await box.put("alone", b"1")


@pytest.mark.slow
async def test_a_surplus_mirror_stays_if_the_other_has_failed_unnoticed(make_box, monkeypatch) -> None:
    box, give_up = make_box(3), Placing._give_up

    async def unplug_first(*arguments) -> None:
        monkeypatch.setattr(Placing, "_give_up", give_up)
        box.unplug(1)
        await give_up(*arguments)

    async with box.running(cluster={"survive": 1}) as node:
        await until(lambda: len(current(node)) == 2)
        (surplus,) = current(node) - {box.places[0]}
        await box.put("before", b"1")
        monkeypatch.setattr(Placing, "_give_up", unplug_first)
        await node.ports.registry.propose(ChangeSettings(survive=0))
        await until(lambda: current(node) == {surplus})
        await box.put("after", b"2")
    async with box.running():
        assert [await box.get("before"), await box.get("after")] == [b"1", b"2"]


@pytest.mark.slow
async def test_a_disk_that_was_unmounted_after_it_was_chosen_is_not_filled(make_box) -> None:
    box = make_box(3)
    async with box.running(cluster={"survive": 1}) as node:
        (spare,) = set(box.places) - current(node)
        number = box.places.index(spare) + 1
        box.unplug(number)
        with pytest.raises(Unavailable, match="no mirror was made"):
            await node.placing._fill(spare)
        assert list(box.disks[number - 1].iterdir()) == []
        assert spare not in node.placing._keeper.disks, "the failure of a mirror would be the second at once"


async def test_a_filling_that_fails_at_its_source_blames_no_disk_and_is_repeated_after_a_pause(
    make_box, monkeypatch
) -> None:
    box, attempts = make_box(3), []

    def unreadable(filling: Filling) -> None:
        attempts.append(filling)
        raise OSError(errno.EIO, "the source has failed")

    async with box.running(cluster={"survive": 1}) as node, node.placing._looking:
        (spare,) = set(box.places) - current(node)
        monkeypatch.setattr(Filling, "copy_rows", unreadable)
        monkeypatch.setattr(limits, "mirror_placing_seconds", 600.0)
        for _ in range(2):
            with pytest.raises(Unavailable, match="the source has failed"):
                await node.placing._fill(spare)
        assert (len(attempts), list(node.metadata.keeper.troubles)) == (1, [])


async def test_a_disk_that_is_exchanged_between_two_looks_does_not_count_as_a_failure_later(
    make_box, monkeypatch
) -> None:
    box = make_box(4)
    async with box.running(cluster={"survive": 1}) as node:
        await until(lambda: len(node.metadata.keeper.disks) == 4)
        spare = min(set(box.places) - current(node))
        (other,) = current(node) - {box.places[0]}
        async with node.placing._looking:
            take_offline(node.ports.blobs.disks, str(spare.parent), "it was pulled")
            box.unplug(box.places.index(spare) + 1)
            await node.ports.disks.replace(str(spare.parent), str(spare.parent), insists=True)
        await until((spare / finding.LIST_NAME).exists)
        box.unplug(box.places.index(other) + 1)
        await box.put("after", LARGE)
        await until(lambda: len(current(node)) == 2 and other not in current(node))
        assert await box.get("after") == LARGE


async def test_a_disk_may_fail_while_the_node_looks_at_another_failed_one(make_box, monkeypatch) -> None:
    """Asking for the usage of the disks reveals a failure, and calls the listeners at once."""
    box = make_box(4)
    async with box.running(cluster={"survive": 2}) as node:
        await until(lambda: len(node.metadata.keeper.disks) == 4 and len(current(node)) == 3)
        blobs, usage = node.ports.blobs, type(node.ports.blobs).usage

        def fail_and_measure(measured):
            take_offline(blobs.disks, str(box.disks[2]), "it hung")
            return usage(measured)

        async with node.placing._looking:
            take_offline(blobs.disks, str(box.disks[3]), "it was pulled")
            blobs.usage()
            with monkeypatch.context() as patch:
                patch.setattr(type(blobs), "usage", fail_and_measure)
                await node.placing._unlist_exchanged()
            assert node.placing._went_out == set(box.places[2:])


@pytest.mark.slow
@pytest.mark.parametrize("lost", [0, 1], ids=["data-directory", "other-disk"])
async def test_a_mirror_that_was_lost_after_its_disk_was_chosen_leaves_no_keys(make_box, monkeypatch, lost: int):
    """The list does not take that filling, and forgets the disk as soon as it fails."""
    box = make_box(2)
    async with box.running() as node:
        await until(lambda: len(current(node)) == 2)
        await box.put("kept", LARGE)
        placing, path = node.placing, box.places[lost]
        filled = fail_during_next_filling(node, box.disks[lost], monkeypatch)
        async with placing._looking:
            await placing._mirrors.drop(node.metadata.keeper.place_of(path), verbatim("it hung"))
            await placing._fill(path)
        assert filled.is_set()
        assert node.metadata.keeper.place_of(path) not in placing._mirrors.places
        assert not (path / "cluster.key").exists()
        assert (current(node), await box.get("kept")) == ({box.places[1 - lost]}, LARGE)


@pytest.mark.slow
@pytest.mark.parametrize("failing", [0, 1], ids=["data-directory", "other-disk"])
async def test_a_disk_that_fails_while_it_is_filled_keeps_no_mirror(make_box, monkeypatch, failing: int) -> None:
    """As when a disk hangs and then answers again. Open files would keep the operator from unmounting it."""
    box = make_box(2)
    async with box.running() as node:
        await until(lambda: len(current(node)) == 2)
        await box.put("kept", LARGE)
        filled = fail_during_next_filling(node, box.disks[failing], monkeypatch)
        await node.placing._mirrors.drop(node.metadata.keeper.place_of(box.places[failing]), verbatim("it hung"))
        await until(filled.is_set)
        await until(lambda: current(node) == {box.places[1 - failing]})
        await until(lambda: not (box.places[failing] / "cluster.key").exists())
        assert await box.get("kept") == LARGE
    async with box.running() as node:
        await until(lambda: len(current(node)) == 2)
        assert await box.get("kept") == LARGE


@pytest.mark.slow
async def test_the_only_mirror_does_not_move_to_a_disk_that_fails_while_it_is_filled(make_box, monkeypatch) -> None:
    box = make_box(2)
    async with box.running(cluster={"survive": 0}) as node:
        filled = fail_during_next_filling(node, box.disks[1], monkeypatch)
        await node.ports.disks.remove(str(box.disks[0]))
        await until(lambda: filled.is_set() and len(current(node)) == 1)
        assert current(node) == {box.places[0]}


@pytest.mark.slow
async def test_a_working_mirror_is_not_dropped_for_one_on_a_failed_disk(make_box, monkeypatch) -> None:
    box, give_up, decided = make_box(2), Placing._give_up, trio.Event()

    async def fail_first(*arguments) -> None:
        take_offline(node.ports.blobs.disks, str(box.disks[1]), "it hung")
        await give_up(*arguments)
        decided.set()

    async with box.running(cluster={"survive": 0}) as node:
        monkeypatch.setattr(Placing, "_give_up", fail_first)
        await node.ports.disks.remove(str(box.disks[0]))
        await until(decided.is_set)
        assert box.places[0] in current(node)


@pytest.mark.slow
async def test_a_working_mirror_stays_if_the_other_disk_fails_during_the_last_check(make_box, monkeypatch) -> None:
    box, give_up, renew, decided = make_box(2), Placing._give_up, Keeper.renew, trio.Event()

    def renew_and_fail(keeper: Keeper) -> None:
        renew(keeper)
        trio.from_thread.run_sync(take_offline, node.ports.blobs.disks, str(box.disks[1]), "it hung")

    async def give_up_while_failing(*arguments) -> None:
        with monkeypatch.context() as patch:
            patch.setattr(Keeper, "renew", renew_and_fail)
            await give_up(*arguments)
        decided.set()

    async with box.running(cluster={"survive": 0}) as node:
        monkeypatch.setattr(Placing, "_give_up", give_up_while_failing)
        await node.ports.disks.remove(str(box.disks[0]))
        await until(decided.is_set)
        assert node.ports.blobs.usage().directories[1].offline
        assert box.places[0] in current(node)


@pytest.mark.slow
async def test_no_mirror_is_dropped_while_all_are_on_failed_disks(make_box) -> None:
    box = make_box(2)
    async with box.running() as node:
        await until(lambda: len(current(node)) == 2)
        for disk in box.disks:
            take_offline(node.ports.blobs.disks, str(disk), "it hung")
        node.placing._filled_too_late.add(box.places[1])
        await node.placing._give_up([box.places[1]], [], node.ports.blobs.usage().directories)
        assert current(node) == set(box.places)


@pytest.mark.slow
async def test_a_working_mirror_outlasts_the_blobs_of_its_disk_until_another_disk_has_one(make_box) -> None:
    box = make_box(2)
    async with box.running() as node:
        await until(lambda: len(current(node)) == 2)
        take_offline(node.ports.blobs.disks, str(box.disks[1]), "it returns damaged data")
        assert node.ports.blobs.usage().directories[1].offline
        await node.placing._look()
        assert current(node) == set(box.places)


@pytest.mark.slow
async def test_the_first_disk_can_be_removed(make_box) -> None:
    box = make_box(3)
    async with box.running() as node:
        await box.put("kept", LARGE)
        await node.ports.disks.remove(str(box.disks[0]))
        await until(lambda: len(node.ports.blobs.usage().directories) == 2)
        await until(lambda: not (box.disks[0] / "cluster.key").exists())
    async with box.running() as node:
        assert await box.get("kept") == LARGE
        assert {Path(each.path) for each in node.ports.mirrors().each} == set(box.places[1:])


@pytest.mark.slow
async def test_the_only_mirror_moves_when_its_disk_is_removed(make_box) -> None:
    box = make_box(2)
    async with box.running(cluster={"survive": 0}) as node:
        await box.put("kept", LARGE)
        await node.ports.disks.remove(str(box.disks[0]))
        await until(lambda: len(node.ports.blobs.usage().directories) == 1)
        await until(lambda: not (box.disks[0] / "cluster.key").exists())
        await box.put("later", b"1")
    box.unplug(1)
    async with box.running() as node:
        assert [await box.get("kept"), await box.get("later")] == [LARGE, b"1"]
        assert current(node) == {box.places[1]}


@pytest.mark.slow
async def test_a_data_directory_on_its_own_disk_is_filled_again_only_when_it_was_replaced(make_box) -> None:
    box = make_box(3)
    box.config = replace(box.config, blobs=box.config.blobs[1:])
    async with box.running():
        await box.put("kept", b"1")
    box.unplug(1)
    async with box.running() as node:
        await until(lambda: current(node) == set(box.places[1:]))
        assert [each.path for each in node.ports.mirrors().each if each.trouble] == [str(box.disks[0])]
        assert list(box.disks[0].iterdir()) == []
        await node.placing.use_data_directory(True)
        await until(lambda: box.places[0] in current(node) and len(node.ports.mirrors().each) == 2)
        await until(lambda: node.metadata.keeper.listed.survive == 1)
        await node.placing.use_data_directory(False)
        assert not node.metadata.keeper.listed.uses_home
        await until(
            lambda: {Path(each.path) for each in node.ports.mirrors().each} == current(node) == set(box.places[1:])
        )
        assert await box.get("kept") == b"1"


async def test_a_disk_of_another_node_of_the_cluster_is_refused_even_if_the_operator_insists(make_box) -> None:
    box = make_box(2)
    async with box.running() as node:
        record = finding.read(box.places[1] / finding.LIST_NAME)
        foreign = msgspec.structs.replace(record.newest, node="other")
        for name in ("d3", "d4"):
            (box.root / name / "blobs" / "mirror").mkdir(parents=True)
            identity.claim(box.root / name / "blobs", identity.cluster_of(box.disks[0] / "blobs")).release()
        listed = finding.packed(msgspec.structs.replace(record, committed=foreign, proposed=None))
        (box.root / "d3" / "blobs" / "mirror" / finding.LIST_NAME).write_bytes(listed)
        (box.root / "d4" / "identity").write_text('{"node": "other"}')
        for name in ("d3", "d4"):
            with pytest.raises(Rejected, match="belongs to the node other"):
                await node.ports.disks.add(str(box.root / name), insists=True)


@pytest.mark.slow
async def test_a_disk_that_is_being_removed_keeps_its_mirror_until_another_has_one(make_box, monkeypatch) -> None:
    box, attempts, prepare = make_box(3), [], Filling.prepare

    def failing_twice(filling: Filling) -> None:
        attempts.append(current(box.nodes[-1]))
        if len(attempts) <= 2:
            raise OSError(errno.ENOSPC, "no space left")
        prepare(filling)

    async with box.running() as node:
        before = current(node)
        monkeypatch.setattr(Filling, "prepare", failing_twice)
        await node.ports.disks.remove(str(box.disks[0]))
        await until(lambda: current(node) == set(box.places[1:]))
    assert attempts == [before] * 3


@pytest.mark.parametrize(
    ("old", "failing", "way_out"), [(0, "new", "add"), (1, "new", "add"), (1, "new", "survive"), (1, "d1", "add")]
)
async def test_a_disk_keeps_its_mirror_while_a_failure_blocks_its_replacement(
    make_box, monkeypatch, old, failing, way_out
) -> None:
    box = make_box(2)
    new, third = box.root / "new", box.root / "third"
    new.mkdir(), third.mkdir()
    async with box.running() as node:
        await until(lambda: current(node) == set(box.places))
        await box.put("kept", LARGE)
        filled = fail_during_next_filling(node, box.root / failing, monkeypatch)
        await node.ports.disks.replace(str(box.disks[old]), str(new), insists=True)
        await filled.wait()
        for _ in range(2):
            async with node.placing._looking:
                await node.placing._arrange()
        assert box.places[old] in current(node)
        wanted = {box.places[1 - old] if failing == "new" else new / "blobs" / "mirror"}
        if way_out == "add":
            await node.ports.disks.add(str(third), insists=True)
            wanted.add(third / "blobs" / "mirror")
        else:
            await node.ports.registry.propose(ChangeSettings(survive=0))
        await until(lambda: current(node) == wanted)
        assert await box.get("kept") == LARGE


async def test_a_witness_gives_up_the_mirror_on_one_of_its_two_disks(make_box, monkeypatch) -> None:
    box = make_box(2)
    async with box.running() as node:
        await until(lambda: current(node) == set(box.places))
        assert node.placing._keeper.listed.copies_count == 2
        for module in (placing, disk_copies):
            monkeypatch.setattr(module, "is_witness", lambda ports: True)
        await node.ports.registry.propose(ChangeSettings(survive=1))
        await until(lambda: node.ports.disks.copies_count == 1)
        await node.ports.disks.remove(str(box.disks[0]))
        await until(lambda: current(node) == {box.places[1]})
        assert node.placing._keeper.listed.copies_count == 1


async def test_a_removal_ends_although_the_other_disks_have_room_for_only_one_mirror(make_box) -> None:
    box = make_box(3)
    async with box.running(registry_path=box.disks[1] / "registry") as node:
        await until(lambda: box.places[2] in current(node))
        await node.ports.disks.remove(str(box.disks[2]))
        await until(lambda: len(node.blobs.usage().directories) == 2)


@pytest.mark.slow
async def test_a_single_machine_keeps_a_disk_that_its_command_leaves_out(make_box) -> None:
    box = make_box(2)
    box.config = replace(box.config, cluster={"survive": 0})
    async with box.running():
        for number in range(12):
            await box.put(f"k{number}", LARGE + bytes([number]))
    async with box.running(blobs=box.config.blobs[:1]):
        assert [await box.get(f"k{number}") for number in range(12)] == [LARGE + bytes([n]) for n in range(12)]


async def test_a_disk_that_fails_while_it_is_examined_does_not_end_the_node(make_box, monkeypatch) -> None:
    def fail(_: Path) -> bool:
        raise OSError(errno.EIO, "broken")

    box = make_box(2)
    monkeypatch.setattr(devices, "is_rotational", fail)
    async with box.running() as node:
        await until(lambda: current(node) == set(box.places))


async def test_directories_and_mirrors_are_reported_with_their_classes(make_box, capfd) -> None:
    box = make_box(2)
    classes = ((box.root, "hdd"), (box.disks[1], "ssd"), (box.root / "typo", "ssd"))
    async with box.running(disk_classes=classes, log_level="warning") as node:
        await until(lambda: current(node) == set(box.places))
        assert [each.disk_class for each in node.blobs.usage().directories] == ["hdd", "ssd"]
        assert [each.disk_class for each in node.ports.mirrors().each] == ["hdd", "ssd"]
    assert "".join(capfd.readouterr()).count("a path in node.disk_classes contains no directory") == 1


async def test_a_failed_mirror_is_reported_while_a_leaving_disk_waits_for_it(make_box) -> None:
    box = make_box(3)
    async with box.running(cluster={"survive": 1}) as node:
        await until(lambda: len(current(node)) == 2)
        (spare,), (leaving,) = set(box.places) - current(node), current(node) - {box.places[0]}
        async with node.placing._looking:
            node.metadata.keeper.note_loss(spare, verbatim("it is full"))
            assert not any(each.trouble for each in node.placing.report().each), "no mirror is missed"
            await node.ports.disks.remove(str(leaving.parent))
            assert [each.path for each in node.placing.report().each if each.trouble] == [str(spare)]
