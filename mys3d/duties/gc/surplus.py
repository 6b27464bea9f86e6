"""Which records of a named blob a node does not need, and when it may drop them.

A record is a copy, or one shard in one directory. It is surplus if the blob's form, the layout and the plan do not want
it here. It is dropped only when all wanted places have confirmed theirs in this epoch, which touches them, when epoch,
form, plan and layout are those of the question, and when it was not touched itself in this epoch or the last.
Each condition is a function of its own, so that tests can plant a bug in it.
Source: docs/decisions/0010-garbage-collection-without-clocks.md; its model is tests/duties/shards_model.py.
"""

from collections.abc import Sequence, Set
from itertools import chain
from typing import NamedTuple

from mys3d.engine.holdings import homes_holding
from mys3d.engine.scheme import CopyScheme, copy_scheme
from mys3d.engine.shard_holders import confirmed, holder_of
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.copies import CopyState
from mys3d.model.digest import Digest
from mys3d.model.members import Member
from mys3d.model.names import GcEpoch, NodeId, Partition
from mys3d.model.shards import CodingPlan, DirectoryId, Form, ShardAt, Slots
from mys3d.ports import Ports
from mys3d.ports.asking import ask_all, is_within_reach
from mys3d.ports.shards import StoredShard
from mys3d.registry import queries
from mys3d.registry.transaction import Reader


class Unwanted(NamedTuple):
    """The records of one blob that this node does not need."""

    digest: Digest
    form: Form | None  # None: nothing names the blob
    length: int  # by its row; 0 without one
    copy_bytes: int  # 0: it has no copy here, or that is wanted
    shards: tuple[StoredShard, ...]

    @property
    def bytes_count(self) -> int:
        return self.copy_bytes + sum(shard.length for shard in self.shards)


class Wants(NamedTuple):
    """What one view of the registry wants a node to keep."""

    node: NodeId
    member: Member | None  # None: it is not one
    scheme: CopyScheme
    plan: CodingPlan | None

    def keeps_copies(self, partition: Partition) -> bool:
        """Also of a partition that it may get back: it would fetch them again in a minute."""
        return self.node in self.scheme.homes(partition) or (self.member is not None and self.member.awaits(partition))

    def kept_shards(self, partition: Partition) -> set[tuple[int, DirectoryId]]:
        """On any node: a directory keeps its shards when it moves to another one."""
        slots = () if self.plan is None else self.plan.wanted(partition)
        return {(slot.number, slot.place.directory) for slot in slots}

    def has_lost(self, before: "Wants", partition: Partition, directories: Set[DirectoryId]) -> bool:
        """True when something that `before` wanted in these directories is not wanted any more."""
        if before.keeps_copies(partition) and not self.keeps_copies(partition):
            return True
        if before.plan is None or (self.plan and self.plan.wanted(partition) == before.plan.wanted(partition)):
            return False
        lost = before.kept_shards(partition) - self.kept_shards(partition)
        return any(directory in directories for _, directory in lost)


def wants_of(view: Reader, node: NodeId) -> Wants:
    """Raises Unavailable before the cluster has a layout."""
    scheme = copy_scheme(view)
    if scheme is None:
        raise Unavailable(Message("engine.no-layout"))
    return Wants(node, queries.member(view, node), scheme, queries.coding_plan(view))


class Question(NamedTuple):
    """Whether named blobs of one partition and form are complete without the surplus here."""

    partition: Partition
    form: Form
    wants: Wants
    epoch: GcEpoch
    is_full: bool  # this node

    def slots(self) -> Slots:
        """That have to confirm. A move may need the room that the surplus takes, so a full node does not wait for its
        end: the blob is complete in `base`, which is kept until it is complete in `target`."""
        plan = self.wants.plan
        if plan is None:
            return ()
        return plan.base[self.partition] if self.is_full else plan.wanted(self.partition)

    def is_answerable(self, ports: Ports) -> bool:
        """False: the answer would be no, so no one has to read anything for it."""
        if self.form is Form.SHARDS:
            nodes = [slot.place.node for slot in self.slots()]
        else:
            nodes = [] if self.wants.scheme.layout.target else list(self.wants.scheme.homes(self.partition))
        return bool(nodes) and all(is_within_reach(ports, node) for node in nodes)


def narrowed(question: Question, found: Unwanted) -> Unwanted:
    """Those of the records that are surplus for this question: they may have been found under other rows."""
    wants, partition = question.wants, question.partition
    if question.form is Form.COPIES:
        return found._replace(copy_bytes=0) if wants.keeps_copies(partition) else found
    return found._replace(shards=misplaced(found.shards, wants.kept_shards(partition)))


def misplaced(shards: Sequence[StoredShard], kept: Set[tuple[int, DirectoryId]]) -> tuple[StoredShard, ...]:
    return tuple(shard for shard in shards if (shard.at.number, shard.at.directory) not in kept)


async def complete_ones(ports: Ports, question: Question, blobs: Sequence[Unwanted]) -> set[Digest]:
    """The blobs that every wanted place has confirmed. A place that does not answer confirms nothing."""
    if question.form is Form.COPIES:
        scheme, refs = question.wants.scheme, [BlobRef(blob.digest, blob.length) for blob in blobs]
        holders = await homes_holding(ports, scheme, refs, question.epoch)
        return {blob.digest for blob in refs if scheme.is_complete(blob, holders[blob])}
    slots = question.slots()
    digests = await _promising(ports, slots, [blob.digest for blob in blobs])
    held = await confirmed(ports, [(digest, slot) for digest in digests for slot in slots], question.epoch)
    suspected = {blob.digest for blob in ports.downloads.suspects.blobs}  # a wrong shard is confirmed like a good one
    return {digest for digest in digests if digest not in suspected and is_complete(digest, slots, held)}


async def _promising(ports: Ports, slots: Slots, digests: Sequence[Digest]) -> list[Digest]:
    """The blobs whose shards are all in the indexes. Confirming may read a shard, which is wasted on the others."""
    nodes = dict.fromkeys(slot.place.node for slot in slots)
    answers, _ = await ask_all(nodes, lambda node: holder_of(ports, node).find(digests))
    listed = {each.at for each in chain.from_iterable(answers.values()) if each.state is CopyState.GOOD}
    return [digest for digest in digests if is_complete(digest, slots, listed)]


def is_complete(digest: Digest, slots: Slots, held: Set[ShardAt]) -> bool:
    return bool(slots) and all(slot.of(digest) in held for slot in slots)


def still_counts(view: Reader, question: Question) -> bool:
    """Whether the answers may be acted on, as far as all their blobs are concerned."""
    return is_same_epoch(view, question) and is_same_plan(view, question) and is_same_layout(view, question)


def is_same_epoch(view: Reader, question: Question) -> bool:
    return queries.gc_epoch(view) == question.epoch


def is_same_plan(view: Reader, question: Question) -> bool:
    """Reports about other partitions do not matter."""
    before, plan = question.wants.plan, queries.coding_plan(view)
    if before is None or plan is None:
        return before is plan
    return plan.number == before.number and plan.wanted(question.partition) == before.wanted(question.partition)


def is_same_layout(view: Reader, question: Question) -> bool:
    return queries.layout(view) == question.wants.scheme.layout


def is_same_form(view: Reader, question: Question, digest: Digest) -> bool:
    return queries.form_of(view, digest) is question.form
