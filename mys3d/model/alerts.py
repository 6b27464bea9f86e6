"""Which problems a webhook has been told of, and which it is still owed.

Invariant: a problem is sent once it has lasted, and its end once it has stayed away, so restarts and flapping cause few
messages. What cannot be seen now has not ended. Two lists of alerts merge to the same list in any order, so nodes agree
without a majority.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.model.problems import Kind, Problem, Severity
from mys3d.runtime.backoff import backoff_delay

Key = tuple[str, str]  # kind and subject
NO_PARTS: Final[Mapping[Key, str]] = {}
_URGENCY: Final = {severity: -place for place, severity in enumerate(Severity)}
_BLINDING: Final = (Kind.NO_MAJORITY, Kind.NO_LEADER)  # the rows of this node may be old, and most nodes are not heard


class Alert(msgspec.Struct, frozen=True):
    """The last thing to tell about one problem.

    An alert opens when its problem has lasted, and is resolved when the problem has stayed away. Each change makes it
    unsent, until the webhook has accepted it. A resolved alert is kept after it was sent, so that an older, open copy
    from another node cannot revive it, and so that flapping is noticed.
    """

    problem: Problem  # as plain, short text
    node: str  # the name of the only node that can report it; empty: any can
    changed_at: int  # milliseconds since 1970, and later than that of the alert which it replaces
    is_resolved: bool = False
    is_sent: bool = False
    flaps_count: int = 0  # how often in a row it came back soon after its end
    part_of: str = ""  # the disk whose problem people are told of instead; empty: they are told of this one

    @property
    def key(self) -> Key:
        return self.problem.kind, self.problem.subject


def plain(text: str, bytes_max: int) -> str:
    """One line without control characters, of at most so many bytes."""
    start = text[: bytes_max + 1]
    data = (start if start.isprintable() else "".join(each if each.isprintable() else " " for each in start)).encode()
    return data.decode() if len(data) <= bytes_max else data[: bytes_max - 3].decode(errors="ignore") + "..."


def _shortened(problem: Problem) -> Problem:
    most = limits.alert_text_bytes_max
    text, risk, remedy = (plain(each, most) for each in (problem.text, problem.risk, problem.remedy))
    subject = plain(problem.subject, limits.alert_subject_bytes_max)
    return Problem(problem.kind, problem.severity, subject, text, risk, remedy, (), problem.since, problem.template)


def merged(*lists: Iterable[Alert]) -> dict[Key, Alert]:
    """The latest alert of each problem. Beyond the limit, those go first that nothing more is to be said of."""
    latest: dict[Key, Alert] = {}
    for alert in (each for alerts in lists for each in alerts):
        if alert.key not in latest or _version(alert) > _version(latest[alert.key]):
            latest[alert.key] = alert
    kept = sorted(latest.values(), key=lambda each: (_is_over(each), -urgency(each), -each.changed_at, each.key))
    return {alert.key: alert for alert in kept[: limits.alerts_max]}


def _version(alert: Alert) -> tuple[int, bool, bool, str, str]:
    """Release 0.13 passes an alert on without `part_of`, so the copy that has it wins."""
    return alert.changed_at, not alert.is_resolved, alert.is_sent, alert.problem.text, alert.part_of


def _is_over(alert: Alert) -> bool:
    return alert.is_resolved and alert.is_sent


def urgency(alert: Alert) -> int:
    return _URGENCY[alert.problem.severity]


def owed(alerts: Mapping[Key, Alert]) -> list[Alert]:
    """Those to send: the most urgent first, and ends last."""
    unsent = (alert for alert in alerts.values() if not alert.is_sent)
    return sorted(unsent, key=lambda each: (each.is_resolved, -urgency(each), each.changed_at, each.key))


@dataclass(slots=True)
class Debouncer:
    """For how long the sender has seen each problem, and has missed it."""

    _present_seconds: dict[Key, float] = field(default_factory=dict)  # in all, across short absences
    _absent_seconds: dict[Key, float] = field(default_factory=dict)  # without interruption

    def changes(
        self,
        alerts: Mapping[Key, Alert],
        problems: Iterable[Problem],
        silent: Collection[str],
        now: int,
        seconds: float,
        parts: Mapping[Key, str] = NO_PARTS,
    ) -> list[Alert]:
        """The alerts that a status adds or replaces. `silent`: names of the nodes that did not answer. `seconds`: since
        the last status. `parts`: as `Alert.part_of`."""
        present = {(each := Alert(_shortened(p), p.values.get("node", ""), now)).key: each for p in problems}
        for key in present.keys() & parts.keys():
            present[key] = replace(present[key], part_of=plain(parts[key], limits.alert_text_bytes_max))
        is_blind = any(kind in _BLINDING for kind, _ in present)
        open_alerts = {key: alert for key, alert in alerts.items() if not alert.is_resolved}
        unseen = {key for key, alert in open_alerts.items() if is_blind or alert.node in silent}
        self._count(present, (open_alerts.keys() - unseen) | self._present_seconds.keys(), unseen, seconds)
        found = [
            replace(alert, changed_at=max(now, alert.changed_at + 1), is_resolved=True, is_sent=False)
            for key, alert in open_alerts.items()
            if self._absent_seconds.get(key, 0.0) >= _quiet_seconds(alert)
        ]
        room = limits.alerts_max - sum(not _is_over(alert) for alert in alerts.values())
        for key, alert in present.items():
            is_critical, before = alert.problem.severity is Severity.CRITICAL, alerts.get(key)
            if self._present_seconds[key] < (
                limits.alert_critical_seconds if is_critical else limits.alert_other_seconds
            ):
                continue
            is_new = before is None or _is_over(before)
            if is_new and room <= (0 if is_critical else limits.alerts_critical_reserve):
                continue
            room -= is_new
            if before is None or _is_news(alert, before):
                found.append(alert if before is None else _successor(alert, before))
        return found

    def _count(self, present: Collection[Key], known: set[Key], unseen: set[Key], seconds: float) -> None:
        absent = known.difference(present, unseen)
        self._absent_seconds = {key: self._absent_seconds.get(key, -seconds) + seconds for key in absent}
        self._present_seconds = {
            key: lasted
            for key, lasted in self._present_seconds.items()
            if self._absent_seconds.get(key, 0.0) < limits.alert_resolved_seconds
        }
        for key in present:
            self._present_seconds[key] = self._present_seconds.get(key, -seconds) + seconds


def _quiet_seconds(alert: Alert) -> float:
    """For how long a problem has to stay away."""
    return backoff_delay(alert.flaps_count, limits.alert_resolved_seconds, limits.alert_flapping_seconds)


def _is_recent(before: Alert, now: int) -> bool:
    return now - before.changed_at < 1000 * limits.alert_flapping_seconds


def _is_news(alert: Alert, before: Alert) -> bool:
    """It is back, or more urgent, or has been in another state for a while: a certificate has now expired.

    A problem that outlasts the one that it was a part of is new to people. A pause that no one ends looks like a
    cluster that works, so it is repeated.
    """
    is_due = alert.changed_at - before.changed_at >= 1000 * limits.alert_reminder_seconds
    if (is_due and alert.problem.kind == Kind.TARGETS_PAUSED) or (before.part_of and not alert.part_of):
        return True
    is_other = alert.problem.template != before.problem.template and not _is_recent(before, alert.changed_at)
    return before.is_resolved or urgency(alert) > urgency(before) or is_other


def _successor(alert: Alert, before: Alert) -> Alert:
    flaps_count = before.flaps_count
    if before.is_resolved:
        flaps_count = min(flaps_count + 1, 10) if _is_recent(before, alert.changed_at) else 0
    part_of = alert.part_of if before.part_of or _is_over(before) else ""  # people who were told of it await its end
    changed_at = max(alert.changed_at, before.changed_at + 1)
    return replace(alert, changed_at=changed_at, flaps_count=flaps_count, part_of=part_of)
