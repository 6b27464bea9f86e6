"""Writes that one of two machines acknowledges alone.        Floor: registry (pure).

Called by: references, engine.replicate, duties.single_machine, admin.
Law: at most one machine is the single writer. Each blob that is first named meanwhile gets a row, until another machine
holds it or nothing names it. When a machine stops being the single writer, the epoch of the layout advances: what it
has stored alone and not yet committed is refused, and pushed again.
Source: docs/decisions/0058-two-machines-and-a-witness.md.
"""

from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import islice
from typing import Final

import msgspec

from mys3d import limits
from mys3d.config.cluster_settings import ClusterSettings, SingleMachineWrites, WriteQuorum
from mys3d.errors import Reason, Rejected
from mys3d.model.body import BlobRef
from mys3d.model.digest import DIGEST_BYTES, Digest
from mys3d.model.members import Member, SingleCopies
from mys3d.model.names import LogIndex, NodeId, Partition
from mys3d.registry import cluster, entries, faults, keys, layout, members
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


class SingleMachine(msgspec.Struct, frozen=True, array_like=True):
    """The row is absent while it would have its defaults."""

    format: int = FORMAT
    writer: NodeId | None = None
    copies: tuple[SingleCopies, ...] = ()  # by node id; none of them is empty


class SingleCopy(msgspec.Struct, frozen=True, array_like=True):
    """One blob that only the machine in its key is known to hold."""

    format: int
    length: int
    index: LogIndex  # of the entry that named it


_NONE: Final = SingleMachine()
_state: Final = lru_cache(maxsize=4)(decoder(SingleMachine).decode)
_copy: Final = decoder(SingleCopy).decode


def obstacle(everyone: Sequence[Member], homes: Sequence[NodeId], settings: ClusterSettings) -> str:
    """Why one of `homes` must not acknowledge writes alone while the other one is down. Empty: it may."""
    if len(homes) != 2 or any(member.is_storage() and member.id not in homes for member in everyone):
        return "the cluster does not consist of two storage machines"
    if not any(member.is_witness and member.is_staying() for member in everyone):
        return "the cluster has no witness"
    if settings.write_quorum is WriteQuorum.ALL:
        return "write_quorum is all"
    if settings.single_machine_writes is not SingleMachineWrites.ON:
        return "single_machine_writes is off"
    return ""


def pair(reader: Reader) -> tuple[NodeId, ...]:
    """The two machines, if each may write alone while the other one is down. Else empty."""
    settings = cluster.settings(reader)
    found = layout.layout(reader) if settings.single_machine_writes is SingleMachineWrites.ON else None
    homes = () if found is None else found.homes(Partition(0))
    return homes if homes and not obstacle(members.members(reader), homes, settings) else ()


def single_writer(reader: Reader) -> NodeId | None:
    """The machine whose writes are counted as its alone. None: writes go to all homes."""
    return _state_of(reader).writer


def single_copies(reader: Reader) -> tuple[SingleCopies, ...]:
    """What was acknowledged by one machine, and is not known to be on another one yet."""
    return _state_of(reader).copies


def blobs_of(reader: Reader, holder: NodeId, after: Digest | None, limit: int) -> list[BlobRef]:
    """At most `limit` of the blobs that only `holder` has, after `after`, in digest order."""
    start, stop = keys.stretch(keys.single_copy(holder, b""))
    rows = reader.scan(start if after is None else keys.single_copy(holder, after) + b"\x00", stop)
    return [BlobRef(Digest(key[-DIGEST_BYTES:]), _copy(row).length) for key, row in islice(rows, limit)]


def note_named(tx: Transaction, blob: BlobRef) -> None:
    """A blob gets its first reference."""
    writer = _state_of(tx).writer
    if writer is not None:
        index, _ = entries.applied(tx)
        tx.put(keys.single_copy(writer, blob.digest), encode(SingleCopy(FORMAT, blob.length, index)))
        _count(tx, writer, 1, blob.length)


def note_unnamed(tx: Transaction, digest: Digest) -> None:
    """A blob loses its last reference."""
    for each in _state_of(tx).copies:
        _drop(tx, each.node, digest, faults.NUMBER_STOP)


class SetSingleWriter(msgspec.Struct, frozen=True, array_like=True, tag="single-writer"):
    """Let one machine acknowledge writes alone. None: no machine. Refused: STILL_NEEDED (that is not allowed now)."""

    node: NodeId | None

    def fault(self) -> str:
        return "" if self.node is None else faults.names(self.node)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if self.node is not None and self.node not in pair(tx):
            return Rejected(Reason.STILL_NEEDED, f"node {self.node} may not acknowledge writes alone")
        state = _state_of(tx)
        if state.writer not in (None, self.node):
            layout.advance(tx)
        _put_state(tx, msgspec.structs.replace(state, writer=self.node))
        return Applied(at.index)


class ReportCopied(msgspec.Struct, frozen=True, array_like=True, tag="single-copied"):
    """Stop counting these blobs of `holder`, unless they were named again after `checked_at`."""

    holder: NodeId
    digests: tuple[Digest, ...]
    checked_at: LogIndex

    def fault(self) -> str:
        if len(self.digests) > limits.single_copies_reported_max:
            return f"a report of {len(self.digests)} blobs"
        if any(len(digest) != DIGEST_BYTES for digest in self.digests):
            return f"a digest has {DIGEST_BYTES} bytes"
        return faults.names(self.holder) or faults.number(self.checked_at)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        for digest in self.digests:
            _drop(tx, self.holder, digest, self.checked_at)
        return Applied(at.index)


def _drop(tx: Transaction, holder: NodeId, digest: Digest, index_max: int) -> None:
    key = keys.single_copy(holder, digest)
    row = tx.get(key)
    if row is not None and (copy := _copy(row)).index <= index_max:
        tx.delete(key)
        _count(tx, holder, -1, -copy.length)


def _count(tx: Transaction, holder: NodeId, blobs_count: int, bytes_count: int) -> None:
    state = _state_of(tx)
    by_node = {each.node: each for each in state.copies}
    before = by_node.get(holder, SingleCopies(holder, 0, 0))
    by_node[holder] = SingleCopies(holder, before.blobs_count + blobs_count, before.bytes_count + bytes_count)
    copies = tuple(by_node[node] for node in sorted(by_node) if by_node[node].blobs_count)
    _put_state(tx, SingleMachine(FORMAT, state.writer, copies))


def _state_of(reader: Reader) -> SingleMachine:
    row = reader.get(keys.SINGLE_MACHINE)
    return _NONE if row is None else _state(row)


def _put_state(tx: Transaction, state: SingleMachine) -> None:
    if state == _NONE:
        tx.delete(keys.SINGLE_MACHINE)
    else:
        tx.put(keys.SINGLE_MACHINE, encode(state))


def check_single_copies(reader: Reader) -> Iterator[str]:
    """The counts are the sums of the rows, and each row is that of a named blob."""
    sums: dict[NodeId, tuple[int, int]] = {}
    for key, row in reader.scan(*keys.stretch(keys.SINGLE_COPIES)):
        holder, digest = NodeId(key[1 : -DIGEST_BYTES - 1].decode(errors="replace")), Digest(key[-DIGEST_BYTES:])
        blobs_count, bytes_count = sums.get(holder, (0, 0))
        sums[holder] = (blobs_count + 1, bytes_count + _copy(row).length)
        if reader.get(keys.reference(digest)) is None:
            yield f"single copies: nothing names blob {digest.hex()}"
    counted = {each.node: (each.blobs_count, each.bytes_count) for each in single_copies(reader)}
    if counted != sums:
        yield f"single copies: expected {counted}, found rows for {sums}"
