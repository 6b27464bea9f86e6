"""Sets, runs, pauses and removes backup schedules.

Invariant: a destination is stored only after this node has written to it. Its secret key is never shown again.
"""

from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import BackupRecorded, BackupState, ScheduleChanged, ScheduleRemoved
from mys3d.admin.handlers import handles
from mys3d.admin.transfer.backup_status import backup_states, state_of
from mys3d.admin.transfer.targets import mistake_in_authority
from mys3d.auth.schedules import seal
from mys3d.auth.vault import Vault
from mys3d.config.local_time import zone_mistake
from mys3d.duties.clock import schedule_time
from mys3d.duties.duty import own_name
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.messages.adapter import recognize, recognize_clauses
from mys3d.model.alerts import plain
from mys3d.model.schedules import Attempt, Report, Result, Schedule, Task, first_time, is_bucket, is_url, mistake
from mys3d.ports import Ports
from mys3d.registry import members, queries, schedules
from mys3d.registry.codec import FORMAT
from mys3d.registry.commands import PauseSchedule, PutSchedule, RecordBackup, RemoveSchedule, RequestRun


@handles(calls.SetBackupSchedule)
async def set_schedule(ports: Ports, vault: Vault, request: calls.SetBackupSchedule) -> ScheduleChanged:
    """Raises Rejected (INVALID_COMMAND, DESTINATION_UNFIT, NAME_TAKEN, TOO_MANY, KEYS_ROTATED), Unavailable,
    OutcomeUnknown."""
    if wrong := _mistake(request):
        raise Rejected(Reason.INVALID_COMMAND, wrong)
    await ports.registry.barrier()
    if old := members.below(ports.registry.view(), members.SCHEDULES):
        raise Unavailable(Message("backups.needs-upgrade", nodes=tuple(old)))
    zone = "" if request.time_zone == "UTC" else request.time_zone  # which older members can apply
    schedule = Schedule(
        FORMAT,
        request.name,
        request.destination.rstrip("/") or "/",
        request.every_seconds,
        first_time(schedule_time(ports), request.every_seconds, request.at, zone),
        at=request.at,
        keep=request.keep,
        is_metadata=request.metadata,
        verify_every_seconds=request.verify_every_seconds,
        bucket_url=request.bucket_url,
        region=request.region,
        access_key=request.access_key,
        authority=request.authority,
        time_zone=zone,
    )
    return await _test_and_put(ports, vault, schedule, request.secret_key, request.allow_root_disk)


def _mistake(request: calls.SetBackupSchedule) -> Message | None:
    if wrong := mistake(request.name, request.destination, request.every_seconds, request.at):
        return wrong
    if wrong := zone_mistake(request.time_zone):
        return wrong.about("time_zone")
    if request.time_zone not in ("", "UTC") and not request.at:
        return Message("backups.zone-without-time")
    words = request.bucket_url + request.region + request.access_key + request.secret_key
    if not is_bucket(request.destination):
        return Message("backups.directory-with-keys") if words or request.authority else None
    if not (request.access_key and request.secret_key):
        return Message("backups.bucket-without-keys")
    if not (words.isascii() and words.isprintable()):
        return Message("backups.keys-not-ascii")
    if not (
        is_url(request.bucket_url, "http", "https") if request.destination.startswith("s3:") else not request.bucket_url
    ):
        return Message("backups.bucket-url")
    return mistake_in_authority(request.authority)


async def _test_and_put(
    ports: Ports, vault: Vault, schedule: Schedule, secret: str, allows_root_disk: bool
) -> ScheduleChanged:
    if wrong := PutSchedule(schedule, vault.generation).fault():
        raise Rejected(Reason.INVALID_COMMAND, wrong)
    report = await ports.backups.test(schedule, secret, allows_root_disk=allows_root_disk)
    if report.result is not Result.SUCCEEDED:
        detail = recognize(report.detail)
        raise Rejected(
            Reason.DESTINATION_UNFIT, Message("backups.destination-unfit", node=own_name(ports), cause=detail)
        )
    node = "" if is_bucket(schedule.destination) else ports.node
    sealed = seal(vault, ports.entropy, schedule.name, secret)
    tested = replace(schedule, node=node, mount=report.mount, sealed_secret=sealed)
    await ports.registry.propose(PutSchedule(tested, vault.generation))
    return replace(_changed(ports, schedule.name), note=recognize_clauses(report.detail))


@handles(calls.ListBackupSchedules)
async def list_all(ports: Ports, request: calls.ListBackupSchedules) -> tuple[BackupState, ...]:
    """Raises Unavailable."""
    await ports.registry.barrier()
    return backup_states(ports)


@handles(calls.RunBackupSchedule)
async def run_now(ports: Ports, request: calls.RunBackupSchedule) -> ScheduleChanged:
    """Raises Rejected (NO_SUCH_SCHEDULE, DESTINATION_UNFIT), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    schedule = _required(ports, request.name)
    if schedule.is_restored or _has_lost_node(ports, schedule):
        raise Rejected(
            Reason.DESTINATION_UNFIT,
            Message("backups.resume-restored" if schedule.is_restored else "backups.resume-moved", name=schedule.name),
        )
    await ports.registry.propose(RequestRun(request.name, Task.VERIFY if request.verify else Task.BACKUP))
    return _changed(ports, request.name)


@handles(calls.PauseBackupSchedule)
async def pause(ports: Ports, request: calls.PauseBackupSchedule) -> ScheduleChanged:
    """Raises Rejected NO_SUCH_SCHEDULE, Unavailable, OutcomeUnknown."""
    await ports.registry.propose(PauseSchedule(request.name, is_paused=True))
    return _changed(ports, request.name)


@handles(calls.ResumeBackupSchedule)
async def resume(ports: Ports, vault: Vault, request: calls.ResumeBackupSchedule) -> ScheduleChanged:
    """Raises Rejected NO_SUCH_SCHEDULE, and as `set_schedule`."""
    await ports.registry.barrier()
    schedule = _required(ports, request.name)
    if not _has_lost_node(ports, schedule):
        await ports.registry.propose(PauseSchedule(request.name, is_paused=False))
        return _changed(ports, request.name)
    first_at = first_time(schedule_time(ports), schedule.every_seconds, schedule.at, schedule.time_zone)
    moved = replace(schedule, first_at=first_at, is_paused=False, is_restored=False)
    return await _test_and_put(ports, vault, moved, "", request.allow_root_disk or schedule.mount == "/")


@handles(calls.RemoveBackupSchedule)
async def remove(ports: Ports, request: calls.RemoveBackupSchedule) -> ScheduleRemoved:
    """Raises Rejected NO_SUCH_SCHEDULE, Unavailable, OutcomeUnknown."""
    await ports.registry.propose(RemoveSchedule(request.name))
    return ScheduleRemoved(request.name)


@handles(calls.RecordManualBackup)
async def record(ports: Ports, request: calls.RecordManualBackup) -> BackupRecorded:
    """Raises Unavailable, OutcomeUnknown."""
    if members.below(ports.registry.view(), members.SCHEDULES):
        return BackupRecorded(is_recorded=False)
    result, now = Result.INCOMPLETE if request.is_incomplete else Result.SUCCEEDED, schedule_time(ports)
    detail = str(Message("backups.incomplete")) if request.is_incomplete else ""
    report = Report(result, detail, request.backup, request.objects_count, request.blobs_bytes, request.new_bytes)
    attempt = Attempt(own_name(ports), max(0, now - 1000 * request.seconds), now, report)
    destination = plain(request.destination, limits.schedule_text_bytes_max)
    await ports.registry.propose(RecordBackup(destination, attempt, request.metadata))
    return BackupRecorded(is_recorded=True)


def _required(ports: Ports, name: str) -> Schedule:
    schedule = schedules.schedule(ports.registry.view(), name)
    if schedule is None:
        raise Rejected(Reason.NO_SUCH_SCHEDULE, name)
    return schedule


def _has_lost_node(ports: Ports, schedule: Schedule) -> bool:
    return bool(schedule.node) and all(each.id != schedule.node for each in queries.members(ports.registry.view()))


def _changed(ports: Ports, name: str) -> ScheduleChanged:
    return ScheduleChanged(state_of(ports.registry.view(), _required(ports, name), schedule_time(ports)))
