"""Nodes and their disks on the console."""

from typing import Any

import pytest

from mys3d import limits
from mys3d.console.frame import drawing
from tests.console.grids import base_grid, cluster, make_grid, nodes_count, sign_in_allowed
from tests.grid import join
from tests.reports import directory, disk

__all__ = ["base_grid", "cluster", "make_grid", "nodes_count"]


async def test_a_node_is_shown_with_its_state_and_without_the_names_of_its_duties(root: Any) -> None:
    for page in ("nodes", "map"):
        text = (await root.get(page)).text
        assert all(words in text for words in ("n1", "Online", "Zone ", "Version ", "Start maintenance")), text
        assert not any(duty in text for duty in ("giving-up", "reconciling"))
        assert "Drain" not in text, "the only node has nowhere to move its data"


async def test_a_token_comes_as_text_and_as_a_picture_with_what_to_know(
    root: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    answer = await root.post("new-token")
    assert "a token" in answer.text and 'src="data:image/svg+xml' in answer.html
    assert "reads and writes stop while either is down" in answer.text
    assert "No other machine can join" not in answer.text
    monkeypatch.setattr(drawing, "is_loopback", lambda host: bool(host))
    assert "No other machine can join" in (await root.post("new-token")).text


async def test_each_disk_is_shown_with_its_state_and_its_next_step(root: Any, cluster: Any) -> None:
    failed = directory(path="/<b>{x}", offline="EIO <i>", is_writable=False, size_bytes=0)
    cluster[0].blobs.usage = lambda: disk(failed, directory(path="/d2", device=2, damages_count=3))
    answer = await root.get("nodes?open=replace-disk&path=/%3Cb%3E{x}")
    for words in ("/<b>{x}", "Failed", "EIO <i>", "restart n1", "3 errors", "100 GB free of 1.0 TB", "Old disk"):
        assert words in answer.text, words
    assert "<b>" not in answer.html and "<i>" not in answer.html


async def test_what_the_removal_of_a_disk_waits_for_is_shown(root: Any, cluster: Any) -> None:
    assert "Disk removal" not in (await root.get("map")).text
    working = directory(path="/d2", device=2, is_leaving=True)
    cluster[0].blobs.usage = lambda: disk(directory(), working)
    text = (await root.get("map")).text
    assert all(words in text for words in ("Disk removal", "n1 empties the disk /d2")), text


async def test_a_witness_is_added_with_its_own_command_and_shown_as_such(root: Any, cluster: Any) -> None:
    assert "holds all metadata and the keys" in (await root.get("nodes?open=witness")).text
    assert "mys3d join - --witness" in (await root.post("new-token", witness="yes")).html
    assert "Witness" not in (await root.get("map")).text
    await join(cluster, 1)
    await join(cluster, 2, is_witness=True)
    assert "A witness stores no objects" in (await root.get("map")).text


@pytest.mark.slow
@pytest.mark.parametrize("nodes_count", [3])
async def test_other_nodes_name_their_console_and_many_come_in_pages(
    root: Any, cluster: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster[2].blobs.usage = lambda: disk(directory())
    monkeypatch.setattr(limits, "console_nodes_max", 2)
    assert "n3" not in (await root.get("nodes")).text
    text = (await root.get("map?page=2")).text
    assert "To change these disks, open the console of n3" in text and "Remove disk" not in text


@pytest.mark.slow
async def test_someone_who_may_only_see_the_status_sees_what_the_rest_needs(root: Any, cluster: Any) -> None:
    cluster[0].blobs.usage = lambda: disk(directory())
    await sign_in_allowed(root, "mys3d:Status")
    assert "Only root can change disks." in (await root.get("nodes")).text
    for page, permission in (("nodes", "Depart"), ("scrub", "Scrub"), ("space", "Reclaim")):
        answer = await root.get(page)
        assert (answer.status, f"You need the permission mys3d:{permission}." in answer.html) == (200, True)
    for page in ("fault-tolerance", "cluster-settings", "alerts", "plan?node=n1&act=pause"):
        answer = await root.get(page)
        assert (answer.status, "You need the permission mys3d:" in answer.text) == (403, True)


async def test_the_overview_and_the_nodes_show_the_progress_of_a_repair(root: Any, cluster: Any) -> None:
    assert "% done" not in (await root.get("state")).text
    cluster[0].ports.copies.bytes_lacking = 10**9
    for left_bytes in (4 * 10**9, 10**9):
        cluster[0].missing.progress.countdowns["disk-copies"].note(left_bytes)
    for page in ("", "state", "nodes", "map"):
        answer = await root.get(page)
        assert "Making missing copies on the disks of n1: 75 % done, 1.0 GB left" in answer.text
        assert '<progress max="100" value="75"' in answer.html
