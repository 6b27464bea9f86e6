"""What a batch does for its objects between their arrival and their commits."""

import trio

from mys3d import limits
from mys3d.errors import OutcomeUnknown
from mys3d.model.names import GcEpoch
from mys3d.objects import batch, decompressing
from mys3d.operations.dispatch import dispatch
from mys3d.operations.extensions import batch_upload
from mys3d.registry.commands import BumpGcEpoch
from tests.archives import EXTRACT, entry, s2_stream
from tests.operations import conftest
from tests.operations.extensions.test_batch_upload import GO_ON, TWO, interrupted, keys, upload

client, bucket = conftest.client, conftest.bucket


async def test_blobs_that_wait_for_their_commit_are_touched_in_each_epoch(bucket, monkeypatch, autojump_clock):
    ports, renewals, real = bucket.services.ports, [], batch.renewed

    async def renewed(ports, named):
        renewals.append(await real(ports, named))
        return renewals[-1]

    async def wait():
        for epoch in (2, 3):
            await ports.registry.propose(BumpGcEpoch(GcEpoch(epoch)))
            await trio.sleep(3 * batch.look_seconds(ports))

    monkeypatch.setattr(batch, "renewed", renewed)
    large = b"x" * (limits.batch_buffered_bytes_max + 1)
    assert (await interrupted(bucket, entry("large", large), wait)).status == 200
    assert [each.gc_epoch for each in renewals] == [2, 3]
    assert (await bucket("GET", "/photos/large")).body == large


async def test_a_commit_in_doubt_is_no_success_and_staged_bodies_are_dropped(bucket, monkeypatch):
    dropped = []

    async def commit(*_):
        raise OutcomeUnknown(bytes(16))

    async def abandon(_, body):
        dropped.append(body)

    monkeypatch.setattr(batch_upload, "commit", commit)
    monkeypatch.setattr(batch, "abandon", abandon)
    monkeypatch.setattr(limits, "batch_together_max", 1)
    assert (await upload(bucket, TWO, GO_ON)).code == "ServiceUnavailable"
    assert len(dropped) == 1, "the body whose commit is in doubt stays"


async def test_memory_is_bounded_for_one_upload_and_for_all(bucket, monkeypatch, autojump_clock):
    monkeypatch.setattr(limits, "batch_descriptions_bytes_max", 10_000)
    assert "too large" in (await upload(bucket, entry("a") * 10)).message
    await bucket.services.batches.shared.take(limits.batches_bytes_max)
    refused = await bucket("PUT", "/photos/t", TWO, EXTRACT)
    assert refused.code == "SlowDown" and "Nothing was stored" in refused.message
    assert await keys(bucket) == []


async def test_uploads_that_hold_memory_do_not_wait_for_those_that_want_some(bucket, monkeypatch, autojump_clock):
    async def at_once(work):  # virtual time would run on while a thread works
        return work()

    class Slow(conftest.Body):
        async def read(self):
            await trio.sleep(0.01)
            return await super().read()

    async def send(number):
        data = s2_stream(entry(f"k{number}", b"x"))
        request = bucket.signed("PUT", "/photos/t", data, EXTRACT)
        statuses.append((await dispatch(bucket.services, request, Slow(data[:10], data[10:]))).status)

    monkeypatch.setattr(decompressing, "in_turn", at_once)
    statuses = []
    async with trio.open_nursery() as nursery:
        for number in range(10):
            nursery.start_soon(send, number)
    assert statuses == [200] * 10
    assert bucket.services.batches.shared.free_bytes == limits.batches_bytes_max


async def test_uploads_that_outgrow_the_shared_memory_take_turns(bucket, monkeypatch, autojump_clock):
    class Slow(conftest.Body):
        async def read(self):
            await trio.sleep(0.1)
            return await super().read()

    async def send(number):
        pieces = [entry(f"k{number}/{at}") for at in range(6)]
        request = bucket.signed("PUT", "/photos/t", b"".join(pieces), EXTRACT)
        answers.append(await dispatch(bucket.services, request, Slow(*pieces)))

    monkeypatch.setattr(batch, "_RECORDS_BYTES", 3 << 20)  # so six entries weigh as much as 10,000
    answers = []
    async with trio.open_nursery() as nursery:
        for number in range(8):
            nursery.start_soon(send, number)
    assert [answer.status for answer in answers] == [200] * 8
    assert len(await keys(bucket)) == 48
    assert bucket.services.batches.shared.free_bytes == limits.batches_bytes_max
    assert bucket.services.batches.reserve.free_bytes == limits.batch_reserve_bytes
