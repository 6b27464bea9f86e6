"""Names of snapshots."""

import pytest

from mys3d.model.buckets import Bucket, BucketConfiguration
from mys3d.model.names import parse_bucket_name
from mys3d.model.snapshots import Address, Snapshot, address_of, bucket_name_of, fault_of_name


def test_a_name_fits_into_a_host_name():
    assert not any(map(fault_of_name, ("monday", "1", "daily-2026-01-31", "a" * 40)))
    assert all(map(fault_of_name, ("", "Monday", "a--b", "-a", "a-", "a.b", "a\n", "é", "a" * 41)))


@pytest.mark.parametrize(
    ("bucket", "snapshot", "name", "address"),
    [
        ("photos", "monday", "photos--monday-s3alias", Address("photos", "monday")),
        ("a--b.c", "d-s3alias", "a--b.c--d-s3alias-s3alias", Address("a--b.c", "d-s3alias")),
        ("snapshot-1", "2", "snapshot-1--2-s3alias", Address("snapshot-1", "2")),
        ("a" * 47, "monday", "a" * 47 + "--monday-s3alias", Address("a" * 47, "monday")),
        ("a" * 48, "monday", "snapshot-7-90-s3alias", Address(7, 90)),
    ],
)
def test_a_snapshot_has_a_bucket_name_that_no_bucket_can_have(bucket, snapshot, name, address):
    row = Bucket(1, 7, bucket, "owner", 0, BucketConfiguration())
    assert bucket_name_of(row, Snapshot(1, 90, snapshot, 0)) == name
    assert address_of(name) == address
    with pytest.raises(ValueError, match="reserved"):
        parse_bucket_name(name)


def test_other_names_refer_to_no_snapshot():
    stems = ("photos", "--monday", "photos--", "photos---a", "photos--A", "snapshot-0-1", "snapshot-1-" + "9" * 19)
    assert not any(map(address_of, ("photos--monday", *(f"{stem}-s3alias" for stem in stems))))
