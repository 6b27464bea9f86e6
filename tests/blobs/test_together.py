"""Many blobs are read in one step for each disk, and whatever is wrong is left out without a diagnosis."""

import random
import threading

import pytest

from mys3d import limits
from mys3d.blobs.reader import Reader
from mys3d.blobs.store import BlobStore
from mys3d.erasure.shards import encode
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of
from mys3d.model.shards import ShardAt
from tests.blobs.hard_disks import hard_disks
from tests.blobs.machine import EPOCH, Machine
from tests.blobs.sharded import rot_shard

DATA = [random.Random(seed).randbytes(limits.coded_bytes_min + 1000 * seed) for seed in range(4)]
BLOBS = {BlobRef(digest_of(data), len(data)): data for data in DATA}
DIGESTS = [blob.digest for blob in BLOBS]


async def put_all(store: BlobStore) -> None:
    for blob, data in BLOBS.items():
        shards = encode(blob, data, range(12))
        await store.shards.put([(store.directories[each.number % 3].name, each) for each in shards], EPOCH)


async def test_it_gives_what_single_reads_give_with_one_thread_for_each_disk(tmp_path, monkeypatch):
    async with hard_disks(tmp_path).started("abc") as store:
        await put_all(store)
        absent, hops = BlobRef(digest_of(b"absent"), 600_000), []
        each = {digest: list(await store.shards.fingerprints(digest)) for digest in (*DIGESTS[1:], absent.digest)}
        for threads in (directory.threads for directory in store.directories):
            monkeypatch.setattr(threads, "run", lambda *a, real=threads.run, **k: hops.append(1) or real(*a, **k))
        found = await store.shards.read_together([*BLOBS, absent], list(each))
        assert (found.blobs, found.fingerprints, len(hops)) == (BLOBS, each, 3)
        assert [len(records) for records in each.values()] == [12, 12, 12, 0]


@pytest.mark.parametrize("in_header", [False, True])
async def test_damage_is_left_out_and_not_quarantined(tmp_path, in_header):
    async with hard_disks(tmp_path).started("abc") as store:
        await put_all(store)
        rot_shard(store, rotten := ShardAt(DIGESTS[0], 4, store.directories[1].name), in_header=in_header)
        found = await store.shards.read_together(list(BLOBS), DIGESTS)
        expected = ([], []) if in_header else (list(BLOBS)[1:], DIGESTS)
        assert (list(found.blobs), list(found.fingerprints)) == expected
        assert store.shards.holds(rotten)


async def test_nothing_is_returned_while_the_thread_of_a_slow_disk_may_still_write(tmp_path, monkeypatch):
    release, real = threading.Event(), Reader.fill_unverified

    def fill_and_hang(reader, run):
        real(reader, run)
        if reader is store.directories[0].reads.reader and run.key.startswith(DIGESTS[-1]):
            release.wait()

    async with Machine(tmp_path).started("abc") as store:
        await put_all(store)
        monkeypatch.setattr(Reader, "fill_unverified", fill_and_hang)
        monkeypatch.setattr(limits, "disk_stalled_seconds", 0.2)
        try:
            assert await store.shards.read_together(list(BLOBS), DIGESTS) == ({}, {})
        finally:
            release.set()
