"""Which backup a command takes from a destination.

Invariant: the newest backup is taken unasked only if no other one may have writes that it has never seen. The order is
that of the names, which rises even when a clock was set back.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import click

from mys3d.backup import series
from mys3d.backup.format import BackupDamaged, Manifest, NewerBackup
from mys3d.backup.manifests import backups_in, manifest_of
from mys3d.backup.places import Place
from mys3d.cli.backup.destinations import backup_names
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo
from mys3d.cli.times import local_time
from mys3d.messages.units import counted

CHOOSE_ANOTHER: Final = "choose another one with --backup NAME; `mys3d backup verify FROM` says which are complete"
ID_CHARS: Final = 8  # of the id of a cluster or a series, as people see it
_SERIES_SHOWN: Final = 10

series_option: Final = click.option(
    "--series", metavar="ID", help="Take the newest backup of this series, as `mys3d backup list` shows it."
)


def choose_backup(
    place: Place, source: str, name: str | None, series_id: str | None = None, *, skips_damaged: bool = False
) -> Manifest:
    """Choose the backup of this name, or else the newest, and print its cluster and series.

    `skips_damaged`: take the newest one that has an intact manifest.
    """
    if name and series_id:
        raise Failure("expected --backup or --series, found both", code=Exit.USAGE)
    names, readable = backup_names(place, source, name), backups_in(place).readable
    among = series_named(readable, series_id) if series_id else readable
    others = {each.name for each in readable} - {each.name for each in among}
    # A backup whose manifest cannot be read may be the newest one of any series.
    candidates = [name] if name else [each for each in reversed(names) if each not in others]
    chosen = _first_intact(place, source, candidates, skips_damaged=skips_damaged and not name, count=len(names))
    rivals = [] if name else series.rivals(among, chosen)
    if rivals:
        _refuse_choice(source, readable, [chosen, *rivals])
    echo(f"taking {described(series_ids([*readable, chosen]), chosen)}", err=True)
    return chosen


def series_named(manifests: Sequence[Manifest], prefix: str) -> list[Manifest]:
    """The backups of the series whose id starts with `prefix`. Raises Failure unless exactly one series matches."""
    groups = series.grouped(manifests)
    found = [backups for series_id, backups in groups.items() if series_id.startswith(prefix.lower())]
    if len(found) != 1:
        known = ", ".join(each[:ID_CHARS] for each in list(groups)[-_SERIES_SHOWN:]) or "none"
        message = f"expected one series whose id begins with {prefix}, found {len(found)}"
        raise Failure(message, f"the series there: {known}", Exit.USAGE if found else Exit.NOT_FOUND)
    return found[0]


def series_ids(manifests: Sequence[Manifest]) -> dict[str, str]:
    """Map the name of each backup to the id of its series."""
    return {each.name: series_id for series_id, backups in series.grouped(manifests).items() for each in backups}


def described(ids: Mapping[str, str], backup: Manifest) -> str:
    """Describe a backup in one line. `ids`: the result of `series_ids`."""
    whose = _owner(backup, ids[backup.name])
    return f"backup {backup.name} of {whose} ({counted(backup.objects_count, 'object')}, {local_time(backup.taken_at)})"


def series_lines(manifests: Sequence[Manifest], name: str | None) -> Iterator[str]:
    """One line for each series, with its cluster and its number of backups. With `name`, only for that backup."""
    for series_id, backups in series.grouped(manifests).items():
        if count := sum(name in (None, each.name) for each in backups):
            yield f"{counted(count, 'backup')} of {_owner(backups[0], series_id)}"


def _owner(backup: Manifest, series_id: str) -> str:
    return f"cluster {backup.cluster_id.hex()[:ID_CHARS]}, series {series_id[:ID_CHARS]}"


def _first_intact(place: Place, source: str, names: Sequence[str], *, skips_damaged: bool, count: int) -> Manifest:
    for each in names:
        try:
            return manifest_of(place, each)
        except NewerBackup:
            raise
        except BackupDamaged as error:
            if not skips_damaged:
                raise Failure(str(error), CHOOSE_ANOTHER if count > 1 else "") from error
            echo(f"{error}: trying the backup before it", err=True)
    raise Failure(f"no backup in {source} has an intact manifest")


def _refuse_choice(source: str, manifests: Sequence[Manifest], lasts: Sequence[Manifest]) -> None:
    clusters_count, ids = len({each.cluster_id for each in lasts}), series_ids([*manifests, *lasts])
    echo(*(described(ids, each) for each in lasts[:_SERIES_SHOWN]), err=True)
    what = f"{clusters_count} clusters" if clusters_count > 1 else f"{len(lasts)} histories of one cluster"
    is_one_series = len({ids[each.name] for each in lasts}) == 1
    flags = "--backup NAME" if is_one_series else "--series ID or --backup NAME"
    hint = f"choose with {flags}; `mys3d backup list FROM` shows all"
    raise Failure(f"{source} has backups of {what}, so the newest one may not be the right one", hint, Exit.REFUSED)
