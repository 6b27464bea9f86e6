"""What happens to one disk of a machine.        Floor: tests. Called by: disk_rounds.

Law: each of these is one failure in the sense of `survive`, and the disk counts as harmed until it is mended.
"""

import enum
import math
from random import Random

from tests.simulation.drives import Drive, Failure
from tests.simulation.files import File, Folder
from tests.simulation.machines import Machine, look, records_of
from tests.simulation.rocks import Table

CALLS_MAX = 12  # that succeed before a disk fails
ROTTEN_BLOBS = 3


class Harm(enum.StrEnum):
    FAILS = "fails"
    HANGS = "hangs"
    UNPLUGGED = "is unplugged"
    ROTTEN_JOURNAL = "has a rotten journal"
    ROTTEN_ROWS = "has rotten rows"
    ROTTEN_FILE = "has a rotten file"
    ROTTEN_BLOBS = "has rotten blobs"
    MISSING = "is missing"
    EMPTY = "is empty"
    DEAD = "is dead"
    ROLLED_BACK = "is rolled back"


WHILE_STOPPED = (Harm.MISSING, Harm.EMPTY, Harm.DEAD, Harm.ROLLED_BACK)
ROT = (Harm.ROTTEN_JOURNAL, Harm.ROTTEN_ROWS, Harm.ROTTEN_FILE, Harm.ROTTEN_BLOBS)
_ERRORS = [each for each in Failure if each is not Failure.HUNG]
_SMALL_FILES = (
    "mirrors.json",
    "identity",
    "cluster.key",
    "directories.json",
    "settings.json",
    "history.json",
    "stamp.json",
)


def fresh_drive(machine: Machine, dice: Random) -> Drive:
    return Drive(machine.disk, *dice.choice(machine.hardware.drives))


def inflict(machine: Machine, name: str, harm: Harm, dice: Random, image: Folder | None) -> None:
    """`image`: what the disk held a while ago. The node is down for the harms of `WHILE_STOPPED`."""
    system = machine.disk
    machine.harmed[name] = drive = system.drives[name]
    machine.protected_at = math.inf
    machine.unlisted.add(name)
    calls_count = dice.choice((0, dice.randint(1, CALLS_MAX)))
    match harm:
        case Harm.FAILS:
            drive.fail(dice.choice(_ERRORS), calls_count)
        case Harm.HANGS:
            drive.fail(Failure.HUNG if system.is_on else Failure.DEAD, calls_count)
        case Harm.DEAD:
            drive.fail(dice.choice(_ERRORS))
        case Harm.UNPLUGGED | Harm.MISSING:
            system.unmount(name)
        case Harm.EMPTY:
            system.unmount(name)
            system.mount(name, fresh_drive(machine, dice))
        case Harm.ROLLED_BACK:
            drive.restore(image)
        case Harm.ROTTEN_BLOBS:
            _rot_blobs(machine, drive, dice)
        case _:
            for place in machine.places_on(name):
                _ROT[harm](look(drive, place), dice)


def _rot_blobs(machine: Machine, drive: Drive, dice: Random) -> None:
    named = machine.laws.named() if machine.node is not None else []
    for digest in dice.sample(named, min(ROTTEN_BLOBS, len(named))):
        for file, start, stop in records_of(drive, digest):
            file.rot(dice.randrange(start, stop), 1 << dice.randrange(8))
            machine.rotten.add((drive, digest))


def _rot_journal(mirror: Folder, dice: Random) -> None:
    _flip_one_of(list(mirror.entries["journal"].entries.values()), dice)


def _rot_file(mirror: Folder, dice: Random) -> None:
    _flip_one_of([mirror.entries[name] for name in _SMALL_FILES if name in mirror.entries], dice)


def _flip_one_of(files: list[File], dice: Random) -> None:
    if filled := [file for file in files if file.cached.data]:
        file = dice.choice(filled)
        file.rot(dice.randrange(len(file.cached.data)), 1 << dice.randrange(8))


def _rot_rows(mirror: Folder, dice: Random) -> None:
    for generation in mirror.entries.get("registry", Folder()).entries.values():
        table: Table | None = generation.entries.get("LIVE") if isinstance(generation, Folder) else None
        if table is not None and table.durable:
            table.rotten.update(dice.choices(sorted(table.durable), k=3))


_ROT = {Harm.ROTTEN_JOURNAL: _rot_journal, Harm.ROTTEN_ROWS: _rot_rows, Harm.ROTTEN_FILE: _rot_file}
