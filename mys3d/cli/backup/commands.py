"""`backup`, and the way to its subcommands.

Invariant: the plan is printed before anything is written; an interrupted run continues when the command is repeated.
"""

import json
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Final, TypeVar

import click

from mys3d import limits
from mys3d.admin import calls
from mys3d.auth.keychain import openers_of
from mys3d.backup import retention, sealing, taking
from mys3d.backup.format import HEAD, Manifest, Secrets
from mys3d.backup.manifests import has_intact_marker
from mys3d.backup.places import Place
from mys3d.backup.repairing import Repair
from mys3d.cli import admin_client
from mys3d.cli.access.users import root_key
from mys3d.cli.backup.destinations import (
    Telling,
    failing_plainly,
    place_of,
    said_removal,
    say_plan,
    say_waiting,
    warn_of_dropped_syncs,
)
from mys3d.cli.backup.listing import backup_list
from mys3d.cli.backup.prune import prune
from mys3d.cli.backup.schedule import record_manual, schedule
from mys3d.cli.backup.verify import verify
from mys3d.cli.calling import local_data_option
from mys3d.cli.client import call_at
from mys3d.cli.configuration import data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import running_nodes
from mys3d.cli.output import ShowProgress, echo, progress_display
from mys3d.cli.subcommands import WithSubcommands, refuse_bare_word, subcommand_names
from mys3d.cli.suggestions import with_data
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.messages.units import counted
from mys3d.model.body import BlobRef
from mys3d.node.offline import stopped
from mys3d.registry import queries

_READ_SECONDS: Final = 120.0
_FILES_NAMED: Final = 3
_NO_SECRETS: Final = Secrets("", b"", b"")
_Response = TypeVar("_Response")


class _Backup(WithSubcommands):
    def is_own_argument(self, word: str) -> bool:
        """A directory with the name of a subcommand stays a destination if it holds backups.

        `list` by itself gets a refusal that names both meanings.
        """
        return word == "list" or Path(word, HEAD).exists()


@click.group(cls=_Backup, no_args_is_help=False)
@click.argument("target", metavar="TO", shell_complete=subcommand_names)
@local_data_option
@click.option("--metadata", is_flag=True, help="Leave out the contents of the objects.")
@click.option(
    "--keep", type=click.IntRange(min=1), metavar="N", help="Keep only the newest N good backups of its series."
)
@click.option("--read-data", is_flag=True, help="Read all files of earlier backups again, and replace damaged ones.")
@click.option(
    "--reread-days",
    type=click.IntRange(min=0, max=limits.backup_reread_days_max),
    default=limits.backup_reread_days,
    metavar="N",
    help=f"Read a share of them, so that each is read once in N days; 0: none [{limits.backup_reread_days}].",
)
@click.option("--dry-run", is_flag=True, help="Print the plan and write nothing.")
@click.option("--yes", is_flag=True, help="Not needed: a backup asks nothing.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
@click.pass_context
def backup(
    context: click.Context, target: str, data: str | None, metadata: bool, keep: int | None, read_data: bool,
    reread_days: int, dry_run: bool, yes: bool, as_json: bool,
) -> None:  # fmt: skip
    """Copy the whole cluster elsewhere while it serves, as it is at one moment.

    TO is a directory, or http[s]://HOST[:PORT]/BUCKET[/PREFIX] of any S3 store. What an earlier backup left there is
    not copied again, unless it is damaged. A restore needs root's secret key as it is now: keep it. Exit code 8: the
    backup is incomplete.
    """
    _refuse_command(target)
    directory, began = data_directory(data), time.monotonic()
    source, root = Source(directory), root_key(directory)
    place = place_of(target, source.node.data.stat().st_uid)
    with failing_plainly(), ExitStack() as stack:
        warn_of_dropped_syncs(target, directory)
        has_intact_marker(place)  # refuses a destination with other files
        going = taking.Going(source, None if dry_run else stack.enter_context(taking.working_in(place, say_waiting)))
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="mys3d-backup-")))
        taking.fetch_rows(source, folder, going)
        rows = stack.enter_context(stopped.scratch(folder))
        work = taking.Backup(source, rows, place, going, has_blobs=not metadata)
        if not dry_run and (read_data or reread_days):
            with progress_display(limits.progress_shown_seconds) as show:
                work.reread(None if read_data else reread_days, partial(_rereading, show))
        plan = work.plan()
        say_plan(
            plan.objects_count, plan.blobs_bytes, plan.new_bytes, Message("backup_progress.copy-to", target=target)
        )
        if queries.settings(rows).minio_kms_fingerprint:
            echo(str(Message("minio_access.kms-secret-in-no-backup")), err=True)
        if dry_run:
            removal = retention.foresee(place, rows, work.manifest(plan, _NO_SECRETS), keep) if keep else None
            gone = {} if removal is None else said_removal(removal, "to remove", place)
            echo(json.dumps(asdict(plan) | gone) if as_json else "nothing was written")
            return
        openers = openers_of(queries.keyring(rows), admin_client.cluster_key(source.node.data))
        secrets = sealing.seal(openers, root.access_key, root.secret_key)
        with progress_display(limits.progress_shown_seconds) as show:
            made = work.write(plan, secrets, Telling(show, plan.new_bytes))
    outcome = Message("backup_progress.incomplete" if made.lost else "backup_progress.complete", name=made.name)
    echo(str(outcome), err=as_json)
    with failing_plainly():
        facts, is_whole = _tidy_up(place, made, work.repair, keep)
    record_manual(directory, target, made, plan.new_bytes, began, is_complete=is_whole)
    if as_json:
        echo(json.dumps({"name": made.name, "lost_blobs": work.lost_count, **asdict(plan), **facts}))
    if made.lost:
        stay = "; old backups stay, because they may hold earlier versions" if keep else ""
        blobs = counted(work.lost_count, "blob")
        echo(with_data(f"the cluster has no good copy of {blobs}: `mys3d doctor` names the damage{stay}"), err=True)
    context.exit(Exit.OK if is_whole else Exit.DEGRADED)


backup.add_command(backup_list)
backup.add_command(verify)
backup.add_command(prune)
backup.add_command(schedule)


def _refuse_command(target: str) -> None:
    if target == "list" and not Path(target, HEAD).exists():
        hint = "`mys3d backup schedule list` shows where backups go; for a directory of this name, write ./list"
        raise Failure("expected the place of the backups: `mys3d backup list FROM`", hint, Exit.USAGE)
    refuse_bare_word(target, backup.commands)


def _rereading(show: ShowProgress, total: int) -> Telling:
    if total:
        echo(str(Message("backup_progress.rereading", total=total)), err=True)
    return Telling(show, total)


def _tidy_up(place: Place, made: Manifest, repair: Repair, keep: int | None) -> tuple[dict[str, object], bool]:
    """Remove old backups and replaced files, and report damage. Return fields for JSON, and whether `made` is whole."""
    facts, damaged, is_whole = dict[str, object](), repair.unrepaired(), not made.lost
    if keep and is_whole:
        removal = retention.keep_newest(place, made, keep, repair.catalog.verified)
        facts, is_whole = said_removal(removal, "removed", place), removal.is_new_complete
        damaged = sorted({*damaged, *removal.damaged} - set(removal.cleared))
    elif damaged and is_whole:
        try:
            damaged = sorted(set(damaged) - set(retention.remove_replaced(place)))
        except Unavailable as error:  # the backup is complete, and nobody has asked for a removal
            echo(f"damaged files could not be removed: {error}", err=True)
    replaced = sorted({*repair.repaired, *repair.unrepaired()} - set(damaged))
    if replaced:
        echo(f"damaged files that were replaced: {_some(replaced)}", err=True)
    if damaged:
        echo(f"damaged files that remain: {_some(damaged)}; `mys3d backup verify FROM` says what is lost", err=True)
    if not is_whole and not made.lost:
        echo(f"backup {made.name} turned out to need them: run the backup again to replace them", err=True)
    return facts | {"repaired_files": len(replaced), "damaged_files": len(damaged)}, is_whole


def _some(names: Sequence[str]) -> str:
    return ", ".join(names[:_FILES_NAMED]) + (
        f" and {len(names) - _FILES_NAMED:,} more" if names[_FILES_NAMED:] else ""
    )


class Source:
    """The running node that a backup is read from. Implements backup.taking.Source."""

    def __init__(self, data: Path) -> None:
        self.node: Final = running_nodes(data)[0]

    def hold(self, *, freezes: bool) -> calls.BackupHold:
        return self._call(calls.HoldBackup(freezes))

    def piece(self, snapshot: int, file: int, start: int, stop: int) -> bytes:
        return self._call(calls.ReadRows(snapshot, file, start, stop))

    def blobs(self, blobs: Sequence[BlobRef]) -> bytes:
        return self._call(calls.ReadBlobs(tuple((blob.digest.hex(), blob.length) for blob in blobs)))

    def positions(self, blobs: Sequence[BlobRef]) -> Sequence[int]:
        try:
            return self._call(calls.LocateBlobs(tuple(blob.digest.hex() for blob in blobs))).positions
        except Failure:  # a node of release 0.12 does not know this call; any other refusal ends the next one
            return []

    def _call(self, request: calls.Request[_Response]) -> _Response:
        try:
            return call_at(self.node, request, _READ_SECONDS)
        except Failure as failure:
            if failure.code in (Exit.UNREACHABLE, Exit.TIMEOUT):
                raise Unavailable(failure.record) from failure
            raise
