"""`backup verify`.

Invariant: the answer says what was checked and what was not. The exit code tells damage that costs nothing yet (8) from
a backup that cannot be restored completely (1).
"""

import json
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import asdict
from functools import partial
from pathlib import Path

import click

from mys3d import limits
from mys3d.backup import files
from mys3d.backup.contents import Contents
from mys3d.backup.manifests import backups_in
from mys3d.backup.places import Folder
from mys3d.backup.verifying import Report, State, Verification, locked_if_writable
from mys3d.cli.backup.choosing import series_lines
from mys3d.cli.backup.destinations import Telling, at_option, backup_names, failing_plainly, place_at, say_waiting
from mys3d.cli.backup.losses import Losses, list_file, list_option, losses_of
from mys3d.cli.failure import Exit
from mys3d.cli.output import ShowProgress, echo, progress_display
from mys3d.messages import Message
from mys3d.messages.units import counted, size


@click.command()
@click.argument("source", metavar="FROM")
@click.option("--backup", "which", metavar="NAME", help="Check only this backup [all of them].")
@click.option("--read-data", is_flag=True, help="Also read every byte of the objects.")
@at_option
@list_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
@click.pass_context
def verify(
    context: click.Context, source: str, which: str | None, read_data: bool, at: str | None, list_path: Path | None,
    as_json: bool,
) -> None:  # fmt: skip
    """Check that backups can be restored.

    Reads all metadata, and checks that each pack of objects exists with the right size. Needs no cluster and no secret
    key. Exit code 8: files are damaged, but every backup is complete. Exit code 1: a backup is not.
    """
    losses: dict[str, Losses] = {}
    with failing_plainly(), ExitStack() as stack:
        place = place_at(source, at)
        backup_names(place, source, which)
        file = stack.enter_context(list_file(list_path))
        is_foreign = isinstance(place, Folder) and place.is_foreign()
        lock = None if is_foreign else stack.enter_context(locked_if_writable(place, say_waiting))
        renew = files.no_renewal if lock is None else lock.renew

        def describe(contents: Contents) -> None:
            losses[contents.manifest.name] = losses_of(contents, file)

        echo(str(Message("backup_progress.checking-metadata", source=source)), err=True)
        backups = backups_in(place, renew)
        for line in series_lines(backups.readable, which):
            echo(line, err=True)
        check = Verification(place, backups, which, renew)
        check.check_metadata()
        with progress_display(limits.progress_shown_seconds) as show:
            check.check_packs(partial(_reading, show), describe, reads_data=read_data)
        is_recorded = lock is not None and check.record_damage()
        if not check.report.backups:  # they were removed before the lock was held, so nothing was checked
            backup_names(place, source, which)
    report = check.report
    if as_json:
        echo(json.dumps(_document(report, losses) | {"read_data": read_data, "is_recorded": is_recorded}))
    else:
        echo(*_lines(report, losses, read_data=read_data, is_recorded=is_recorded))
    if any(each.state is not State.COMPLETE for each in report.backups):
        context.exit(Exit.FAILED)
    context.exit(Exit.DEGRADED if report.damaged else Exit.OK)


def _reading(show: ShowProgress, total: int) -> Telling:
    if total:
        echo(str(Message("backup_progress.reading", total=total)), err=True)
    return Telling(show, total)


def _document(report: Report, losses: dict[str, Losses]) -> dict[str, object]:
    damaged = sorted(report.damaged.items())[: limits.lost_listed_max]
    return {
        "backups": [asdict(each) | asdict(losses.get(each.name, Losses())) for each in report.backups],
        "damaged_count": len(report.damaged),
        "damaged_files": [{"file": file, "problem": problem} for file, problem in damaged],
        "packs_count": report.packs_count,
        "read_bytes": report.read_bytes,
    }


def _lines(report: Report, losses: dict[str, Losses], *, read_data: bool, is_recorded: bool) -> Iterator[str]:
    for file, problem in sorted(report.damaged.items())[: limits.lost_named_max]:
        yield f"damaged: {file} ({problem})"
    if len(report.damaged) > limits.lost_named_max:
        yield f"and {len(report.damaged) - limits.lost_named_max:,} more damaged files"
    for each in report.backups:
        kind = "" if each.has_blobs else " (metadata only)"
        yield f"backup {each.name}{kind}: {each.state}{f': {each.reason}' if each.reason else ''}"
        yield from losses.get(each.name, Losses()).lines("--list FILE names all")
    if read_data:
        yield f"all metadata and {counted(report.packs_count, 'pack')} ({size(report.read_bytes)}) were read"
    else:
        packs = counted(report.packs_count, "pack")
        yield f"all metadata was read, and the size of {packs} was compared; --read-data checks the contents"
    if report.damaged and is_recorded:
        yield "the next backup to this destination replaces the damaged files that it needs"
    elif report.damaged:
        yield "the damage could not be recorded there: run the next backup with --read-data, so that it finds it too"
