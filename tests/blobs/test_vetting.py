"""What may become a directory of a node."""

import os
import shutil
import threading
from pathlib import Path

import pytest

from mys3d.blobs.identity import allow_shards, claim
from mys3d.disks.backing import Backing
from mys3d.errors import Reason, Rejected, Unavailable
from tests.blobs.machine import CLUSTER, Machine, take_offline


async def test_what_belongs_to_others_is_refused_even_if_the_operator_insists(machine: Machine) -> None:
    async with machine.started("ab") as blobs:
        for name in "cdefg":
            machine.folder(name).mkdir(parents=True)
        claim(machine.folder("c"), b"x" * 16).release()
        (machine.folder("d").parent / "photos").mkdir()
        (machine.folder("e") / "directory.json").write_text("{")
        shutil.copy(machine.folder("a") / "directory.json", machine.folder("f"))
        machine.full = {"g"}
        (machine.root / "link").symlink_to(machine.path("a"))
        refusals = {
            machine.path("c"): "belongs to cluster",
            machine.path("d"): r"not empty \(photos\)",
            machine.path("e"): "damaged",
            machine.path("f"): "knows as",
            machine.path("g"): "too little free space",
            machine.path("a"): "of this node already",
            str(machine.root / "link"): "of this node already",
            str(machine.folder("a") / "inner"): "within each other",
            str(machine.root / "data" / "directories.json"): "not a directory",
            "mnt/h": "absolute",
        }
        for path, words in refusals.items():
            with pytest.raises(Rejected, match=words):
                await blobs.disks.add(path, insists=True)
        with pytest.raises(Rejected, match="is in service"):
            await blobs.disks.replace(machine.path("a"), machine.path("a"))
        assert list(machine.states()) == ["a", "b"]


@pytest.mark.parametrize("is_held", [True, False])
async def test_an_unreadable_disk_that_a_container_holds_needs_its_restart(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, is_held: bool
) -> None:
    monkeypatch.setattr("mys3d.blobs.vetting.backing_of", lambda _: Backing(is_held_by_container=is_held))
    async with machine.started("ab") as blobs:
        take_offline(blobs.disks, machine.path("b"), "for the test")
        (machine.folder("b") / "directory.json").write_text("{")
        with pytest.raises(Rejected, match="damaged or unreadable") as refused:
            await blobs.disks.replace(machine.path("b"), machine.path("b"))
        assert ("until it is restarted" in str(refused.value)) == is_held


async def test_a_likely_mistake_is_refused_unless_the_operator_insists(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("mys3d.disks.devices.mount_of", lambda _: Path("/"))
    async with machine.started("ab") as blobs:
        machine.folder("c").mkdir(parents=True)
        claim(machine.folder("c"), CLUSTER).release()
        (machine.folder("c") / "00000001.volume").touch()
        take_offline(blobs.disks, machine.path("b"), "for the test")
        unmounted = machine.root / "unmounted"
        doubts = {machine.path("a2"): "same disk", str(unmounted): "disk mounted", machine.path("c"): "another node"}
        for path, words in doubts.items():
            assert words in str((await blobs.disks.inspect(path, machine.path("b"))).doubts[0])
            with pytest.raises(Rejected, match=words) as refused:
                await blobs.disks.replace(machine.path("b"), path)
            assert refused.value.reason is Reason.PRECONDITION_FAILED
        assert not unmounted.exists()
        (Path(machine.path("a2")) / "lost+found").mkdir(parents=True)
        await blobs.disks.replace(machine.path("b"), machine.path("a2"), insists=True)
        assert (list(machine.states()), blobs.usage().copies_count) == (["a", "a2"], 1)


@pytest.mark.parametrize("denied", [os.W_OK, os.W_OK | os.R_OK | os.X_OK])
async def test_a_disk_of_another_account_is_refused_with_the_command_that_hands_it_over(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, denied: int
) -> None:
    async with machine.started("ab") as blobs:
        take_offline(blobs.disks, machine.path("b"), "for the test")
        shutil.rmtree(machine.folder("b"))
        machine.folder("c").with_name("lost+found").mkdir(parents=True)
        closed = (machine.path("b"), machine.path("c"))
        monkeypatch.setattr(os, "access", lambda path, mode: not (str(path) in closed and mode & denied))
        for new, old in ((machine.path("c"), ""), (str(machine.folder("b")), machine.path("b"))):
            with pytest.raises(Rejected, match=rf"install -d -o \S+ -m 700 {old or new}$"):
                await blobs.disks.inspect(new, old)


async def test_a_doubt_is_named_before_missing_permissions(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    async with machine.started("a") as blobs:
        monkeypatch.setattr(os, "access", lambda *_: False)
        for insists, words in ((False, "same disk"), (True, "install -d")):
            with pytest.raises(Rejected, match=words):
                await blobs.disks.add(machine.path("a2"), insists=insists)


async def test_a_path_whose_disk_hangs_is_not_waited_for(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mys3d.limits.disk_hung_seconds", 0.01)
    async with machine.started("a") as blobs:
        machine.hanging["b"] = threading.Event()
        monkeypatch.setattr("mys3d.blobs.disks.vet", lambda *_: machine.hanging["b"].wait())
        with pytest.raises(Unavailable, match="does not answer"):
            await blobs.disks.add(machine.path("b"))


async def test_a_name_that_only_begins_like_a_harmless_one_is_content(machine: Machine) -> None:
    async with machine.started("a") as blobs:
        (Path(machine.path("b")) / "mirror-of-debian").mkdir(parents=True)
        with pytest.raises(Rejected, match="not empty"):
            await blobs.disks.add(machine.path("b"))


async def test_no_one_is_told_to_empty_a_disk_with_shards_of_another_node(machine: Machine) -> None:
    machine.folder("c").mkdir(parents=True)
    identity = claim(machine.folder("c"), CLUSTER)
    allow_shards(machine.folder("c"), identity)
    identity.release()
    async with machine.started("ab", other_node_at=lambda _: "n9") as blobs:
        with pytest.raises(Rejected, match=r"may hold shards of the node n9 .* only when"):
            await blobs.disks.inspect(machine.path("c"), None)


async def test_disks_that_were_swapped_while_the_node_ran_get_advice_that_works(machine: Machine) -> None:
    one, other, aside = (machine.folder(name).parent for name in "bcz")
    async with machine.started("abc") as blobs:
        for old, new in ((one, aside), (other, one), (aside, other)):
            old.rename(new)
        await blobs.disks.check()
        with pytest.raises(Rejected, match="restart the node") as raised:
            await blobs.disks.replace(str(one), str(one))
        assert "disk replace" not in raised.value.detail
    async with machine.started("abc"):
        assert machine.states() == {"a": "", "b": "", "c": ""}
