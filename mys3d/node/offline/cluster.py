"""Reads the directories of stopped nodes together, as one cluster.

Invariant: nothing in them is written, so they may be mounted read-only, and no node starts in them meanwhile. The
metadata is that of the most up-to-date log among them, with the journal's entries applied in memory. It has every
acknowledged write if the nodes that were read overlap with every majority; otherwise a doubt is reported.
Source: Ongaro & Ousterhout 2014, "In Search of an Understandable Consensus Algorithm", section 5.4.1.
"""

import errno
import fcntl
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, replace
from itertools import combinations, permutations
from pathlib import Path
from typing import Final, NamedTuple

from mys3d.auth.vault import opener_of
from mys3d.blobs import examine, record, scan, volume
from mys3d.blobs import identity as blob_identity
from mys3d.blobs.roster import BLOBS, Roster
from mys3d.config import NodeConfig
from mys3d.consensus.linked_store import linked_rows, store_in
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Folder, list_matching
from mys3d.messages import Message
from mys3d.model.digest import Digest
from mys3d.model.names import Instant, LogIndex, NodeId, Term
from mys3d.model.shards import Shard
from mys3d.node.identity import founding
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors.locks import NO_LOCKS
from mys3d.node.offline import recovering
from mys3d.node.ownership import objections
from mys3d.node.ownership.probing import Directory, probe_all
from mys3d.node.ownership.survey import Survey, survey_for
from mys3d.peers import identity as identities
from mys3d.peers.identity import Identity
from mys3d.registry import members, queries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.levels import LEVEL
from mys3d.registry.memory import MemoryRows
from mys3d.registry.transaction import Reader

_READ_ERRORS: Final = (Unavailable, RowDamaged, OSError)
_LOCK: Final = "LOCK"  # RocksDB's, which a running node holds


class Refused(Exception):
    """These directories must not be read now, or not together."""

    def __init__(self, problem: str, remedy: str) -> None:
        super().__init__(problem)
        self.remedy = remedy


class NoNode(Exception):
    """A directory holds neither metadata nor blobs."""


@dataclass(frozen=True, slots=True)
class _Mirror:
    """One copy of a node's metadata."""

    config: NodeConfig
    identity: Identity
    is_current: bool  # False: it may lack writes that its node acknowledged
    store: Path | None = None  # None: the registry is lost, and the journal alone is read
    has_journal: bool = True


@dataclass(frozen=True, slots=True)
class _Summary:
    """How far the metadata of a mirror reaches."""

    mirror: _Mirror
    position: tuple[Term, LogIndex]
    created_at: Instant  # of its cluster; `mys3d recover` sets it anew
    changed_at: Instant
    members: frozenset[NodeId]


@dataclass(frozen=True, slots=True)
class Metadata:
    """The metadata that was chosen."""

    directory: Path
    changed_at: Instant
    openers: list[bytes]  # the keys that open its key ring
    doubts: list[str]  # why it may lack acknowledged writes


class Record(NamedTuple):
    """A copy or a shard in a volume."""

    digest: Digest  # of the blob
    number: int | None  # of the shard; None: it is a copy
    offset: int
    data_start: int
    length: int


class StoppedNodes:
    """The mirrors and volumes of some nodes, locked until `close`."""

    def __init__(self, disks: Sequence[tuple[Path, NodeConfig]], warn: Callable[[str], None]) -> None:
        """`disks`: any disks of the nodes, each with its configuration. Raises Refused, NoNode, OSError."""
        self._warn: Final = warn
        self._mirrors: Final[dict[Path, _Mirror]] = {}
        self._folders: Final[dict[Path, bytes | None]] = {}  # of blobs, with their ids
        named = [folder for disk, config in disks for folder in _named_by(disk, config)]
        for folder in named:
            if _has_identity(folder) or self._volumes_in(folder):
                self._folders[folder.resolve()] = blob_identity.directory_of(folder)
        surveys = [_survey(disk, config, named) for disk, config in disks]
        for (disk, config), survey in zip(disks, surveys, strict=True):
            has_metadata = self._add_mirrors(survey, config)
            if not has_metadata and self._folders.keys().isdisjoint((disk.resolve(), (disk / BLOBS).resolve())):
                raise NoNode(f"{disk} holds neither a backup nor the files of a node")
        self._refuse_other_clusters()
        self._doubt_old_members([each for survey in surveys for each in survey.own if each.real in self._mirrors])
        for each in (each for survey in surveys for each in survey.own):
            if each.blobs_id and each.blobs_id not in self._folders.values():
                self._folders[each.real] = each.blobs_id
        self._warn_of_absent_disks()
        with ExitStack() as locks:
            self._lock(locks)
            self._locks: Final = locks.pop_all()

    def close(self) -> None:
        self._locks.close()

    @property
    def directories(self) -> list[Path]:
        """All directories that are read."""
        return [*self._mirrors, *(mirror.config.registry_path for mirror in self._mirrors.values()), *self._folders]

    def read_metadata(self, take: Callable[[Reader], None]) -> Metadata:
        """Pass the newest rows to `take`. If they turn out to be damaged, it is called again with the next newest.

        Raises Refused, Unavailable: no metadata can be read.
        """
        readable = list(filter(None, map(self._summarise, self._mirrors.values())))
        summaries = self._of_latest_history(readable)
        summaries.sort(key=lambda each: each.position, reverse=True)
        for number, summary in enumerate(summaries):
            mirror = summary.mirror
            try:
                with _rows(mirror) as rows:
                    take(rows)
                    doubts = _doubts(rows, [each.mirror for each in summaries[number:]]) + _diverged(summary, readable)
                    return Metadata(mirror.config.data, summary.changed_at, self._openers(rows), doubts)
            except _READ_ERRORS as error:
                self._warn(f"the metadata in {mirror.config.data} is not used: {error}")
        raise Unavailable("none of these directories has readable metadata: name the other disks or nodes too")

    def volumes(self) -> list[Path]:
        return [path for folder in self._folders for path in self._volumes_in(folder)]

    def _volumes_in(self, folder: Path) -> list[Path]:
        try:
            return volume.list_volumes(folder)
        except OSError as error:  # the other disks may have the same blobs
            self._warn(f"the volumes in {folder} cannot be listed: {error}")
            return []

    def records(self, path: Path) -> Iterator[Record]:
        """The copies and shards of a volume. Their data is not verified here.

        LIMIT: this reads the header of every record. The node's own index may be damaged or out of date, and cannot be
        opened without writing to it.
        """
        bad: list[OSError] = []
        try:
            with closing(volume.open_volume(path, volume.DiskCalls(), os.O_RDONLY)) as opened:
                for header in scan.headers_around_bad_sectors(opened, bad.append):
                    if (key := header.key) is not None:
                        number = record.number_in(key) if record.is_shard(key) else None
                        start = header.offset + record.header_bytes(header.length)
                        yield Record(header.digest, number, header.offset, start, header.length)
        except (record.Malformed, OSError) as error:
            self._warn(f"{path} cannot be read to its end: {error}")
        else:
            if bad:
                self._warn(f"{path} has unreadable sectors, which were skipped: {bad[0]}")

    def warn_of_absent_shards(self, rows: Reader) -> None:
        """Name the members whose directories with shards are not among those that are read."""
        plan, present = queries.coding_plan(rows), {each.hex() for each in self._folders.values() if each is not None}
        if plan is None:
            return
        for member in queries.members(rows):
            own = {place.directory for place in plan.places if place.node == member.id}
            if absent := own - present:
                found = f"directories with shards of {member.name} were not found ({len(absent)} of {len(own)})"
                self._warn(f"{found}; if objects lack shards, name their disks as sources too")

    def _add_mirrors(self, survey: Survey, config: NodeConfig) -> bool:
        """Add the newest mirrors of one node. False: there are none. Raises Refused."""
        found = survey.found
        if found is None or found.best is None:
            places, is_current = [survey.home] if os.path.exists(survey.home / identities.NAME) else [], True
        else:
            places, is_current = found.usable or [found.best], found.evidence.is_proven and not found.rivals
        mirrors = [each for each in map(survey.at, places) if each is not None]
        _refuse_diverged(survey)
        is_current &= any(not objections.conflicts_with(each.history, survey.own) for each in mirrors)
        if survey.home != config.named_data or any(each.path == config.named_registry for each in survey.unfollowed):
            outer = (each.path for each in survey.own if each.is_registry)
            config = replace(config, named=(survey.home, next(outer, survey.home / "registry")))
        for place in (place for place in places if place.resolve() not in self._mirrors):
            try:
                mirror = _Mirror(finding.located(config, place), identities.load(place), is_current)
            except Unavailable as error:
                self._warn(f"the metadata in {place} is not used: {error}")
            else:
                self._mirrors[place.resolve()] = mirror
        return bool(places)

    def _refuse_other_clusters(self) -> None:
        clusters = {mirror.identity.cluster_id: place for place, mirror in self._mirrors.items()}
        for folder in self._folders:
            if (cluster_id := blob_identity.cluster_of(folder)) is not None:
                clusters.setdefault(cluster_id, folder)
        if len(clusters) > 1:
            first, second, *_ = clusters.values()
            raise Refused(f"{first} and {second} belong to different clusters", "export each cluster by itself")

    def _doubt_old_members(self, mirrors: Sequence[Directory]) -> None:
        """A majority that was rolled back has a log of its own, which may look newer than the others."""
        for one, other in permutations(mirrors, 2):
            mirror, seen = self._mirrors[one.real], other.history.peers.get(NodeId(one.node))
            if mirror.is_current and seen is not None and one.history.lineage.is_refuted_by(seen):
                self._mirrors[one.real] = replace(mirror, is_current=False)
                advice = "if it has run since it was copied, export each of the two by itself"
                self._warn(f"{other.path} has seen a newer state of the member in {one.path}: {advice}")

    def _warn_of_absent_disks(self) -> None:
        expected: dict[Path, bytes] = {}
        for place in self._mirrors:
            try:
                expected |= Roster(Folder(place)).directories()
            except Unavailable as error:
                self._warn(f"{place}: {error}")
        for path, directory_id in expected.items():
            if directory_id not in self._folders.values():
                self._warn(f"the disk of {path} was not found among the sources; name it, or its copy, if you have it")

    def _lock(self, locks: ExitStack) -> None:
        """Take, in shared mode, each lock that a running node has."""
        for place, mirror in self._mirrors.items():
            _share(locks, place, place, fcntl.flock)
            for store, _, names in os.walk(mirror.config.registry_path):
                if _LOCK in names:
                    _share(locks, place, Path(store, _LOCK), fcntl.lockf)
        for folder in filter(_has_identity, self._folders):
            _share(locks, folder, folder / blob_identity.FILE, fcntl.flock)

    def _summarise(self, mirror: _Mirror) -> _Summary | None:
        """Read rows and journal; if that fails, one of them. None: neither can be used. Raises Refused."""
        errors = []
        for has_store, has_journal in ((True, True), (False, True), (True, False)):
            try:
                store = store_in(mirror.config.registry_path) if has_store else None
                attempt = replace(mirror, store=store, has_journal=has_journal)
                with _rows(attempt) as rows:
                    summary = _summary_of(attempt, rows)
            except _READ_ERRORS as error:
                errors.append(error)
                continue
            if errors:
                self._warn(
                    f"only the {'registry' if has_store else 'journal'} of {mirror.config.data} is used: {errors[0]}"
                )
            return summary
        self._warn(f"the metadata in {mirror.config.data} is not used: {errors[0]}")
        return None

    def _of_latest_history(self, summaries: list[_Summary]) -> list[_Summary]:
        """After `mys3d recover` the former members have the same cluster id, but their logs cannot be compared."""
        latest = max(summaries, key=lambda each: each.changed_at, default=None)
        kept = [each for each in summaries if latest is not None and each.members & latest.members]
        for other in (each for each in summaries if each not in kept):
            self._warn(
                f"{other.mirror.config.data} has no member in common with the newest metadata: only its blobs are used"
            )
        return kept

    def _openers(self, rows: Reader) -> list[bytes]:
        """Any current member has the key. A former member has an older one, which opens what was not resealed."""
        openers: list[bytes] = []
        for mirror in self._mirrors.values():
            try:
                openers += recovering.openers_in(mirror.identity, rows)
            except Unavailable:
                openers.append(opener_of(mirror.identity.cluster_key))
        return list(dict.fromkeys(openers))


def _named_by(disk: Path, config: NodeConfig) -> list[Path]:
    """A disk stands for its blobs too, unless the node has left these for a copy of them."""
    inner = probe_all([disk / BLOBS])[disk / BLOBS]
    is_left = inner is not None and any(map(inner.is_twin_of, _survey(disk, config, ()).own))
    return [disk] if is_left else [disk, disk / BLOBS]


def _survey(disk: Path, config: NodeConfig, named: Sequence[Path]) -> Survey:
    """Only the sources count as named: the configuration of this machine may describe the original of a copy."""
    return survey_for(replace(config, given=(disk, *named)))


def _refuse_diverged(survey: Survey) -> None:
    """The longer log would silently win. Blobs mean the same in every history, and may come from any."""
    for one, other in combinations((each for each in survey.own if each.node), 2):
        if one.node == other.node and one.lineage.has_diverged_from(other.lineage):
            raise Refused(str(objections.describe_diverged(one, [other])), "export each of them by itself")


def read_shard(path: Path, offset: int) -> Shard:
    """The verified shard of one of `StoppedNodes.records`. Raises Unavailable."""
    try:
        shard = examine.read_shard(path, offset)
    except (record.Malformed, OSError) as error:
        raise Unavailable(f"{path}: the shard at offset {offset} cannot be read: {error}") from error
    if shard is None:
        raise Unavailable(f"{path}: the shard at offset {offset} is damaged")
    return shard


def _share(locks: ExitStack, directory: Path, path: Path, lock: Callable[[int, int], object]) -> None:
    """Raises Refused, OSError."""
    fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    locks.callback(os.close, fd)
    try:
        lock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError as error:
        if error.errno in (errno.EAGAIN, errno.EACCES):
            remedy = "stop it first; or make a backup while it runs, and export that"
            raise Refused(f"a node is running in {directory}", remedy) from error
        if error.errno not in NO_LOCKS:
            raise


def _has_identity(folder: Path) -> bool:
    """False after any error too: the other files of a failing disk may still be readable."""
    return os.path.exists(folder / blob_identity.FILE)


@contextmanager
def _rows(mirror: _Mirror) -> Iterator[Reader]:
    """Raises Unavailable, RowDamaged, OSError."""
    with ExitStack() as stack:
        rows = MemoryRows() if mirror.store is None else stack.enter_context(linked_rows(mirror.store))
        if not mirror.has_journal:
            yield rows
            return
        journal = mirror.config.data / founding.JOURNAL_NAME
        if not list_matching(journal, "*.log"):
            raise Unavailable(f"{journal} is missing")
        yield recovering.replayed(mirror.config, mirror.identity, rows)


def _summary_of(mirror: _Mirror, rows: Reader) -> _Summary:
    """Raises Refused, Unavailable, RowDamaged."""
    cluster = queries.cluster(rows)
    if cluster is None or cluster.cluster_id != mirror.identity.cluster_id:
        raise Unavailable(f"{mirror.config.registry_path} is not the registry of this node's cluster")
    own = queries.member(rows, mirror.identity.node)
    if own is not None and own.level > LEVEL:
        raise Refused(f"{mirror.config.data} was written by newer software", "export it with that release of mys3d")
    index, term = queries.applied(rows)
    ids = frozenset(each.id for each in queries.members(rows) if not each.is_former)
    return _Summary(mirror, (term, index), cluster.created_at, queries.now(rows), ids)


def _diverged(chosen: _Summary, summaries: Sequence[_Summary]) -> list[str]:
    """A recovery splits the history. The clocks choose one side, and the other may have writes of its own."""
    others = [each for each in summaries if each.created_at != chosen.created_at]
    paths = [str(each.mirror.config.data) for each in others if each.changed_at > chosen.created_at]
    if not paths:
        return []
    return [str(Message("ownership.split-cluster", paths=tuple(paths)))]


def _doubts(rows: Reader, mirrors: Sequence[_Mirror]) -> list[str]:
    """An acknowledged write is on a majority of the voters, so half of them include one that has it."""
    voters, pins = members.voters(rows), members.incarnations(rows)
    current = [mirror.identity for mirror in mirrors if mirror.is_current and mirror.has_journal]
    # In another incarnation, a voter has lost the journal with what it acknowledged.
    complete = {each.node for each in current if pins.get(each.node, b"") in (b"", each.incarnation)}
    if 2 * len(complete.intersection(voters)) >= len(voters):
        return []
    names = sorted(each.name for each in queries.members(rows) if each.id in voters and each.id not in complete)
    return [
        f"the latest writes may be missing, because the metadata of {', '.join(names)} is absent, damaged or possibly "
        "out of date: name more nodes or disks if you have them"
    ]
