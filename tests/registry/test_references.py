"""Counting the bodies that name a blob."""

import pytest

from mys3d.model.body import BlobRef, StagedBody
from mys3d.registry import keys, references
from mys3d.registry.memory import MemoryRows
from mys3d.registry.queries import references_count
from mys3d.registry.transaction import Overlay


@pytest.fixture
def tx():
    return Overlay(MemoryRows())


def named(make, *texts):
    return tuple(make.blob(text) for text in texts)


def test_a_list_counts_each_time_it_names_a_blob(tx, make):
    references.change(tx, added=named(make, "a", "b", "a"))
    assert references_count(tx, make.blob("a").digest) == 2
    assert references_count(tx, make.blob("b").digest) == 1


def test_an_unreferenced_blob_has_no_row(tx, make):
    references.change(tx, added=named(make, "a"))
    references.change(tx, removed=named(make, "a"))
    assert tx.get(keys.reference(make.blob("a").digest)) is None


def test_a_blob_that_stays_is_not_written(tx, make):
    references.change(tx, added=named(make, "a", "b"))
    upper = Overlay(tx)
    references.change(upper, named(make, "a", "b"), named(make, "b", "a"))
    assert upper.writes() == []


def test_removing_a_reference_that_was_never_counted_is_an_assertion_error(tx, make):
    with pytest.raises(AssertionError, match="expected references"):
        references.change(tx, removed=named(make, "a"))


def test_markers_and_staged_bodies_name_no_blobs_themselves(make):
    assert references.blobs_of(None) == references.blobs_of(StagedBody(3, 40)) == ()


def test_the_size_of_a_partition_is_estimated_from_its_beginning_when_it_is_too_large_to_read(tx, monkeypatch):
    monkeypatch.setattr(references, "_BLOBS_MAX", 100)
    for number in range(1, 400):  # spread evenly over the first partition
        references.put_reference(tx, BlobRef((number * 2**246 // 400).to_bytes(32, "big"), 10), 1)
    assert references.average_partition(tx) == pytest.approx((400, 4000))
