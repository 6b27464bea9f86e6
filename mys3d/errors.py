"""What can go wrong: five kinds, nothing else.

Invariant: the kind of an error says what the caller may do next, so no caller has to parse a message.

| kind             | meaning                                                    | becomes                    |
|------------------|------------------------------------------------------------|----------------------------|
| `Rejected`       | the rules say no; nothing changed                          | 4xx by the reason table    |
| `S3Error`        | the request is not valid S3                                | its own code               |
| `Unavailable`    | try again; nothing happened                                | 503                        |
| `OutcomeUnknown` | it may have happened; repeat it with the same operation id  | 503, logged with the id    |
| `Damaged`        | bytes do not match their name                              | another replica and repair |
"""

import enum
from typing import Final

from mys3d.messages import Message, verbatim


class Reason(enum.StrEnum):
    """Why the registry's rules refused a command. The value is stored in outcome rows: never rename one."""

    BUCKET_EXISTS = "bucket-exists"
    BUCKET_OWNED_BY_YOU = "bucket-owned-by-you"
    BUCKET_NOT_EMPTY = "bucket-not-empty"
    NO_SUCH_BUCKET = "no-such-bucket"
    NO_SUCH_KEY = "no-such-key"
    NO_SUCH_VERSION = "no-such-version"
    NO_SUCH_UPLOAD = "no-such-upload"
    NO_SUCH_BODY = "no-such-body"
    PRECONDITION_FAILED = "precondition-failed"
    KEY_CHANGED = "key-changed"
    SOURCE_CHANGED = "source-changed"
    UPLOAD_CHANGED = "upload-changed"
    LAYOUT_EPOCH_OLD = "layout-epoch-old"
    NOT_ENCRYPTED = "not-encrypted"
    GC_EPOCH_OLD = "gc-epoch-old"
    EXPIRED = "expired"
    TOO_LARGE = "too-large"
    NO_SUCH_MEMBER = "no-such-member"
    MEMBER_EXISTS = "member-exists"
    NAME_TAKEN = "name-taken"
    CLOCK_WRONG = "clock-wrong"
    SOFTWARE_TOO_OLD = "software-too-old"
    STILL_NEEDED = "still-needed"
    MEMBER_VOTES = "member-votes"
    TOKEN_INVALID = "token-invalid"
    TRANSITION_RUNNING = "transition-running"
    NO_TRANSITION = "no-transition"
    ALREADY_INITIALISED = "already-initialised"
    ACCESS_KEY_EXISTS = "access-key-exists"
    NO_SUCH_ACCESS_KEY = "no-such-access-key"
    NO_SUCH_USER = "no-such-user"
    USER_EXISTS = "user-exists"
    USER_OWNS_BUCKETS = "user-owns-buckets"
    NO_SUCH_POLICY = "no-such-policy"
    NO_SUCH_GROUP = "no-such-group"
    NO_SUCH_TARGET = "no-such-target"
    NO_SUCH_SCHEDULE = "no-such-schedule"
    DESTINATION_UNFIT = "destination-unfit"
    RIGHTS_CHANGED = "rights-changed"
    PUBLIC_ACCESS_BLOCKED = "public-access-blocked"
    REPLICA_EXISTS = "replica-exists"
    REPLICA_SUPERSEDED = "replica-superseded"
    REPLICA_EARLY = "replica-early"
    LOCKED = "locked"
    QUOTA_EXCEEDED = "quota-exceeded"
    NOT_IN_TRASH = "not-in-trash"
    NOT_LOCKABLE = "not-lockable"
    NOT_VERSIONED = "not-versioned"
    KEYS_ROTATED = "keys-rotated"
    MEMBERS_CHANGED = "members-changed"
    INVALID_COMMAND = "invalid-command"
    BYTES_LOST = "bytes-lost"
    TOO_MANY = "too-many"
    DISKS_UNFIT = "disks-unfit"
    NO_SUCH_SNAPSHOT = "no-such-snapshot"
    HAS_SNAPSHOTS = "has-snapshots"
    SNAPSHOT_PROTECTED = "snapshot-protected"
    NO_SUCH_RESTORE = "no-such-restore"
    NO_SUCH_IMPORT = "no-such-import"
    CODING_PLAN_OLD = "coding-plan-old"
    WRONG_OFFSET = "wrong-offset"
    TOO_MANY_APPENDS = "too-many-appends"
    EMPTY_APPEND = "empty-append"
    APPEND_WITH_METADATA = "append-with-metadata"
    APPEND_VERSIONED = "append-versioned"
    APPEND_ENCRYPTED = "append-encrypted"
    APPEND_COMPRESSED = "append-compressed"
    LEADING_SLASH = "leading-slash"


class Rejected(Exception):
    """The rules say no and nothing changed. Rules return it as a value; `Registry.propose` raises it."""

    def __init__(self, reason: Reason, detail: str | Message = "") -> None:
        """`detail`: the rules of the registry give text, because it is stored in a row. Others give a record."""
        self.record = detail if isinstance(detail, Message) else None
        detail = str(detail)
        super().__init__(f"{reason}: {detail}" if detail else str(reason))
        self.reason = reason
        self.detail = detail

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Rejected) and (self.reason, self.detail) == (other.reason, other.detail)

    def __hash__(self) -> int:
        return hash((self.reason, self.detail))


class S3Error(Exception):
    """The request is not valid S3. `code` is the name of an entry in the catalogue of `s3/errors.py`.

    `headers` go with the answer, by their names on the wire; `fields` are elements of its document.
    """

    def __init__(self, code: str, message: str | Message = "", **fields: str) -> None:
        self.record = message if isinstance(message, Message) else None
        message = str(message)
        super().__init__(f"{code}: {message}" if message else code)
        self.code = code
        self.message = message
        self.headers: tuple[tuple[str, str], ...] = ()
        self.fields = fields

    def with_headers(self, *headers: tuple[str, str]) -> "S3Error":
        """The same error, with headers."""
        self.headers = headers
        return self


# The ids of an Unavailable for which front ends advise a recovery: `message_of(error).find(*NO_MAJORITY)`.
NO_MAJORITY: Final = ("consensus.no-majority", "consensus.no-confirmed-leader")


class Unavailable(Exception):
    """Nothing happened; the same request may be tried again. The text says what was missing and on which node."""


class NoGoodCopy(Unavailable):
    """Every node that may hold a blob answered, and has no good copy of it."""


class WritesPaused(Unavailable):
    """One of two machines is down, and the settings do not let the other one write alone. Clients get the text."""


class Unproven(Unavailable):
    """The disks at hand may be the wrong ones, or out of date. `number` accepts that; 0: it cannot be accepted."""

    def __init__(self, message: Message, number: int = 0) -> None:
        super().__init__(message)
        self.risk, self.remedy = message.sentence_and_hint()
        self.number = number


class OutcomeUnknown(Exception):
    """It may have happened. Only a command with the same `operation_id` may be proposed again."""

    def __init__(self, operation_id: bytes) -> None:
        super().__init__(Message("general.unknown-outcome", operation=operation_id.hex()))
        self.operation_id = operation_id


class Damaged(Exception):
    """Bytes do not match their name on `node` (hex id, empty for this node). They are never served."""

    def __init__(self, digest: bytes, node: str = "", found: str = "") -> None:
        super().__init__(Message("engine.damaged", digest=digest.hex(), node=node or "local", found=found))
        self.digest = digest
        self.node = node
        self.found = found


def record_of(error: BaseException) -> Message | None:
    """The record that an error was made with. None: it was made with text."""
    if isinstance(error, Rejected | S3Error):
        return error.record
    return error.args[0] if error.args and isinstance(error.args[0], Message) else None


def own_message_of(error: BaseException) -> Message:
    """The record of an error that this process has raised. One that has only text stays text."""
    return record_of(error) or verbatim(str(error))


def message_of(error: BaseException) -> Message:
    """The record that an error carries. One of ours that has only text came from a row or from another node."""
    from mys3d.messages.adapter import recognize, recognize_refusal

    if (record := record_of(error)) is not None:
        return record
    if isinstance(error, Rejected):
        return recognize_refusal(error.reason, error.detail)
    if isinstance(error, S3Error):
        return verbatim(error.message)
    return recognize(str(error)) if isinstance(error, Unavailable) else verbatim(str(error))


def failure_at(node: str, error: Unavailable | Damaged) -> Message:
    """One node's part in a request that may still succeed, so the text of an older node is not looked up."""
    return Message("status.on-node", node=node, cause=own_message_of(error))


def refusal_as_cause(refusal: Rejected) -> Message:
    """The record of a refusal inside another message, where its English begins with the reason."""
    return message_of(refusal).received_as(str(refusal))


def is_standard(message: Message) -> bool:
    """True for the standard sentence of a reason, which a refusal gets when it has none of its own."""
    return message.id.startswith("reason.")
