"""Calls about the replication of buckets."""

from typing import Annotated

import msgspec
from msgspec import Meta

from mys3d.admin.calls.table import Bucket, Prefix, Request, Right, call
from mys3d.admin.calls.targets import TargetName
from mys3d.messages import Message
from mys3d.model.declarations import Secrecy, hidden


class ReplicationLink(msgspec.Struct, frozen=True):
    bucket: str
    target: str


class TargetCapabilities(msgspec.Struct, frozen=True):
    """What the last probe of a target found."""

    is_mys3d: bool
    features: dict[str, str]  # yes, no or unproven
    allowed_without: list[str]
    note: Message  # empty: none


class ProbedLink(ReplicationLink, frozen=True, kw_only=True):
    capabilities: TargetCapabilities | None = None  # None: the target was not probed yet, or a node of 0.2 responds


class AddedLink(ProbedLink, frozen=True):
    notes: list[Message]  # what else was done, or should be known


class FailedCopy(msgspec.Struct, frozen=True):
    sequence: int
    key: str
    version: str
    reason: Message
    is_permanent: bool = False  # it is not retried until something changes


class LinkProgress(ProbedLink, frozen=True):
    is_enabled: bool
    is_listing: bool  # existing versions are still being queued, so more wait than are counted
    pending_count: int
    failed_count: int
    waiting_bytes: int
    lag_seconds: float
    copied_count: int
    copied_bytes: int
    skipped_count: int
    trouble: Message  # why nothing can be sent; empty: the target works
    failures: list[FailedCopy]
    awaits_resume: bool = False  # the cluster was restored, recovered or copied, and sends nothing yet
    has_lost_copies: bool = False  # the target was replaced or emptied

    @property
    def is_failing(self) -> bool:
        return self.failed_count > 0 or self.has_lost_copies or not self.trouble.is_empty


class ReplicaDifference(msgspec.Struct, frozen=True):
    key: str
    version: str  # empty: only the target has the key
    kind: str
    detail: Message
    can_repair: bool  # by sending the version again
    is_queued: bool  # that was asked for, and is under way


class VerifiedPage(msgspec.Struct):
    """One page of a comparison. The handler adds to it while it compares."""

    compared_count: int
    read_bytes: int
    uncompared_count: int  # versions that the target does not keep, or that cannot be read there
    retained_count: int  # objects that only the target has, where deletions are not replicated
    differences: list[ReplicaDifference]
    cursor: str  # for the next call; empty: this was the last page
    awaits_resume: bool = False  # the target is paused, so a repair is only queued

    @property
    def queued_count(self) -> int:
        """The versions that are sent again. One version can have several differences."""
        return len({(each.key, each.version) for each in self.differences if each.is_queued})


@call("replication-add", Right.ACCESS, secrets=hidden("secret") | {"url": Secrecy.URL})
class AddReplication(Request[AddedLink], frozen=True):
    """Replicate a bucket to another store: define the target, enable versioning, and add a rule."""

    bucket: Bucket
    url: Annotated[str, Meta(max_length=2048, description="The other bucket, as https://HOST:PORT/BUCKET.")]
    access_key: Annotated[str, Meta(pattern=r"^[!-~]{1,256}\Z", description="An access key of the other store.")]
    secret: Annotated[str, Meta(max_length=4096, description="The secret of that key.")]
    region: Annotated[str, Meta(max_length=64, description="The region of the other bucket.")] = "us-east-1"
    authority: Annotated[str, Meta(description="PEM certificates to trust. Default: those of the system.")] = ""
    name: Annotated[str, Meta(description="A name for the target. Default: that of the bucket.")] = ""
    prefix: Prefix = ""
    deletes: Annotated[bool, Meta(description="Delete the copy of a version that a client deletes for good.")] = False
    allow_without: Annotated[
        tuple[str, ...],
        Meta(
            max_length=8,
            description="Features to leave out if the target lacks them: encryption, tags, locks, metadata.",
        ),
    ] = ()
    skip_existing: Annotated[bool, Meta(description="Copy only what is written from now on.")] = False
    dry_run: Annotated[bool, Meta(description="Change nothing: check the address and the credentials.")] = False


@call("replication-status", Right.READ)
class ReplicationStatus(Request[list[LinkProgress]], frozen=True):
    """Show how far each target is behind, and why copies have failed."""

    bucket: Annotated[str, Meta(description="The name of a bucket. Default: all, without their failures.")] = ""
    after: Annotated[int, Meta(ge=0, le=2**53, description="List the failures after this sequence number.")] = 0


@call("replication-retry", Right.CHANGE)
class RetryReplication(Request[ProbedLink], frozen=True):
    """Probe a target again, and retry all failed copies."""

    bucket: Bucket
    name: TargetName
    overwrite: Annotated[
        bool, Meta(description="From now on, replace replicas that may be newer than this restored cluster.")
    ] = False
    accept_missing: Annotated[
        bool, Meta(description="From now on, keep replicating if the target has removed all its copies.")
    ] = False


@call("replication-verify", Right.CHANGE)
class VerifyReplication(Request[VerifiedPage], frozen=True):
    """Compare one page of a bucket with a target."""

    bucket: Bucket
    name: TargetName
    read_data: Annotated[bool, Meta(description="Compare the bytes too.")] = False
    repair: Annotated[bool, Meta(description="Send the versions that differ again.")] = False
    cursor: Annotated[str, Meta(max_length=16384, description="The cursor of the previous response.")] = ""


@call("replication-resync", Right.CHANGE)
class ResyncReplication(Request[ReplicationLink], frozen=True):
    """Send all versions of a bucket to a target again."""

    bucket: Bucket
    name: TargetName


@call("replication-remove", Right.CHANGE)
class RemoveReplication(Request[ReplicationLink], frozen=True):
    """Remove the rules of a bucket for one target. Its copies stay."""

    bucket: Bucket
    name: TargetName
