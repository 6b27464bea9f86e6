"""Lifecycle and event rules of other stores."""

import pytest

from mys3d.errors import S3Error
from mys3d.minio.migration.rules import events_of, lifecycle_of
from mys3d.model.lifecycle import Action
from tests.minio.migration.world import events, lifecycle

DAYS = "<Expiration><Days>30</Days></Expiration>"
TIER = "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>"


def test_a_tier_of_minio_is_dropped_and_a_class_of_another_store_is_kept() -> None:
    rules, omitted = lifecycle_of(lifecycle(TIER + DAYS), is_minio=True)
    assert rules.rules[0].current == (Action(30),)
    assert "without a transition to the tier GLACIER" in str(omitted[0])
    rules, omitted = lifecycle_of(lifecycle(TIER + DAYS), is_minio=False)
    assert (len(rules.rules[0].current), omitted) == (2, [])


@pytest.mark.parametrize(
    "rule",
    [
        TIER,
        "<Expiration><Days>1</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>",
        "<DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>",
        "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>"
        "<NewerNoncurrentVersions>500</NewerNoncurrentVersions></NoncurrentVersionExpiration>",
    ],
)
def test_a_rule_that_would_delete_otherwise_is_left_out_and_the_others_stay(rule: str) -> None:
    rules, (why,) = lifecycle_of(lifecycle(f"<ID>odd</ID>{rule}", DAYS), is_minio=True)
    assert [each.id for each in rules.rules] == ["imported-2"]
    assert "rule odd is left out" in str(why)


def test_an_unknown_condition_is_never_dropped() -> None:
    with pytest.raises(S3Error, match="Suffix"):
        lifecycle_of(lifecycle(f"<Filter><Suffix>.tmp</Suffix></Filter>{DAYS}"), is_minio=True)


def test_event_rules_are_left_out_one_by_one() -> None:
    arns = [f"arn:minio:sqs::{each}" for each in ("a:postgresql", "a:webhook", "a:kafka", "b:kafka")]
    rules, omitted = events_of(events(*arns, "nonsense"))
    assert [rule.arn for rule in rules] == [arns[1], arns[3]]
    assert len(omitted) == 3
