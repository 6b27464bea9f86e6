"""Copies this node should hold and does not.

Invariant: repair continues while a referenced blob is missing here. Missing blobs (found by a commit, a failed read or
a scan) go into a bounded queue. If it overflows, a scan finds the rest again, so nothing is forgotten. No byte
is fetched twice: a blob whose push is arriving is left to it, and a fetch that broke off continues where it stopped.
A blob whose form is shards needs no copy: `shard_repair` keeps it.
"""

from collections import OrderedDict
from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain, compress, count, islice, pairwise
from operator import gt
from typing import Final

import trio

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty, caught_up, is_cut_off
from mys3d.duties.repair.peer_sweeps import PeerSweeps
from mys3d.duties.repair.progress import NODE_COPIES, SHARDS, RepairProgress
from mys3d.duties.repair.queue import RepairQueue, Task, backoff_seconds
from mys3d.duties.repair.reference_walk import walk
from mys3d.duties.repair.shards import MissingShards
from mys3d.duties.repair.sweep import is_worth_reading_all, verify_all
from mys3d.duties.repair.throttle import Throttle
from mys3d.engine.scheme import copy_scheme, is_lacking, present_copy_scheme
from mys3d.engine.sources import rebuild
from mys3d.engine.survey import lost_for_good
from mys3d.errors import Damaged, Unavailable
from mys3d.model.body import BlobRef, Unfound
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import LogIndex, Partition
from mys3d.model.shards import Form
from mys3d.ports import AppliedEntry, Bytes, Ports
from mys3d.registry import queries
from mys3d.registry.commands import BeginLayout, ReleaseLayout
from mys3d.registry.outcomes import Applied
from mys3d.registry.transaction import Reader
from mys3d.runtime.meters import Counter

REPAIRED: Final = Counter("mys3d_repaired_blobs_total", "Blobs that were missing here and were fetched.")
REPAIRED_BYTES: Final = Counter("mys3d_repaired_bytes_total", "Bytes of missing blobs that were fetched.")
FAILED: Final = Counter("mys3d_repair_failures_total", "Attempts to fetch a blob that failed, and are repeated.")


class _Superseded(Exception):
    """The blob is being pushed to this node, or has been."""


class MissingCopies:
    """The repair of one node. Implements ports.Repairs.

    A blob that is not here is in `_known` until it is stored, coded or deleted. Right after its commit it is also *in
    flight*: a write is acknowledged by a quorum, so its push to this node may still arrive, and status should not warn
    of every upload. After a grace period it is *missing*, and is fetched. If no node that responds has it, it is also
    *unfound*: it is retried with backoff and reported, so that its loss can be established. Commits from before this
    start (until `_has_caught_up`) get no grace period, because their pushes have ended.

    The node as a whole is `reconciling` while `_known` may be incomplete, until a scan of all its references has ended.
    A layout change causes only that, since the old homes still have their copies. After a start, a lost disk, a
    replaced registry or a full queue it is also `is_in_doubt`: it may lack copies that the cluster counts on. Each of
    these events raises `_rescans_count`, so that a scan which was already running does not end either state.
    `_overflows_count` tells full queues apart, because they lose nothing that `hold_all` has checked. When too many
    blobs are unfound, some leave the queue (`_has_dropped`) to make room for those that can be fetched, and both states
    last until a scan drops none.

    It is built from ports without repairs; the node then puts it into the ports that all flows use.
    """

    def __init__(self, ports: Ports) -> None:
        self.began: Final = ports.clock.monotonic()  # when this node started
        self.reconciling = True  # True until a scan after a barrier and the last request has covered all partitions
        self.is_in_doubt = True  # True while reconciling, unless that is because partitions get other homes
        self._ports: Final = ports
        self._tasks: Final = RepairQueue(self._rank)
        self._rescans_count = 0
        self._overflows_count = 0  # those rescans that only a full queue has caused
        self._has_dropped = False  # since the last scan began, unfound blobs left the queue to make room
        self._has_caught_up = False  # True once everything is applied that was committed before this start
        self._known: Final[set[Digest]] = set()  # queued or being fetched
        # Of those, the ones whose push may still be on its way, and until when (trio time): the earliest first.
        self._in_flight: Final[OrderedDict[Digest, tuple[float, LogIndex]]] = OrderedDict()
        self._unfound: Final[dict[Digest, Unfound]] = {}  # of those known, the ones that no node that answered had
        self._partials: Final[dict[Digest, list[Bytes]]] = {}  # the first pieces of some whose fetch broke off
        self._reconciling: Final = Duty(ports, "reconciling", self._reconcile, self._rest_seconds)
        self._reconciling.wake()
        grace = limits.repair_grace_seconds  # one check for many deletes
        self._giving_up: Final = Duty(ports, "giving-up", self._forget_given_up, NEVER, pace_seconds=grace)
        self._repairing: Final = Duty(ports, "repair", self._repair, 0.0)
        self._throttle: Final = Throttle(ports)  # one for copies and shards, which share the link and its limit
        self._sweeps = PeerSweeps(ports, self._throttle)  # of the running scan
        self.progress: Final = RepairProgress(ports)
        self._owed_bytes = 0  # that the last scan has found missing, less what was stored since: only for the status
        self._is_counted = False  # `_owed_bytes` covers all partitions
        self.shards: Final = MissingShards(ports, self._throttle, self.progress.countdowns[SHARDS])
        self.duties: Final = (self._reconciling, self._giving_up, self._repairing, *self.shards.duties)
        ports.registry.subscribe(self._on_applied)
        ports.registry.on_replaced(self.request_rescan)
        ports.blobs.subscribe_losses(self.request_rescan)
        ports.disks.subscribe_damage(self._note)
        ports.disks.subscribe(lambda: self.retry_now(self._unfound))  # a disk that is back may have brought them

    @property
    def blobs_missing(self) -> int:
        """Copies known to be missing here. A blob counts from a moment after its commit: its push may be running."""
        return len(self._known) - len(self._excused()) + self._sweeps.counts.total()

    @property
    def blobs_coming(self) -> int:
        """Of those, what this node gets from a running layout change: the current homes have their copies."""
        scheme = copy_scheme(self._ports.registry.view())
        if scheme is None or not scheme.layout.target:
            return 0
        missing = self._known.difference(self._excused())
        queued_count = sum(scheme.is_moving_to(self._ports.node, partition_of(digest)) for digest in missing)
        return queued_count + self._sweeps.counts[True]

    @property
    def awaited_index(self) -> LogIndex | None:
        """The oldest entry with a blob that is neither held nor counted as missing yet. None: there is none."""
        waiting = (digest for digest in self._excused() if not self._ports.blobs.holds(digest))
        return next((self._in_flight[digest][1] for digest in waiting), None)

    def _excused(self) -> Collection[Digest]:
        """The blobs whose time for a push has not run out. The others count, even while repair is too busy for them."""
        while self._in_flight and next(iter(self._in_flight.values()))[0] <= trio.current_time():
            self._in_flight.popitem(last=False)
        return self._in_flight

    def unfound(self) -> tuple[Unfound, ...]:
        """The blobs that the answering nodes cannot supply, in either form: as many as fit into one status."""
        return tuple(islice(chain(self._unfound.values(), self.shards.unfound()), limits.unfound_listed_max))

    @property
    def copies_coming(self) -> int:
        """The missing copies, without those that no answering node has."""
        return self.blobs_missing - len(self._unfound)

    def want(self, blob: BlobRef) -> None:
        """Queue a blob whose copy or shard a read found missing or damaged here."""
        self._note(blob)
        if blob.length >= limits.coded_bytes_min:
            self.shards.want(blob.digest)

    def is_wanted(self, blob: BlobRef) -> bool:
        """True while a copy is queued or being fetched."""
        return blob.digest in self._known

    def request_rescan(self) -> None:
        """Request a scan of all references: a blob may be missing, and it is not known which."""
        self.is_in_doubt = True
        self._look_again()

    def _look_again(self) -> None:
        self.reconciling = True
        self._rescans_count += 1
        self._reconciling.wake()

    def _rest_seconds(self) -> float:
        """Until the next request for a scan, unless the cluster has no layout yet, or blobs had to leave the queue."""
        if self._overflows():
            return limits.repair_backoff_max_seconds
        return limits.repair_grace_seconds if self.reconciling else NEVER

    async def _repair(self) -> None:
        """Process the queue."""
        throttle = self._throttle
        throttle.forget_requests()
        async with trio.open_nursery() as nursery:
            while True:
                task = await self._tasks.next()
                self._in_flight.pop(task.blob.digest, None)
                await throttle.admit(task.blob.length)
                nursery.start_soon(self._attempt, task, throttle)

    async def hold_all(self, partitions: Sequence[Partition]) -> LogIndex:
        """Wait until the blobs of `partitions` that were referenced at the returned index are held, coded or deleted.

        Where homes are about to change, the blobs held here are verified too: the copies that will be deleted may be
        the only good ones. Blobs that no member holds are not waited for, and neither are those written after the
        scan: while clients write, some copy is always on its way.
        """
        while True:
            started, losses_count = trio.current_time(), self._losses_count()
            checked_at, _ = queries.applied(self._ports.registry.view())
            moving = frozenset(filter(present_copy_scheme(self._ports).is_moving, partitions))
            if moving and is_worth_reading_all(self._ports, len(moving) / len(partitions)):
                await verify_all(self._ports)
                moving = frozenset()
            awaited: set[BlobRef] = set()
            await self._scan(partitions, partial(self._hold, awaited, moving))
            await self._wait_for(awaited, moving)
            if self._losses_count() == losses_count:  # a full disk may not have marked all that `verify_all` has found
                return checked_at
            # Walking all references is expensive: rest longer than it took before looking again.
            rest_seconds = min(4 * (trio.current_time() - started), limits.repair_backoff_max_seconds)
            await trio.sleep(max(limits.repair_grace_seconds, rest_seconds))

    def _losses_count(self) -> int:
        """Grows whenever a blob that was held may have been lost."""
        return self._rescans_count - self._overflows_count + self._ports.blobs.damaged_count()

    async def _hold(self, awaited: set[BlobRef], verified: frozenset[Partition], blobs: Sequence[BlobRef]) -> None:
        """Add the missing and damaged ones of `blobs` to `awaited`, and wait if it has grown too large."""
        while self._sweeps.counts:  # noqa: ASYNC110 # the queue would fetch the same blobs with a seek for each
            await trio.sleep(limits.repair_grace_seconds)
        awaited.update(await self._queue_missing(blobs))
        awaited.update(await self._queue_rotten(blobs, verified))
        if len(awaited) > limits.repair_scan_rows:
            await self._wait_for(awaited, verified)
            awaited.difference_update(_by_digest(awaited)[limits.repair_scan_rows :])  # too many lost ones to ask for

    async def _wait_for(self, awaited: set[BlobRef], verified: frozenset[Partition]) -> None:
        """Remove blobs from `awaited` as they arrive or need no copy any more, until no member holds the rest."""
        while awaited:
            blobs = _by_digest(awaited)
            lost = await self._lost(blobs)
            if all(blob.digest in lost for blob in awaited):
                return
            await trio.sleep(limits.repair_grace_seconds)
            blobs = await self._ports.registry.scan(partial(_with_copies, blobs))
            awaited.clear()
            lacking = [blob for blob in blobs if not self._ports.blobs.holds(blob.digest)]
            awaited.update(lacking, await self._queue_rotten(blobs, verified))
            for blob in lacking:
                await self._note_with_room(blob)

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        for entry in entries:
            for blob in entry.effects.new_blobs:
                # A push of what was committed before this start is not on its way any more.
                self._note(blob, entry.index if self._has_caught_up else None)
            for blob in entry.effects.converted:
                self._note_form(blob)
            if isinstance(entry.command, (BeginLayout, ReleaseLayout)) and isinstance(entry.outcome, Applied):
                self._look_again()
                self.retry_now(self._unfound)  # a node that has joined may have brought them
        if self._unfound:
            self._giving_up.wake()

    def retry_now(self, only: Collection[Digest] | None = None) -> None:
        """End the waits after failed fetches, of all blobs or of some: a node that may have their only copy is here."""
        self._tasks.retry_now(only)

    def _note_form(self, blob: BlobRef) -> None:
        """A blob has become coded, or copies again. Its copy here may have been lost since it was pushed."""
        if blob.digest not in self._known:
            self._note(blob)
            return
        with suppress(Unavailable):  # its next attempt decides
            if queries.form_of(self._ports.registry.view(), blob.digest) is Form.SHARDS:
                self._forget(blob.digest)

    def _overflows(self) -> bool:
        """True while more blobs may be unfound than the queue keeps."""
        return self._has_dropped or len(self._unfound) >= limits.repair_unfound_max

    def _drop(self, blob: BlobRef) -> None:
        """Leave a blob to the next scan, so that those which can be fetched get into the queue."""
        self._forget(blob.digest)
        self._has_dropped = True
        if not self.reconciling:
            self._note_overflow()

    def _note_overflow(self) -> None:
        self._overflows_count += 1
        self.request_rescan()

    async def _forget_given_up(self) -> None:
        """Stop counting missing blobs that are no longer referenced. Else they count until the next attempt to fetch
        them."""
        view = self._ports.registry.view()
        for blob in list(islice(self._unfound.values(), limits.unfound_listed_max)):
            if queries.references_count(view, blob.digest) == 0:
                self._forget(blob.digest)

    def _forget(self, digest: Digest) -> None:
        self._known.discard(digest)
        self._in_flight.pop(digest, None)
        self._unfound.pop(digest, None)
        self._partials.pop(digest, None)
        if not self._unfound and not self.blobs_missing:
            self._repairing.note("")
        self._tasks.announce()
        if self._owed_bytes:
            self._count_down()

    def _count_down(self, stored_bytes: int = 0) -> None:
        """Blobs that were pushed or deleted meanwhile are not subtracted, so the queue decides when nothing is left."""
        is_done = not self.copies_coming and (not self.reconciling or self._overflows())
        self._owed_bytes = 0 if is_done else max(min(self._owed_bytes, 1), self._owed_bytes - stored_bytes)
        self.progress.countdowns[NODE_COPIES].note(self._owed_bytes, is_counting=not self._is_counted)

    def _note(self, blob: BlobRef, pushed_for: LogIndex | None = None) -> None:
        """`pushed_for`: the entry whose push may still bring the blob. None: it is missing for sure."""
        if blob.digest in self._known or self._ports.blobs.holds(blob.digest):
            return
        try:
            if self._ports.carrier.find(blob.digest) is not None:
                return
            view = self._ports.registry.view()
            if queries.form_of(view, blob.digest) is Form.SHARDS:
                return
            scheme = copy_scheme(view)
        except Unavailable:  # the rows are damaged: they are rebuilt, or this life ends
            self.request_rescan()
            return
        if scheme is None or self._ports.node not in scheme.homes(partition_of(blob.digest)):
            return
        if len(self._known) >= limits.repair_queue_max:
            if self._overflows():  # scans are repeated anyway, and other nodes keep asking for what no one has
                self._drop(blob)
            else:
                self._note_overflow()
            return
        self._known.add(blob.digest)
        delay = 0.0 if pushed_for is None else limits.repair_grace_seconds
        if pushed_for is not None:
            self._in_flight[blob.digest] = (trio.current_time() + delay, pushed_for)
        self._queue(blob, 0, delay)

    def _queue(self, blob: BlobRef, attempt: int, delay: float) -> None:
        if blob.digest in self._unfound and len(self._unfound) > limits.repair_unfound_max:
            self._drop(blob)
            return
        self._tasks.add(blob, attempt, delay)

    def _rank(self, partition: Partition) -> int:
        """How many other homes of a partition can be reached, so that blobs with few copies are fetched first. Blobs
        without a reachable home come last."""
        scheme = copy_scheme(self._ports.registry.view())
        homes = () if scheme is None else scheme.homes(partition)
        copies = sum(node != self._ports.node and self._ports.peers.reachable(node) for node in homes)
        return copies or limits.replicas_max * 2

    async def _attempt(self, task: Task, throttle: Throttle) -> None:
        blob = task.blob
        pieces = self._partials.pop(blob.digest, [])
        pieces_count = len(pieces)
        try:
            await self._bring(blob, pieces, throttle)
        except _Superseded:
            self._keep_partial(blob, pieces)
            self._queue(blob, task.attempt, limits.repair_grace_seconds)
        except Unavailable as error:
            if blob.digest not in self._known:  # it was coded or deleted meanwhile
                self._forget(blob.digest)
                return
            FAILED.add(1)
            self._repairing.note(f"none of {self.blobs_missing} missing blobs can be repaired: {error}")
            self._keep_partial(blob, pieces)
            self._count_down()
            # No reachable node has it, or the disk is full: both may change, and the status page shows the count.
            attempt = 0 if len(pieces) > pieces_count else task.attempt
            self._queue(blob, attempt + 1, backoff_seconds(attempt))
        else:
            self._forget(blob.digest)
        finally:
            throttle.release(blob.length)

    def _keep_partial(self, blob: BlobRef, pieces: list[Bytes]) -> None:
        if pieces and len(self._partials) < limits.repair_partials_max:
            self._partials[blob.digest] = pieces

    async def _bring(self, blob: BlobRef, pieces: list[Bytes], throttle: Throttle) -> None:
        """Fetch one blob and make it durable here, unless that is no longer needed. Raises Unavailable, _Superseded."""
        if not is_lacking(self._ports, blob):
            return
        data = await self._fetch(blob, pieces, throttle)
        self._unfound.pop(blob.digest, None)  # also if it cannot be stored here
        # A repair write counts as a touch at the current epoch
        # (docs/decisions/0010-garbage-collection-without-clocks.md).
        await self._ports.blobs.put(blob.digest, data, queries.gc_epoch(self._ports.registry.view()))
        REPAIRED.add(1)
        REPAIRED_BYTES.add(blob.length)
        self._count_down(blob.length)
        self._repairing.note("")

    async def _fetch(self, blob: BlobRef, pieces: list[Bytes], throttle: Throttle) -> list[Bytes]:
        """Return the blob from another holder, or else from a directory of this node that is offline: that does not
        count as a copy, but may be the last one. Raises Unavailable."""
        try:
            return await rebuild(self._ports, blob, pieces, partial(self._admit, blob, throttle), throttle.fetched)
        except Unavailable:
            try:
                left = await self._ports.blobs.read(blob.digest, 0, blob.length)
            except Damaged:
                left = None
            if left is None or len(left) != blob.length:
                if not is_cut_off(self._ports):
                    self._unfound.setdefault(blob.digest, Unfound(blob.digest, blob.length, self._ports.clock.now()))
                raise
            return [left]

    async def _admit(self, blob: BlobRef, throttle: Throttle, left_bytes: int) -> int:
        """Wait until some more bytes of a blob may be fetched, and return how many. Raises _Superseded."""
        size = await throttle.next_piece(left_bytes)
        if self._ports.blobs.holds(blob.digest) or blob.digest in self._ports.peers.incoming():
            raise _Superseded
        return size

    async def _reconcile(self) -> None:
        """Scan all references of this node once. A new request during the scan starts another one."""
        if not self._has_caught_up:
            await caught_up(self._ports)
            self._has_caught_up = True
        rescans_count, scheme = self._rescans_count, copy_scheme(self._ports.registry.view())
        self._has_dropped, self._owed_bytes, self._is_counted = False, 0, False
        if scheme is not None:
            partitions = map(Partition, range(limits.partitions_count))
            own = [partition for partition in partitions if self._ports.node in scheme.homes(partition)]
            ranks = {partition: self._rank(partition) for partition in own}
            for rank in sorted(set(ranks.values())):
                await self._scan_and_sweep([partition for partition in own if ranks[partition] == rank], own)
        self.reconciling = scheme is None or self._rescans_count != rescans_count or self._overflows()
        self.is_in_doubt = (self.is_in_doubt and self.reconciling) or self._overflows()
        self._is_counted = scheme is not None
        self._count_down()

    async def _count_all(self, partitions: Sequence[Partition]) -> None:
        """Before a scan waits for its fetches, find out how much lies ahead of it."""

        async def check(blobs: Sequence[BlobRef]) -> None:
            self._owe(await self._ports.blobs.missing(blobs))

        if not self._is_counted:
            self._owed_bytes = 0
            await self._scan(partitions, check)
            self._is_counted = True
            self._count_down()

    def _owe(self, lacking: Sequence[BlobRef]) -> None:
        if not self._is_counted:
            self._owed_bytes += sum(blob.length for blob in lacking)
            self.progress.countdowns[NODE_COPIES].note(self._owed_bytes, is_counting=True)

    async def _scan_and_sweep(self, partitions: Sequence[Partition], own: Sequence[Partition]) -> None:
        """Queue what is missing. Where many blobs lie on the hard disks of others, fetch these in their order first."""
        sweeps = self._sweeps = PeerSweeps(self._ports, self._throttle)
        changes_count = self._rescans_count - self._overflows_count

        async def check(blobs: Sequence[BlobRef]) -> None:
            lacking = [b for b in await self._ports.blobs.missing(blobs) if self._ports.carrier.find(b.digest) is None]
            self._owe(lacking)
            for blob in await sweeps.add([blob for blob in lacking if not self.is_wanted(blob)]):
                if len(self._known) >= limits.repair_queue_max:
                    await self._count_all(own)
                await self._note_with_room(blob)

        def is_current() -> bool:
            return changes_count == self._rescans_count - self._overflows_count

        def on_stored(blobs: Sequence[BlobRef]) -> bool:
            REPAIRED.add(len(blobs))
            REPAIRED_BYTES.add(size := sum(blob.length for blob in blobs))
            self._count_down(size)
            return is_current()

        try:
            await self._scan(partitions, check)
            if not sweeps.counts:
                return
            self._is_counted |= len(partitions) == len(own)
            await self._count_all(own)
            await sweeps.fetch(self.is_wanted, on_stored)
        finally:
            sweeps.counts.clear()
        if is_current():  # else the next scan begins at once, and decides again what is most urgent
            await self._scan(partitions, self._queue_missing)

    async def _scan(
        self, partitions: Sequence[Partition], check: Callable[[Sequence[BlobRef]], Awaitable[object]]
    ) -> None:
        """Pass all blobs of `partitions` whose form is copies to `check`, in ascending runs."""

        async def visit(found: list[BlobRef]) -> None:
            for run in _ascending(found):
                await check(run)

        await walk(self._ports, partitions, Form.COPIES, visit)

    async def _queue_missing(self, blobs: Sequence[BlobRef]) -> list[BlobRef]:
        """Queue and return those that are not held. This reads the index from the first blob to the last."""
        lacking = await self._ports.blobs.missing(blobs)
        for blob in lacking:
            await self._note_with_room(blob)
        return lacking

    async def _lost(self, lacking: Sequence[BlobRef]) -> set[Digest]:
        """Those that no member holds. All are asked now: an earlier failure says nothing of a node that has
        joined since. Empty while a member or a directory is away."""
        suspects = [blob for blob in lacking if blob.digest in self._unfound or self._overflows()]
        suspects = [blob for blob in suspects if self._ports.carrier.find(blob.digest) is None]
        return await lost_for_good(self._ports, suspects) if suspects else set()

    async def _queue_rotten(self, blobs: Sequence[BlobRef], partitions: frozenset[Partition]) -> list[BlobRef]:
        """Queue and return those of `blobs` in `partitions` whose copy here is damaged."""
        touch = queries.gc_epoch(self._ports.registry.view())
        expected = [blob for blob in blobs if partition_of(blob.digest) in partitions]
        held = [blob for blob in expected if self._ports.blobs.holds(blob.digest)]
        rotten = [blob for blob in held if not await self._ports.blobs.have(blob.digest, touch)]
        for blob in rotten:
            await self._note_with_room(blob)
        return rotten

    async def _note_with_room(self, blob: BlobRef) -> None:
        while len(self._known) >= limits.repair_queue_max:
            await self._tasks.changed()
        self._note(blob)


def _by_digest(blobs: Collection[BlobRef]) -> list[BlobRef]:
    """The order of a set depends on the hash seed, and a simulation must repeat exactly."""
    return sorted(blobs, key=lambda blob: blob.digest)


def _with_copies(blobs: Sequence[BlobRef], reader: Reader) -> list[BlobRef]:
    return [blob for blob in blobs if queries.form_of(reader, blob.digest) is Form.COPIES]


def _ascending(blobs: Sequence[BlobRef]) -> list[Sequence[BlobRef]]:
    """Split where the digests stop ascending: a page ends one partition and begins another, in any order."""
    digests = [blob.digest for blob in blobs]
    starts = [0, *compress(count(1), map(gt, digests, digests[1:])), len(blobs)]
    return [blobs[start:stop] for start, stop in pairwise(starts) if start < stop]
