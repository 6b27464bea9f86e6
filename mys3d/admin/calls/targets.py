"""Calls about the targets of events and replication."""

from typing import Annotated

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Request, Right, call
from mys3d.messages import Message
from mys3d.model.declarations import Secrecy, hidden
from mys3d.model.targets import EventBacklog, Kind

TargetName = Annotated[str, Meta(min_length=1, max_length=64, description="The name of the target.")]


class NamedTarget(msgspec.Struct, frozen=True):
    name: str


class TriedTarget(NamedTarget, frozen=True):
    trouble: Message  # empty: the target accepted the test event


class SkippedEvents(NamedTarget, frozen=True):
    messages: list[str]  # JSON, oldest first


class DroppedEvents(msgspec.Struct, frozen=True):
    """The events that were dropped for a target. The times are those of their changes."""

    events_count: int
    refused_count: int  # of these, the target refused so many; the others did not fit into its backlog
    first: str
    last: str


class AcknowledgedEvents(NamedTarget, frozen=True):
    dropped: DroppedEvents | None  # None: none were


class TargetInfo(NamedTarget, frozen=True):
    """One target, as callers see it."""

    kind: str
    address: str
    options: dict[str, str]
    buckets: list[str]
    arns: list[str]  # for notification configurations
    waiting: EventBacklog | None  # None: no events wait
    dropped: DroppedEvents | None = None  # None: none since the last acknowledgement, or a node of 0.2 responds
    awaits_resume: bool = False  # the cluster was restored, recovered or copied, and sends it nothing yet


class ResumedTargets(msgspec.Struct, frozen=True):
    replication: list[str]
    events: list[str]
    paused_schedules: list[str]  # the backup schedules among the names, which backup-schedule-resume resumes


class SavedTarget(TargetInfo, frozen=True):
    notes: list[Message] = []  # what the operator has to do next; a node of 0.12 reports none


@call(
    "target-add",
    Right.ACCESS,
    secrets=hidden("secret") | {"address": Secrecy.URL, "options": Secrecy.OPTIONS},
)
class AddTarget(Request[SavedTarget], frozen=True):
    """Define a server that receives events or replicas."""

    name: TargetName
    kind: Annotated[Kind, Meta(description="Its protocol.")]
    address: Annotated[str, Meta(max_length=2048, description="Its URL.")]
    options: Annotated[tuple[str, ...], Meta(max_length=16, description="Options of its kind, each NAME=VALUE.")] = ()
    secret: Annotated[str, Meta(max_length=4096, description="Its secret key, token or password.")] = ""
    authority: Annotated[str, Meta(description="PEM certificates to trust. Default: those of the system.")] = ""
    buckets: Annotated[
        tuple[str, ...],
        Meta(max_length=100, description="Buckets that may use it, such as logs-*. Default: all; for s3, none."),
    ] = ()
    replace: Annotated[bool, Meta(description="Replace the target of this name and kind.")] = False
    keep_secret: Annotated[bool, Meta(description="Keep its stored secret. Only for the same server.")] = False
    dry_run: Annotated[bool, Meta(description="Save nothing: send a test event, or for s3 check its bucket.")] = False


@call("target-list", Right.READ)
class ListTargets(Request[list[TargetInfo]], frozen=True):
    """List the targets and the events that wait for them."""


@call("target-test", Right.CHANGE)
class TryTarget(Request[TriedTarget], frozen=True):
    """Send an s3:TestEvent to a target, from the node that is called."""

    name: TargetName


@call("target-skip", Right.CHANGE)
class SkipEvents(Request[SkippedEvents], frozen=True):
    """Discard the oldest events that wait for a target, and return their messages."""

    name: TargetName
    count: Annotated[int, Meta(ge=1, le=limits.changes_dropped_max, description="How many events to discard.")] = 1


@call("target-acknowledge", Right.CHANGE)
class AcknowledgeDropped(Request[AcknowledgedEvents], frozen=True):
    """Clear the report of the events that were dropped for a target, and return it."""

    name: TargetName


@call("target-resume", Right.CHANGE)
class ResumeTargets(Request[ResumedTargets], frozen=True):
    """Resume the replication and the events of a cluster that was restored, recovered or copied."""

    names: Annotated[
        tuple[str, ...], Meta(max_length=limits.targets_max, description="The names of targets. Default: all.")
    ] = ()


@call("target-remove", Right.CHANGE)
class RemoveTarget(Request[NamedTarget], frozen=True):
    """Remove a target. Events that wait for it are discarded."""

    name: TargetName
