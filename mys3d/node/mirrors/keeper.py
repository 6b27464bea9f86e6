"""The list of a running node's mirrors, and the small files in them.        Floor: composition root.

Called by: running, life, placing, and the journal's thread. Law: when a method returns, every mirror in the list has
everything that was written; one that failed has left the list. A node without a list has only its data directory, and
gets no further file. Every method waits for the disks.
"""

import errno
import secrets
import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final

import structlog
from msgspec.structs import replace

from mys3d import limits
from mys3d.audit.log import AUDIT_FILES, AUDIT_NAME
from mys3d.config.sources import IDENTITY_NAME, NODE_FILE
from mys3d.consensus.mirrors.mirror_list import PLANNED
from mys3d.consensus.mirrors.mirror_set import Place
from mys3d.disks.local import THIS_HOST, Host, LocalDisks
from mys3d.disks.states import Event
from mys3d.disks.status import Outages
from mys3d.errors import Unavailable, own_message_of
from mys3d.filesystem.durable import exists, require_mounted, sync_folder, write_aside, write_if_mounted
from mys3d.filesystem.own_files import own_in
from mys3d.messages import Message
from mys3d.node.identity import founding
from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirror_lists.lists import FORMAT, UNMARKED_FORMAT, Changes, MirrorList, Record, TooFewDisks, without
from mys3d.node.mirrors import files
from mys3d.node.mirrors.locks import Locks, ResidentFiles
from mys3d.node.mirrors.starting import Start
from mys3d.node.ownership import resident

log = structlog.get_logger("mys3d.node")

_ID_BYTES: Final = 8


class Keeper:
    """Implements durable.Files, lists.Writer, and the `Record` of consensus.mirrors. For any thread."""

    def __init__(self, start: Start, host: Host = THIS_HOST) -> None:
        self.config: Final = start.config
        self.listed: MirrorList | None = None  # None: the node keeps no list
        self.is_new_node: Final = not any(each.roster for each in start.survey.own)  # it has never had blobs
        self.current = start.mirrors  # the mirrors in the list
        self.troubles: Final = Outages()  # the places whose mirrors were lost
        self.failure: OSError | None = None  # the list could not be changed: the node must end
        self.local_disks: Final = LocalDisks(self.config.drives, self.config.disk_classes, host)
        self.spindles: Final = self.local_disks.spindles
        self._start: Final = start
        self._lock: Final = threading.RLock()
        self._places: Final = Locks()
        self._resident: Final = ResidentFiles()
        self._is_announced = False  # this run has written `node.json`
        self._changes = Changes(self, None)
        self._new: set[str] = set()  # disks whose first list is not written yet
        self._audit = self.config.data

    def lock(self) -> None:
        """Keep other processes from the disks at hand, until `unlock`. Raises Unavailable: one was there first."""
        records = {} if self._start.found is None else self._start.found.records
        places = list(records) or [self.config.data]

        def has_changed(place: Path) -> bool:
            self._places.take(place)
            now = finding.read(place / finding.LIST_NAME)
            return now is not None and place in records and now.newest.number > records[place].newest.number

        self._places.want(places)
        for place, result in zip(places, at_once([partial(has_changed, place) for place in places]), strict=True):
            if result is True or isinstance(result, BlockingIOError):  # another error shows when the list is written
                self.unlock()
                raise Unavailable(f"another process runs on {place}: stop that one first")

    def unlock(self) -> None:
        self._is_announced = False
        self._resident.release()
        self._places.want(())

    def open(self) -> None:
        """Commit a list of the disks at hand, and give all mirrors the same files. Raises OSError, Unavailable."""
        start, found = self._start, self._start.found
        if found is None:
            return
        self.lock()
        before, node = found.evidence.newest, finding.node_in(self.config.data)
        wanted = replace(before, node=node or before.node, home=str(self.config.named_data), number=0)
        wanted = replace(wanted, is_marked=True)
        if start.is_forced:
            own = found.records.get(self.config.data)
            forks = (*before.forks, (before.history, 0 if own is None else own.newest.number))[
                -limits.mirror_forks_max :
            ]
            wanted = replace(wanted, history=_new_id(), number=before.number + 1, forks=forks, disks={})
            first = self._begin_history(wanted)
            wanted = self._with_disks(replace(first, number=first.number + 1), [*start.mirrors, *found.records])
        else:
            self._changes = Changes(self, found.evidence)
            wanted = replace(wanted, disks={disk: str(found.place_of(disk)) for disk in found.evidence.agreeing})
        self._commit(replace(wanted, mirrors=_ids(wanted, start.mirrors)))
        self._audit = _newest_audit([*self.current, *found.records])
        self.copy_files()

    def _begin_history(self, empty: MirrorList) -> MirrorList:
        """The only mirror gets the first list alone, or it would look like an old copy of itself after a crash."""
        data = self.config.data
        first = self._with_disks(empty, [data])
        (disk,) = first.disks
        first = replace(first, mirrors=(disk,))
        path = data / finding.LIST_NAME
        proof = path if exists(path) else data / IDENTITY_NAME  # a node that rejoins may have lost its identity
        write_if_mounted(path, finding.packed(Record(FORMAT, disk, first)), proof)
        self._new.clear()
        return first

    def close(self) -> None:
        """Commit the list once more, so that an image of a disk from during this run counts as out of date."""
        with suppress(OSError):  # the last list stays valid
            self.renew()
        self.unlock()

    def renew(self) -> None:
        """Commit the same list again. Disks that have failed unnoticed leave it. Raises OSError."""
        with self._lock:
            if self.listed is not None:
                self._commit(self.listed)

    def drop_failed(self) -> None:
        """Call this before mirrors are given up in favour of one, which may have failed unnoticed. Raises OSError."""
        if len(self.current) > 1:
            self.renew()

    @property
    def places(self) -> list[Place]:
        return [self.place_of(path) for path in self.current]

    def place_of(self, path: Path) -> Place:
        return Place(path / founding.JOURNAL_NAME, finding.registry_of(self.config, path))

    @property
    def disks(self) -> list[Path]:
        return [] if self.listed is None else [Path(path) for path in self.listed.disks.values()]

    def audit_folder(self) -> Path:
        """The audit log is not mirrored. It stays on its disk for as long as that is in service. Raises OSError."""
        if self.listed is not None:
            places = [place for place in (self._audit, *self.current) if place in self.disks]
            self._audit = next((place for place in places if finding.read(place / finding.LIST_NAME)), self._audit)
        require_mounted(self._audit, self._proof_name)
        return self._audit / AUDIT_NAME

    @property
    def _proof_name(self) -> str:
        """The file that tells a mounted disk from its empty mount point."""
        return IDENTITY_NAME if self.listed is None else finding.LIST_NAME

    @property
    def audit_place(self) -> Path:
        """The directory around the audit log. Waits for no disk."""
        return self._audit

    def move_audit(self, old: Path, new: Path, switch: Callable[[], None]) -> None:
        """Finish a move with `switch`, while nothing uses the log. Raises OSError."""
        if self._audit != old or new not in self.disks:
            raise OSError(errno.ESTALE, "one of the two disks has gone out of service")
        switch()
        self._audit = new

    def has_given_up(self, place: Path) -> bool:
        """True if this disk has left the list. Waits for no disk."""
        return self.listed is not None and place not in self.disks

    def require_listed(self, place: Path) -> None:
        """Call this before a mirror is emptied: another disk may be mounted there by now. Raises OSError."""
        disks = {} if self.listed is None else self.listed.disks
        _require_disk(place, next((disk for disk, path in disks.items() if path == str(place)), None))

    def has_unknown_writes(self, place: Path) -> bool:
        """True if a disk outside the list has a mirror that must not be overwritten: another node's, or a newer one."""
        listed, record = self.listed, None if place in self.disks else finding.read(place / finding.LIST_NAME)
        return record is not None and (record.is_mirror if listed is None else finding.is_ahead(record, listed))

    # --- The list

    def describe(
        self,
        disks: Sequence[Path],
        survive: int,
        copies_count: int,
        *,
        uses_home: bool,
        ssd_mirrors: Collection[Path] = (),
    ) -> None:
        """Make these the disks of the list, beside its mirrors. The first call begins a list. Raises OSError."""
        with self._lock:
            before = self.listed or self._first_list()
            # One that has failed since the caller looked would count as new, and its empty mount point be written to.
            sound = [path for path in disks if path in self.disks or path not in self.troubles]
            wanted = self._with_disks(before, [*self.current, *sound])
            wanted = replace(wanted, survive=survive, copies_count=copies_count, uses_home=uses_home)
            wanted = replace(wanted, ssd_mirrors=tuple(sorted(map(str, ssd_mirrors))))
            if _bounded(wanted) != self.listed:
                self._commit(wanted, without(before, wanted.disks).disks)
            assert self.listed is not None
            # Removed disks stay only where a mirror has failed, so this ends. They may be unmounted next.
            while kept := without(self.listed, wanted.disks).disks:
                self._commit(without(self.listed, kept), kept)

    def _first_list(self) -> MirrorList:
        data = self.config.data
        first = self._begin_history(
            MirrorList(_new_id(), 1, finding.node_in(data), str(data), {}, (), 0, is_marked=True)
        )
        first = replace(first, number=2, digests=files.digests_of(files.read_all(data)))
        self._commit(first)
        return first

    def record(self, places: tuple[Place, ...], lost: Mapping[Place, Message]) -> None:
        """Journal and rows are current in these places. Raises OSError."""
        with self._lock:
            if self.listed is None:
                return
            for place, why in lost.items():
                self.note_loss(place.journal.parent, why)
            paths = [place.journal.parent for place in places]
            added = [path for path in paths if path not in self.current and path not in self.troubles]
            kept = [path for path in paths if path in self.current]
            if not kept:  # the others have missed a small file, and will not be read at the next start
                raise OSError(errno.EIO, "the last mirror of the list has failed, so this node stops")
            self._keep(kept)
            if added:
                self._keep([*self.current, *self._on_each(added, partial(files.write_new, contents=self._contents()))])

    def keep_only(self, path: Path) -> bool:
        """Give up the other mirrors, before journal, rows or identity are changed in this one. Raises OSError.

        False: its own disk has failed, so the others stay.
        """
        with self._lock:
            if self.listed is None:
                return True
            self.drop_failed()
            if path in self.current:
                self._keep([path])
            return path in self.current

    def give_up(self, paths: Sequence[Path], why: Message) -> None:
        """Take these mirrors out of the list. Raises OSError, also if no other one is left."""
        with self._lock:
            others = tuple(self.place_of(path) for path in self.current if path not in paths)
            self.record(others, dict.fromkeys(map(self.place_of, paths), why))

    def unlist(self, path: Path, why: Message) -> None:
        """Take out a disk that has lost the list, or the next failure would count as the second. Raises OSError."""
        with self._lock:
            if self.listed is not None and path in self.disks and path not in self.current:
                self.note_loss(path, why)  # or it would count as new at once, and its empty mount point be written to
                self._commit(self._with_disks(self.listed, [each for each in self.disks if each != path]))

    def forgive(self, path: Path) -> None:
        """A lost mirror may be filled again."""
        with self._lock:
            self.troubles.forget(path)

    def _keep(self, mirrors: Sequence[Path], digests: dict[str, str] | None = None) -> None:
        assert self.listed is not None
        wanted = replace(self.listed, mirrors=_ids(self.listed, mirrors), digests=digests or self.listed.digests)
        if wanted != self.listed or self.failure is not None:  # after a failure, some disks have another list
            self._commit(wanted)

    def _commit(self, wanted: MirrorList, removed: Mapping[str, str] | None = None) -> None:
        if self.failure is not None:
            raise self.failure
        try:
            self.listed = self._changes.change(_bounded(wanted), removed)
        except TooFewDisks as error:
            advice = "Mount them, or free some space on those that are full, and start it again"
            text = f"{error}, so this node stops; what was acknowledged is on its disks. {advice}"
            self.failure = OSError(errno.EIO, text)
            raise self.failure from error
        except OSError as error:  # too many open files: the node starts again within its process
            self.failure = error
            raise
        paths = [Path(self.listed.disks[disk]) for disk in self.listed.mirrors]
        self.current = tuple(sorted(paths, key=lambda path: path != self.config.data))
        self._hold_files()

    def _hold_files(self) -> None:
        if self._is_announced:
            self._resident.hold(self.current[0])

    @contextmanager
    def _changing(self, names: Iterable[str]) -> Iterator[None]:
        """A file is replaced and not overwritten, so the new one has to be held."""
        with self._lock:
            if not set(names).isdisjoint(resident.NAMES):
                self._resident.release()
            try:
                yield
            finally:
                self._hold_files()

    def _with_disks(self, one: MirrorList, paths: Sequence[Path]) -> MirrorList:
        known = {path: disk for disk, path in one.disks.items()}
        disks = {known.get(path) or _new_id(): path for path in dict.fromkeys(map(str, paths))}
        self._new |= disks.keys() - one.disks.keys()
        return replace(one, disks=disks)

    def note_loss(self, path: Path, why: Message) -> None:
        with self._lock:
            if why not in PLANNED and self.troubles.report(path, Event.FAULT, why):
                log.error("a mirror of the metadata is out of service", path=str(path), why=str(why))

    # --- lists.Writer

    def to_disks(
        self,
        disks: Mapping[str, str],
        committed: MirrorList | None,
        proposed: MirrorList | None,
        only: Collection[str] | None = None,
    ) -> set[str]:
        ids = {Path(path): disk for disk, path in disks.items() if only is None or disk in only}

        def write(place: Path) -> None:
            path, data = place / finding.LIST_NAME, finding.packed(Record(FORMAT, ids[place], committed, proposed))
            if ids[place] in self._new:
                self._places.take(place)
                write_aside(path, data)
            else:
                _require_disk(place, ids[place])
                self._places.take(place)
                write_if_mounted(path, data, path)

        self._places.want(map(Path, disks.values()))
        doubted = [place for place in ids if place in self.troubles]
        self.spindles.wake(place for place in ids if place not in doubted)
        seconds = None if only is None else limits.mirror_flush_seconds  # there may be no sound disk to compare with
        written = self._on_each([place for place in ids if place not in doubted], write, seconds)
        written += self._on_each(doubted, write, limits.mirror_doubted_seconds)
        self._new -= set(ids.values())
        return {disk for place, disk in ids.items() if place not in written}

    def to_note(self, committed: MirrorList | None, proposed: MirrorList | None) -> bool:
        """A note that cannot be written is removed: it must not confirm an old list."""
        state, record = self.config.state, Record(UNMARKED_FORMAT, "", committed, proposed)
        if state is None:
            return False
        path = finding.note_path(state, self.config.named_data)
        try:
            state.mkdir(mode=0o700, parents=True, exist_ok=True)
            sync_folder(state.parent)
            write_aside(path, finding.packed(record))
        except OSError as error:
            log.warning("this machine's note of the disks cannot be written", why=str(error))
            return _is_removed(path) or finding.read(path) == record
        return True

    # --- durable.Files

    def read(self, name: str) -> bytes:
        """From any mirror. Raises FileNotFoundError only if a mounted one lacks the file.

        If the list knows the file, a mirror that cannot be read may still have it, and its error is raised instead.
        """
        errors: list[OSError] = []
        for place in self.current:
            try:
                return self._read_mounted(place, name)
            except OSError as error:  # the next mirror has the same
                errors.append(error)
        is_expected = self.listed is not None and files.is_expected(name, self.listed.digests)
        raise max(errors, key=lambda error: isinstance(error, FileNotFoundError) != is_expected)

    def _read_mounted(self, place: Path, name: str) -> bytes:
        try:
            return (place / name).read_bytes()
        except FileNotFoundError as error:
            if exists(place / self._proof_name):
                raise
            raise OSError(errno.ENODEV, "the node's files are gone: is its disk mounted?", str(place)) from error

    def write(self, name: str, data: bytes) -> None:
        assert name in files.NAMES, f"{name} would be missing in the next mirror"
        with self._changing([name]):
            if self.listed is None:
                write_if_mounted(self.config.data / name, data, self.config.data / IDENTITY_NAME)
            else:
                self._write({name: data})
            self._is_announced |= name == NODE_FILE

    def remove(self, name: str) -> None:
        with self._changing([name]):
            self._is_announced &= name != NODE_FILE
            if self.listed is None:
                (self.config.data / name).unlink(missing_ok=True)
            else:
                self._write({name: None})

    def locate(self, name: str) -> Path:
        return self.current[0] / name

    def copy_files(self) -> None:
        """Give the other mirrors the files of the first, which a start writes there alone. Raises OSError."""
        with self._changing(files.NAMES):
            if self.listed is not None:
                self._write(self._contents())

    def _contents(self) -> files.Contents:
        assert self.listed is not None
        self.spindles.wake(self.current)
        results = at_once([partial(files.read_all, place) for place in self.current])
        return files.reconciled(dict(zip(self.current, results, strict=True)), self.listed.digests)

    def _write(self, contents: files.Contents) -> None:
        """If no mirror takes them, all stay in the list: the disks may be full."""
        self.spindles.wake(self.current)
        results = at_once([partial(files.write_all, place, contents) for place in self.current])
        errors = [result for result in results if result is not None]
        if len(errors) == len(results):
            raise errors[0]
        assert self.listed is not None
        self._keep(self._survivors(self.current, results), self.listed.digests | files.digests_of(contents))

    def _on_each(
        self, places: Sequence[Path], work: Callable[[Path], None], seconds: float | None = None
    ) -> list[Path]:
        """Returns the places in which it has succeeded."""
        return self._survivors(places, at_once([partial(work, place) for place in places], seconds))

    def _survivors(self, places: Sequence[Path], results: Sequence[OSError | None]) -> list[Path]:
        failed = {place: result for place, result in zip(places, results, strict=True) if result is not None}
        files.raise_if_scarce(failed.values())
        for place, error in failed.items():
            self.note_loss(place, own_message_of(error))
        return [place for place in places if place not in failed]


def _require_disk(place: Path, disk: str | None) -> None:
    """Raises OSError unless the list in `place` is that of this disk, or too damaged to tell."""
    files.require_list(place)
    record = finding.read(place / finding.LIST_NAME)
    if record is not None and record.disk != disk:
        raise FileNotFoundError(errno.ENOENT, "another disk is mounted there now", str(place))


def _bounded(one: MirrorList) -> MirrorList:
    """The loss of a surplus mirror should not stop the node, as when `survive` has just been lowered.

    Each further failure that a list tolerates is one more disk that a start without the note needs, so only spare
    disks are spent on this.
    """
    spare_count = len(one.disks) - one.survive - 1
    return replace(one, survive=max(one.survive, min(len(one.mirrors) - 1, spare_count)))


def _ids(one: MirrorList, paths: Sequence[Path]) -> tuple[str, ...]:
    known = {path: disk for disk, path in one.disks.items()}
    return tuple(known[str(path)] for path in paths if str(path) in known)


def _new_id() -> str:
    return secrets.token_hex(_ID_BYTES)


def _is_removed(path: Path) -> bool:
    try:
        path.unlink(missing_ok=True)
        sync_folder(path.parent)
    except OSError:
        return False
    return True


def _newest_audit(places: Sequence[Path]) -> Path:
    """The directory whose audit log was written last; the first one if none has any."""

    def written_at(place: Path) -> float:
        try:
            return max((path.stat().st_mtime for path in own_in(place / AUDIT_NAME, AUDIT_FILES)), default=0.0)
        except OSError:
            return 0.0

    return max(places, key=written_at)
