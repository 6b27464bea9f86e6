"""`takeover`: what an operator decides about the MinIO volume on which a node runs.

Invariant: each command shows what it would do before it asks, and checks the volume again before it acts.
Source: docs/decisions/0145-a-takeover-leaves-minios-files.md.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import click
import trio
from msgspec.structs import asdict, replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.cli.calling import confirm, data_option, plan_options
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access, config_of, data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.following import Job, Running, follow
from mys3d.cli.imports.commands import findings_of
from mys3d.cli.imports.lines import result_lines, takeover_line
from mys3d.cli.nodes import other_node
from mys3d.cli.output import echo, echo_result, json_of, json_option
from mys3d.cli.run.takeover import change_lines, survey_of_stopped, volume_failures
from mys3d.cli.suggestions import with_data
from mys3d.config import NodeConfig
from mys3d.config.sources import EMPTIED_NAME
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import sync_folder
from mys3d.importer.source import Unusable
from mys3d.importer.takeover import record as records
from mys3d.importer.takeover.deletion import Counts, Deleter
from mys3d.importer.takeover.record import Contents, Deletion, Record, Stage
from mys3d.importer.takeover.survey import Survey, changes
from mys3d.importer.volume.activity import activity_of
from mys3d.importer.volume.drive import recognise
from mys3d.importer.volume.reader import Volume
from mys3d.messages import Message
from mys3d.messages.units import counted, size
from mys3d.model.imports import Phase, TakeoverState
from mys3d.model.problems import Kind, Severity
from mys3d.model.scrub import ScrubAction, ScrubState
from mys3d.node.ownership.resident import held_place
from mys3d.node.world import MachineClock

_NONE: Final = "this node has not taken over the volume of a MinIO"
# A full disk endangers no copy, and is the usual reason for this deletion.
_OF_SPACE: Final = (Kind.DISK_FULL, Kind.NO_WRITE_QUORUM)


@click.group()
def takeover() -> None:
    """Look after the MinIO volume that a node has taken over."""


@takeover.command()
@data_option
@json_option
def status(data: str | None, as_json: bool) -> None:
    """Show whether the takeover is complete, and what MinIO's files still take."""
    answer = call(admin_access(data), calls.ShowTakeover())
    echo_result(answer, as_json, _NONE if answer.takeover is None else with_data(takeover_line(answer.takeover)))


@takeover.command()
@plan_options
def accept(data: str | None, yes: bool, dry_run: bool, as_json: bool) -> None:
    """List what could not be taken over, and serve without it. MinIO's files keep it."""
    access = admin_access(data)
    state, job = _state_of(call(access, calls.ShowTakeover())), call(access, calls.ShowImport()).job
    if job is None or job.id != state.job or job.phase is not Phase.DONE:
        message = "there is nothing to accept" if state.is_complete else "the takeover has not ended its comparison yet"
        raise Failure(message, with_data("mys3d import status"), Exit.REFUSED)
    findings = findings_of(partial(call, access), job)
    if as_json:
        echo(json_of(asdict(state) | {"findings": list(findings)}))
    else:
        for line in result_lines(job, findings):
            echo(line)
    if dry_run or not job.differences_count:
        return
    if not as_json:
        echo(with_data("to fix one later: correct its cause, stop the node, and run `mys3d takeover update`"))
    confirm(f"Serve with {counted(job.differences_count, 'difference')}?", yes)
    call(access, calls.AcceptTakeover(job.id))
    echo("accepted" if state.is_complete else "accepted: the node becomes ready in a few seconds", err=as_json)


@takeover.command()
@click.option("--keep-deleted", is_flag=True, help="Keep the objects that were deleted in MinIO.")
@click.option("--ignore", is_flag=True, help="Import nothing, and serve what this node has.")
@plan_options
def update(data: str | None, yes: bool, dry_run: bool, as_json: bool, keep_deleted: bool, ignore: bool) -> None:
    """Let the next start import what has changed in MinIO since the takeover. Both must be stopped.

    It also tries accepted differences again.
    """
    if keep_deleted and ignore:
        raise click.UsageError("--keep-deleted and --ignore exclude each other")
    config, record = _stored(data)
    _refuse_running(config)
    if record.stage is Stage.IMPORTING:
        raise Failure("the takeover is not complete, and follows MinIO by itself", "start the node", Exit.REFUSED)
    with volume_failures():
        activity, contents = _survey_for_update(config, record, ignore=ignore)
    found = list(changes(record.contents, contents))
    # What an earlier decision has kept is not among the changes that are shown now, so it is never deleted.
    keeps_deleted = keep_deleted or ignore or record.keeps_deleted or record.deletion is not Deletion.NONE
    keeps_deleted |= record.reuses_cleared(contents)
    # Unless MinIO has run since the last survey, no client has deleted what is gone.
    if not keeps_deleted and activity == record.activity and _have_objects_changed(record.contents, contents):
        echo(f"mys3d: warning: {Message('takeover.changed-by-hand', path=config.named_data.parent)}", err=True)
        keeps_deleted = True
    # Once the files are deleted, `import finish` may have dropped the records of what was deleted here.
    may_bring_back = record.deletion is not Deletion.NONE and not ignore
    # A deletion records the keys that it has kept, also those that were never imported.
    has_kept_keys = record.deletion is not Deletion.NONE and contents.totals.keys > 0
    may_lack_some = record.accepted_job or record.keeps_deleted or has_kept_keys
    if not (found or ignore or may_lack_some) and record.stage is Stage.COMPLETE:
        echo_result(
            {"changes": [], "may_bring_back": False}, as_json, "MinIO has no changes that this node has not seen"
        )
        return
    lines = ["changed in MinIO:", *change_lines(found)] if found else ["no further changes were found"]
    lines += _effects(contents.totals.left_out_keys, ignore=ignore, keeps_deleted=keeps_deleted)
    if may_bring_back:
        lines.append("after `import finish`, users, settings and objects that were deleted only here COME BACK")
    echo_result({"changes": list(map(str, found)), "may_bring_back": may_bring_back}, as_json, *lines)
    if dry_run:
        return
    confirm("Leave these changes out?" if ignore else "Import these changes?", yes)
    _refuse_running(config)
    record = replace(record, deletable=record.deletable_after(contents))
    record = record if ignore and record.stage is Stage.COMPLETE else record.superseded()
    record = replace(record.following(activity, contents), stage=Stage.COMPLETE, keeps_deleted=keeps_deleted)
    if not ignore:
        deletion = Deletion.BEGUN if record.deletion is Deletion.ENDED else record.deletion  # there are new files
        record = replace(record, stage=Stage.UPDATING, deletion=deletion)
    with volume_failures():
        records.save(config.named_data, record)
    echo("now start the node" + ("" if ignore else ": it imports the changes, and then serves"), err=as_json)


def _survey_for_update(config: NodeConfig, record: Record, *, ignore: bool) -> tuple[str, Contents]:
    """--ignore needs nothing of the volume, and is the only way to start the node once that cannot be read."""
    try:
        return trio.run(partial(survey_of_stopped, config, record.began_at, checks_access=not ignore))
    except Unusable as error:
        if not ignore:
            raise
        echo(f"mys3d: warning: changes that MinIO may have made cannot be listed: {error}", err=True)
    with suppress(Unavailable):  # the warning has said why
        return activity_of(config.named_data.parent).digest, record.contents
    return record.activity, record.contents


def _have_objects_changed(before: Contents, now: Contents) -> bool:
    """A bucket that is gone counts, because its directory may come back without the objects."""
    return any(
        name not in now.buckets or each.objects != now.buckets[name].objects for name, each in before.buckets.items()
    )


def _effects(unreadable_count: int, *, ignore: bool, keeps_deleted: bool) -> Iterator[str]:
    if ignore:
        yield "nothing more is imported, so users and buckets keep the access that they have here"
        return
    yield "all objects, settings and users that differ are copied from MinIO, unless they were changed here"
    if keeps_deleted:
        yield "objects that MinIO no longer has are kept here"
    else:
        yield "objects that MinIO no longer has ARE DELETED HERE, unless they were changed here (see --keep-deleted)"
    if unreadable_count:
        yield f"{counted(unreadable_count, 'object')} cannot be read there"
    yield "any other import that has not ended is cancelled: repeat it afterwards"
    yield "the node serves only after you have accepted what else differs, such as a deleted bucket, which stays here"


@takeover.command("delete-files")
@click.option("--also-deleted", is_flag=True, help="Also those of objects that were deleted, replaced or lost here.")
@plan_options
def delete_files(data: str | None, yes: bool, dry_run: bool, as_json: bool, also_deleted: bool) -> None:
    """Delete MinIO's files of the objects that were copied and compared. MinIO cannot serve them afterwards.

    A scrub reads all copies again first.
    """
    config, record = _stored(data)
    folder, path, clock = config.named_data, config.named_data.parent, MachineClock()
    _refuse_unsafe(config)

    def list_records(bucket: str, after: str) -> calls.ImportRecords:
        return call(config.data, calls.ListImportRecords(bucket, after, also_deleted))

    with volume_failures():
        volume = Volume(clock, recognise(path), config.minio_kms_secret)
        deleter = Deleter(volume, path, record.activity, list_records)
        plan = trio.run(partial(deleter.run, is_plan=True))
    if as_json:
        echo(json_of({"buckets": plan}))
    else:
        echo(*_deletion_lines(plan, path))
    if dry_run:
        return
    if any(each.deleted_count for each in plan):
        _refuse_closed([path, *(path / each.bucket for each in plan if each.deleted_count)])
        confirm("Delete these files? MinIO cannot serve their objects afterwards.", yes)
        _scrub(config)
    elif record.deletion is Deletion.NONE and any(each.kept_count for each in plan):
        return
    _refuse_unsafe(config)
    with volume_failures():
        if any(each.deleted_count for each in plan):
            (path / EMPTIED_NAME).touch()
            sync_folder(path)
        records.save(folder, replace(_stored(data)[1], deletion=Deletion.BEGUN))
        done = trio.run(partial(deleter.run, is_plan=False))
        contents = trio.run(Survey(volume, path, record.began_at).run)
        records.save(folder, replace(_stored(data)[1], deletion=Deletion.ENDED, contents=contents))
    call(config.data, calls.ShowTakeover())  # so that the status knows it at once
    echo(f"deleted the files of {counted(sum(each.deleted_count for each in done), 'object')}", err=as_json)
    if not any(each.kept_count for each in done):
        echo(with_data("`mys3d import finish` frees the records of the import"), err=as_json)


def _deletion_lines(plan: Sequence[Counts], path: Path) -> Iterator[str]:
    for each in plan:
        kept = f"; {counted(each.kept_count, 'object')} kept, about {size(each.kept_bytes)}" if each.kept_count else ""
        deleted = f"{counted(each.deleted_count, 'object')} to delete, about {size(each.deleted_bytes)}"
        yield f"{each.bucket}: {deleted}{kept}"
    if any(each.kept_count for each in plan):
        yield "an object stays unless this cluster has its copy; see --also-deleted for those that it no longer has"
    yield f"{path / '.minio.sys'} stays, with MinIO's users, settings and unfinished uploads"


def _refuse_unsafe(config: NodeConfig) -> None:
    """End the command unless the node's copy is all that is needed."""
    state = _state_of(call(config.data, calls.ShowTakeover()))
    if not state.is_complete:
        raise Failure("the takeover is not complete", with_data("mys3d takeover status"), Exit.REFUSED)
    if state.has_minio_run:
        hint = "stop MinIO and restart this node, which then looks for changes"
        raise Failure(f"MinIO has run on {state.path} since this node started", hint, Exit.REFUSED)
    cluster = call(config.data, calls.Status())
    is_unsafe = any(each.severity is not Severity.WARNING and each.kind not in _OF_SPACE for each in cluster.problems)
    if is_unsafe or cluster.running_import is not None:
        why = f"the cluster is {cluster.health}" if is_unsafe else "an import is running"
        raise Failure(f"MinIO's files are kept while {why}", with_data("mys3d status"), Exit.REFUSED)


def _scrub(config: NodeConfig) -> None:
    """End the command unless every node has read its copies again, and all are good."""
    if _await_round(config):
        _await_round(config)


def _await_round(config: NodeConfig) -> bool:
    """True: a node has only continued an operator's earlier round, which may have read some copies long ago."""
    before = {each.name: each.report for each in call(config.data, calls.Scrub(ScrubAction.STATUS))}

    def progress_of(answers: Sequence[calls.ScrubAnswer]) -> Running | None:
        shares = []
        for each in answers:
            report, former = each.report, before.get(each.name)
            if report is None or former is None or report.open_count or report.state is ScrubState.PAUSED:
                message = f"MinIO's files are kept: the scrub of {each.name} did not end without damage"
                raise Failure(message, with_data("mys3d scrub status"), Exit.REFUSED)
            shares += [report.progress] if report.finished_at == former.finished_at else []
        return Running(f"reading the copies again: {min(shares):.0%}", min(shares)) if shares else None

    job = Job(
        name="the scrub",
        hint="nothing was deleted: repeat this command",
        poll_seconds=limits.import_poll_seconds,
        shown_seconds=limits.import_shown_seconds,
        silence_seconds=limits.import_silence_seconds,
    )
    first = call(config.data, calls.Scrub(ScrubAction.START))
    follow(job, partial(call, config.data, calls.Scrub(ScrubAction.STATUS)), progress_of, first)
    return any(each is not None and each.is_fast for each in before.values())


def _refuse_closed(folders: Sequence[Path]) -> None:
    if closed := next((each for each in folders if not os.access(each, os.W_OK | os.X_OK)), None):
        hint = "run this as root, or as the owner of MinIO's files. In a container: docker exec --user 0"
        raise Failure(f"{closed} is not writable for user {os.geteuid()}", hint, Exit.REFUSED)


def _refuse_running(config: NodeConfig) -> None:
    if other_node(config.data) is not None or held_place(config.named_data, config.state) is not None:
        raise Failure("the node is running", "stop it first", Exit.REFUSED)


def _state_of(answer: calls.TakeoverStatus) -> TakeoverState:
    if answer.takeover is None:
        raise Failure(_NONE, "", Exit.NOT_FOUND)
    return answer.takeover


def _stored(data: str | None) -> tuple[NodeConfig, Record]:
    config = config_of({"data": str(data_directory(data))})
    with volume_failures():
        record = records.load(config.named_data)
    if record is None:
        raise Failure(_NONE, "name the volume: --data DIR", Exit.NOT_FOUND)
    return config, record
