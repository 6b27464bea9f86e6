"""A node goes only after its plan, and is removed only after its name was typed."""

from typing import Any

import pytest

from mys3d.errors import Unavailable
from mys3d.model.members import Intent, MemberState
from mys3d.registry import queries
from tests.console.grids import base_grid, cluster, make_grid, nodes_count
from tests.messages.nonsense import nonsense

__all__ = ["base_grid", "cluster", "make_grid", "nodes_count"]


def member(cluster: Any, number: int) -> Any:
    return queries.member(cluster[0].ports.registry.view(), cluster.ids[number - 1])


async def test_the_plan_says_why_nothing_can_move(root: Any) -> None:
    answer = await root.get("plan?node=n1&act=drain")
    assert (answer.status, "n1 is the only node that stores objects" in answer.text) == (409, True)
    assert (await root.get("plan?node=n9&act=drain")).status == 404
    assert (await root.post("remove-node", node="n1", confirmed="n1")).status == 409


async def test_maintenance_begins_and_ends(root: Any) -> None:
    assert "requests will fail while it is stopped" in (await root.get("plan?node=n1&act=pause")).text
    assert (await root.post("depart", node="n1", act="pause")).to == "nodes"
    assert "End maintenance" in (await root.get("nodes")).text
    assert (await root.post("depart", node="n1", act="stay")).to == "nodes"
    assert "n1 is back in service." in (await root.get("nodes")).text


@pytest.mark.parametrize("nodes_count", [2])
async def test_a_node_leaves_only_after_its_name_was_typed(root: Any, cluster: Any) -> None:
    assert "This lowers the protection" in (await root.get("plan?node=n2&act=leave")).text
    for typed in ("", "yes", "n1"):
        assert (await root.post("depart", node="n2", act="leave", confirmed=typed)).is_question
    assert "everyone has to sign in again" in (await root.post("depart", node="n2", act="leave")).text
    assert member(cluster, 2).intent is Intent.STAY
    assert (await root.post("depart", node="n2", act="leave", confirmed="n2")).to == "nodes"
    assert member(cluster, 2).intent is Intent.LEAVE


@pytest.mark.parametrize(("nodes_count", "has_plan"), [(3, False), (4, True)])
async def test_replace_offers_a_token_for_a_new_machine_and_a_plan_where_three_remain(
    root: Any, cluster: Any, has_plan: bool
) -> None:
    assert "n3 is online" in (await root.get("plan?node=n3&act=replace")).text
    assert (await root.post("remove-node", node="n3", confirmed="n3")).status == 409
    cluster.network.partition(cluster.ids[2])
    answer = await root.get("plan?node=n3&act=replace")
    assert (answer.status, "Data to move" in answer.text) == (200, has_plan)
    assert 'name="replace" value="n3"' in answer.html and "Replace it with a new machine" in answer.text
    assert "mys3d join - --replace n3 --data /srv/s3" in (await root.post("new-token", replace="n3")).text
    assert (await root.post("depart" if has_plan else "remove-node", node="n3", act="replace")).is_question
    assert member(cluster, 3).state is MemberState.ACTIVE


@pytest.mark.parametrize("nodes_count", [2])
async def test_replace_without_a_majority_names_recover(
    root: Any, cluster: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def barrier() -> None:
        raise Unavailable("node 1: no majority of the voters confirmed a leader")

    monkeypatch.setattr(cluster[0].ports.registry, "barrier", barrier)
    answer = await root.get("plan?node=n2&act=replace")
    assert (answer.status, "mys3d recover --data /srv/s3" in answer.text) == (503, True)


@pytest.mark.parametrize("nodes_count", [3])
@pytest.mark.parametrize("is_one_down", [False, True])
async def test_french_pages_do_not_depend_on_the_english(root: Any, cluster: Any, is_one_down: bool) -> None:
    await root.post("settings", language="fr", page="nodes")
    if is_one_down:
        cluster.network.partition(cluster.ids[2])

    async def pages() -> list[tuple[int, str]]:
        answers = [
            await root.get(f"plan?node={node}&act={act}") for node in ("n2", "n3") for act in ("drain", "replace")
        ]
        return [(each.status, each.text) for each in answers]

    expected = await pages()
    assert "n2 est en ligne" in expected[1][1]
    with nonsense():
        assert await pages() == expected
