"""The fault tolerance changes after its plan, and only as far as the disks allow."""

from typing import Any

from mys3d.registry import queries
from tests.admin.coded_setups import hardware
from tests.console.grids import base_grid, cluster, make_grid, nodes_count
from tests.messages.nonsense import nonsense
from tests.reports import machine

__all__ = ["base_grid", "cluster", "make_grid", "nodes_count"]


async def test_it_is_raised_and_lowered_after_a_plan(root: Any, cluster: Any) -> None:
    cluster[0].blobs.usage = lambda: machine(2)["disk"]
    assert "The disks do not protect each other" in (await root.get("fault-tolerance")).text
    answer = await root.post("fault-tolerance", failures="2")
    assert (answer.field, "needs 3 separate disks on n1, which has 2" in answer.text) == ("failures", True)
    assert "Usable space changes from 180 GB to 90.0 GB" in (await root.post("fault-tolerance", failures="1")).text
    assert (await root.post("fault-tolerance", failures="1", confirmed="yes")).to == "fault-tolerance"
    question = await root.post("fault-tolerance", failures="0")
    assert "Lower the protection" in question.text and "can lose data" in question.text
    assert queries.settings(cluster[0].ports.registry.view()).survive == 1


async def test_erasure_coding_is_switched_after_a_plan(root: Any, cluster: Any) -> None:
    cluster[0].blobs.usage = lambda: hardware([4, 4, 4]).answers["n1"].disk
    form = {"offers-coding": "yes", "erasure_coding": "on"}
    assert "needs a fault tolerance of 1 or 2" in (await root.post("fault-tolerance", failures="0", **form)).text
    question = (await root.post("fault-tolerance", failures="1", **form)).text
    assert all(words in question for words in ("erasure code 8+4", "less durable", "has a backup", "risk of losing"))
    await root.post("fault-tolerance", failures="1", confirmed="yes", **form)
    assert "Enabled, but new objects keep their copies" in (await root.get("fault-tolerance")).text
    await root.post("fault-tolerance", failures="1", confirmed="yes", **{"offers-coding": "yes"})
    assert queries.settings(cluster[0].ports.registry.view()).erasure_coding == "off"


async def test_french_pages_do_not_depend_on_the_english(root: Any, cluster: Any) -> None:
    cluster[0].blobs.usage = lambda: hardware([4, 4]).answers["n1"].disk
    await root.post("fault-tolerance", failures="1", confirmed="yes")
    await root.post("settings", language="fr", page="nodes")
    await root.get("fault-tolerance")  # shows the notice of that change, once
    coding = {"offers-coding": "yes", "erasure_coding": "on"}

    async def pages() -> list[tuple[int, str, str]]:
        answers = [await root.post("fault-tolerance", failures=n, **more) for n in "012" for more in ({}, coding)]
        return [(each.status, each.field, each.text) for each in answers]

    expected = await pages()
    assert [field for _, field, _ in expected] == ["", "failures", "", "", "failures", "failures"]
    with nonsense():
        assert await pages() == expected
