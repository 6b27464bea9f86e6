"""Calls that show what happened: refusals, the audit log, requests and load."""

import enum
from typing import Annotated

import msgspec
from msgspec import UNSET, Meta, UnsetType

from mys3d import limits
from mys3d.admin.calls.table import AnyNode, Bucket, Request, Right, call
from mys3d.health.states import Chart
from mys3d.model.audit import FoundLine, Reasons, Removed, Served


class AuditLines(msgspec.Struct, frozen=True):
    """Lines of all nodes, the newest first."""

    lines: list[FoundLine]
    away: list[str]  # names of members that did not answer, or run software without an audit log
    is_cut: bool = False


@call("why", Right.READ)
class Why(Request[AuditLines], frozen=True):
    """Say why a request to S3 was refused, and what would allow it."""

    request: Annotated[str, Meta(min_length=1, description="The request id of the response, as in x-amz-request-id.")]


@call("audit", Right.READ)
class SearchAudit(Request[AuditLines], frozen=True):
    """Say who changed, deleted or was refused what, on all nodes, the newest first."""

    bucket: Annotated[str, Meta(description="Only requests about this bucket.")] = ""
    key: Annotated[str, Meta(description="Only requests about this object of the bucket.")] = ""
    user: Annotated[str, Meta(description="Only those of this user or access key.")] = ""
    refused: Annotated[bool, Meta(description="Only refusals.")] = False
    last_seconds: Annotated[int, Meta(ge=0, description="Only this many seconds back. Default: all that is kept.")] = 0
    limit: Annotated[
        int, Meta(ge=1, le=limits.audit_answer_lines_max, description="The maximum number of entries.")
    ] = 100


class AuditCheck(msgspec.Struct, frozen=True):
    """What one node found in its files. Release 0.2 sends no fields after `error`."""

    name: str
    lines_count: int = 0
    faults: tuple[str, ...] = ()
    newest: str = ""
    error: str = ""  # why it did not answer; empty: it did
    oldest: str | UnsetType = UNSET  # this and the following as in `model.audit.Answer`
    complete_since: str | UnsetType = UNSET
    removed: tuple[Removed, ...] | UnsetType = UNSET
    left_out_count: int | UnsetType = UNSET


@call("audit-verify", Right.READ)
class VerifyAudit(Request[list[AuditCheck]], frozen=True):
    """Read the audit logs of all nodes, and find removed and changed lines."""


@call("policy-simulate", Right.READ)
class Simulate(Request[Reasons], frozen=True):
    """Say whether a user may do something, and why."""

    user: Annotated[
        str, Meta(min_length=1, description="Id, name, e-mail or access key; the ARN of a role; root; anonymous.")
    ]
    action: Annotated[str, Meta(min_length=1, description="An action of policies, such as s3:GetObject.")]
    resource: Annotated[
        str, Meta(min_length=1, description="The resource: s3://BUCKET/KEY, s3://BUCKET, an ARN, or `cluster`.")
    ]
    source_ip: Annotated[str, Meta(description="The address that the request would come from.")] = ""
    tls: Annotated[bool, Meta(description="Simulate a request over HTTPS.")] = False
    referer: Annotated[str, Meta(description="The Referer header of the request.")] = ""
    prefix: Annotated[str, Meta(description="The prefix of a listing request.")] = ""


@call("history", Right.READ, needs_majority=False)
class History(Request[Chart], frozen=True):
    """Show throughput, latency, errors and disk space of the last minutes or days, as columns of a chart."""

    seconds: Annotated[int, Meta(ge=2, le=60 * limits.history_minutes_max, description="How many seconds to show.")] = (
        limits.history_step_seconds * limits.history_steps_max
    )
    points: Annotated[
        int, Meta(ge=2, le=limits.history_points_max, description="The approximate maximum number of points.")
    ] = limits.history_points
    after: Annotated[int, Meta(ge=0, description="Only steps that ended after this time, in seconds since 1970.")] = 0
    node: AnyNode = None


class Shown(enum.StrEnum):
    """Which requests are shown."""

    SLOW = "slow"
    ALL = "all"


class ServedRequests(msgspec.Struct, frozen=True):
    """Requests that have ended, the oldest first."""

    nodes: tuple[str, ...]  # names of those that answered
    away: tuple[str, ...]  # names of those that did not answer
    requests: list[Served]
    missed: int  # came since the last answer as well, and are not shown: there were too many
    next: str  # for the field `after` of the next call, which then gets only newer ones


@call("requests", Right.READ, needs_majority=False)
class RecentRequests(Request[ServedRequests], frozen=True):
    """Show the last slow requests to S3, or watch all of them."""

    show: Annotated[
        Shown,
        Meta(description="With `all`, requests are recorded from the first such call until shortly after the last."),
    ] = Shown.SLOW
    after: Annotated[str, Meta(description="Only those since an earlier response: its field `next`.")] = ""
    node: AnyNode = None


class TrafficOfBucket(msgspec.Struct, frozen=True):
    """The sums of what the nodes have counted for a bucket."""

    nodes: tuple[str, ...]  # names of those that are included
    away: tuple[str, ...]  # names of those that did not answer
    outdated: tuple[str, ...]  # names of those whose release does not count this
    since: int  # milliseconds since 1970, when the first of the included nodes began to count
    complete_since: int  # when the last one did
    requests_count: int
    refused_count: int  # with a status of 4xx
    failed_count: int  # with 5xx
    canceled_count: int  # by their clients
    received_bytes: int
    sent_bytes: int


@call("bucket-traffic", Right.READ, needs_majority=False)
class BucketTraffic(Request[TrafficOfBucket], frozen=True):
    """Show the requests, errors and bytes of a bucket on all nodes, since these started."""

    bucket: Bucket


class Filling(enum.StrEnum):
    """How disks fill."""

    UNKNOWN = "unknown"  # the disks of some node are not known for long enough
    STEADY = "steady"  # no growth can be seen
    GROWING = "growing"


class Fullness(msgspec.Struct, frozen=True):
    """When disks with objects will be full."""

    nodes: tuple[str, ...]  # names of those that it is about
    away: tuple[str, ...]  # names of those that did not answer
    state: Filling
    used_bytes: int  # by anything
    free_bytes: int  # for objects: some space is kept for deleting
    known_seconds: int  # the time that the growth is taken from
    bytes_per_day: int | None  # None: unknown
    full_at: int | None  # seconds since 1970, when the first of the nodes is full; None: unknown, or it does not grow
    first_full: str  # its name; empty: as above


@call("forecast", Right.READ, needs_majority=False)
class Forecast(Request[Fullness], frozen=True):
    """Say when the disks of the cluster will be full, if they fill as in the last days."""
