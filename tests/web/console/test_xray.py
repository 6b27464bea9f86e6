"""Where the copies of an object are."""

from typing import Any

from mys3d.admin.objects import BlobCopies, NodeCopy
from mys3d.model.copies import CopyState
from mys3d.web.console.visitor import Visitor
from mys3d.web.console.xray import shelves_of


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
