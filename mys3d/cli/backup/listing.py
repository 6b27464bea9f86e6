"""`backup list`.

Invariant: it reads only the manifests and writes nothing, so it does not say that a backup can be restored.
"""

import click
import msgspec

from mys3d.backup.format import Manifest
from mys3d.backup.manifests import backups_in
from mys3d.cli.backup.choosing import ID_CHARS, series_ids
from mys3d.cli.backup.destinations import at_option, backup_names, failing_plainly, place_at
from mys3d.cli.output import echo, json_of, json_option
from mys3d.cli.tables import print_table
from mys3d.cli.times import local_time
from mys3d.messages.units import size


class _Listed(msgspec.Struct, frozen=True):
    """None: the manifest cannot be read."""

    name: str
    contents: str  # "all", "incomplete", "metadata", "damaged" or "newer-release"
    taken_at: int | None = None
    objects_count: int | None = None
    bytes_count: int | None = None
    cluster: str | None = None
    series: str | None = None


@click.command("list")
@click.argument("source", metavar="FROM")
@at_option
@json_option
def backup_list(source: str, at: str | None, as_json: bool) -> None:
    """List the backups in a directory or bucket, oldest first.

    FROM is what `mys3d backup` was given. Needs no cluster and no secret key. `mys3d backup verify` checks them.
    Each history of a cluster has its own series, within which --keep counts.
    """
    with failing_plainly():
        place = place_at(source, at)
        backup_names(place, source, None)
        backups = backups_in(place)
    ids = series_ids(backups.readable)
    found = [_listed(each, ids[each.name]) for each in backups.readable]
    found += [_Listed(name, "damaged") for name in backups.unreadable]
    found = sorted([*found, *(_Listed(name, "newer-release") for name in backups.newer)], key=lambda each: each.name)
    if as_json:
        echo(json_of(found))
        return
    print_table([["BACKUP", "TAKEN", "OBJECTS", "SIZE", "CLUSTER", "SERIES", "CONTENTS"], *map(_cells, found)])


def _listed(manifest: Manifest, series_id: str) -> _Listed:
    contents = "incomplete" if manifest.lost else "all" if manifest.has_blobs else "metadata"
    figures = manifest.taken_at, manifest.objects_count, manifest.blobs_bytes
    return _Listed(manifest.name, contents, *figures, manifest.cluster_id.hex(), series_id)


def _cells(backup: _Listed) -> list[str]:
    if backup.taken_at is None or backup.bytes_count is None or backup.cluster is None or backup.series is None:
        return [backup.name, "-", "-", "-", "-", "-", backup.contents]
    figures = [str(backup.objects_count), size(backup.bytes_count)]
    ids = [backup.cluster[:ID_CHARS], backup.series[:ID_CHARS]]
    return [backup.name, local_time(backup.taken_at), *figures, *ids, backup.contents]
