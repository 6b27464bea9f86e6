"""Builders of shards. The store does not decode them, so their bytes are arbitrary."""

import os
import random
import signal
import subprocess
import sys
from pathlib import Path

from mys3d.blobs import record
from mys3d.blobs.identity import FORMAT_WITH_SHARDS
from mys3d.blobs.store import BlobStore, Folder
from mys3d.model.digest import digest_of, piece_digests
from mys3d.model.shards import DirectoryId, Shard, ShardAt


def shard_of(seed: int, number: int, length: int = 80_000) -> Shard:
    data = random.Random(seed * 128 + number).randbytes(length)
    return Shard(digest_of(b"blob %d" % seed), number, data, piece_digests([data], length))


def at(shard: Shard, directory: DirectoryId) -> ShardAt:
    return ShardAt(shard.digest, shard.number, directory)


def rot_shard(blobs: BlobStore, where: ShardAt, *, in_header: bool = False) -> None:
    """Flip one bit of a held shard, a day after it was last verified."""
    directory = next(directory for directory in blobs.directories if directory.name == where.directory)
    key = record.shard_key(where.digest, where.number)
    place = directory.lookups.find(key)
    assert place is not None
    fd = directory.storage.shelf[place.volume].fd
    offset = place.offset + (5 if in_header else record.header_bytes(place.length) + place.length - 1)
    os.pwrite(fd, bytes([os.pread(fd, 1, offset)[0] ^ 1]), offset)
    directory.reads._verified_shards.discard(key)


WRITER = """
import itertools, os, sys, trio
from pathlib import Path
from mys3d.blobs.store import BlobStore, Folder
from tests.blobs.sharded import shard_of

async def write(blobs, seeds):
    for seed in seeds:
        await blobs.shards.put([(blobs.directories[n % 2].name, shard_of(seed, n, 512 * 1024)) for n in range(4)], 1)
        os.write(1, b"%d\\n" % seed)

async def main():
    seeds = itertools.count(int(sys.argv[2]))
    async with BlobStore([Folder(Path(sys.argv[1], name)) for name in "ab"], b"cluster of tests") as blobs:
        async with trio.open_nursery() as nursery:
            for _ in range(4):
                nursery.start_soon(write, blobs, seeds)

trio.run(main)
"""


def seeds_before_a_kill(folder: Path, first: int, count: int) -> list[int]:
    command, root = [sys.executable, "-c", WRITER, str(folder), str(first)], Path(__file__).parents[2]
    with subprocess.Popen(command, stdout=subprocess.PIPE, cwd=root) as process:
        lines = [process.stdout.readline() for _ in range(count)]
        process.send_signal(signal.SIGKILL)
        return [int(line) for line in (*lines, *process.stdout)]


async def check_written(folder: Path, seeds: list[int]) -> None:
    """Every shard that the writer has acknowledged is held, in a directory that older releases refuse."""
    async with BlobStore([Folder(folder / name) for name in "ab"], b"cluster of tests") as blobs:
        assert [directory.storage.identity.format for directory in blobs.directories] == [FORMAT_WITH_SHARDS] * 2
        for shard in (shard_of(seed, number, 512 * 1024) for seed in seeds for number in range(4)):
            assert await blobs.shards.read_whole(shard.digest, shard.number) == shard
