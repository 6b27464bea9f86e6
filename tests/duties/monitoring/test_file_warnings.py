"""A revision that stays unfinished is a warning."""

from typing import Any

from mys3d import limits
from mys3d.duties.monitoring.file_warnings import of_unfinished
from mys3d.registry.commands import BeginRevision
from mys3d.registry.declared import managed


async def test_a_revision_may_take_some_minutes(make_grid: Any) -> None:
    registry = (await make_grid(1))[0].ports.registry
    await registry.propose(BeginRevision(7, b"digest"))
    due = managed(registry.view()).begun_at + 1000 * limits.declared_unfinished_seconds
    assert list(of_unfinished(registry.view(), due)) == []
    assert "Revision 7" in next(of_unfinished(registry.view(), due + 1)).text


async def test_a_revision_that_began_with_the_clock_ahead_is_reported_after_its_correction(make_grid: Any) -> None:
    registry = (await make_grid(1))[0].ports.registry
    await registry.propose(BeginRevision(7, b"digest"))
    corrected = managed(registry.view()).begun_at - limits.day_ms
    assert "Revision 7" in next(of_unfinished(registry.view(), corrected)).text
