"""The plan of erasure coding: which directory holds which shards.        Floor: registry (pure).

Every plan survives the failures that it states, and has the shards 0 to 7 of each partition. A new plan leaves each
partition in its old places until the nodes that gain shards of it have reported them (`model.shards.CodingPlan`).
"""

from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property, lru_cache
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.members import partition_bits, partitions_of
from mys3d.model.names import NodeId, Partition
from mys3d.model.shards import (
    CodedTotals,
    CodingPlan,
    FailureDomains,
    Goal,
    ShardPlace,
    ShardTable,
    Slot,
    Slots,
    places_of,
)
from mys3d.registry import faults, keys, members
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

_BITS_BYTES: Final = limits.partitions_count // 8
_DIRECTORY_ID_LENGTH: Final = 32


class PackedTable(msgspec.Struct, frozen=True, array_like=True):
    """For each partition, two bytes for each slot: the number of the shard, and the position of its place."""

    places: tuple[ShardPlace, ...]
    rows: tuple[bytes, ...]

    def unpacked(self) -> ShardTable:
        slots: dict[tuple[int, int], Slot] = {}
        return tuple(
            tuple(
                slots.get(pair) or slots.setdefault(pair, Slot(pair[0], self.places[pair[1]]))
                for pair in zip(row[::2], row[1::2], strict=True)
            )
            for row in self.rows
        )

    def fault(self) -> str:
        if len(self.rows) != limits.partitions_count or len(self.places) > limits.shard_places_max:
            return f"a plan of {len(self.rows)} partitions and {len(self.places)} places"
        if len({place.directory for place in self.places}) != len(self.places):
            return "a directory is listed twice"
        for place in self.places:
            if len(place.directory) != _DIRECTORY_ID_LENGTH:
                return f"a directory id of {len(place.directory)} characters"
            if fault := faults.names(place.node, place.disk) or faults.number(place.size_bytes):
                return fault
        return next(filter(None, map(self._fault_of_row, dict.fromkeys(self.rows))), "")

    def _fault_of_row(self, row: bytes) -> str:
        numbers = list(row[::2])
        if len(row) % 2 or not limits.data_shards_count <= len(numbers) <= limits.shards_max:
            return f"a partition of {len(row)} bytes"
        if numbers != sorted(set(numbers)) or numbers[-1] >= limits.shard_numbers_count:
            return "numbers of shards that do not ascend, or are too high"
        if numbers[limits.data_shards_count - 1] != limits.data_shards_count - 1:
            return "a partition without all data shards"
        return "" if max(row[1::2]) < len(self.places) else "a place that is not in the table"


def packed(table: ShardTable) -> PackedTable:
    """The table has at most `limits.shard_places_max` places."""
    places = places_of(table)
    position = {place: number for number, place in enumerate(places)}
    rows = (bytes(byte for slot in slots for byte in (slot.number, position[slot.place])) for slots in table)
    return PackedTable(places, tuple(rows))


class PlanTables(msgspec.Struct, frozen=True, array_like=True):
    """The row that changes only with a new plan, and when its last partition has moved."""

    format: int
    target: PackedTable
    base_places: tuple[ShardPlace, ...] = ()  # a list of their own: they may come from many earlier plans
    base: tuple[tuple[tuple[int, int], ...], ...] = ()  # number and position of each slot; empty: nothing is moving


class PlanState(msgspec.Struct, frozen=True, array_like=True):
    """The row outlives its plan, so that no number is used twice."""

    format: int = FORMAT
    number: int = 0
    survive: int = 0
    goal: Goal = Goal.COPIES
    awaited: tuple[tuple[NodeId, bytes], ...] = ()  # by node id: a bit for each partition that it has yet to report


class TotalsRow(msgspec.Struct, frozen=True, array_like=True):
    """Absent while no blob is coded."""

    format: int
    blobs_count: int
    bytes_count: int


_state: Final = lru_cache(maxsize=4)(decoder(PlanState).decode)
_totals: Final = decoder(TotalsRow).decode
_tables: Final = decoder(PlanTables).decode


def coding_plan(reader: Reader) -> CodingPlan | None:
    """None: no blob is coded, and none can be."""
    state_row = reader.get(keys.CODING_STATE)
    tables_row = None if state_row is None else reader.get(keys.CODING_TABLES)
    return None if state_row is None or tables_row is None else _unpacked(state_row, tables_row)


def plan_number(reader: Reader) -> int:
    """Of the newest plan, also if it was dropped. 0: there never was one."""
    return _state_of(reader).number


class _Table(tuple[Slots, ...]):
    """A status looks a table up in several caches, and hashing its 12,000 slots each time was its largest cost."""

    def __hash__(self) -> int:
        return self._hash

    @cached_property
    def _hash(self) -> int:
        return super().__hash__()


@lru_cache(maxsize=4)  # every read of a coded blob needs it
def _unpacked(state_row: bytes, tables_row: bytes) -> CodingPlan:
    state, (origin, target) = _state(state_row), _unpacked_tables(tables_row)
    awaited = {node: partitions_of(bits) for node, bits in state.awaited}
    moving = frozenset[Partition]().union(*awaited.values())
    base = _Table(origin[at] if at in moving else slots for at, slots in enumerate(target)) if moving else target
    return CodingPlan(state.number, state.survive, state.goal, base, target, awaited, origin)


@lru_cache(maxsize=2)
def _unpacked_tables(row: bytes) -> tuple[ShardTable, ShardTable]:
    found = _tables(row)
    base = _Table(tuple(Slot(number, found.base_places[at]) for number, at in slots) for slots in found.base)
    return base, _Table(found.target.unpacked())


def _state_of(reader: Reader) -> PlanState:
    row = reader.get(keys.CODING_STATE)
    return PlanState() if row is None else _state(row)


def coded_totals(reader: Reader) -> CodedTotals:
    row = reader.get(keys.CODED_TOTALS)
    return CodedTotals() if row is None else CodedTotals((found := _totals(row)).blobs_count, found.bytes_count)


def count_coded(tx: Transaction, blobs_count: int, bytes_count: int) -> None:
    """Add to the totals."""
    before = coded_totals(tx)
    after = TotalsRow(FORMAT, before.blobs_count + blobs_count, before.bytes_count + bytes_count)
    if after.blobs_count:
        tx.put(keys.CODED_TOTALS, encode(after))
    else:
        tx.delete(keys.CODED_TOTALS)


def put_plan(tx: Transaction, plan: CodingPlan) -> None:
    places = places_of(plan.base) if plan.moving else ()
    position = {place: number for number, place in enumerate(places)}
    base = tuple(tuple((slot.number, position[slot.place]) for slot in slots) for slots in plan.base if places)
    tx.put(keys.CODING_TABLES, encode(PlanTables(FORMAT, packed(plan.target), places, base)))
    _put_state(tx, plan.number, plan.survive, plan.goal, plan.awaited)


def _put_state(
    tx: Transaction, number: int, survive: int, goal: Goal, awaited: Mapping[NodeId, frozenset[Partition]]
) -> None:
    rows = tuple((node, bits_of(awaited[node])) for node in sorted(awaited) if awaited[node])
    tx.put(keys.CODING_STATE, encode(PlanState(FORMAT, number, survive, goal, rows)))


def bits_of(partitions: Iterable[Partition]) -> bytes:
    chosen = frozenset(partitions)
    return partition_bits([number in chosen for number in range(limits.partitions_count)])


def plan_numbered(reader: Reader, number: int) -> CodingPlan | Rejected:
    found = coding_plan(reader)
    if found is None or found.number != number:
        return Rejected(Reason.CODING_PLAN_OLD, f"plan {number}")
    return found


class SetCodingPlan(msgspec.Struct, frozen=True, array_like=True, tag="coding-plan"):
    """Give the shards new places; a running move is replaced. `number` is the next one.

    Refused: CODING_PLAN_OLD, NO_SUCH_MEMBER, DISKS_UNFIT (a partition does not survive `survive` failures).
    """

    number: int
    survive: int
    goal: Goal
    table: PackedTable

    def fault(self) -> str:
        if not 1 <= self.survive < limits.replicas_max:
            return f"a plan that survives {self.survive} failures"
        return faults.number(self.number) or self.table.fault()

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if self.number != plan_number(tx) + 1:
            return Rejected(Reason.CODING_PLAN_OLD, f"plan {self.number}")
        target = self.table.unpacked()
        holders = []
        for node in sorted({place.node for place in places_of(target)}):
            member = members.member(tx, node)
            if member is None or member.is_witness:
                return Rejected(Reason.NO_SUCH_MEMBER, node)
            holders.append(member)
        domains = FailureDomains(holders)
        if not all(domains.survives(slots, self.survive) for slots in dict.fromkeys(target)):
            return Rejected(Reason.DISKS_UNFIT, f"the plan does not survive {self.survive} failures")
        before = coding_plan(tx)
        base = target if before is None or not coded_totals(tx).blobs_count else _renamed(before.base, target)
        put_plan(tx, CodingPlan(self.number, self.survive, self.goal, base, target, _gains(base, target)))
        return Applied(at.index)


def _renamed(base: ShardTable, target: ShardTable) -> ShardTable:
    """A directory keeps its shards when its size, the name of its disk or its node changes."""
    new = {place.directory: place for place in places_of(target)}

    def renamed(slots: Slots) -> Slots:
        return tuple(Slot(slot.number, new.get(slot.place.directory, slot.place)) for slot in slots)

    return tuple(map(renamed, base))


def _gains(base: ShardTable, target: ShardTable) -> dict[NodeId, frozenset[Partition]]:
    found: dict[NodeId, set[Partition]] = {}
    for number, (old, new) in enumerate(zip(base, target, strict=True)):
        for slot in set(new).difference(old):
            found.setdefault(slot.place.node, set()).add(Partition(number))
    return {node: frozenset(found[node]) for node in sorted(found)}


class ReportShards(msgspec.Struct, frozen=True, array_like=True, tag="shards-held"):
    """Since it applied plan `number`, `node` has found its target shards of every coded blob of these partitions
    durable and verified. Refused: CODING_PLAN_OLD."""

    number: int
    node: NodeId
    partitions: bytes  # from `bits_of`

    def fault(self) -> str:
        if len(self.partitions) != _BITS_BYTES:
            return f"a set of partitions of {len(self.partitions)} bytes"
        return faults.number(self.number) or faults.names(self.node)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        plan = plan_numbered(tx, self.number)
        if isinstance(plan, Rejected):
            return plan
        if self.node not in plan.awaited:
            return Applied(at.index)
        awaited = {**plan.awaited, self.node: plan.awaited[self.node] - partitions_of(self.partitions)}
        if any(awaited.values()):
            _put_state(tx, plan.number, plan.survive, plan.goal, awaited)
        else:
            put_plan(tx, CodingPlan(plan.number, plan.survive, plan.goal, plan.target, plan.target, {}))
        return Applied(at.index)


class SetCodingGoal(msgspec.Struct, frozen=True, array_like=True, tag="coding-goal"):
    """Change the direction of the conversion. Refused: CODING_PLAN_OLD."""

    number: int
    goal: Goal

    def fault(self) -> str:
        return faults.number(self.number)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        plan = plan_numbered(tx, self.number)
        if isinstance(plan, Rejected):
            return plan
        _put_state(tx, plan.number, plan.survive, self.goal, plan.awaited)
        return Applied(at.index)


class DropCodingPlan(msgspec.Struct, frozen=True, array_like=True, tag="coding-end"):
    """Remove the plan. Refused: CODING_PLAN_OLD, STILL_NEEDED (a blob is coded)."""

    number: int

    def fault(self) -> str:
        return faults.number(self.number)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        plan = plan_numbered(tx, self.number)
        if isinstance(plan, Rejected):
            return plan
        if coded_totals(tx).blobs_count:
            return Rejected(Reason.STILL_NEEDED, "blobs are coded")
        tx.delete(keys.CODING_TABLES)
        _put_state(tx, plan.number, 0, Goal.COPIES, {})
        return Applied(at.index)


def check_coding_plan(reader: Reader) -> Iterator[str]:
    plan = coding_plan(reader)
    if plan is None:
        if coded_totals(reader).blobs_count:
            yield "erasure coding: blobs are coded, and no plan says where their shards are"
        return
    if fault := packed(plan.target).fault():
        yield f"erasure coding: {fault}"
    for node in sorted(plan.nodes):
        if members.member(reader, node) is None:
            yield f"erasure coding: {node} holds shards and is not a member"
    gains = _gains(plan.base, plan.target)
    for node, partitions in plan.awaited.items():
        if not partitions <= gains.get(node, frozenset()):
            yield f"erasure coding: {node} is awaited for a partition in which it gains nothing"
