"""Objects that the store writes itself."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from mys3d.auth.vault import Vault
from mys3d.duties.buckets.report_objects import deliver, each, target_now
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Reason, Rejected
from mys3d.model.acl import ALL_USERS, Grant, Ownership, Permission
from mys3d.model.names import BucketName, ObjectKey, UserId
from mys3d.policy.delivery import Origin, Service
from mys3d.registry import queries
from mys3d.registry.commands import SetOwnership

MakeGrid = Callable[[int], Awaitable[Any]]
ORIGIN = Origin(BucketName("source"), UserId("AKIA"), "a" * 64)
READ = (Grant(ALL_USERS, Permission.READ),)


async def test_an_object_belongs_to_the_owner_of_its_bucket(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    for ownership, count in ((Ownership.UNSET, 2), (Ownership.BUCKET_OWNER_ENFORCED, 0)):
        await ports.registry.propose(SetOwnership(grid.bucket, ownership))
        target = target_now(ports, Service.INVENTORIES, ORIGIN, BucketName("photos"), "")
        stored = await deliver(
            ports, BufferBudget(), Vault(bytes(32)), target, "k", each([b"a", b"", b"bc"]), "text/plain", READ
        )
        found = queries.live(ports.registry.view(), grid.bucket, ObjectKey("k"))
        assert found is not None
        assert (found.size, found.etag, found.content.content_type) == (3, stored.fingerprint.hex(), "text/plain")
        assert len(() if found.acl is None else found.acl.grants) == count


@pytest.mark.parametrize(
    ("name", "service", "reason"),
    [("none", Service.INVENTORIES, Reason.NO_SUCH_BUCKET), ("photos", Service.LOGS, Reason.LOCKED)],
)
async def test_a_bucket_that_lets_the_store_not_write(
    make_grid: MakeGrid, name: str, service: Service, reason: Reason
) -> None:
    ports = (await make_grid(1))[0].ports
    with pytest.raises(Rejected) as refused:
        target_now(ports, service, ORIGIN, BucketName(name), "log/")
    assert refused.value.reason is reason
