"""Storing policies that were written for MinIO."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.access import minio_policies, rights, users
from mys3d.errors import Rejected
from mys3d.policy import minio
from mys3d.ports import Ports
from mys3d.registry import queries
from tests.policy.from_minio import EVERYTHING, allow, text_with

MINE = text_with(allow("s3:GetObject", "b/*"))


@pytest.fixture
async def ports(make_grid: Callable[[int], Awaitable[Any]]) -> Ports:
    ports: Ports = (await make_grid(1))[0].ports
    return ports


def text_stored(ports: Ports, name: str) -> str:
    row = queries.policy(ports.registry.view(), name)
    return "" if row is None else row.text


async def test_a_policy_may_take_the_name_of_a_ready_made_one(ports: Ports) -> None:
    await minio_policies.put_policy(ports, "read-only", MINE)
    assert minio.original_of(text_stored(ports, "read-only")) == MINE
    listed = [each.is_ready_made for each in await rights.list_policies(ports) if each.name == "read-only"]
    assert listed == [False]


async def test_the_name_is_refused_while_someone_has_the_ready_made_policy(ports: Ports) -> None:
    user = await users.add_user(ports, "nora")
    await rights.change_rights(ports, calls.ChangeRights(user.id, attach=("readwrite",)))
    with pytest.raises(Rejected, match="nora has the ready-made policy readwrite: detach it"):
        await minio_policies.put_policy(ports, "readwrite", MINE)
    await minio_policies.put_policy(ports, "readwrite", text_with(EVERYTHING))


async def test_a_built_in_policy_is_stored_for_attaching_unless_it_was_replaced(ports: Ports) -> None:
    await minio_policies.put_policy(ports, "writeonly", MINE)
    await minio_policies.prepare_attaching(ports, ["readonly", "writeonly", "read-only"])
    texts = [minio.original_of(text_stored(ports, name)) for name in ("readonly", "writeonly", "read-only")]
    assert texts == [minio.BUILT_IN["readonly"], MINE, ""]


async def test_a_blank_policy_does_not_limit_a_service_account(ports: Ports) -> None:
    view = ports.registry.view()
    assert minio_policies.limit_text(view, '{"Version": "", "Statement": null}') == ""
    assert minio_policies.limit_text(view, MINE) == minio.translate_identity(MINE)
    with pytest.raises(Rejected, match="expected an object"):
        minio_policies.limit_text(view, "[1]")
