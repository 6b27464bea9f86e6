"""The checks of `mys3d doctor` for one node: its files while it is stopped, and this machine.

Invariant: nothing is changed, and nothing is trusted: checksums of rows are verified and rows compared with each other,
the journal with the store, the index of the blobs with the volumes. A message says what is wrong and what will happen.
Advice says what to do, and never damages a good node.
LIMIT: rocksdict writes its `rocksdict-config.json` again, with the same bytes, in each store that is opened.
"""

import pyexpat
from collections.abc import Callable, Generator, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.blobs import examine as blobs
from mys3d.blobs.identity import FILE as BLOBS_IDENTITY_NAME
from mys3d.blobs.identity import is_there
from mys3d.config import BlobsFolder, NodeConfig
from mys3d.config.sources import IDENTITY_NAME
from mys3d.consensus.disk import FileDisk
from mys3d.consensus.generation_files import GenerationFiles
from mys3d.consensus.machine import MACHINE
from mys3d.consensus.membership import REGULAR
from mys3d.consensus.messages import Entry
from mys3d.consensus.segments import JournalDamaged
from mys3d.consensus.store import RocksStore
from mys3d.consensus.store_faults import StoreDamaged
from mys3d.disks import devices
from mys3d.errors import Unavailable, Unproven
from mys3d.filesystem.durable import Unsaved
from mys3d.messages import Message
from mys3d.model.names import LogIndex, NodeId, Term
from mys3d.node.host_checks import UsedDirectory, metadata_directories, problems_of_stopped
from mys3d.node.identity import belongings
from mys3d.node.identity.founding import JOURNAL_NAME
from mys3d.node.offline import lacking
from mys3d.node.offline.lacking import Faults
from mys3d.node.ownership import objections, stamps
from mys3d.node.ownership.probing import REGISTRY_FILES
from mys3d.node.ownership.survey import Survey, survey_for
from mys3d.peers import identity as identities
from mys3d.registry import invariants, queries
from mys3d.registry.outcomes import Effects
from mys3d.registry.transaction import Reader

_rebuilt: Final = "the next start rebuilds it, from the journal or another node"


def examine(config: NodeConfig, named_max: int = limits.lost_named_max) -> Iterator[str]:
    """Yield what is wrong with the files of a node that does not run, with at most so many objects by name.

    Raises Unavailable: they cannot be read.
    """
    identity = identities.load(config.data)
    survey = survey_for(config)
    foreign = {each.path for each in survey.unfollowed}
    try:
        objections.refuse_mixture(config, survey)
        if (mirror := survey.at(config.data)) and (conflicts := objections.conflicts_with(mirror.history, survey.own)):
            yield objections.outdated(mirror, conflicts).risk
    except Unproven as objection:
        yield str(objection)
        return  # without its other disks, intact objects would seem to be lost
    if config.registry_path in foreign:
        return
    if devices.is_read_only(config.registry_path):
        yield str(Message("ownership.read-only-registry", path=config.registry_path))
        return
    store: RocksStore | None = None
    try:
        store = RocksStore(_rows_path(config.registry_path), is_read_only=True)
    except StoreDamaged as error:
        yield f"{error}; {_rebuilt}"
    try:
        if store is not None:
            yield from _rows(store, identity.cluster_id)
        entries = yield from _journal(config, identity.cluster_id)
        if store is not None and entries and store.applied_at_open[0]:
            yield from _store_against_journal(entries, *store.applied_at_open)
        bad: dict[Path, Faults] = {}
        for folder in (each for each in _folders(config, survey) if each.path not in foreign):
            yield from _directory(folder.path, identity.cluster_id, bad)
        if store is not None:
            yield from _objects(identity.node, partial(_present, store, entries), bad, named_max)
    finally:
        if store is not None:
            store.close()


def marked_directories(config: NodeConfig) -> list[tuple[Path, tuple[str, ...]]]:
    """List the directories of a node, each with names of which it has one while its disk is mounted."""
    folders = [(each.path, (BLOBS_IDENTITY_NAME,)) for each in belongings.blob_folders(config)]
    return [*folders, (config.data, (IDENTITY_NAME,)), (config.registry_path, REGISTRY_FILES)]


def _folders(config: NodeConfig, survey: Survey) -> tuple[BlobsFolder, ...]:
    try:
        return survey.relocate(Unsaved(config.data), config.blobs)
    except Unavailable:  # a start says what is wrong with the roster
        return config.blobs


def _directory(folder: Path, cluster_id: bytes, bad: dict[Path, Faults]) -> Iterator[str]:
    """Add a directory that can be read to `bad`, with its damaged copies and shards."""
    found = Faults(set(), set())
    try:
        if not is_there(folder):
            yield f"{folder} holds no blobs of this node: its disk is not mounted, or is empty"
            return
        yield from blobs.examine(folder, cluster_id, found.copies, found.shards)
    except OSError as error:
        yield f"{folder} cannot be read: {error}"
        return
    bad[folder] = found


def _present(store: RocksStore, entries: list[Entry]) -> Reader:
    """The rows as the next start makes them: with the entries of the journal that a crash kept out of the store."""
    overlay = MACHINE.overlay(store.reader())
    applied = store.applied_at_open[0]
    if entries and entries[0][1] <= applied:
        for command, index, term in entries[applied - entries[0][1] + 1 :]:
            if command[0] == REGULAR:
                MACHINE.apply_command(overlay, LogIndex(index), Term(term), command[1:], Effects())
    return overlay


def _objects(node: NodeId, rows: Callable[[], Reader], bad: dict[Path, Faults], named_max: int) -> Iterator[str]:
    """The objects of which this node should hold a copy or a shard, and has no good one."""
    try:
        yield from list(lacking.sentences(rows(), node, bad, named_max))
    except blobs.TooMany as error:
        yield str(error)
    except Unavailable:  # rows that cannot be read were reported already
        return


def _rows_path(registry: Path) -> Path:
    """The generation that counts; a store of an earlier release lies in `registry` itself. Raises StoreDamaged."""
    files = GenerationFiles(registry)
    name = files.current()
    return registry if name is None else files.directory(name)


def _rows(store: RocksStore, cluster_id: bytes) -> Iterator[str]:
    try:
        yield from invariants.violations(store.reader())
        cluster = queries.cluster(store.reader())
    except StoreDamaged as error:
        yield f"{error}; {_rebuilt}"
        return
    if cluster is not None and cluster.cluster_id != cluster_id:
        yield f"the registry in {store.path} belongs to cluster {cluster.cluster_id.hex()}"


def _journal(config: NodeConfig, cluster_id: bytes) -> Generator[str, None, list[Entry]]:
    """Return its entries; none when it is damaged."""
    try:
        return FileDisk(config.data / JOURNAL_NAME, cluster_id).examine().entries
    except JournalDamaged as error:
        yield f"{error}; the node will not start with it"
        return []


def _store_against_journal(entries: list[Entry], index: int, term: int) -> Iterator[str]:
    first, last = entries[0][1], entries[-1][1]
    if index > last:
        yield f"the registry has applied entry {index}, and the journal ends at {last}: entries were lost from it"
    elif index < first:
        yield f"the registry has applied entry {index}, and the journal begins after {first}: a snapshot is needed"
    elif index > first and entries[index - first][2] != term:
        found = entries[index - first][2]
        yield f"the registry applied entry {index} in term {term}, and the journal has it in term {found}"


def advice(config: NodeConfig, in_service: Sequence[Path] = ()) -> list[str]:
    """Warnings about this machine and this process, one sentence each. Waits for the disk."""
    return [*config.warnings, *map(str, belongings.exposed(config, in_service)), *_about_expat(pyexpat.version_info)]


def advice_on_host(config: NodeConfig) -> list[str]:
    """Warnings about what is below the directories of a stopped node. Waits for the disks. Raises OSError."""
    folders = [UsedDirectory(each.path, holds_blobs=True) for each in belongings.blob_folders(config)]
    inner_paths = (stamps.read_history(config.data) or stamps.History()).inner_paths
    problems = problems_of_stopped(config, [*folders, *metadata_directories(config)], inner_paths)
    return [each.paragraph for each in problems]


def _about_expat(found: tuple[int, int, int]) -> list[str]:
    """Python reads XML, also that of strangers, with its own expat or with the system's."""
    if found >= limits.expat_version_min:
        return []
    here, fixed = (".".join(map(str, version)) for version in (found, limits.expat_version_min))
    remedy = "Install the updates of your system or your Python."
    exception = "If it is up to date, it probably has the fixes under the old version number."
    return [f"this Python reads XML with expat {here}, and {fixed} has security fixes. {remedy} {exception}"]
