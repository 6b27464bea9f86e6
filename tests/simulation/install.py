"""Put the simulated machine under the product, for as long as a run lasts.        Floor: tests. Called by: run.

Law: the product's code runs unchanged; only names that lead to the outside world (disks, threads, clocks, chance,
sockets) and bounds that would make a short run pointless are exchanged, and all of them are put back.
"""

import fcntl
import gc
import importlib
import os
import pkgutil
import secrets
import shutil
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from types import ModuleType, SimpleNamespace

import rocksdict
import trio
from trio._core import _run

import mys3d
from mys3d import limits
from mys3d.auth import cluster_keys
from mys3d.blobs import space, volume
from mys3d.blobs.file_systems import Holes
from mys3d.blobs.index import Index, shared_cache
from mys3d.blobs.serving.committer import Committer
from mys3d.blobs.store import BlobStore
from mys3d.consensus import store
from mys3d.consensus.disk import FileDisk, Loaded, Work
from mys3d.consensus.mirrors.journal import MirroredJournal
from mys3d.consensus.ticker import in_thread
from mys3d.consensus.writer import own_thread
from mys3d.disks import devices
from mys3d.disks.backing import Backing
from mys3d.disks.labels import DiskLabel
from mys3d.disks.local import Host
from mys3d.disks.threads import Worker
from mys3d.filesystem.durable import nearest_existing
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch
from mys3d.node import life, running
from mys3d.node.identity import rebirth
from mys3d.node.mirrors import stamping
from mys3d.node.ownership import resident
from mys3d.objects import compressed
from mys3d.peers import identity as identities
from mys3d.peers import pki
from tests.simulation import machine, papers, partitions, rocks, threads
from tests.simulation.files import SECTOR_BYTES
from tests.simulation.threads import HERE

LIMITS = {  # small bodies go through every path of large ones
    "partitions_count": partitions.COUNT,
    "blob_bytes_max": 16 * limits.KIB,
    "hash_batch_bytes": 8 * limits.KIB,
    "chain_bytes_min": 1 * limits.KIB,
    "chain_segment_bytes_min": 4 * limits.KIB,
    "chain_segment_bytes_max": 8 * limits.KIB,
    "chain_bytes_per_second": 16 * limits.KIB,
    "chain_arriving_bytes_max": 64 * limits.KIB,
    "read_ahead_from_bytes": 1,
    "inline_blobs_max": 3,
    "extent_blobs_max": 4,
    "volume_bytes_min": 128 * limits.KIB,
    "volume_bytes_max": 128 * limits.KIB,
    "disk_reserve_bytes_min": 512 * limits.KIB,
    "preallocation_bytes_min": 16 * limits.KIB,
    "index_buffer_bytes": 16 * limits.KIB,
    "seal_early_bytes_min": 64 * limits.KIB,
    "carried_rows_max": 24,
    "carried_dropped_max": 8,
    "carried_store_seconds": 1.0,
    "carried_report_bodies": 6,
    "carried_report_seconds": 3.0,
    "direct_bytes_min": 2 * limits.KIB,
    "direct_buffer_bytes": 8 * limits.KIB,
    "punch_bytes_min": 1 * limits.KIB,
    "punches_waiting_max": 100,
    "buffer_budget_bytes": 1 * limits.MIB,
    "reap_grace_ms": 4_000,
    "reap_tick_seconds": 1.0,
    "sweep_rows_max": 60,
    "sweep_tick_seconds": 3.0,
    "staged_lifetime_ms": 20_000,
    "scrub_cycle_ms": 20_000,
    "scrub_step_bytes": 64 * limits.KIB,
    "scrub_checkpoint_seconds": 3.0,
    "compaction_pause_seconds": 4.0,
    "compaction_step_bytes": 32 * limits.KIB,
    "reclaim_seconds": 2.0,
    "secrets_replaced_max": 2,
    "gc_look_seconds_max": 0.5,  # a first start looks before it knows how short a period is
}
PACKAGES = ("admin", "blobs", "consensus", "duties", "engine", "node", "operations", "peers")


class SeededSecrets:
    """Module `secrets`, from the dice of the node that asks."""

    def token_bytes(self, size: int) -> bytes:
        return HERE.get().dice.randbytes(size)

    def token_hex(self, size: int) -> str:
        return self.token_bytes(size).hex()


class FreeLocks:
    """Module `fcntl`: the lock of a process ends with it, so a simulated file is never locked."""

    def __getattr__(self, name: str) -> object:
        return getattr(fcntl, name)

    def flock(self, fd: int, operation: int) -> None:
        if fd < machine.FIRST_FD:
            fcntl.flock(fd, operation)


def _holes_at(folder: object) -> Holes:
    """A disk whose holes are not free passes for an unknown file system, so that holes are punched there too."""
    disk = machine.disk_of(folder)
    return Holes.FREE if disk is not None and disk.frees_holes else Holes.UNKNOWN


def _direct_block_bytes_at(folder: object) -> int:
    """An unknown file system gets no direct writes. A block is one sector, because blobs are small here."""
    return SECTOR_BYTES if _holes_at(folder) is Holes.FREE else 0


@dataclass(frozen=True, slots=True)
class SimulatedCalls(volume.DiskCalls):
    """`blobs.volume.DiskCalls` on a simulated disk."""

    write: object = machine.OS.pwritev
    sync: object = machine.OS.fdatasync
    allocate: object = machine.OS.posix_fallocate
    punch: object = machine.OS.punch
    unlink: object = machine.OS.unlink
    holes: object = _holes_at
    direct_block_bytes: object = _direct_block_bytes_at


class SimulatedHost(Host):
    """Each simulated file system is a drive."""

    def disk_of(self, path: Path) -> str:
        number = machine.OS.stat(nearest_existing(path)).st_dev
        return f"sim-{os.major(number)}-{os.minor(number)}"

    def is_rotational(self, path: Path) -> bool:
        return machine.disk_of(path).is_rotational

    def backing_of(self, real: Path) -> Backing:
        return Backing()

    def label_of(self, path: Path) -> DiskLabel:
        return DiskLabel()

    def monotonic(self) -> float:
        return trio.current_time()


@dataclass
class Patches:
    """What was exchanged, to be put back in reverse order."""

    done: list[tuple[object, str, object]] = field(default_factory=list)

    def set(self, holder: object, name: str, value: object) -> None:
        self.done.append((holder, name, getattr(holder, name)))
        setattr(holder, name, value)

    def undo(self) -> None:
        while self.done:
            holder, name, value = self.done.pop()
            setattr(holder, name, value)


def _stand_ins() -> dict[int, object]:
    """By the id of what each replaces in the modules of the product."""
    exchanged = {
        id(os): machine.OS,
        id(Path): machine.AnyPath,
        id(threading): threads.SimulatedThreading(),
        id(gc): SimpleNamespace(collect=lambda: 0),  # no iterator keeps a simulated store open
        id(time): threads.SimulatedTime(),
        id(shutil): machine.SimulatedShutil(),
        id(secrets): SeededSecrets(),
        id(fcntl): FreeLocks(),
        id(rocksdict.Rdict): rocks.Rdict,
        id(rocksdict.WriteBatch): rocks.WriteBatch,
        id(rocksdict.Checkpoint): rocks.Checkpoint,
        id(rocksdict.AccessType): rocks.AccessType,
        id(shared_cache): rocks.Options,  # or it would keep a simulated cache for the real indexes of later tests
        id(own_thread): lambda: nullcontext(in_thread),
        id(Worker): threads.Worker,
        id(Committer): threads.LoopCommitter,
        id(volume.DiskCalls): SimulatedCalls,
        **{id(real): few for real, few in partitions.EXCHANGED.items()},
    }
    for name in ("Options", "ReadOptions", "WriteOptions", "BlockBasedOptions", "Cache"):
        if hasattr(rocksdict, name):
            exchanged[id(getattr(rocksdict, name))] = rocks.Options
    return exchanged


@contextmanager
def installed(seed: int, outside: dict[str, object]) -> Iterator[Patches]:
    """`outside` replaces names of `node.life` and `node.running`: network, clock, chance, fronts."""
    patches = Patches()
    exchanged = _stand_ins()
    try:
        for module in product_modules():
            for name, value in list(vars(module).items()):
                if id(value) in exchanged:
                    patches.set(module, name, exchanged[id(value)])
        for name, value in outside.items():
            for module in (life, running, stamping):
                if hasattr(module, name):
                    patches.set(module, name, value)
        for name, value in LIMITS.items():
            patches.set(limits, name, value)
        for module, name, value in partitions.DERIVED:
            patches.set(module, name, value)
        patches.set(compressed, "FRAME_BYTES", limits.carried_bytes_max)  # two in a blob
        patches.set(trio.to_thread, "run_sync", threads.run_sync)
        patches.set(trio.lowlevel, "current_trio_token", threads.Token)
        patches.set(Index, "forget", _told_of(Index.forget))
        for holder, name, wrap in PROMISING:
            patches.set(holder, name, wrap(getattr(holder, name)))
        _hide_real_mounts(patches)
        patches.set(resident, "hold", lambda _: [])  # a simulated file cannot be mapped
        patches.set(identities, "_check_certificate", lambda _: None)
        for module, functions in ((pki, papers.PKI), (cluster_keys, papers.ENVELOPES)):
            for name, value in functions.items():
                patches.set(module, name, value)
        patches.set(store, "refuse_strange_records", lambda *_: None)  # simulated rows have no MANIFEST
        patches.set(store, "_guard_unnamed_files", lambda *_: None)
        patches.set(FileDisk, "peek_first_index", lambda _: None)  # which is all that it is compared with
        patches.set(_run, "_ALLOW_DETERMINISTIC_SCHEDULING", True)
        patches.set(_run, "_r", Random(seed))
        yield patches
    finally:
        patches.undo()
        machine.DISKS.clear()
        machine.OS.forget_files()
        rocks.ON_WRITE.clear()


def _hide_real_mounts(patches: Patches) -> None:
    patches.set(devices, "_text_of", lambda _: "")  # the tables of the real machine say nothing about these
    patches.set(space, "_file_system_of", lambda _, mounted: (mounted[0], ""))  # no cache outlasts a seed


def _told_of(forget: Callable[..., dict[Digest, object]]) -> Callable[..., object]:
    """Report every blob that a node forgets to the checkers."""

    def wrapped(index: Index, *digests: Digest) -> object:
        found = forget(index, *digests)
        host = HERE.get()
        for digest in found if host is not None else ():
            host.laws.forgot(host, digest)
        return found

    return wrapped


def _noting_writes(write: Callable[[MirroredJournal, Work], None]) -> Callable[[MirroredJournal, Work], None]:
    def wrapped(disk: MirroredJournal, work: Work) -> None:
        write(disk, work)
        HERE.get().promises.wrote(work)

    return wrapped


def _noting_resets(reset: Callable[[MirroredJournal, int, int], None]) -> Callable[[MirroredJournal, int, int], None]:
    def wrapped(disk: MirroredJournal, index: int, term: int) -> None:
        promises = HERE.get().promises
        promises.resets(index, term)
        reset(disk, index, term)
        promises.was_reset()

    return wrapped


def _noting_loads(load: Callable[[MirroredJournal], Loaded]) -> Callable[[MirroredJournal], Loaded]:
    def wrapped(disk: MirroredJournal) -> Loaded:
        found = load(disk)
        HERE.get().promises.loaded(found)
        return found

    return wrapped


def _noting_journals_put_aside(put_aside: Callable[[object], None]) -> Callable[[object], None]:
    def wrapped(data: object) -> None:
        HERE.get().promises.put_aside()
        put_aside(data)

    return wrapped


def _noting_puts(put: Callable[..., Awaitable[None]]) -> Callable[..., Awaitable[None]]:
    async def wrapped(blobs: BlobStore, digest: Digest, data: object, touch: GcEpoch, disks_min: int = 1) -> None:
        host, owed = HERE.get(), HERE.get().copies_owed()
        await put(blobs, digest, data, touch, disks_min)
        host.promises.held(digest, touch)
        host.laws.held(host, digest, owed)

    return wrapped


def _noting_batches(put_many: Callable[..., Awaitable[None]]) -> Callable[..., Awaitable[None]]:
    async def wrapped(blobs: BlobStore, batch: Sequence[tuple[Digest, bytes]], *rest: object) -> None:
        host, owed = HERE.get(), HERE.get().copies_owed()
        await put_many(blobs, batch, *rest)
        for digest, _ in batch:
            host.laws.held(host, digest, owed)

    return wrapped


def _noting_answers(have: Callable[..., Awaitable[bool]]) -> Callable[..., Awaitable[bool]]:
    async def wrapped(blobs: BlobStore, digest: Digest, touch: GcEpoch, disks_min: int = 1) -> bool:
        host, owed = HERE.get(), HERE.get().copies_owed()
        found = await have(blobs, digest, touch, disks_min)
        if found:
            host.promises.held(digest, touch)
            host.laws.held(host, digest, owed)
        return found

    return wrapped


def _noting_deletions(forget: Callable[..., bool]) -> Callable[..., bool]:
    def wrapped(blobs: BlobStore, digest: Digest, touch_max: GcEpoch) -> bool:
        host, was_held = HERE.get(), blobs.holds(digest)
        gone = forget(blobs, digest, touch_max)
        if gone and was_held and digest not in host.laws.rotten.get(host.id, set()):
            host.promises.forgot(digest, touch_max)
        return gone

    return wrapped


PROMISING = (
    (MirroredJournal, "write", _noting_writes),
    (MirroredJournal, "reset", _noting_resets),
    (MirroredJournal, "load", _noting_loads),
    (rebirth, "put_aside", _noting_journals_put_aside),
    (BlobStore, "put", _noting_puts),
    (BlobStore, "put_many", _noting_batches),
    (BlobStore, "have", _noting_answers),
    (BlobStore, "forget", _noting_deletions),
)


def product_modules() -> list[ModuleType]:
    for package in PACKAGES:
        folder = importlib.import_module(f"mys3d.{package}")
        for found in pkgutil.walk_packages(folder.__path__, f"mys3d.{package}."):
            importlib.import_module(found.name)
    return [sys.modules[name] for name in sorted(sys.modules) if name.split(".")[0] == mys3d.__name__]
