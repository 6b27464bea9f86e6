"""The record of a takeover: a file in the node's directory, which lies in MinIO's volume.

Invariant: it is written before the node's identity, so a node that began a takeover never starts without it. It decides
whether the node serves, but never what is deleted: that needs the import's rows in the registry.
Source: docs/decisions/0145-a-takeover-leaves-minios-files.md.
"""

import enum
import os
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import msgspec

from mys3d.config.sources import EMPTIED_NAME, TAKEOVER_NAME
from mys3d.errors import Reason, Rejected
from mys3d.filesystem.durable import write_aside
from mys3d.messages import Message
from mys3d.model.imports import Totals
from mys3d.model.names import Instant
from mys3d.runtime.decoding import decode_json

FORMAT: Final = 1


class Stage(enum.StrEnum):
    IMPORTING = "importing"  # the node has never served
    UPDATING = "updating"  # an operator has asked it to import what changed in MinIO since
    COMPLETE = "complete"


class Deletion(enum.StrEnum):
    """How far `mys3d takeover delete-files` has come."""

    NONE = "none"
    BEGUN = "begun"
    ENDED = "ended"


class BucketSummary(msgspec.Struct, frozen=True):
    """One bucket of the volume."""

    settings: str  # a digest
    objects: str  # a digest of all keys, versions, tags and locks
    totals: Totals  # `left_out_keys` are those that cannot be read
    stored_bytes: int  # about what its files take
    is_versioned: bool


class Contents(msgspec.Struct, frozen=True):
    """What a volume held when it was walked."""

    source: str  # its identity
    buckets: Mapping[str, BucketSummary]
    users: str  # a digest, with groups, policies and service accounts

    @property
    def totals(self) -> Totals:
        return sum((each.totals for each in self.buckets.values()), Totals())

    @property
    def filled(self) -> frozenset[str]:
        """The buckets that have objects."""
        return frozenset(name for name, each in self.buckets.items() if each.totals.keys)


class Record(msgspec.Struct, frozen=True):
    format: int
    stage: Stage
    began_at: Instant
    activity: str  # `Activity.digest` of the volume when `contents` were read
    contents: Contents
    job: int = 0  # the import of this stage; 0: it has not begun
    accepted_job: int = 0  # the import whose differences an operator has accepted
    keeps_deleted: bool = False  # as in `Options`
    deletion: Deletion = Deletion.NONE
    former_job: int = 0  # an import that a later decision has replaced, so it must not go on
    cleared: frozenset[str] = frozenset()  # buckets that MinIO has deleted or emptied; their objects may be only here
    deletable: Mapping[str, int] = {}  # by bucket, the most versions that the confirmed update may delete

    def following(self, activity: str, contents: Contents) -> "Record":
        """Return this record with a later survey."""
        former = self.cleared | self.contents.filled
        return msgspec.structs.replace(self, activity=activity, contents=contents, cleared=former - contents.filled)

    def deletable_after(self, contents: Contents) -> Mapping[str, int]:
        """What the list of changes up to this survey accounts for, with the lists of an update that has not ended."""
        counts = Counter(self.deletable if self.stage is Stage.UPDATING else {})
        for name, before in self.contents.buckets.items():
            if name in contents.buckets and contents.buckets[name].objects != before.objects:
                counts[name] += before.totals.versions
        return dict(counts)

    def accounts_for(self, deleted_counts: Mapping[str, int]) -> bool:
        """True if an import may delete so many versions. A node that has never served follows MinIO without a list."""
        is_listed = all(count <= self.deletable.get(name, 0) for name, count in deleted_counts.items())
        return is_listed or self.stage is Stage.IMPORTING

    def reuses_cleared(self, contents: Contents) -> bool:
        """True if a deleted bucket is back, or an emptied one has objects. An import would then delete what it kept."""
        return bool(self.cleared & (contents.filled | (contents.buckets.keys() - self.contents.buckets.keys())))

    def superseded(self) -> "Record":
        """Return this record without its import."""
        return msgspec.structs.replace(self, job=0, former_job=self.job or self.former_job)


def load(folder: Path) -> Record | None:
    """Read the record in a node's directory. None: there is none. Raises Rejected, OSError."""
    path = folder / TAKEOVER_NAME
    try:
        record = decode_json(path.read_bytes(), Record)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise Rejected(Reason.INVALID_COMMAND, Message("takeover.record-damaged", path=path)) from error
    if record.format != FORMAT:
        raise Rejected(Reason.INVALID_COMMAND, Message("takeover.record-newer", path=path))
    if record.stage is not Stage.IMPORTING and has_missed_deletion(folder, record):
        return msgspec.structs.replace(record, deletion=Deletion.BEGUN)
    return record


def has_missed_deletion(folder: Path, record: Record) -> bool:
    """True if the node's directory was put back from a copy that is older than the deletion of MinIO's files."""
    return record.deletion is Deletion.NONE and os.path.lexists(folder.parent / EMPTIED_NAME)


def save(folder: Path, record: Record) -> None:
    """Replace the record. One that root writes belongs to the owner of the directory. Raises OSError."""
    owner = folder.stat()

    def give_away(_: Path, descriptor: int) -> None:
        if os.geteuid() == 0 and owner.st_uid:
            os.fchown(descriptor, owner.st_uid, owner.st_gid)

    write_aside(folder / TAKEOVER_NAME, msgspec.json.encode(record) + b"\n", give_away)
