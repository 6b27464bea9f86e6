"""The webhook for problems, and the problems as alerts and metrics read them.

Invariant: the URL of the webhook is never shown again. Metrics only count problems: who may scrape them learns no
names.
"""

import collections
import math
from typing import Final

import msgspec
import trio

from mys3d import errors, limits
from mys3d.admin import calls
from mys3d.admin.calls import AlertTest, AlertWebhook
from mys3d.admin.handlers import handles
from mys3d.admin.monitoring.plain_problems import plain_problems
from mys3d.admin.monitoring.status import cluster_status
from mys3d.admin.transfer.targets import mistake_in_authority
from mys3d.auth.vault import Vault
from mys3d.duties.duty import own_name
from mys3d.duties.monitoring import alert_webhook
from mys3d.duties.monitoring.alerts import Survey
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.health.states import CodingState, Tolerance
from mys3d.messages import Message, verbatim
from mys3d.model.problems import TEMPLATES, Kind, Problem, Severity, Template
from mys3d.model.targets import ALERTS, Target, mistake
from mys3d.model.targets import Kind as TargetKind
from mys3d.model.webhooks import LABEL, format_of
from mys3d.ports import Ports
from mys3d.registry import members, queries, targets
from mys3d.registry.commands import PutTarget, RemoveTarget
from mys3d.runtime.meters import Gauge

PROBLEMS: Final = Gauge(
    "mys3d_problems",
    "Problems that `mys3d status` shows on this node; 0 for each kind that is absent.",
    "kind",
    "severity",
)
CODED = Gauge("mys3d_coded_bytes", "Bytes of blobs in the cluster that are erasure-coded, without their parity.")
PARITY = Gauge("mys3d_coding_parity_shards", "Parity shards of each erasure-coded blob; 0 while coding is not in use.")
TO_CONVERT = Gauge(
    "mys3d_coding_pending_bytes", "Bytes of blobs in the cluster that are yet to be erasure-coded, or converted back."
)
MOVING = Gauge("mys3d_coding_moving_partitions", "Partitions, of 1,024, whose shards are being rebalanced.")
AWAY = Gauge("mys3d_away_shards", "Estimated shards on nodes that are down and on disks that are out of service.")
TOLERATED: Final = Gauge(
    "mys3d_tolerated_failures",
    "How many nodes, zones or disks (`of`) may fail now without losing requests, reads or data (`keeps`).",
    "of",
    "keeps",
)

NO_STATUS: Final = Template(
    "no-status",
    Kind.NO_LEADER,
    Severity.CRITICAL,
    "cluster_problems.no-status",
    "cluster_problems.no-status-risk",
    "cluster_problems.no-status-remedy",
)


@handles(calls.SetAlerts)
async def set_webhook(ports: Ports, vault: Vault, request: calls.SetAlerts) -> AlertWebhook:
    """Raises Rejected (INVALID_COMMAND, TOO_MANY, KEYS_ROTATED), Unavailable, OutcomeUnknown."""
    if wrong := _mistake(request):
        raise Rejected(Reason.INVALID_COMMAND, wrong)
    await ports.registry.barrier()
    view = ports.registry.view()
    if old := members.below(view, members.ALERTS):
        raise Unavailable(Message("alerts.old-software", nodes=tuple(old)))
    cluster = queries.cluster(view)
    assert cluster is not None, "a node that passed a barrier knows its cluster"
    form, label = request.format or format_of(request.url), request.label or cluster.cluster_id.hex()[:8]
    row = alert_webhook.row_of(ports, vault, request.url, request.token, form, label, request.authority)
    await ports.registry.propose(PutTarget(row, vault.generation, replaces=True))
    return _shown(row, verbatim(""))


def _mistake(request: calls.SetAlerts) -> Message | None:
    """It never quotes the URL."""
    if mistake("alerts", TargetKind.WEBHOOK, request.url, {}):
        return Message("alerts.bad-url")
    if not (request.token.isascii() and request.token.isprintable()):
        return Message("alerts.bad-token")
    if request.label and not LABEL.fullmatch(request.label):
        return Message("alerts.bad-label")
    wrong = mistake_in_authority(request.authority)
    return Message("alerts.bad-authority", mistake=wrong) if wrong else None


@handles(calls.ShowAlerts)
async def show(ports: Ports, missing: MissingCopies, scrub: Scrub, request: calls.ShowAlerts) -> AlertWebhook:
    """Raises as `_last_known`."""
    row = await _last_known(ports)
    problems = (await survey(ports, missing, scrub)).problems
    trouble = next((each.explanation.text for each in problems if each.kind == Kind.WEBHOOK_FAILS), verbatim(""))
    return AlertWebhook(server="", format="", label="", trouble=verbatim("")) if row is None else _shown(row, trouble)


def _shown(row: Target, trouble: Message) -> AlertWebhook:
    return AlertWebhook(server=row.address, format=row.option("format"), label=row.option("label"), trouble=trouble)


@handles(calls.TryAlerts)
async def try_out(ports: Ports, vault: Vault, request: calls.TryAlerts) -> AlertTest:
    """Raises Rejected NO_SUCH_TARGET, and as `_last_known`."""
    row = _required(await _last_known(ports))
    try:
        status = await alert_webhook.post(ports, vault, row, alert_webhook.message_for(ports, row, ()))
    except Unavailable as error:
        return AlertTest(node=own_name(ports), trouble=errors.message_of(error))
    return AlertTest(node=own_name(ports), trouble=verbatim(""), is_queued=status == 202)


@handles(calls.RemoveAlerts)
async def remove(ports: Ports, request: calls.RemoveAlerts) -> AlertWebhook:
    """Returns what was removed. Raises Rejected NO_SUCH_TARGET, Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    row = _required(targets.alerts_webhook(ports.registry.view()))
    await ports.registry.propose(RemoveTarget(ALERTS))
    return _shown(row, verbatim(""))


async def _last_known(ports: Ports) -> Target | None:
    """The webhook, also without a majority. Raises Unavailable: this node has none, and its rows may be incomplete."""
    try:
        await ports.registry.barrier()
    except Unavailable:
        if targets.alerts_webhook(ports.registry.view()) is None:
            raise
    return targets.alerts_webhook(ports.registry.view())


def _required(row: Target | None) -> Target:
    if row is None:
        raise Rejected(Reason.NO_SUCH_TARGET, Message("alerts.no-webhook"))
    return row


async def survey(ports: Ports, missing: MissingCopies, scrub: Scrub) -> Survey:
    """The problems of the cluster. That this node has no status is one too."""
    try:
        status = await cluster_status(ports, missing, scrub)
    except Unavailable as error:
        return Survey([NO_STATUS.problem(name=own_name(ports), why=error)])
    return survey_of(status)


def survey_of(status: calls.ClusterStatus) -> Survey:
    """Keep all records, as programs expect them, and give people the plain sentences."""
    problems, parts = [], {}
    for plain in plain_problems(status):
        problems.append(_worded(plain.record, *plain.explanation))
        for part in plain.parts:
            if plain.disk is not None and part.severity is Severity.CRITICAL:  # more urgent, and it has its own end
                text = Message("plain_problems.objects-unreadable", disk=plain.disk)
                problems.append(_worded(part, text, verbatim(""), plain.explanation.remedy))
            elif plain.disk is not None and part in plain.blocked:  # the disk's alert may have promised otherwise
                text = Message("plain_problems.not-restored", disk=plain.disk)
                problems.append(_worded(part, text, verbatim(""), plain.explanation.remedy))
            else:
                problems.append(part)
                parts[part.kind, part.subject] = str(plain.disk)
    return Survey(problems, {node.name for node in status.nodes if not node.reachable}, parts)


def _worded(problem: Problem, text: Message, risk: Message, remedy: Message) -> Problem:
    return msgspec.structs.replace(problem, text=str(text), risk=str(risk), remedy=str(remedy))


class ProblemMetrics:
    """Sets the metrics that follow from a status. That asks every member, so scrapes in quick succession share one."""

    def __init__(self, ports: Ports, missing: MissingCopies, scrub: Scrub) -> None:
        self._parts: Final = (ports, missing, scrub)
        self._ports: Final = ports
        self._turn: Final = trio.Lock()
        self._fresh_until = -math.inf

    async def measure(self) -> None:
        async with self._turn:
            if trio.current_time() < self._fresh_until:
                return
            try:
                status = await cluster_status(*self._parts)
                problems, tolerance = status.problems, status.tolerance
                _measure_coding(status.coding or CodingState(is_on=False))
            except Unavailable as error:
                problems, tolerance = (NO_STATUS.problem(name=own_name(self._ports), why=error),), Tolerance()
            members_count = len(queries.members(self._ports.registry.view()))
            self._fresh_until = trio.current_time() + max(limits.problems_metric_seconds, members_count)
        counts = collections.Counter((each.kind, each.severity) for each in problems)
        PROBLEMS.clear()
        for kind, severity in dict.fromkeys([*((each.kind, each.severity) for each in TEMPLATES.values()), *counts]):
            PROBLEMS.set(counts[kind, severity], str(kind), severity.value)
        TOLERATED.set(tolerance.nodes, "nodes", "requests")
        TOLERATED.set(tolerance.zones, "zones", "requests")
        TOLERATED.set(tolerance.disks, "disks", "requests")
        TOLERATED.set(tolerance.nodes_for_reads, "nodes", "reads")
        TOLERATED.set(tolerance.nodes_without_loss, "nodes", "data")
        TOLERATED.set(tolerance.disks_without_loss, "disks", "data")


def _measure_coding(coding: CodingState) -> None:
    CODED.set(coding.coded_bytes)
    PARITY.set(coding.parity_shards)
    TO_CONVERT.set(coding.bytes_to_convert)
    MOVING.set(coding.moving_partitions)
    AWAY.set(coding.shards_away)
