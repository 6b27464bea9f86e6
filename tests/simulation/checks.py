"""What must be true of the nodes, while they work and when they rest.        Floor: tests. Called by: world.

Law: a checker works from what nodes hold; it knows nothing of how they got there. The laws of the write path are
looked at when they could break: at each commit that is applied first, and whenever a node forgets a blob.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from mys3d import limits
from mys3d.model import digest as digests
from mys3d.model.body import InlineBlobs
from mys3d.model.digest import Digest
from mys3d.model.names import Partition
from mys3d.model.shards import Form
from mys3d.placement.copies import write_quorum
from mys3d.ports import AppliedEntry
from mys3d.registry import carried, keys, queries, references
from mys3d.registry.commands import AppendObject, PutObject, StageExtent
from mys3d.registry.outcomes import Applied
from mys3d.registry.transaction import Reader

if TYPE_CHECKING:
    from tests.simulation.node import SimulatedNode


def different_registries(seen: Iterable[tuple[str, int, int]]) -> list[str]:
    """`seen` holds (node, applied index, fingerprint of the rows): equal indexes must have equal fingerprints."""
    first: dict[int, tuple[str, int]] = {}
    problems = []
    for node, index, fingerprint in seen:
        other = first.setdefault(index, (node, fingerprint))
        if other[1] != fingerprint:
            problems.append(f"{node} and {other[0]} differ at applied index {index}")
    return problems


@dataclass
class Laws:
    """Watches all nodes. `durable` is what each node ever synced and did not forget; what faults destroyed counts."""

    nodes: Sequence["SimulatedNode"]
    problems: list[str]
    durable: dict[str, set[Digest]] = field(default_factory=dict)
    rotten: dict[str, set[Digest]] = field(default_factory=dict)  # copies that a fault damaged, until rewritten
    in_rows: set[Digest] = field(default_factory=set)  # small bodies that the registry held at `checked_index`
    named_at: dict[Digest, float] = field(default_factory=dict)  # when a commit last named a blob
    now: Callable[[], float] = lambda: 0.0
    checked_index: int = 0  # commits up to here were looked at

    def synced(self, node: str, digests: Iterable[Digest]) -> None:
        self.durable.setdefault(node, set()).update(digests)
        self.rotten.setdefault(node, set()).difference_update(digests)

    def held(self, node: "SimulatedNode", digest: Digest, owed: int) -> None:
        """A node says that it holds a blob, for a write that began when it owed so many copies on its disks."""

    def quorum(self, digest: Digest, homes_count: int) -> int:
        """How many nodes must hold a blob that a commit names."""
        return write_quorum(homes_count)

    def watch(self, node: "SimulatedNode") -> None:
        """Watch a node that has just started. What it forgot shortly before a crash may have come back, whole."""
        blobs = node.node.blobs
        stored = [ref.digest for number in range(limits.partitions_count) for ref in blobs.stored(Partition(number))]
        self.durable.setdefault(node.id, set()).update(digest for digest in stored if blobs.holds(digest))
        node.node.consensus.subscribe(lambda entries: self._on_applied(node, entries))

    def _on_applied(self, node: "SimulatedNode", entries: Sequence[AppliedEntry]) -> None:
        new = [entry for entry in entries if entry.index > self.checked_index]
        for entry in new:
            self.checked_index = entry.index
            self._blobs_before_commit(node, entry)
        if new and self.in_rows:
            self._volumes_before_rows_go(node.rows())

    def _volumes_before_rows_go(self, reader: Reader) -> None:
        before, self.in_rows = self.in_rows, {body.digest for body in carried.bodies(reader)}
        layout = queries.layout(reader)
        for digest in sorted(before - self.in_rows):
            copies, partition = self._copies(digest), digests.partition_of(digest)
            homes_count = min(len(layout.base[partition]), len(layout.homes(partition)))
            if queries.references_count(reader, digest) and copies < self.quorum(digest, homes_count):
                self.note(f"the registry dropped blob {digest.hex()[:8]}, which {copies} nodes hold durably")

    def _blobs_before_commit(self, node: "SimulatedNode", entry: AppliedEntry) -> None:
        if not isinstance(entry.outcome, Applied) or entry.outcome.index != entry.index:
            return  # refused, or a proposal that came twice: it gets the outcome of the first time
        layout = queries.layout(node.rows())
        for digest in _named(entry):
            partition = digests.partition_of(digest)
            # A commit from before a change began was pushed to the old homes, which may be fewer.
            is_new = entry.command.layout_epoch == layout.epoch
            homes = layout.homes(partition) if is_new else layout.base[partition]
            copies = self._copies(digest)
            if isinstance(entry.command, PutObject | AppendObject) and entry.command.data:
                self.in_rows.add(digest)
                copies = sum(each.promises.synced_max >= entry.index for each in self.nodes if not each.is_witness)
            if copies < self.quorum(digest, len(homes)):
                self.note(f"entry {entry.index} names blob {digest.hex()[:8]}, which {copies} nodes hold durably")
            self.named_at[digest] = self.now()

    def forgot(self, node: "SimulatedNode", digest: Digest) -> None:
        """References first, blobs last; an old home keeps its copy until the new ones hold the blob.

        A node that lags may forget what was put again meanwhile without it, or a blob whose home it does not know yet
        to be: a quorum of copies is elsewhere, and a new home counts once it has verified all its blobs.
        """
        if node.node is None or node.node.blobs.holds(digest):
            return  # another directory of this node has it
        self.durable.get(node.id, set()).discard(digest)
        self.rotten.get(node.id, set()).discard(digest)
        reader = self.newest_rows()
        if queries.references_count(reader, digest) == 0:
            return
        layout, partition = queries.layout(reader), digests.partition_of(digest)
        copies = self._copies(digest)
        if copies < write_quorum(len(layout.homes(partition))) and digest not in self.in_rows:
            self.note(f"{node.id[:4]} forgot blob {digest.hex()[:8]}, which is referenced and on {copies} nodes now")
        if queries.references_count(node.rows(), digest) == 0:
            return
        if node.id in layout.readable(partition) and node.id in queries.layout(node.rows()).readable(partition):
            self.note(f"{node.id[:4]} forgot blob {digest.hex()[:8]}, which is referenced and has its home there")
        for home in layout.base[partition]:  # a transition that has begun: those it begins from keep their copies
            if digest not in self.durable.get(home, set()):
                self.note(f"{node.id[:4]} forgot blob {digest.hex()[:8]}, which its home {home[:4]} does not hold yet")

    def _copies(self, digest: Digest) -> int:
        """How many nodes hold a blob durably. A rebuilt index may contain blobs that were deleted before."""
        serving = {node.id for node in self.nodes if node.node is not None and node.node.blobs.holds(digest)}
        return len(serving | {node for node, held in self.durable.items() if digest in held})

    def newest_rows(self) -> Reader:
        """The rows of the node that has applied most."""
        newest = max((each for each in self.nodes if each.node is not None), key=lambda each: each.applied())
        return newest.rows()

    def named(self) -> list[Digest]:
        """All blobs that the newest rows name."""
        reader = self.newest_rows()
        return [references.blob_of(key, row)[0].digest for key, row in reader.scan(*keys.stretch(keys.REFERENCES))]

    def copied(self) -> list[Digest]:
        """Those of them that are not erasure-coded."""
        reader = self.newest_rows()
        return [digest for digest in self.named() if queries.form_of(reader, digest) is Form.COPIES]

    def has_sound_copy(self, digest: Digest, besides: "SimulatedNode") -> bool:
        """True when another node that is up holds an undamaged copy of the blob, or will get one from its rows."""
        return any(
            (digest not in self.rotten.get(node.id, set()) and node.node.blobs.holds(digest))
            or (digest in self.in_rows and digest not in self.durable.get(node.id, set()))
            for node in self.nodes
            if node is not besides and node.node is not None
        )

    def note(self, problem: str) -> None:
        if len(self.problems) < 20:
            self.problems.append(problem)


def _named(entry: AppliedEntry) -> list[Digest]:
    """The blobs that an entry names for the first time."""
    command = entry.command
    if isinstance(command, StageExtent):
        return [blob.digest for blob in command.blobs]
    if isinstance(command, PutObject | AppendObject) and isinstance(command.body, InlineBlobs):
        return [blob.digest for blob in command.body.blobs]
    return []


def leaks(node: "SimulatedNode") -> list[str]:
    """What a node at rest must have given back."""
    product, services = node.node, node.services
    found = {
        "bytes of the buffer budget are taken": services.budget._capacity - services.budget.free_bytes,
        "proposals wait": len(product.consensus.proposer._slots),
        "barriers wait": len(product.consensus.read_index._waiting),
        "waits for an index": len(product.consensus.applier._waiting),
        "blobs are missing": product.missing.blobs_missing,
        "small bodies wait": len(product.carried._waiting),
        "commands are queued": len(product.consensus.raft._queue),
        "requests run": len(node.requests),
        "bytes of deleted blobs take space": _wasted_bytes(node),
    }
    return [f"{node.id[:4]} at rest: {count} {what}" for what, count in found.items() if count]


def _wasted_bytes(node: "SimulatedNode") -> int:
    """What a disk that can fill uses beyond twice its blobs, and one open volume in each directory."""
    if node.disk.blobs_bytes is None:
        return 0
    allowed = sum(2 * directory.index.held_bytes + limits.volume_bytes_max for directory in node.directories())
    return max(0, node.disk.blobs_bytes - node.disk.free_bytes("blobs") - allowed)
