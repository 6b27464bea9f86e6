"""What must be true of copies and shards at every commit and every drop.        Floor: tests. Called by: coded_world.

A named blob is complete in its form: each of its places has synced its record and not dropped it. What a fault has
destroyed still counts here; `coded_rounds` looks at what is really left. A record of a named blob is dropped only in an
epoch in which all wanted places have confirmed theirs, and no record within two epochs of its own confirmation.
A directory that is leaving, and that the plan does not name, need not wait for these epochs if the blob is named, or if
another directory of its node has that very shard, confirmed no earlier.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from mys3d import limits
from mys3d.blobs.record import Key, described, is_shard, shard_key
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch
from mys3d.model.shards import CodingPlan, DirectoryId, Form, ShardAt
from mys3d.placement.copies import write_quorum
from mys3d.ports import AppliedEntry
from mys3d.registry import queries
from mys3d.registry.commands import (
    BeginLayout,
    BumpGcEpoch,
    DropCodingPlan,
    ReleaseLayout,
    ReportShards,
    SetCodingPlan,
    SetForm,
)
from mys3d.registry.outcomes import Applied
from mys3d.registry.transaction import Reader
from tests.simulation.machine_world import MachineLaws
from tests.simulation.node import SimulatedNode
from tests.simulation.partitions import partition_of

Record = tuple[DirectoryId, Key]

GRACE_EPOCHS = 2
# What a campaign must have done at least once
EXERCISES = (
    "converted to shards",
    "written as shards",
    "converted to copies",
    "decoded from parity",
    "coded blobs moved",
    "surplus copies dropped",
    "surplus shards dropped",
    "garbage shards dropped",
)


@dataclass
class CodedLaws(MachineLaws):
    written: set[Record] = field(default_factory=set)  # synced, and not dropped by its node
    touches: dict[Record, GcEpoch] = field(default_factory=dict)  # the highest epoch in which a shard was confirmed
    copy_touches: dict[tuple[str, Digest], GcEpoch] = field(default_factory=dict)  # the same of the copy of a node
    pushed_at: dict[Digest, float] = field(default_factory=dict)  # when a node last confirmed a copy
    full_epochs: set[tuple[str, GcEpoch]] = field(default_factory=set)  # in which a node with a full disk asked others
    counts: Counter[str] = field(default_factory=lambda: Counter(dict.fromkeys(EXERCISES, 0)))
    is_stormy: Callable[[], bool] = bool  # tasks may be stalled now
    _plan: CodingPlan | None = None  # at `checked_index`
    _epoch: int = 0  # of garbage collection, there too
    _homes_min: int = limits.replicas_max  # of a partition, in any target of the running change of the layout

    # --- what nodes tell

    def confirmed(self, directory: DirectoryId, key: Key, touch: GcEpoch) -> None:
        """A dropped shard may have come back with a crash."""
        self.written.add((directory, key))
        self.touches[directory, key] = max(touch, self.touches.get((directory, key), touch))

    def held(self, node: SimulatedNode, digest: Digest, owed: int) -> None:
        super().held(node, digest, owed)
        self.pushed_at[digest] = self.now()
        self.copy_touches[node.id, digest] = node.promises.touches.get(digest, GcEpoch(0))

    def is_stored(self, digest: Digest) -> bool:
        return any(digest in self.durable.get(node.id, ()) for node in self.nodes)

    # --- commits

    def _on_applied(self, node: SimulatedNode, entries: Sequence[AppliedEntry]) -> None:
        new = [entry for entry in entries if entry.index > self.checked_index]
        super()._on_applied(node, entries)
        if any(isinstance(entry.command, SetCodingPlan | ReportShards | DropCodingPlan) for entry in new):
            self._follow_plan(node.rows(), new[-1].index)

    def _blobs_before_commit(self, node: SimulatedNode, entry: AppliedEntry) -> None:
        """The rows are those after the whole batch of entries."""
        if not isinstance(entry.outcome, Applied) or entry.outcome.index != entry.index:
            return
        command, reader = entry.command, node.rows()
        self._epoch = command.epoch if isinstance(command, BumpGcEpoch) else self._epoch
        if isinstance(command, BeginLayout):
            self._homes_min = min(self._homes_min, *map(len, command.target))
        elif isinstance(command, ReleaseLayout):
            self._homes_min = limits.replicas_max
        if entry.effects.carried:
            super()._blobs_before_commit(node, entry)
            return
        for blob in (*entry.effects.new_blobs, *entry.effects.converted):
            self.named_at[blob.digest] = self.now()
            if why := self._incompleteness(reader, blob.digest):
                self.note(f"after entry {entry.index}, a {type(command).__name__}, {why}")
        for blob in entry.effects.converted:
            if why := self._silence(reader, blob.digest, GcEpoch(self._epoch - 1), is_commit=True):
                self.note(f"entry {entry.index} of epoch {self._epoch} converts blob {blob.digest.hex()[:8]}: {why}")
        kind = f"converted to {command.form.name.lower()}" if isinstance(command, SetForm) else "written as shards"
        self.counts[kind] += len(entry.effects.converted)

    def _follow_plan(self, reader: Reader, index: int) -> None:
        before, self._plan = self._plan, queries.coding_plan(reader)
        for digest in (digest for digest in self.named() if queries.form_of(reader, digest) is Form.SHARDS):
            partition = partition_of(digest)
            if why := self._incompleteness(reader, digest):
                self.note(f"after the change of the plan up to entry {index}, {why}")
            elif before is not None:
                old = {slot.of(digest) for slot in before.base[partition]}
                self.counts["coded blobs moved"] += any(s.of(digest) not in old for s in self._plan.base[partition])

    def _incompleteness(self, reader: Reader, digest: Digest) -> str:
        """Empty: the blob is complete in its form, or nothing names it."""
        form, partition = queries.form_of(reader, digest), partition_of(digest)
        if form is None or digest in self.in_rows:
            return ""
        if form is Form.COPIES:
            layout, copies = queries.layout(reader), self._copies(digest)
            # A target that was replaced counts too: when one of two machines is removed, writes rightly have one copy,
            # and the successor fetches them before the change that includes it ends.
            wanted = write_quorum(min(len(layout.base[partition]), len(layout.homes(partition)), self._homes_min))
            return f"blob {digest.hex()[:8]} has {copies} copies, expected {wanted}" if copies < wanted else ""
        if (plan := queries.coding_plan(reader)) is None:
            return f"blob {digest.hex()[:8]} is coded, and there is no plan"
        lacking = [slot.number for slot in plan.base[partition] if _record(slot.of(digest)) not in self.written]
        return f"blob {digest.hex()[:8]} lacks the shards {lacking} of plan {plan.number}" if lacking else ""

    # --- drops

    def forgot(self, node: SimulatedNode, digest: Digest) -> None:
        """`digest` may be the key of a shard, of which `dropped_shard` hears with its directory."""
        if is_shard(digest) or node.node is None or node.node.blobs.holds(digest):
            return
        if Form.SHARDS in (queries.form_of(rows, digest) for rows in (node.rows(), self.newest_rows())):
            self.durable.get(node.id, set()).discard(digest)
        else:
            super().forgot(node, digest)

    def dropped_copy(self, node: SimulatedNode, digest: Digest, touch: GcEpoch) -> None:
        self.copy_touches.pop((node.id, digest), None)
        self.counts["surplus copies dropped"] += queries.form_of(node.rows(), digest) is Form.SHARDS
        self._check_drop(node, digest, digest, touch)

    def dropped_shard(self, node: SimulatedNode, at: ShardAt) -> None:
        record, reader = _record(at), node.rows()
        self.written.discard(record)
        form, plan = queries.form_of(reader, at.digest), queries.coding_plan(reader)
        self.counts["garbage shards dropped" if form is None else "surplus shards dropped"] += 1
        if form is Form.SHARDS and any(slot.of(at.digest) == at for slot in plan.wanted(partition_of(at.digest))):
            self.note(f"{node.id[:4]} dropped {described(record[1])}, which plan {plan.number} wants there")
        touch = self.touches.pop(record, GcEpoch(0))
        directories = {each.name: each for each in node.node.blobs.directories} if node.node else {}
        is_leaving = at.directory in directories and directories[at.directory].is_leaving
        is_emptied = is_leaving and (plan is None or at.directory not in plan.directories)
        others = self.written.intersection((other, record[1]) for other in directories)
        is_moved = any(self.touches.get(other, 0) >= touch for other in others)
        self.counts["shards taken off a leaving disk"] += is_emptied
        is_early = is_emptied and (form is not None or is_moved)
        self._check_drop(node, at.digest, record[1], GcEpoch(0) if is_early else touch)

    def _check_drop(self, node: SimulatedNode, digest: Digest, key: Key, touch: GcEpoch) -> None:
        epoch = queries.gc_epoch(node.rows())
        # A full node does not wait for the new places of a move, which may need the room. That is safe, because the
        # old places keep their shards until the move has ended. So only they must have confirmed.
        is_full = (node.id, epoch) in self.full_epochs
        early = f"which it had confirmed in epoch {touch}" if touch and touch > epoch - GRACE_EPOCHS else ""
        if (
            why := self._incompleteness(self.newest_rows(), digest)
            or early
            or self._silence(node.rows(), digest, epoch, is_full=is_full)
        ):
            self.note(f"in epoch {epoch} {node.id[:4]} dropped {described(key)}: {why}")

    def _silence(
        self, reader: Reader, digest: Digest, epoch: GcEpoch, *, is_commit: bool = False, is_full: bool = False
    ) -> str:
        """Which of the places that these rows want have not confirmed the blob since this epoch.

        `is_commit`: only the shards of `base` count, because a move may have begun in the same batch of entries.
        """
        form, partition, plan = queries.form_of(reader, digest), partition_of(digest), queries.coding_plan(reader)
        if form is Form.SHARDS and plan is not None:
            slots = plan.base[partition] if is_commit or is_full else plan.wanted(partition)
            silent = [slot.number for slot in slots if self.touches.get(_record(slot.of(digest)), 0) < epoch]
            return f"the shards {silent} were not confirmed" if silent else ""
        homes = queries.layout(reader).homes(partition) if form is Form.COPIES and not is_commit else ()
        silent = [home[:4] for home in homes if self.copy_touches.get((home, digest), 0) < epoch]
        return f"the copies on {silent} were not confirmed" if silent else ""


def _record(at: ShardAt) -> Record:
    return at.directory, shard_key(at.digest, at.number)
