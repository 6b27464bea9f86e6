"""Small bodies that came in the log and are not in all volumes yet.        Floor: registry (pure).

Called by: objects, duties.carrier, node. Law: a body stays in its row until every member that holds blobs has synced
it to a volume. Until then it is as safe as any row: journals, snapshots, backups and `mys3d recover` have it.
Source: docs/decisions/0042-small-bodies-travel-in-the-log.md.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.body import BlobRef, InlineBlobs, SimpleBody
from mys3d.model.digest import digest_of
from mys3d.model.names import NodeId, Partition
from mys3d.registry import faults, keys, layout, members
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Carried, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


class Queue(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Bodies are numbered as they come; those in [start, stop) have a row."""

    format: int = FORMAT
    start: int = 0
    stop: int = 0
    stored: tuple[tuple[NodeId, int], ...] = ()  # this node has stored the rows below this number


decode_carried: Final = decoder(Carried).decode
_queue: Final = decoder(Queue).decode


def queue(reader: Reader) -> Queue:
    row = reader.get(keys.CARRIED_QUEUE)
    return Queue() if row is None else _queue(row)


def bodies(reader: Reader) -> Iterator[Carried]:
    """All that have a row, oldest first."""
    found = queue(reader)
    return (decode_carried(row) for _, row in reader.scan(keys.carried(found.start), keys.carried(found.stop)))


def fault_of(body: SimpleBody, data: bytes) -> str:
    if len(data) > limits.carried_bytes_max:
        return f"{len(data)} bytes in a command"
    return "" if body == InlineBlobs((BlobRef(digest_of(data), len(data)),)) else "bytes that are not those of the body"


def refusal_of(reader: Reader) -> Rejected | None:
    """Why the commit of an entry does not make its body durable: a witness votes, or too few machines do.

    The proposer checks this too, but the voters may have changed since. It then pushes the body.
    """
    table, voters = layout.layout(reader), members.voters(reader)
    homes = voters if table is None else table.homes(Partition(0))
    if set(voters) == set(homes) or members.lowest_level(reader) < members.WITNESSES:
        return None
    has_witness = any(each.is_witness and each.id in voters for each in members.members(reader))
    if not has_witness and len(voters) // 2 >= len(homes) // 2:
        return None
    return Rejected(Reason.LAYOUT_EPOCH_OLD, "a majority of the voters is no write quorum: the log carries no bodies")


def add(tx: Transaction, at: Moment, body: Carried) -> None:
    at.effects.carried.append(body)
    found = queue(tx)
    tx.put(keys.carried(found.stop), encode(body))
    tx.put(keys.CARRIED_QUEUE, encode(Queue(FORMAT, found.start, found.stop + 1, found.stored)))


def needed_from(reader: Reader, found: Queue) -> int:
    """The number of the oldest row that has to stay."""
    stored, table = dict(found.stored), layout.layout(reader)
    marks = [stored.get(each.id, 0) for each in members.members(reader) if each.is_storage()]
    if table is None or 2 * len(marks) <= len(table.homes(Partition(0))):  # too few to make up a write quorum
        return found.start
    return max(found.start, min(marks))


class ReportStored(msgspec.Struct, frozen=True, array_like=True, tag="stored"):
    """A node has synced the bodies below `stop` to its volumes. Removes rows that are no longer needed."""

    node: NodeId
    stop: int

    def fault(self) -> str:
        return faults.names(self.node) or faults.number(self.stop)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = queue(tx)
        marks = dict(found.stored)
        marks[self.node] = max(marks.get(self.node, 0), min(self.stop, found.stop))
        stored = tuple((each.id, marks[each.id]) for each in members.members(tx) if each.id in marks)
        found = msgspec.structs.replace(found, stored=stored)
        start = min(needed_from(tx, found), found.start + limits.carried_dropped_max)
        for number in range(found.start, start):
            tx.delete(keys.carried(number))
        tx.put(keys.CARRIED_QUEUE, encode(msgspec.structs.replace(found, start=start)))
        return Applied(at.index)


def check_carried(reader: Reader) -> Iterator[str]:
    """The rows are those that the queue counts, and hold the bytes that they name."""
    found, numbers = queue(reader), []
    for key, row in reader.scan(*keys.stretch(keys.CARRIED)):
        numbers.append(keys.body_id(key))
        body = decode_carried(row)
        if digest_of(body.data) != body.digest:
            yield f"carried body {numbers[-1]}: its bytes are not those of blob {body.digest.hex()}"
    if len(numbers) != found.stop - found.start or not all(found.start <= each < found.stop for each in numbers):
        yield f"carried bodies: expected {found.start} to {found.stop}, found {len(numbers)} rows"
