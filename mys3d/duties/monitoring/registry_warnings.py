"""Warnings that follow from the registry: targets, inventories, access keys and policies.

Invariant: a status reads only the few rows that may be in trouble, however many buckets and keys there are. Every node
keeps the list of them, from applied commands and a slow scan. A warning is made from the present rows, so it ends at
once.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice
from typing import Any, Final

import trio

from mys3d import limits
from mys3d.config.cluster_settings import CLUSTER_SETTINGS
from mys3d.duties.buckets.inventories import INVENTORIES, RUNS
from mys3d.duties.buckets.snapshot_schedules import schedule_warnings
from mys3d.duties.duty import Duty, on_commands
from mys3d.duties.monitoring import deny_warnings
from mys3d.duties.monitoring.node_warnings import time_of
from mys3d.duties.replication.newer_replicas import HELD_BACK
from mys3d.duties.window import closed_seconds
from mys3d.messages import Remedy
from mys3d.model import targets as forms
from mys3d.model.access import Credential
from mys3d.model.changes import Stream
from mys3d.model.names import AccessKey, BucketId, Instant, UserId
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf
from mys3d.ports import AppliedEntry, Ports
from mys3d.registry import (
    buckets,
    dropped_events,
    histories,
    members,
    outbox,
    queries,
    replica_status,
    replication,
    targets,
)
from mys3d.registry.buckets import PutDocument
from mys3d.registry.commands import (
    ChangeKey,
    Command,
    NoteKeyUses,
    RecordCopies,
    ResumeTargets,
    SetReplication,
    TakeScheduledSnapshot,
)
from mys3d.registry.events import queue_of
from mys3d.registry.replication import REPLICATION
from mys3d.registry.transaction import Reader

EVENTS_FAIL: Final = Template(
    "events-fail",
    Kind.EVENTS_FAIL,
    Severity.WARNING,
    "service_problems.events-fail",
    "service_problems.events-fail-risk",
    "service_problems.events-fail-remedy",
    (Remedy("target-test", {"name": ValueOf("subject")}), Remedy("target-remove", {"name": ValueOf("subject")})),
)
EVENTS_BACKLOG: Final = Template(
    "events-backlog",
    Kind.EVENTS_BACKLOG,
    Severity.WARNING,
    "service_problems.events-backlog",
    "service_problems.events-backlog-risk",
    "service_problems.events-backlog-remedy",
    (Remedy("settings", {"event_backlog_max": ValueOf("higher", int)}),),
)
EVENTS_BACKLOG_BEFORE_UPGRADE: Final = Template(
    "events-backlog-before-upgrade",
    Kind.EVENTS_BACKLOG,
    Severity.WARNING,
    "service_problems.events-backlog-before-upgrade",
    "service_problems.events-backlog-risk",
    "service_problems.events-backlog-before-upgrade-remedy",
)
EVENTS_DROPPED: Final = Template(
    "events-dropped",
    Kind.EVENTS_DROPPED,
    Severity.WARNING,
    "service_problems.events-dropped",
    "service_problems.events-dropped-risk",
    "service_problems.events-dropped-remedy",
    (Remedy("target-acknowledge", {"name": ValueOf("subject")}),),
)
REPLICATION_STOPPED: Final = Template(
    "replication-stopped",
    Kind.REPLICATION_FAILS,
    Severity.WARNING,
    "service_problems.replication-stopped",
    "service_problems.replication-stopped-risk",
    "service_problems.replication-stopped-remedy",
    (
        Remedy("replication-status", {"bucket": ValueOf("bucket")}),
        Remedy("replication-remove", {"bucket": ValueOf("bucket"), "name": ValueOf("target")}),
    ),
)
REPLICAS_FAIL: Final = Template(
    "replicas-fail",
    Kind.REPLICATION_FAILS,
    Severity.WARNING,
    "service_problems.replicas-fail",
    "service_problems.replicas-fail-risk",
    "service_problems.replicas-fail-remedy",
    (
        Remedy("replication-status", {"bucket": ValueOf("bucket")}),
        Remedy("replication-retry", {"bucket": ValueOf("bucket"), "name": ValueOf("target")}),
        Remedy("replication-remove", {"bucket": ValueOf("bucket"), "name": ValueOf("target")}),
    ),
)
REPLICAS_HELD_BACK: Final = Template(
    "replicas-held-back",
    Kind.REPLICATION_FAILS,
    Severity.WARNING,
    "service_problems.replicas-held-back",
    "service_problems.replicas-held-back-risk",
    "service_problems.replicas-held-back-remedy",
    (Remedy("replication-status", {"bucket": ValueOf("bucket")}),),
)
REPLICAS_MISSING: Final = Template(
    "replicas-missing",
    Kind.REPLICATION_FAILS,
    Severity.WARNING,
    "service_problems.replicas-missing",
    "service_problems.replicas-missing-risk",
    "service_problems.replicas-missing-remedy",
    (
        Remedy("replication-resync", {"bucket": ValueOf("bucket"), "name": ValueOf("target")}),
        Remedy("replication-retry", {"bucket": ValueOf("bucket"), "name": ValueOf("target"), "accept_missing": True}),
    ),
)
TARGETS_PAUSED: Final = Template(
    "targets-paused",
    Kind.TARGETS_PAUSED,
    Severity.WARNING,
    "service_problems.targets-paused",
    "service_problems.targets-paused-risk",
    "service_problems.targets-paused-remedy",
    (Remedy("target-list", {}),),
)
REPLICATION_LAGS: Final = Template(
    "replication-lags",
    Kind.REPLICATION_FAILS,
    Severity.WARNING,
    "service_problems.replication-lags",
    "service_problems.replication-lags-risk",
    "service_problems.replication-lags-remedy",
    (Remedy("replication-status", {"bucket": ValueOf("bucket")}),),
)
INVENTORY_FAILS: Final = Template(
    "inventory-fails",
    Kind.INVENTORY_FAILS,
    Severity.WARNING,
    "service_problems.inventory-fails",
    "service_problems.inventory-fails-risk",
    "service_problems.inventory-fails-remedy",
)
KEY_EXPIRES: Final = Template(
    "access-key-expires",
    Kind.ACCESS_KEY_EXPIRES,
    Severity.WARNING,
    "service_problems.access-key-expires",
    "service_problems.access-key-expires-risk",
    "service_problems.access-key-expires-remedy",
    (
        Remedy("key-change", {"access_key": ValueOf("subject"), "expires_seconds": 90 * 86400}),
        Remedy("key-delete", {"access_key": ValueOf("subject")}),
    ),
)
KEY_EXPIRED: Final = Template(
    "access-key-expired",
    Kind.ACCESS_KEY_EXPIRES,
    Severity.WARNING,
    "service_problems.access-key-expired",
    "service_problems.access-key-expired-risk",
    "service_problems.access-key-expires-remedy",
    (
        Remedy("key-change", {"access_key": ValueOf("subject"), "expires_seconds": 90 * 86400}),
        Remedy("key-delete", {"access_key": ValueOf("subject")}),
    ),
)


def of_paused_targets(reader: Reader) -> Iterator[Problem]:
    history, paused = histories.current(reader), histories.paused_targets(reader)
    if history is not None and paused:
        yield TARGETS_PAUSED.problem("", history.began_at, names=", ".join(each.name for each in paused))


def of_events(reader: Reader) -> Iterator[Problem]:
    """Targets are few, and need no list."""
    for target in targets.targets(reader):
        queue = None if target.kind is forms.Kind.S3 else outbox.backlog(reader, Stream.EVENTS, queue_of(target))
        if queue is not None and queue.trouble and not histories.is_paused(reader, target):
            yield EVENTS_FAIL.problem(target.name, queue.oldest_at, count=queue.count, reason=queue.trouble)


def of_backlogs(reader: Reader) -> Iterator[Problem]:
    is_upgraded = members.lowest_level(reader) >= members.EVENT_DETAILS
    limit = queries.settings(reader).event_backlog_max
    for target in targets.targets(reader):
        queue = outbox.backlog(reader, Stream.EVENTS, queue_of(target))
        if queue is None or 100 * queue.count < limits.event_backlog_warning_percent * limit:
            continue
        if is_upgraded:
            higher = min(4 * max(limit, queue.count), CLUSTER_SETTINGS["event_backlog_max"].about.most)
            yield EVENTS_BACKLOG.problem(target.name, count=queue.count, limit=limit, higher=higher)
        else:
            yield EVENTS_BACKLOG_BEFORE_UPGRADE.problem(target.name, count=queue.count, limit=limit)


def of_dropped_events(reader: Reader) -> Iterator[Problem]:
    for target in targets.targets(reader):
        if (loss := dropped_events.dropped(reader, queue_of(target))) is not None:
            yield EVENTS_DROPPED.problem(
                target.name,
                loss.first_at,
                count=loss.count,
                first=time_of(loss.first_at),
                last=time_of(loss.last_at),
                overflow=loss.count - loss.refused_count,
                refused=loss.refused_count,
            )


def _of_replication(reader: Reader, bucket: BucketId, now: Instant) -> Iterator[Problem]:
    plan = replication.plan(reader, bucket)
    name, rules = buckets.bucket_name(reader, bucket), REPLICATION.of(reader, bucket)
    if plan is None or name is None or rules is None:
        return
    for link in (each for each in plan.links if rules.is_enabled(each.target)):
        if histories.is_paused(reader, targets.target(reader, link.target)):
            continue
        subject, (pending_count, since) = f"{name}:{link.target}", replication.lag(reader, plan, link)
        if link.trouble or link.failed_count:
            reason = link.trouble or "".join(job.failure for job in replication.jobs(reader, link, True, 0, 1))
            if link.trouble:
                is_lost = replica_status.loss_of(reader, bucket, link) is not None
                template = REPLICAS_MISSING if is_lost else REPLICATION_STOPPED
            else:
                template = REPLICAS_HELD_BACK if reason == str(HELD_BACK) else REPLICAS_FAIL
            yield template.problem(
                subject, since or 0, bucket=name, target=link.target, count=link.failed_count, reason=reason
            )
        elif since is not None and now - since > 1000 * limits.replication_lag_seconds_max:
            yield REPLICATION_LAGS.problem(subject, since, bucket=name, target=link.target, count=pending_count)


def _of_inventories(reader: Reader, bucket: BucketId, _: Instant) -> Iterator[Problem]:
    source = buckets.bucket_name(reader, bucket)
    for name, run in RUNS.named(reader, bucket).items() if source else ():
        wanted = INVENTORIES.of(reader, bucket, name) if run.trouble else None
        if wanted is not None and wanted.is_enabled:
            place = wanted.destination.bucket.name
            yield INVENTORY_FAILS.problem(
                f"{source}:{name}", run.began_at, name=name, bucket=source, destination=place, reason=run.trouble
            )


def _of_key(reader: Reader, access_key: AccessKey, now: Instant) -> Iterator[Problem]:
    key = queries.credential(reader, access_key)
    if key is None or key.expires_at is None or not _is_due(key, now):
        return
    user = queries.user(reader, UserId(key.user))
    since = max(key.created_at, key.expires_at - limits.warning_ahead_days * limits.day_ms)
    template = KEY_EXPIRES if now < key.expires_at else KEY_EXPIRED
    yield template.problem(
        access_key, since, user=key.user if user is None else user.name, time=time_of(key.expires_at)
    )


def _is_due(key: Credential, now: int) -> bool:
    if key.expires_at is None or key.is_disabled or not key.used_at:
        return False
    is_in_use = now - key.used_at <= limits.key_in_use_days * limits.day_ms
    return is_in_use and -limits.key_expired_days <= (key.expires_at - now) / limits.day_ms <= limits.warning_ahead_days


# The warnings of one bucket, access key or holder of policies.
FINDERS: Final[Mapping[Kind, Callable[[Reader, Any, Instant], Iterator[Problem]]]] = {
    Kind.REPLICATION_FAILS: _of_replication,
    Kind.INVENTORY_FAILS: _of_inventories,
    Kind.SNAPSHOT_FAILS: schedule_warnings,
    Kind.ACCESS_KEY_EXPIRES: _of_key,
    Kind.DENY_INEFFECTIVE: lambda reader, holder, _: deny_warnings.deny_problems(reader, holder),
}
_COMMANDS: Final = (ChangeKey, NoteKeyUses, PutDocument, RecordCopies, SetReplication, TakeScheduledSnapshot)
_WATCHED: Final = frozenset[type[Command]]((*_COMMANDS, *deny_warnings.COMMANDS))


class Watchlist:
    """Keeps `Ports.watched`: by kind, the buckets and access keys that have a warning."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._changed: dict[tuple[Kind, int | str], None] = {}
        self._scan_at = 0.0  # on the clock of trio
        self.duty: Final = Duty(
            ports, "watchlist", self.look, lambda: self._scan_at - trio.current_time(), pace_seconds=1.0
        )
        ports.registry.subscribe(self._on_applied, _WATCHED)
        ports.registry.on_replaced(self._scan_soon)
        on_commands(ports.registry, (ResumeTargets,), self._scan_soon)

    def _scan_soon(self) -> None:
        self._scan_at = 0.0
        self.duty.wake()

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        for entry in entries:
            if type(entry.command) in _WATCHED and (changed := _changed_by(entry.command) + _holders_of(entry)):
                self._changed.update(dict.fromkeys(changed))
                self.duty.wake()
        if len(self._changed) > limits.watch_page_rows:
            self._changed.clear()
            self._scan_soon()

    async def look(self) -> None:
        """Raises Unavailable."""
        changed, self._changed = self._changed, {}
        if 0 < self._scan_at <= trio.current_time():  # only the hourly scan waits for the maintenance window
            self._scan_at = trio.current_time() + closed_seconds(self._ports)
        is_due, next_at = trio.current_time() >= self._scan_at, trio.current_time() + limits.watch_scan_seconds
        self._scan_at = next_at if is_due else self._scan_at
        try:
            await self._judge(list(changed))
            if is_due:
                await self._scan()
        except BaseException:
            self._scan_at = 0.0  # a scan finds what these changes were
            raise

    async def _scan(self) -> None:
        scan, count = self._ports.registry.scan, limits.watch_page_rows
        await self._judge(await scan(_replicated))
        await self._judge_policies(await scan(deny_warnings.holders_except_keys))
        bucket: BucketId | None = BucketId(0)
        while bucket is not None:
            found, bucket = await scan(partial(RUNS.buckets, after=bucket, limit=count))
            await self._judge([(Kind.INVENTORY_FAILS, each) for each in found])
        after = ""
        while page := await scan(partial(queries.credentials, after=after, limit=count)):
            now, after = self._ports.clock.now(), page[-1].access_key
            await self._judge([(Kind.ACCESS_KEY_EXPIRES, key.access_key) for key in page if _is_due(key, now)])
            await self._judge_policies(deny_warnings.holders_among(page))

    async def _judge_policies(self, holders: list[str]) -> None:
        """Parse the policies in steps, because a scan occupies a thread of the listings and cannot be cancelled."""
        count = limits.watch_page_holders
        for start in range(0, len(holders), count):
            await self._judge([(Kind.DENY_INEFFECTIVE, each) for each in holders[start : start + count]])

    async def _judge(self, candidates: list[tuple[Kind, int | str]]) -> None:
        """List those of the candidates, and of the listed ones, that have a warning now."""
        if not candidates:
            return
        watched = self._ports.watched
        listed = [(kind, each) for kind in FINDERS for each in watched.get(kind, ())]
        query = partial(_troubled, candidates=[*listed, *candidates], now=self._ports.clock.now())
        troubled = await self._ports.registry.scan(query)
        for kind in FINDERS:
            found = (each for its_kind, each in troubled if its_kind is kind)
            watched[kind] = tuple(islice(found, limits.watched_of_kind_max))


def _changed_by(command: object) -> list[tuple[Kind, int | str]]:
    match command:
        case ChangeKey():
            return [(Kind.ACCESS_KEY_EXPIRES, command.access_key)]
        case NoteKeyUses():
            return [(Kind.ACCESS_KEY_EXPIRES, access_key) for access_key, _ in command.uses]
        case PutDocument() if command.kind.startswith(f"{RUNS.kind}/"):
            return [(Kind.INVENTORY_FAILS, command.bucket)]
        case RecordCopies() | SetReplication():
            return [(Kind.REPLICATION_FAILS, command.bucket)]
        case TakeScheduledSnapshot():  # a refused one is retried every minute, so it needs no scan
            return [(Kind.SNAPSHOT_FAILS, command.bucket)]
    return []


def _holders_of(entry: AppliedEntry) -> list[tuple[Kind, int | str]]:
    return [(Kind.DENY_INEFFECTIVE, holder) for holder in deny_warnings.holders_changed_by(entry.command)]


def _replicated(reader: Reader) -> list[tuple[Kind, int | str]]:
    return [(Kind.REPLICATION_FAILS, plan.bucket) for plan in replication.plans(reader)]


def _troubled(reader: Reader, candidates: list[tuple[Kind, int | str]], now: Instant) -> list[tuple[Kind, int | str]]:
    return [(kind, each) for kind, each in dict.fromkeys(candidates) if any(FINDERS[kind](reader, each, now))]
