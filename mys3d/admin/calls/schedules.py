"""Calls about scheduled backups."""

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

from mys3d.admin.calls.table import Request, Right, call
from mys3d.messages import Message, verbatim
from mys3d.model.declarations import hidden
from mys3d.model.schedules import DEFAULT
from mys3d.model.schedules import Result as RunResult
from mys3d.model.schedules import Task as RunTask

_Name = Annotated[str, Meta(min_length=1, max_length=40, description="The name of the schedule.")]
_RootDisk = Annotated[bool, Meta(description="Accept a directory on the root file system.")]
_COUNT_MAX = 2**62
_NO_NOTE = verbatim("")
ScheduleCondition = Literal["ok", "new", "running", "failing", "overdue", "paused"]


class EndedRun(msgspec.Struct, frozen=True):
    """A run that has ended. Times are milliseconds since 1970."""

    result: RunResult
    detail: Message  # why it did not succeed, or else a note, whose text may be empty
    node: str
    started_at: int
    ended_at: int
    backup: str  # its name; empty: none was written
    objects_count: int
    bytes_count: int
    copied_bytes: int


class ActiveRun(msgspec.Struct, frozen=True):
    task: RunTask
    node: str
    started_at: int
    progress: Message


class BackupState(msgspec.Struct, frozen=True):
    """One schedule, or the backups that were made by hand: these have no interval."""

    name: str
    destination: str
    state: ScheduleCondition
    last: EndedRun | None  # None: no backup has ended yet
    last_success: EndedRun | None
    age_seconds: int | None  # of the data in the last complete backup; None: there is none
    every_seconds: int = 0
    at: str = ""  # the time of day
    keep: int = 0  # 0: all
    metadata: bool = False
    node: str = ""  # that has the directory; empty: any node runs it, or that node is not a member any more
    bucket_url: str = ""  # of an s3:// destination
    next_at: int | None = None  # None: it is paused
    failures_count: int = 0  # in a row
    running: ActiveRun | None = None
    requested: tuple[RunTask, ...] = ()  # by operators, and not started yet
    verify_every_seconds: int = 0
    verification: EndedRun | None = None
    time_zone: str = ""  # of `at`; empty: UTC


class ScheduleChanged(msgspec.Struct, frozen=True):
    schedule: BackupState
    note: Message = _NO_NOTE  # what the operator should know about the destination


class ScheduleRemoved(msgspec.Struct, frozen=True):
    name: str


class BackupRecorded(msgspec.Struct, frozen=True):
    is_recorded: bool  # False: some member runs software that could not apply it


@call("backup-schedule-set", Right.SECRETS, secrets=hidden("secret_key"), changes_machines=True)
class SetBackupSchedule(Request[ScheduleChanged], frozen=True):
    """Test a destination, and back up all data and secrets to it regularly. Replaces the schedule of this name."""

    destination: Annotated[
        str, Meta(max_length=1024, description="A directory of the node that is called, or the URL of a bucket.")
    ]
    name: _Name = DEFAULT
    every_seconds: Annotated[int, Meta(description="The interval. Default: one day.")] = 86_400
    at: Annotated[str, Meta(description="A time of day, such as 02:30. Default: from now on.")] = ""
    keep: Annotated[int, Meta(ge=0, le=_COUNT_MAX, description="How many backups are kept. Default: all.")] = 0
    metadata: Annotated[bool, Meta(description="Leave out the bytes of the objects.")] = False
    verify_every_seconds: Annotated[
        int, Meta(ge=0, le=_COUNT_MAX, description="How often the newest backup is read back. Default: never.")
    ] = 0
    bucket_url: Annotated[str, Meta(max_length=1024, description="For s3://BUCKET: the URL of that bucket.")] = ""
    region: Annotated[str, Meta(max_length=64, description="The region of the bucket.")] = ""
    access_key: Annotated[str, Meta(max_length=256, description="The access key for the bucket.")] = ""
    secret_key: Annotated[str, Meta(max_length=1024, description="Its secret key.")] = ""
    authority: Annotated[str, Meta(description="PEM certificates to trust. Default: those of the system.")] = ""
    allow_root_disk: _RootDisk = False
    time_zone: Annotated[str, Meta(description="The zone of `at`, such as Europe/Berlin. Default: UTC.")] = ""


@call("backup-schedule-list", Right.READ)
class ListBackupSchedules(Request[tuple[BackupState, ...]], frozen=True):
    """List the backup schedules with their last results, and the last backup that was made by hand."""


@call("backup-schedule-run", Right.SECRETS)
class RunBackupSchedule(Request[ScheduleChanged], frozen=True):
    """Start the backup of a schedule now, or after its present run."""

    name: _Name = DEFAULT
    verify: Annotated[bool, Meta(description="Verify the newest backup instead.")] = False


@call("backup-schedule-pause", Right.CHANGE)
class PauseBackupSchedule(Request[ScheduleChanged], frozen=True):
    """Pause a backup schedule, and end its run."""

    name: _Name = DEFAULT


@call("backup-schedule-resume", Right.SECRETS)
class ResumeBackupSchedule(Request[ScheduleChanged], frozen=True):
    """Resume a backup schedule. A directory whose node is not a member any more is looked for on this node."""

    name: _Name = DEFAULT
    allow_root_disk: _RootDisk = False


@call("backup-schedule-remove", Right.CHANGE)
class RemoveBackupSchedule(Request[ScheduleRemoved], frozen=True):
    """Remove a backup schedule, and end its run. Its backups stay."""

    name: _Name = DEFAULT


@call("backup-record", Right.CHANGE)
class RecordManualBackup(Request[BackupRecorded], frozen=True):
    """Record a backup that was made by hand, for the status."""

    destination: Annotated[str, Meta(max_length=4096, description="Where it was written.")]
    backup: Annotated[str, Meta(max_length=64, description="Its name.")]
    seconds: Annotated[int, Meta(ge=0, le=_COUNT_MAX, description="How long it took.")] = 0
    objects_count: Annotated[int, Meta(ge=0, le=_COUNT_MAX, description="How many objects it holds.")] = 0
    blobs_bytes: Annotated[int, Meta(ge=0, le=_COUNT_MAX, description="Their size.")] = 0
    new_bytes: Annotated[int, Meta(ge=0, le=_COUNT_MAX, description="How much of that was copied.")] = 0
    is_incomplete: Annotated[bool, Meta(description="Some objects cannot be restored from it.")] = False
    metadata: Annotated[bool, Meta(description="It leaves out the bytes of the objects.")] = False
