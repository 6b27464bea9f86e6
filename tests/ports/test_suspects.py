"""The list of blobs with a wrong shard."""

from mys3d import limits
from mys3d.model.body import BlobRef
from mys3d.ports.suspects import Suspects


def test_a_blob_is_announced_once_and_the_list_is_bounded(monkeypatch):
    monkeypatch.setattr(limits, "suspect_blobs_max", 1)
    suspects, added, (one, two) = Suspects(), [], (BlobRef(bytes([n]) * 32, 9) for n in range(2))
    suspects.on_added = lambda blob, nodes: added.append((blob, nodes))
    suspects.add(one, ["a"])
    suspects.add(one, ["b"])
    suspects.add(two)
    assert added == [(one, ("a",))]
    assert {blob: list(each.holders) for blob, each in suspects.blobs.items()} == {one: ["a", "b"]}
