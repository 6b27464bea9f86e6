"""A revision never falls, and only the one that was begun last changes anything."""

from typing import Any

import pytest

from mys3d.errors import Rejected
from mys3d.registry import declared, queries
from mys3d.registry.commands import ApplyDeclared, BeginRevision, SetTrash
from mys3d.registry.levels import level_of


async def test_only_the_latest_revision_changes_something_and_only_until_it_is_finished(make_grid: Any) -> None:
    grid = await make_grid(1)
    registry, late = grid[0].ports.registry, (SetTrash(grid.bucket, 1),)
    await registry.propose(BeginRevision(2, b"digest"))
    await registry.propose(ApplyDeclared(2, 0, (SetTrash(grid.bucket, 9),), finishes=True))
    for command in (BeginRevision(1, b""), BeginRevision(2, b""), *(ApplyDeclared(each, 0, late) for each in range(3))):
        assert level_of(command) == 5
        with pytest.raises(Rejected):
            await registry.propose(command)
    assert declared.managed(registry.view()).finished == 2
    assert queries.bucket(registry.view(), "photos").trash_days == 9
