"""Calls about the targets of events and replication.        Floor: admin (pure). Called by: web, cli."""

from typing import Annotated, Any

from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Request, Right, call
from mys3d.model.declarations import Secrecy, hidden
from mys3d.model.targets import Kind

TargetName = Annotated[str, Meta(min_length=1, max_length=64, description="The name of the target.")]


@call(
    "target-add",
    Right.ACCESS,
    secrets=hidden("secret") | {"address": Secrecy.URL, "options": Secrecy.OPTIONS},
)
class AddTarget(Request[Any], frozen=True):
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
class ListTargets(Request[Any], frozen=True):
    """List the targets and the events that wait for them."""


@call("target-test", Right.CHANGE)
class TryTarget(Request[Any], frozen=True):
    """Send an s3:TestEvent to a target, from the node that is called."""

    name: TargetName


@call("target-skip", Right.CHANGE)
class SkipEvents(Request[Any], frozen=True):
    """Discard the oldest events that wait for a target, and return their messages."""

    name: TargetName
    count: Annotated[int, Meta(ge=1, le=limits.changes_dropped_max, description="How many events to discard.")] = 1


@call("target-acknowledge", Right.CHANGE)
class AcknowledgeDropped(Request[Any], frozen=True):
    """Clear the report of the events that were dropped for a target, and return it."""

    name: TargetName


@call("target-remove", Right.CHANGE)
class RemoveTarget(Request[Any], frozen=True):
    """Remove a target. Events that wait for it are discarded."""

    name: TargetName
