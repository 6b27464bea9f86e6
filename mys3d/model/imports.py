"""An import from another store: its job, its progress and what it reports.

Source: docs/decisions/0074-an-import-reconciles-each-key.md.
"""

import enum
from collections.abc import Mapping
from typing import Final

import msgspec

from mys3d.model.names import Instant, VersionId

_TOTAL_MAX: Final = 2**63 - 1  # a source can list any size, and a row cannot hold a larger sum


class Phase(enum.StrEnum):
    """The states of an import.

    It begins with PLANNING and waits in PLANNED, so that the operator sees what would be deleted or left out before
    anything changes. After the confirmation, COPYING and COMPARING alternate: clients may still write to the source,
    so a comparison that finds a change starts another pass, as long as the passes catch up. A comparison that reaches
    the end leads to DONE. An import that only compares begins with COMPARING. A confirmed import never becomes FAILED:
    it keeps its phase and is retried. Any import that has not ended can be CANCELLED.
    """

    PLANNING = "planning"  # it reads both sides, and changes nothing
    PLANNED = "planned"  # it waits for the operator's confirmation
    COPYING = "copying"
    COMPARING = "comparing"
    DONE = "done"  # the comparison has ended, with or without differences
    FAILED = "failed"  # the plan could not be made; `Import.error` says why
    CANCELLED = "cancelled"

    @property
    def is_running(self) -> bool:
        return self in (Phase.PLANNING, Phase.COPYING, Phase.COMPARING)

    @property
    def has_ended(self) -> bool:
        return self in (Phase.DONE, Phase.FAILED, Phase.CANCELLED)


class Verdict(enum.StrEnum):
    INCLUDED = "included"  # in a plan: it will be imported
    NOTE = "note"  # the operator should know it, but it is not a difference
    LEFT_OUT = "left-out"  # in a plan: it will not be imported
    DIFFERENT = "different"  # in a comparison


class Finding(msgspec.Struct, frozen=True, array_like=True):
    """One line of a plan or a comparison. All its texts may come from the source, and none holds a secret."""

    verdict: Verdict
    kind: str  # "object", "bucket", "lifecycle", "user", "policy", ...
    name: str  # of the user, group or policy, or the key of the object; empty for a bucket and its settings
    text: str  # a full sentence: what and why
    bucket: str = ""


class Options(msgspec.Struct, frozen=True, array_like=True):
    """What the operator asked for."""

    address: str  # http[s]://HOST[:PORT], or the absolute path of a MinIO volume
    node: str = ""  # the id of the node that has the volume; empty: the leader reads a running store
    buckets: tuple[str, ...] = ()  # empty: all
    includes_users: bool = True
    keeps_deleted: bool = False  # what was imported stays when the source has deleted it
    only_compares: bool = False  # no plan is made and nothing is copied


class Totals(msgspec.Struct, frozen=True, array_like=True):
    """What one walk over the source has counted so far. In a plan the changes are those that a pass would make."""

    keys: int = 0
    versions: int = 0  # with delete markers
    bytes: int = 0
    copied_versions: int = 0
    copied_bytes: int = 0
    updated_versions: int = 0  # their tags or locks
    deleted_versions: int = 0
    left_out_keys: int = 0  # that are not, or will not be, as at the source

    @property
    def changes(self) -> int:
        return self.copied_versions + self.updated_versions + self.deleted_versions

    def __add__(self, other: "Totals") -> "Totals":
        pairs = zip(msgspec.structs.astuple(self), msgspec.structs.astuple(other), strict=True)
        return Totals(*(min(own + added, _TOTAL_MAX) for own, added in pairs))


class Position(msgspec.Struct, frozen=True, array_like=True):
    """How far a walk has come."""

    bucket: str = ""  # empty: it has not begun
    key: str = ""  # the last one that is done
    is_done: bool = False  # the whole bucket, with its settings


class Import(msgspec.Struct, frozen=True, array_like=True):
    """The row of the latest import."""

    format: int
    id: int  # the log index that began it
    options: Options
    phase: Phase
    began_at: Instant
    changed_at: Instant
    revision: int  # the log index of its last change
    source: str = ""  # what the source is, such as "MinIO 2025-01-20"; empty: not known yet
    pass_number: int = 0  # of copying, from 1
    position: Position = Position()
    walk: Totals = Totals()  # of the current walk, or the last one
    plan: Totals = Totals()
    copied: Totals = Totals()  # the sum of the passes that have ended
    findings_count: int = 0  # of the plan until the comparison begins, and then of that
    differences_count: int = 0
    error: str = ""  # why it cannot continue at the moment; it is tried again unless it has failed
    last_changes: int = 0  # of the last pass
    may_repeat: bool = False  # a comparison that finds something to copy turns into another pass
    moving_bytes: int = 0  # copied beyond `position`, such as the first part of a large object
    identity: bytes = b""  # the hash of the planned source's id; empty: not known yet

    @property
    def deleted_versions(self) -> int:
        """By all passes so far."""
        return self.copied.deleted_versions + (self.walk.deleted_versions if self.phase is Phase.COPYING else 0)

    def restarted(self, phase: Phase) -> "Import":
        """At the beginning of a walk. A comparison begins without findings."""
        job = msgspec.structs.replace(self, phase=phase, position=Position(), walk=Totals(), moving_bytes=0)
        return msgspec.structs.replace(job, findings_count=0, differences_count=0) if phase is Phase.COMPARING else job


class Claim(msgspec.Struct, frozen=True, array_like=True):
    """The precondition under which an import changes a key."""

    job: int
    source: bytes  # the hash of its source's id
    newest: VersionId  # the newest version or delete marker of the key here, which it has imported; 0: there is none


class Imported(msgspec.Struct, frozen=True, array_like=True):
    """What a new version takes over from its source."""

    claim: Claim
    stamp: bytes  # identifies it there
    modified_at: Instant
    is_null: bool
    etag: str = ""  # empty: the one that is computed here


class BucketSetup(msgspec.Struct, frozen=True):
    """A bucket of the source, without its objects."""

    name: str
    created_at: Instant | None  # None: the source does not say
    is_minio: bool  # its documents have MinIO's meaning
    # The settings that it has, as S3 returns them, by subresource: "versioning", "object-lock", "policy", "lifecycle",
    # "encryption", "cors", "tagging", "notification", "replication", "website", ...; "quota" is MinIO's JSON.
    documents: Mapping[str, bytes] = {}
    unreadable: Mapping[str, str] = {}  # by subresource: why it is unknown whether the bucket has this setting
    is_marked_as_dropping: bool = False  # the source is a mys3d, and says that the bucket drops leading slashes

    @property
    def drops_leading_slash(self) -> bool:
        return self.is_minio or self.is_marked_as_dropping


class IamSetup(msgspec.Struct, frozen=True):
    """The users of a MinIO. It holds their secret keys."""

    # As in the archive of `mc admin cluster iam export`, by name without the folder: "policies.json", "users.json",
    # "groups.json", "svcaccts.json", "user_mappings.json", "group_mappings.json", "stsuser_mappings.json".
    files: Mapping[str, bytes] = {}
    root_access_key: str = ""  # empty: not known
    unreadable: str = ""  # why there are no files

    def __repr__(self) -> str:
        return f"IamSetup({sorted(self.files)})"


class TakeoverState(msgspec.Struct, frozen=True):
    """The volume of a MinIO on which a node runs."""

    path: str
    is_complete: bool  # False: the node does not serve yet
    began_at: int
    job: int  # the id of its import; 0: that has not begun
    is_accepted: bool  # an operator has accepted the differences of that import
    minio_bytes: int  # about what MinIO's objects still take
    can_go_back: bool  # none of MinIO's files was deleted
    has_copied_files: bool  # there may be files of MinIO that can be deleted
    has_minio_run: bool  # since the node started
    emptied_source: str = ""  # the identity of that MinIO, once some of its files may have been deleted

    @property
    def needs_records(self) -> bool:
        """True while `import finish` is refused, because it would delete the records of these copies."""
        return self.has_copied_files or not self.is_complete
