"""Where the copies of an object are, read and verified now."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from quart import Response

from mys3d.admin.calls import BlobCopies, Xray
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects.named import in_address
from mys3d.model.copies import CopyState


@dataclass(slots=True)
class Shelf:
    """What one node holds. `states`: of its copy of each piece; empty: it should hold none and has none."""

    node: str
    states: list[str]
    directories: set[str] = field(default_factory=set)
    repairs_count: int = 0
    shard_states: list[str] = field(default_factory=list)  # of the shards that it should hold

    @property
    def good_count(self) -> int:
        return self.states.count(CopyState.GOOD)

    @property
    def is_good(self) -> bool:
        return all(state in ("", CopyState.GOOD) for state in (*self.states, *self.shard_states))


@page("/xray")
async def show(visit: Visit) -> Response:
    """Read a part of an object on all nodes. It goes on where the last part ended."""
    named, start = in_address(visit), int(visit.given.get("start", "0"))
    found = await visit.visitor.ask(Xray(named.bucket, named.key, named.version, start))
    shelves = shelves_of(found.blobs)
    copies = [
        sum(1 + len(copy.further_directories) for copy in blob.copies if copy.state == CopyState.GOOD)
        for blob in found.blobs
    ]
    coded = [(blob, count) for blob, count in zip(found.blobs, copies, strict=True) if blob.is_coded]
    return visit.show(
        "object_copies.html",
        named=named,
        found=found,
        start=start,
        shelves=shelves,
        copies=copies,
        fewest_copies=min((n for blob, n in zip(found.blobs, copies, strict=True) if not blob.is_coded), default=None),
        fewest_spare=min((max(blob.spare_shards_count or 0, 0 if n else -1) for blob, n in coded), default=None),
    )


def shelves_of(blobs: Sequence[BlobCopies]) -> list[Shelf]:
    """The same by node, in the order of their names."""
    found: dict[str, Shelf] = {}
    for place, blob in enumerate(blobs):
        for copy in blob.copies:
            shelf = found.setdefault(copy.node, Shelf(copy.node, [""] * len(blobs)))
            shelf.states[place] = copy.state
            shelf.repairs_count += copy.is_repair_queued
            if copy.directory:
                shelf.directories.update((copy.directory, *copy.further_directories))
        for shard in (each for each in blob.shards if each.is_wanted):
            shelf = found.setdefault(shard.node, Shelf(shard.node, [""] * len(blobs)))
            shelf.shard_states.append(shard.state)
            if shard.directory:
                shelf.directories.add(shard.directory)
    return sorted(found.values(), key=lambda shelf: (len(shelf.node), shelf.node))
