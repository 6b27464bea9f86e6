"""Chooses the mirrors that a node starts from, or refuses.

Invariant: a node starts only from mirrors that are proven to be current, or on the word of its operator. That word
names the number of a list, so it counts once: an option that stays in a service's command line accepts no later loss.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final

import structlog

from mys3d import limits
from mys3d.blobs.identity import cluster_of
from mys3d.blobs.roster import Roster
from mys3d.config import NodeConfig
from mys3d.config.remembered import read_remembered
from mys3d.consensus.disk import FileDisk
from mys3d.consensus.identity import JournalForgot
from mys3d.consensus.segments import JournalDamaged
from mys3d.disks import devices
from mys3d.errors import Unavailable, Unproven
from mys3d.filesystem.durable import Folder, exists
from mys3d.messages import Message
from mys3d.node.identity import founding, rebirth
from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirror_lists.finding import Found
from mys3d.node.mirror_lists.lists import evidence_of
from mys3d.node.ownership import objections, stamps
from mys3d.node.ownership.probing import Directory
from mys3d.node.ownership.stamps import History
from mys3d.node.ownership.survey import Survey, has_outer_registry, survey_for
from mys3d.peers import identity as identities

log = structlog.get_logger("mys3d.node")

_NO_JOURNAL: Final = (-1, -1)  # in place of term and index


@dataclass(frozen=True, slots=True)
class Start:
    """`config.data` is the first of `mirrors`."""

    config: NodeConfig
    mirrors: tuple[Path, ...]
    survey: Survey
    is_forced: bool = False

    @property
    def found(self) -> Found | None:
        """None: the node keeps no list, and has only its data directory."""
        found = self.survey.found
        return found if found is not None and (found.records or found.best) else None

    @property
    def directories(self) -> list[Directory]:
        """Those that carry a stamp."""
        return [each for each in self.survey.own if not each.is_inner_mirror]

    @property
    def history(self) -> History:
        """After a crash, one mirror may be a step ahead of the others. A damaged history has only a lineage."""
        histories = [each.history for each in map(self.survey.at, self.mirrors) if each is not None]
        return max(
            histories, key=lambda each: (each.lineage.mark, each != History(lineage=each.lineage)), default=History()
        )

    @property
    def is_outgrown(self) -> bool:
        """Until its first start, a new identity still has the history of the former one."""
        return self.history.is_outgrown and has_begun(self.config.data)

    @property
    def gives_up_others(self) -> bool:
        """The operator has answered the refusal of an outgrown copy, and not one that was about its disks."""
        history, node = self.history, finding.node_in(self.config.data)
        return history.is_outgrown and self.config.accepted_loss == objections.number_for(node, history.lineage)

    def using(self, mirrors: Sequence[Path]) -> "Start":
        return replace(self, config=finding.located(self.config, mirrors[0]), mirrors=tuple(mirrors))


def choose(config: NodeConfig) -> Start:
    """Decide from which directories the node runs. Raises Unproven, Unavailable."""
    start = prove(config)
    if start.survey.is_copy and not founding.is_founder(identities.load(start.config.data)):
        raise Unproven(Message("ownership.copy-of-member", copy=objections.describe_copy(start.survey)))
    if start.survey.is_copy and all(map(devices.is_read_only, start.mirrors)):
        raise Unproven(Message("ownership.read-only-copy", copy=objections.describe_copy(start.survey)))
    if not start.is_forced:
        refuse_outgrown(start)
    return start


def refuse_outgrown(start: Start) -> None:
    """Raise Unproven for a copy that would take the place of the cluster that has outgrown it."""
    if start.is_outgrown:
        raise objections.outgrown(start.config, finding.node_in(start.config.data), start.history.lineage)


def prove(config: NodeConfig) -> Start:
    """Find the mirrors that are current by the lists and by the stamps of all disks. Raises Unproven, Unavailable."""
    start = _by_mounts(_by_stamps(_by_lists(newest(config))))
    if not start.is_forced or len(start.mirrors) == 1:
        return start
    # The first mirror is listed alone for a moment, so after a crash only its writes would count.
    mirrors = _most_advanced_first(start.mirrors)
    # A member's journal is put aside. A single node has no other to heal from, and keeps all mirrors in case of damage.
    return start.using(mirrors if founding.is_founder(identities.load(mirrors[0])) else mirrors[:1])


def _most_advanced_first(mirrors: Sequence[Path]) -> list[Path]:
    """Order mirrors by the ends of their journals, where lists and stamps do not tell them apart.

    A first one whose journal cannot be read stays first: its rows may be the newest. A damaged roster or damaged
    settings do not count, because the operator can replace them, but not the writes.
    """
    if len(mirrors) < 2:
        return list(mirrors)

    def end_of(place: Path) -> tuple[int, int]:
        try:
            journal = FileDisk(place / founding.JOURNAL_NAME, identities.load(place).cluster_id)
            _, index, term = journal.examine().entries[-1]
        except (JournalDamaged, Unavailable):
            return _NO_JOURNAL
        return (term, index) if journal.segments else _NO_JOURNAL

    found = at_once([partial(end_of, place) for place in mirrors], limits.mirror_open_seconds)
    ends = {place: _NO_JOURNAL if isinstance(end, OSError) else end for place, end in zip(mirrors, found, strict=True)}
    return list(mirrors) if ends[mirrors[0]] == _NO_JOURNAL else sorted(mirrors, key=ends.__getitem__, reverse=True)


def newest(config: NodeConfig) -> Start:
    """A start from the newest mirror alone, which is forced unless the lists prove it. Raises Unproven."""
    survey = survey_for(config)
    found = survey.found
    if found is not None and found.rivals:
        raise _two_histories(found)
    objections.refuse_mixture(config, survey)
    place = (found and found.best) or config.named_data
    if (mirror := survey.at(place)) is not None and mirror.node:
        objections.refuse_foreign_registry(config, mirror)
        objections.refuse_diverged(survey, mirror, _conflicts(survey, mirror))
    elif finding.node_in(place):
        raise Unavailable(f"{place} could not be read in time: check its disk, and start again")
    start = Start(finding.located(config, place), (place,), survey)
    return replace(start, is_forced=start.found is not None and not start.found.evidence.is_proven)


def _by_lists(start: Start) -> Start:
    config, found = start.config, start.found
    if found is None:  # of empty disks, known_directories knows more
        _refuse_damaged_list(config.named_data)
        return start
    if found.best is None and start.survey.is_copy:
        raise Unproven(Message("ownership.copy-without-metadata", copy=objections.describe_copy(start.survey)))
    if found.best is None:
        raise _no_mirror(config, found)
    if newer_elsewhere(start) is not None:  # the note of this place has been out of date since the node left it
        start = replace(start, is_forced=not replace(found.evidence, is_noted=False).is_proven)
    if start.is_forced and config.accepted_loss != found.evidence.newest.number:
        raise _doubt(config, found, start.survey.rewritten)
    if found.usable:
        return start.using(_sound(found.usable))
    return start.using(_most_advanced_first(found.mirrors_like(start.mirrors[0]))[:1])


def _by_stamps(start: Start) -> Start:
    """The lists miss a node without mirrors, and an image of a disk that was taken during the last run."""
    survey, accepted = start.survey, start.config.accepted_loss
    mirrors = [each for each in map(survey.at, start.mirrors) if each is not None and each.node]
    if not mirrors:
        return start
    _refuse_strangers(start, mirrors[0])
    if current := [each for each in mirrors if not _conflicts(survey, each)]:
        start = start.using([each.path for each in current])
        is_accepted = accepted == objections.number_for(current[0].node, start.history.lineage)  # as a peer has asked
        return replace(start, is_forced=start.is_forced or is_accepted)
    order = _most_advanced_first([each.path for each in mirrors])
    best = max(mirrors, key=lambda each: (each.history.lineage.mark, -order.index(each.path)))
    refusal = objections.outdated(best, _conflicts(survey, best))
    if not start.is_forced and accepted != refusal.number:
        raise refusal
    return replace(start.using([best.path]), is_forced=True)


def _by_mounts(start: Start) -> Start:
    """A lost registry is created again, but not in the mount point of a disk that is missing."""
    config, home = start.config, start.config.named_data
    if home not in start.mirrors or not has_outer_registry(config) or start.survey.at(config.named_registry):
        return start
    point = devices.vacated_mount(config.named_registry.resolve(), Path(start.history.registry_mount))
    if point is None:
        return start
    if others := [place for place in start.mirrors if place != home]:
        return start.using(others)
    raise Unproven(Message("ownership.registry-unmounted", point=point, registry=config.named_registry))


def _conflicts(survey: Survey, mirror: Directory) -> list[Directory]:
    """A node that has just joined may bring the blobs of a former member."""
    conflicts = objections.conflicts_with(mirror.history, survey.own)
    return [each for each in conflicts if not each.stamp or each.stamp.node == mirror.node or has_begun(mirror.path)]


def has_begun(place: Path) -> bool:
    """False until the first start under this identity."""
    return exists(place / founding.BEGUN_NAME)


def _refuse_strangers(start: Start, mirror: Directory) -> None:
    """The blob store would take a directory of this cluster at a new path, and delete the blobs of its owner."""
    new = {folder.path for folder in start.config.blobs} - mirror.roster.keys()
    strangers = [each for each in start.survey.strangers if each.stamp and each.path in new]
    for each in strangers if mirror.roster else ():
        is_ours = cluster_of(each.path) == identities.load(mirror.path).cluster_id
        if is_ours and has_begun(mirror.path) and Roster(Folder(mirror.path)).removed_at(each.path) is None:
            raise Unproven(Message("ownership.other-member", path=each.path))


def newer_elsewhere(start: Start) -> str | None:
    """Another data directory in which this machine has run a later state of the node."""
    home, lineage, node = (
        str(start.config.named_data.resolve()),
        start.history.lineage,
        finding.node_in(start.config.data),
    )
    notes = [note for note in stamps.read_notes(start.config.state) if note.node == node and note.path != home]
    return next((note.path for note in notes if note.lineage.is_newer_than(lineage.abridged())), None)


def warn_of_old_state(start: Start) -> bool:
    """A whole copy is a deliberate way back, so it starts. Return whether it is one: it must not pass for current."""
    home, lineage = str(start.config.named_data.resolve()), start.history.lineage
    node = finding.node_in(start.config.data)
    notes = [note for note in stamps.read_notes(start.config.state) if (note.node, note.path) == (node, home)]
    if start.survey.is_copy:
        log.warning("this copy now runs as a node of its own", copy=str(objections.describe_copy(start.survey)))
    elif any(not lineage.contains(note.lineage.mark) for note in notes):
        log.error("this node was rolled back: it lacks writes that it had in an earlier run", data=home)
    elif (path := newer_elsewhere(start)) is not None:
        log.error("this is an old copy of a node: it lacks later writes", data=home, newer=path)
    else:
        return False
    return True


def _sound(places: list[Path]) -> tuple[Path, ...]:
    """Leave out mirrors with a damaged identity, journal, roster or settings.

    If all have one, another may hold the only journal. So all stay if one has whole small files for the others to get;
    otherwise the first says why it cannot start.
    """
    if len(places) == 1:
        return tuple(places)
    sound, with_files = [], []
    for place in places:
        try:
            identity = identities.load(place)
            Roster(Folder(place))
            read_remembered(place)
            with_files.append(place)
            rebirth.life_of(place, identity)
        except (Unavailable, JournalForgot, OSError, ValueError) as error:
            log.error("a mirror of the metadata is not used", path=str(place), why=str(error))
        else:
            sound.append(place)
    if not sound and with_files:
        return tuple(dict.fromkeys([*with_files, *places]))
    return tuple(sound or places[:1])


def _refuse_damaged_list(data: Path) -> None:
    path = data / finding.LIST_NAME
    if exists(path):
        raise Unproven(Message("ownership.damaged-list", path=path, data=data))


def _missing(found: Found) -> str:
    disks = {disk: path for each in found.evidence.open for disk, path in each.disks.items()}
    paths = dict.fromkeys(path for disk, path in disks.items() if disk not in found.evidence.agreeing)
    return ", ".join(str(disk_name(Path(path), found.home)) for path in paths)


def disk_name(place: Path, home: Path) -> Path:
    """The directory by which the operator knows a disk."""
    return place if place == home or place.name != finding.FOLDER else place.parent


def _doubt(config: NodeConfig, found: Found, rewritten: Sequence[Directory]) -> Unproven:
    number, missing = found.evidence.newest.number, _missing(found)
    if rewritten:
        disks, best = objections.names_of(rewritten), disk_name(found.best or found.home, found.home)
        is_left = all(each.path != found.best for each in rewritten)
        message_id = "ownership.rewritten" if is_left else "ownership.all-rewritten"
        return Unproven(Message(message_id, disks=disks, best=best, number=number), number)
    rollback: Message | str = ""
    if config.state is not None and found.records and evidence_of(list(found.records.values()), None).is_proven:
        rollback = Message("ownership.after-rollback", note=finding.note_path(config.state, config.named_data))
    if not found.evidence.usable:
        return Unproven(Message("ownership.mirrors-old", missing=missing, number=number, rollback=rollback), number)
    return Unproven(Message("ownership.mirrors-unproven", missing=missing, number=number, rollback=rollback), number)


def _no_mirror(config: NodeConfig, found: Found) -> Unproven:
    listed = found.evidence.newest
    paths = ", ".join(str(disk_name(Path(listed.disks[disk]), found.home)) for disk in listed.mirrors)
    return Unproven(Message("ownership.no-mirror", paths=paths, rejoin=founding.how_to_join_again(config)))


def _two_histories(found: Found) -> Unproven:
    theirs, ours = (
        ", ".join(str(disk_name(place, found.home)) for place in places) for places in (found.rivals, found.records)
    )
    return Unproven(Message("ownership.rival-mirrors", ours=ours, theirs=theirs))
