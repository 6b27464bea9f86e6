"""Sends the problems of the cluster, and their end, to a webhook.

Invariant: nothing here needs a leader or a majority. Of the nodes that reach each other, the one that has run longest
sends. With each look it tells the others that it does, and merges its alerts with theirs; each keeps them in a file. An
alert reaches the others before it reaches the webhook, so the next sender can report its end. Without a webhook the
duty sleeps.
Source: docs/decisions/0053.
"""

import math
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec
import structlog
import trio
from blake3 import blake3
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth.vault import Vault
from mys3d.duties.duty import NEVER, Duty, Load, Save, own_name
from mys3d.duties.monitoring import alert_webhook as webhook
from mys3d.duties.posting import Refused
from mys3d.errors import Unavailable
from mys3d.messages import Message, Remedy
from mys3d.model.alerts import NO_PARTS, Alert, Debouncer, Key, merged, owed
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.model.targets import Target
from mys3d.model.webhooks import Format
from mys3d.ports import Ports
from mys3d.ports.asking import ask_all
from mys3d.registry import queries, targets
from mys3d.registry.commands import PutTarget, RemoveTarget
from mys3d.registry.members import ALERTS
from mys3d.runtime.backoff import backoff_delay
from mys3d.runtime.meters import Counter

QUESTION: Final = b"alerts\n"  # begins what one node asks another; calls of the admin API begin with a bracket
MESSAGES: Final = Counter("mys3d_alert_messages_total", "Alert messages to the webhook: sent or failed.", "result")

WEBHOOK_FAILS: Final = Template(
    "webhook-fails",
    Kind.WEBHOOK_FAILS,
    Severity.WARNING,
    "service_problems.webhook-fails",
    "service_problems.webhook-fails-risk",
    "service_problems.webhook-fails-remedy",
    (Remedy("alerts-test", {}), Remedy("alerts-remove", {})),
)

log = structlog.get_logger("mys3d.duties")


class Survey(NamedTuple):
    """What a status says."""

    problems: Sequence[Problem]
    silent: Collection[str] = ()  # names of the members that did not answer
    parts: Mapping[Key, str] = NO_PARTS  # as `Alert.part_of`


class Rank(msgspec.Struct, frozen=True, order=True):
    """The node with the lowest sends."""

    is_cut_off: bool  # the webhook does not answer it, and may answer another node
    is_leaderless: bool  # another node may see more of the cluster
    started_at: int  # a node that keeps restarting would never see a problem last
    node: str


class Word(msgspec.Struct, frozen=True):
    """What the sender and another node tell each other."""

    webhook_at: int  # when their webhook was set
    sender: Rank | None  # in an answer: the best one that this node has heard lately, or is itself; None: neither
    digest: bytes  # of their alerts
    alerts: tuple[Alert, ...] = ()  # left out where the other side is thought to have the same


class Kept(msgspec.Struct, frozen=True):
    """The file of a node."""

    webhook: Target | None = None  # a node that restarts without a majority may not have applied its row
    alerts: tuple[Alert, ...] = ()


class Alerts:
    """The part of one node. `survey` raises Unavailable; `load` and `save` keep the file.

    A node is in one of three states. Without a webhook it sleeps. It stands by while it has recently heard from a node
    with a better `Rank`, and then only merges the alerts that it is told. Otherwise it is the sender, and has a
    debouncer. That is discarded when another node takes over, because its durations count only what this node saw.
    There is no election, so that alerts work without a majority: both sides of a network partition may send.
    """

    def __init__(
        self, ports: Ports, vault: Vault, survey: Callable[[], Awaitable[Survey]], load: Load, save: Save
    ) -> None:
        self._ports: Final = ports
        self._vault: Final = vault
        self._survey: Final = survey
        self._load, self._save = load, save
        self._saved: Kept | None = None  # None: the file was not read yet
        self._webhook: Target | None = None
        self._alerts: dict[Key, Alert] = {}
        self._digest = _digest_of(())
        self._digests: dict[NodeId, bytes] = {}  # of the other nodes, as they last answered
        self._started_at: Final = ports.clock.now()
        self._has_caught_up = False
        # On the clock of trio:
        self._led_at = self._looked_at = self._heard_at = self._send_at = -math.inf
        self._heard: Rank | None = None  # the best sender since `_heard_at`; None: this node has just started
        self._debouncer: Debouncer | None = None  # None: another node sends
        self._failures_count = self._silences_count = 0  # attempts in a row that failed, and that got no answer
        self.duty: Final = Duty(ports, "alerts", self.look, self._rest_seconds, changes=(PutTarget, RemoveTarget))
        ports.registry.on_replaced(self.duty.wake)

    def _rest_seconds(self) -> float:
        if self._saved is None:
            return 0.0
        return NEVER if self._webhook is None else limits.alert_tick_seconds

    async def look(self) -> None:
        """Raises Unavailable: there is no status."""
        if self._saved is None:
            self._saved = _parsed(await self._load())
            self._webhook = self._saved.webhook
            self._merge(self._saved.alerts)
        await self._follow_registry()
        await self._keep()
        if self._webhook is None:
            return
        if not owed(self._alerts):  # this node or another one has sent all
            self._note_success()
        if self._defers():
            self._debouncer = None
            return
        survey = await self._survey()
        if not await self._tell_others():
            self._debouncer = None
            return
        self._observe(survey)
        if owed(self._alerts) and trio.current_time() >= self._send_at and await self._tell_others():
            await self._send(self._webhook)
            await self._tell_others()

    async def answer(self, question: bytes) -> bytes:
        """Answer a node that sends, or wants to. Raises Unavailable."""
        try:
            word = msgspec.msgpack.decode(question.removeprefix(QUESTION), type=Word)
        except msgspec.DecodeError as error:
            raise Unavailable(Message("alerts.unreadable-question", error=str(error))) from error
        if self._webhook is None or word.webhook_at != self._webhook.changed_at or word.sender is None:
            raise Unavailable(Message("alerts.other-webhook"))
        heard = self._heard if self._is_fresh() else None
        if heard is None or word.sender.node == heard.node or word.sender < heard:
            self._heard, self._heard_at = word.sender, trio.current_time()
        self._merge(word.alerts)
        best = min(filter(None, (self._heard, None if self._debouncer is None else self._rank())))
        return msgspec.msgpack.encode(self._word(best, word.digest))

    async def _follow_registry(self) -> None:
        """Another webhook begins without alerts, so it is told all present problems."""
        registry = self._ports.registry
        if registry.status().leader is not None:
            self._led_at = trio.current_time()
        if self._webhook is not None and not self._has_caught_up and registry.status().leader is not None:
            try:
                await registry.barrier()
                self._has_caught_up = True
            except Unavailable as error:
                log.debug("alerts.from_file", why=str(error))
        row, before = targets.alerts_webhook(registry.view()), self._webhook
        if before is not None and not self._has_caught_up and (row is None or row.changed_at < before.changed_at):
            row = before
        self._webhook = row
        if row is None or before is None or row.changed_at != before.changed_at:
            self._alerts, self._digest, self._digests, self._debouncer = {}, _digest_of(()), {}, None
            self._send_at = -math.inf
            self._note_success()

    def _rank(self) -> Rank:
        is_leaderless = trio.current_time() - self._led_at > limits.alert_leaderless_seconds
        return Rank(self._silences_count > 1, is_leaderless, self._started_at, self._ports.node)

    def _is_fresh(self) -> bool:
        return trio.current_time() - self._heard_at < limits.alert_takeover_seconds

    def _defers(self) -> bool:
        """True while a better sender has been heard of lately."""
        return self._heard is not None and self._is_fresh() and self._heard < self._rank()

    def _word(self, sender: Rank, their_digest: bytes | None) -> Word:
        assert self._webhook is not None, "nodes speak of alerts only while they have a webhook"
        alerts = () if their_digest == self._digest else tuple(self._alerts.values())
        return Word(self._webhook.changed_at, sender, self._digest, alerts)

    async def _tell_others(self) -> bool:
        """Merge the alerts with those of all nodes within reach. False: one of them knows a better sender."""
        ports, rank, senders = self._ports, self._rank(), []

        async def tell(node: NodeId) -> None:
            question = QUESTION + msgspec.msgpack.encode(self._word(rank, self._digests.get(node)))
            try:
                word = msgspec.msgpack.decode(await ports.peers.ask(node, question), type=Word)
            except (Unavailable, msgspec.DecodeError) as error:
                log.debug("alerts.not_shared", node=node, why=str(error))
                return
            self._digests[node] = word.digest
            self._merge(word.alerts)
            senders.append(word.sender)

        await self._keep()
        upgraded = [member.id for member in queries.members(ports.registry.view()) if member.level >= ALERTS]
        await ask_all([node for node in upgraded if node != ports.node and ports.peers.reachable(node)], tell)
        return not self._defers() and not any(each is not None and each < rank for each in senders)

    def _observe(self, survey: Survey) -> None:
        now = trio.current_time()
        seconds, self._looked_at = min(now - self._looked_at, limits.alert_takeover_seconds), now
        self._debouncer = self._debouncer or Debouncer()
        problems = (each for each in survey.problems if each.kind != Kind.WEBHOOK_FAILS)
        instant = self._ports.clock.now()
        self._merge(self._debouncer.changes(self._alerts, problems, survey.silent, instant, seconds, survey.parts))

    def _merge(self, alerts: Collection[Alert]) -> None:
        if alerts:
            self._alerts = merged(self._alerts.values(), alerts)
            self._digest = _digest_of(self._alerts.values())

    async def _send(self, target: Target) -> None:
        if webhook.format_in(target) is not Format.JSON:  # only programs get the parts of a problem
            self._merge([replace(alert, is_sent=True) for alert in owed(self._alerts) if alert.part_of])
        ports, alerts = self._ports, owed(self._alerts)
        if not alerts:  # they were parts, or another node had sent them
            return
        message = webhook.message_for(ports, target, alerts)
        try:
            await webhook.post(ports, self._vault, target, message)
        except Unavailable as error:
            self._note_failure(error)
            return
        MESSAGES.add(1, "sent")
        log.info("alerts.sent", count=len(message.alerts))
        self._merge([replace(alert, is_sent=True) for alert in message.alerts])
        self._note_success()
        self._send_at = trio.current_time() + limits.alert_pace_seconds

    def _note_failure(self, error: Unavailable) -> None:
        MESSAGES.add(1, "failed")
        if not self._failures_count:
            log.warning("alerts.failing", why=str(error))
        pause = backoff_delay(self._failures_count, limits.alert_retry_seconds, limits.alert_retry_seconds_max)
        asked = error.retry_seconds if isinstance(error, Refused) else 0.0
        self._send_at = trio.current_time() + max(pause, asked)
        self._failures_count += 1
        self._silences_count = 0 if isinstance(error, Refused) else self._silences_count + 1
        node = own_name(self._ports)
        self._ports.warnings.put(WEBHOOK_FAILS.problem("", self._ports.clock.now(), node=node, reason=error))

    def _note_success(self) -> None:
        if self._failures_count:
            self._send_at = -math.inf
        self._failures_count = self._silences_count = 0
        self._ports.warnings.clear(Kind.WEBHOOK_FAILS)

    async def _keep(self) -> None:
        """Write the file if it has changed. A full disk must not keep its own alarm from being sent."""
        kept = Kept(self._webhook, tuple(self._alerts.values()))
        if kept != self._saved:
            try:
                await self._save(msgspec.json.encode(kept))
                self._saved = kept
            except Unavailable as error:
                log.debug("alerts.not_saved", why=str(error))


def _digest_of(alerts: Iterable[Alert]) -> bytes:
    return blake3(msgspec.msgpack.encode(list(alerts))).digest(16)


def _parsed(text: bytes | None) -> Kept:
    """What a damaged file held, the other nodes know too."""
    try:
        return msgspec.json.decode(text or b"{}", type=Kept)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        log.warning("alerts.file_lost", why=str(error))
        return Kept()
