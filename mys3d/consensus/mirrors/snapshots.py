"""Snapshots for other nodes, and from them, on one of the mirrors.

Invariant: the failure of a disk that another mirror can stand in for is Unavailable to the caller, who starts again. A
received snapshot is installed on the mirror that received it: once it is complete, all other mirrors are lost, that is
recorded, and none is added until it is installed or abandoned. So an install has the steps that it has on one disk.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final, TypeVar

from mys3d.consensus.generations import Checkpoint, Incoming, Received
from mys3d.consensus.mirrors.mirror_list import INSTALLING, Mirror, MirrorList, cause_of, is_fault_of_disk
from mys3d.consensus.scratch import ScratchFile
from mys3d.consensus.store_faults import StoreDamaged
from mys3d.disks.threads import in_background
from mys3d.errors import Unavailable, own_message_of
from mys3d.messages import Message
from mys3d.ports import SnapshotFile
from mys3d.registry.transaction import Reader

T = TypeVar("T")
Flush = Callable[[Mirror], None]  # with its backlog


class MirrorExport:
    """Implements snapshot.Export."""

    def __init__(self, mirrors: MirrorList, mirror: Mirror, checkpoint: Checkpoint) -> None:
        self.files: Final = checkpoint.files
        self._mirrors: Final = mirrors
        self._mirror: Final = mirror
        self._checkpoint: Final = checkpoint
        self._is_closed = False

    def read(self, file: int, start: int, stop: int) -> bytes:
        return _on(self._mirrors, self._mirror, partial(self._read, file, start, stop))

    def close(self) -> None:
        self._is_closed = True
        with suppress(Unavailable):  # its mirror is lost, and is emptied before it is used again
            _on(self._mirrors, self._mirror, self._checkpoint.close)

    def _read(self, file: int, start: int, stop: int) -> bytes:
        try:
            return self._checkpoint.read(file, start, stop)
        except FileNotFoundError as error:
            if self._is_closed:
                raise Unavailable("the snapshot is not kept any more") from error
            raise


class MirrorScratch:
    """Implements snapshot.Scratch."""

    def __init__(self, mirrors: MirrorList, mirror: Mirror, file: ScratchFile) -> None:
        self._mirrors: Final = mirrors
        self._mirror: Final = mirror
        self._file: Final = file

    def append(self, data: bytes) -> None:
        _on(self._mirrors, self._mirror, partial(self._file.append, data))

    def read(self, start: int, stop: int) -> bytes:
        return _on(self._mirrors, self._mirror, partial(self._file.read, start, stop))

    def close(self) -> None:
        try:
            _on(self._mirrors, self._mirror, self._file.close)
        except Unavailable:  # its mirror is lost and may hang, but an open file would keep the disk mounted
            in_background(self._file.close)


class MirrorReceived:
    """Implements snapshot.Received."""

    def __init__(self, mirrors: MirrorList, received: Received) -> None:
        self.generation: Final = received.generation
        self._mirrors: Final = mirrors
        self._received: Final = received

    @property
    def reader(self) -> Reader:
        return self._received.reader

    def abandon(self) -> None:
        self._mirrors.is_installing = False
        self._received.abandon()


class MirrorIncoming:
    """Implements snapshot.Incoming."""

    def __init__(self, mirrors: MirrorList, mirror: Mirror, incoming: Incoming, flush: Flush) -> None:
        self._mirrors: Final = mirrors
        self._mirror: Final = mirror
        self._incoming: Final = incoming
        self._flush: Final = flush

    def write(self, file: int, start: int, data: bytes) -> None:
        _on(self._mirrors, self._mirror, partial(self._incoming.write, file, start, data))

    def finish(self) -> MirrorReceived:
        mirrors, mirror = self._mirrors, self._mirror
        received = MirrorReceived(mirrors, _on(mirrors, mirror, self._incoming.finish))
        try:
            if mirror.backlog:
                _on(mirrors, mirror, partial(self._flush, mirror))
            mirrors.keep_only(mirror, INSTALLING, is_installing=True)
        except (Unavailable, OSError):
            if not mirror.loss:
                received.abandon()
            raise
        return received

    def abandon(self) -> None:
        with suppress(Unavailable):  # as for an export
            _on(self._mirrors, self._mirror, self._incoming.abandon)


def export_of(mirrors: MirrorList, export: Callable[[Mirror], Checkpoint]) -> MirrorExport:
    """Freeze a copy on the first mirror that can. For a thread. Raises Unavailable."""
    return MirrorExport(mirrors, *_on_first(mirrors, export))


def scratch_of(mirrors: MirrorList) -> MirrorScratch:
    """Open a temporary file on the first mirror that can. For a thread. Raises Unavailable."""
    return MirrorScratch(mirrors, *_on_first(mirrors, lambda mirror: mirror.store.scratch()))


def incoming_of(mirrors: MirrorList, files: tuple[SnapshotFile, ...], flush: Flush) -> MirrorIncoming:
    """Begin to receive on the first mirror that has room. For a thread. Raises Unavailable."""
    return MirrorIncoming(mirrors, *_on_first(mirrors, lambda mirror: mirror.store.receive(files)), flush)


def _on_first(mirrors: MirrorList, job: Callable[[Mirror], T]) -> tuple[Mirror, T]:
    usable = [mirror for mirror in mirrors.current if not mirror.ahead_index]
    if not usable:
        raise Unavailable(Message("metadata_disks.must-reopen"))
    *others, last = usable
    for mirror in others:
        with suppress(Unavailable):  # the next one is tried; a disk that failed is reported as lost
            return mirror, _on(mirrors, mirror, partial(job, mirror))
    return last, _on(mirrors, last, partial(job, last))


def _on(mirrors: MirrorList, mirror: Mirror, job: Callable[[], T]) -> T:
    try:
        return mirrors.on(mirror, job)
    except (OSError, StoreDamaged) as error:
        if is_fault_of_disk(error) and mirrors.lose(mirror, cause_of(error)):
            raise Unavailable(
                Message("metadata_disks.mirror-lost", path=mirror.place.registry, cause=own_message_of(error))
            ) from error
        raise
