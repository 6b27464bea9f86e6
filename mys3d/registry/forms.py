"""The change of a blob between copies and shards.        Floor: registry (pure).

The form changes only after the new one is durable in all its places, under a plan, a layout and an epoch of garbage
collection in which it cannot have been dropped since. The old form is dropped later (`duties/gc/collector`).
"""

from collections.abc import Iterator, Sequence

import msgspec

from mys3d import limits
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.errors import Reason, Rejected
from mys3d.model.body import BlobRef
from mys3d.model.digest import partition_of
from mys3d.model.names import Epoch, GcEpoch
from mys3d.model.shards import CodedTotals, Form, Goal, InShards
from mys3d.registry import cluster, coding_plans, faults, keys, layout, references
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


class SetForm(msgspec.Struct, frozen=True, array_like=True, tag="form"):
    """Record that these blobs are durable in every place of `form`. A blob without references is skipped.

    `gc_epoch` is the lowest epoch of the pushes and confirmations. Copies were pushed under `layout_epoch`, shards
    under `plan_number`. Refused: CODING_PLAN_OLD (also if the goal is another one, or the partition is moving),
    LAYOUT_EPOCH_OLD, GC_EPOCH_OLD.
    """

    form: Form
    blobs: tuple[BlobRef, ...]
    plan_number: int
    layout_epoch: Epoch
    gc_epoch: GcEpoch

    def fault(self) -> str:
        if not 1 <= len(self.blobs) <= limits.form_blobs_max:
            return f"a change of the form of {len(self.blobs)} blobs"
        return faults.blobs(self.blobs) or _fault_of_coded(self.blobs) or faults.number(self.plan_number)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        refusal = self._refusal(tx)
        if refusal is not None:
            return refusal
        _convert(tx, at, self.blobs, self.form)
        return Applied(at.index)

    def _refusal(self, tx: Transaction) -> Rejected | None:
        if self.gc_epoch < cluster.gc_epoch(tx) - 1:
            return Rejected(Reason.GC_EPOCH_OLD, f"epoch {self.gc_epoch}")
        if self.form is Form.SHARDS:
            return _refusal_of_shards(tx, self.blobs, self.plan_number)
        if not layout.accepts(tx, self.layout_epoch):
            return Rejected(Reason.LAYOUT_EPOCH_OLD, f"epoch {self.layout_epoch}")
        plan = coding_plans.coding_plan(tx)
        if plan is not None and plan.goal is not Goal.COPIES:
            return Rejected(Reason.CODING_PLAN_OLD, "the goal is not copies")
        return None


def _convert(tx: Transaction, at: Moment, blobs: Sequence[BlobRef], form: Form) -> None:
    at.effects.converted.extend([blob for blob in blobs if references.set_form(tx, blob, form)])


def fault_of_shards(blobs: Sequence[BlobRef], shards: InShards | None) -> str:
    """For a command that names `blobs`, of which some were stored as shards."""
    if shards is None:
        return ""
    if len(shards.positions) > len(blobs) or not all(0 <= position < len(blobs) for position in shards.positions):
        return "shards of a blob that the command does not name"
    return faults.number(shards.plan_number) or _fault_of_coded([blobs[at] for at in shards.positions])


def with_shards(
    tx: Transaction, at: Moment, outcome: Outcome, blobs: Sequence[BlobRef], shards: InShards | None
) -> Outcome:
    """The last step of such a command. Refused: CODING_PLAN_OLD, which undoes the steps before."""
    if shards is None or isinstance(outcome, Rejected):
        return outcome
    coded = [blobs[position] for position in shards.positions]
    refusal = _refusal_of_shards(tx, coded, shards.plan_number)
    if refusal is None:
        _convert(tx, at, coded, Form.SHARDS)
    return refusal or outcome


def _fault_of_coded(blobs: Sequence[BlobRef]) -> str:
    shortest = min((blob.length for blob in blobs), default=limits.coded_bytes_min)
    return "" if shortest >= limits.coded_bytes_min else f"a coded blob of {shortest} bytes"


def _refusal_of_shards(reader: Reader, blobs: Sequence[BlobRef], plan_number: int) -> Rejected | None:
    """Why shards that were stored under this plan cannot become the form of these blobs."""
    plan = coding_plans.plan_numbered(reader, plan_number)
    if isinstance(plan, Rejected):
        return plan
    if plan.goal is not Goal.SHARDS or cluster.settings(reader).erasure_coding is not ErasureCoding.ON:
        return Rejected(Reason.CODING_PLAN_OLD, "the goal is not shards")
    if any(partition_of(blob.digest) in plan.moving for blob in blobs):
        return Rejected(Reason.CODING_PLAN_OLD, "shards of a partition are moving")
    return None


def check_forms(reader: Reader) -> Iterator[str]:
    """The totals are the sums of the coded blobs."""
    blobs_count = bytes_count = 0
    for key, row in reader.scan(*keys.stretch(keys.REFERENCES)):
        if references.form_in(row) is Form.SHARDS:
            blobs_count, bytes_count = blobs_count + 1, bytes_count + references.blob_of(key, row)[0].length
    if (counted := coding_plans.coded_totals(reader)) != (found := CodedTotals(blobs_count, bytes_count)):
        yield f"erasure coding: expected {counted}, found rows for {found}"
