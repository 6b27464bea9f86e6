"""What software of each age knows of commands.        Floor: registry (pure). Called by: consensus, rules, node.

Law: a command that some member could not decode, or would read only in part, is not proposed: it would leave other rows
there than elsewhere. A member's row says what its software knows, and never says less than before.
docs/decisions/0015 tells what this does not cover, and what to do here when a release is made.
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import Final, NewType, get_args, get_type_hints

import msgspec

from mys3d import limits
from mys3d.model.access import is_minio_policy
from mys3d.registry import members, rights
from mys3d.registry.buckets import PutDocument
from mys3d.registry.commands import ChangeKey, Command, CompleteUpload, CreateKey, PutPolicy, RenameGroup, SetRights
from mys3d.registry.documents import POLICY
from mys3d.registry.transaction import Reader

# The fields of each record in a command, by level. Never changed; the present level knows all there are.
_FIRST: Final[Mapping[str, int]] = {
    "AbandonBody": 2,
    "Addresses": 3,
    "BeginLayout": 3,
    "BlobRef": 2,
    "BucketConfiguration": 5,
    "BumpGcEpoch": 1,
    "CancelOperation": 1,
    "ChangeSettings": 4,
    "Checksum": 3,
    "CompareRows": 2,
    "CondemnRows": 4,
    "Content": 4,
    "CopyObject": 7,
    "CreateBucket": 3,
    "CreateToken": 2,
    "DeleteBucket": 2,
    "DeleteObject": 4,
    "DeleteObjects": 2,
    "InitialiseCluster": 9,
    "InlineBlobs": 1,
    "JoinMember": 8,
    "Precondition": 2,
    "PutCredential": 5,
    "PutObject": 10,
    "Reap": 2,
    "ReleaseLayout": 1,
    "RemoveMember": 1,
    "ReportHomes": 3,
    "SealLayout": 1,
    "StageExtent": 6,
    "StagedBody": 2,
    "UpdateMember": 7,
}
_SECOND: Final[Mapping[str, int]] = {
    "AbandonBody": 2,
    "AbortUpload": 3,
    "Acl": 2,
    "Addresses": 3,
    "BeginLayout": 3,
    "BlobRef": 2,
    "BlockPublicAccess": 2,
    "BucketConfiguration": 6,
    "BumpGcEpoch": 1,
    "CancelOperation": 1,
    "ChangeSettings": 4,
    "Checksum": 4,
    "CompareRows": 2,
    "CompleteUpload": 9,
    "CondemnRows": 4,
    "Content": 5,
    "CopyObject": 10,
    "CorsRule": 6,
    "CreateBucket": 6,
    "CreateKey": 3,
    "CreateToken": 2,
    "CreateUpload": 8,
    "CreateUser": 3,
    "DeleteBucket": 2,
    "DeleteKey": 1,
    "DeleteObject": 4,
    "DeleteObjects": 3,
    "DeleteUser": 1,
    "Grant": 2,
    "GrantBucket": 2,
    "GrantVersion": 4,
    "InitialiseCluster": 9,
    "InlineBlobs": 1,
    "JoinMember": 8,
    "PartRun": 3,
    "Precondition": 4,
    "PublicAccessBlock": 4,
    "PutCredential": 5,
    "PutObject": 11,
    "PutPart": 10,
    "Reap": 2,
    "ReleaseLayout": 1,
    "RemoveMember": 1,
    "RenameObject": 5,
    "ReportHomes": 3,
    "SealLayout": 1,
    "SetCors": 2,
    "SetOwnership": 2,
    "SetVersioning": 2,
    "StageExtent": 6,
    "StagedBody": 2,
    "TagBucket": 2,
    "TagVersion": 4,
    "UpdateMember": 7,
    "Wanted": 2,
}
_THIRD: Final[Mapping[str, int]] = {
    "AbandonBody": 2,
    "AbortUpload": 3,
    "Acl": 2,
    "AddEncryptionKey": 4,
    "Addresses": 3,
    "BeginLayout": 4,
    "BlobRef": 2,
    "BlockPublicAccess": 2,
    "BucketConfiguration": 6,
    "BumpGcEpoch": 2,
    "CancelOperation": 1,
    "ChangeKey": 7,
    "ChangeSettings": 7,
    "Checksum": 4,
    "CompareRows": 2,
    "CompleteUpload": 11,
    "CondemnRows": 4,
    "Content": 5,
    "CopyObject": 11,
    "CopyResult": 3,
    "CorsRule": 6,
    "CountBucket": 1,
    "CreateBucket": 7,
    "CreateKey": 8,
    "CreateToken": 2,
    "CreateUpload": 10,
    "CreateUser": 7,
    "Cursor": 7,
    "DeleteBucket": 2,
    "DeleteKey": 1,
    "DeleteObject": 5,
    "DeleteObjects": 3,
    "DeleteUser": 1,
    "DropChanges": 3,
    "EditReplica": 7,
    "Edits": 3,
    "Envelope": 2,
    "GiveUpVersion": 3,
    "Grant": 2,
    "GrantBucket": 2,
    "GrantVersion": 4,
    "InitialiseCluster": 10,
    "InlineBlobs": 1,
    "Item": 3,
    "JoinMember": 9,
    "LimitBucket": 2,
    "LimitUser": 2,
    "Lock": 3,
    "LockBucket": 2,
    "LockRules": 3,
    "LockVersion": 6,
    "MarkReplica": 3,
    "NoteKeyUses": 1,
    "NoteTrouble": 3,
    "Origin": 3,
    "PartRun": 3,
    "PlanCopies": 1,
    "Precondition": 4,
    "PublicAccessBlock": 4,
    "PurgeBucket": 2,
    "PurgeObjects": 2,
    "PutAccountDocument": 5,
    "PutCredential": 6,
    "PutDocument": 4,
    "PutObject": 16,
    "PutPart": 11,
    "PutPolicy": 8,
    "PutTarget": 3,
    "Quota": 2,
    "Reap": 2,
    "RecordCopies": 4,
    "ReleaseLayout": 2,
    "Remote": 4,
    "RemoveMember": 1,
    "RemoveTarget": 1,
    "RenameGroup": 2,
    "RenameObject": 5,
    "RenameUser": 2,
    "ReplaceSecrets": 3,
    "Replacement": 3,
    "Replica": 3,
    "Replication": 2,
    "ReplicationRule": 11,
    "ReportHomes": 3,
    "ReportStored": 2,
    "ResealEncryptionKeys": 2,
    "ResealTarget": 4,
    "ResealedKey": 4,
    "RewrapVersion": 4,
    "RotateKeys": 6,
    "RunLifecycle": 3,
    "SealLayout": 1,
    "Sealing": 6,
    "SetCors": 2,
    "SetOwnership": 2,
    "SetPassword": 4,
    "SetReplication": 3,
    "SetRights": 14,
    "SetTrash": 2,
    "SetVersioning": 2,
    "StageExtent": 6,
    "StagedBody": 2,
    "Step": 4,
    "TagBucket": 2,
    "TagVersion": 4,
    "Target": 10,
    "UndoBucket": 3,
    "UndoObject": 2,
    "UpdateMember": 10,
    "Wanted": 3,
}
_FOURTH: Final[Mapping[str, int]] = {
    "AbandonBody": 2,
    "AbortUpload": 3,
    "AcknowledgeDropped": 2,
    "Acl": 2,
    "AddEncryptionKey": 4,
    "Addresses": 3,
    "AdvanceRestore": 7,
    "ApplyImportSteps": 2,
    "Attempt": 4,
    "Author": 12,
    "AuthorKey": 5,
    "Backoff": 3,
    "BeginImport": 3,
    "BeginLayout": 4,
    "BeginRestore": 8,
    "BlobRef": 2,
    "BlockPublicAccess": 2,
    "BucketConfiguration": 6,
    "BumpGcEpoch": 2,
    "CancelImport": 1,
    "CancelOperation": 1,
    "CancelRestore": 2,
    "ChangeBucketTags": 3,
    "ChangeKey": 7,
    "ChangeSettings": 16,
    "Checksum": 4,
    "Claim": 3,
    "CompareRows": 2,
    "CompleteUpload": 13,
    "CondemnRows": 4,
    "ConfirmImport": 1,
    "Content": 5,
    "CopyObject": 12,
    "CopyResult": 4,
    "CorsRule": 6,
    "CountBucket": 1,
    "CreateBucket": 7,
    "CreateKey": 8,
    "CreateSnapshot": 3,
    "CreateToken": 2,
    "CreateUpload": 10,
    "CreateUser": 8,
    "Cursor": 7,
    "DeleteBucket": 2,
    "DeleteBucketWithSnapshots": 2,
    "DeleteImportMarks": 0,
    "DeleteImported": 4,
    "DeleteKey": 1,
    "DeleteObject": 5,
    "DeleteObjects": 3,
    "DeleteSnapshot": 3,
    "DeleteUser": 1,
    "DropChanges": 3,
    "DropCodingPlan": 1,
    "DropRefused": 2,
    "Dropped": 5,
    "EditReplica": 7,
    "Edits": 3,
    "Envelope": 2,
    "Finding": 5,
    "FinishImport": 0,
    "FinishRun": 4,
    "ForgetImport": 1,
    "GiveUpSaved": 3,
    "GiveUpVersion": 3,
    "Grant": 2,
    "GrantBucket": 2,
    "GrantVersion": 4,
    "Import": 20,
    "ImportMarker": 3,
    "ImportStep": 5,
    "Imported": 5,
    "InShards": 2,
    "InitialiseCluster": 10,
    "InlineBlobs": 1,
    "Item": 3,
    "JoinMember": 12,
    "LimitBucket": 2,
    "LimitUser": 2,
    "Lock": 3,
    "LockBucket": 2,
    "LockRules": 3,
    "LockVersion": 6,
    "MarkReplica": 3,
    "NoteKeyUses": 1,
    "NoteNotImported": 5,
    "NoteTrouble": 3,
    "Obstacle": 4,
    "Options": 6,
    "Origin": 3,
    "PackedTable": 2,
    "PartRun": 3,
    "PauseSchedule": 2,
    "PlanCopies": 1,
    "Position": 3,
    "Precondition": 4,
    "PublicAccessBlock": 4,
    "PurgeBucket": 2,
    "PurgeObjects": 2,
    "PutAccountDocument": 5,
    "PutCredential": 6,
    "PutDocument": 4,
    "PutObject": 19,
    "PutPart": 13,
    "PutPolicy": 8,
    "PutSchedule": 2,
    "PutTarget": 3,
    "Quota": 2,
    "Reap": 2,
    "RecordBackup": 3,
    "RecordCopies": 4,
    "ReleaseLayout": 2,
    "Remote": 4,
    "RemoveMember": 1,
    "RemoveSchedule": 1,
    "RemoveTarget": 1,
    "RenameGroup": 2,
    "RenameObject": 5,
    "RenameUser": 2,
    "RenewRun": 4,
    "ReplaceSecrets": 3,
    "Replacement": 3,
    "Replica": 3,
    "Replication": 3,
    "ReplicationRule": 11,
    "Report": 7,
    "ReportCopied": 3,
    "ReportHomes": 3,
    "ReportShards": 3,
    "ReportStored": 2,
    "RequestRun": 2,
    "ResealEncryptionKeys": 2,
    "ResealSchedule": 4,
    "ResealTarget": 4,
    "ResealedKey": 4,
    "ResendCopies": 4,
    "RestoreKey": 6,
    "RestoreScope": 4,
    "ResumeRestore": 3,
    "RewrapVersion": 4,
    "RotateKeys": 6,
    "Run": 7,
    "RunLifecycle": 3,
    "Schedule": 19,
    "SealLayout": 1,
    "Sealing": 6,
    "SetCodingGoal": 2,
    "SetCodingPlan": 4,
    "SetCompression": 2,
    "SetCors": 2,
    "SetForm": 5,
    "SetOwnership": 2,
    "SetPassword": 4,
    "SetReplication": 3,
    "SetRights": 14,
    "SetSingleWriter": 1,
    "SetSnapshotSchedule": 5,
    "SetTrash": 2,
    "SetVersioning": 2,
    "ShardPlace": 4,
    "SignOut": 4,
    "StageExtent": 7,
    "StagedBody": 2,
    "StartRun": 3,
    "Step": 4,
    "SweepSnapshots": 1,
    "TagBucket": 2,
    "TagVersion": 4,
    "TakeScheduledSnapshot": 4,
    "Target": 10,
    "Totals": 8,
    "UndoBucket": 3,
    "UndoObject": 2,
    "UpdateImport": 3,
    "UpdateImported": 6,
    "UpdateMember": 14,
    "Wanted": 3,
}
_FIFTH: Final[Mapping[str, int]] = {
    **_FOURTH,
    "AppendObject": 13,
    "Appending": 5,
    "ApplyPendingSchedule": 1,
    "ChangeSettings": 18,
    "CreateLockedSnapshot": 3,
    "FinishRun": 5,
    "LinkSavedRows": 1,
    "LockSnapshot": 4,
    "Precondition": 6,
    "ReleaseSnapshots": 2,
    "Schedule": 20,
    "SetProtectedSchedule": 4,
    "SetSnapshotSchedule": 6,
    "TakeScheduledSnapshot": 5,
}
# Of all earlier levels. Release 0.1 has level 1, release 0.2 level 2, release 0.12 level 3, and release 0.13 level 4.
FROZEN: Final[tuple[Mapping[str, int], ...]] = (_FIRST, _SECOND, _THIRD, _FOURTH, _FIFTH)
LEVEL: Final = len(FROZEN)  # of this software
_ONCE_REFUSED: Final = frozenset((CompleteUpload, PutPolicy, RenameGroup, SetRights))  # see `fault_of_before`


def level_of(command: Command) -> int:
    """The lowest level that knows everything which `command` says."""
    level = next((level for level in range(LEVEL) if _is_known(command, level)), LEVEL)
    if rights.fault_of_former_names(command):
        return max(level, members.FREE_NAMES)
    if _has_minio_policy(command):
        return max(level, members.MINIO_POLICIES)
    return max(level, members.LARGE_OBJECTS) if _is_large(command) else level


def _has_minio_policy(command: Command) -> bool:
    """True when a command stores a text that earlier releases cannot parse."""
    if isinstance(command, PutPolicy):
        return any(map(is_minio_policy, (command.text, *(text for _, _, text in command.versions))))
    if isinstance(command, SetRights):
        return any(is_minio_policy(text) for _, text in command.inline)
    if isinstance(command, CreateKey | ChangeKey):
        return is_minio_policy(command.policy or "")
    written = POLICY.written_by(command) if isinstance(command, PutDocument) else None
    return written is not None and is_minio_policy(written.text)


def _is_large(command: Command) -> bool:
    return isinstance(command, CompleteUpload) and command.size > limits.object_bytes_max_before


def fault_of_before(reader: Reader, command: Command) -> str:
    """Why some member refuses a command though it knows each field; empty: none does. All have to decide alike."""
    if type(command) not in _ONCE_REFUSED:
        return ""
    if _is_large(command) and members.lowest_level(reader) < members.LARGE_OBJECTS:
        return f"an object of more than {limits.object_bytes_max_before} bytes, before all members know such"
    fault = rights.fault_of_former_names(command)
    return fault if fault and members.lowest_level(reader) < members.FREE_NAMES else ""


def behind(reader: Reader) -> tuple[str, ...]:
    """The names of members that are not upgraded yet. Empty: all write the same rows in the same bytes."""
    return members.below(reader, max([LEVEL, *(member.level for member in members.members(reader))]))


def obstacle(reader: Reader, command: Command) -> str:
    """Why `command` must not be proposed to these members. Empty: nothing is in the way."""
    earlier = [member for member in members.members(reader) if member.level < LEVEL]
    if not earlier:
        return ""
    level = level_of(command)
    old = sorted(member.name for member in earlier if member.level < level)
    if not old:
        return ""
    return f"upgrade {', '.join(old)} first: the software there does not know this yet ({type(command).__name__})"


def _is_known(record: msgspec.Struct, level: int) -> bool:
    """A field that is not known does no harm while it says what it says by default."""
    found = _fields(type(record), level)
    if found is None:
        return False
    records, new = found
    for name, default in new:
        if getattr(record, name) != default:
            return False
    return all(_holds_only_known(getattr(record, name), level) for name in records)


def _holds_only_known(value: object, level: int) -> bool:
    if isinstance(value, tuple):
        return all(_holds_only_known(each, level) for each in value)
    return not isinstance(value, msgspec.Struct) or _is_known(value, level)


@lru_cache(maxsize=1024)  # called for every proposal, a few records each
def _fields(kind: type[msgspec.Struct], level: int) -> tuple[tuple[str, ...], tuple[tuple[str, object], ...]] | None:
    """Of a record, the fields that a level knows and that may hold something newer; the fields that it does not know,
    with their defaults. None: it does not know the kind."""
    count = FROZEN[level].get(kind.__name__)
    if count is None:
        return None
    names, defaults = kind.__struct_fields__, kind.__struct_defaults__
    new, hints = names[count:], get_type_hints(kind)
    records = tuple(name for name in names[:count] if _may_hold_newer(hints[name], level))
    return records, tuple(zip(new, defaults[len(defaults) - len(new) :], strict=True))


def _may_hold_newer(hint: object, level: int) -> bool:
    if isinstance(hint, NewType):
        return _may_hold_newer(hint.__supertype__, level)
    if isinstance(hint, type) and not get_args(hint):
        return _fields(hint, level) != ((), ()) if issubclass(hint, msgspec.Struct) else hint in (object, tuple)
    return any(_may_hold_newer(argument, level) for argument in get_args(hint))
