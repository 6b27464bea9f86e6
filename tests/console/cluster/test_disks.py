"""Disks are changed by root, on the node that the form was made for, after a plan."""

import shutil
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import trio

from mys3d.registry.commands import ChangeSettings
from tests.blobs.machine import Machine, take_offline
from tests.console.grids import base_grid, make_grid, nodes_count, sign_in_allowed
from tests.messages.nonsense import nonsense

__all__ = ["base_grid", "make_grid", "nodes_count"]


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


@pytest.fixture
async def cluster(base_grid: Any, machine: Machine) -> Any:
    """One node with the disks a and b, and a copy of everything on each."""
    grid = await base_grid(1)
    await grid[0].ports.registry.propose(ChangeSettings(survive=1))
    async with machine.started("ab", 2) as blobs:
        grid[0].ports = replace(grid[0].ports, blobs=blobs, disks=blobs.disks)
        yield grid


async def test_a_disk_is_added_after_its_plan_and_a_wrong_path_is_explained(
    root: Any, cluster: Any, machine: Machine
) -> None:
    node = cluster.ids[0]
    await trio.Path(machine.path("used"), "photos").mkdir(parents=True)
    for path, words in (
        ("disk5", "Enter the full path"),
        (machine.path("a"), "is already a disk of this node."),
        (machine.path("used"), "is not empty: it contains photos."),
        (machine.path("a2"), "would fail together. Check where the disk is mounted, or tick"),
    ):
        answer = await root.post("add-disk", node=node, path=path)
        assert (answer.field, words in answer.text, "--force" in answer.text) == ("path", True, False)
    assert (await root.post("add-disk", node=node, path=machine.path("a2"), force="on")).is_question
    question = await root.post("add-disk", node=node, path=machine.path("c"))
    assert "Usable space changes from" in question.text and not machine.folder("c").exists()
    assert (await root.post("add-disk", node=node, path=machine.path("c"), confirmed="yes")).to == "nodes"
    assert list(machine.states()) == ["a", "b", "c"]


@pytest.mark.slow
async def test_a_disk_is_replaced_and_removed_and_a_removal_is_cancelled(
    root: Any, cluster: Any, machine: Machine
) -> None:
    a = {"node": cluster.ids[0], "path": str(machine.folder("a"))}
    assert "Too few disks would remain: 1 of the 2" in (await root.post("remove-disk", **a)).text
    answer = await root.post("replace-disk", **a, new_path=a["path"])
    assert (answer.field, "is in service. Mount the new disk" in answer.text) == ("new_path", True)
    take_offline(machine.blobs.disks, machine.path("a"), "for the test")
    shutil.rmtree(machine.folder("a"))
    assert "Press Replace in its row" in (await root.post("add-disk", **a)).text
    assert "any 1 disk can fail" in (await root.post("replace-disk", **a, new_path=a["path"])).text
    await root.post("replace-disk", **a, new_path=a["path"], confirmed="yes")
    assert machine.states() == {"a": "", "b": ""}
    await root.post("add-disk", node=a["node"], path=machine.path("c"), confirmed="yes")
    assert "You can cancel the removal" in (await root.post("remove-disk", **a)).text
    await root.post("remove-disk", **a, confirmed="yes")
    assert "Cancel removal" in (await root.get("nodes")).text
    await root.post("add-disk", **a, confirmed="yes")
    assert "Cancel removal" not in (await root.get("nodes")).text


@pytest.mark.slow
async def test_another_node_and_another_user_than_root_are_refused(root: Any, cluster: Any, machine: Machine) -> None:
    form = {"path": machine.path("c"), "confirmed": "yes"}
    assert "has reached another node" in (await root.post("add-disk", node="another", **form)).text
    await sign_in_allowed(root, "mys3d:*")
    assert (await root.post("add-disk", node=cluster.ids[0], **form)).status == 403
    assert list(machine.states()) == ["a", "b"]


@pytest.mark.slow
async def test_a_path_on_a_known_file_system_adds_no_space(root: Any, cluster: Any, machine: Machine) -> None:
    await cluster[0].ports.registry.propose(ChangeSettings(survive=0))
    beside = str(machine.folder("a").with_name("other"))
    text = (await root.post("add-disk", node=cluster.ids[0], path=beside, force="on")).text
    assert "Usable space stays at" in text
    assert "As before, the failure of one disk can lose data." in text
    assert "Object data: 0 bytes" in (await root.get("nodes")).text


async def test_refusals_and_plans_do_not_depend_on_their_english(root: Any, cluster: Any, machine: Machine) -> None:
    await root.post("settings", language="fr", page="nodes")
    a, twin = machine.path("a"), machine.path("a2")
    forms = (
        ("add-disk", {"path": a}, "path", "est déjà un disque de ce nœud."),
        ("add-disk", {"path": twin}, "path", "ils tomberaient en panne ensemble. Vérifiez où le disque est monté"),
        ("add-disk", {"path": twin, "force": "on"}, "", "ils tomberaient en panne ensemble."),
        ("replace-disk", {"path": a, "new_path": a}, "new_path", "est en service. Montez le nouveau disque"),
        ("remove-disk", {"path": a}, "", "Il resterait trop peu de disques : 1 sur les 2 nécessaires."),
    )
    with nonsense():
        for page, form, field, words in forms:
            answer = await root.post(page, node=cluster.ids[0], **form)
            assert (answer.field, answer.is_question) == (field, "force" in form)
            assert words in answer.text
