"""Store and confirm shards on the nodes that should hold them.        Floor: engine. Called by: engine, duties, admin.

A node that does not answer counts as holding nothing. One that confirms a shard has touched it, so it keeps that
record in the epoch of the request and in the next one (duties/gc/collector.py).
"""

from collections.abc import Iterable, Sequence
from itertools import compress

import trio

from mys3d import limits
from mys3d.errors import Damaged, Unavailable, failure_at, message_of
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of, piece_digests
from mys3d.model.names import GcEpoch, NodeId
from mys3d.model.shards import CodingPlan, Shard, ShardAt, Slot
from mys3d.ports import Ports
from mys3d.ports.asking import ask_all
from mys3d.ports.shards import Placed, ShardHolder


def holder_of(ports: Ports, node: NodeId) -> ShardHolder:
    return ports.shards if node == ports.node else ports.peers.shards_of(node)


async def put_shards(ports: Ports, shards: Iterable[tuple[Slot, Shard]], touch: GcEpoch) -> None:
    """Make each shard durable in its slot, on all nodes at once. Raises Unavailable unless all of them are."""
    shares: dict[NodeId, list[Placed]] = {}
    for slot, shard in shards:
        assert slot.number == shard.number, f"shard {shard.number} for the slot of shard {slot.number}"
        shares.setdefault(slot.place.node, []).append((slot.place.directory, shard))
    failures: list[Message] = []

    async def put(node: NodeId) -> None:
        try:
            await holder_of(ports, node).put(shares[node], touch)
        except (Unavailable, Damaged) as error:
            failures.append(message_of(error) if node == ports.node else failure_at(node, error))

    async with trio.open_nursery() as nursery:
        for node in shares:
            nursery.start_soon(put, node)
    if failures:
        raise Unavailable(Message("status.clauses", clauses=tuple(sorted(failures, key=str))))


async def confirmed(ports: Ports, wanted: Iterable[tuple[Digest, Slot]], touch: GcEpoch) -> set[ShardAt]:
    """Those of the wanted shards that are durable and verified in their slots. All nodes are asked at once."""
    questions: dict[NodeId, list[ShardAt]] = {}
    for digest, slot in wanted:
        questions.setdefault(slot.place.node, []).append(slot.of(digest))
    found: set[ShardAt] = set()

    async def ask(node: NodeId) -> None:
        for start in range(0, len(questions[node]), limits.shard_questions_max):
            some = questions[node][start : start + limits.shard_questions_max]
            found.update(compress(some, await holder_of(ports, node).have(some, touch)))

    await ask_all(questions, ask)
    return found


async def complete_in(ports: Ports, plan: CodingPlan, blobs: Sequence[BlobRef], touch: GcEpoch) -> list[BlobRef]:
    """Those that a command may name as coded: their partition is not moving, and every slot has confirmed its shard."""
    slots = {blob: plan.target[at] for blob in blobs if (at := partition_of(blob.digest)) not in plan.moving}
    found = await confirmed(ports, [(blob.digest, slot) for blob in slots for slot in slots[blob]], touch)
    return [blob for blob in slots if all(slot.of(blob.digest) in found for slot in slots[blob])]


async def check_pieces(shards: Sequence[Shard], node: NodeId) -> None:
    """Raise Damaged if a shard that has come from another node differs from the digests of its pieces."""

    def first_wrong() -> Shard | None:
        return next((each for each in shards if piece_digests([each.data], len(each.data)) != each.pieces), None)

    is_little = sum(len(each.data) for each in shards) <= limits.hash_batch_bytes
    wrong = first_wrong() if is_little else await trio.to_thread.run_sync(first_wrong)
    if wrong is not None:
        raise Damaged(wrong.digest, node, f"shard {wrong.number} arrived with other bytes")
