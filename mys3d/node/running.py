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
from mys3d.blobs.store import BlobStore, Folder
from mys3d.blobs.volume import SCARCE
from mys3d.config import NodeConfig
from mys3d.consensus.consensus import StoreAhead
from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.identity import JournalForgot, VoteRenounced
from mys3d.consensus.segments import JournalDamaged, JournalForeign
from mys3d.consensus.store_faults import StoreDamaged, StoreStuck
from mys3d.errors import Unavailable
from mys3d.node import founding, rebirth, rejoining
from mys3d.node.life import Node, Ready, Restarting, RunningNode
from mys3d.node.logs import set_up_logging
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.peers.identity import Identity
from mys3d.registry.codec import RowDamaged
from mys3d.web import descriptors
from mys3d.web.certificate import checked_certificate

log = structlog.get_logger("mys3d.node")

Amends = Callable[[NodeConfig], None]


async def run_node(config: NodeConfig, *, on_ready: Ready | None = None) -> None:
    """Run one node until cancelled; on an empty directory it becomes a new cluster.

    Raises Unavailable: the directory is not usable, with what is wrong and where. `on_ready` is called once, when this
    node serves and has caught up with its cluster.
    """
    set_up_logging(config.log_level, config.log_format)
    log_remarks(config)
    await checked_certificate(config.certificate)
    identity, tell = await trio.to_thread.run_sync(_identity_of, config), _once(on_ready)
    while await _is_restarted(config, identity, tell):
        log.info("this node starts again, because someone has asked for it")
        gc.collect()  # as in `_live`
        identity = await trio.to_thread.run_sync(identities.load, config.data)


async def _is_restarted(config: NodeConfig, identity: Identity, on_ready: Ready | None) -> bool:
    """Run until the node ends. True: it is to start again."""
    stop, restarts = trio.Event(), []
    try:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_live, config, identity, stop, on_ready)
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


def _identity_of(config: NodeConfig) -> Identity:
    if rejoining.is_begun(config.data):
        rejoining.finish(config)
    return founding.open_identity(config, MachineEntropy(), MachineClock())


async def _live(config: NodeConfig, identity: Identity, stop: trio.Event, on_ready: Ready | None) -> None:
    """Run until `stop`, with a new registry or a new journal whenever the old one cannot be trusted.

    Shielded, so that a cancellation becomes a graceful shutdown.
    """
    with trio.CancelScope(shield=True):
        while not stop.is_set():
            end = await _lived(config, identity, stop, on_ready)
            if end is None:
                return
            gc.collect()  # an iterator in a dead frame would keep the damaged store open
            await trio.to_thread.run_sync(end, config)
            await files_can_be_opened(stop)
            # Not `_identity_of`: a disk that vanished under a running node must not make it the founder of a cluster.
            identity = await trio.to_thread.run_sync(identities.load, config.data)


async def _lived(config: NodeConfig, identity: Identity, stop: trio.Event, on_ready: Ready | None) -> Amends | None:
    """Run once. Returns what must be done before the next run: replace the rows or the journal."""
    amends: list[Amends] = []
    try:
        store = await trio.to_thread.run_sync(GenerationStore, config.registry_path)
        try:
            folders = [Folder(path, capacity) for path, capacity in config.blobs]
            roster = config.data / founding.ROSTER_NAME
            space = measure_beside([config.data, config.registry_path])
            files = descriptors.volumes()
            async with BlobStore(
                folders,
                identity.cluster_id,
                roster=roster,
                space=space,
                volumes_open_max=files,
                capacity_bytes=config.capacity_bytes,
            ) as blobs:
                await _wired(config, identity, store, blobs, stop).run(on_ready)
        finally:
            await trio.to_thread.run_sync(store.close)
    except* StoreStuck as stuck:
        amends.append(partial(begin_again, _first(stuck)))
    except* OSError as failed:
        if failed.split(is_lack_of_files)[1] is not None:
            raise
        amends.append(partial(begin_again, _first(failed)))
    except* (StoreDamaged, RowDamaged) as found:
        amends.append(partial(_renew_registry, _first(found)))
    except* VoteRenounced as renounced:
        amends.append(partial(_renounce, _first(renounced)))
    except* JournalForgot as forgot:
        amends.append(partial(_renew_journal, _first(forgot)))
    return amends[0] if amends else None


def _renew_registry(why: str, config: NodeConfig) -> None:
    rebirth.put_registry_aside(config.registry_path, why, MachineClock().now())


def _renew_journal(why: str, config: NodeConfig) -> None:
    log.error("the journal is not the one that this node kept", why=why)
    rebirth.put_aside(config.data)


def _renounce(why: str, config: NodeConfig) -> None:
    log.info("this node begins another journal", why=why)
    rebirth.put_aside(config.data)


def _first(group: BaseExceptionGroup[BaseException]) -> str:
    """The text of the first fault of a group."""
    found = group.exceptions[0]
    return _first(found) if isinstance(found, BaseExceptionGroup) else str(found)


def _wired(config: NodeConfig, identity: Identity, store: GenerationStore, blobs: BlobStore, stop: trio.Event) -> Node:
    """Assemble the node, with a new journal when its own cannot be trusted. Raises Unavailable when no other node has a
    copy, or when the journal belongs to another cluster."""
    founding.refuse_older_software(identity, store.reader())
    try:
        node = Node(config, identity, store, blobs, stop, rebirth.life_of(config.data, identity))
    except JournalForeign as error:
        advice = f"this node cannot continue: put its own journal back, or {founding.how_to_join_again(config)}"
        raise Unavailable(f"{error}; {advice}") from error
    except (JournalDamaged, StoreAhead, JournalForgot) as error:
        reborn, life = rebirth.begin_again_as_learner(
            config.data, identity, store.reader(), MachineEntropy(), str(error)
        )
        node = Node(config, reborn, store, blobs, stop, life)
    founding.refuse_loneliness(config, identity, node.consensus.is_stale)
    rebirth.remember_log(config.data)
    return node


def is_lack_of_files(error: BaseException) -> bool:
    return isinstance(error, OSError) and error.errno in SCARCE


def begin_again(why: str, _: NodeConfig) -> None:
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
    """Log at each start which defaults were chosen, and what should be changed."""
    for note in config.notes:
        log.info(note)
    for warning in config.warnings:
        log.warning(warning)
