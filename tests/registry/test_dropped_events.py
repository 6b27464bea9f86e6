"""A backlog has a limit, and what it drops is counted."""

from typing import Any

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.duties.monitoring.registry_warnings import of_backlogs
from mys3d.model.changes import Dropped, Stream, What
from mys3d.model.events import Rule, Rules, Selection
from mys3d.registry import codec, dropped_events, faults, keys, members, outbox, targets
from mys3d.registry.commands import (
    AcknowledgeDropped,
    ChangeSettings,
    DropChanges,
    DropRefused,
    PutTarget,
    RemoveTarget,
    UpdateMember,
)
from mys3d.registry.events import NOTIFICATION, queue_of
from tests.registry.conftest import Machine, delete_many, put
from tests.registry.test_targets import HOOK


class Feed:
    """A bucket whose changes go to the targets a, b, c and d, of which three events may wait."""

    def __init__(self, level: int = members.EVENT_DETAILS) -> None:
        self.machine = machine = Machine().initialised()
        machine.done(UpdateMember("n1", level=level))
        machine.done(ChangeSettings(event_backlog_max=3))
        self.bucket = machine.bucket()
        rules = tuple(Rule(name, name, Selection((What.PUT, What.DELETE))) for name in "abcd")
        machine.done(NOTIFICATION.put(self.bucket, Rules(rules)))
        for name in "abcd":
            machine.done(PutTarget(replace(HOOK, name=name), 0))
        self.a, self.b, *_ = map(queue_of, targets.targets(machine.rows))

    def put(self, names: Any) -> None:
        for name in names:
            self.machine.done(put(self.bucket, name, "1"))

    def waiting(self, queue: Any) -> list[Any]:
        return outbox.noted(self.machine.rows, Stream.EVENTS, queue, 0, 999)

    def dropped(self, queue: Any) -> Any:
        return dropped_events.dropped(self.machine.rows, queue)


@pytest.fixture
def feed() -> Feed:
    return Feed()


def test_a_full_backlog_drops_its_oldest_events_and_none_of_another_target(feed: Feed) -> None:
    feed.put("123")
    first, second, _ = (each.change.at for each in feed.waiting(feed.a))
    assert feed.dropped(feed.a) is None
    feed.machine.done(DropChanges(Stream.EVENTS, feed.b, tuple(each.sequence for each in feed.waiting(feed.b))))
    feed.put("45")
    assert [each.key for each in feed.waiting(feed.a)] == ["3", "4", "5"]
    assert (feed.dropped(feed.a), feed.dropped(feed.b)) == (Dropped(1, 2, 0, first, second), None)
    assert list(outbox.check_outbox(feed.machine.rows)) == []


def test_a_lower_limit_stops_the_growth_and_drops_no_more_than_arrives(feed: Feed) -> None:
    feed.put("123")
    feed.machine.done(ChangeSettings(event_backlog_max=1))
    feed.put("4")
    assert ([each.key for each in feed.waiting(feed.a)], feed.dropped(feed.a).count) == (["2", "3", "4"], 1)


def test_beside_release_0_2_the_rows_are_those_that_it_writes() -> None:
    feed = Feed(level=2)
    feed.put("1234")
    assert (len(feed.waiting(feed.a)), feed.dropped(feed.a)) == (4, None)
    assert {row[0] for _, row in feed.machine.rows.scan(*keys.stretch(keys.OUTBOX))} == {0x98}  # eight fields


def test_an_acknowledgement_keeps_what_was_dropped_after_the_operator_looked(feed: Feed) -> None:
    feed.put("12345")
    seen = feed.dropped(feed.a)
    sequence = feed.waiting(feed.a)[1].sequence
    for _ in range(2):  # the second comes from a former leader
        feed.machine.done(DropRefused(feed.a, (sequence, sequence)))
    for _ in range(2):
        feed.machine.done(AcknowledgeDropped(feed.a, seen))
    left = feed.dropped(feed.a)
    assert (left.count, left.refused_count) == (1, 1)
    feed.machine.done(AcknowledgeDropped(feed.a, left))
    assert feed.dropped(feed.a) is None
    assert AcknowledgeDropped(feed.a, Dropped(codec.FORMAT, 1, 2, 0, 0)).fault() and DropRefused(feed.a, ()).fault()


def test_a_removed_target_leaves_no_count(feed: Feed) -> None:
    feed.put("1234")
    feed.machine.done(RemoveTarget("a"))
    feed.machine.done(DropRefused(feed.a, (feed.waiting(feed.a)[0].sequence,)))
    assert feed.dropped(feed.a) is None


def test_an_event_is_stored_at_any_time_that_a_proposal_may_have(feed: Feed) -> None:
    feed.machine.do(put(feed.bucket, "late", "1"), time=faults.NUMBER_STOP - 1)
    assert [f"{each.sequencer:016X}" for each in feed.waiting(feed.a)] == ["F" * 16]


def test_a_long_backlog_is_announced_before_the_upgrade_that_starts_to_drop_its_events() -> None:
    feed = Feed(level=2)
    feed.put("1234")
    warning, *_ = of_backlogs(feed.machine.rows)
    assert (warning.kind, warning.commands) == ("events-backlog", ())  # the limit cannot be changed yet
    feed.machine.done(UpdateMember("n1", level=members.EVENT_DETAILS))
    assert next(of_backlogs(feed.machine.rows)).commands == ("mys3d settings event_backlog_max=16",)


@pytest.mark.slow
def test_the_largest_bulk_delete_into_full_backlogs_stays_within_its_rows(feed: Feed) -> None:
    names = [str(number) for number in range(limits.delete_keys_max_at_once)]
    feed.machine.done(ChangeSettings(event_backlog_max=len(names)))
    feed.put(names)
    feed.machine.done(delete_many(feed.bucket, names))
    sequencers = [each.sequencer for each in feed.waiting(feed.a)]
    assert feed.dropped(feed.a).count == len(names) == len(set(sequencers))
    assert feed.machine.most_rows <= limits.command_rows_max
