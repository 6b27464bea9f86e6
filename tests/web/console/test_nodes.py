"""Nodes on the console."""

from typing import Any

import pytest

from mys3d.errors import NO_MAJORITY, Unavailable
from mys3d.web.console import drawing
from tests.grid import join
from tests.reports import directory, disk


@pytest.fixture
def nodes_count() -> int:
    return 1


@pytest.fixture
def grids() -> list[Any]:
    return []


@pytest.fixture
def make_grid(make_grid: Any, nodes_count: int, grids: list[Any]) -> Any:
    """The cluster behind the console has `nodes_count` nodes, and is noted in `grids`."""

    async def make(_: int) -> Any:
        grids.append(await make_grid(nodes_count))
        return grids[0]

    return make


async def test_it_shows_zones_nodes_and_settings(root: Any) -> None:
    text = (await root.get("nodes")).text
    for words in ("Zone ", "n1", "leader", "write_quorum", "straggler_ms"):
        assert words in text, words
    assert "Zone" in (await root.get("map")).text


async def test_a_token_comes_as_text_and_as_a_picture(root: Any) -> None:
    answer = await root.post("new-token")
    assert "a token" in answer.text
    assert 'src="data:image/svg+xml' in answer.html
    assert "No other machine can join" not in answer.text


async def test_a_token_that_leads_other_machines_nowhere_says_so(root: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(drawing, "is_loopback", lambda host: bool(host))
    assert "No other machine can join" in (await root.post("new-token")).text


async def test_a_token_for_a_second_machine_says_that_both_are_needed(root: Any) -> None:
    assert "reads and writes stop while either is down" in (await root.post("new-token")).text


async def test_the_plan_says_why_nothing_can_move(root: Any) -> None:
    answer = await root.get("plan?node=n1&act=drain")
    assert answer.status == 409
    assert "only n1 can hold the objects" in answer.text


async def test_maintenance_begins_and_ends(root: Any) -> None:
    assert "To move" in (await root.get("plan?node=n1&act=pause")).text
    assert (await root.post("depart", node="n1", act="pause")).to == "nodes"
    assert "n1 may be stopped now" in (await root.get("nodes")).text
    assert (await root.post("depart", node="n1", act="stay")).to == "nodes"


async def test_a_setting_is_changed_within_its_bounds(root: Any) -> None:
    assert (await root.post("change-setting", name="straggler_ms", value="300")).to == "nodes"
    assert 'value="300"' in (await root.get("nodes")).html
    assert (await root.post("change-setting", name="straggler_ms", value="0")).status == 409
    assert (await root.post("change-setting", name="write_quorum", value="all")).to == "nodes"


async def test_a_scrub_begins(root: Any) -> None:
    assert (await root.post("scrub", action="start")).to == "nodes"


async def test_a_node_that_answers_is_not_removed(root: Any) -> None:
    assert (await root.post("remove-node", node="n1")).status == 409


@pytest.mark.parametrize(("nodes_count", "has_plan"), [(3, False), (4, True)])
async def test_replace_offers_a_token_for_a_new_machine_and_a_plan_where_three_remain(
    root: Any, grids: list[Any], has_plan: bool
) -> None:
    assert (await root.get("plan?node=n3&act=replace")).status == 409, "it answers"
    grids[0].network.partition(grids[0].ids[2])
    answer = await root.get("plan?node=n3&act=replace")
    assert (answer.status, "To move" in answer.text) == (200, has_plan)
    assert 'name="replace" value="n3"' in answer.html and "Replace it by a new machine" in answer.text
    assert "mys3d join - --replace n3 --data /srv/s3" in (await root.post("new-token", replace="n3")).text


@pytest.mark.parametrize("nodes_count", [2])
async def test_replace_without_a_majority_names_recover(
    root: Any, grids: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    async def barrier() -> None:
        raise Unavailable(f"node 1: {NO_MAJORITY} confirmed a leader")

    monkeypatch.setattr(grids[0][0].ports.registry, "barrier", barrier)
    answer = await root.get("plan?node=n2&act=replace")
    assert (answer.status, "mys3d recover --data /srv/s3" in answer.text) == (503, True)


async def test_each_disk_is_shown_with_its_state_and_its_next_step(root: Any, grids: list[Any]) -> None:
    failed = directory(path="/<b>{x}", offline="EIO <i>", is_writable=False, size_bytes=0)
    grids[0][0].blobs.usage = lambda: disk(failed, directory(path="/d2", device=2, damages_count=3))
    for page in ("nodes", "map"):
        answer = await root.get(page)
        for words in ("/<b>{x}", "out of service", "EIO <i>", "restart n1", "/d2", "Errors: 3", "100 GB of 1.0 TB"):
            assert words in answer.text, (page, words)
        assert "<b>" not in answer.html and "<i>" not in answer.html


async def test_a_witness_is_added_with_its_own_command_and_shown_as_such(root: Any, grids: list[Any]) -> None:
    assert "holds all metadata and the keys" in (await root.get("nodes?open=witness")).text
    assert "mys3d join - --witness" in (await root.post("new-token", witness="yes")).html
    assert "witness" not in (await root.get("map")).text
    await join(grids[0], 1)
    await join(grids[0], 2, is_witness=True)
    assert "It stores no objects" in (await root.get("map")).text
