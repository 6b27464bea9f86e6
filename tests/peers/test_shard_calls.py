"""The calls about shards, over TLS, over plain lanes and in the memory fake."""

import pytest

from mys3d import limits
from mys3d.erasure.shards import encode
from mys3d.errors import Damaged, Unavailable
from mys3d.model.copies import CopyState
from mys3d.model.shards import Shard, ShardAt, fingerprint_of
from mys3d.peers import shard_calls
from tests.coding import content, directory_id
from tests.peers.test_contract import pair  # noqa: F401 # a fixture

HERE = directory_id(1)
BLOB, DATA = content(1, limits.blob_bytes_max)
SHARDS = encode(BLOB, DATA, range(14))


async def test_shards_are_stored_confirmed_found_and_read(pair, room):  # noqa: F811 # the fixture
    held, remote = pair.services[room.B].shards, pair.one.shards_of(room.B)
    held.add(HERE)
    await remote.put([(HERE, shard) for shard in SHARDS], 3)
    asked = [ShardAt(BLOB.digest, 13, HERE), ShardAt(BLOB.digest, 14, HERE), ShardAt(BLOB.digest, 0, directory_id(2))]
    assert await remote.have(asked, 4) == (True, False, False)
    assert (held.touches[asked[0]], held.touches[ShardAt(BLOB.digest, 0, HERE)]) == (4, 3)
    assert await remote.read(BLOB.digest, 0, 5, 100_000) == DATA[5:100_000]
    assert await remote.read_whole(BLOB.digest, 9) == SHARDS[9]
    assert (await remote.read(BLOB.digest, 14, 0, 1), await remote.read_whole(BLOB.digest, 14)) == (None, None)

    held.damage(asked[0])
    found = await remote.find([BLOB.digest], examines=True)
    assert [each.state for each in found] == [CopyState.GOOD] * 13 + [CopyState.DAMAGED]
    held.damage(ShardAt(BLOB.digest, 1, HERE))
    with pytest.raises(Damaged):
        await remote.read(BLOB.digest, 1, 0, 1)
    with pytest.raises(Unavailable, match="not in service"):
        await remote.put([(directory_id(2), SHARDS[0])], 3)


async def test_a_shard_is_quarantined_by_its_fingerprint(pair, room):  # noqa: F811 # the fixture
    held, remote = pair.services[room.B].shards, pair.one.shards_of(room.B)
    held.add(HERE)
    await held.put([(HERE, shard) for shard in SHARDS[:2]], 3)
    first, second = await remote.fingerprints(BLOB.digest)
    assert first.fingerprint == fingerprint_of(SHARDS[0].pieces)
    await remote.quarantine(first)
    assert await remote.fingerprints(BLOB.digest) == (second,)


def payload(shard):
    return b"".join(shard_calls._with_heads([(HERE, shard)], 1))


@pytest.mark.parametrize(
    "wrong",
    [
        lambda: b"",
        lambda: b"\xff" * 9,
        lambda: payload(SHARDS[0])[:-1],
        lambda: payload(SHARDS[0]) + b"x",
        lambda: payload(Shard(b"short", 0, SHARDS[0].data, ())),
        lambda: payload(Shard(BLOB.digest, 128, SHARDS[0].data, ())),
        lambda: payload(Shard(BLOB.digest, 0, bytes(65_536), ())),
    ],
)
def test_a_malformed_push_is_refused(wrong):
    with pytest.raises(ValueError):  # each has its own text
        shard_calls._parse_shards(wrong())
