"""How a blob is stored: as a whole copy on each of its homes.        Floor: engine.

Called by: get, replicate, holdings; repair, scrub, collection, carrier, status, x-ray, doctor.
Law: callers ask here where a blob belongs, whether enough of it is stored, and how it is read and rebuilt. Writers and
readers derive the same order from the registry: homes first, then the other members in an order that depends only on
the partition, so that a reader looks for a substitute copy where the writer put it.
Source: docs/decisions/0068-one-storage-scheme-and-effects-of-entries.md.
"""

from collections.abc import Awaitable, Callable, Set
from typing import Final, NamedTuple

import trio

from mys3d import limits
from mys3d.cluster_settings import WriteQuorum
from mys3d.engine.hashing import names
from mys3d.errors import Damaged, NoGoodCopy, Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import partition_of
from mys3d.model.members import Layout, Member
from mys3d.model.names import NodeId, Partition
from mys3d.placement import write_quorum
from mys3d.ports import Bytes, ObjectPorts, Ports
from mys3d.registry import queries
from mys3d.registry.transaction import Reader


class Scheme(NamedTuple):
    """Where blobs belong under one layout, and how many copies are enough."""

    layout: Layout
    wanted_quorum: WriteQuorum

    @property
    def copies_count(self) -> int:
        """Of each blob. While the layout changes, the old homes count."""
        return len(self.layout.base[0])

    @property
    def write_quorum(self) -> int:
        return write_quorum(self.copies_count, self.wanted_quorum)

    def homes(self, partition: Partition) -> tuple[NodeId, ...]:
        """The nodes that should hold its blobs, now or after the running layout change."""
        return self.layout.readable(partition)

    def final_homes(self, partition: Partition) -> tuple[NodeId, ...]:
        """Those of `homes` that get new blobs, and remain after the change."""
        return self.layout.homes(partition)

    def filled_homes(self, partition: Partition) -> set[NodeId]:
        """Those of `homes` that count as a copy. A new home does once it has verified its blobs."""
        return set(self.layout.reported).intersection(self.final_homes(partition)).union(self.layout.base[partition])

    def is_moving(self, partition: Partition) -> bool:
        return set(self.final_homes(partition)) != set(self.layout.base[partition])

    def is_moving_to(self, node: NodeId, partition: Partition) -> bool:
        return node in self.final_homes(partition) and node not in self.layout.base[partition]

    def is_durable(self, blob: BlobRef, holders: Set[NodeId]) -> bool:
        """True when a commit may name a blob that these nodes hold."""
        homes = self.final_homes(partition_of(blob.digest))
        return sum(home in holders for home in homes) >= write_quorum(len(homes), self.wanted_quorum)

    def is_complete(self, blob: BlobRef, holders: Set[NodeId]) -> bool:
        """True when no other node needs to keep a blob that these nodes hold."""
        return all(home in holders for home in self.homes(partition_of(blob.digest)))


def scheme_of(view: Reader) -> Scheme | None:
    """None: the cluster has no layout yet."""
    layout = queries.layout(view)
    return None if layout is None else Scheme(layout, queries.settings(view).write_quorum)


def present_scheme(ports: ObjectPorts) -> Scheme:
    """Raises Unavailable before the cluster has a layout."""
    return Scheme(present_layout(ports), queries.settings(ports.registry.view()).write_quorum)


def present_layout(ports: ObjectPorts) -> Layout:
    """The layout as applied here. Raises Unavailable before the cluster has one."""
    layout = queries.layout(ports.registry.view())
    if layout is None:
        raise Unavailable("this node knows no layout yet: the cluster is not initialised here")
    return layout


def is_lacking(ports: Ports, blob: BlobRef) -> bool:
    """True when this node should hold a blob that is still named, and does not. Raises Unavailable."""
    if ports.blobs.holds(blob.digest) or ports.node not in present_scheme(ports).homes(partition_of(blob.digest)):
        return False
    return queries.references_count(ports.registry.view(), blob.digest) > 0


def others(members: tuple[Member, ...], homes: tuple[NodeId, ...], partition: Partition) -> tuple[NodeId, ...]:
    """The members that are not homes of `partition`, in its order: sorted, then rotated by its number."""
    rest = sorted(member.id for member in members if member.id not in homes and member.is_storage())
    turn = partition % len(rest) if rest else 0
    return tuple(rest[turn:] + rest[:turn])


def holders(ports: ObjectPorts, partition: Partition) -> tuple[NodeId, ...]:
    """Every other node that may hold a blob of `partition`, most likely first: slow homes after the others, known
    unreachable nodes last."""
    homes, members = present_layout(ports).readable(partition), queries.members(ports.registry.view())
    former = [each.id for each in members if not (each.id in homes or each.is_storage() or each.is_witness)]
    order = [*sorted(homes, key=lambda home: _is_slow(ports, home)), *others(members, homes, partition), *former]
    return tuple(
        sorted((node for node in order if node != ports.node), key=lambda node: not ports.peers.reachable(node))
    )


def _is_slow(ports: ObjectPorts, node: NodeId) -> bool:
    speed = ports.pace.bytes_per_second(node, trio.current_time())
    return speed is not None and speed * limits.fetch_piece_seconds < limits.blob_bytes_max


class RemoteBlob:
    """One blob read from other nodes. Remembers the failures, so that no holder is tried twice."""

    def __init__(self, ports: ObjectPorts, blob: BlobRef) -> None:
        self._ports: Final = ports
        self._blob: Final = blob
        self._left: Final = list(holders(ports, partition_of(blob.digest)))
        self._have_all_answered = True

    def affordable_bytes(self) -> int | None:
        """How much the next holder sends within `limits.fetch_piece_seconds`. None: that is not known."""
        speed = self._ports.pace.bytes_per_second(self._left[0], trio.current_time()) if self._left else None
        if speed is None:
            return None
        return max(int(speed * limits.fetch_piece_seconds / limits.read_piece_bytes), 1) * limits.read_piece_bytes

    async def read(self, start: int, stop: int) -> Bytes:
        """Return verified bytes [start, stop) from the first holder that has them. Raises Unavailable."""
        failures: list[str] = []
        while self._left:
            node = self._left[0]
            try:
                data = await self._fetch(node, start, stop)
                if data is not None and await self._is_sound(data, start, stop):
                    return data
                failures.append(f"{node} does not hold it" if data is None else f"{node} sent other bytes")
            except (Unavailable, Damaged) as error:
                failures.append(f"{node}: {error}")
                self._have_all_answered &= isinstance(error, Damaged)
            self._left.pop(0)
        kind = NoGoodCopy if self._have_all_answered else Unavailable
        raise kind(
            f"blob {self._blob.digest.hex()}: no holder answered with it: {'; '.join(failures) or 'no holder left'}"
        )

    async def _fetch(self, node: NodeId, start: int, stop: int) -> Bytes | None:
        """Notes the speed of `node`, also when it kept us waiting in vain."""
        began, data = trio.current_time(), None
        try:
            data = await self._ports.peers.fetch(node, self._blob.digest, start, stop)
            return data
        finally:
            now = trio.current_time()
            if len(data or b"") >= limits.read_piece_bytes or now - began > limits.fetch_piece_seconds:
                self._ports.pace.fetched(node, len(data or b""), now - began, now + limits.speed_lifetime_seconds)

    async def _is_sound(self, data: Bytes, start: int, stop: int) -> bool:
        """A whole blob must match its digest; a range was verified by its holder and must have the right length."""
        if len(data) != stop - start:
            return False
        return (start, stop) != (0, self._blob.length) or await names(self._blob.digest, [data])


async def rebuild(
    ports: ObjectPorts,
    blob: BlobRef,
    pieces: list[Bytes],
    admit: Callable[[int], Awaitable[int]],
    fetched: Callable[[int, float], None],
) -> list[Bytes]:
    """Return the verified bytes that this node should store of a blob. Raises Unavailable, and what `admit` raises.

    `pieces` keeps the progress of an attempt that fails. `admit` waits, and returns how many of the remaining bytes to
    fetch now; `fetched` learns how many seconds they took.
    """
    remote, start = RemoteBlob(ports, blob), sum(map(len, pieces))
    while start < blob.length:
        size = await admit(blob.length - start)
        began = trio.current_time()
        pieces.append(await remote.read(start, start + size))
        fetched(size, trio.current_time() - began)
        start += size
    whole, pieces[:] = pieces[:], []
    if len(whole) == 1 or await names(blob.digest, whole):
        return whole
    # A holder sent other bytes: only a whole blob shows which one.
    return [await RemoteBlob(ports, blob).read(0, blob.length)]
