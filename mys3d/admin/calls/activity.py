"""Calls that show what happened: refusals, the audit log, requests and load.        Floor: admin (pure)."""

import enum
from typing import Annotated

from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import AnyNode, Request, Right, call


@call("why", "audit.why", Right.READ)
class Why(Request, frozen=True):
    """Say why a request to S3 was refused, and what would allow it."""

    request: Annotated[str, Meta(min_length=1, description="The request id of the answer, as in x-amz-request-id.")]


@call("audit", "audit.search", Right.READ)
class SearchAudit(Request, frozen=True):
    """Say who changed, deleted or was refused what, on all nodes, the newest first."""

    bucket: Annotated[str, Meta(description="Only requests about this bucket.")] = ""
    key: Annotated[str, Meta(description="Only requests about this object of the bucket.")] = ""
    user: Annotated[str, Meta(description="Only those of this user or access key.")] = ""
    refused: Annotated[bool, Meta(description="Only refusals.")] = False
    last_seconds: Annotated[int, Meta(ge=0, description="Only so far back. Without it: all that is kept.")] = 0
    limit: Annotated[int, Meta(ge=1, le=limits.audit_answer_lines_max, description="At most so many.")] = 100


@call("audit-verify", "audit.verify", Right.READ)
class VerifyAudit(Request, frozen=True):
    """Read the audit logs of all nodes, and find removed and changed lines."""


@call("policy-simulate", "audit.simulate", Right.READ)
class Simulate(Request, frozen=True):
    """Say whether a user may do something, and why."""

    user: Annotated[
        str, Meta(min_length=1, description="Id, name, e-mail or access key; the ARN of a role; root; anonymous.")
    ]
    action: Annotated[str, Meta(min_length=1, description="As policies name it, such as s3:GetObject.")]
    resource: Annotated[str, Meta(min_length=1, description="s3://BUCKET/KEY, s3://BUCKET, an ARN, or cluster.")]
    source_ip: Annotated[str, Meta(description="The address that the request would come from.")] = ""
    tls: Annotated[bool, Meta(description="It would come over https.")] = False
    referer: Annotated[str, Meta(description="Its header Referer.")] = ""
    prefix: Annotated[str, Meta(description="Of a list of keys.")] = ""


@call("history", "live.history", Right.READ, needs_majority=False)
class History(Request, frozen=True):
    """Show throughput, latency, errors and disk space of the last minutes or days, as columns of a chart."""

    seconds: Annotated[
        int, Meta(ge=2, le=60 * limits.history_minutes_max, description="So far back: 900 by default.")
    ] = limits.history_step_seconds * limits.history_steps_max
    points: Annotated[int, Meta(ge=2, le=limits.history_points_max, description="In about so many steps at most.")] = (
        limits.history_points
    )
    after: Annotated[int, Meta(ge=0, description="Only steps that ended after this time, in seconds since 1970.")] = 0
    node: AnyNode = None


class Shown(enum.StrEnum):
    """Which requests are shown."""

    SLOW = "slow"
    ALL = "all"


@call("requests", "live.requests", Right.READ, needs_majority=False)
class RecentRequests(Request, frozen=True):
    """Show the last slow requests to S3, or watch all of them."""

    show: Annotated[
        Shown,
        Meta(description="All: from the first such call on, until shortly after the last."),
    ] = Shown.SLOW
    after: Annotated[str, Meta(description="Only those since an earlier answer: its field `next`.")] = ""
    node: AnyNode = None


@call("forecast", "live.forecast", Right.READ, needs_majority=False)
class Forecast(Request, frozen=True):
    """Say when the disks of the cluster will be full, if they fill as in the last days."""
