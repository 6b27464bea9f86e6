"""An entry is refused without what it needs."""

from tests.admin.declared import test_apply
from tests.admin.declared.test_apply import Node, apply
from tests.admin.declared.test_managed import APP, HOOK, bucket, revise, secret
from tests.admin.declared.test_values import SETTINGS

node = test_apply.node  # a fixture


async def test_events_need_a_target_that_admits_the_bucket(node: Node) -> None:
    for more in ({}, {"targets": {"hook": HOOK["hook"] | {"buckets": ["other-*"]}}}):
        (fault,) = (await apply(node, bucket(events=SETTINGS["events"]) | more)).faults
        assert "no target hook" in str(fault.message)


async def test_a_secret_that_cannot_be_read_refuses_the_revision(node: Node) -> None:
    await revise(node, 1, APP)
    (fault,) = (await revise(node, 2, {"users": {"app": {"secret_env": "NOT_SET"}}})).faults
    assert "NOT_SET is not set" in str(fault.message) and secret(node) == "first-secret"
