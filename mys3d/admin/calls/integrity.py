"""Calls that look for damaged and lost data."""

from typing import Annotated

import msgspec
from msgspec import Meta

from mys3d.admin.calls.table import Bucket, Request, Right, call
from mys3d.health.states import NodeShard
from mys3d.messages import Message, verbatim
from mys3d.model.copies import CopyState
from mys3d.model.scrub import ScrubAction, ScrubReport


class LostObject(msgspec.Struct, frozen=True):
    """A version of which some bytes are on no node that answers."""

    bucket: str
    key: str
    version: int
    is_null: bool
    size: int
    modified_at: int
    etag: str
    missing_since: int  # wall clock in milliseconds: noticed since the nodes that lack it were started
    trash_of: int | None = None  # the id of the bucket in whose trash it is; None: it is in none
    snapshots: tuple[str, ...] = ()  # the names of those that hold it
    is_only_in_snapshots: bool = False


class LostReport(msgspec.Struct, frozen=True):
    """`may_hold`: nodes and directories that are away and may bring the bytes back; empty: they are gone."""

    objects: tuple[LostObject, ...]
    may_hold: tuple[str, ...]
    fingerprint: str  # of exactly these versions
    is_complete: bool  # False: copies are still being checked, or more are missing than one report can name
    removed_count: int = 0
    advice: Message = verbatim("")  # what to do about the first of `may_hold`
    former: tuple[str, ...] = ()  # members from before `recover` that have not returned, and may bring some back


class Diagnosis(msgspec.Struct, frozen=True):
    """What is wrong, a sentence each; empty: nothing was found. `warnings`: what an operator should look at anyway."""

    sentences: tuple[Message, ...]
    rows_compared: int
    warnings: tuple[Message, ...] = ()
    lost: LostReport | None = None  # objects without a good copy


@call("doctor", Right.READ)
class Examine(Request[Diagnosis], frozen=True):
    """Check the registry of this node, compare it with the others, and list objects without a good copy."""


@call("lost", Right.CHANGE, reads=lambda request: not request.give_up, changes_machines=True)
class Lost(Request[LostReport], frozen=True):
    """List the objects without a good copy, or give them up."""

    give_up: Annotated[
        str,
        Meta(
            description="To delete them: the `fingerprint` of the response that listed them. Without it, they are only "
            "listed."
        ),
    ] = ""


class ScrubAnswer(msgspec.Struct, frozen=True):
    """The answer of one node. `report` is None when it did not answer; `error` says why."""

    name: str
    report: ScrubReport | None
    error: Message = verbatim("")


@call("scrub", Right.CHANGE, reads=lambda request: request.action is ScrubAction.STATUS)
class Scrub(Request[list[ScrubAnswer]], frozen=True):
    """Verify all stored data, and repair bit rot."""

    action: Annotated[ScrubAction, Meta(description="What to do. A pause ends after a day.")]
    node: Annotated[str | None, Meta(description="The name or id of a node. Default: every node.")] = None


class NodeCopy(msgspec.Struct, frozen=True):
    """The copy of one node. A node that is not a home is listed only if it has a copy."""

    node: str
    is_home: bool  # it should hold the blob
    state: CopyState
    directory: str  # where it lies on the node; empty: there is none, or it is not known
    is_repair_queued: bool
    further_directories: tuple[str, ...] = ()  # of the same node, each with a good copy too


class BlobCopies(msgspec.Struct, frozen=True):
    """One blob of the object: bytes [start, start + size)."""

    digest: str
    start: int
    size: int
    copies: tuple[NodeCopy, ...]  # of its homes first; a coded blob has no homes
    is_coded: bool = False
    shards: tuple[NodeShard, ...] = ()  # also those of a blob that is being converted
    spare_shards_count: int | None = None  # as `object_shards.spare_count`; None: it has no shards, and needs none


class Xrayed(msgspec.Struct, frozen=True):
    """A part of an object. `next_start`: where the next call begins; None: this was the last part."""

    bucket: str
    key: str
    version_id: str  # as S3 names it; "null": of a bucket that kept no versions then
    size: int
    blobs_count: int
    blobs: tuple[BlobCopies, ...]
    next_start: int | None


@call("xray", Right.READ)
class Xray(Request[Xrayed], frozen=True):
    """Read the copies and shards of an object on all nodes now, and say which are good."""

    bucket: Bucket
    key: Annotated[str, Meta(min_length=1, description="The key of the object.")]
    version: Annotated[str, Meta(description="Its version id. Default: the newest.")] = ""
    start: Annotated[int, Meta(ge=0, description="Begin at this byte: `next_start` of the previous response.")] = 0
