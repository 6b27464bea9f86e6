"""The list of event targets."""

from typing import Any

import pytest

import tests.console.outside
from mys3d.admin.calls import ListTargets, Settings
from tests.console.outside import HOOK, Outside, change, sign_in_with

outside = tests.console.outside.outside


async def with_events(root: Any, visitor: Any, count: int) -> None:
    await root.post("target", **HOOK)
    await change(root, "bucket-events", "bucket-event-rule", target="hook", events="s3:ObjectCreated:*")
    for number in range(count):
        await visitor.s3("PUT", "pictures", f"key-{number}")


async def test_waiting_events_are_counted_before_they_are_skipped_or_discarded(
    root: Any, visitor: Any, outside: Outside
) -> None:
    assert "No event targets yet" in (await root.get("targets")).text
    await with_events(root, visitor, 3)
    assert "Delivering 3" in (await root.get("targets")).text
    assert "<html" not in (await root.get("targets", **{"hx-request": "true"})).html
    outside.status = 0
    assert "The connection was refused." in (await root.post("test-target", target="hook")).text

    assert "Number of events" in (await root.get("skip-events?target=hook")).text
    assert (await root.post("skip-events", target="hook", count="0")).field == "count"
    assert "3 events will never" in (await root.post("skip-events", target="hook", count="9")).text
    assert "key-0" in (await root.post("skip-events", target="hook", count="1", confirmed="yes")).text
    asked = await root.post("remove-target", target="hook")
    assert asked.is_question and "2 waiting events will be discarded." in asked.text
    await root.post("remove-target", target="hook", confirmed="yes")
    assert await visitor.ask(ListTargets()) == []


@pytest.mark.slow
async def test_dropped_events_are_reported_until_they_are_acknowledged(root: Any, visitor: Any) -> None:
    await visitor.ask(Settings(event_backlog_max=1))
    await with_events(root, visitor, 3)
    assert "2 events for hook were dropped." in (await root.get("targets")).text
    await root.post("acknowledge-dropped-events", target="hook")
    assert "were dropped" not in (await root.get("targets")).text


@pytest.mark.slow
async def test_only_root_reads_skipped_events(root: Any, visitor: Any) -> None:
    await with_events(root, visitor, 1)
    await sign_in_with(root, "mys3d:ListTargets", "mys3d:SkipEvents")
    assert "Skip events" not in (await root.get("targets")).text
    assert "Only root" in (await root.post("skip-events", target="hook", confirmed="yes")).text
    assert "mys3d:RemoveTarget" in (await root.post("remove-target", target="hook", confirmed="yes")).text
