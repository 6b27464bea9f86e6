"""The two sources of an export: a backup, and stopped nodes.        Floor: backup. Called by: cli.

Law: a source is only read. Damage to one of its files costs only the objects that need that file.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate, groupby
from operator import itemgetter
from pathlib import Path
from typing import Final

from mys3d.backup import format as form
from mys3d.backup.catalog import Catalog
from mys3d.backup.contents import Contents
from mys3d.backup.export.inventory import TABLES, Inventory
from mys3d.backup.format import Manifest, Row
from mys3d.backup.manifests import readable_rows
from mys3d.backup.places import Folder, Place
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.names import Instant
from mys3d.node.offline.cluster import Record, StoppedNodes
from mys3d.registry import keys
from mys3d.registry.transaction import Reader


class SourceUnreachable(Exception):
    """The store with the backup does not answer any more, so the export cannot continue."""


# Returns bytes [start, stop) of a pack or volume; fewer if the file is shorter.
# Raises OSError if this file cannot be read, and SourceUnreachable if none can.
ReadRange = Callable[[str, int, int], bytes]


@dataclass(frozen=True, slots=True)
class Source:
    """A source whose metadata and blobs are listed in an inventory."""

    description: str
    changed_at: Instant  # the moment whose objects it has
    read: ReadRange
    doubts: Sequence[str] = ()  # why objects may be missing from its metadata
    openers: Sequence[bytes] | None = None  # the keys that open its key ring; None: root's secret key is needed


def load_backup(inventory: Inventory, place: Place, manifest: Manifest, warn: Callable[[str], None]) -> Source:
    """Raises Unavailable."""
    doubts: list[str] = []
    inventory.load_rows(_backup_rows(place, manifest, doubts.append))
    catalog = Catalog(place)
    for pack in catalog.packs():
        starts = accumulate((length for _, length in pack.blobs), initial=0)
        inventory.add_file(pack.file, zip((digest for digest, _ in pack.blobs), starts, strict=False))
    for file in catalog.lost_indexes:
        warn(f"{file} is damaged: the packs are searched for its blobs")
    if catalog.unindexed:
        _search_packs(inventory, catalog, place, manifest)
    if not manifest.has_blobs:
        warn(str(Message("export.metadata-only", name=manifest.name)))
    return Source(f"backup {manifest.name}", Instant(manifest.taken_at), _Files(place).read, doubts)


def load_nodes(inventory: Inventory, nodes: StoppedNodes, progress: Callable[[int, int], None]) -> Source:
    """`progress` gets the numbers of volumes read and of all volumes. Raises offline.Refused, Unavailable."""
    metadata = nodes.read_metadata(lambda rows: inventory.load_rows(_needed_rows(rows)))
    volumes = nodes.volumes()
    for count, path in enumerate(volumes):
        progress(count, len(volumes))
        shards: list[tuple[bytes, int, int]] = []
        inventory.add_shards(inventory.add_file(str(path), _blobs_of(nodes.records(path), shards.append)), shards)
    nodes.warn_of_absent_shards(inventory)
    read = _Files(Folder(Path("/"))).read
    return Source(f"the metadata in {metadata.directory}", metadata.changed_at, read, metadata.doubts, metadata.openers)


def _blobs_of(
    records: Iterable[Record], note_shard: Callable[[tuple[bytes, int, int]], None]
) -> Iterator[tuple[bytes, int]]:
    for each in records:
        if each.number is None:
            yield each.digest, each.data_start
        else:
            note_shard((each.digest, each.number, each.offset))


def _backup_rows(place: Place, manifest: Manifest, doubt: Callable[[str], None]) -> Iterator[Row]:
    """Unlike a restore, an export needs neither users nor settings, so it continues whichever files are lost."""
    lost = []
    for name in manifest.rows:
        rows = readable_rows(place, name)
        if rows is None:
            lost.append(form.place(form.ROWS, name))
        yield from rows or ()
    if lost:
        more = f" (and {len(lost) - 1:,} more)" if len(lost) > 1 else ""
        doubt(f"{lost[0]}{more} is missing or damaged: objects that it named can be neither exported nor listed")


def _search_packs(inventory: Inventory, catalog: Catalog, place: Place, manifest: Manifest) -> None:
    """Find the blobs that no index names. Packs are read only if the backup needs such blobs."""
    with Contents(place, manifest) as contents:
        catalog.take_trusted(contents.blobs)
        for file, located in groupby(catalog.locate(contents.blobs), key=itemgetter(0)):
            inventory.add_file(file, ((blob.digest, offset) for _, offset, blob, _ in located))


def _needed_rows(rows: Reader) -> Iterator[Row]:
    for table in TABLES:
        yield from rows.scan(*keys.stretch(table))


class _Files:
    """Tells a file that a store refuses from a store that is down."""

    def __init__(self, place: Place) -> None:
        self._place: Final = place
        self._refused: Final[dict[str, str]] = {}  # by file: its retries are not repeated for each blob

    def read(self, file: str, start: int, stop: int) -> bytes:
        if file in self._refused:
            raise OSError(self._refused[file])
        try:
            data = self._place.get_range(file, start, stop)
        except Unavailable as error:
            self._check_reachable()
            self._refused[file] = str(error)
            raise OSError(str(error)) from error
        if data is None:
            raise FileNotFoundError("the file is missing")
        return data

    def _check_reachable(self) -> None:
        try:
            self._place.get(form.HEAD)
        except Unavailable as error:
            raise SourceUnreachable(str(error)) from error
