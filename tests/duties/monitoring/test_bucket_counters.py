"""The counters of buckets in one process, and their bound."""

import msgspec
import pytest

from mys3d import limits
from mys3d.duties.monitoring.bucket_counters import CANCELED, BucketCounters, Counted, Counts
from mys3d.operations.dispatch import TABLE


def test_a_request_is_counted_by_its_bucket_operation_and_status() -> None:
    counters = BucketCounters()
    for status in (200, 304, 403, 404, CANCELED, 500, 503, 503):
        counters.count(1, "GetObject", status, 1, 10)
    counters.count(1, "PutObject", 200, 7, 0)
    counters.count(2, "GetObject", 200, 0, 3)
    assert counters.of(1).operations == {"GetObject": Counts(8, 2, 3, 1, 8, 80), "PutObject": Counts(1, 0, 0, 0, 7, 0)}
    assert counters.of(3).operations == {}
    assert list(counters.of_all()) == [1, 2]


def test_what_a_gateway_passes_on_is_counted_once() -> None:
    node, gateway = BucketCounters(), BucketCounters()
    node.count(1, "GetObject", 200, 0, 5)
    gateway.count(1, "GetObject", 404, 0, 2)
    for _ in range(2):
        node.add(gateway.take())
    assert node.of(1).operations == {"GetObject": Counts(2, 1, 0, 0, 0, 7)}


def test_a_busy_bucket_is_counted_whenever_it_begins_and_however_many_others_come(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(limits, "bucket_counters_max", 10)
    counters = BucketCounters()
    for number in range(1, 201):
        counters.count(number, "HeadBucket", 200, 0, 0)
        counters.count(number, "ListObjects", 200, 0, 0)
        if number > 100:
            counters.count(0, "GetObject", 200, 0, 1)
        assert sum(len(each.operations) for each in counters.of_all().values()) <= 10
    assert counters.of(0).operations == {"GetObject": Counts(100, sent_bytes=100)}


def test_a_bucket_is_forgotten_as_a_whole_and_then_claims_no_earlier_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "bucket_counters_max", 3)
    now = 0
    counters = BucketCounters(lambda: now)
    for bucket, operation in ((1, "GetObject"), (1, "PutObject"), (2, "GetObject"), (3, "GetObject")):
        now += 10
        counters.count(bucket, operation, 200, 0, 0)
    now += 5
    assert (counters.of(1), counters.of(2).seconds, counters.of(3).seconds) == (Counted(5, {}), 45, 45)
    counters.count(1, "GetObject", 200, 0, 0)
    assert counters.of(1) == Counted(5, {"GetObject": Counts(1)})


def test_the_largest_counters_fit_into_a_frame() -> None:
    counters, most = BucketCounters(), 2**63
    for number in range(limits.bucket_counters_max + 1):
        counters.add({most + number: {max(TABLE, key=len): Counts(*[most] * 6)}})
    assert len(counters.of_all()) == limits.bucket_counters_max
    assert len(msgspec.msgpack.encode(counters.of_all())) <= 150 * limits.bucket_counters_max
