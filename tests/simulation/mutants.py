"""Bugs to plant: what simulation and fuzz must find.        Floor: tests. Called by: hunt, campaign, test_mutants.

Law: each mutant is one plausible mistake, made from outside by exchanging a name while the run lasts; the product
has no switch for it. It is hunted under the profile that is hard on what it breaks, and under which the true product
keeps its promises. A mutant that survives fifty seeds says that the hunter looks away.
"""

from collections.abc import Callable, Sequence, Set
from contextlib import ExitStack, suppress
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

import msgspec
import trio

from mys3d import limits
from mys3d.admin.monitoring import status
from mys3d.blobs.disks import StoreDisks
from mys3d.blobs.store import BlobStore
from mys3d.blobs.writer import Writer
from mys3d.consensus import segments, transport
from mys3d.consensus.compaction import Compaction
from mys3d.consensus.consensus import Consensus
from mys3d.consensus.disk import FileDisk
from mys3d.consensus.mirrors.mirror_list import MirrorList
from mys3d.consensus.mirrors.store import MirroredStore
from mys3d.consensus.raft import Raft
from mys3d.disks.local import LocalDisks
from mys3d.duties.erasure import converter
from mys3d.duties.erasure.converter import Batch, Converter
from mys3d.duties.gc import candidates, collector, snapshot_sweeping, surplus
from mys3d.duties.gc.collector import Collector
from mys3d.duties.membership import absences, changes
from mys3d.duties.membership.rebuilds import Outlook
from mys3d.duties.membership.voting import Electorate
from mys3d.duties.repair.shard_scan import ShardScan
from mys3d.engine import intake, replicate
from mys3d.engine.chain import Transfer
from mys3d.engine.scheme import CopyScheme
from mys3d.errors import Unavailable
from mys3d.health import reports, tolerance
from mys3d.health.reports import Reports
from mys3d.model.body import BlobRef
from mys3d.model.names import GcEpoch
from mys3d.model.shards import CodingPlan, Goal, ShardAt, Slot, Slots
from mys3d.node.mirror_lists.lists import Evidence
from mys3d.ports.chains import Receipt, Result
from mys3d.registry import apply, bodies, carried, coding_plans, forms, objects, snapshot_rows, snapshots, versions
from mys3d.registry.commands import AppendObject, ReportShards
from tests.simulation import combined_mutants, partitions, removal_mutants
from tests.simulation.drives import Drive
from tests.simulation.files import Disk, File, Folder
from tests.simulation.planting import MUTANTS, Mutant, mutant

__all__ = ["FUZZ", "MUTANTS", "Mutant", "combined_mutants", "removal_mutants"]

FUZZ = "raft fuzz"
DROP_TEST = "tests/duties/gc/test_surplus.py::test_each_condition_keeps_a_copy_that_a_bug_in_it_drops"
FORM_TEST = "tests/registry/test_forms.py::test_an_outdated_change_is_refused"


def _without_sync(area: str) -> Callable[[Disk, File | Folder], None]:
    real = Disk.sync

    def sync(self: Disk, node: File | Folder) -> None:
        if not (isinstance(node, File) and node.area == area):
            real(self, node)

    return sync


@mutant("the journal is written and never synced")
def no_journal_sync(stack: ExitStack) -> None:
    stack.enter_context(patch.object(Disk, "sync", _without_sync("journal")))


@mutant("volumes are written and never synced")
def no_volume_sync(stack: ExitStack) -> None:
    stack.enter_context(patch.object(Disk, "sync", _without_sync("blobs")))


@mutant("votes and acknowledgements leave before the journal is synced")
def send_not_gated(stack: ExitStack) -> None:
    stack.enter_context(patch.object(transport.messages, "GATED", ()))


@mutant("a put is acknowledged with one durable copy")
def ack_at_one_copy(stack: ExitStack) -> None:
    async def hasty(
        ports: object, layout: object, digest: bytes, data: Sequence[bytes], touch: int, _: object
    ) -> tuple[str, ...]:
        await ports.blobs.put(digest, data, touch)
        return (ports.node,)

    stack.enter_context(patch.object(intake, "replicate", hasty))


@mutant("a forwarded copy counts without the receipt of its node", "broken-chains")
def forwarded_copy_counts_at_once(stack: ExitStack) -> None:
    async def confirmed(self: Transfer, chain: object, node: str) -> None:
        self._on_receipt(Receipt(0, b"", chain.head, node, Result.STORED))
        await trio.lowlevel.checkpoint()

    stack.enter_context(patch.object(Transfer, "_wait_until_overdue", confirmed))


@mutant("a copy that is not forwarded is not sent again", "broken-chains")
def no_direct_push(stack: ExitStack) -> None:
    async def wait(*_: object) -> None:
        await trio.sleep_forever()

    stack.enter_context(patch.object(Transfer, "_wait_until_overdue", wait))


@mutant("reads do not ask a majority first")
def no_read_barrier(stack: ExitStack) -> None:
    async def barrier(self: Consensus) -> int:
        return self.raft.last_applied

    stack.enter_context(patch.object(Consensus, "barrier", barrier))


@mutant("a batch of the journal is believed whatever its checksum says", "rotten-journal")
def no_record_checksum(stack: ExitStack) -> None:
    class Blind:
        def __getattr__(self, name: str) -> object:
            return getattr(segments_zlib, name)

        def crc32(self, data: bytes, value: int = 0) -> int:
            return 0

    segments_zlib = segments.zlib
    stack.enter_context(patch.object(segments, "zlib", Blind()))


@mutant("an acknowledgement of an earlier term counts in this one", FUZZ)
def stale_term_ack_counted(stack: ExitStack) -> None:
    real = Raft.on_append_reply

    def on_append_reply(self: Raft, node: object, message: object) -> None:
        real(self, node, type(message)(self.term, message.next_index, message.rejected, message.incarnation))

    stack.enter_context(patch.object(Raft, "on_append_reply", on_append_reply))


@mutant("an operation that is proposed twice is applied twice", "hot-keys")
def no_operation_dedupe(stack: ExitStack) -> None:
    class Forgetful:
        def __getattr__(self, name: str) -> object:
            return getattr(known, name)

        def outcome(self, *_: object) -> None:
            return None

    known = apply.entries
    stack.enter_context(patch.object(apply, "entries", Forgetful()))


@mutant("a torn tail of the journal is left where it is", "torn-journal")
def torn_tail_not_cut(stack: ExitStack) -> None:
    stack.enter_context(patch.object(FileDisk, "_cut_tail", lambda self, paths: None))


def _without_folder_sync(suffix: str) -> Callable[[Disk, File | Folder], None]:
    real = Disk.sync

    def sync(self: Disk, node: File | Folder) -> None:
        if not (isinstance(node, Folder) and any(name.endswith(suffix) for name in node.entries)):
            real(self, node)

    return sync


@mutant("the folder of a new journal segment is not synced")
def no_folder_sync(stack: ExitStack) -> None:
    stack.enter_context(patch.object(Disk, "sync", _without_folder_sync(".log")))


@mutant("the folder of a new volume is not synced")
def no_volume_folder_sync(stack: ExitStack) -> None:
    stack.enter_context(patch.object(Disk, "sync", _without_folder_sync(".volume")))


@mutant("a vote is not written down", "five-voters")
def vote_forgotten(stack: ExitStack) -> None:
    real = FileDisk._write_term
    stack.enter_context(patch.object(FileDisk, "_write_term", lambda self, term, _, *to: real(self, term, None, *to)))


@mutant("conditions of a put are looked at early and not inside apply", "hot-keys")
def conditions_not_in_apply(stack: ExitStack) -> None:
    stack.enter_context(patch.object(objects, "refusal_of", lambda *_: None))


@mutant("a commit of an old garbage epoch is accepted", "fast-gc")
def no_gc_fence(stack: ExitStack) -> None:
    class Lenient:
        def __getattr__(self, name: str) -> object:
            return getattr(known, name)

        def gc_epoch(self, *_: object) -> int:
            return 0

    known = bodies.cluster
    stack.enter_context(patch.object(bodies, "cluster", Lenient()))


@mutant("a start deletes garbage at once, though it has forgotten which blobs were touched", "fast-gc")
def touch_not_persisted(stack: ExitStack) -> None:
    async def trust_what_is_left(self: Collector) -> None:
        self._floor = GcEpoch(0)

    stack.enter_context(patch.object(Collector, "_pass_barrier", trust_what_is_left))


@mutant("the journal is cut behind rows that are not on disk yet", "short-log")
def journal_cut_early(stack: ExitStack) -> None:
    real = Compaction.run

    async def run(self: Compaction, flush: object, sync: object, wake: object) -> None:
        await real(self, lambda: None, sync, wake)

    stack.enter_context(patch.object(Compaction, "run", run))


@mutant("a referenced blob is collected as garbage when its last touch is old")
def references_not_looked_at(stack: ExitStack) -> None:
    class Blind:
        def __init__(self, known: object) -> None:
            self._known = known

        def __getattr__(self, name: str) -> object:
            return getattr(self._known, name)

        def references_count(self, *_: object) -> int:
            return 0

        def reference(self, *_: object) -> None:
            return None

    stack.enter_context(patch.object(collector, "queries", Blind(collector.queries)))
    stack.enter_context(patch.object(candidates, "references", Blind(candidates.references)))


@mutant("small bodies leave the registry when one node has stored them")
def rows_dropped_at_one_copy(stack: ExitStack) -> None:
    def needed_from(reader: object, found: carried.Queue) -> int:
        return max([found.start, *(stop for _, stop in found.stored)])

    stack.enter_context(patch.object(carried, "needed_from", needed_from))


# --- status, and healing without an operator


def _reporting(stack: ExitStack, **facts: Callable[[Reports], object]) -> None:
    for name, fact in facts.items():
        stack.enter_context(patch.object(Reports, name, property(fact)))


@mutant("a node counts as working when it answers the one that asks", "partial-partitions")
def status_trusts_answers(stack: ExitStack) -> None:
    _reporting(stack, serving=lambda reports: frozenset(reports.answers), cuts=lambda _: frozenset())


@mutant("status ignores who reaches whom, as long as all follow the leader", "partial-partitions")
def status_ignores_links(stack: ExitStack) -> None:
    _reporting(stack, cuts=lambda _: frozenset())


@mutant("status takes a zone for one node", "zones")
def status_ignores_zones(stack: ExitStack) -> None:
    real = status.tolerance_of

    def tolerance_of(reports: Reports) -> status.Tolerance:
        nodes_count = real(reports).nodes
        return status.Tolerance(nodes_count, min(1, nodes_count))

    stack.enter_context(patch.object(status, "tolerance_of", tolerance_of))


@mutant("status ignores that a disk is full", "full-disks")
def status_ignores_full_disks(stack: ExitStack) -> None:
    _reporting(stack, full=lambda _: frozenset())


@mutant("the copies on a dead node do not count as missing", "zones")
def status_misses_no_copy(stack: ExitStack) -> None:
    _reporting(stack, copies_left=lambda _: {})


@mutant("status never promises more than one node", "five-voters")
def status_is_pessimistic(stack: ExitStack) -> None:
    real = tolerance.losses_survived
    stack.enter_context(patch.object(tolerance, "losses_survived", lambda *facts: min(1, real(*facts))))


@mutant("the first members vote, whatever their zones", "zones")
def votes_ignore_zones(stack: ExitStack) -> None:
    real = changes.voting_step

    def voting_step(known: Electorate) -> object:
        return real(replace(known, members=tuple(msgspec.structs.replace(each, zone="") for each in known.members)))

    stack.enter_context(patch.object(changes, "voting_step", voting_step))


@mutant("the copies of a dead node wait for an operator", "no-operator")
def no_rebuild(stack: ExitStack) -> None:
    stack.enter_context(patch.object(absences, "absence_step", lambda *_: None))


@mutant("a rebuild begins whether or not the other nodes have room", "no-room")
def rebuild_ignores_room(stack: ExitStack) -> None:
    stack.enter_context(patch.object(Outlook, "lacking_bytes", lambda *_: 0))


# --- snapshots of buckets


@mutant("a delete saves nothing for snapshots", "fast-gc")
def delete_not_saved(stack: ExitStack) -> None:
    real = snapshot_rows.save
    stack.enter_context(patch.object(snapshot_rows, "save", lambda *change: change[-1] and real(*change)))


@mutant("a saved row does not count its blobs", "fast-gc")
def saved_blobs_not_counted(stack: ExitStack) -> None:
    uncounted = SimpleNamespace(blobs_of=snapshots.references.blobs_of, change=lambda *_, **__: None)
    for module in (snapshot_rows, snapshots):
        stack.enter_context(patch.object(module, "references", uncounted))


@mutant("the sweep removes what was saved for a deleted snapshot, although an older one reads it", "fast-gc")
def sweep_forgets_older_snapshots(stack: ExitStack) -> None:
    real = snapshots._sweep_key

    def sweep_key(*arguments: object) -> int:
        *first, rows, ids, left = arguments
        return real(*first, rows, [each for each in ids if each in dict(rows)], left)

    stack.enter_context(patch.object(snapshots, "_sweep_key", sweep_key))


@mutant("the deletion of a snapshot does not look at its lock", "fast-gc")
def lock_ignored(stack: ExitStack) -> None:
    stack.enter_context(patch.object(snapshots, "refusal_of_deletion", lambda *_: None))


@mutant("no leader sweeps what deleted snapshots held", "fast-gc")
def no_sweep(stack: ExitStack) -> None:
    async def unswept(_: object) -> list[object]:
        return []

    stack.enter_context(patch.object(snapshot_sweeping, "unswept", unswept))


# --- the disks of one machine


@mutant("writes continue without a mirror, and the list still names it", "changing-disks")
def list_not_changed(stack: ExitStack) -> None:
    stack.enter_context(patch.object(MirrorList, "record_losses", lambda mirrors: mirrors.unrecorded.clear()))


@mutant("the journal is synced on the first disk only", "two-disks")
def one_mirror_synced(stack: ExitStack) -> None:
    real = Drive.sync

    def sync(self: Drive, node: File | Folder) -> None:
        is_segment = isinstance(node, File) and node.area == "journal" and node.durable.size > 0
        if not is_segment or self.root.endswith("/d1"):
            real(self, node)

    stack.enter_context(patch.object(Drive, "sync", sync))


@mutant("two directories on one disk count as two disks", "two-disks")
def two_copies_on_one_disk(stack: ExitStack) -> None:
    real = LocalDisks.disk_of
    stack.enter_context(patch.object(LocalDisks, "disk_of", lambda s, at: real(s, at) + "-twin" * ("twin" in at.parts)))


@mutant("a node starts from any mirror that its list names", "four-disks")
def stale_start_accepted(stack: ExitStack) -> None:
    stack.enter_context(patch.object(Evidence, "is_proven", property(lambda evidence: bool(evidence.usable))))


@mutant("the journals are cut when the rows of one mirror are on disk", "two-disks")
def journal_cut_below_one_mirror(stack: ExitStack) -> None:
    stack.enter_context(patch.object(MirroredStore, "flush", lambda store: store.flush_one(store.chosen())))


@mutant("a blob that is on one disk already is not written to further ones", "four-disks")
def dedup_with_too_few_copies(stack: ExitStack) -> None:
    real = BlobStore._write

    async def write(self: BlobStore, jobs: Sequence[object]) -> None:
        await real(self, [job for job in jobs if not job.done])

    stack.enter_context(patch.object(BlobStore, "_write", write))


@mutant("the copies of a lost disk are not made again", "four-disks")
def lost_copies_not_made(stack: ExitStack) -> None:
    async def compare(*_: object) -> list[object]:
        return []

    stack.enter_context(patch.object(StoreDisks, "compare", compare))


# --- two machines and a witness


@mutant("a machine writes alone although the other one is up", "single-machine-writes")
def writes_alone_beside_the_other(stack: ExitStack) -> None:
    def itself(ports: object, homes: Sequence[str]) -> str | None:
        return ports.node if ports.node in homes else None

    stack.enter_context(patch.object(replicate, "remaining_machine", itself))
    stack.enter_context(patch.object(replicate, "single_writer", itself))


@mutant("a machine that writes alone uses one of its disks", "single-machine-writes")
def writes_alone_to_one_disk(stack: ExitStack) -> None:
    real = Writer.wanted
    stack.enter_context(patch.object(Writer, "wanted", lambda writer, disks_min=1: real(writer)))


# --- erasure coding: when a copy or a shard is dropped


@mutant("surplus is dropped when eight of the wanted shards are confirmed", "coded-machine")
def drop_at_eight_shards(stack: ExitStack) -> None:
    def is_complete(digest: bytes, slots: Slots, held: Set[ShardAt]) -> bool:
        return sum(slot.of(digest) in held for slot in slots) >= limits.data_shards_count

    stack.enter_context(patch.object(surplus, "is_complete", is_complete))


@mutant("surplus is dropped when the wanted shards are listed, and not verified or touched", "coded-machine")
def drop_without_confirmation(stack: ExitStack) -> None:
    async def confirmed(_: object, wanted: Sequence[tuple[bytes, Slot]], touch: int) -> set[ShardAt]:
        return {slot.of(digest) for digest, slot in wanted}

    stack.enter_context(patch.object(surplus, "confirmed", confirmed))


@mutant("shards are dropped as soon as the row says copies", "coded-machine")
def drop_without_asking_homes(stack: ExitStack) -> None:
    async def holding(_: object, scheme: CopyScheme, blobs: Sequence[BlobRef], touch: int) -> dict[BlobRef, set[str]]:
        return {blob: set(scheme.homes(partitions.partition_of(blob.digest))) for blob in blobs}

    stack.enter_context(patch.object(surplus, "homes_holding", holding))


def _without(name: str) -> Callable[[ExitStack], None]:
    def plant(stack: ExitStack) -> None:
        stack.enter_context(patch.object(surplus, f"is_same_{name}", lambda *_: True))

    plant.__name__ = f"drop_in_another_{name}"
    return plant


for _name, _hunter in {"epoch": "coded-machine", "form": DROP_TEST, "plan": DROP_TEST, "layout": DROP_TEST}.items():
    mutant(f"surplus is dropped although the {_name} has changed since the question", _hunter)(_without(_name))


@mutant("a record is dropped although it was touched in the last epoch", "coded-machine")
def drop_when_touched(stack: ExitStack) -> None:
    stack.enter_context(patch.object(Collector, "_touch_max", lambda self: GcEpoch(self._epoch() - 1)))


@mutant("a start drops shards at once, though it has forgotten which were touched", "coded-machine")
def drop_after_a_start(stack: ExitStack) -> None:
    touch_not_persisted(stack)


def _keeping(stack: ExitStack, table: str) -> None:
    def kept_shards(wants: surplus.Wants, partition: int) -> set[tuple[int, str]]:
        slots = () if wants.plan is None else getattr(wants.plan, table)[partition]
        return {(slot.number, slot.place.directory) for slot in slots}

    def slots(question: surplus.Question) -> Slots:
        return () if question.wants.plan is None else getattr(question.wants.plan, table)[question.partition]

    stack.enter_context(patch.object(surplus.Wants, "kept_shards", kept_shards))
    stack.enter_context(patch.object(surplus.Question, "slots", slots))


@mutant("old places drop their shards before the move has ended", "coded-machine")
def drop_from_old_places(stack: ExitStack) -> None:
    _keeping(stack, "target")


@mutant("new places drop their shards before the move has ended", "coded-machine")
def drop_from_new_places(stack: ExitStack) -> None:
    _keeping(stack, "base")


# --- erasure coding: when a form or a plan changes


@mutant("a form is accepted although its records were written two epochs ago", "coded-machine")
def form_of_an_old_epoch(stack: ExitStack) -> None:
    cluster = SimpleNamespace(settings=forms.cluster.settings, gc_epoch=lambda _: 0)
    stack.enter_context(patch.object(forms, "cluster", cluster))


@mutant("shards are accepted that were written under another plan", FORM_TEST)
def form_of_an_old_plan(stack: ExitStack) -> None:
    real = forms._refusal_of_shards

    def refusal(reader: object, blobs: Sequence[BlobRef], _: int) -> object:
        return real(reader, blobs, coding_plans.plan_number(reader))

    stack.enter_context(patch.object(forms, "_refusal_of_shards", refusal))


@mutant("a blob is coded while the shards of its partition move", "coded-machine")
def form_during_a_move(stack: ExitStack) -> None:
    real = Converter._absence

    def absence(self: Converter, batch: Batch, partition: int) -> str:
        return real(self, batch._replace(plan=replace(batch.plan, awaited={})), partition)

    stack.enter_context(patch.object(Converter, "_absence", absence))
    stack.enter_context(patch.object(forms, "partition_of", lambda _: -1))


@mutant("copies are accepted that were written under another layout", FORM_TEST)
def form_of_an_old_layout(stack: ExitStack) -> None:
    stack.enter_context(patch.object(forms, "layout", SimpleNamespace(accepts=lambda *_: True)))


@mutant("blobs are coded although the goal of the plan is another one", FORM_TEST)
def form_against_the_goal(stack: ExitStack) -> None:
    real = coding_plans.plan_numbered

    def numbered(reader: object, number: int) -> object:
        return replace(plan, goal=Goal.SHARDS) if isinstance(plan := real(reader, number), CodingPlan) else plan

    stack.enter_context(patch.object(coding_plans, "plan_numbered", numbered))


@mutant("a form is proposed although a place has not taken its shards", "tests/duties/erasure/test_converter.py")
def form_despite_a_refusal(stack: ExitStack) -> None:
    real = converter.put_shards

    async def put_shards(*arguments: object) -> None:
        with suppress(Unavailable):
            await real(*arguments)

    stack.enter_context(patch.object(converter, "put_shards", put_shards))


@mutant("a report counts for another plan than its own", "tests/registry/test_coding_plans.py")
def report_of_an_old_plan(stack: ExitStack) -> None:
    real = ReportShards.apply

    def apply_now(self: ReportShards, tx: object, at: object) -> object:
        return real(msgspec.structs.replace(self, number=coding_plans.plan_number(tx)), tx, at)

    stack.enter_context(patch.object(ReportShards, "apply", apply_now))


@mutant(
    "a partition is reported although some of its shards could not be stored", "tests/duties/repair/test_shard_scan.py"
)
def report_despite_failures(stack: ExitStack) -> None:
    async def note_failures(*_: object) -> None:
        await trio.lowlevel.checkpoint()

    stack.enter_context(patch.object(ShardScan, "_note_failures", note_failures))


@mutant("status counts on the new places of shards that are still moving", "coded-machine")
def status_counts_moving_shards(stack: ExitStack) -> None:
    real = reports.shard_health

    def shard_health(plan: CodingPlan, *facts: object, **more: object) -> object:
        return real(replace(plan, base=plan.target), *facts, **more)

    stack.enter_context(patch.object(reports, "shard_health", shard_health))


@mutant("the offset of an append is compared only before its body is read", "appends")
def offset_not_compared_at_commit(stack: ExitStack) -> None:
    real = AppendObject.apply

    def apply_at_the_end(self: AppendObject, tx: object, at: object) -> object:
        size = getattr(versions.live(tx, self.bucket, self.key), "size", 0)
        return real(msgspec.structs.replace(self, wanted=msgspec.structs.replace(self.wanted, offset=size)), tx, at)

    stack.enter_context(patch.object(AppendObject, "apply", apply_at_the_end))
