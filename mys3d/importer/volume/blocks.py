"""Read and verify the blocks of part files for all downloads from a volume.        Floor: importer. Called by: bodies.

Law: a block is returned only after it has matched its bitrot checksum. A failure of a block that was read ahead is
raised only to the download that asks for that block.
Thirty blocks are verified in little more time than one. So each batch has the next blocks of all waiting downloads,
and is filled up with those of the versions that were listed next.
"""

from collections import OrderedDict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from itertools import groupby

import trio

from mys3d import limits
from mys3d.importer.source import Unreadable
from mys3d.importer.volume import bitrot
from mys3d.importer.volume.files import Directory, Names, shown
from mys3d.importer.volume.stored import Part, Stored
from mys3d.messages import Message

Range = tuple[Part, int, int]  # with a start and a stop in it


@dataclass(frozen=True, slots=True)
class Block:
    path: Names
    offset: int
    size: int  # with its checksum
    has_checksum: bool
    wanted: slice = field(compare=False)  # of these bytes


def blocks_of(ranges: Iterable[Range], block_bytes: int) -> Iterator[Block]:
    """The blocks that hold these ranges of stored bytes. `block_bytes` is 0 for files without checksums."""
    step, head = (block_bytes, bitrot.CHECKSUM_BYTES) if block_bytes else (limits.minio_piece_bytes, 0)
    for part, start, stop in ranges:
        for at in range(start - start % step, stop, step):
            offset, size = part.offset + at + at // step * head, head + min(step, part.size - at)
            yield Block(part.path, offset, size, bool(head), slice(head + max(start - at, 0), head + stop - at))


@dataclass(frozen=True, slots=True, eq=False)
class _Request:
    block: Block
    following: Iterable[Block]


class Blocks:
    def __init__(self, open_top: Callable[[], AbstractContextManager[Directory]]) -> None:
        self._open_top = open_top
        self._turn = trio.Lock()
        self._requests: list[_Request] = []
        self._listed: deque[Stored] = deque(maxlen=limits.minio_batch_keys)
        self._ready: OrderedDict[Block, bytes | Unreadable] = OrderedDict()
        self._ready_bytes = 0
        self.downloads_count = 0

    def expect(self, stored: Stored) -> None:
        """This version was listed, and may be downloaded soon."""
        if stored.block_bytes and stored.inline is None and not stored.version.obstacle:
            self._listed.append(stored)

    def begin(self, stored: Stored) -> None:
        """This version is being downloaded, so those that were listed before it have begun or are not needed."""
        if stored.inline is None and any(listed is stored for listed in self._listed):
            while self._listed.popleft() is not stored:
                pass

    async def get(self, block: Block, following: Iterable[Block]) -> bytes:
        """Return the wanted bytes of a block. Raises Unreadable, Unavailable."""
        if block not in self._ready:
            request = _Request(block, following)
            self._requests.append(request)
            try:
                async with self._turn:
                    if block not in self._ready:
                        await self._load(self._batch(request))
                    return self._take(block)
            finally:
                self._requests.remove(request)
        return self._take(block)

    def _take(self, block: Block) -> bytes:
        content = self._ready.pop(block)
        self._ready_bytes -= block.size
        if isinstance(content, Unreadable):
            raise content
        return content[block.wanted]

    def _batch(self, first: _Request) -> list[Block]:
        batch: dict[Block, None] = {}
        room = limits.minio_verified_bytes_max

        def add(blocks: Iterable[Block], bytes_max: int) -> None:
            nonlocal room
            for block in blocks:
                if bytes_max <= 0 or room <= 0:
                    return
                bytes_max -= block.size
                if block not in self._ready and block not in batch:
                    batch[block] = None
                    room -= block.size

        share = limits.minio_ahead_bytes // 2 // max(self.downloads_count, 1)
        for request in (first, *self._requests):
            if request.block not in self._ready and request.block not in batch:
                add([request.block], 1)
                add(request.following, share if request.block.has_checksum else limits.minio_piece_bytes)
        while self._listed and sum(part.size for part in self._listed[0].parts) <= room and first.block.has_checksum:
            stored = self._listed.popleft()
            add(blocks_of([(part, 0, part.size) for part in stored.parts], stored.block_bytes), room)
        return list(batch)

    async def _load(self, batch: Sequence[Block]) -> None:
        self._evict(limits.minio_ahead_bytes - sum(block.size for block in batch))
        contents = await trio.to_thread.run_sync(self._verified, batch)
        self._ready.update(zip(batch, contents, strict=True))
        self._ready_bytes += sum(block.size for block in batch)

    def _evict(self, bytes_max: int) -> None:
        """The oldest blocks are those that no download has asked for."""
        while self._ready and self._ready_bytes > bytes_max:
            self._ready_bytes -= self._ready.popitem(last=False)[0].size

    def _verified(self, batch: Sequence[Block]) -> list[bytes | Unreadable]:
        """It blocks. Raises Unavailable."""
        contents: list[bytes | Unreadable] = []
        with self._open_top() as top:
            for path, of_file in groupby(batch, key=lambda block: block.path):
                contents += _read(top, path, list(of_file))
        pairs = enumerate(zip(batch, contents, strict=True))
        read = {index: data for index, (block, data) in pairs if block.has_checksum and isinstance(data, bytes)}
        for index, is_intact in zip(read, bitrot.are_intact(list(read.values())), strict=True):
            if not is_intact:
                contents[index] = Unreadable(
                    Message("import_volume.bitrot", path=shown(batch[index].path), offset=batch[index].offset)
                )
        return contents


def _read(top: Directory, path: Names, blocks: Sequence[Block]) -> list[bytes | Unreadable]:
    contents: list[bytes | Unreadable] = []
    try:
        with top.below(path[:-1]) as parent, parent.file(path[-1]) if parent else nullcontext() as file:
            if file is None:
                raise Unreadable(Message("import_volume.file-missing", path=shown(path)))
            contents.extend(file.read(block.offset, block.size) for block in blocks)
    except Unreadable as error:
        contents += [Unreadable(str(error))] * (len(blocks) - len(contents))
    return contents
