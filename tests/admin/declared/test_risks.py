"""A risky change needs its acknowledgement, and none weakens a lock."""

from typing import Any

import pytest

from tests.admin.declared import test_apply
from tests.admin.declared.test_apply import Node
from tests.admin.declared.test_managed import (
    ALLOW,
    APP,
    DENY,
    FROM_HERE,
    agreed,
    bucket,
    key,
    lifecycle,
    lock,
    policy,
    revise,
    rows,
)

node = test_apply.node  # a fixture


def locked_snapshots(count: int, span: str) -> dict[str, Any]:
    return bucket(snapshots={"daily": count, "lock": {"daily": span}})


@pytest.mark.parametrize(
    ("before", "after", "line"),
    [
        (bucket(), lifecycle(), "expire buckets.new.lifecycle="),
        (lifecycle(), lifecycle(Filter={}), "expire buckets.new.lifecycle="),
        (lifecycle(), lifecycle(Expiration={"Days": 3}), "expire buckets.new.lifecycle="),
        (lifecycle(Status="Disabled"), lifecycle(), "expire buckets.new.lifecycle="),
        (lifecycle(), lifecycle(Expiration={"Days": 31}, Filter={"Prefix": "tmp/a"}), ""),
        (lifecycle(), bucket(), ""),
        ({}, lifecycle(), ""),
        (bucket(trash_days=30), bucket(trash_days=3), "expire buckets.new.trash_days=3"),
        (bucket(trash_days=30), bucket(), "expire buckets.new.trash_days=none"),
        (bucket(versioning=True), bucket(), "expire buckets.new.versioning=none"),
        (bucket(snapshots={"daily": 7}), bucket(snapshots={"daily": 1}), "expire buckets.new.snapshots="),
        (bucket(snapshots={"daily": 7}), locked_snapshots(7, "3d"), "compliance "),
        (locked_snapshots(7, "3d"), locked_snapshots(7, "30d"), "compliance buckets.new.snapshots="),
        (locked_snapshots(7, "3d"), locked_snapshots(9, "3d"), ""),
        ({}, bucket(public="read"), "open buckets.new.public=read"),
        (bucket(public="read"), bucket(public="read-write"), "open buckets.new.public=read-write"),
        (bucket(public="read-write"), bucket(public="read"), ""),
        (bucket(policy={"Statement": DENY | {"Principal": "*", "Resource": ALLOW["Resource"]}}), bucket(), "open "),
        (
            bucket(policy={"Statement": ALLOW | {"Principal": "*"} | FROM_HERE}),
            bucket(policy={"Statement": ALLOW | {"Principal": "*"}}),
            "open buckets.new.policy=",
        ),
        (bucket(), bucket(policy={"Statement": ALLOW | {"Principal": "*"} | FROM_HERE}), "open buckets.new.policy="),
        ({}, bucket(object_lock=lock("COMPLIANCE", 1)), "compliance buckets.new.object_lock="),
        (bucket(object_lock=lock("COMPLIANCE", 1)), bucket(object_lock=lock("COMPLIANCE", 2)), "compliance "),
        (bucket(object_lock=True), bucket(object_lock=lock("GOVERNANCE", 2)), ""),
        (bucket(quota={"size": 9, "objects": 9}), bucket(quota={"size": 9}), "lift buckets.new.quota="),
        (bucket(quota={"size": 9}), bucket(quota={"size": 99}), ""),
        (bucket(encryption=True), bucket(), "lift buckets.new.encryption=none"),
        (policy(ALLOW, DENY), policy(ALLOW), "widen policies.p="),
        (policy(ALLOW | FROM_HERE), policy(ALLOW), "widen policies.p="),
        (policy(DENY), policy(DENY, ALLOW), ""),
        (policy(DENY, policies=["p"]), policy(DENY), "widen users.app="),
        (policy(DENY, groups=["g"]), policy(DENY), "widen users.app="),
        (policy(DENY, policies=["read-only@new"]), policy(DENY, policies=["read-only"]), "widen users.app="),
        (policy(DENY), policy(DENY) | {"groups": {}}, "widen groups.g="),
        (policy(ALLOW, policies=["p"], groups=["g"]), policy(ALLOW), ""),
        (key(only="read-only", buckets=["new"]), key(only="read-only"), "widen keys.K="),
        (key(only="read-only"), key(), "widen keys.K=none"),
        (key(only="read-write"), key(only="read-only", buckets=["new"]), ""),
        (APP, {}, ""),
    ],
)
async def test_a_risky_change_needs_its_acknowledgement(node: Node, before: Any, after: Any, line: str) -> None:
    await agreed(node, 1, before)
    former, done = rows(node), await revise(node, 2, after)
    if line:
        (needed,) = done.unacknowledged
        assert needed.startswith(f"2 {line}") and needed in str(done.faults[0].message)
        assert done.outcome == "refused" and rows(node) == former
        done = await revise(node, 2, after, needed)
    assert done.outcome == "applied" and (done.changed or done.added)
    assert (await revise(node, 3, after)).changed == []


@pytest.mark.parametrize(
    "weaker",
    [
        {"object_lock": lock("COMPLIANCE", 9)},
        {"object_lock": lock("GOVERNANCE", 99)},
        {"object_lock": True},
        {"object_lock": False},
        {"versioning": False},
        {"snapshots": {"daily": 6, "lock": {"daily": "3d"}}},
        {"snapshots": {"daily": 7, "lock": {"daily": "2d"}}},
        {"snapshots": {"daily": 7, "lock": {"daily": "3d"}, "alarm": 0}},
        {"snapshots": {}},
    ],
)
async def test_no_acknowledgement_weakens_a_lock(node: Node, weaker: Any) -> None:
    await agreed(node, 1, bucket(object_lock=lock("COMPLIANCE", 10), snapshots={"daily": 7, "lock": {"daily": "3d"}}))
    before, done = rows(node), await revise(node, 2, bucket(**weaker))
    expected = "keeps versions" if "versioning" in weaker else "never weakens a lock"
    assert expected in str(done.faults[0].message) and done.unacknowledged == []
    assert rows(node) == before


async def test_locks_for_fewer_snapshots_need_both_acknowledgements(node: Node) -> None:
    await agreed(node, 1, bucket(snapshots={"daily": 30, "weekly": 12}))
    lines = (await revise(node, 2, locked_snapshots(1, "1d"))).unacknowledged
    assert sorted(line.split()[1] for line in lines) == ["compliance", "expire"]
