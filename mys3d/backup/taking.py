"""Makes a backup while the cluster serves requests.        Floor: backup. Called by: cli.

Law: blobs, their index, rows, the manifest: each is complete before the next names it. Data from an earlier run or
backup is not copied again.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Protocol, TypeVar

from mys3d import limits
from mys3d.backup import format as form
from mys3d.backup.blob_list import BlobList
from mys3d.backup.format import BackupDamaged, Manifest, Secrets
from mys3d.backup.lock import Lock, locked, wait_for_removal
from mys3d.backup.packs import Packing, packs_in
from mys3d.backup.places import Place
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef, batches
from mys3d.node import refounding
from mys3d.registry import keys, queries, references
from mys3d.registry.levels import LEVEL
from mys3d.registry.transaction import Reader

_HOLD_SECONDS: Final = 60.0  # the cluster keeps its blobs for ten minutes after the last call
_END: Final = b"\xff" * 8

Progress = Callable[[int, int], None]  # blobs and bytes copied so far
T = TypeVar("T")


class Source(Protocol):
    """A running cluster. Every method raises Unavailable."""

    def hold(self, *, freezes: bool) -> dict[str, Any]: ...

    def piece(self, snapshot: int, file: int, start: int, stop: int) -> bytes: ...

    def blobs(self, blobs: Sequence[BlobRef]) -> bytes: ...


@dataclass(frozen=True, slots=True)
class Plan:
    """What a backup holds, and what of it has to be copied."""

    objects_count: int
    blobs_count: int
    blobs_bytes: int
    new_count: int
    new_bytes: int


def look(place: Place) -> None:
    """Raises Unavailable, BackupDamaged: something else lies there."""
    head = place.get(form.HEAD)
    if head is None and place.names(""):
        raise BackupDamaged("this place holds other files: name an empty one, or one that holds backups")
    if head not in (None, form.HEAD_BYTES):
        raise BackupDamaged(f"{form.HEAD} says {head[:40]!r}: another release of mys3d wrote it")


@contextmanager
def working_in(place: Place, tell: Callable[[str], None]) -> Iterator[Lock]:
    """Mark the place as one for backups, then lock it. `tell` is called with the run that it has to wait for.

    Raises Unavailable.
    """
    if place.get(form.HEAD) is None:
        place.put(form.HEAD, form.HEAD_BYTES)
    with locked(place, "copying") as lock:
        wait_for_removal(lock, tell)
        yield lock


class Going:
    """Reports once a minute that a backup is running: to the cluster, which then keeps its blobs, and in the lock."""

    def __init__(self, source: Source, lock: Lock | None) -> None:
        """`lock`: None when nothing is written there."""
        self._source: Final = source
        self._lock: Final = lock
        self._said_at = time.time()  # goes on while the machine sleeps

    def __call__(self) -> None:
        """Raises Unavailable: also when the last report is so old that blobs may be gone."""
        now = time.time()
        silent = now - self._said_at
        if silent > limits.gc_hold_ms_max / 1000:
            raise Unavailable(f"the backup was held up for {silent / 60:.0f} minutes: run it again to continue")
        if silent > _HOLD_SECONDS:
            self._source.hold(freezes=False)
            if self._lock is not None:
                self._lock.renew()
            self._said_at = now


def fetch_rows(source: Source, folder: Path, going: Going) -> None:
    """Freeze the registry and bring it into `folder`. Raises Unavailable."""
    offer = source.hold(freezes=True)
    for number, (name, length) in enumerate(offer["files"]):
        with (folder / Path(name).name).open("wb") as file:
            for start in range(0, length, limits.snapshot_piece_bytes):
                going()
                stop = min(start + limits.snapshot_piece_bytes, length)
                data = source.piece(offer["snapshot"], number, start, stop)
                if len(data) != stop - start:
                    raise Unavailable(f"{name}: expected {stop - start} bytes of the registry, received {len(data)}")
                file.write(data)


def plan(rows: Reader, place: Place, going: Going, *, has_blobs: bool) -> tuple[Plan, BlobList]:
    """What there is to do, and all blobs: those that are left are to be copied. Raises Unavailable, BackupDamaged."""
    objects = sum(1 for _ in _meanwhile(going, rows.scan(*keys.stretch(keys.LIVE))))
    blobs = BlobList(_meanwhile(going, named_blobs(rows)))
    for pack in packs_in(place) if has_blobs else ():
        going()
        for digest, _ in pack.blobs:
            blobs.take(digest)
    new_count = new_bytes = 0
    for blob in blobs.left() if has_blobs else ():
        new_count += 1
        new_bytes += blob.length
    return Plan(objects, len(blobs), blobs.bytes, new_count, new_bytes), blobs


def _meanwhile(going: Going, found: Iterable[T]) -> Iterator[T]:
    for each in found:
        going()
        yield each


def named_blobs(rows: Reader) -> Iterator[BlobRef]:
    """Every blob that the rows name, by digest."""
    return (references.blob_of(key, row)[0] for key, row in rows.scan(*keys.stretch(keys.REFERENCES)))


def copy_blobs(source: Source, blobs: Iterable[BlobRef], place: Place, going: Going, tell: Progress) -> list[str]:
    """Copy these; return the digests of blobs that no node could read. Raises Unavailable."""
    copying = _Copying(source, place, going)
    try:
        for some in batches(blobs, limits.backup_read_blobs_max, limits.backup_read_bytes_max):
            copying.add(some)
            tell(copying.packing.blobs_count, copying.packing.bytes)
        copying.packing.write_pack()
    finally:
        copying.packing.write_index()  # also when it is interrupted: the next run goes on from here
    return copying.lost


class _Copying:
    """Blobs on their way from the cluster into packs."""

    def __init__(self, source: Source, place: Place, going: Going) -> None:
        self.lost: list[str] = []
        self.packing: Final = Packing(place)
        self._source: Final = source
        self._going: Final = going

    def add(self, blobs: list[BlobRef]) -> None:
        """Fetch some blobs together; when that fails, one by one, to learn which is lost."""
        self._going()
        try:
            data = self._source.blobs(blobs)
        except Unavailable:
            self._source.hold(freezes=False)  # raises when it is the node that does not answer
            if len(blobs) == 1:
                self.lost.append(blobs[0].digest.hex())
                return
            for blob in blobs:
                self.add([blob])
            return
        wanted = sum(blob.length for blob in blobs)
        if len(data) != wanted:
            raise Unavailable(f"expected {wanted} bytes of {len(blobs)} blobs, received {len(data)}")
        self.packing.add(blobs, data)


def write_down(
    rows: Reader, place: Place, going: Going, planned: Plan, secrets: Secrets, lost: Sequence[str], *, has_blobs: bool
) -> Manifest:
    """Write the rows, then the manifest: from then on there is a backup."""
    names, there = [], set(place.names(form.ROWS))
    for data in form.chunks(each for each in _meanwhile(going, rows.scan(b"", _END)) if refounding.belongs(each[0])):
        names.append(form.named(data))
        file = form.place(form.ROWS, names[-1])
        if file not in there:
            place.put(file, data)
    cluster, now = queries.cluster(rows), time.time()
    while place.get(form.manifest_file(_name_of(now))) is not None:  # another cluster's, of the same second
        now += 1
    assert cluster is not None, "a cluster that serves has an id"
    index, term = queries.applied(rows)
    manifest = Manifest(
        format=form.FORMAT,
        name=_name_of(now),
        taken_at=int(now * 1000),
        cluster_id=cluster.cluster_id,
        region=cluster.region,
        index=index,
        term=term,
        level=LEVEL,
        secrets=secrets,
        rows=tuple(names),
        objects_count=planned.objects_count,
        blobs_count=planned.blobs_count,
        blobs_bytes=planned.blobs_bytes,
        has_blobs=has_blobs,
        lost=tuple(lost),
    )
    place.put(form.manifest_file(manifest.name), form.write_manifest(manifest))
    return manifest


def _name_of(moment: float) -> str:
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(moment))
