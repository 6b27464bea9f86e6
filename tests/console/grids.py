"""Fixtures for pages about the cluster: its size is a parameter, and tests can reach its nodes."""

from typing import Any

import pytest

from mys3d.admin.access.rights import change_rights
from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import ChangeRights, CreateKey, CreateUser
from tests import grid

base_grid = grid.make_grid


@pytest.fixture
def nodes_count() -> int:
    return 1


@pytest.fixture
async def cluster(base_grid: Any, nodes_count: int) -> Any:
    """The nodes behind the console, which runs on the first."""
    return await base_grid(nodes_count)


@pytest.fixture
def make_grid(cluster: Any) -> Any:
    async def make(_: int) -> Any:
        return cluster

    return make


async def sign_in_allowed(reader: Any, *actions: str) -> None:
    """Sign in as a new user who has only these permissions."""
    services = reader.parts.services
    listed = ", ".join(f'"{action}"' for action in actions)
    text = f'{{"Version": "2012-10-17", "Statement": [{{"Effect": "Allow", "Action": [{listed}], "Resource": "*"}}]}}'
    await create_user(services.ports, CreateUser("ann"))
    await change_rights(services.ports, ChangeRights("ann", attach=("own",), text=text))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await reader.sign_in(made.access_key, made.secret_key)
