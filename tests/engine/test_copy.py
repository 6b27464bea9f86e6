"""Copies add a reference to a body, and are retried when the source changes."""

import hashlib
import zlib
from collections.abc import Awaitable, Callable
from dataclasses import replace
from random import Random
from typing import Any

import pytest

from mys3d import limits
from mys3d.engine.budget import BufferBudget
from mys3d.engine.copy import Description, Known, Place, copy_object, hash_body, rename_object, store_range
from mys3d.engine.get import read_body
from mys3d.errors import Reason, Rejected, S3Error, Unavailable
from mys3d.model.body import BlobRef, InlineBlobs, StagedBody
from mys3d.model.buckets import Versioning
from mys3d.model.digest import digest_of
from mys3d.model.names import NULL_VERSION, BodyId, GcEpoch, ObjectKey, VersionId
from mys3d.model.objects import Checksum, Content, Version
from mys3d.registry import queries
from mys3d.registry.commands import DeleteObject, Precondition, PutObject, SetVersioning

MakeGrid = Callable[[int], Awaitable[Any]]
OTHER = Content("text/css")


@pytest.fixture
async def grid(make_grid: MakeGrid) -> Any:
    found = await make_grid(1)
    epoch = queries.layout(found[0].ports.registry.view()).epoch
    found.epoch = epoch
    blob = await found.hold(b"data", [0])
    await found[0].ports.registry.propose(command(found, "a", blob))
    return found


def command(grid: Any, key: str, blob: Any, etag: str = "e") -> PutObject:
    body = InlineBlobs((blob,))
    return PutObject(
        grid.bucket, ObjectKey(key), blob.length, etag, body, Content("text/plain"), (), grid.epoch, GcEpoch(99)
    )


def place(grid: Any, key: str) -> Place:
    return Place(grid.bucket, ObjectKey(key))


async def same(_: Version) -> Description:
    return Description()


async def otherwise(_: Version) -> Description:
    return Description(OTHER, (Checksum("CRC32", b"abcd"),))


def live(grid: Any, key: str) -> Version | None:
    return queries.live(grid[0].ports.registry.view(), grid.bucket, ObjectKey(key))


async def test_a_copy_has_the_body_and_content_of_its_source(grid: Any) -> None:
    source, _ = await copy_object(grid[0].ports, place(grid, "a"), place(grid, "b"), same)
    copied = live(grid, "b")
    assert copied is not None
    assert (copied.body, copied.etag, copied.size, copied.content) == (
        source.body,
        source.etag,
        source.size,
        source.content,
    )
    assert copied.id > source.id


async def test_a_copy_may_say_something_else_of_its_bytes(grid: Any) -> None:
    await copy_object(grid[0].ports, place(grid, "a"), place(grid, "a"), otherwise)
    copied = live(grid, "a")
    assert copied is not None
    assert (copied.content, copied.size, copied.checksums) == (OTHER, 4, (Checksum("CRC32", b"abcd"),))


async def test_a_missing_source_is_reported(grid: Any) -> None:
    with pytest.raises(Rejected) as refused:
        await copy_object(grid[0].ports, place(grid, "nothing"), place(grid, "b"), same)
    assert refused.value.reason is Reason.SOURCE_CHANGED


async def test_a_source_that_the_client_does_not_want_is_not_copied(grid: Any) -> None:
    async def refuse(_: Version) -> Description:
        raise S3Error("PreconditionFailed")

    with pytest.raises(S3Error):
        await copy_object(grid[0].ports, place(grid, "a"), place(grid, "b"), refuse)
    assert live(grid, "b") is None


async def test_a_condition_on_the_target_is_decided_by_the_rules(grid: Any) -> None:
    await copy_object(grid[0].ports, place(grid, "a"), place(grid, "b"), same)
    with pytest.raises(Rejected) as refused:
        await copy_object(grid[0].ports, place(grid, "a"), place(grid, "b"), same, Precondition(if_none_match="*"))
    assert refused.value.reason is Reason.PRECONDITION_FAILED


class Meddling:
    """A registry in which something happens between the look at a source and the copy."""

    def __init__(self, registry: Any, meddle: Callable[[], Awaitable[Any]], times: int) -> None:
        self._registry, self._meddle, self.left = registry, meddle, times

    def __getattr__(self, name: str) -> Any:
        return getattr(self._registry, name)

    async def propose(self, command: Any) -> Any:
        if self.left:
            self.left -= 1
            await self._meddle()
        return await self._registry.propose(command)


def meddled(grid: Any, times: int, meddle: Callable[[], Awaitable[Any]]) -> Any:
    return replace(grid[0].ports, registry=Meddling(grid[0].ports.registry, meddle, times))


async def test_a_source_that_changes_meanwhile_is_looked_at_again(grid: Any) -> None:
    newer = await grid.hold(b"newer", [0])

    async def overwrite() -> None:
        await grid[0].ports.registry.propose(command(grid, "a", newer))

    seen: list[int] = []

    async def see(version: Version) -> Description:
        seen.append(version.size)
        return Description()

    await copy_object(meddled(grid, 1, overwrite), place(grid, "a"), place(grid, "b"), see)
    assert seen == [4, 5]
    copied = live(grid, "b")
    assert copied is not None
    assert copied.size == 5


async def test_a_source_that_is_deleted_meanwhile_is_reported(grid: Any) -> None:
    async def remove() -> None:
        await grid[0].ports.registry.propose(DeleteObject(grid.bucket, ObjectKey("a")))

    with pytest.raises(Rejected) as refused:
        await copy_object(meddled(grid, 1, remove), place(grid, "a"), place(grid, "b"), same)
    assert refused.value.reason is Reason.SOURCE_CHANGED


async def test_a_source_that_never_rests_is_given_up(grid: Any) -> None:
    blob = await grid.hold(b"again", [0])

    async def overwrite() -> None:
        await grid[0].ports.registry.propose(command(grid, "a", blob))

    with pytest.raises(Unavailable, match="changed"):
        await copy_object(
            meddled(grid, limits.commit_retries_max + 1, overwrite), place(grid, "a"), place(grid, "b"), same
        )


async def anything(_source: Version, _replaced: Version | None) -> None:
    return None


async def test_a_renamed_object_has_one_key(grid: Any) -> None:
    before = live(grid, "a")
    await rename_object(grid[0].ports, place(grid, "a"), place(grid, "b"), anything)
    after = live(grid, "b")
    assert live(grid, "a") is None
    assert before is not None
    assert after is not None
    assert (after.body, after.modified_at) == (before.body, before.modified_at)


async def test_both_keys_of_a_rename_are_looked_at_again_when_they_change(grid: Any) -> None:
    blob = await grid.hold(b"newer", [0])

    async def put() -> None:
        await grid[0].ports.registry.propose(command(grid, "b", blob))

    seen: list[tuple[int, int]] = []

    async def accept(source: Version, replaced: Version | None) -> None:
        seen.append((source.size, -1 if replaced is None else replaced.size))

    await rename_object(meddled(grid, 1, put), place(grid, "a"), place(grid, "b"), accept)
    assert seen == [(4, -1), (4, 5)]
    assert live(grid, "a") is None


async def test_a_source_that_is_missing_is_not_renamed(grid: Any) -> None:
    with pytest.raises(Rejected) as refused:
        await rename_object(grid[0].ports, place(grid, "nothing"), place(grid, "b"), anything)
    assert refused.value.reason is Reason.SOURCE_CHANGED


async def test_keys_that_never_rest_are_not_renamed(grid: Any) -> None:
    blob = await grid.hold(b"again", [0])

    async def overwrite() -> None:
        await grid[0].ports.registry.propose(command(grid, "a", blob))

    with pytest.raises(Unavailable, match="changed"):
        await rename_object(
            meddled(grid, limits.commit_retries_max + 1, overwrite), place(grid, "a"), place(grid, "b"), anything
        )
    assert live(grid, "b") is None


async def test_a_version_that_is_not_visible_is_copied_when_it_is_named(grid: Any) -> None:
    registry = grid[0].ports.registry
    await registry.propose(SetVersioning(grid.bucket, Versioning.ENABLED))
    blob = await grid.hold(b"newer", [0])
    newer = (await registry.propose(command(grid, "a", blob, etag="newer"))).detail.version
    source, _ = await copy_object(grid[0].ports, place(grid, "a"), place(grid, "b"), same, version=NULL_VERSION)
    assert (source.is_null, live(grid, "b").etag) == (True, "e")
    await copy_object(grid[0].ports, place(grid, "a"), place(grid, "b"), same, version=newer)
    assert live(grid, "b").etag == "newer"
    marker = (await registry.propose(DeleteObject(grid.bucket, ObjectKey("a")))).detail.marker
    for version in (marker, VersionId(10**6)):
        with pytest.raises(Rejected, match="there is no source"):
            await copy_object(grid[0].ports, place(grid, "a"), place(grid, "b"), same, version=version)
    with pytest.raises(Rejected, match="there is no source"):
        await copy_object(grid[0].ports, place(grid, "a"), place(grid, "b"), same)


NO_HASHES: frozenset[str] = frozenset()
KNOWN = Known(b"m" * 16, {"crc32": b"1234"})


async def source(grid: Any, count: int = 4, size: int = 10) -> tuple[InlineBlobs, bytes]:
    """A body of blobs on every node, and its bytes."""
    texts = [Random(number).randbytes(size) for number in range(count)]
    blobs = tuple([await grid.hold(text, range(len(grid.nodes))) for text in texts])
    return InlineBlobs(blobs), b"".join(texts)


async def read(grid: Any, body: Any, size: int) -> bytes:
    return b"".join([bytes(piece) async for piece in read_body(grid[0].ports, body, 0, size)])


@pytest.mark.parametrize(("start", "stop"), [(0, 40), (10, 30), (5, 35), (3, 7), (0, 0), (19, 21), (10, 11)])
@pytest.mark.parametrize("known", [KNOWN, None])
async def test_a_range_is_named_and_only_cut_blobs_are_new(
    make_grid: MakeGrid, start: int, stop: int, known: Known | None
) -> None:
    grid = await make_grid(3)
    body, data = await source(grid)
    budget = BufferBudget()
    stored = await store_range(grid[0].ports, budget, body, start, stop, frozenset({"sha1"}), known)
    assert isinstance(stored.body, InlineBlobs)
    assert (stored.size, await read(grid, stored.body, stored.size)) == (stop - start, data[start:stop])
    new = [blob for blob in stored.body.blobs if blob not in body.blobs]
    cuts = {offset for offset in (start, stop) if offset % 10}
    assert len(new) <= len(cuts)
    assert all(len(grid.holders(blob)) == 3 for blob in stored.body.blobs)
    assert budget.free_bytes == limits.buffer_budget_bytes
    if known is None:
        assert stored.md5 == hashlib.md5(data[start:stop]).digest()
        assert stored.hashes == {"sha1": hashlib.sha1(data[start:stop]).digest()}
    else:
        assert (stored.md5, stored.hashes) == (known.md5, known.hashes)


async def test_nothing_is_read_where_everything_is_known(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    body, _ = await source(grid)
    for node in grid.nodes:
        node.blobs.read = None  # any read fails
    stored = await store_range(grid[0].ports, BufferBudget(), body, 0, 40, NO_HASHES, KNOWN)
    assert stored.body == body


async def test_many_blobs_are_staged(make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "extent_blobs_max", 3)
    monkeypatch.setattr(limits, "inline_blobs_max", 2)
    grid = await make_grid(1)
    body, data = await source(grid, count=7)
    stored = await store_range(grid[0].ports, BufferBudget(), body, 1, 69, NO_HASHES, None)
    assert isinstance(stored.body, StagedBody)
    assert stored.body.blobs_count == 7
    assert await read(grid, stored.body, 68) == data[1:69]
    few = await store_range(grid[0].ports, BufferBudget(), body, 0, 20, NO_HASHES, None)
    assert isinstance(few.body, InlineBlobs)


async def test_a_source_that_no_node_holds_cannot_become_a_part(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "extent_blobs_max", 2)
    grid = await make_grid(1)
    body, _ = await source(grid, count=3)
    lost = InlineBlobs((*body.blobs, BlobRef(body.blobs[0].digest[::-1], 10)))
    budget = BufferBudget()
    for known in (KNOWN, None):
        with pytest.raises(Unavailable, match="no holder answered"):
            await store_range(grid[0].ports, budget, lost, 0, 40, NO_HASHES, known)
    assert budget.free_bytes == limits.buffer_budget_bytes
    view = grid[0].ports.registry.view()
    assert len(queries.bodies_dead(view, 2**62)) == 2
    assert queries.bodies_expired(view, 2**62) == []


async def test_a_reaped_source_cannot_become_a_part(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    with pytest.raises(Unavailable, match="removed and reaped"):
        await store_range(grid[0].ports, BufferBudget(), StagedBody(BodyId(99), 3), 0, 9, NO_HASHES, None)


async def test_every_byte_counts_once_and_in_order(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    datas = [b"a" * limits.hash_batch_bytes, b"bc", b"d" * (limits.read_piece_bytes + 1)]
    body = InlineBlobs(tuple([await grid.hold(data, [0]) for data in datas]))
    whole = b"".join(datas)
    assert await hash_body(read_body(grid[0].ports, body, 0, len(whole)), "sha256") == hashlib.sha256(whole).digest()
    crc = await hash_body(read_body(grid[0].ports, body, 0, len(whole)), "crc32")
    assert crc == zlib.crc32(whole).to_bytes(4, "big")


async def test_no_bytes_have_a_checksum_too(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    assert (
        await hash_body(read_body(grid[0].ports, InlineBlobs(()), 0, 0), "sha1")
        == hashlib.sha1(usedforsecurity=False).digest()
    )


async def test_bytes_that_no_node_holds_have_no_hash(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    body = InlineBlobs((BlobRef(digest_of(b"gone"), 4),))
    with pytest.raises(Unavailable):
        await hash_body(read_body(grid[0].ports, body, 0, 4), "sha1")
