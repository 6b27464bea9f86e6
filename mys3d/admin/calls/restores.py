"""Calls that restore the snapshot of a bucket."""

from typing import Annotated

import msgspec
from msgspec import UNSET, Meta, UnsetType
from msgspec.structs import asdict

from mys3d.admin.calls.snapshots import SnapshotName
from mys3d.admin.calls.table import Bucket, Prefix, Request, Right, call
from mys3d.messages import Message
from mys3d.model.problems import Problem
from mys3d.model.restores import Action, Amount, State

_Id = Annotated[int, Meta(ge=0, le=2**62, description="The id of the restore. 0: the newest.")]
_Skip = Annotated[bool, Meta(description="Leave out objects that are blocked by anything but a quota.")]


class RestoreBlock(msgspec.Struct, frozen=True):
    """Something that would stop a restore."""

    kind: str  # a `Blocker`, or "cannot-begin"
    text: Message  # of "cannot-begin": the whole refusal, of which JSON has the part before the remedy
    remedy: Message  # commands stand in backticks; empty: the text has it
    needed_bytes: int = 0  # the least quota that is enough; 0: it is not a quota of this unit
    needed_objects: int = 0


class RestorePlan(msgspec.Struct, frozen=True):
    """Of all keys that were compared so far."""

    bucket: str
    snapshot: str
    snapshot_id: int
    taken_at: int
    undo_snapshot: str  # the name that it would get
    actions: dict[Action, Amount]
    planned_count: int  # keys that would be written or deleted
    blocks: list[RestoreBlock]
    notes: list[Message]
    after: str  # empty: all keys were compared


class RestoreStatus(msgspec.Struct, frozen=True):
    """A restore, running or ended."""

    bucket: str
    id: int
    snapshot: str
    prefix: str
    is_key: bool
    state: State
    began_at: int
    changed_at: int
    planned_count: int  # 0: not known
    next_key: str  # all keys below it are done
    actions: dict[Action, Amount]  # without examples
    left_out: list[tuple[str, Message]]  # the first keys that were skipped or in conflict, each with the reason
    problem: Problem | None  # why it waits
    undo_snapshot: str
    undo_command: Message  # empty: the undo snapshot was deleted


class PlanOrRestore(msgspec.Struct, frozen=True, kw_only=True):
    """The fields of a `RestorePlan` after a dry run, and otherwise those of a `RestoreStatus`.

    It is not a union, because older nodes send no tag by which a decoder could choose.
    """

    bucket: str
    id: int | UnsetType = UNSET
    snapshot: str
    snapshot_id: int | UnsetType = UNSET
    taken_at: int | UnsetType = UNSET
    prefix: str | UnsetType = UNSET
    is_key: bool | UnsetType = UNSET
    state: State | UnsetType = UNSET
    began_at: int | UnsetType = UNSET
    changed_at: int | UnsetType = UNSET
    undo_snapshot: str
    actions: dict[Action, Amount]
    planned_count: int
    blocks: list[RestoreBlock] | UnsetType = UNSET
    notes: list[Message] | UnsetType = UNSET
    next_key: str | UnsetType = UNSET
    left_out: list[tuple[str, Message]] | UnsetType = UNSET
    problem: Problem | UnsetType | None = UNSET
    undo_command: Message | UnsetType = UNSET
    after: str = ""

    @classmethod
    def of(cls, result: RestorePlan | RestoreStatus) -> "PlanOrRestore":
        return cls(**asdict(result))

    def plan(self) -> RestorePlan:
        """Raises ValidationError unless the request was a dry run."""
        return msgspec.convert(self, RestorePlan, from_attributes=True)

    def status(self) -> RestoreStatus:
        """Raises ValidationError if the request was a dry run."""
        return msgspec.convert(self, RestoreStatus, from_attributes=True)


@call("snapshot-restore", Right.CHANGE, reads=lambda request: request.dry_run)
class RestoreSnapshot(Request[PlanOrRestore], frozen=True):
    """Plan the restore of a snapshot, a part with each call, or begin it."""

    bucket: Bucket
    name: SnapshotName
    prefix: Prefix = ""
    is_key: Annotated[bool, Meta(description="The prefix is a whole key.")] = False
    keep_new: Annotated[bool, Meta(description="Do not delete objects that the snapshot does not have.")] = False
    acls: Annotated[bool, Meta(description="Restore ACLs too, also grants that were revoked since.")] = False
    skip_blocked: _Skip = False
    dry_run: Annotated[bool, Meta(description="Only return the plan.")] = True
    after: Annotated[str, Meta(description="Continue a plan: `after` of the previous response.")] = ""
    snapshot_id: Annotated[
        int, Meta(ge=0, le=2**62, description="The ID of the snapshot, from the plan. 0 accepts any.")
    ] = 0
    undo_snapshot: Annotated[
        str, Meta(description="The name of the undo snapshot, from the plan. With it, the call can be repeated safely.")
    ] = ""
    planned_count: Annotated[
        int, Meta(ge=0, le=2**62, description="The number of planned changes, for showing progress.")
    ] = 0


@call("snapshot-restore-status", Right.READ)
class ShowRestore(Request[RestoreStatus], frozen=True):
    """Show the progress of a bucket's restore, or the result of its last one."""

    bucket: Bucket
    id: _Id = 0


@call("snapshot-restore-resume", Right.CHANGE)
class ResumeRestore(Request[RestoreStatus], frozen=True):
    """Continue a restore that is paused or blocked."""

    bucket: Bucket
    skip_blocked: _Skip = False


@call("snapshot-restore-cancel", Right.CHANGE)
class CancelRestore(Request[RestoreStatus], frozen=True):
    """Cancel the restore of a bucket. What it has written stays."""

    bucket: Bucket
    id: _Id = 0
