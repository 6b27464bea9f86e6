"""What status says of the maintenance window, and when it suggests one.

Invariant: the suggestion is no problem record, so a cluster that upgrades gets no new alert.
"""

import math
from collections.abc import Iterator
from typing import Final

from mys3d import limits
from mys3d.config.local_time import machine_zone
from mys3d.config.maintenance_window import Window
from mys3d.duties.window import needs_space
from mys3d.health.reports import Reports
from mys3d.health.states import WindowState
from mys3d.messages import Message, Remedy
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf
from mys3d.ports import NodeStatus
from mys3d.registry.members import MAINTENANCE_WINDOWS

TOO_SHORT: Final = Template(
    "window-too-short",
    Kind.WINDOW_TOO_SHORT,
    Severity.WARNING,
    "storage_problems.window-too-short",
    "storage_problems.window-too-short-risk",
    "storage_problems.window-too-short-remedy",
    (Remedy("settings", {"maintenance_window": ValueOf("longer")}),),
)
NONE_LONG_ENOUGH: Final = Template(
    "no-window-long-enough",
    Kind.WINDOW_TOO_SHORT,
    Severity.WARNING,
    "storage_problems.window-too-short",
    "storage_problems.window-too-short-risk",
    "storage_problems.no-window-long-enough-remedy",
    (Remedy("settings", {"maintenance_window": ""}),),
)
MISSED: Final = Template(
    "window-missed",
    Kind.WINDOW_MISSED,
    Severity.WARNING,
    "storage_problems.window-missed",
    "storage_problems.window-too-short-risk",
    "storage_problems.window-missed-remedy",
    (Remedy("scrub", {"action": "start"}),),
)


def window_state(reports: Reports, now: int) -> WindowState | None:
    """None: there is no window, and no reason to suggest one."""
    window, text = reports.settings.window, reports.settings.maintenance_window
    if window is None:
        can_be_set = all(member.level >= MAINTENANCE_WINDOWS for member in reports.members)
        if not can_be_set or not any(map(_has_hard_disks, reports.answers.values())):
            return None
        return WindowState("", Message("status.window-suggested", window=f"02:00-06:00 {machine_zone()}"))
    opens_at, closes_at = window.span(now)
    if opens_at <= now:
        sentence = Message("status.window-open", window=text, seconds=(closes_at - now) / 1000)
    elif needs_space(reports.members, {node: answer.disk for node, answer in reports.answers.items()}):
        sentence = Message("status.window-closed-space-needed", window=text, seconds=(opens_at - now) / 1000)
    else:
        sentence = Message("status.window-closed", window=text, seconds=(opens_at - now) / 1000)
    return WindowState(text, sentence, opens_at <= now, opens_at, closes_at)


def window_problems(reports: Reports) -> Iterator[Problem]:
    """One record for the slowest node, so that its remedy is enough for all."""
    window = reports.settings.window
    rounds = {node: answer.scrub.round_seconds for node, answer in reports.answers.items() if answer.scrub}
    if window is None or not rounds:
        return
    slowest, period_days = max(sorted(rounds), key=rounds.__getitem__), limits.scrub_cycle_ms / limits.day_ms
    days = rounds[slowest] / (60 * window.minutes)
    if days <= period_days:
        yield from _missed(reports)
        return
    values = {"node": reports.named([slowest]), "days": math.ceil(days), "period": round(period_days)}
    hours = math.ceil(limits.scrub_headroom * rounds[slowest] / period_days / 3600)
    if hours < 24:
        yield TOO_SHORT.problem("", 0, longer=Window(window.start_minute, 60 * hours, window.zone), **values)
    else:
        yield NONE_LONG_ENOUGH.problem("", 0, **values)


def _missed(reports: Reports) -> Iterator[Problem]:
    """The window is long enough, but a machine that is switched off in those hours never gets to its scrub."""
    for node, answer in reports.answers.items():
        late_ms = 1000 * answer.scrub.late_seconds if answer.scrub else 0
        if late_ms > limits.scrub_cycle_ms:
            name = reports.named([node])
            yield MISSED.problem(str(name), 0, node=name, days=late_ms // limits.day_ms)


def _has_hard_disks(answer: NodeStatus) -> bool:
    return any(each.is_hard_disk for each in answer.disk.directories) or any(
        each.is_hard_disk for each in answer.mirrors.each
    )
