"""Chooses the mirrors that a node starts from, or refuses.        Floor: composition root. Called by: running.

Law: a node starts only from mirrors that are proven to be current, or on the word of its operator. That word names
the number of a list, so it counts once: an option that stays in a service's command line accepts no later loss.
"""

from dataclasses import dataclass
from pathlib import Path

import structlog

from mys3d.blobs.roster import Roster
from mys3d.config import NodeConfig
from mys3d.config.remembered import read_remembered
from mys3d.consensus.identity import JournalForgot
from mys3d.durable import Folder
from mys3d.errors import Unavailable
from mys3d.node import founding, rebirth
from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.finding import Found
from mys3d.peers import identity as identities

log = structlog.get_logger("mys3d.node")


class Unproven(Unavailable):
    """The disks at hand may be out of date. `number` accepts that; 0: there is nothing to start from."""

    def __init__(self, risk: str, remedy: str, number: int = 0) -> None:
        super().__init__(f"{risk}; {remedy}")
        self.risk, self.remedy, self.number = risk, remedy, number


@dataclass(frozen=True, slots=True)
class Start:
    """`config.data` is the first of `mirrors`."""

    config: NodeConfig
    mirrors: tuple[Path, ...]
    found: Found | None = None  # None: the node keeps no list, and has only its data directory
    is_forced: bool = False


def choose(config: NodeConfig) -> Start:
    """Read the lists of all disks. Raises Unproven."""
    found = finding.find_for(config)
    if found is None or not (found.records or found.best):  # of empty disks, known_directories knows more
        _refuse_damaged_list(config.named_data)
        return Start(finding.located(config, config.named_data), (config.named_data,))
    if found.rivals:
        raise _two_histories(found)
    if found.evidence.is_proven:
        mirrors = _sound(found.usable)
        return Start(finding.located(config, mirrors[0]), mirrors, found)
    if found.best is None:
        raise _no_mirror(config, found)
    if config.accepted_loss != found.evidence.newest.number:
        raise _doubt(found)
    mirrors = _sound(found.usable) if len(found.usable) > 1 else ()
    if len(mirrors) > 1 and founding.is_founder(identities.load(mirrors[0])):
        # It has no vote to give up, and no other node to heal from: one of them may turn out to be damaged.
        return Start(finding.located(config, mirrors[0]), mirrors, found, is_forced=True)
    return forced(config, found, mirrors[0] if mirrors else found.best)


def forced(config: NodeConfig, found: Found, place: Path) -> Start:
    """A start from this mirror alone. Unless it is proven to be current, another history begins."""
    return Start(finding.located(config, place), (place,), found, is_forced=not found.evidence.is_proven)


def _sound(places: list[Path]) -> tuple[Path, ...]:
    """Leave out mirrors with a damaged identity, journal, roster or settings. If all have, the first says why."""
    if len(places) == 1:
        return tuple(places)
    sound = []
    for place in places:
        try:
            rebirth.life_of(place, identities.load(place))
            Roster(Folder(place))
            read_remembered(place)
        except (Unavailable, JournalForgot, OSError, ValueError) as error:
            log.error("a mirror of the metadata is not used", path=str(place), why=str(error))
        else:
            sound.append(place)
    return tuple(sound or places[:1])


def _refuse_damaged_list(data: Path) -> None:
    path = data / finding.LIST_NAME
    if path.exists():
        risk = f"{path} is damaged, and no other disk of this node was found, so {data} may be out of date"
        raise Unproven(risk, "mount the other disks and start again; if they are lost for good, delete that file")


def _missing(found: Found) -> str:
    disks = {disk: path for each in found.evidence.open for disk, path in each.disks.items()}
    paths = dict.fromkeys(path for disk, path in disks.items() if disk not in found.evidence.agreeing)
    return ", ".join(str(disk_name(Path(path), found.home)) for path in paths)


def disk_name(place: Path, home: Path) -> Path:
    """The directory by which the operator knows a disk."""
    return place if place == home or place.name != finding.FOLDER else place.parent


def _doubt(found: Found) -> Unproven:
    number, missing = found.evidence.newest.number, _missing(found)
    if not found.evidence.usable:
        risk = f"the disks at hand are out of date: the current metadata is on {missing}"
        loss = "what was written since then is lost, and deleted objects come back"
    else:
        risk = (
            f"disks of this node are missing, empty or out of date ({missing}), and the others may be out of date too"
        )
        loss = "objects that are only on the missing disks cannot be read, and what was written last may be lost"
    remedy = f"mount them and start again. If they are lost for good, add --accept-data-loss {number}: {loss}"
    return Unproven(risk, remedy, number)


def _no_mirror(config: NodeConfig, found: Found) -> Unproven:
    listed = found.evidence.newest
    paths = ", ".join(str(disk_name(Path(listed.disks[disk]), found.home)) for disk in listed.mirrors)
    risk = f"the metadata of this node is on {paths}, and none of these can be read"
    others = f"if the cluster has other nodes, {founding.how_to_join_again(config)}"
    return Unproven(risk, f"mount one and start again. If they are lost for good, restore a backup, or {others}")


def _two_histories(found: Found) -> Unproven:
    theirs, ours = (
        ", ".join(str(disk_name(place, found.home)) for place in places) for places in (found.rivals, found.records)
    )
    risk = f"{ours} went on after --accept-data-loss, and {theirs} have writes that these lack: they cannot be merged"
    return Unproven(risk, "unmount the disks whose writes you give up, start again, and replace them with empty ones")
