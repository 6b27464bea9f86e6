"""Brings the mirrors into agreement at a start.

Every listed mirror has every acknowledged write, so journals differ only by a write that was under way, or by damage.
Invariant: the most advanced journal counts, and the others get its entries, term and vote by one ordinary write each,
so a crash here leaves what a crash can always leave. A journal without segments is new only if no other has any. A
mirror stays only if its own journal continues its own rows. Nothing is recorded here, and nothing is removed.
"""

import errno
from collections.abc import Sequence
from functools import partial
from typing import Final

from mys3d import limits
from mys3d.consensus import segments
from mys3d.consensus.disk import BASE, FileDisk, Loaded, Work
from mys3d.consensus.generation_files import GenerationFiles
from mys3d.consensus.messages import Entry
from mys3d.consensus.mirrors.mirror_list import Mirror, MirrorList, Place, cause_of, is_fault_of_disk
from mys3d.consensus.store_faults import StoreDamaged, StoreStuck
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import exists, list_matching
from mys3d.registry.queries import applied

INCARNATION_NAME: Final = "incarnation"  # the node keeps this file beside the segments

_Ends = dict[Mirror, tuple[int, int]]  # index and term of the last entry that the rows of each open store have applied


class MirrorDamaged(StoreDamaged):
    """No mirror has both a journal and rows that can be used. `place`: the damaged registry beside the best journal."""

    def __init__(self, why: str, place: Place) -> None:
        super().__init__(why)
        self.place: Final = place


def open_mirrors(mirrors: MirrorList, cluster_id: bytes) -> bool:
    """Open the stores, and align the journals. True: the remaining mirrors are whole, so the losses may be recorded.

    Raises MirrorDamaged, Unavailable, OSError.
    """
    if len(mirrors.current) == 1:
        _open_only(cluster_id, mirrors.current[0], may_create=False)
        return False
    ends, unopened = mirrors.each(mirrors.current, partial(_open_existing, cluster_id), limits.mirror_open_seconds)
    _raise_unless_faults(unopened)
    loaded, unloaded = _load_all(mirrors, cluster_id)
    if not loaded:
        _keep_for_load(mirrors, cluster_id, ends, unopened, unloaded)
        return False
    if _keep_ahead(mirrors, loaded, ends):
        return False
    loaded = _align(mirrors, loaded, unloaded)
    if _keep_fitting(mirrors, loaded, ends, unopened):
        return True
    kept = mirrors.current[0]
    if not kept.has_store:
        if not isinstance(unopened[kept], _Missing):
            raise _of_place(unopened[kept], kept.place)
        _open_only(cluster_id, kept)
    return False


def load_mirrors(mirrors: MirrorList, cluster_id: bytes) -> Loaded:
    """Load the journals of several mirrors whose stores are open. Raises the error of the first if none is usable."""
    loaded, unloaded = _load_all(mirrors, cluster_id)
    if not loaded:
        raise _first_cause(unloaded)
    loaded = _align(mirrors, loaded, unloaded)
    _keep_fitting(mirrors, loaded, mirrors.read_applied(), {})
    return min((loaded[mirror] for mirror in mirrors.current), key=lambda found: found.entries[0][1])


class _Missing(FileNotFoundError):
    """There is no journal, or no store: opening it would create one."""


def _open_only(cluster_id: bytes, mirror: Mirror, *, may_create: bool = True) -> None:
    try:
        mirror.open_store(FileDisk(mirror.place.journal, cluster_id), may_create=may_create)
    except StoreDamaged as error:
        raise _of_place(error, mirror.place) from error


def _of_place(error: Exception, place: Place) -> Exception:
    is_damage = isinstance(error, StoreDamaged) and not isinstance(error, StoreStuck)
    return MirrorDamaged(str(error), place) if is_damage else error


def _open_existing(cluster_id: bytes, mirror: Mirror) -> tuple[int, int]:
    """Returns the entry with which its rows end. They are not read again, since a failure then would end the start."""
    if not GenerationFiles(mirror.place.registry).has_store():
        raise _Missing(errno.ENOENT, "the registry is missing", str(mirror.place.registry))
    mirror.open_store(FileDisk(mirror.place.journal, cluster_id), may_create=False)
    return applied(mirror.store.reader())


def _raise_unless_faults(errors: dict[Mirror, Exception]) -> None:
    for error in errors.values():
        if not is_fault_of_disk(error):
            raise error


def _load_all(mirrors: MirrorList, cluster_id: bytes) -> tuple[dict[Mirror, Loaded], dict[Mirror, Exception]]:
    """The journals that could be loaded, and the errors of the others, both in the order of preference."""
    order = mirrors.current
    loaded, errors = mirrors.each(order, partial(_load_existing, cluster_id), limits.mirror_open_seconds)
    is_named: dict[Mirror, bool] = {}
    for mirror in list(loaded):
        try:
            is_named[mirror] = exists(mirror.place.journal / INCARNATION_NAME)
        except OSError as error:
            errors[mirror] = error
            del loaded[mirror]
    _raise_unless_faults(errors)
    if any(is_named.values()):
        for mirror in [each for each in loaded if not is_named[each]]:
            errors[mirror] = OSError(errno.ENOENT, "the journal does not say whose it is", str(mirror.place.journal))
            del loaded[mirror]
    return {each: loaded[each] for each in order if each in loaded}, {
        each: errors[each] for each in order if each in errors
    }


def _load_existing(cluster_id: bytes, mirror: Mirror) -> Loaded:
    if not list_matching(mirror.place.journal, "*.log"):
        raise _Missing(errno.ENOENT, "the journal is missing", str(mirror.place.journal))
    mirror.use_disk(FileDisk(mirror.place.journal, cluster_id))
    return mirror.disk.load()


def _first_cause(errors: dict[Mirror, Exception]) -> Exception:
    """The first error of a journal that exists."""
    return min(errors.values(), key=lambda error: isinstance(error, _Missing))


def _keep_for_load(
    mirrors: MirrorList,
    cluster_id: bytes,
    ends: _Ends,
    unopened: dict[Mirror, Exception],
    unloaded: dict[Mirror, Exception],
) -> None:
    """No journal is usable. Keep the mirrors whose `load` will say so, or the best one if all journals are missing."""
    opened = [mirror for mirror in mirrors.current if mirror not in unopened]
    if all(isinstance(error, _Missing) for error in unloaded.values()):
        kept = max(opened, key=lambda mirror: ends[mirror][0], default=mirrors.current[0])
        _lose_others(mirrors, [kept], unloaded)
        if not kept.has_store:
            _open_only(cluster_id, kept)
    elif any(not isinstance(unloaded[mirror], _Missing) for mirror in opened):
        _lose_others(mirrors, opened, unopened)
    else:
        raise Unavailable(f"no mirror can be used: {_first_cause(unloaded)}; {_first_cause(unopened)}")


def _keep_ahead(mirrors: MirrorList, loaded: dict[Mirror, Loaded], ends: _Ends) -> bool:
    """Rows beyond the end of every journal prove that entries were lost. Keep only these, so that the node says so."""
    last = max(found.entries[-1][1] for found in loaded.values())
    for mirror in mirrors.current:
        if mirror in ends and (index := ends[mirror][0]) > last:
            why = f"the registry in {mirror.place.registry} has applied entry {index}, which no journal holds"
            _lose_others(mirrors, [mirror], dict.fromkeys(mirrors.current, Unavailable(why)))
            return True
    return False


def _lose_others(mirrors: MirrorList, kept: Sequence[Mirror], reasons: dict[Mirror, Exception]) -> None:
    for mirror in mirrors.current:
        if mirror not in kept:
            mirrors.lose(mirror, cause_of(reasons[mirror]))


def _align(
    mirrors: MirrorList, loaded: dict[Mirror, Loaded], unloaded: dict[Mirror, Exception]
) -> dict[Mirror, Loaded]:
    """Write what each journal lacks, and lose the mirrors for which that fails. Returns the new journals."""
    _lose_others(mirrors, list(loaded), unloaded)
    best = max(loaded, key=lambda mirror: (loaded[mirror].entries[-1][2], loaded[mirror].entries[-1][1]))
    if any(found.install is not None for found in loaded.values()):
        _lose_others(mirrors, [best], dict.fromkeys(loaded, Unavailable("a snapshot was being installed")))
        return {best: loaded[best]}
    newest = max(loaded.values(), key=lambda found: (found.term, found.vote is not None))
    goal = Loaded(loaded[best].entries, newest.term, newest.vote)
    aligned, errors = mirrors.each(
        mirrors.current, lambda mirror: _bring(mirror.disk, loaded[mirror], goal), limits.mirror_open_seconds
    )
    mirrors.judge(errors)
    return aligned


def _bring(disk: FileDisk, found: Loaded, goal: Loaded) -> Loaded:
    """Make a journal end as `goal` does. Raises Unavailable when they have no entry in common."""
    common = _last_common(found.entries, goal.entries)
    if common is None:
        ends = f"it ends with entry {found.entries[-1][1]}, another begins after entry {goal.entries[0][1]}"
        raise Unavailable(f"the journal in {disk.directory} does not match the others: {ends}")
    void_min = common + 1 if common < found.entries[-1][1] else None
    lacking = goal.entries[common + 1 - goal.entries[0][1] :]
    records = [segments.pack_truncate(common + 1)] if void_min is not None else []
    records += map(segments.pack_entry, lacking)
    term = (goal.term, goal.vote) if (found.term, found.vote) != (goal.term, goal.vote) else None
    if records or term is not None:
        disk.write(Work(b"".join(records), term, goal.entries[-1], void_min))
    return Loaded(found.entries[: common + 1 - found.entries[0][1]] + lacking, goal.term, goal.vote)


def _last_common(ours: list[Entry], theirs: list[Entry]) -> int | None:
    """The index up to which two logs agree. Entries with equal index and term have equal predecessors (Raft 5.3)."""
    for index in range(min(ours[-1][1], theirs[-1][1]), max(ours[0][1], theirs[0][1]) - 1, -1):
        if ours[index - ours[0][1]][2] == theirs[index - theirs[0][1]][2]:
            return index
    return None


def _keep_fitting(
    mirrors: MirrorList, loaded: dict[Mirror, Loaded], ends: _Ends, unopened: dict[Mirror, Exception]
) -> bool:
    """Lose the mirrors whose rows their journal does not continue. False: that is true of all, and one is kept."""
    reasons = dict(unopened)
    for mirror in mirrors.current:
        misfit = "" if mirror in unopened else _misfit(loaded[mirror].entries, *ends[mirror])
        if misfit:
            reasons[mirror] = Unavailable(f"the registry in {mirror.place.registry} {misfit}")
    fitting = [mirror for mirror in mirrors.current if mirror not in reasons]
    usable = min(mirrors.current, key=lambda each: (each in unopened, not isinstance(reasons.get(each), _Missing)))
    _lose_others(mirrors, fitting or [usable], reasons)
    return bool(fitting)


def _misfit(entries: list[Entry], index: int, term: int) -> str:
    """Why these entries do not continue rows that end with the entry (index, term). Empty: they do."""
    first, last = entries[0][1], entries[-1][1]
    if not first <= max(index, BASE[1]) <= last:
        return f"ends with entry {index}, but its journal holds entries {first + 1} to {last}"
    if index and entries[index - first][2] != term:
        return f"applied entry {index} in term {term}, but its journal has it in term {entries[index - first][2]}"
    return ""
