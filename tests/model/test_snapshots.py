"""Names of snapshots."""

import pytest

from mys3d.model.buckets import Bucket, BucketConfiguration
from mys3d.model.names import parse_bucket_name
from mys3d.model.snapshots import Address, Snapshot, address_of, bucket_name_of, fault_of_name, where_held


def test_a_name_fits_into_a_host_name():
    assert not any(map(fault_of_name, ("monday", "1", "daily-2026-01-31", "a" * 40)))
    assert all(map(fault_of_name, ("", "Monday", "a--b", "-a", "a-", "a.b", "a\n", "é", "a" * 41)))


@pytest.mark.parametrize(
    ("bucket", "snapshot", "name", "address"),
    [
        ("photos", "monday", "sthree-photos--monday", Address("photos", "monday")),
        ("a--b.c", "d-e", "sthree-a--b.c--d-e", Address("a--b.c", "d-e")),
        ("100", "2", "sthree-100--2", Address("100", "2")),
        ("a" * 48, "monday", f"sthree-{'a' * 48}--monday", Address("a" * 48, "monday")),
        ("a" * 49, "monday", "sthree-7-90", Address(7, 90)),
        ("photos", "x-s3", "sthree-7-90", Address(7, 90)),
        ("photos", "old-s3alias", "sthree-7-90", Address(7, 90)),
    ],
)
def test_a_snapshot_has_a_bucket_name_that_no_bucket_can_have(bucket, snapshot, name, address):
    row = Bucket(1, 7, bucket, "owner", 0, BucketConfiguration())
    assert bucket_name_of(row, Snapshot(1, 90, snapshot, 0)) == name
    assert address_of(name) == address
    with pytest.raises(ValueError, match="reserved"):
        parse_bucket_name(name)


def test_other_names_refer_to_no_snapshot():
    stems = ("photos", "--monday", "photos--", "photos---a", "photos--A", "0-1", "1-" + "9" * 19)
    assert not any(map(address_of, ("photos--monday", *(f"sthree-{stem}" for stem in stems))))


def test_a_report_names_a_few_snapshots_and_counts_many():
    assert where_held((), False) == ""
    assert where_held(["monday"], True) == "  only in snapshot monday"
    assert where_held(list("abcde"), False) == "  also in snapshots a to e (5 in all)"
