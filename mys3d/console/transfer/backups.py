"""Backup schedules: watch, create, edit, run, pause, remove.

The call that saves a schedule first writes to its destination. No page shows the keys of a destination again.
"""

import shlex
from typing import Final

from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import BackupState
from mys3d.admin.transfer.targets import mistake_in_authority
from mys3d.console.frame.drawing import as_sentence
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.transfer.connections import not_s3
from mys3d.duties.duty import own_name
from mys3d.errors import Reason, Rejected, message_of
from mys3d.messages import Message
from mys3d.model.schedules import DEFAULT, is_bucket, mistake
from mys3d.remote.errors import REFUSED, foreign_cause, is_like_web_server

_DAY_SECONDS: Final = 86_400
_INTERVALS: Final = (3600, 6 * 3600, 12 * 3600, _DAY_SECONDS, 7 * _DAY_SECONDS, 30 * _DAY_SECONDS)
_VERIFY_INTERVALS: Final = (0, 7 * _DAY_SECONDS, 30 * _DAY_SECONDS, 90 * _DAY_SECONDS)


@page("/backups")
async def show(visit: Visit) -> Response:
    backups = await visit.visitor.ask(calls.ListBackupSchedules())
    return visit.show(
        "backup_list.html",
        backups=backups,
        every=lambda seconds: _every(visit, seconds),
        reason=lambda detail: _cause(visit, detail)[1],
        restore_command=_restore_command,
    )


@page("/backup-schedule")
async def show_form(visit: Visit) -> Response:
    """With `name`, it edits that schedule."""
    schedules, name = await _schedules(visit), visit.given.get("name", "")
    if name and name not in schedules:
        raise Rejected(Reason.NO_SUCH_SCHEDULE, "")
    blank = BackupState("" if schedules else DEFAULT, "", "new", None, None, None, _DAY_SECONDS)
    shown = schedules.get(name, blank)
    return visit.show(
        "backup_form.html",
        shown=shown,
        is_new=shown is blank,
        instead=_as_request(shown) if await visit.visitor.is_locked_out(calls.SetBackupSchedule) else None,
        node=own_name(visit.visitor.ports),
        intervals=[(each, _every(visit, each)) for each in sorted({*_INTERVALS, shown.every_seconds})],
        checks=[(each, _every(visit, each)) for each in sorted({*_VERIFY_INTERVALS, shown.verify_every_seconds})],
    )


@page("/set-backup-schedule", "POST")
async def save(visit: Visit) -> Response:
    """Only a form with `edits` replaces a schedule."""
    request = _request(visit)
    before = (await _schedules(visit)).get(request.name)
    if before is not None and "edits" not in visit.given:
        raise FieldError("name", visit.t("The name {name} is already in use.", name=request.name))
    _confirm_retention(visit, request, before)
    place = "url" if is_bucket(request.destination) else "directory"
    with visit.field(place):
        try:
            changed = await visit.visitor.ask(request)
        except Rejected as refusal:
            if refusal.reason is not Reason.DESTINATION_UNFIT:
                raise
            field, sentence = _cause(visit, message_of(refusal))
            raise FieldError(field or place, sentence) from refusal
    said = visit.t("The destination works, and the schedule {name} was saved.", name=request.name)
    return visit.go("backups", f"{said} {as_sentence(visit.say(changed.note))}".strip())


@page("/run-backup", "POST")
async def run(visit: Visit) -> Response:
    await visit.visitor.ask(calls.RunBackupSchedule(visit.given["name"], verify="verify" in visit.given))
    return visit.go("backups")


@page("/pause-backup", "POST")
async def pause(visit: Visit) -> Response:
    await visit.visitor.ask(calls.PauseBackupSchedule(visit.given["name"]))
    return visit.go("backups", visit.t("The schedule {name} is paused.", name=visit.given["name"]))


@page("/resume-backup", "POST")
async def resume(visit: Visit) -> Response:
    try:
        await visit.visitor.ask(calls.ResumeBackupSchedule(visit.given["name"]))
    except Rejected as refusal:
        if refusal.reason is not Reason.DESTINATION_UNFIT:
            raise
        sentence = _cause(visit, message_of(refusal))[1]
        raise FieldError("", visit.t("Edit the schedule first. {reason}", reason=sentence)) from refusal
    return visit.go("backups", visit.t("The schedule {name} was resumed.", name=visit.given["name"]))


@page("/remove-backup", "POST")
async def remove(visit: Visit) -> Response:
    name = visit.given["name"]
    visit.confirm(
        visit.t("Remove the schedule {name}?", name=name),
        visit.t("No more backups are made by this schedule, and one that is running ends."),
        visit.t("The backups that it has made stay in their destination."),
        button=visit.t("Remove the schedule"),
    )
    await visit.visitor.ask(calls.RemoveBackupSchedule(name))
    return visit.go("backups", visit.t("The schedule {name} was removed.", name=name))


async def _schedules(visit: Visit) -> dict[str, BackupState]:
    return {each.name: each for each in await visit.visitor.ask(calls.ListBackupSchedules()) if each.every_seconds}


def _as_request(shown: BackupState) -> calls.SetBackupSchedule:
    """The command replaces a schedule as a whole, so it repeats all that the schedule has now."""
    return calls.SetBackupSchedule(
        shown.destination or "TO",
        shown.name or "NAME",
        shown.every_seconds,
        shown.at,
        shown.keep,
        shown.metadata,
        shown.verify_every_seconds,
        time_zone=shown.time_zone,
    )


def _request(visit: Visit) -> calls.SetBackupSchedule:
    """Raises FieldError."""
    name, at = visit.given.get("name", "").strip(), visit.given.get("at", "").strip()
    every = visit.whole_in("every", limits.schedule_every_seconds_min, limits.schedule_every_seconds_max)
    if wrong := mistake(name, "/", every or _DAY_SECONDS, at):
        raise FieldError(wrong.field, visit.say(wrong))
    destination = _bucket(visit) if visit.given.get("kind") == "bucket" else {"destination": _directory(visit)}
    return calls.SetBackupSchedule(
        name=name,
        every_seconds=every or _DAY_SECONDS,
        at=at,
        time_zone=visit.given.get("time_zone", "").strip(),
        keep=visit.whole_in("keep", 1, limits.console_backups_kept_max) or 0,
        metadata="metadata" in visit.given,
        verify_every_seconds=visit.whole_in("verify", 0, limits.schedule_every_seconds_max) or 0,
        allow_root_disk="allow_root_disk" in visit.given,
        **destination,
    )


def _directory(visit: Visit) -> str:
    path = visit.given.get("directory", "").strip()
    if is_bucket(path) or mistake(DEFAULT, path, _DAY_SECONDS, ""):
        raise FieldError("directory", visit.t("Enter an absolute path, such as {example}.", example="/mnt/usb/backup"))
    return path


def _bucket(visit: Visit) -> dict[str, str]:
    """An s3:// URL, which only the command line resolves, comes with the `bucket_url` of the schedule it edits."""
    fields = {name: visit.given.get(name, "").strip() for name in ("access_key", "secret_key", "region", "authority")}
    url = visit.given.get("url", "").strip()
    is_resolved = url == visit.given.get("resolved") and bool(visit.given.get("bucket_url"))
    if not (is_resolved or url.startswith(("http://", "https://"))) or mistake(DEFAULT, url, _DAY_SECONDS, ""):
        expected = visit.t("Enter the URL of the store and the bucket, such as https://s3.example.org/backups.")
        raise FieldError("url", expected)
    for name in ("access_key", "secret_key", "region"):
        if not (fields[name].isascii() and fields[name].isprintable()):
            raise FieldError(name, visit.t("This contains characters that are not allowed. Copy it again."))
        if not fields[name] and name != "region":
            raise FieldError(name, visit.t("Enter the access key and its secret key."))
    if mistake_in_authority(fields["authority"]):
        raise FieldError("authority", visit.t("Paste certificates in PEM format, without a private key."))
    return fields | {"destination": url, "bucket_url": visit.given["bucket_url"] if is_resolved else ""}


def _confirm_retention(visit: Visit, request: calls.SetBackupSchedule, before: BackupState | None) -> None:
    """Ask if the next run may delete backups that have stayed so far, also those that were made by hand."""
    place = (request.destination.rstrip("/"), request.metadata)
    kept = before.keep if before is not None and (before.destination, before.metadata) == place else 0
    if not request.keep or 0 < kept <= request.keep:
        return
    effect = visit.tn(
        request.keep,
        "After each backup, all but {count} backup of this cluster in {place} are deleted permanently.",
        "After each backup, all but the newest {count} backups of this cluster in {place} are deleted permanently.",
        place=request.destination,
    )
    also = visit.t("This includes backups that are there already.")
    visit.confirm(visit.t("Delete older backups automatically?"), effect, also, button=visit.t("Test and save"))


def _cause(visit: Visit, detail: Message) -> tuple[str, str]:
    """The field that a failure points to, if any, and a sentence without the error code of the other store."""
    if detail.is_a("backups.destination-unfit") and isinstance(cause := detail.values["cause"], Message):
        detail = cause
    response = detail.find(*REFUSED)
    if response is None:
        return _without_response(visit, detail)
    status = response.values["status"]
    match response.values.get("code", ""):
        case "" if isinstance(status, int) and is_like_web_server(status):
            return "url", not_s3(visit)
        case "InvalidAccessKeyId":
            return "access_key", visit.t("The store does not know this access key.")
        case "SignatureDoesNotMatch":
            return "secret_key", visit.t("The store does not accept this secret key.")
        case "NoSuchBucket":
            return "url", visit.t("The store has no such bucket. Create it there first.")
        case "AuthorizationHeaderMalformed" | "PermanentRedirect":
            return "region", visit.t("The bucket is in another region. Check the region and the URL.")
        case "AccessDenied":
            return "access_key", visit.t("This key needs permission to list, read, write and delete in the bucket.")
    said = response.values.get("text", "")
    return "", visit.t("The store refused the request (HTTP {status}). {said}", status=status, said=said).strip()


def _without_response(visit: Visit, detail: Message) -> tuple[str, str]:
    if "CERTIFICATE_VERIFY_FAILED" in foreign_cause(detail):
        return "authority", visit.t(
            "The certificate of the store is not trusted. Check the host name, or add its CA certificate."
        )
    return "", as_sentence(visit.say(detail))


def _every(visit: Visit, seconds: int) -> str:
    if not seconds:
        return visit.t("Never")
    if seconds % _DAY_SECONDS == 0:
        days = seconds // _DAY_SECONDS
        return visit.t("Every day") if days == 1 else visit.t("Every {count} days", count=days)
    if seconds % 3600 == 0:
        return visit.t("Every hour") if seconds == 3600 else visit.t("Every {count} hours", count=seconds // 3600)
    if seconds % 60 == 0 and seconds > 60:
        return visit.t("Every {count} minutes", count=seconds // 60)
    return visit.t("Every {count} seconds", count=seconds)


def _restore_command(backup: BackupState) -> str:
    keys = "BACKUP_KEYS=ACCESS:SECRET " if is_bucket(backup.destination) else ""
    restore = f"{keys}mys3d restore {shlex.quote(backup.destination)} --data /srv/new"
    return f"{restore}{' --incomplete' if backup.metadata else ''}\nmys3d start --data /srv/new"
