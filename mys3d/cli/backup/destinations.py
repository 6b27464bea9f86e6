"""What the commands that read or write backups share: the destination, its errors, and progress."""

import os
import shlex
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Final

import click

from mys3d import limits
from mys3d.backup import files
from mys3d.backup.format import HEAD, BackupDamaged, manifest_file
from mys3d.backup.manifests import manifests_in
from mys3d.backup.places import Bucket, BucketAt, Folder, Place, SalvagedFolder
from mys3d.backup.retention import Removal
from mys3d.cli.configuration import config_of
from mys3d.cli.failure import Exit, Failure, as_failures
from mys3d.cli.output import ShowProgress, echo
from mys3d.cli.times import parse_instant
from mys3d.disks.backing import backing_of
from mys3d.errors import Unavailable
from mys3d.health.hosts import HostDirectory, acknowledged_at, backup_problems
from mys3d.messages import Message
from mys3d.messages.units import counted, size
from mys3d.remote.address import Credentials
from mys3d.remote.environment import Location, NoCredentials, resolve
from mys3d.remote.errors import Refused

_BYTES_PER_SECOND: Final = 50_000_000  # the first estimate; a running backup measures it
_NAMES_SHOWN: Final = 20
_DAMAGED_NAMED: Final = 3
_ENTRIES_SEARCHED: Final = 1000  # of a directory without backups
_CHECK_KEYS: Final = "set BACKUP_KEYS=ACCESS:SECRET to a key of that store; without it, those of the AWS CLI are used"
_HINTS: Final = {  # by the error code of the store
    "InvalidAccessKeyId": _CHECK_KEYS,
    "SignatureDoesNotMatch": _CHECK_KEYS,
    "NoSuchBucket": "check the name of the bucket; for a first backup, create it in that store",
}

at_option: Final = click.option(
    "--at", metavar="TIME", help="Read a versioned bucket as it was then: 90m, 2d, or 2026-05-01T14:30."
)


@dataclass(frozen=True, slots=True)
class Scheduled:
    """In the context of a command that a schedule runs: the destination, already opened."""

    place: Place


def scheduled() -> Scheduled | None:
    """None: a person or a script has typed this command."""
    context = click.get_current_context(silent=True)
    return None if context is None else context.find_object(Scheduled)


def place_of(text: str, node_owner_id: int = 0) -> Place:
    """A directory, or a URL whose keys are in the environment. Ends the command when they are missing."""
    if (run := scheduled()) is not None:
        return run.place
    if "://" not in text:
        return Folder(Path(text).expanduser().absolute(), node_owner_id)
    return Bucket(location_of(text), on_retry=lambda error: echo(f"{error}; trying again", err=True))


def warn_of_dropped_syncs(text: str, data: Path) -> None:
    """Print a warning if syncs do not reach the disk of a destination. For a schedule, `status` has it."""
    if "://" in text or scheduled() is not None:
        return
    path = Path(text).expanduser().absolute()
    real = Path(os.path.realpath(path))
    if not (backing := backing_of(real)).drops_syncs:
        return
    try:
        declared = config_of({"data": str(data)}).acknowledged
    except Failure:  # a backup needs no valid settings
        declared = ()
    destination = HostDirectory(path, backing, acknowledged_at(declared, path, real))
    echo(*(f"warning: {each.paragraph}" for each in backup_problems("this machine", [destination])), err=True)


def location_of(url: str) -> Location:
    """BACKUP_KEYS and BACKUP_REGION take precedence over the variables and profiles of AWS tools."""
    hint = "set BACKUP_KEYS=ACCESS:SECRET, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
    pair = os.environ.get("BACKUP_KEYS", "")
    access, _, secret = pair.partition(":")
    if pair and not (access and secret):
        raise Failure("expected BACKUP_KEYS=ACCESS:SECRET", hint, Exit.USAGE)
    try:
        return resolve(url, Credentials(access, secret) if pair else None, os.environ.get("BACKUP_REGION", ""))
    except ValueError as error:
        raise Failure(str(error), hint if isinstance(error, NoCredentials) else "", Exit.USAGE) from error


def place_at(text: str, moment: str | None) -> Place:
    """A destination; with a moment, the files that a versioned bucket had then, read-only."""
    if moment is None:
        return place_of(text)
    if "://" not in text:
        raise Failure("--at needs a bucket that keeps versions, found a directory", code=Exit.USAGE)
    return BucketAt(location_of(text), parse_instant(moment) / 1000)


def place_to_salvage(text: str, moment: str | None) -> Place:
    """As `place_at`, for a restore or an export, which one unreadable file must not end."""
    if "://" in text or moment is not None:
        return place_at(text, moment)
    return SalvagedFolder(Path(text).expanduser().absolute(), lambda why: echo(f"warning: {why}", err=True))


def backup_names(place: Place, source: str, name: str | None) -> list[str]:
    """All backups, oldest first. Ends the command when there is none, or none of this name."""
    names = manifests_in(place)
    if not names:
        hint = "if files were deleted there, --at TIME reads an earlier state" if place.keeps_versions() else ""
        if isinstance(place, Folder) and (below := _destinations_in(Path(source).expanduser())):
            hint = f"backups lie one level below, so name that directory: {' or '.join(below)}"
        raise Failure(Message("backups.none-complete", source=source), hint, Exit.NOT_FOUND)
    if name is not None and name not in names:
        raise Failure(
            Message("backups.no-such-backup", name=name),
            f"the newest: {', '.join(names[-_NAMES_SHOWN:])}",
            Exit.NOT_FOUND,
        )
    return names


def _destinations_in(folder: Path) -> list[str]:
    """Quoted for the shell."""
    found = (path for path in islice(folder.glob("*"), _ENTRIES_SEARCHED) if os.path.exists(path / HEAD))
    return [shlex.quote(str(path)) for path in sorted(found)[:_NAMES_SHOWN]]


@contextmanager
def failing_plainly() -> Iterator[None]:
    """Errors of a backup end the command with one sentence."""
    with as_failures(Unavailable, OSError, ExceptionGroup):
        try:
            yield
        except BackupDamaged as error:
            raise Failure(str(error)) from error
        except Unavailable as error:
            cause = error.__cause__
            if isinstance(cause, Refused) and cause.code in _HINTS and scheduled() is None:
                raise Failure(str(error), _HINTS[cause.code], Exit.UNREACHABLE) from error
            raise


def say_plan(objects: int, total: int, moved: int, action: str | Message) -> None:
    """`action` follows the word "to", as in "copy to /backups"."""
    seconds = moved / _BYTES_PER_SECOND
    plan = Message("backup_progress.plan", count=objects, total=total, moved=moved, action=action, seconds=seconds)
    echo(str(plan), err=True)


def say_waiting(other: str) -> None:
    echo(str(Message("backup_progress.waiting", other=other, most=limits.backup_lock_seconds)), err=True)


def said_removal(removal: Removal, what: str, place: Place) -> dict[str, object]:
    """Print it, and return it for JSON."""
    names = ", ".join(removal.removed) or "no backup"
    keeps_versions = bool(removal.removed or removal.removed_bytes) and place.keeps_versions()
    if removal.waits_for:
        why = f"{removal.waits_for} is running there"
        echo(f"{what}: {names}; the next run with --keep frees the space: {why}", err=True)
    elif not (removal.removed or removal.removed_bytes):
        echo(f"{what}: nothing", err=True)
    else:
        echo(f"{what}: {names}, and {size(removal.removed_bytes)} that no other backup needs", err=True)
    if keeps_versions:
        echo(
            "this frees no space: the bucket keeps removed files as old versions until its lifecycle rules expire them",
            err=True,
        )
    for name in removal.held_for[:_DAMAGED_NAMED]:
        manifest = " and ".join(files.both(manifest_file(name)))
        echo(f"backup {name} is damaged, so all that it might need stays; to give it up, delete {manifest}", err=True)
    if later := removal.dated_later:
        echo(
            f"{counted(len(later), 'older backup')} kept, such as {later[0]}: newer ones have earlier dates, so a "
            "clock is or was wrong; `mys3d backup prune FROM --backup NAME` removes one",
            err=True,
        )
    freed_bytes = 0 if keeps_versions else removal.removed_bytes
    return {"removed": removal.removed, "removed_bytes": removal.removed_bytes, "freed_bytes": freed_bytes}


class Telling:
    """Shows how much of `total` bytes is done, and the time that is left."""

    def __init__(self, show: ShowProgress, total: int, noun: str = "blobs") -> None:
        self._show: Final = show
        self._noun: Final = noun
        self._total: Final = max(total, 1)
        self._began: Final = time.monotonic()

    def __call__(self, count: int, done: int) -> None:
        if not done:
            return
        share, left = done / self._total, (self._total - done) * (time.monotonic() - self._began) / done
        line = Message(
            "backup_progress.done", percent=round(100 * share), count=count, noun=self._noun, done=done, left=left
        )
        self._show(str(line), share)
