"""Passwords of users, as an operator gives them."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.access.passwords import change_password
from mys3d.admin.access.users import create_user, list_users
from mys3d.errors import Rejected
from mys3d.messages.wire import to_plain

MakeGrid = Callable[[int], Awaitable[Any]]


async def test_a_password_is_given_and_removed_on_any_node(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    await create_user(grid[0].ports, calls.CreateUser("ann", "ann@example.com"))
    given = await change_password(grid[1].ports, calls.ChangePassword("ann@example.com", "correct horse"))
    assert to_plain(given) == {"user": "ann", "had_password": False, "has_password": True}
    assert [each.has_password for each in await list_users(grid[2].ports, calls.ListUsers())] == [True]
    removed = await change_password(grid[2].ports, calls.ChangePassword("ann", remove=True))
    assert to_plain(removed) == {"user": "ann", "had_password": True, "has_password": False}


@pytest.mark.parametrize(
    ("wanted", "why"),
    [
        (calls.ChangePassword("ann"), "expected either a password, or that it is removed"),
        (calls.ChangePassword("ann", "correct horse", remove=True), "expected either a password"),
        (calls.ChangePassword("ann", "short"), "expected a password of 8 to 128 printable characters"),
        (calls.ChangePassword("root", "correct horse"), "root has no password"),
        (calls.ChangePassword("carl", "correct horse"), "carl"),
    ],
)
async def test_a_refusal_says_why(make_grid: MakeGrid, wanted: calls.ChangePassword, why: str) -> None:
    grid = await make_grid(1)
    await create_user(grid[0].ports, calls.CreateUser("ann"))
    with pytest.raises(Rejected, match=why):
        await change_password(grid[0].ports, wanted)
