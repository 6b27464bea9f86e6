"""What a run with erasure coding exchanges beyond `install`.        Floor: tests. Called by: run.

Every blob that does not travel in the log is large enough to be coded, and a shard has two pieces. The checkers hear of
each record that a directory writes, confirms or drops. During the storm a task is sometimes stalled between learning
something and acting on it, so that epochs, plans and forms change in between.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence

import trio

from mys3d import limits
from mys3d.blobs import reader
from mys3d.blobs.index import Index, Place
from mys3d.blobs.record import Key, shard_key
from mys3d.blobs.shards import StoreShards
from mys3d.blobs.store import BlobStore
from mys3d.consensus.consensus import Consensus
from mys3d.duties.gc import surplus
from mys3d.erasure import shards
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch
from mys3d.model.shards import ShardAt
from mys3d.ports.shards import Placed
from mys3d.registry.commands import ReportShards, SetForm
from mys3d.runtime.buffers import Buffers
from tests.simulation.install import Patches
from tests.simulation.threads import HERE

STALL_SECONDS_MAX = 3.0
PIECE_BYTES = 1 * limits.KIB
LIMITS = {
    "sub_digest_bytes": PIECE_BYTES,
    "coded_bytes_min": limits.data_shards_count * PIECE_BYTES + 1,
    "part_bytes_min": 1 * limits.KIB,
    "form_blobs_max": 6,
    "conversion_queue_max": 12,
    "conversion_look_seconds": 1.5,
    "gc_candidates_max": 8,
    "planning_seconds": 1.5,
    "planning_again_seconds": 5.0,
    "rescan_seconds_max": 10.0,
    "shard_write_pause_seconds": 3.0,
    "stranded_look_seconds": 5.0,
}


def install_coding(patches: Patches) -> None:
    for name, value in LIMITS.items():
        patches.set(limits, name, value)
    patches.set(reader, "_STRETCH", PIECE_BYTES)
    patches.set(shards, "_buffers", Buffers(4, PIECE_BYTES, limits.shard_buffer_bytes))
    for holder, name, wrap in _WATCHED:
        patches.set(holder, name, wrap(getattr(holder, name)))


def _noting_records(add: Callable[..., list[Place]]) -> Callable[..., list[Place]]:
    def wrapped(index: Index, records: Sequence[tuple[Key, Place]], position: object) -> list[Place]:
        replaced = add(index, records, position)
        HERE.get().laws.written.update((index._directory_id.hex(), key) for key, _ in records)
        return replaced

    return wrapped


def _noting_puts(put: Callable[..., Awaitable[None]]) -> Callable[..., Awaitable[None]]:
    async def wrapped(store: StoreShards, placed: Sequence[Placed], touch: GcEpoch) -> None:
        laws = HERE.get().laws
        await put(store, placed, touch)
        for directory, shard in placed:
            laws.confirmed(directory, shard_key(shard.digest, shard.number), touch)

    return wrapped


def _noting_answers(have: Callable[..., Awaitable[tuple[bool, ...]]]) -> Callable[..., Awaitable[tuple[bool, ...]]]:
    async def wrapped(store: StoreShards, asked: Sequence[ShardAt], touch: GcEpoch) -> tuple[bool, ...]:
        laws, answers = HERE.get().laws, await have(store, asked, touch)
        for at in (at for at, is_held in zip(asked, answers, strict=True) if is_held):
            laws.confirmed(at.directory, shard_key(at.digest, at.number), touch)
        return answers

    return wrapped


def _noting_dropped_shards(forget: Callable[..., list[ShardAt]]) -> Callable[..., list[ShardAt]]:
    def wrapped(store: StoreShards, asked: Sequence[ShardAt], touch_max: GcEpoch) -> list[ShardAt]:
        dropped = forget(store, asked, touch_max)
        for at in dropped:
            HERE.get().laws.dropped_shard(HERE.get(), at)
        return dropped

    return wrapped


def _noting_dropped_copies(forget: Callable[..., bool]) -> Callable[..., bool]:
    def wrapped(blobs: BlobStore, digest: Digest, touch_max: GcEpoch) -> bool:
        host = HERE.get()
        promised = host.promises.touches.get(digest, GcEpoch(0))
        if was_held := forget(blobs, digest, touch_max):
            host.laws.dropped_copy(host, digest, promised)
        return was_held

    return wrapped


def _stalling_proposals(propose: Callable[..., Awaitable[object]]) -> Callable[..., Awaitable[object]]:
    async def wrapped(consensus: Consensus, command: object, *rest: object, **named: object) -> object:
        if isinstance(command, SetForm | ReportShards):
            await _stall(0.25)
        elif getattr(command, "shards", None) is not None:
            await _stall(0.04)
        return await propose(consensus, command, *rest, **named)

    return wrapped


def _stalling_answers(ask: Callable[..., Awaitable[set[Digest]]]) -> Callable[..., Awaitable[set[Digest]]]:
    async def wrapped(ports: object, question: surplus.Question, blobs: object) -> set[Digest]:
        if question.is_full and "full-disks" in HERE.get().profile.features:
            HERE.get().laws.full_epochs.add((HERE.get().id, question.epoch))
        answers = await ask(ports, question, blobs)
        await _stall(0.04 if answers else 0.0)
        return answers

    return wrapped


async def _stall(chance: float) -> None:
    host = HERE.get()
    if host.laws.is_stormy() and host.dice.random() < chance:
        await trio.sleep(host.dice.uniform(0.0, STALL_SECONDS_MAX))


def _counting_decodings(decode: Callable[..., bytes]) -> Callable[..., bytes]:
    def wrapped(blob: BlobRef, found: Mapping[int, bytes]) -> bytes:
        if (host := HERE.get()) is not None and not found.keys() >= set(shards.DATA_NUMBERS):
            host.laws.counts["decoded from parity"] += 1
        return decode(blob, found)

    return wrapped


_WATCHED = (
    (Index, "add", _noting_records),
    (StoreShards, "put", _noting_puts),
    (StoreShards, "have", _noting_answers),
    (StoreShards, "forget", _noting_dropped_shards),
    (BlobStore, "forget", _noting_dropped_copies),
    (Consensus, "propose", _stalling_proposals),
    (surplus, "complete_ones", _stalling_answers),
    (shards, "decode", _counting_decodings),
)
