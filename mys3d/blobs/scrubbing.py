"""One step of a scrub through the directories of a node, and the cursor at which the next step continues.

Invariant: the cursor of a directory passes only records that were verified. The directories are read one after the
other. But while a hard disk is read, the later ones follow it through the shards of the same blobs, because the scrub
then compares each blob with all its shards, and finds them in the page cache.
Source: docs/decisions/0117-hard-disks-are-read-in-order.md.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import trio

from mys3d import limits
from mys3d.blobs.index import Place
from mys3d.blobs.record import digest_in, is_shard, record_bytes
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.blobs.verify import END, Step, cursor_of, damaged_of, parse_cursor
from mys3d.errors import Unavailable
from mys3d.model.digest import Digest
from mys3d.ports import Verification

_SEPARATOR: Final = ";"  # after the cursor of the present directory come those of later ones that have followed it


class _At(NamedTuple):
    volume: int = 0
    offset: int = 0


async def verify(directories: Sequence[BlobDirectory], after: str, bytes_max: int) -> Verification:
    """As `Blobs.verify`."""
    cursors = [parse_cursor(text) for text in after.split(_SEPARATOR)]
    reached = {name: _At(volume, offset) for name, volume, offset in cursors}
    left = sorted((each for each in directories if each.name >= cursors[0][0]), key=lambda each: each.id)
    while left and left[0].offline is not None:
        del left[0]
    if not left:
        return Verification(None, 0, 0, ())
    at = {directory: reached.get(directory.name, _At()) for directory in left}
    first = left[0]
    followers = [each for each in left[1:] if _has_shards_on_hard_disk(each) and _has_shards_on_hard_disk(first)]
    step = await _step(first, at[first], min(bytes_max, limits.scrub_shards_bytes_max) if followers else bytes_max)
    steps = {first: step}
    if step.next_offset is None:
        del at[first]
    else:
        at[first] = _At(step.next_volume, step.next_offset)
    digests = list(dict.fromkeys(map(digest_in, step.shards)))

    async def follow(directory: BlobDirectory) -> None:
        if (until := await _end_of_shards(directory, at[directory], digests)) is not None:
            own = steps[directory] = await _step(
                directory, at[directory], limits.scrub_follow_factor * step.bytes_count, until
            )
            if directory.offline is None:
                at[directory] = until if own.next_offset is None else _At(own.next_volume, own.next_offset)

    async with trio.open_nursery() as nursery:
        for directory in followers if digests else ():
            nursery.start_soon(follow, directory)
    begun = (directory for index, directory in enumerate(at) if not index or any(at[directory]))
    return _summed(_SEPARATOR.join(cursor_of(directory.id, *at[directory]) for directory in begun) or None, steps)


async def _step(directory: BlobDirectory, at: _At, bytes_max: int, until: tuple[int, int] = END) -> Step:
    async with directory.long_read:
        return await directory.reads.verify(*at, bytes_max, until)


def _has_shards_on_hard_disk(directory: BlobDirectory) -> bool:
    return directory.is_hard_disk and directory.offline is None and directory.index.has_shards


async def _end_of_shards(directory: BlobDirectory, at: _At, digests: Sequence[Digest]) -> _At | None:
    """Where most shards of these blobs end. None: the cursor is past them.

    Those that compaction or repair has put elsewhere are left out, or they would lead the cursor away from the others.
    """
    places: list[Place] = []
    with suppress(Unavailable):  # it does not follow, and is read in its own turn
        places = sorted(place for _, place in await directory.lookups.shards_of(digests))
    if not places or _At((middle := places[len(places) // 2]).volume, middle.offset) < at:
        return None
    reach = middle.offset + limits.scrub_shards_bytes_max
    last = max(place for place in places if place.volume == middle.volume and place.offset <= reach)
    return _At(last.volume, last.offset + record_bytes(last.length))


def _summed(after: str | None, steps: dict[BlobDirectory, Step]) -> Verification:
    every = sorted(steps.items(), key=lambda each: each[0].id)
    return Verification(
        after,
        sum(step.blobs_count for _, step in every),
        sum(step.bytes_count for _, step in every),
        tuple(blob for _, step in every for blob in damaged_of(step.bad)),
        tuple(each.shard_at(bad.key) for each, step in every for bad in step.bad if is_shard(bad.key)),
        tuple(each.shard_at(key) for each, step in every for key in step.shards),
    )
