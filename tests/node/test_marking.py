"""A copy of a member does not act as that member. The nodes are real, and talk over loopback."""

import errno
import re
import shutil
from contextlib import closing
from dataclasses import replace

import msgspec
import pytest
import trio

from mys3d import limits
from mys3d.cli.failure import Exit, Failure, failure_of
from mys3d.config import BlobsFolder
from mys3d.errors import Reason, Rejected, Unproven
from mys3d.model.schedules import Schedule
from mys3d.model.targets import Kind, Target
from mys3d.node.identity import founding
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors.stamping import Stamper
from mys3d.node.offline import recovering, sources
from mys3d.node.offline.cluster import StoppedNodes
from mys3d.node.offline.joining import join_cluster
from mys3d.node.ownership.stamps import HISTORY_NAME, read_history
from mys3d.node.running import run_node
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.peers import pki
from mys3d.peers.handshake import TurnedAway, dial
from mys3d.peers.marks import Marks
from mys3d.peers.network import PeerNetwork
from mys3d.peers.trust import Trust
from mys3d.registry import histories
from mys3d.registry.commands import PutTarget
from mys3d.registry.schedules import PutSchedule, schedules
from mys3d.runtime.buffers import Buffers
from tests.node.box import until
from tests.node.ownership.machine import copy_directory, listing
from tests.node.test_running import roles, started, status_when, token_of


@pytest.fixture
async def pair(config_of, nursery):
    first, second = config_of(), config_of("n2")
    lives = [await started(nursery, first)]
    await join_cluster(second, await token_of(first))
    lives.append(await started(nursery, second))
    await status_when(first, lambda body: roles(body) == ["follower", "leader"])
    return lives


@pytest.fixture
def on_another_machine(monkeypatch) -> None:
    monkeypatch.setattr("mys3d.node.ownership.survey._Search.hinted", [])  # its stored paths lead nowhere


async def refusal_of(config) -> Failure:
    with pytest.raises(Exception) as raised, trio.fail_after(30):
        await run_node(config, on_ready=lambda _: pytest.fail("the copy serves"))
    failure = failure_of(raised.value)
    assert failure is not None and failure.code is Exit.REFUSED, raised.value
    return failure


async def test_a_copy_beside_its_stopped_original_is_refused_until_that_is_gone(pair, config_of, nursery) -> None:
    await pair[1].stop()
    copy = replace(config_of("copy"), name="n2")
    copy_directory(pair[1].config.data, copy.data)
    assert "must not take the place of that member" in str(await refusal_of(copy))
    shutil.rmtree(pair[1].config.data)
    assert (await started(nursery, copy)).ready.is_set()


@pytest.mark.usefixtures("on_another_machine")
async def test_a_clone_is_refused_while_its_original_runs_and_after_it_has_stopped(pair, config_of, nursery) -> None:
    first, second, clone = pair[0].config, pair[1].config, config_of("clone")
    copy_directory(second.data, clone.data)
    assert f"reaches at {second.peers_bind}" in str(await refusal_of(clone))
    await token_of(first)  # needs both voters
    await pair[1].stop()
    await pair[0].stop()
    async with trio.open_nursery() as both:
        both.start_soon(started, nursery, first)
        assert "has seen a newer state" in str(await refusal_of(clone))
        await started(nursery, second)


async def test_a_member_that_was_rolled_back_catches_up_on_the_operators_word(pair, tmp_path, nursery) -> None:
    second = pair[1].config
    copy_directory(second.data, tmp_path / "image")
    await pair[1].stop()
    copy_directory(tmp_path / "image", second.data)
    number = int((await refusal_of(second)).hint.partition("--accept-data-loss ")[2].partition(":")[0])
    await started(nursery, replace(second, accepted_loss=number))
    assert '"reborn":true' in (second.data / "journal" / "incarnation").read_text()


async def test_all_members_may_be_rolled_back_together(pair, nursery) -> None:
    async def run_both() -> bool:
        lives = []

        async def start(config) -> None:
            lives.append(await started(nursery, replace(config, state=config.data.with_suffix(".state"))))

        async with trio.open_nursery() as both:
            for life in pair:
                both.start_soon(start, life.config)
        assert await token_of(pair[0].config)
        for life in lives:
            await life.stop()
        with closing(sources.open_rows(config := pair[0].config)) as store:
            return (
                histories.current(recovering.replayed(config, identities.load(config.data), store.reader())) is not None
            )

    for life in pair:
        await life.stop()
        copy_directory(life.config.data, life.config.data.with_suffix(".image"))
    assert not await run_both()
    for life in pair:
        copy_directory(life.config.data.with_suffix(".image"), life.config.data)
    assert await run_both(), "it begins a new history"


async def test_a_write_is_followed_by_a_step(config_of, nursery, monkeypatch) -> None:
    monkeypatch.setattr(limits, "lineage_step_seconds", 0.05)
    config = (await started(nursery, config_of())).config
    before = read_history(config.data).lineage
    await token_of(config)
    await until(lambda: read_history(config.data).lineage.is_newer_than(before))


async def test_a_copy_from_before_a_member_joined_does_not_make_it_think_it_was_removed(
    config_of, nursery, monkeypatch
) -> None:
    """The copy has another authority, as after a removal. So the caller may be a removed node, and stops nothing."""
    first, second = config_of(), config_of("n2")
    lives = [await started(nursery, first)]
    copy_directory(first.data, first.data.with_suffix(".image"))
    await join_cluster(second, await token_of(first))
    lives.append(await started(nursery, second))
    await lives[0].stop()
    copy_directory(first.data.with_suffix(".image"), first.data)
    await lives[1].stop()
    set_keys, rotated = PeerNetwork.set_keys, pki.new_authority(bytes(16), MachineClock().now())
    monkeypatch.setattr(PeerNetwork, "set_keys", lambda network, key, _: set_keys(network, key, rotated))
    await started(nursery, first)
    me, history = identities.load(second.data), read_history(second.data)
    trust, other = Trust(me, Marks(history.lineage, history.peers)), identities.load(first.data).node
    with pytest.raises(TurnedAway, match="is an old copy") as raised:
        await dial(me, other, str(first.peers_bind), "control", trust, Buffers())
    assert raised.value.reason == ""
    await status_when(first, lambda body: body["health"] == "healthy")


async def test_a_copy_pauses_the_backup_schedules_of_its_original(make_box, config_of) -> None:
    box, copy = make_box(1), config_of("copy")
    async with box.running() as node:
        schedule = Schedule(1, "daily", "/backups", 86_400, node.ports.clock.now() + 10**7)
        await node.ports.registry.propose(PutSchedule(schedule, node.keys.vault.generation))
    copy_directory(box.config.data, copy.data)
    for config, is_paused in ((copy, True), (box.config, False)):
        box.config = config
        async with box.running() as node:
            (kept,) = schedules(node.ports.registry.view())
            assert kept.is_paused == kept.is_restored == is_paused


async def test_a_single_node_pauses_its_targets_after_a_rollback_and_not_after_a_restart(make_box, tmp_path) -> None:
    box = make_box(1)
    box.config = replace(box.config, state=tmp_path / "state")
    async with box.running() as node:
        hook = Target(1, "hook", Kind.WEBHOOK, "http://127.0.0.1:1", (), "", (), b"", 0)
        await node.ports.registry.propose(PutTarget(hook, node.keys.vault.generation))
    copy_directory(box.config.data, tmp_path / "image")
    async with box.running() as node:
        assert histories.current(node.ports.registry.view()) is None
    copy_directory(tmp_path / "image", box.config.data)
    for _ in range(2):
        async with box.running() as node:
            view = node.ports.registry.view()
            assert (histories.paused(view).events, len(histories.current(view).branches)) == (["hook"], 1)


async def test_a_rejoin_from_a_copy_pauses_no_backup(make_box, config_of, nursery) -> None:
    box, second, copy = make_box(1), config_of("n2"), config_of("copy")
    async with box.running():
        await join_cluster(second, await token_of(box.config))
        await (await started(nursery, second)).stop()
    recovering.recover(box.config, MachineClock(), MachineEntropy())
    copy_directory(second.data, copy.data)
    async with box.running() as node:
        schedule = Schedule(1, "daily", str(copy.data.parent / "backups"), 86_400, node.ports.clock.now() + 10**7)
        await node.ports.registry.propose(PutSchedule(schedule, node.keys.vault.generation))
        await join_cluster(copy, await token_of(box.config), is_rejoin=True)
        life = await started(nursery, copy)
        paused = [each.is_paused for each in schedules(node.ports.registry.view())]
        await life.stop()
    assert paused == [False]


async def test_recover_of_a_copy_leaves_a_distrusted_disk(config_of, nursery, tmp_path) -> None:
    def with_d2(name):
        return config_of(name, blobs=(BlobsFolder(tmp_path / name / "blobs", None), BlobsFolder(tmp_path / "d2", None)))

    config, copy = with_d2("n1"), replace(with_d2("copy"), given=(tmp_path / "copy",), name="n1")
    await (await started(nursery, config)).stop()
    copy_directory(config.data, copy.data)
    (tmp_path / "d2").rename(tmp_path / "away")
    await (await started(nursery, copy)).stop()
    (tmp_path / "away").rename(tmp_path / "d2")
    before = listing(tmp_path / "d2")
    await recovering.look(copy)
    assert listing(tmp_path / "d2") == before


async def test_an_export_doubts_a_member_of_which_another_source_has_seen_a_newer_state(pair, tmp_path) -> None:
    second, warnings = pair[1].config, []
    copy_directory(second.data, tmp_path / "image")
    for life in reversed(pair):
        await life.stop()
    copy_directory(tmp_path / "image", second.data)
    shutil.rmtree(pair[0].config.data / "journal")  # or this one would be half of the voters
    with closing(StoppedNodes([(life.config.data, life.config) for life in pair], warnings.append)) as nodes:
        (doubt,) = nodes.read_metadata(lambda _: None).doubts
    assert "the latest writes may be missing" in doubt
    assert f"has seen a newer state of the member in {second.data}" in warnings[0]


async def roll_back_to_before_the_join(nursery, first, second, image):
    """Leave the first node stopped and rolled back. Returns the second one, which runs."""
    founder = await started(nursery, first)
    copy_directory(first.data, image.data)
    await join_cluster(second, await token_of(first))
    member = await started(nursery, second)
    await until(lambda: (history := read_history(second.data)) is not None and bool(history.peers))
    await founder.stop()
    copy_directory(image.data, first.data)
    return member


@pytest.mark.usefixtures("on_another_machine")
async def test_a_copy_from_before_a_member_joined_does_not_serve_as_a_second_cluster(config_of, nursery) -> None:
    first, second, image = config_of(), config_of("n2"), config_of("image")
    await roll_back_to_before_the_join(nursery, first, second, image)
    with pytest.raises(Exception) as raised, trio.fail_after(30):
        await run_node(first)
    assert "from before other nodes joined" in str(failure_of(raised.value))
    refusal = await refusal_of(first)  # this time before it serves
    number = int(refusal.hint.partition("--accept-data-loss ")[2])
    await (await started(nursery, replace(first, accepted_loss=number))).stop()
    assert not read_history(first.data).is_outgrown
    await started(nursery, first)


@pytest.mark.usefixtures("on_another_machine")
async def test_a_loss_that_was_accepted_for_a_disk_does_not_give_up_the_later_members(config_of, nursery) -> None:
    first, second, image = config_of(), config_of("n2"), config_of("image")
    first = replace(first, blobs=(BlobsFolder(first.data.with_suffix(".disk")),))
    member = await roll_back_to_before_the_join(nursery, first, second, image)
    await member.stop()
    me, history = identities.load(second.data), read_history(second.data)
    trust, other = Trust(me, Marks(history.lineage, history.peers)), identities.load(first.data).node

    async def accepting(words: str):
        refusal = await refusal_of(first)
        assert words in str(refusal)
        return replace(first, accepted_loss=int(re.findall(r"--accept-data-loss (\d+)", refusal.hint)[0]))

    async def reason_given_to_member() -> str:
        with pytest.raises(TurnedAway) as raised:
            await dial(me, other, str(first.peers_bind), "control", trust, Buffers())
        return raised.value.reason

    forced, is_ready = await accepting("is out of date"), trio.Event()

    async def run_until_refuted() -> None:
        with pytest.raises(Exception) as raised:
            await run_node(forced, on_ready=lambda _: is_ready.set())
        assert "from before other nodes joined" in str(failure_of(raised.value))

    with trio.fail_after(30):
        async with trio.open_nursery() as running:
            running.start_soon(run_until_refuted)
            await is_ready.wait()
            assert await reason_given_to_member() == "", "it would take itself for removed, and ask to rejoin"
    await (await started(nursery, await accepting("from before other nodes joined"))).stop()
    await started(nursery, first)
    assert await reason_given_to_member() == Reason.NO_SUCH_MEMBER
    await status_when(first, lambda body: body["health"] == "healthy")


@pytest.mark.usefixtures("on_another_machine")
async def test_neither_side_of_an_outgrown_copy_loses_its_writes_unasked_in_a_recovery(config_of, nursery) -> None:
    """The copy has the latest change, and positions in its log say nothing about the log of the others."""
    first, second, image = config_of(), config_of("n2"), config_of("image")
    member = await roll_back_to_before_the_join(nursery, first, second, image)
    with pytest.raises(Exception) as raised, trio.fail_after(30):
        await run_node(first)
    assert "from before other nodes joined" in str(failure_of(raised.value))
    await member.stop()
    with pytest.raises(Unproven, match="from before other nodes joined"):
        await recovering.look(first)
    with pytest.raises(Unproven, match="from before other nodes joined"):
        recovering.recover(first, MachineClock(), MachineEntropy())

    recovering.recover(second, MachineClock(), MachineEntropy())
    await started(nursery, second)
    token = await token_of(second)
    with pytest.raises(Rejected, match="--discard-writes"):
        await join_cluster(first, token, is_rejoin=True)
    await join_cluster(first, token, is_rejoin=True, discards_writes=True)
    await started(nursery, first)
    assert not read_history(first.data).is_outgrown


async def test_a_new_identity_is_not_outgrown_after_a_first_start_on_a_full_disk(make_box, monkeypatch) -> None:
    box = make_box(1)
    async with box.running():
        data = box.config.data
    outgrown = msgspec.structs.replace(read_history(data), is_outgrown=True)
    (data / HISTORY_NAME).write_bytes(finding.packed(outgrown))
    (data / founding.BEGUN_NAME).unlink()  # as a rejoin leaves it

    def fail(*_) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as full, pytest.raises(Exception) as raised:
        full.setattr(Stamper, "_save", fail)
        async with box.running():
            pass
    assert raised.group_contains(OSError, match="No space left")
    async with box.running():
        assert not read_history(data).is_outgrown
