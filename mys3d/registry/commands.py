"""All commands, and the log entries that carry them.        Floor: registry (pure). Called by: all who propose.

Law: a command is a struct with `fault()`, which says what no proposer of ours would send, and `apply(tx, at)`, its
rule; both lie with the noun that it changes. It carries every choice (ids, time, randomness) as a field, so that it
gives the same rows on every node. Encoded it is at most 128 KiB, and it touches at most 4,096 rows. Tags are bytes on
disk: never rename or reuse one. What cannot be decoded is a ValueError, never half a command.
"""

from typing import Final

import msgspec

from mys3d.model.changes import Requester
from mys3d.model.cluster_time import Offset
from mys3d.model.names import Instant, LogIndex, OperationId
from mys3d.registry.accounts import PutAccountDocument
from mys3d.registry.appends import Appending, AppendObject
from mys3d.registry.bodies import AbandonBody, Reap, StageExtent
from mys3d.registry.buckets import (
    BlockPublicAccess,
    ChangeBucketTags,
    CreateBucket,
    DeleteBucket,
    GrantBucket,
    PutDocument,
    SetCors,
    SetOwnership,
    SetVersioning,
    TagBucket,
)
from mys3d.registry.carried import ReportStored
from mys3d.registry.clock import ConfirmTime
from mys3d.registry.cluster import (
    BumpGcEpoch,
    ChangeSettings,
    InitialiseCluster,
    JoinMember,
    RemoveMember,
    UpdateMember,
)
from mys3d.registry.codec import FORMAT, encode
from mys3d.registry.coding_plans import DropCodingPlan, ReportShards, SetCodingGoal, SetCodingPlan
from mys3d.registry.comparing import CompareRows, CondemnRows
from mys3d.registry.compression import SetCompression
from mys3d.registry.declared import ApplyDeclared, BeginRevision
from mys3d.registry.deleted_buckets import PurgeBucket
from mys3d.registry.dropped_events import AcknowledgeDropped
from mys3d.registry.encryption import RewrapVersion
from mys3d.registry.encryption_keys import AddEncryptionKey, ResealedKey, ResealEncryptionKeys
from mys3d.registry.entries import CancelOperation
from mys3d.registry.forms import SetForm
from mys3d.registry.histories import BeginHistory, ResumeTargets
from mys3d.registry.import_marks import DeleteImportMarks
from mys3d.registry.import_steps import ApplyImportSteps
from mys3d.registry.imported import DeleteImported, ImportMarker, NoteNotImported, UpdateImported
from mys3d.registry.imports import BeginImport, CancelImport, ConfirmImport, FinishImport, ForgetImport, UpdateImport
from mys3d.registry.keyring import Replacement, ReplaceSecrets, RotateKeys, SecretFence
from mys3d.registry.layout import BeginLayout, ReleaseLayout, ReportHomes, SealLayout
from mys3d.registry.leading_slashes import SetLeadingSlash
from mys3d.registry.lifecycle import RunLifecycle
from mys3d.registry.locks import LockBucket, LockVersion
from mys3d.registry.members import CreateToken
from mys3d.registry.objects import (
    CopyObject,
    DeleteObject,
    DeleteObjects,
    GrantVersion,
    Precondition,
    PutObject,
    RenameObject,
    TagVersion,
    Wanted,
)
from mys3d.registry.outbox import DropChanges, DropRefused, NoteTrouble
from mys3d.registry.passwords import SetPassword
from mys3d.registry.quotas import LimitBucket, LimitUser
from mys3d.registry.replicas import EditReplica, MarkReplica
from mys3d.registry.replication import GiveUpVersion, PlanCopies, RecordCopies, ResendCopies, SetReplication
from mys3d.registry.restores import AdvanceRestore, BeginRestore, CancelRestore, RestoreKey, ResumeRestore
from mys3d.registry.rights import PutPolicy, RenameGroup, SetRights
from mys3d.registry.root_keys import ReplaceRootKey
from mys3d.registry.schedules import (
    FinishRun,
    PauseSchedule,
    PutSchedule,
    RecordBackup,
    RemoveSchedule,
    RenewRun,
    RequestRun,
    ResealSchedule,
    StartRun,
)
from mys3d.registry.sign_outs import SignOut
from mys3d.registry.single_machine import ReportCopied, SetSingleWriter
from mys3d.registry.snapshot_locks import CreateLockedSnapshot, LockSnapshot, ReleaseSnapshots
from mys3d.registry.snapshot_schedules import (
    ApplyPendingSchedule,
    SetProtectedSchedule,
    SetSnapshotSchedule,
    TakeScheduledSnapshot,
)
from mys3d.registry.snapshots import (
    CreateSnapshot,
    DeleteBucketWithSnapshots,
    DeleteSnapshot,
    GiveUpSaved,
    LinkSavedRows,
    SweepSnapshots,
)
from mys3d.registry.targets import PutTarget, RemoveTarget, ResealTarget
from mys3d.registry.timeline import NoteBackup
from mys3d.registry.trash import PurgeObjects, SetTrash
from mys3d.registry.undo import UndoBucket, UndoObject
from mys3d.registry.uploads import AbortUpload, CompleteUpload, CreateUpload, PutPart
from mys3d.registry.usage import CountBucket
from mys3d.registry.users import (
    ChangeKey,
    CreateKey,
    CreateUser,
    DeleteKey,
    DeleteUser,
    NoteKeyUses,
    PutCredential,
    RenameUser,
)

_WITHOUT_REQUESTER: Final = b"\x95"  # MessagePack: an array of five, which is all that releases 0.1 and 0.2 write
_WITHOUT_FENCE: Final = b"\x96"  # an array of six, as release 0.12 writes with a requester
_WITHOUT_OFFSET: Final = b"\x97"  # an array of seven, as release 0.13 writes with a fence

Command = (
    InitialiseCluster
    | CreateToken
    | JoinMember
    | UpdateMember
    | RemoveMember
    | BeginLayout
    | SealLayout
    | ReportHomes
    | ReleaseLayout
    | PutCredential
    | RotateKeys
    | ReplaceSecrets
    | ReplaceRootKey
    | AddEncryptionKey
    | ResealEncryptionKeys
    | CreateUser
    | DeleteUser
    | RenameUser
    | CreateKey
    | ChangeKey
    | DeleteKey
    | NoteKeyUses
    | PutPolicy
    | SetRights
    | RenameGroup
    | PutAccountDocument
    | ApplyImportSteps
    | DeleteImportMarks
    | SetPassword
    | SignOut
    | PutSchedule
    | RemoveSchedule
    | PauseSchedule
    | ResealSchedule
    | RequestRun
    | StartRun
    | RenewRun
    | FinishRun
    | RecordBackup
    | NoteBackup
    | PutTarget
    | RemoveTarget
    | BeginHistory
    | ResumeTargets
    | ResealTarget
    | NoteTrouble
    | DropRefused
    | AcknowledgeDropped
    | ChangeSettings
    | BumpGcEpoch
    | CreateBucket
    | DeleteBucket
    | SetVersioning
    | TagBucket
    | ChangeBucketTags
    | LockBucket
    | LockVersion
    | RewrapVersion
    | SetCors
    | PutDocument
    | GrantBucket
    | SetOwnership
    | BlockPublicAccess
    | StageExtent
    | AbandonBody
    | Reap
    | PutObject
    | CopyObject
    | RenameObject
    | TagVersion
    | GrantVersion
    | DeleteObject
    | DeleteObjects
    | CreateUpload
    | PutPart
    | AppendObject
    | CompleteUpload
    | AbortUpload
    | SetReplication
    | PlanCopies
    | RecordCopies
    | ResendCopies
    | GiveUpVersion
    | MarkReplica
    | EditReplica
    | RunLifecycle
    | CancelOperation
    | LimitBucket
    | LimitUser
    | SetTrash
    | SetCompression
    | SetLeadingSlash
    | PurgeObjects
    | PurgeBucket
    | UndoObject
    | UndoBucket
    | SetSnapshotSchedule
    | TakeScheduledSnapshot
    | SetProtectedSchedule
    | ApplyPendingSchedule
    | CreateLockedSnapshot
    | LockSnapshot
    | ReleaseSnapshots
    | CreateSnapshot
    | DeleteSnapshot
    | DeleteBucketWithSnapshots
    | SweepSnapshots
    | LinkSavedRows
    | GiveUpSaved
    | BeginRestore
    | RestoreKey
    | AdvanceRestore
    | ResumeRestore
    | CancelRestore
    | BeginImport
    | UpdateImport
    | ConfirmImport
    | CancelImport
    | FinishImport
    | ForgetImport
    | ImportMarker
    | UpdateImported
    | DeleteImported
    | NoteNotImported
    | CountBucket
    | ReportStored
    | SetSingleWriter
    | ReportCopied
    | SetCodingPlan
    | ReportShards
    | SetCodingGoal
    | DropCodingPlan
    | SetForm
    | DropChanges
    | ConfirmTime
    | CompareRows
    | CondemnRows
    | BeginRevision
    | ApplyDeclared
)


class Proposal(msgspec.Struct, frozen=True, array_like=True):
    """What one log entry carries: a command and the choices of its proposer."""

    format: int
    operation: OperationId
    expires_at: LogIndex  # apply refuses it beyond this log index, as definitely not applied
    time: Instant  # the proposer's clock; see registry/clock.py
    command: Command
    requester: Requester | None = None  # left out of the bytes while it is None; see ports/requesters.py
    fence: SecretFence | None = None  # likewise; see ports/secret_fences.py
    offset: Offset | None = None  # likewise; see consensus/timekeeper.py


_decoder: Final = msgspec.msgpack.Decoder(Proposal)


def encode_proposal(proposal: Proposal) -> bytes:
    data = encode(proposal)
    if proposal.offset is not None:
        return data
    if proposal.fence is not None:
        return _WITHOUT_OFFSET + data[1:-1]
    return _WITHOUT_REQUESTER + data[1:-3] if proposal.requester is None else _WITHOUT_FENCE + data[1:-2]


def decode_proposal(payload: bytes) -> Proposal:
    """Raises ValueError when `payload` is not a proposal of a format known here."""
    try:
        proposal = _decoder.decode(payload)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ValueError(f"not a proposal: {error}") from error
    if proposal.format != FORMAT:
        raise ValueError(f"proposal of format {proposal.format}, known is {FORMAT}")
    return proposal


__all__ = [
    "AbandonBody",
    "AbortUpload",
    "AcknowledgeDropped",
    "AddEncryptionKey",
    "AdvanceRestore",
    "AppendObject",
    "Appending",
    "ApplyDeclared",
    "ApplyImportSteps",
    "ApplyPendingSchedule",
    "BeginHistory",
    "BeginImport",
    "BeginLayout",
    "BeginRestore",
    "BeginRevision",
    "BlockPublicAccess",
    "BumpGcEpoch",
    "CancelImport",
    "CancelOperation",
    "CancelRestore",
    "ChangeBucketTags",
    "ChangeKey",
    "ChangeSettings",
    "Command",
    "CompareRows",
    "CompleteUpload",
    "CondemnRows",
    "ConfirmImport",
    "ConfirmTime",
    "CopyObject",
    "CountBucket",
    "CreateBucket",
    "CreateKey",
    "CreateLockedSnapshot",
    "CreateSnapshot",
    "CreateToken",
    "CreateUpload",
    "CreateUser",
    "DeleteBucket",
    "DeleteBucketWithSnapshots",
    "DeleteImportMarks",
    "DeleteImported",
    "DeleteKey",
    "DeleteObject",
    "DeleteObjects",
    "DeleteSnapshot",
    "DeleteUser",
    "DropChanges",
    "DropCodingPlan",
    "DropRefused",
    "EditReplica",
    "FinishImport",
    "FinishRun",
    "ForgetImport",
    "GiveUpSaved",
    "GiveUpVersion",
    "GrantBucket",
    "GrantVersion",
    "ImportMarker",
    "InitialiseCluster",
    "JoinMember",
    "LimitBucket",
    "LimitUser",
    "LinkSavedRows",
    "LockBucket",
    "LockSnapshot",
    "LockVersion",
    "MarkReplica",
    "NoteBackup",
    "NoteKeyUses",
    "NoteNotImported",
    "NoteTrouble",
    "PauseSchedule",
    "PlanCopies",
    "Precondition",
    "Proposal",
    "PurgeBucket",
    "PurgeObjects",
    "PutAccountDocument",
    "PutCredential",
    "PutObject",
    "PutPart",
    "PutPolicy",
    "PutSchedule",
    "PutTarget",
    "Reap",
    "RecordBackup",
    "RecordCopies",
    "ReleaseLayout",
    "ReleaseSnapshots",
    "RemoveMember",
    "RemoveSchedule",
    "RemoveTarget",
    "RenameGroup",
    "RenameObject",
    "RenameUser",
    "RenewRun",
    "ReplaceRootKey",
    "ReplaceSecrets",
    "Replacement",
    "ReportCopied",
    "ReportHomes",
    "ReportShards",
    "ReportStored",
    "RequestRun",
    "ResealEncryptionKeys",
    "ResealSchedule",
    "ResealTarget",
    "ResealedKey",
    "ResendCopies",
    "RestoreKey",
    "ResumeRestore",
    "ResumeTargets",
    "RewrapVersion",
    "RotateKeys",
    "RunLifecycle",
    "SealLayout",
    "SetCodingGoal",
    "SetCodingPlan",
    "SetCompression",
    "SetCors",
    "SetForm",
    "SetLeadingSlash",
    "SetOwnership",
    "SetPassword",
    "SetProtectedSchedule",
    "SetReplication",
    "SetRights",
    "SetSingleWriter",
    "SetSnapshotSchedule",
    "SetTrash",
    "SetVersioning",
    "SignOut",
    "StageExtent",
    "StartRun",
    "SweepSnapshots",
    "TagBucket",
    "TagVersion",
    "TakeScheduledSnapshot",
    "UndoBucket",
    "UndoObject",
    "UpdateImport",
    "UpdateImported",
    "UpdateMember",
    "Wanted",
    "decode_proposal",
    "encode_proposal",
]  # fmt: skip
