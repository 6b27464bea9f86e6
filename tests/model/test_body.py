"""Blobs in runs of bounded size."""

from mys3d.model.body import BlobRef, batches
from mys3d.model.digest import digest_of


def test_a_run_keeps_both_limits_and_leaves_no_blob_out() -> None:
    blobs = [BlobRef(digest_of(b""), length) for length in (1, 1, 1, 1, 9, 2, 20, 1)]
    runs = [[blob.length for blob in run] for run in batches(blobs, 3, 10)]
    assert runs == [[1, 1, 1], [1, 9], [2], [20], [1]]
    assert list(batches([], 3, 10)) == []
