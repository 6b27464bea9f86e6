"""Space is reclaimed by a form, and the page follows the run."""

from typing import Any


async def test_a_run_begins_and_is_shown(root: Any) -> None:
    assert "No recent run" in (await root.get("space")).text
    assert (await root.post("reclaim", all="on")).to == "space"
    assert root.parts.calls.reclaimer.progress().purges
    assert "Finding deleted data" in (await root.get("space")).text
