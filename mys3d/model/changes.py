"""What happened to an object.        Floor: model (pure). Called by: registry, duties.

Law: the words are stored, and never change their meaning.
"""

import enum
from typing import Final

import msgspec

from mys3d.model.names import BucketId, Instant, LogIndex, ObjectKey, UserId, VersionId
from mys3d.model.objects import Version


class What(enum.StrEnum):
    """A kind of change. Renaming makes a copy and removes what it was made of."""

    PUT = "put"
    POST = "post"
    COPY = "copy"
    COMPLETE = "complete"  # of an upload in parts
    DELETE = "delete"  # of the only version, or of one that was named
    MARK = "mark"  # a delete marker hides the versions of a key
    EXPIRE = "expire"  # as DELETE, by a rule of the bucket
    EXPIRE_MARK = "expire-mark"  # as MARK, by a rule
    MOVE = "move"  # to another storage class, by a rule
    TAG = "tag"
    UNTAG = "untag"
    GRANT = "grant"
    LOCK = "lock"  # its retention or legal hold is another one


class Stream(enum.StrEnum):
    """Who is told about changes, each at its own pace. One letter: it is part of the keys of rows."""

    EVENTS = "e"
    REPLICATION = "r"


class Change(msgspec.Struct, frozen=True, array_like=True):
    """One change of one version or marker."""

    what: What
    at: Instant
    size: int  # bytes that clients see
    etag: str  # empty: a delete marker
    is_null: bool


class Requester(msgspec.Struct, frozen=True, array_like=True):
    """Who caused a change, and with which request."""

    principal: str  # as Amazon's messages name the caller
    name: str  # as MinIO's do
    address: str
    agent: str
    request: str  # its id
    node: str  # that served it


# Lifecycle rules, access logs and inventories. Source: S3 User Guide, "Event message structure".
_SERVICE: Final = "s3.amazonaws.com"
THE_STORE: Final = Requester(_SERVICE, _SERVICE, _SERVICE, "", "", "")

_NANOSECONDS_PER_MS: Final = 1_000_000
_SEQUENCER_MAX: Final = 2**64 - 1  # a row can store no more; only a clock beyond the year 2554 reaches it
CHANGES_PER_ENTRY: Final = 512  # more than one command makes; consumers keep sequencers, so it must never decrease


def sequencer_of(now: Instant, index: LogIndex, position: int) -> int:
    """The number that orders the events of a key. `position`: of the change among those of its log entry.

    Neither the registry's latest date nor the log index ever decreases in a cluster, so their sum increases. After a
    restore the index is lower, but each millisecond that has passed outweighs 1,953 lost entries. MinIO's sequencer is
    the time in nanoseconds, too. Source: docs/decisions/0064.
    """
    return min(now * _NANOSECONDS_PER_MS + index * CHANGES_PER_ENTRY + position, _SEQUENCER_MAX)


class Happened(msgspec.Struct, frozen=True):
    """A change that this node has just applied, in any bucket. It is never stored."""

    index: LogIndex
    at: Instant
    bucket: BucketId
    key: ObjectKey
    what: What
    version: Version
    is_event: bool  # it was queued for a target of events
    position: int = 0  # among the changes of its entry
    requester: Requester | None = None  # None: the entry does not name one
    latest: Instant = Instant(0)  # as in `Moment`

    @property
    def sequencer(self) -> int:
        return sequencer_of(max(self.at, self.latest), self.index, self.position)


class Notice(msgspec.Struct, frozen=True, array_like=True):
    """What the message of an event needs beside its change."""

    bucket: str
    owner: UserId
    has_versions: bool
    rule: str
    is_minio: bool  # the message has MinIO's form, which alone contains the next two
    content_type: str
    metadata: tuple[tuple[str, str], ...]


class Noted(msgspec.Struct, frozen=True, array_like=True):
    """A change and its place. The row of the registry."""

    format: int
    sequence: int  # its place in its queue: later changes have higher numbers
    index: LogIndex
    bucket: BucketId
    key: ObjectKey
    version: VersionId  # the entry that made it
    change: Change
    notice: Notice | None = None  # None: it is not an event
    sequencer: int = 0  # 0: it was noted while a member ran release 0.2, which sends the log index
    requester: Requester | None = None  # None: not known


class Backlog(msgspec.Struct, frozen=True, array_like=True):
    """One queue of a stream. An empty queue has no row."""

    format: int
    bucket: BucketId  # in the stream of events: the id of a target
    count: int
    start: int  # the sequence number of the oldest change
    stop: int  # that of the next one to come
    oldest_at: Instant
    trouble: str = ""  # why its delivery fails; empty: no failure was noted


class Dropped(msgspec.Struct, frozen=True, array_like=True):
    """The events that were dropped for one target. The times are those of their changes."""

    format: int
    count: int
    refused_count: int  # of these, the target refused so many; the others did not fit into its backlog
    first_at: Instant
    last_at: Instant
