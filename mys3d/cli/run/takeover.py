"""Checks a MinIO volume before its node starts: whether it can be taken over, and whether MinIO has changed it since.

Invariant: a refusal writes nothing. A start walks the volume only if MinIO has run on it since the last walk.
Source: docs/decisions/0145-a-takeover-leaves-minios-files.md.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace as with_fields
from pathlib import Path
from typing import Final

import click
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.cli.failure import Exit, Failure, as_failures
from mys3d.cli.output import echo, escape
from mys3d.cli.run.account import settle
from mys3d.cli.run.serving import run_until_stopped
from mys3d.cli.suggestions import data_words
from mys3d.config import NodeConfig
from mys3d.config.cluster_settings import DropLeadingSlash, MinioAccess
from mys3d.config.sources import EMPTIED_NAME, IDENTITY_NAME, TAKEOVER_NAME
from mys3d.errors import Rejected, Unavailable, message_of
from mys3d.filesystem.durable import exists, sync_folder
from mys3d.importer.source import Unreadable, Unusable
from mys3d.importer.takeover import record as records
from mys3d.importer.takeover.record import Contents, Deletion, Record, Stage
from mys3d.importer.volume.activity import activity_of, clock_warning
from mys3d.importer.walk import first_of
from mys3d.messages import Message
from mys3d.messages.units import counted, size
from mys3d.model.names import Instant
from mys3d.node.world import MachineClock

_SETTINGS: Final = {"drop_leading_slash": DropLeadingSlash.ON, "minio_access": MinioAccess.ON}
_FORMAT_FILE: Final = ".minio.sys/format.json"
_BACK: Final = "MinIO's files were not changed"


def checked(config: NodeConfig, *, until_stdin_closes: bool) -> NodeConfig:
    """Return the configuration of a node that may start on the volume around its directory, or end the command."""
    folder = config.named_data
    with volume_failures():
        record = records.load(folder) if exists(config.data / IDENTITY_NAME) else None
        will_import = record is None or record.stage is not Stage.COMPLETE
        if will_import and (warning := clock_warning(folder.parent, MachineClock().now())) is not None:
            raise Failure(warning, code=Exit.REFUSED)
        if record is None:
            _begin(config, until_stdin_closes)
        elif record.stage is Stage.IMPORTING and records.has_missed_deletion(folder, record):
            message = (
                f"the objects of {folder.parent} were deleted after a takeover, and {folder} may lack some of them"
            )
            hint = f"restore a later copy of that directory; to serve what it has, delete {folder / TAKEOVER_NAME}"
            raise Failure(message, hint, Exit.REFUSED)
        elif record.stage is Stage.UPDATING and not exists(folder.parent / _FORMAT_FILE):
            hint = f"restore it, or serve without it: mys3d takeover update --ignore {data_words(folder.parent)}"
            raise Failure(f"the update needs {folder.parent / _FORMAT_FILE}, which is gone", hint, Exit.REFUSED)
        elif (activity := _activity(folder.parent, record)) not in ("", record.activity):
            if record.stage is Stage.COMPLETE and not exists(folder.parent / _FORMAT_FILE):  # it is being removed
                records.save(folder, replace(record, activity=activity, deletion=Deletion.ENDED))
            else:
                _compare(config, record, until_stdin_closes)
    return with_fields(config, has_takeover=True, cluster_defaults={**config.cluster_defaults, **_SETTINGS})


def _activity(volume: Path, record: Record) -> str:
    """Empty: there is nothing to compare. A node that has all it needs starts even if it cannot read MinIO's files."""
    try:
        return activity_of(volume).digest
    except Unavailable as error:
        if record.stage is not Stage.COMPLETE:
            raise
        echo(f"mys3d: warning: changes that MinIO may have made are not noticed: {error}", err=True)
        return ""


@contextmanager
def volume_failures() -> Iterator[None]:
    """End the command with the sentence of an error that reading the volume raises."""
    with as_failures(Rejected, Unavailable, OSError):
        try:
            try:
                yield
            except ExceptionGroup as group:
                raise first_of(group) from None
        except (Unusable, Unreadable) as error:
            raise Failure(message_of(error), code=Exit.REFUSED) from error


def _begin(config: NodeConfig, until_stdin_closes: bool) -> None:
    folder, now = config.named_data, MachineClock().now()
    echo(f"mys3d: checking the volume of MinIO in {folder.parent}, before it is taken over", err=True)
    activity, contents = _survey(config, now, until_stdin_closes)
    _refuse_without_room(config, contents)
    totals, versioned = contents.totals, [name for name, each in contents.buckets.items() if each.is_versioned]
    found = f"{counted(len(contents.buckets), 'bucket')} with {counted(totals.keys, 'object')}, {size(totals.bytes)}"
    echo(f"mys3d: it has {found}", err=True)
    if versioned:
        names = ", ".join(versioned[: limits.import_examples_max])
        echo(
            f"mys3d: warning: version ids change, so ids that clients have stored will not be found: {names}", err=True
        )
    if config.access_key is None:
        echo("mys3d: warning: without MINIO_ROOT_USER, root gets a new key instead of minioadmin: mys3d env", err=True)
    settle(with_fields(config, has_takeover=True))
    folder.mkdir(mode=0o700, exist_ok=True)
    sync_folder(folder.parent)
    if exists(folder / IDENTITY_NAME):
        raise Failure(f"another process has begun the takeover of {folder.parent} meanwhile", code=Exit.REFUSED)
    deletion = Deletion.BEGUN if exists(folder.parent / EMPTIED_NAME) else Deletion.NONE
    records.save(folder, Record(records.FORMAT, Stage.IMPORTING, now, activity, contents, deletion=deletion))


def _compare(config: NodeConfig, record: Record, until_stdin_closes: bool) -> None:
    """A node that has never served just follows MinIO. Any other needs an operator, because both may have changes."""
    from mys3d.importer.takeover.survey import changes

    folder = config.named_data
    echo(f"mys3d: MinIO has run on {folder.parent} since the takeover began: looking for changes", err=True)
    activity, contents = _survey(config, record.began_at, until_stdin_closes)
    found = list(changes(record.contents, contents))
    if found and record.stage is not Stage.IMPORTING:
        message = f"MinIO has changed {folder.parent} since the takeover, and this node does not have these changes"
        hint = (
            f"`mys3d takeover update {data_words(folder.parent)}` imports them at the next start, or with --ignore "
            f"leaves them out. With Compose: `docker compose run --rm SERVICE takeover update "
            f"{data_words(folder.parent)}`"
        )
        raise Failure(message, hint, Exit.REFUSED, "\n".join(map(escape, change_lines(found))))
    if records.load(folder) != record:
        raise Failure(f"another process has changed the takeover of {folder.parent} meanwhile", code=Exit.REFUSED)
    records.save(folder, (record.superseded() if found else record).following(activity, contents))


def change_lines(found: list[Message]) -> list[str]:
    shown, rest_count = found[: limits.takeover_changes_max], len(found) - limits.takeover_changes_max
    return [*(f"  {each}" for each in shown), *([f"  and {rest_count:,} more"] if rest_count > 0 else [])]


def _survey(config: NodeConfig, began_at: Instant, until_stdin_closes: bool) -> tuple[str, Contents]:
    """Walk the volume, and answer probes meanwhile, because that may take longer than they wait."""
    from mys3d.web.takeover import serve_without_node

    found: list[tuple[str, Contents]] = []

    async def run() -> None:
        with volume_failures():
            async with trio.open_nursery() as nursery:
                await nursery.start(serve_without_node, config)
                found.append(await survey_of_stopped(config, began_at))
                nursery.cancel_scope.cancel()

    run_until_stopped(run, until_stdin_closes=until_stdin_closes)
    if not found:  # it was asked to stop
        click.get_current_context().exit(Exit.OK)
    return found[0]


async def survey_of_stopped(
    config: NodeConfig, began_at: Instant, *, checks_access: bool = True
) -> tuple[str, Contents]:
    """Return the activity and the contents of the volume. Use it within `volume_failures`."""
    from mys3d.importer.takeover import grants
    from mys3d.importer.takeover.survey import Survey
    from mys3d.importer.volume.drive import recognise
    from mys3d.importer.volume.reader import Volume

    path, clock = config.named_data.parent, MachineClock()
    volume = Volume(clock, await trio.to_thread.run_sync(recognise, path), config.minio_kms_secret)
    if checks_access and (refusals := await grants.refusals(config, volume)):
        listed = "\n".join(escape(f"  {each}") for each in refusals)
        record = records.load(config.named_data)
        has_served = record is not None and record.stage is not Stage.IMPORTING
        hint = f"to serve all the same: mys3d takeover update --ignore {data_words(path)}" * has_served
        raise Failure(f"a takeover of {path} would allow what MinIO denied. {_BACK}", hint, Exit.REFUSED, listed)
    survey = Survey(volume, path, began_at)

    async def report() -> None:
        while True:
            await trio.sleep(limits.import_shown_seconds)
            echo(
                f"mys3d: {counted(survey.versions_count, 'version')} listed; watching that MinIO has stopped", err=True
            )

    async with trio.open_nursery() as nursery:
        nursery.start_soon(report)
        result = await survey.of_stopped(clock.now())
        nursery.cancel_scope.cancel()
    return result


def _refuse_without_room(config: NodeConfig, contents: Contents) -> None:
    from mys3d.node.offline.disk_speed import room_bytes

    volume, totals = config.named_data.parent, contents.totals
    needed = totals.bytes + totals.versions * limits.version_overhead_bytes + limits.takeover_node_bytes
    usable = max(0, min(room_bytes(volume), config.capacity_bytes or needed))
    if os.statvfs(volume).f_flag & os.ST_RDONLY:
        raise Failure(f"{volume} is read-only, and a takeover writes its copy there", _elsewhere(volume), Exit.REFUSED)
    if needed > usable:
        message = (
            f"a takeover of {volume} needs about {size(needed)} for its copy, and {size(usable)} is usable. {_BACK}"
        )
        raise Failure(message, f"free or add space, and start again. Or {_elsewhere(volume)}", Exit.REFUSED)


def _elsewhere(volume: Path) -> str:
    return (
        f"start the node on another disk, with this volume mounted beside it, and run `mys3d import` on {volume}: see "
        "`mys3d help start/from-minio`"
    )
