"""Makes a backup while the cluster serves requests.

Invariant: blobs, their index, rows, the manifest: each is complete before the next names it. Data from an earlier run
or backup is not copied again, unless it is damaged.
"""

import calendar
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol, TypeVar

from mys3d import limits
from mys3d.admin.calls import BackupHold
from mys3d.backup import deleted, files, series
from mys3d.backup import format as form
from mys3d.backup.blob_list import BlobList
from mys3d.backup.contents import named_blobs
from mys3d.backup.disk_order import in_disk_order
from mys3d.backup.files import Progress
from mys3d.backup.format import Manifest, Secrets
from mys3d.backup.lock import Lock, locked, remove_dead_locks, wait_for_removal
from mys3d.backup.manifests import backups_in, has_intact_marker, manifests_in
from mys3d.backup.packs import Packing
from mys3d.backup.places import Place
from mys3d.backup.repairing import Repair
from mys3d.errors import Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.body import BlobRef, batches
from mys3d.registry import carried, entries, keys, members, queries, schedules
from mys3d.registry.levels import LEVEL
from mys3d.registry.transaction import Transaction

_HOLD_SECONDS: Final = 60.0  # the cluster keeps its blobs for ten minutes after the last call

T = TypeVar("T")


class Source(Protocol):
    """A running cluster. Every method raises Unavailable."""

    def hold(self, *, freezes: bool) -> BackupHold: ...

    def piece(self, snapshot: int, file: int, start: int, stop: int) -> bytes: ...

    def blobs(self, blobs: Sequence[BlobRef]) -> bytes: ...

    def positions(self, blobs: Sequence[BlobRef]) -> Sequence[int]:
        """As `calls.BlobPositions`."""
        ...


@dataclass(frozen=True, slots=True)
class Plan:
    """What a backup holds, and what of it has to be copied."""

    objects_count: int
    blobs_count: int
    blobs_bytes: int
    new_count: int
    new_bytes: int


@contextmanager
def working_in(place: Place, tell: Callable[[str], None]) -> Iterator[Lock]:
    """Mark the place as one for backups, then lock it. `tell` is called with the run that it has to wait for.

    Raises Unavailable; BackupDamaged when it holds something else.
    """
    if not has_intact_marker(place):
        place.put(form.HEAD, form.HEAD_BYTES)
    with locked(place, "copying") as lock:
        remove_dead_locks(lock)
        wait_for_removal(lock, tell)
        yield lock


class Going:
    """Reports once a minute that a backup is running: to the cluster, which then keeps its blobs, and in the lock."""

    def __init__(self, source: Source, lock: Lock | None) -> None:
        """`lock`: None when nothing is written there."""
        self.began_at: Final = time.time()  # just before the rows are frozen
        self._source: Final = source
        self._lock: Final = lock
        self._said_at = self.began_at  # goes on while the machine sleeps
        if lock is not None:  # now, so that a run which freezes its rows later gets a later name
            _claim_name(lock, self.began_at)

    def __call__(self) -> None:
        """Raises Unavailable: also when the last report is so old that blobs may be gone."""
        now = time.time()
        silent = now - self._said_at
        if silent > limits.gc_hold_ms_max / 1000:
            raise Unavailable(Message("backups.held-up", minutes=silent / 60))
        if abs(silent) > _HOLD_SECONDS:  # the clock may have been set back
            self._source.hold(freezes=False)
            if self._lock is not None:
                self._lock.renew()
            self._said_at = now

    def backup_name(self, place: Place) -> str:
        """Raises Unavailable."""
        taken = manifests_in(place)
        if self._lock is None:
            return form.name_at(_after(self.began_at, taken))
        if self._lock.backup in taken:  # runs of release 0.12 heed no claims
            _claim_name(self._lock, self.began_at)
        return self._lock.backup

    def confirm_lock(self) -> None:
        """Raises Unavailable: files that this run has found or written may be gone."""
        if self._lock is not None:
            self._lock.confirm()


def fetch_rows(source: Source, folder: Path, going: Going) -> None:
    """Freeze the registry and bring it into `folder`. Raises Unavailable."""
    offer = _freeze(source)
    assert offer.snapshot is not None
    assert offer.files is not None
    for number, (name, length) in enumerate(offer.files):
        with (folder / Path(name).name).open("wb") as file:
            for start in range(0, length, limits.snapshot_piece_bytes):
                going()
                stop = min(start + limits.snapshot_piece_bytes, length)
                data = source.piece(offer.snapshot, number, start, stop)
                if len(data) != stop - start:
                    raise Unavailable(
                        Message("backups.short-rows", file=name, expected=stop - start, received=len(data))
                    )
                file.write(data)


def _freeze(source: Source) -> BackupHold:
    """A node keeps few frozen copies, and those of the last backups stay for some seconds."""
    deadline = time.monotonic() + limits.snapshot_idle_seconds
    while True:
        try:
            return source.hold(freezes=True)
        except Unavailable as error:
            if not message_of(error).find("consensus.snapshots-busy") or time.monotonic() > deadline:
                raise
        time.sleep(limits.snapshot_rest_seconds)


class Backup:
    """One backup: `reread` if wanted, `plan`, then `write`. Every method raises Unavailable."""

    def __init__(self, source: Source, rows: Transaction, place: Place, going: Going, *, has_blobs: bool) -> None:
        """`rows`: a copy of the registry, which is changed."""
        deleted.drop_deleted(rows, going)
        self.repair: Final = Repair(place, going)
        self.lost_count = 0  # of the blobs that no node could read
        self._source: Final = source
        self._rows: Final = rows
        self._place: Final = place
        self._going: Final = going
        self._has_blobs: Final = has_blobs
        self._blobs: Final = BlobList(self._meanwhile(named_blobs(rows)))
        self._small_bodies: Final = {bytes(body.digest): body.data for body in carried.bodies(rows)}

    def reread(self, days: int | None, progress: Callable[[int], Progress]) -> None:
        """Read older files again: the share that covers all of them in `days`, or with None all of them."""
        repair, with_packs = self.repair, self._has_blobs
        due = repair.all_files(with_packs=with_packs) if days is None else repair.due_files(days, with_packs=with_packs)
        repair.reread(due, progress(sum(due.values())))

    def plan(self) -> Plan:
        """Writes nothing."""
        objects_count = sum(1 for _ in self._meanwhile(self._rows.scan(*keys.stretch(keys.LIVE))))
        new_count = new_bytes = 0
        if self._has_blobs:
            self.repair.catalog.take_trusted(self._blobs)
            for blob in self._blobs.left():
                new_count += 1
                new_bytes += blob.length
        return Plan(objects_count, len(self._blobs), self._blobs.bytes, new_count, new_bytes)

    def write(self, plan: Plan, secrets: Secrets, tell: Progress) -> Manifest:
        """Repair what is damaged, then write blobs, rows and the manifest: from then on there is a backup."""
        self.repair.repair_metadata()
        lost = []
        if self._has_blobs:
            self.repair.repair_packs(self._blobs, self._fetch)
            lost = self._copy_blobs(tell)
        names = []
        for data in form.chunks(self._meanwhile(deleted.backed_up_rows(self._rows))):
            names.append(form.named(data))
            self.repair.write_rows(form.place(form.ROWS, names[-1]), data)
        manifest = self.manifest(plan, secrets, names, lost)
        self._place.sync()
        self._going.confirm_lock()
        files.write_pair(self._place, form.manifest_file(manifest.name), form.write_manifest(manifest))
        self._going.confirm_lock()  # the write itself may have taken too long
        return manifest

    def manifest(self, plan: Plan, secrets: Secrets, rows: Sequence[str] = (), lost: Sequence[str] = ()) -> Manifest:
        """The manifest of this backup. It may claim a name in the lock, and writes no other file."""
        cluster, began_at = queries.cluster(self._rows), self._going.began_at
        assert cluster is not None, "a cluster that serves has an id"
        index, term = queries.applied(self._rows)
        name, others = self._going.backup_name(self._place), backups_in(self._place, self._going).readable
        clock = entries.clock(self._rows)  # as of the hold, just before the rows were frozen
        running = (each for each in schedules.schedules(self._rows) if schedules.runs(self._rows, each.name).running)
        return Manifest(
            format=form.FORMAT,
            name=name,
            taken_at=int(began_at * 1000),
            cluster_id=cluster.cluster_id,
            region=cluster.region,
            index=index,
            term=term,
            # Members that are not upgraded yet take turns with this one, and must be able to verify and prune.
            level=min(max(members.lowest_level(self._rows), members.BACKUP_COPIES), LEVEL),
            secrets=secrets,
            rows=tuple(rows),
            objects_count=plan.objects_count,
            blobs_count=plan.blobs_count,
            blobs_bytes=plan.blobs_bytes,
            has_blobs=self._has_blobs,
            lost=tuple(lost),
            has_copies=True,
            reread_until=self.repair.reread_until,
            history=series.history_of(self._rows, others, name),
            counted_at=clock.reading.counted if clock.offset_ms else 0,
            every_seconds=max((each.every_seconds for each in running), default=0),
        )

    def _copy_blobs(self, tell: Progress) -> list[str]:
        """Return the digests of the blobs that no node could read, as many as a manifest names."""
        packing, lost = Packing(self._place), list[str]()
        try:
            blobs = in_disk_order(self._blobs.left(), self._positions)
            for some in batches(blobs, limits.backup_read_blobs_max, limits.backup_read_bytes_max):
                bodies = self._fetch(some)
                unreadable = [blob.digest.hex() for blob in some if blob.digest not in bodies]
                self.lost_count += len(unreadable)
                lost += unreadable[: limits.backup_lost_blobs_max - len(lost)]
                readable = [blob for blob in some if blob.digest in bodies]
                packing.add(readable, b"".join(bodies[blob.digest] for blob in readable))
                tell(packing.blobs_count, packing.bytes)
            packing.write_pack()
        finally:
            packing.write_index()  # also when it is interrupted: the next run goes on from here
        self.repair.note_written(packing.written)
        return lost

    def _positions(self, blobs: Sequence[BlobRef]) -> Sequence[int]:
        self._going()
        try:
            return self._source.positions(blobs)
        except Unavailable:  # a disk has failed, and these are read in any order
            self._source.hold(freezes=False)  # raises when it is the node that does not answer
            return [0] * len(blobs)

    def _fetch(self, blobs: Sequence[BlobRef]) -> dict[bytes, bytes]:
        """The bytes of those blobs that can be read. Small bodies may be in no volume yet, but then in the rows."""
        bodies = {
            bytes(blob.digest): self._small_bodies[blob.digest] for blob in blobs if blob.digest in self._small_bodies
        }
        others = [blob for blob in blobs if blob.digest not in bodies]
        for some in batches(others, limits.backup_read_blobs_max, limits.backup_read_bytes_max):
            bodies.update(self._read(some))
        return bodies

    def _read(self, blobs: Sequence[BlobRef]) -> Iterator[tuple[bytes, bytes]]:
        """Ask the cluster for some blobs together; when that fails, one by one, to learn which is lost."""
        self._going()
        try:
            data = self._source.blobs(blobs)
        except Unavailable:
            self._source.hold(freezes=False)  # raises when it is the node that does not answer
            for blob in blobs if len(blobs) > 1 else ():
                yield from self._read([blob])
            return
        wanted, offset = sum(blob.length for blob in blobs), 0
        if len(data) != wanted:
            raise Unavailable(Message("backups.short-blobs", expected=wanted, count=len(blobs), received=len(data)))
        for blob in blobs:
            yield blob.digest, data[offset : offset + blob.length]
            offset += blob.length

    def _meanwhile(self, items: Iterable[T]) -> Iterator[T]:
        for each in items:
            self._going()
            yield each


def _claim_name(lock: Lock, moment: float) -> None:
    """Each run announces a name first and then looks at the others, so of two that want the same one, one sees that.

    Locks are read before manifests, because a run removes its lock after it has written its manifest.
    """
    while True:
        moment = _after(moment, [*lock.claims().values(), *manifests_in(lock.place)])
        lock.claim(form.name_at(moment))
        rivals = [file for file, name in lock.claims().items() if name == lock.backup]
        if not rivals and lock.backup not in manifests_in(lock.place):
            return
        moment += 1 + sum(file < lock.name for file in rivals)  # those that have seen each other part


def _after(moment: float, names: Iterable[str]) -> float:
    """A restore and --keep go by the order of names, so a new one follows all others even if a clock was wrong."""
    for name in names:
        with suppress(ValueError):  # an operator has renamed it
            moment = max(moment, calendar.timegm(time.strptime(name, form.NAME_FORMAT)) + 1)
    return moment
