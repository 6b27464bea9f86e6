"""`snapshot restore`, and the commands that follow, resume and cancel it.        Floor: top. Called by: snapshot.

Law: nothing begins before its plan was shown, nor while the plan says that it would be blocked. The restore runs in the
cluster: this command only watches it, and exit code 0 of a command that watched means that every key was restored.
"""

import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import click
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.cli.calling import (
    NO_ANSWER,
    call_node,
    call_through_restarts,
    confirm_plan,
    data_option,
    plan_options,
    warning_lines,
)
from mys3d.cli.configuration import data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_option, progress_display
from mys3d.cli.suggestions import data_words, named_directory, with_data
from mys3d.cli.times import local_time
from mys3d.cli.trash import pages
from mys3d.messages.units import counted, size

Answer = dict[str, Any]  # of admin.restores.RestorePlan or RestoreStatus
_PLANNED: Final = {
    "recreate": "bring back",
    "replace": "replace",
    "delete": "delete as newer than the snapshot (--keep-new keeps them)",
    "keep": "keep though newer than the snapshot",
    "skip": "skip as blocked",
    "unchanged": "unchanged",
}
_DONE: Final = {
    "recreate": "brought back",
    "replace": "replaced",
    "delete": "deleted",
    "conflict": "left as they were changed meanwhile",
    "skip": "skipped as blocked",
}
_skip_option = click.option("--skip-blocked", is_flag=True, help="Leave out objects that cannot be restored.")
_no_wait_option = click.option("--no-wait", is_flag=True, help="Do not wait for the restore to end.")


def _not_empty(_context: click.Context, _parameter: click.Parameter, bucket: str) -> str:
    """An unset variable in a script must not select all buckets."""
    if not bucket:
        raise Failure("expected the name of a bucket", "mys3d bucket list", Exit.USAGE)
    return bucket


bucket_argument = click.argument("bucket", callback=_not_empty)


def find_snapshot(directory: Path, bucket: str, name: str) -> Answer:
    """Return the snapshot as it is listed, or end the command."""
    (own,) = call_node(directory, calls.ListSnapshots(bucket))["buckets"]
    hint = f"mys3d snapshot list {bucket}"
    for info in own["snapshots"]:
        if info["name"] == name:
            return dict(info)
        if info["read_as"] == name.removeprefix("s3://").rstrip("/"):
            hint = f"that name is for S3 clients; here the snapshot is called {info['name']}"
    raise Failure(f"{bucket} has no snapshot {name}", hint, Exit.NOT_FOUND)


@click.command("restore", short_help="Restore a bucket, a prefix or one key from a snapshot.")
@click.option("--prefix", help="Only the keys that begin with it. For a folder, end it with /.")
@click.option("--key", help="Only this key.")
@click.option("--keep-new", is_flag=True, help="Do not delete objects that the snapshot does not have.")
@click.option("--acls", is_flag=True, help="Restore ACLs too, also grants that were revoked since.")
@_skip_option
@_no_wait_option
@plan_options
@bucket_argument
@click.argument("name")
def restore(
    *,
    prefix: str | None,
    key: str | None,
    keep_new: bool,
    acls: bool,
    skip_blocked: bool,
    no_wait: bool,
    as_json: bool,
    dry_run: bool,
    yes: bool,
    data: str | None,
    bucket: str,
    name: str,
) -> None:
    """Restore a bucket, a prefix or one key from a snapshot, after confirming a plan.

    Objects that the snapshot does not have are deleted, unless you give --keep-new. The restore first takes a snapshot
    of the present state, with which it can be undone. It continues in the cluster if you interrupt this command.
    Exit code 8: it is blocked, was cancelled, or left some objects out.
    """
    if "" in (prefix, key) or (prefix and key):  # an empty variable of a script must not mean the whole bucket
        raise Failure("expected either --prefix or --key, and not an empty one", code=Exit.USAGE)
    directory = data_directory(data)
    find_snapshot(directory, bucket, name)
    request = calls.RestoreSnapshot(bucket, name, key or prefix or "", bool(key), keep_new, acls, skip_blocked)
    plan = _plan(directory, request)
    is_needed = plan["planned_count"] > 0
    if as_json and (dry_run or not is_needed or plan["blocks"]):
        echo(json.dumps(plan))
    else:
        echo(*plan_lines(plan), err=as_json)
    if request.prefix and not _total(plan):
        raise _no_match(request)
    if dry_run:
        return
    if not is_needed:
        echo("nothing to restore", err=as_json)
        click.get_current_context().exit(Exit.DEGRADED if plan["actions"]["skip"]["objects_count"] else Exit.OK)
    if plan["blocks"]:
        raise Failure("nothing was begun, because the restore would be blocked", code=Exit.REFUSED)
    confirm_plan(yes)
    planned = {field: plan[field] for field in ("snapshot_id", "undo_snapshot", "planned_count")}
    _finish(directory, call_node(directory, replace(request, dry_run=False, **planned)), as_json, waits=not no_wait)


@click.command("restore-status", short_help="Show the progress or the result of a restore.")
@click.option("--wait", is_flag=True, help="Wait for the restore to end.")
@data_option
@json_option
@bucket_argument
def restore_status(wait: bool, data: str | None, as_json: bool, bucket: str) -> None:
    """Show the progress of a bucket's restore, or the result of its last one."""
    directory = data_directory(data)
    _finish(directory, call_node(directory, calls.ShowRestore(bucket)), as_json, waits=wait)


@click.command("restore-resume", short_help="Continue a paused or blocked restore.")
@_skip_option
@_no_wait_option
@data_option
@json_option
@bucket_argument
def restore_resume(skip_blocked: bool, no_wait: bool, data: str | None, as_json: bool, bucket: str) -> None:
    """Continue a restore that is paused, or blocked by some objects."""
    directory = data_directory(data)
    _finish(directory, call_node(directory, calls.ResumeRestore(bucket, skip_blocked)), as_json, waits=not no_wait)


@click.command("restore-cancel")
@data_option
@json_option
@bucket_argument
def restore_cancel(data: str | None, as_json: bool, bucket: str) -> None:
    """Cancel the restore of a bucket. What it has written stays, and can be undone."""
    directory = data_directory(data)
    status = call_node(directory, calls.CancelRestore(bucket))
    if status["state"] == "done":
        echo("nothing was cancelled: the last restore has already finished", err=True)
    _finish(directory, status, as_json, waits=False)


COMMANDS: Final = (restore, restore_status, restore_resume, restore_cancel)


def _no_match(request: calls.RestoreSnapshot) -> Failure:
    """A key or prefix that selects nothing is probably a typing error."""
    scope = f"the key {request.prefix}" if request.is_key else f"keys that begin with {request.prefix}"
    hint = "write it without the bucket, a leading / or wildcards"
    if request.is_key:
        hint += "; for a folder, use --prefix"
    return Failure(f"neither the snapshot nor the bucket has {scope}", hint, Exit.NOT_FOUND)


def _plan(directory: Path, request: calls.RestoreSnapshot) -> Answer:
    for plan in pages(directory, request):
        if plan["after"]:
            echo(f"compared {counted(_total(plan), 'object')}", err=True)
    return plan


def plan_lines(plan: Answer) -> Iterator[str]:
    yield f"restore {plan['bucket']} from the snapshot {plan['snapshot']}, taken {local_time(plan['taken_at'])}"
    for action, words in _PLANNED.items():
        amount = plan["actions"][action]
        if amount["objects_count"] or action == "unchanged":
            yield _amount_line(words, amount)
        if action != "unchanged" and amount["examples"]:
            yield from (f"      {key}" for key in amount["examples"])
            if more_count := amount["objects_count"] - len(amount["examples"]):
                yield f"      and {more_count:,} more"
    yield from warning_lines(plan)
    if plan["planned_count"]:
        yield f"  the present state will be kept as the snapshot {plan['undo_snapshot']}"
        for block in plan["blocks"]:
            yield f"  blocked: {block['text']}"
            yield f"    -> {with_data(block['remedy'])}"


def _amount_line(words: str, amount: Answer) -> str:
    return f"  {words}: {counted(amount['objects_count'], 'object')}, {size(amount['bytes_count'])}"


def _finish(directory: Path, status: Answer, as_json: bool, *, waits: bool) -> None:
    """Print the status, after waiting for its end if that is wanted."""
    if waits:
        status = _follow(directory, status)
    echo(*([json.dumps(status)] if as_json else status_lines(status)))
    if waits and (status["state"] != "done" or status["left_out"]):
        click.get_current_context().exit(Exit.DEGRADED)


def _follow(directory: Path, status: Answer) -> Answer:
    """Return once the restore has ended, or stays blocked. Progress goes to standard error."""
    request = calls.ShowRestore(status["bucket"], status["id"])
    hint = f"mys3d snapshot restore-status {status['bucket']} --wait"
    blocked_count = 0
    try:
        with progress_display(limits.restore_shown_seconds) as show:
            while status["state"] == "running" and blocked_count < limits.restore_blocked_polls:
                time.sleep(limits.restore_poll_seconds)
                status = call_through_restarts(
                    directory, request, limits.restore_silence_seconds, limits.restore_poll_seconds
                )
                blocked_count = blocked_count + 1 if status["problem"] else 0
                show(_progress(status), _total(status) / status["planned_count"] if status["planned_count"] else None)
    except Failure as failure:
        if failure.code not in NO_ANSWER:
            raise
        raise Failure(
            f"{failure.message}; the restore continues when the cluster does", hint, failure.code
        ) from failure
    except KeyboardInterrupt:
        cancel = f"`mys3d snapshot restore-cancel {status['bucket']}` cancels it"
        raise Failure(
            "the restore continues in the cluster", f"`{hint}` follows it; {cancel}", Exit.INTERRUPTED
        ) from None
    return status


def _progress(status: Answer) -> str:
    done_count, planned_count = _total(status), status["planned_count"]
    done = counted(done_count, "object")
    if planned_count and done_count <= planned_count:
        done = f"{done_count:,} of {counted(planned_count, 'object')}"
    return f"{done} done, now at {status['next_key']}" if status["next_key"] else f"{done} done"


def _total(answer: Answer) -> int:
    return sum(amount["objects_count"] for amount in answer["actions"].values())


def status_lines(status: Answer) -> Iterator[str]:
    place, problem = "/".join(filter(None, (status["bucket"], status["prefix"]))), status["problem"]
    state = "blocked" if problem and status["state"] == "running" else status["state"]
    began = local_time(status["began_at"])
    yield f"the restore of {place} from the snapshot {status['snapshot']}, begun {began}: {state}"
    if status["state"] in ("running", "paused"):
        yield f"  {_progress(status)}"
    for action, words in _DONE.items():
        if status["actions"][action]["objects_count"]:
            yield _amount_line(words, status["actions"][action])
    yield from (f"      {key}: {reason}" for key, reason in status["left_out"])
    if problem:
        yield f"  {problem['text']}"
        yield f"    -> {with_data(problem['remedy'])}"
    elif state == "running":
        yield with_data(f"to follow it: mys3d snapshot restore-status {status['bucket']} --wait")
    if status["undo_command"]:
        directory = named_directory()  # `with_data` would take the end of a key for the end of a sentence
        when = "" if status["state"] in ("done", "cancelled") else " once it has ended"
        yield f"to undo it{when}: {status['undo_command']}{'' if directory is None else f' {data_words(directory)}'}"
