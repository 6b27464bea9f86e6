"""Which shards of some blobs this node holds, by one pass over its indexes.

The indexes are read after the rows that name the blobs, so a shard that is absent there was not merely written late.
An index entry does not prove that a shard is intact, so callers verify each shard that they rely on.
"""

from collections.abc import Sequence
from functools import partial
from itertools import groupby, repeat
from typing import Final, NamedTuple

from mys3d.duties.repair.shard_backlog import OwnSlot, ShardBacklog
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import Partition
from mys3d.model.shards import DirectoryId
from mys3d.ports import Ports

_Names = tuple[DirectoryId, ...]
_Bits = tuple[int, ...]  # of one blob: its `ShardNumbers` in each of the named directories


class Holding(NamedTuple):
    """Of one blob. Most blobs of a partition share theirs."""

    absent: tuple[OwnSlot, ...]  # of the wanted slots
    numbers: tuple[int, ...]  # of the shards in any directory in service


class Holdings:
    """For one scan. Each different holding is computed and kept once."""

    def __init__(self, ports: Ports, backlog: ShardBacklog) -> None:
        self._ports: Final = ports
        self._backlog: Final = backlog
        self._known: Final[dict[tuple[tuple[OwnSlot, ...], _Names], dict[_Bits, Holding]]] = {}

    async def of(self, blobs: Sequence[BlobRef]) -> list[Holding]:
        """`blobs` are a page of a walk. Raises Unavailable."""
        pages = [(each, list(its)) for each, its in groupby((blob.digest for blob in blobs), partition_of)]
        listed = await self._ports.registry.scan(partial(_listed, self._ports, pages)) if pages else []
        found: list[Holding] = []
        for (partition, _), (names, rows) in zip(pages, listed, strict=True):
            wanted = self._backlog.slots(partition).wanted
            known = self._known.setdefault((wanted, names), {})
            known.update({bits: _holding(wanted, names, bits) for bits in dict.fromkeys(rows) if bits not in known})
            found += map(known.__getitem__, rows)
        return found


def _listed(
    ports: Ports, pages: Sequence[tuple[Partition, list[Digest]]], _reader: object
) -> list[tuple[_Names, list[_Bits]]]:
    found: list[tuple[_Names, list[_Bits]]] = []
    for partition, digests in pages:
        held = ports.shards.numbers(partition, first=digests[0], last=digests[-1], is_held=True)
        columns = (map(each.get, digests, repeat(0)) for each in held.values())
        found.append((tuple(held), list(zip(*columns, strict=True)) if held else [()] * len(digests)))
    return found


def _holding(wanted: Sequence[OwnSlot], names: _Names, bits: _Bits) -> Holding:
    held, anywhere = dict(zip(names, bits, strict=True)), 0
    for each in bits:
        anywhere |= each
    absent = tuple(slot for slot in wanted if not held.get(slot.directory, 0) >> slot.number & 1)
    return Holding(absent, tuple(number for number in range(anywhere.bit_length()) if anywhere >> number & 1))
