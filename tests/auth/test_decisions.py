"""Decisions follow the policies that are applied on this node."""

import json

from mys3d.auth.decisions import decide_now
from mys3d.policy.decide import ANONYMOUS, Resource
from mys3d.policy.facts import Context
from mys3d.registry import queries
from mys3d.registry.documents import POLICY, BucketPolicy


async def test_a_policy_counts_from_when_it_is_applied_until_it_is_dropped(make_grid) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports

    async def may_read() -> bool:
        bucket = queries.bucket_by_id(ports.registry.view(), grid.bucket)
        return (await decide_now(ports, ANONYMOUS, "s3:GetObject", Resource(bucket, "k"), Context())).is_allowed

    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "*"}
    assert not await may_read()
    await ports.registry.propose(POLICY.put(grid.bucket, BucketPolicy(json.dumps({"Statement": statement}))))
    assert await may_read()
    await ports.registry.propose(POLICY.drop(grid.bucket))
    assert not await may_read()
