"""A dry run says what each rule does."""

from mys3d.admin.declared.rules import shown_events, shown_lifecycle
from mys3d.admin.declared.state import read_state
from tests.admin.declared.test_values import SETTINGS


def read(name):
    return read_state({"buckets": {"new": {name: SETTINGS[name]}}}).things[0].settings[name]


def test_lifecycle_rules_have_their_conditions_and_actions() -> None:
    assert shown_lifecycle(read("lifecycle")).strip("[]").split("] [") == [
        "old, prefix tmp/, expire objects after 30 days",
        "b, disabled, tag k=a b é, move objects to GLACIER after 1 day",
        "c, tag k=a b é, below 9 bytes, move noncurrent versions to GLACIER after 1 day, "
        "expire noncurrent versions after 2 days except the newest 3",
        "d, abort uploads after 7 days, remove expired delete markers",
        "e, prefix <&>, expire objects on 2040-01-01",
    ]


def test_event_rules_have_their_events_target_and_filter() -> None:
    assert "[s3:ObjectCreated:Put to hook, prefix in/]" in shown_events(read("events"))
