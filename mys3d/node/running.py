"""Runs a node, and restarts it within its process when necessary.        Floor: composition root. Called by: cli.

When a node cannot trust its registry or its journal, or cannot open files any more, it stops and starts again within
its process, with a new registry or journal that it fills from the other nodes.
Law: cancelling `run_node` shuts a node down gracefully; only a second cancellation, or a fault, is abrupt.
"""

import gc
from collections.abc import Callable
from functools import partial

import structlog
import trio

from mys3d import limits
from mys3d.blobs.space import measure_beside
from mys3d.blobs.store import BlobStore
from mys3d.blobs.volume import SCARCE
from mys3d.config import NodeConfig
from mys3d.consensus import linked_store  # noqa: F401 # `ownership.rewritten` may need it after an upgrade
from mys3d.consensus.consensus import StoreAhead
from mys3d.consensus.identity import JournalForgot, VoteRenounced
from mys3d.consensus.segments import JournalDamaged, JournalForeign
from mys3d.consensus.store_faults import StoreDamaged, StoreStuck
from mys3d.disks.local import THIS_HOST, Host
from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from mys3d.node.identity import founding, rebirth, rejoining
from mys3d.node.life import Node, Ready, Restarting, RunningNode
from mys3d.node.logs import set_up_logging
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors.metadata import Metadata, newest_mirror, only_mirror
from mys3d.node.ownership.probing import await_spin_up
from mys3d.node.start_attempts import StartAttempts
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.registry import queries
from mys3d.registry.codec import RowDamaged
from mys3d.web import descriptors
from mys3d.web.certificate import checked_certificate

log = structlog.get_logger("mys3d.node")

Amends = Callable[[], None]


async def run_node(config: NodeConfig, *, on_ready: Ready | None = None) -> None:
    """Run one node until cancelled; on an empty directory it becomes a new cluster.

    Raises Unavailable: the directory is not usable, with what is wrong and where. `on_ready` is called once, when this
    node serves and has caught up with its cluster.
    """
    set_up_logging(config.log_level, config.log_format)
    log_remarks(config)
    await checked_certificate(config.certificate)
    await trio.to_thread.run_sync(_prepare, config)
    tell = _once(on_ready)
    while await _is_restarted(config, tell):
        log.info("this node starts again")
        gc.collect()  # as in `_live`


async def _is_restarted(config: NodeConfig, on_ready: Ready | None) -> bool:
    """Run until the node ends. True: it is to start again."""
    stop, restarts = trio.Event(), []
    try:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_live, config, stop, on_ready)
            try:
                await stop.wait()  # never set before this task is cancelled, its sibling fails, or the node restarts
            finally:
                stop.set()
    except* Restarting as asked:
        restarts.append(asked)
    return bool(restarts)


def _once(on_ready: Ready | None) -> Ready | None:
    """A node is ready again after each restart within its process; `on_ready` is called only the first time."""
    started: list[RunningNode] = []

    def tell(node: RunningNode) -> None:
        started.append(node)
        if on_ready is not None and len(started) == 1:
            on_ready(node)

    return tell


def _prepare(config: NodeConfig) -> None:
    """Give an empty directory its identity. Only here: a disk that vanishes later must not found a cluster."""
    await_spin_up([config.data, config.registry_path, *(folder.path for folder in config.blobs)])
    attempts, failure = StartAttempts(config), None
    while True:
        try:
            empty = _find_empty_directory(config, attempts)
            break
        except (OSError, Unavailable) as error:
            if not attempts.may_repeat(error):
                raise
            failure = error
    if empty is None:
        return
    if failure is not None:  # the directory may be the mount point of the disk that failed
        raise failure
    founding.open_identity(empty, MachineEntropy(), MachineClock())


def _find_empty_directory(config: NodeConfig, attempts: StartAttempts) -> NodeConfig | None:
    """Finish a rejoin, and check the identity. None: the node has one."""
    if rejoining.is_begun(newest_mirror(config).data):
        rejoining.finish(only_mirror(config))
    start = attempts.choose()
    chosen, seen = start.config, start.survey.at(start.config.data)
    founding.refuse_unfinished(chosen)
    if not identities.exists(chosen.data) and (seen is None or not seen.node):  # otherwise its disk has just gone
        return chosen
    identities.load(chosen.data)  # a damaged one is reported before any disk is written to
    return None


async def _live(config: NodeConfig, stop: trio.Event, on_ready: Ready | None, host: Host = THIS_HOST) -> None:
    """Run until `stop`, with a new registry or a new journal whenever the old one cannot be trusted.

    Shielded, so that a cancellation becomes a graceful shutdown.
    """
    with trio.CancelScope(shield=True):
        attempts = StartAttempts(config)
        while not stop.is_set():
            try:
                end = await _lived(stop, on_ready, attempts, host)
            except (OSError, Unavailable, ExceptionGroup) as error:
                if attempts.is_over or stop.is_set() or not await trio.to_thread.run_sync(attempts.may_repeat, error):
                    raise
                end = partial(begin_again, "a disk failed")
            if end is None:
                return
            if attempts.is_over:
                attempts = StartAttempts(config)
            gc.collect()  # an iterator in a dead frame would keep the damaged store open
            await trio.to_thread.run_sync(end)
            await files_can_be_opened(stop)


async def _lived(stop: trio.Event, on_ready: Ready | None, attempts: StartAttempts, host: Host) -> Amends | None:
    """Run once. Returns what must be done before the next run: replace the rows or the journal."""
    amends: list[Amends] = []
    start = await trio.to_thread.run_sync(attempts.choose)
    attempts.is_over |= start.found is None  # it has no other mirror to turn to
    metadata = Metadata(start, host)
    try:
        try:
            await trio.to_thread.run_sync(metadata.open)
            await trio.to_thread.run_sync(founding.settle_in, metadata.config)
            _keep_disk_classes(metadata)
            async with _blobs_of(metadata) as blobs:
                node = _wired(metadata, blobs, stop)
                try:
                    await node.run(on_ready)
                finally:
                    attempts.is_over |= node.begun.is_set() and node.announced.is_set()
        except* RowDamaged as misread:
            if not metadata.distrust(verbatim(_first(misread))):
                raise
            raise StoreStuck(_first(misread)) from misread
        finally:
            await trio.to_thread.run_sync(metadata.close)
    except* StoreStuck as stuck:
        amends.append(partial(begin_again, _first(stuck)))
    except* OSError as failed:
        if failed.split(is_lack_of_files)[1] is not None:
            raise
        amends.append(partial(begin_again, _first(failed)))
    except* (StoreDamaged, RowDamaged) as found:
        amends.append(partial(_renew_registry, _first(found), metadata))
    except* VoteRenounced as renounced:
        amends.append(partial(_renounce, _first(renounced), metadata))
    except* JournalForgot as forgot:
        amends.append(partial(_renew_journal, _first(forgot), metadata))
    return amends[0] if amends else None


def _keep_disk_classes(metadata: Metadata) -> None:
    """Release 0.13 took SD cards and the disks of Xen for SSDs. A node that it left with tiering on goes on doing so,
    because another class would move its data."""
    stamper = metadata.stamper
    if stamper.keeps_unverified_ssds is None:
        stamper.keeps_unverified_ssds = queries.settings(metadata.mirrors.store.reader()).is_tiered
    metadata.keeper.local_disks.keeps_unverified_ssds = stamper.keeps_unverified_ssds


def _blobs_of(metadata: Metadata) -> BlobStore:
    config, listed, local = metadata.config, metadata.keeper.listed, metadata.keeper.local_disks
    folders = [config.data, config.registry_path]
    return BlobStore(
        config.blobs,
        metadata.identity.cluster_id,
        roster=metadata.keeper,
        owner=metadata.stamper,
        data=config.data if listed is None else None,  # with mirrors, the data directory may be an empty mount point
        keeps_left_out=listed is not None or founding.is_founder(metadata.identity),  # no other node may have its blobs
        copies_count=1 if listed is None else listed.copies_count,
        mirrors_count=1 if listed is None else len(listed.mirrors),
        space=measure_beside(folders),
        other_node_at=partial(finding.other_node_at, metadata.identity.node),
        volumes_open_max=descriptors.volumes(),
        capacity_bytes=config.capacity_bytes,
        local_disks=local,
        metadata_class=local.class_of(*folders),
        direct_writes=config.direct_writes,
        spindles=local.spindles,
    )


def _renew_registry(why: str, metadata: Metadata) -> None:
    if (config := metadata.keep_damaged()) is not None:
        rebirth.put_registry_aside(config.registry_path, why, MachineClock().now())


def _renew_journal(why: str, metadata: Metadata) -> None:
    log.error("the journal is not the one that this node kept", why=why)
    rebirth.put_aside(metadata.keep_one().data)


def _renounce(why: str, metadata: Metadata) -> None:
    log.info("this node begins another journal", why=why)
    rebirth.put_aside(metadata.keep_one().data)


def _first(group: BaseExceptionGroup[BaseException]) -> str:
    """The text of the first fault of a group."""
    found = group.exceptions[0]
    return _first(found) if isinstance(found, BaseExceptionGroup) else str(found)


def _wired(metadata: Metadata, blobs: BlobStore, stop: trio.Event) -> Node:
    """Assemble the node, with a new journal when its own cannot be trusted. Raises Unavailable when no other node has a
    copy, or when the journal belongs to another cluster."""
    config, identity, rows = metadata.config, metadata.identity, metadata.mirrors.store.reader
    founding.refuse_older_software(identity, rows())
    try:
        node = Node(metadata, identity, blobs, stop, rebirth.life_of(config.data, identity))
    except JournalForeign as error:
        advice = f"this node cannot continue: put its own journal back, or {founding.how_to_join_again(config)}"
        raise Unavailable(f"{error}; {advice}") from error
    except (JournalDamaged, StoreAhead, JournalForgot) as error:
        rebirth.refuse_alone(config.data, identity, rows(), str(error))
        data = metadata.keep_one().data
        reborn, life = rebirth.begin_again_as_learner(data, identity, rows(), MachineEntropy(), str(error))
        node = Node(metadata, reborn, blobs, stop, life)
    founding.refuse_loneliness(metadata.config, identity, node.consensus.is_stale)
    rebirth.remember_log(metadata.config.data)
    metadata.keeper.copy_files()
    return node


def is_lack_of_files(error: BaseException) -> bool:
    return isinstance(error, OSError) and error.errno in SCARCE


def begin_again(why: str) -> None:
    """Nothing has to be repaired before the next run."""
    log.warning("this node opens its files again", why=why)


async def files_can_be_opened(stop: trio.Event) -> None:
    """Return as soon as this process can open files, or `stop` is set."""
    if descriptors.are_free():
        return
    log.warning("waiting for file descriptors: too many files are open on this machine, or the limit is too low")
    while not stop.is_set() and not descriptors.are_free():
        with trio.move_on_after(limits.descriptors_look_seconds):
            await stop.wait()


def log_remarks(config: NodeConfig) -> None:
    """Log at each start what has changed and what should be changed; at the level debug also the defaults."""
    for note in config.notes:
        (log.info if note in config.notable else log.debug)(note)
    for warning in config.warnings:
        log.warning(warning)
