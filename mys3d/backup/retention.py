"""Decides which backups `--keep` removes.        Floor: backup. Called by: cli.

Law: a backup is removed only when a newer one stays that is at least as good: it is complete, and everything that it
needs beyond the removed one was read or written in this run. Backups that are known to be incomplete do not count, and
neither do those of another series, or those that are dated before the one that would be removed.
"""

import base64
import errno
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import Final

from mys3d.backup import files, series
from mys3d.backup import format as form
from mys3d.backup.blob_list import BlobList
from mys3d.backup.catalog import Catalog
from mys3d.backup.contents import Contents, named_blobs
from mys3d.backup.files import Renew
from mys3d.backup.format import Manifest, NewerBackup
from mys3d.backup.lock import locked
from mys3d.backup.manifests import Backups, backups_in, manifests_in, needed_blobs
from mys3d.backup.places import Place
from mys3d.backup.pruning import Pruning, spare_bytes
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.rotation import Dates, Successors, old_enough, on_schedule
from mys3d.registry.transaction import Reader


@dataclass(frozen=True, slots=True)
class Removal:
    """What was removed, or would be."""

    removed: list[str]  # names of backups
    removed_bytes: int  # of blobs
    waits_for: str = ""  # another run in the same destination: blobs stay until the next run
    damaged: tuple[str, ...] = ()  # files that turned out to be damaged: the next backup replaces them
    held_for: tuple[str, ...] = ()  # damaged backups, for which everything stays that they might need
    cleared: tuple[str, ...] = ()  # all files that were removed
    is_new_complete: bool = True  # False: the backup that was just made needs damaged files
    dated_later: tuple[str, ...] = ()  # backups that stay only because the newer ones have earlier dates


def keep_newest(place: Place, made: Manifest, keep: int, verified: Collection[str] = ()) -> Removal:
    """Remove all backups like `made` but the newest good ones, and what only they needed.

    `verified`: packs that this run has read or written. While others copy, only manifests go: copying relies on packs,
    and the run that ends last removes those. Raises Unavailable, NewerBackup.
    """
    with locked(place, "removing") as lock:
        if others := lock.others("removing"):
            return Removal([], 0, others[0])
        was_busy = bool(lock.others())
        backups = _all_known(place, lock.renew)
        if made not in backups.readable:  # if it is gone, the --keep of another run has left a backup in its place
            is_gone = made.name not in manifests_in(place)
            return Removal([], 0, damaged=() if is_gone else (form.manifest_file(made.name),), is_new_complete=is_gone)
        catalog = Catalog(place, lock.renew)
        catalog.verified.update(file for file in verified if file not in catalog.damaged)
        known = set(catalog.damaged)
        judge = _Judge(place, catalog, lock.renew)
        names = judge.outdated(backups, made, keep)
        is_complete = judge.seems_good(made)
        catalog.record_damage()
        for name in names:
            lock.renew()
            files.remove_pair(place, form.manifest_file(name))
        others = lock.others()
        damaged = catalog.damaged.keys() - known | judge.lost_files
        if was_busy and not others:  # a run has ended meanwhile, and may have added indexes
            catalog = Catalog(place, lock.renew)
        pruning, known = Pruning(place, catalog, lock.renew), set(catalog.damaged)
        removed_bytes = 0 if others else pruning.run(_all_known(place, lock.renew))
        if noticed := catalog.damaged.keys() - known:
            is_complete = is_complete and _Judge(place, Catalog(place, lock.renew), lock.renew).seems_good(made)
        return Removal(
            removed=names,
            removed_bytes=removed_bytes,
            waits_for=others[0] if others else "",
            damaged=tuple(sorted(damaged | noticed)),
            held_for=tuple(pruning.held_for),
            cleared=(*map(form.manifest_file, names), *pruning.removed),
            is_new_complete=is_complete,
            dated_later=tuple(judge.dated_later),
        )


def remove_replaced(place: Place) -> list[str]:
    """Remove the damaged packs and indexes that no backup needs any more, and nothing else. Return them.

    Raises Unavailable.
    """
    with locked(place, "removing") as lock:
        backups = Backups() if lock.others() else backups_in(place, lock.renew)
        if backups.newer or not backups.readable:
            return []
        pruning = Pruning(place, Catalog(place, lock.renew), lock.renew, only_damaged=True)
        pruning.run(backups)
        return pruning.removed


def remove_backups(place: Place, names: Sequence[str]) -> Removal:
    """Remove these backups, and what only they needed. Raises Unavailable, NewerBackup."""
    with locked(place, "removing") as lock:
        if others := lock.others("removing"):
            raise Unavailable(Message("backups.being-pruned", other=others[0]))
        _all_known(place, lock.renew)
        for name in names:
            lock.renew()
            files.remove_pair(place, form.manifest_file(name))
        if others := lock.others():
            return Removal(list(names), 0, others[0])
        staying = _all_known(place, lock.renew)

        def prune(*, repacks: bool) -> Removal:
            pruning = Pruning(place, Catalog(place, lock.renew), lock.renew, repacks=repacks)
            return Removal(list(names), pruning.run(staying), held_for=tuple(pruning.held_for))

        first = prune(repacks=False)  # a full destination has room for new packs only after others have gone
        try:
            second = prune(repacks=True)
        except OSError as error:
            if error.errno == errno.ENOSPC:
                prune(repacks=False)  # the new packs have filled it again
            raise
        return replace(second, removed_bytes=first.removed_bytes + second.removed_bytes)


def foresee(place: Place, rows: Reader, planned: Manifest, keep: int) -> Removal:
    """What `keep_newest` would remove after the planned backup of these rows, unless it finds damage.

    Raises Unavailable, NewerBackup.
    """
    backups, catalog = _all_known(place, files.no_renewal), Catalog(place)
    judge = _Judge(place, catalog, files.no_renewal)
    newest_first = [planned, *series.before([*backups.readable, planned], planned)]
    _, old, later = _split(newest_first, keep, lambda each: each is planned or judge.seems_good(each))
    staying = [each for each in backups.readable if each not in old]
    needed = BlobList(needed_blobs(place, staying, files.no_renewal, set(), named_blobs(rows)))
    size = 0 if backups.unreadable else spare_bytes(catalog, needed)
    return Removal(sorted(each.name for each in old), size, held_for=tuple(backups.unreadable), dated_later=later)


def _all_known(place: Place, renew: Renew) -> Backups:
    """Raises NewerBackup: it is not known what that one needs, so nothing may go."""
    backups = backups_in(place, renew)
    if backups.newer:
        raise NewerBackup(next(iter(backups.newer.values())))
    return backups


def _split(
    newest_first: Sequence[Manifest], keep: int, is_good: Callable[[Manifest], bool]
) -> tuple[list[Manifest], list[Manifest], tuple[str, ...]]:
    """The first `keep` good backups, those that can be removed, and the names of those that stay for their dates.

    A backup is removed once `keep` good ones stay that are newer both by their order and by their dates. A backup that
    ran early because the clock jumped is not one of the `keep`. After a jump, each also stays for `keep` intervals.
    """
    good, old, later = list[Manifest](), list[Manifest](), list[str]()
    successors = Successors(keep)
    dates = [Dates(each.taken_at, each.counted_at) for each in reversed(newest_first)]
    period_ms = 1000 * newest_first[0].every_seconds
    counts = reversed(on_schedule(dates, period_ms))
    have_aged = reversed(old_enough(dates, keep, period_ms, dates[-1]))
    for manifest, is_on_schedule, is_old_enough in zip(newest_first, counts, have_aged, strict=True):
        if successors.can_replace(manifest.taken_at):
            if is_old_enough:
                old.append(manifest)
            continue
        if len(good) >= keep:
            later.append(manifest.name)
        if is_on_schedule and is_good(manifest):
            good.append(manifest)
            successors.add(manifest.taken_at)
    return good[:keep], old, tuple(later)


class _Judge:
    """Tells good backups from others. Every method raises Unavailable."""

    def __init__(self, place: Place, catalog: Catalog, renew: Renew) -> None:
        self.lost_files: Final = set[str]()  # row files that the new backup relied on in vain
        self.dated_later: Sequence[str] = ()
        self._place: Final = place
        self._catalog: Final = catalog
        self._renew: Final = renew
        self._bad: Final = set[str]()

    def outdated(self, backups: Backups, made: Manifest, keep: int) -> list[str]:
        """The names of the backups to remove. `made` counts as the newest.

        A later state of the cluster, which another run has written meanwhile, stays and does not count, whatever its
        name is.
        """
        newest_first = [made, *series.before(backups.readable, made)]
        while True:
            good, old, self.dated_later = _split(newest_first, keep, self.seems_good)
            broken = self._broken_before(backups, good) if len(good) == keep else []
            if not (old or broken) or self._replaces(good[-1], old, broken, is_new=good[-1] is made):
                return sorted([*(each.name for each in old), *broken])
            self._bad.add(good[-1].name)

    def seems_good(self, manifest: Manifest) -> bool:
        """False when it is known to be incomplete. Reads its rows only if the destination has damage."""
        if manifest.name in self._bad or manifest.lost:
            return False
        if not (self._catalog.damaged or self._catalog.lost_indexes or self._catalog.marked):
            return True
        with Contents(self._place, manifest, self._renew) as contents:
            return self._is_complete(contents)

    def _is_complete(self, contents: Contents) -> bool:
        return not contents.lost_files and not (contents.manifest.has_blobs and contents.find_missing(self._catalog))

    def _replaces(self, manifest: Manifest, old: Sequence[Manifest], broken: Sequence[str], *, is_new: bool) -> bool:
        """Read what this backup needs beyond any of the old ones. True: if one of them is good, this one is too.

        `broken`: old ones with unknown needs, for which everything is read. They may be unreadable only for now.
        """
        with Contents(self._place, manifest, self._renew) as contents:
            if is_new and contents.lost_files:
                self.lost_files.update(contents.lost_files)
                files.mark(
                    self._place, [each for file in contents.lost_files for each in files.both(file)], self._renew
                )
            for blob in contents.blobs.all() if broken else ():
                contents.blobs.flag(blob.digest)
            for each in old if manifest.has_blobs and not broken else ():
                shared = BlobList(needed_blobs(self._place, [each], self._renew, set()))
                for blob in contents.blobs.all():
                    if blob.digest not in shared:
                        contents.blobs.flag(blob.digest)
            if manifest.has_blobs and self._catalog.unindexed:  # old ones may have a copy that this one cannot find
                for blob, _ in self._catalog.search(BlobList(needed_blobs(self._place, old, self._renew, set()))):
                    contents.blobs.flag(blob.digest)
            self._catalog.read_flagged(contents.blobs)
            return self._is_complete(contents)

    def _broken_before(self, backups: Backups, good: Sequence[Manifest]) -> list[str]:
        """Older backups whose damaged manifests still name this series. Others may be the last ones of theirs."""
        earliest = form.name_at(min(each.taken_at for each in good) / 1000)  # no backup is dated after its name
        return [
            name
            for name in backups.unreadable
            if good[0].has_blobs and name < good[-1].name and name <= earliest
            if any(self._names_series(file, name, good[0]) for file in files.both(form.manifest_file(name)))
        ]

    def _names_series(self, file: str, name: str, made: Manifest) -> bool:
        """True if the damaged manifest `file` of the backup `name` still shows that it is in the series of `made`."""
        damaged, history = self._place.get(file) or b"", made.history
        if history is not None and history.series.encode() in damaged:
            return True
        is_taken_over = history is None or name <= history.takes_over
        cluster_id = base64.b64encode(made.cluster_id)  # as JSON has it
        return is_taken_over and cluster_id in damaged and b'"series"' not in damaged
