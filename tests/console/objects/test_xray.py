"""Where the copies of an object are."""

from typing import Any

import pytest

from mys3d.admin.calls import BlobCopies, NodeCopy
from mys3d.admin.integrity import xray
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.xray import shelves_of
from mys3d.health.states import NodeShard
from mys3d.model.copies import CopyState


async def test_it_shows_each_node_with_its_copies(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", "a", body=b"hello")
    page = await root.get("xray?bucket=pictures&key=a", **{"hx-request": "true"})
    assert "Verified just now: 1 good copy." in page.text
    assert "1 good" in page.text
    await visitor.s3("PUT", "pictures", "empty")
    assert "is empty" in (await root.get("xray?bucket=pictures&key=empty", **{"hx-request": "true"})).text


def test_copies_are_sorted_by_their_nodes() -> None:
    good, gone = CopyState.GOOD, CopyState.MISSING
    first = BlobCopies("aa", 0, 5, (NodeCopy("n10", True, good, "/b", False), NodeCopy("n2", True, gone, "", True)))
    second = BlobCopies("bb", 5, 5, (NodeCopy("n2", True, good, "/a", False), NodeCopy("n3", False, good, "/c", False)))
    two, three, ten = shelves_of([first, second])
    assert (two.node, two.states, two.directories, two.repairs_count) == ("n2", [gone, good], {"/a"}, 1)
    assert (two.is_good, three.is_good, three.states) == (False, True, ["", good])
    assert (ten.node, ten.good_count) == ("n10", 1)


async def test_a_coded_blob_shows_its_shards(root: Any, visitor: Visitor, monkeypatch: pytest.MonkeyPatch) -> None:
    states = [CopyState.GOOD] * 11 + [CopyState.DAMAGED]
    shards = tuple(NodeShard(n, f"n{n % 3}", "/srv/d1", "d" * 32, state, True) for n, state in enumerate(states))
    monkeypatch.setattr(xray, "_shown", lambda *_: BlobCopies("aa", 0, 5, (), True, shards, 3))
    await visitor.s3("PUT", "pictures", "a", body=b"hello")
    text = (await root.get("xray?bucket=pictures&key=a", **{"hx-request": "true"})).text
    assert "can lose 3 more shards" in text and "3 good shards" in text and "good cop" not in text
    assert "11 n2 /srv/d1 damaged" in text
