"""Restore a bucket from a snapshot: options, plan, progress.

Nothing begins before its plan was shown. The plan is made a part with each request. The restore runs in
the cluster, so its page can be closed.
"""

from typing import Final
from urllib.parse import quote, unquote

from msgspec.structs import replace
from quart import Response

from mys3d.admin import calls
from mys3d.admin.calls.restores import RestoreStatus
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.model.restores import State

_OPTIONS: Final = ("name", "snapshot", "prefix", "key", "delete_new", "acls", "skip_blocked")
_AS_TYPED: Final = str.maketrans("\0", "\ufffd", "\r\n")  # what a browser does to the value of a text field


@page("/restore-snapshot")
async def show_options(visit: Visit) -> Response:
    """The query preselects the fields of the form."""
    name = visit.given["name"] or "-"  # an empty name would list all buckets
    names = [visit.given.get("snapshot", "")]
    if not (names[0] and visit.visitor.lacks(calls.ListSnapshots, name)):
        (listed,) = (await visit.visitor.ask(calls.ListSnapshots(name))).buckets
        names = [each.name for each in reversed(listed.snapshots)]
    return visit.show("restore_options.html", options=_options(visit), snapshots=[(each, each) for each in names])


@page("/plan-restore", "POST")
async def plan(visit: Visit) -> Response:
    request, scope = _request(visit), visit.given.get("scope", "")
    if scope in ("prefix", "key") and not request.prefix:
        raise FieldError(scope, visit.t("Enter what to restore, or choose the whole bucket."))
    if not request.name:
        raise FieldError("snapshot", visit.t("Choose a snapshot"))
    planned = (await visit.visitor.ask(replace(request, after=visit.given.get("after", "")))).plan()
    compared_count = sum(amount.objects_count for amount in planned.actions.values())
    if request.prefix and not compared_count and not planned.after:
        unknown = visit.t(
            "Neither the snapshot nor the bucket has such a key. Leave out the bucket's name and a leading slash."
        )
        raise FieldError("key" if request.is_key else "prefix", unknown)
    values = {"plan": planned, "options": _options(visit), "compared_count": compared_count}
    return visit.show("restore_plan.html", 200, **values)


@page("/begin-restore", "POST")
async def begin(visit: Visit) -> Response:
    """The form repeats the figures of the plan, and the name of the undo snapshot, which makes it safe to repeat."""
    given = visit.given
    request = replace(
        _request(visit),
        dry_run=False,
        snapshot_id=int(given["snapshot_id"]),
        undo_snapshot=given["undo_snapshot"],
        planned_count=sum(int(given[action]) for action in ("recreate", "replace", "delete")),
    )
    try:
        status = await visit.visitor.ask(request)
    except Rejected as refusal:
        if refusal.reason is not Reason.STILL_NEEDED:
            raise
        raise FieldError("", visit.t("This bucket has an unfinished restore. Wait for it, or cancel it.")) from refusal
    return visit.go("restore-status", name=status.bucket)


@page("/restore-status")
async def show_status(visit: Visit) -> Response:
    status = await visit.visitor.ask(calls.ShowRestore(visit.given["name"]))
    return visit.show("restore_status.html", status=status, done_count=_done_count(status))


@page("/resume-restore", "POST")
async def resume(visit: Visit) -> Response:
    status = await visit.visitor.ask(calls.ResumeRestore(visit.given["name"], "skip_blocked" in visit.given))
    return visit.go("restore-status", name=status.bucket)


@page("/cancel-restore", "POST")
async def cancel(visit: Visit) -> Response:
    name, job = visit.given["name"], int(visit.given["id"])
    if not visit.is_confirmed():
        count = _done_count(await visit.visitor.ask(calls.ShowRestore(name, job)))
        visit.confirm(
            visit.t("Cancel the restore of {name}?", name=name),
            visit.t("What it has changed stays, so the bucket holds a mix of both states."),
            visit.tn(count, "{count} object is done so far.", "{count} objects are done so far."),
            button=visit.t("Cancel the restore"),
        )
    status = await visit.visitor.ask(calls.CancelRestore(name, job))
    said = visit.t("The restore had already finished.") if status.state is State.DONE else ""
    return visit.go("restore-status", said, name=status.bucket)


async def last_restore(visit: Visit, bucket: str) -> RestoreStatus | None:
    """The unfinished restore of a bucket, else its last one. None: there is none that the visitor may see."""
    if visit.visitor.lacks(calls.ShowRestore, bucket):
        return None
    try:
        status = await visit.visitor.ask(calls.ShowRestore(bucket))
    except Rejected as refusal:
        if refusal.reason is not Reason.NO_SUCH_RESTORE:
            raise
        return None
    except S3Error as refusal:
        if refusal.code != "AccessDenied":  # the visitor may not list the prefix of that restore
            raise
        return None
    return status


def _options(visit: Visit) -> dict[str, str]:
    """`exact`: the key or prefix, encoded, if a browser would change it. Such a change is no edit."""
    options, exact = {name: visit.given.get(name, "") for name in _OPTIONS}, unquote(visit.given.get("exact", ""))
    scope = "key" if options["key"] else "prefix"
    if exact and options[scope] and options[scope].translate(_AS_TYPED) == exact.translate(_AS_TYPED):
        options[scope] = exact
    is_plain = options[scope].translate(_AS_TYPED) == options[scope]
    return options | {"exact": "" if is_plain else quote(options[scope])}


def _request(visit: Visit) -> calls.RestoreSnapshot:
    """Unlike the call, the form deletes newer objects only when that is ticked."""
    options = _options(visit)
    return calls.RestoreSnapshot(
        options["name"],
        options["snapshot"],
        options["key"] or options["prefix"],
        is_key=bool(options["key"]),
        keep_new=not options["delete_new"],
        acls=bool(options["acls"]),
        skip_blocked=bool(options["skip_blocked"]),
    )


def _done_count(status: RestoreStatus) -> int:
    return sum(amount.objects_count for amount in status.actions.values())
