"""Removes the files that no backup needs.        Floor: backup. Called by: retention.

Law: needed blobs are written elsewhere first, then indexes are removed, then the packs that only those named. So after
an interruption every remaining backup is complete, and the next run finishes the removal. Whatever a damaged backup
might need stays, and a blob loses a copy only when its other copy was read.
"""

from collections.abc import Iterable
from itertools import chain
from typing import Final

import msgspec

from mys3d.backup import files
from mys3d.backup import format as form
from mys3d.backup.blob_list import BlobList
from mys3d.backup.catalog import Catalog
from mys3d.backup.files import Renew
from mys3d.backup.format import Manifest, Pack
from mys3d.backup.manifests import Backups, needed_blobs
from mys3d.backup.packs import Packing, write_index
from mys3d.backup.places import Place

_USED_MIN: Final = 0.5  # of a pack: with less, what is needed of it is written again and the pack goes


class Pruning:
    """One removal. No other run may be active in the destination. Every method raises Unavailable."""

    def __init__(
        self, place: Place, catalog: Catalog, renew: Renew, *, only_damaged: bool = False, repacks: bool = True
    ) -> None:
        """`renew` refreshes our lock. `only_damaged`: intact files stay, even if no backup needs them.

        Without `repacks`, a pack stays if any of its blobs is needed, so that only indexes are written.
        """
        self.held_for: Final[list[str]] = []  # backups of which it is not known what they need
        self.removed: Final[list[str]] = []  # files
        self._place: Final = place
        self._catalog: Final = catalog
        self._renew: Final = renew
        self._only_damaged: Final = only_damaged
        self._repacks: Final = repacks
        self._packing: Final = Packing(place)

    def run(self, backups: Backups) -> int:
        """Remove all that these backups do not need. Return how many bytes of blobs went."""
        unreadable, catalog = set[str](), self._catalog
        needed = BlobList(needed_blobs(self._place, backups.readable, self._renew, unreadable))
        self.held_for.extend(backups.unreadable)
        self.held_for.extend(each.name for each in backups.readable if not unreadable.isdisjoint(each.rows))
        held = self._held_files()
        if not self._repacks:
            self._remove_rows_and_marks(backups, held, set())  # this makes room for the indexes
        spare = self._spare_packs(needed, held)
        self._packing.write_pack()
        self._packing.write_index()
        keeps_unindexed = bool(self.held_for) or self._may_need_unindexed(backups)
        catalog.record_damage()
        indexes = self._rewrite_indexes(spare)
        if not keeps_unindexed:
            indexes += catalog.lost_indexes
            spare |= set() if self._only_damaged else catalog.unindexed
        for file in sorted(set(indexes) - self._packing.written):
            self._remove(files.both(file)[::-1])
            self.removed.append(file)
        self.removed.extend(sorted(spare - self._packing.written))
        self._remove(sorted(spare - self._packing.written))
        self._remove_rows_and_marks(backups, held, spare)
        gone = sum(catalog.sizes.get(file, 0) for file in spare - catalog.unindexed)
        return max(0, gone - self._packing.bytes)

    def _held_files(self) -> set[str]:
        """For each backup with unknown needs, the files that existed when that was noticed. Later ones may go."""
        held = set[str]()
        for file in map(_held_file, self.held_for):
            result = files.read(self._place, file)
            if result.is_usable:
                held.update(msgspec.json.decode(result.data.partition(b"\n")[0], type=list[str]))
                continue
            present = [*self._catalog.sizes, *self._catalog.damaged, *files.names_of_pairs(self._place, form.ROWS)]
            self._place.put(file, form.with_checksum(msgspec.json.encode(present)))
            held.update(present)
        lists = {file for file in self._place.names(form.HELD) if file == _held_file(form.name_of(file))}
        self._remove(lists - set(map(_held_file, self.held_for)))
        return held

    def _spare_packs(self, needed: BlobList, held: set[str]) -> set[str]:
        """Choose the packs that go, and write what is needed of them into new ones."""
        catalog, spare = self._catalog, set[str]()
        for pack in chain(catalog.trusted(), catalog.suspect()):
            used, is_damaged = _used(pack, needed), pack.file in catalog.damaged
            if pack.file in held or (not is_damaged and (self._only_damaged or _is_worth_keeping(pack, used))):
                continue
            if used and not self._repacks:
                continue
            blobs = [each for each in catalog.read(pack) if each[0].digest in used] if used else []
            if len(blobs) < len(used):
                continue  # it is damaged, and a backup needs those bytes: a later run may still repair it
            for blob, data in blobs:
                self._packing.add([blob], data)
            spare.add(pack.file)
            for digest, _ in pack.blobs:
                if digest not in used:
                    needed.flag(digest)  # if it is needed, then from an earlier pack
        return spare - self._last_copies(needed, spare)

    def _last_copies(self, needed: BlobList, spare: set[str]) -> set[str]:
        """Read the staying copies of blobs that lose a duplicate. Return the spare packs that are needed after all."""
        catalog, bad = self._catalog, set[bytes]()
        for pack in catalog.packs() if spare else ():
            is_unread = pack.file not in spare and pack.file not in catalog.verified
            if is_unread and (flagged := {digest for digest, _ in pack.blobs if needed.is_flagged(digest)}):
                bad |= flagged - {blob.digest for blob, _ in catalog.read(pack)}
        return (
            {pack.file for pack in catalog.packs() if any(digest in bad for digest, _ in pack.blobs)} if bad else set()
        )

    def _rewrite_indexes(self, spare: set[str]) -> list[str]:
        """Write the indexes that name spare packs again without them. Return those that are replaced."""
        replaced = []
        for file, packs in self._catalog.indexes():
            kept = [pack for pack in packs if pack.file not in spare]
            if kept != packs:
                replaced.append(file)
                if kept:
                    self._renew()
                    self._packing.written.add(write_index(self._place, kept))
        return replaced

    def _may_need_unindexed(self, backups: Backups) -> bool:
        """True when an index may be lost: a backup needs blobs that no indexed pack has intact."""
        if not (self._catalog.unindexed or self._catalog.lost_indexes):
            return False
        whole = [each for each in backups.readable if each.has_blobs]
        partial = (each for each in whole if each.lost)  # one by one: another backup may have what this one lacks
        return self._lacks_blobs([each for each in whole if not each.lost], set()) or any(
            self._lacks_blobs([each], set(each.lost)) for each in partial
        )

    def _lacks_blobs(self, manifests: list[Manifest], never_copied: set[str]) -> bool:
        def is_lacking() -> bool:
            self._catalog.take_available(needed, searches=False)
            return any(blob.digest.hex() not in never_copied for blob in needed.left())

        unreadable = set[str]()
        needed = BlobList(needed_blobs(self._place, manifests, self._renew, unreadable))
        if unreadable or is_lacking():
            return True
        needed.reset()
        for blob, _ in () if self._only_damaged else self._catalog.search(needed):
            needed.flag(blob.digest)  # it is about to lose this copy
        self._catalog.read_flagged(needed)
        return is_lacking()

    def _remove_rows_and_marks(self, backups: Backups, held: set[str], spare: set[str]) -> None:
        needed = held | {form.place(form.ROWS, name) for manifest in backups.readable for name in manifest.rows}
        rows = files.sizes_in(self._place, *files.both(form.ROWS))
        gone = [] if self._only_damaged else [file for file in rows if file.removeprefix(form.COPIES) not in needed]
        self._remove(gone)
        self.removed.extend(gone)
        staying = (rows.keys() | self._catalog.sizes.keys()) - {*gone, *spare}
        files.unmark(self._place, sorted(self._catalog.marked - staying), self._renew)

    def _remove(self, names: Iterable[str]) -> None:
        for name in names:
            self._renew()
            self._place.remove(name)


def spare_bytes(catalog: Catalog, needed: BlobList) -> int:
    """How many bytes of blobs a removal would free."""
    total = 0
    for pack in catalog.trusted():
        used = _used(pack, needed)
        if not _is_worth_keeping(pack, used):
            total += pack.size - _size(pack, used)
    return total


def _held_file(name: str) -> str:
    return f"{form.HELD}{name}.json"


def _used(pack: Pack, needed: BlobList) -> set[bytes]:
    """The blobs that are needed of it, without those that a pack before it has."""
    return {digest for digest, _ in pack.blobs if needed.take(digest)}


def _size(pack: Pack, only: set[bytes]) -> int:
    return sum(length for digest, length in pack.blobs if digest in only)


def _is_worth_keeping(pack: Pack, used: set[bytes]) -> bool:
    return _size(pack, used) >= _USED_MIN * pack.size
