"""The retention and the legal hold of a version."""

from typing import Any

import pytest

from mys3d import limits
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.described import describe
from mys3d.console.objects.named import Named
from mys3d.console.objects.object_locks import day_of
from mys3d.model.locks import Lock, Mode
from mys3d.registry import queries
from tests.console.objects.test_batches import sign_in_without


@pytest.fixture
async def named(visitor: Visitor) -> Named:
    """A version in a bucket with object lock."""
    await visitor.s3("PUT", "vault", headers={"x-amz-bucket-object-lock-enabled": "true"})
    return Named("vault", "a", (await visitor.s3("PUT", "vault", "a", body=b"1")).headers["x-amz-version-id"])


def in_days(visitor: Visitor, days: int) -> str:
    return day_of(queries.now(visitor.ports.registry.view()) + days * limits.day_ms)


async def test_compliance_is_confirmed_and_then_only_extended(root: Any, visitor: Visitor, named: Named) -> None:
    form = {"path": named.path, "version": named.version, "mode": "COMPLIANCE"}
    for day in ("", "soon", in_days(visitor, -1), "9999-12-31"):
        assert (await root.post("save-retention", until=day, **form)).field == "until"
    asked = await root.post("save-retention", until=in_days(visitor, 30), **form)
    assert (asked.is_question, f"until {in_days(visitor, 30)} (30 days)" in asked.text) == (True, True)
    assert (await describe(visitor, named)).lock.mode is None
    await root.post("save-retention", until=in_days(visitor, 30), confirmed="yes", **form)
    assert (
        f"Locked until {(await describe(visitor, named)).lock.until} Compliance"
        in (await root.get("object?bucket=vault&key=a")).text
    )
    assert (await root.post("save-retention", until=in_days(visitor, 29), confirmed="yes", **form)).field == "until"
    assert (await root.post("save-retention", confirmed="yes", **form | {"mode": "none"})).field == "mode"
    assert (await root.post("save-retention", until=in_days(visitor, 31), confirmed="yes", **form)).status == 303
    row = f"{named.version}/1/a"
    assert "Nobody can delete it before then" in (await root.post("delete-selected", bucket="vault", row=row)).text
    assert (
        "a: Object lock protects" in (await root.post("delete-selected", bucket="vault", row=row, confirmed="yes")).text
    )


async def test_ending_a_governance_retention_or_a_legal_hold_is_confirmed(
    root: Any, visitor: Visitor, named: Named
) -> None:
    form = {"path": named.path, "version": named.version}
    await root.post("save-retention", mode="GOVERNANCE", until=in_days(visitor, 3), **form)
    await root.post("save-legal-hold", status="ON", **form)
    explained = (await root.post("delete-selected", bucket="vault", row=f"{named.version}/1/a")).text
    assert ("s3:BypassGovernanceRetention" in explained, "until the legal hold is removed" in explained) == (True, True)
    for page, wanted in (("save-retention", {"mode": "none"}), ("save-legal-hold", {"status": "OFF"})):
        assert (await root.post(page, **wanted, **form)).is_question
        assert (await root.post(page, confirmed="yes", **wanted, **form)).status == 303
    assert (await describe(visitor, named)).lock == Lock()


@pytest.mark.slow
async def test_governance_is_not_bypassed_without_the_permission(stranger: Any, visitor: Visitor, named: Named) -> None:
    await sign_in_without(stranger, visitor, "s3:BypassGovernanceRetention", bucket="vault")
    form = {"path": named.path, "version": named.version, "confirmed": "yes"}
    await stranger.post("save-retention", mode="GOVERNANCE", until=in_days(visitor, 3), **form)
    refused = await stranger.post("save-retention", mode="none", **form)
    assert (refused.field, "s3:BypassGovernanceRetention" in refused.text) == ("mode", True)
    assert (await describe(visitor, named)).lock.mode is Mode.GOVERNANCE
