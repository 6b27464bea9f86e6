"""`backup prune`.

Invariant: it removes only the backups that it has listed, and no file that another backup needs.
"""

import errno
import json
from typing import Final

import click

from mys3d.backup import retention
from mys3d.backup.manifests import backups_in, manifests_in
from mys3d.cli.backup.choosing import described, series_ids, series_named
from mys3d.cli.backup.destinations import backup_names, failing_plainly, place_of, said_removal
from mys3d.cli.calling import confirm
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_option
from mys3d.messages.units import counted

_MAKE_ROOM: Final = (
    "make some room there; the next prune or run with --keep then frees the rest. `mys3d backup list FROM` shows "
    "which backups are left"
)


@click.command()
@click.argument("source", metavar="FROM")
@click.option("--series", metavar="ID", help="Remove all backups of this series, as `mys3d backup list` shows it.")
@click.option("--backup", "which", metavar="NAME", help="Remove this backup.")
@click.option("--dry-run", is_flag=True, help="List what would be removed, and remove nothing.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@json_option
def prune(source: str, series: str | None, which: str | None, dry_run: bool, yes: bool, as_json: bool) -> None:
    """Remove a series of backups, or one backup, and free the space.

    A cluster begins a new series after a restore or a recovery, or when it finds a backup of another history there,
    and --keep leaves the old one alone. Verify the backups that stay first. Needs no cluster and no secret key.
    """
    if bool(series) == bool(which):
        raise Failure("expected either --series ID or --backup NAME", "`mys3d backup list FROM` shows both", Exit.USAGE)
    with failing_plainly():
        place = place_of(source)
        all_names, readable = backup_names(place, source, which), backups_in(place).readable
        chosen = series_named(readable, series) if series else [each for each in readable if each.name == which]
        names = [which] if which else [each.name for each in chosen]
        ids, staying = series_ids(readable), set(all_names) - set(names)
        echo(*([described(ids, each) for each in chosen] or [f"backup {which}, which cannot be read"]), err=True)
        echo(f"{counted(len(staying), 'other backup')} would stay" if staying else "NO BACKUP WOULD STAY", err=True)
        if staying and not any(each.has_blobs and not each.lost for each in readable if each.name in staying):
            echo("NONE OF THEM IS COMPLETE: `mys3d backup list FROM` shows their contents", err=True)
        if dry_run:
            echo(json.dumps({"removed": names}) if as_json else "nothing was removed")
            return
        confirm(f"remove {counted(len(names), 'backup')}?", yes)
        if not staying <= set(manifests_in(place)):  # the question may have been open for long
            message = "a backup that was to stay has been removed meanwhile, so nothing was removed"
            raise Failure(message, "run the command again", Exit.REFUSED)
        try:
            removal = retention.remove_backups(place, names)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
            raise Failure(f"{source} is too full to free all of that space", _MAKE_ROOM) from error
        facts = said_removal(removal, "removed", place)
    if as_json:
        echo(json.dumps(facts))
