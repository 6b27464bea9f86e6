"""What a recovered cluster needs from the members that it left behind.

With erasure coding the survivor cannot read most objects alone, so the others stay
in its registry as members that are down, and the plan keeps their shards where they are. Their rows have certificates
whose keys nobody has, so that they come back only by joining.
Source: docs/decisions/0099-a-recovery-waits-for-the-shards-of-former-members.md.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cache, lru_cache, partial
from itertools import accumulate
from pathlib import Path
from typing import NamedTuple

import msgspec

from mys3d import limits
from mys3d.blobs.identity import may_hold_shards
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.engine.scheme import scheme_for
from mys3d.model.access import Authority
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.members import Member, MemberState
from mys3d.model.names import Instant, LogIndex, NodeId, Partition
from mys3d.model.shards import Form, ShardTable, Slot
from mys3d.peers import pki
from mys3d.registry import coding_plans, keys, members, naming, queries, references, versions
from mys3d.registry.codec import FORMAT
from mys3d.registry.levels import LEVEL
from mys3d.registry.transaction import Reader, Transaction


def awaited(rows: Reader, survivor: NodeId, authority: Authority, now: Instant) -> tuple[Member, ...]:
    """The rows that stand for the other storage members in the new cluster, if it `uses_coding`."""
    return tuple(
        Member(
            FORMAT,
            each.id,
            each.name,
            each.incarnation,
            each.addresses,
            each.zone,
            each.capacity_bytes,
            MemberState.LEAVING if each.state is MemberState.LEAVING else MemberState.ACTIVE,
            LogIndex(0),
            LEVEL,
            pki.der_of(pki.certify_key(authority, pki.new_key(), each.id, now)),
            away_since=now,
            is_excluded=True,
            machine=each.machine,
            is_former=True,
        )
        for each in _others(rows, survivor)
    )


def uses_coding(rows: Reader, folders: Iterable[Path]) -> bool:
    """True also without a plan: the rows may be older than the shards in the survivor's `folders`, or elsewhere.

    Raises OSError."""
    if queries.coding_plan(rows) is not None or queries.settings(rows).erasure_coding is ErasureCoding.ON:
        return True
    return any(map(may_hold_shards, folders))


def _others(rows: Reader, survivor: NodeId) -> list[Member]:
    return [each for each in queries.members(rows) if each.id != survivor and not each.is_witness]


def take_over(tx: Transaction, former: Sequence[Member], old: NodeId, new: NodeId) -> None:
    """Write the rows of the former members, and give the survivor's places in the plan its new id."""
    for member in former:
        members.put_member(tx, member)
    plan = queries.coding_plan(tx)
    if plan is None:
        return
    own = {place: msgspec.structs.replace(place, node=new) for place in plan.places if place.node == old}

    def renamed(table: ShardTable) -> ShardTable:
        return tuple(tuple(Slot(number, own.get(place, place)) for number, place in slots) for slots in table)

    gaining = {new if node == old else node: partitions for node, partitions in plan.awaited.items()}
    base, target = renamed(plan.base), renamed(plan.target)
    coding_plans.put_plan(tx, replace(plan, number=plan.number + 1, base=base, target=target, awaited=gaining))


@dataclass(frozen=True, slots=True)
class Shortfall:
    """What a survivor holds, and where its rows say that the rest is. The names of the fields are those in JSON."""

    blobs_count: int  # that it can read alone
    blobs_bytes: int
    missing_count: int
    missing_bytes: int
    incomplete_count: int  # current objects with a missing blob
    holders: dict[str, int]  # by the name of a former member: of how many of these objects it has missing data
    enough_count: int | None  # any so many former members have all missing data; None: not even all of them


class _Need(NamedTuple):
    """Where a missing blob is."""

    holders: frozenset[NodeId]
    enough_count: int | None


def shortfall(
    rows: Reader, survivor: NodeId, has_copy: Callable[[Digest], bool], shards_of: Callable[[Digest], Collection[int]]
) -> Shortfall:
    """`shards_of`: the numbers of a blob's shards that the survivor holds."""
    others = {each.id: each.name for each in _others(rows, survivor) if each.state is not MemberState.LEAVING}
    locate = _locator(rows, tuple(others))

    def need_of(blob: BlobRef) -> _Need | None:
        if has_copy(blob.digest):
            return None
        here = frozenset(shards_of(blob.digest) if blob.length >= limits.coded_bytes_min else ())
        if len(here) >= limits.data_shards_count:
            return None
        return locate(partition_of(blob.digest), references.form_of(rows, blob.digest), here)

    totals, counts = [0, 0, 0, 0], set[int | None]()
    for key, row in rows.scan(*keys.stretch(keys.REFERENCES)):
        blob, _ = references.blob_of(key, row)
        need = need_of(blob)
        totals[0 if need is None else 2] += 1
        totals[1 if need is None else 3] += blob.length
        counts.add(0 if need is None else need.enough_count)
    incomplete_count, holders = 0, Counter[NodeId]()
    for _, row in rows.scan(*keys.stretch(keys.LIVE)) if totals[2] else ():
        needs = set(filter(None, map(need_of, naming.blobs_named(rows, versions.decode_version(row).body))))
        incomplete_count += bool(needs)
        holders.update(frozenset[NodeId]().union(*(each.holders for each in needs)))
    by_name = dict(sorted((others[node], count) for node, count in holders.items()))
    enough_count = None if None in counts else max(filter(None, counts), default=0)
    return Shortfall(totals[0], totals[1], totals[2], totals[3], incomplete_count, by_name, enough_count)


def _locator(rows: Reader, others: Sequence[NodeId]) -> Callable[[Partition, Form | None, frozenset[int]], _Need]:
    """Return a function of a blob's partition, its form, and the numbers of its shards that are here."""
    cached_scheme = cache(partial(scheme_for, rows))

    @lru_cache(maxsize=4 * limits.partitions_count)
    def locate(partition: Partition, form: Form | None, here: frozenset[int]) -> _Need:
        shares = cached_scheme(form).suppliers(partition, here)
        sums = accumulate(sorted(shares[node] for node in others), initial=len(here))
        enough_count = next((count for count, total in enumerate(sums) if total >= limits.data_shards_count), None)
        return _Need(frozenset(node for node in others if shares[node]), enough_count)

    return locate
