"""`doctor` and `lost`: report damage and lost objects.

Invariant: a running node is queried; the files of a stopped one are read and not changed. Only objects that were listed
before are removed, and none that an absent node may still hold. A warning changes neither the answer nor the exit code.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

import click
from msgspec import structs

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import LostObject, LostReport
from mys3d.admin.monitoring.summary import summary_of
from mys3d.cli.calling import data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access, config_of, data_directory
from mys3d.cli.dev.plan import OURS
from mys3d.cli.failure import HOW_TO_REJOIN, Exit, Failure, as_failures
from mys3d.cli.nodes import IDENTITY_NAME, is_dev_directory, read_node
from mys3d.cli.output import ask_yes, echo, json_of
from mys3d.cli.profiles import AdminAccess, Profile
from mys3d.cli.suggestions import with_data
from mys3d.cli.times import local_time
from mys3d.errors import Unavailable
from mys3d.filesystem import modes
from mys3d.messages.units import counted, size
from mys3d.model.names import VersionId
from mys3d.model.problems import Kind
from mys3d.model.snapshots import where_held
from mys3d.s3.version_ids import text_of

# What is checked, and what is not.
_OF_RUNNING: Final = (
    "this node's metadata, its agreement with other nodes, known losses, settings, file permissions and backups",
    "the stored bytes of the objects, which `mys3d scrub start` reads",
)
_OF_STOPPED: Final = (
    "this node's metadata, its journal, every stored byte, settings and file permissions",
    "other nodes and backups, because this node does not run",
)


class _WithVersionId(LostObject, frozen=True):
    version_id: str = ""  # as S3 clients need it


@click.command()
@data_option
@click.option("--files", "files_only", is_flag=True, help="Check the files of a stopped node. Refused while it runs.")
@click.option("--disks", is_flag=True, help="Instead, measure speed and syncs of the node's disks, or of each PATH.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object, with every object that lacks a copy.")
@click.argument("paths", nargs=-1, metavar="[PATH]...")
@click.pass_context
def doctor(
    context: click.Context, data: str | None, files_only: bool, disks: bool, as_json: bool, paths: tuple[str, ...]
) -> None:
    """Look for damage, and compare the registries of all nodes. Exit code 1: something is wrong.

    Of a running node it checks the registry and compares it with the others; of a stopped one every file: registry,
    journal, blobs. It also warns of disks that syncs do not reach, files that other accounts can read, an old expat and
    a missing backup; warnings do not change the exit code.

    --disks writes a scratch file of up to 256 MiB for some seconds on each disk, and leaves nothing behind.
    """
    if (paths and not disks) or (disks and files_only):
        raise click.UsageError("--disks does not go with --files" if disks else "a PATH needs --disks, or use --data")
    if disks:
        from mys3d.cli.cluster.disk_check import check_disks

        context.exit(check_disks(data, paths, as_json))
    directory = data_directory(data) if files_only else admin_access(data)
    is_running = isinstance(directory, Profile) or is_dev_directory(directory) or read_node(directory) is not None
    if files_only and is_running:
        raise Failure(f"a node runs in {directory}", "stop it, or run without --files", Exit.REFUSED)
    if is_running or isinstance(directory, Profile):
        sentences, warnings, lost = _queried(directory)
        (checked, unchecked), advice = _OF_RUNNING, _advice(directory)
    else:
        sentences, warnings = _read(directory, limits.check_names_max if as_json else limits.lost_named_max)
        (checked, unchecked), advice, lost = _OF_STOPPED, [], ()
    if as_json:
        echo(json_of({"sentences": sentences, "warnings": warnings, "lost": lost, "advice": advice}))
        context.exit(Exit.FAILED if sentences else Exit.OK)
    if is_running or not sentences:  # a check of files ends early at some problems
        echo(f"checked: {checked}", with_data(f"not checked: {unchecked}"), err=True)
    echo(*(f"warning: {each}" for each in (*warnings, *map(with_data, advice))), err=True)
    echo(*map(with_data, sentences), *lines_of(lost, limits.lost_named_max))
    if not sentences:
        echo("no damage was found")
    context.exit(Exit.FAILED if sentences else Exit.OK)


def _advice(access: AdminAccess) -> list[str]:
    """What the status shows, and a person who looks for trouble should know."""
    try:
        status = call(access, calls.Status())
    except Failure as failure:  # the diagnosis stands without it
        return [f"health and backups were not checked: {failure.message}"]
    summary = summary_of(status)
    advice = [each.paragraph for each in status.problems if each.kind == Kind.CODING_SLOW]
    if status.health != "healthy":
        advice.append(f"the cluster is {status.health}: `mys3d status` says why")
    if summary.last_backup is None and summary.has_backup_schedule:
        advice.append("no scheduled backup has been completed yet: `mys3d backup schedule list`")
    elif summary.last_backup is None and status.is_assessed:
        advice.append("no backup of the objects is recorded or scheduled: `mys3d backup schedule set TO`")
    return advice


def _queried(directory: AdminAccess) -> tuple[list[str], list[str], Sequence[LostObject]]:
    """The problems that a node reports, its warnings, and objects without a good copy; an earlier release reports only
    the problems."""
    diagnosis = call(directory, calls.Examine())
    around = (
        modes.exposed(directory, OURS.fullmatch) if isinstance(directory, Path) and is_dev_directory(directory) else []
    )
    warnings = [*map(str, around), *map(str, diagnosis.warnings)]
    return list(map(str, diagnosis.sentences)), warnings, () if diagnosis.lost is None else diagnosis.lost.objects


def _read(directory: Path, named_max: int) -> tuple[list[str], list[str]]:
    if not (directory / IDENTITY_NAME).exists():
        raise Failure(f"{directory} belongs to no node", "name the node's directory: --data DIR", Exit.NOT_FOUND)
    from mys3d.node.logs import set_up_logging
    from mys3d.node.offline.doctor import advice, advice_on_host, examine

    set_up_logging("warning")  # on standard error, where it does not spoil JSON
    config = config_of({"data": str(directory)})
    with as_failures(Unavailable, OSError):
        return list(examine(config, named_max)), [*advice_on_host(config), *advice(config)]


@click.command()
@click.option("--give-up", is_flag=True, help="Delete the lost objects, after confirmation.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@click.option("--dry-run", is_flag=True, help="Show what --give-up would remove, and remove nothing.")
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object, with all lost objects.")
@click.pass_context
def lost(context: click.Context, give_up: bool, yes: bool, dry_run: bool, data: str | None, as_json: bool) -> None:
    """List the objects without a good copy, or give them up. Exit code 8: there are some.

    Reading such an object fails with InvalidObjectState once every node has responded, and with a temporary error
    while a node that may hold it is away. --give-up deletes the objects that are permanently lost, also from snapshots.
    It keeps versions that were written since.
    """
    access = admin_access(data)
    report = call(access, calls.Lost())
    is_removal = give_up and not dry_run and bool(report.objects)
    if not (is_removal and as_json):
        _print(report, as_json)
    if is_removal:
        if report.may_hold:
            away = ", ".join(report.may_hold)
            advice = str(report.advice) or "bring back what is away, or remove it from the cluster first"
            raise Failure(f"{away} may still hold these bytes", advice, Exit.REFUSED)
        if not yes:
            ask_yes(f"Remove these {len(report.objects)} objects for good?", abort=True)
        report = call(access, calls.Lost(report.fingerprint))
        if as_json:
            _print(report, as_json)
        else:
            echo(f"{report.removed_count} of {len(report.objects)} objects were removed")
            if report.removed_count < len(report.objects):
                echo("the others have a retention or a legal hold, or were replaced meanwhile")
        context.exit(Exit.OK)
    context.exit(Exit.DEGRADED if report.objects else Exit.OK)


def _print(report: LostReport, as_json: bool) -> None:
    named, former = report.objects, report.former
    if as_json:
        objects = tuple(_WithVersionId(**structs.asdict(each), version_id=_version(each)) for each in named)
        echo(json_of(structs.replace(report, objects=objects)))
        return
    for line in lines_of(named, limits.lost_listed_max):
        echo(line)
    if not named:
        echo("every object has a good copy, or enough shards")
    elif report.may_hold:
        echo(f"{len(named)} objects without a good copy. May still hold them: {', '.join(report.may_hold)}")
    elif former:
        echo(f"{len(named)} objects without a good copy on any member")
    else:
        echo(f"{counted(len(named), 'object')} lost for good: every node was asked")
    if former:
        echo(f"members from before the recovery may still hold them: {', '.join(former)}")
        echo(with_data(f"before you give them up, {HOW_TO_REJOIN}"))
    if not report.is_complete:
        echo("copies are still being checked: ask again later, there may be more", err=True)


def lines_of(objects: Sequence[LostObject], named_max: int) -> list[str]:
    """A line for each object, and one that counts those beyond `named_max`."""
    lines = []
    for each in objects[:named_max]:
        since = local_time(each.missing_since)
        words = f"version {_version(each)}  {size(each.size)}  missed since {since}"
        words += "  in the trash" if each.trash_of else ""
        words += where_held(each.snapshots, each.is_only_in_snapshots)
        lines.append(f"{each.bucket}/{each.key}  {words}")
    left_count = len(objects) - named_max
    return [*lines, f"and {left_count} more: --json names all"] if left_count > 0 else lines


def _version(lost: LostObject) -> str:
    return text_of(VersionId(lost.version), lost.is_null)
