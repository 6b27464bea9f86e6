"""The problems of clocks: they differ from each other, or from the time that the cluster has counted.

Invariant: it says that nothing expires only where every member keeps that promise, and names a remedy only where all
members know it.
"""

import statistics
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from mys3d.health.reports import Reports
from mys3d.health.troubles import Trouble
from mys3d.messages.units import span
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.registry.members import COUNTED_TIME

CLOCK_SKEW: Final = Template(
    "clock-skew",
    Kind.CLOCK_SKEW,
    Severity.DEGRADED,
    "cluster_problems.clock-skew",
    "cluster_problems.clock-skew-risk",
    "cluster_problems.clock-skew-remedy",
)
CLOCKS_DISAGREE: Final = Template(
    "clocks-disagree",
    Kind.CLOCKS_DISAGREE,
    Severity.CRITICAL,
    "clock.disagree",
    "clock.disagree-risk",
    "cluster_problems.clock-skew-remedy",
)
CLOCK_AHEAD: Final = Template(
    "clock-ahead", Kind.TIME_UNCONFIRMED, Severity.WARNING, "clock.ahead", "clock.ahead-risk", "clock.remedy"
)
CLOCK_BEHIND: Final = replace(CLOCK_AHEAD, name="clock-behind", text="clock.behind", risk="clock.behind-risk")
CLOCK_BEHIND_IN_UPGRADE: Final = replace(
    CLOCK_BEHIND, name="clock-behind-in-upgrade", risk="clock.upgrade-risk", remedy="clock.upgrade-remedy"
)


def clock_problems(reports: Reports) -> Iterator[Problem]:
    if reports.standstill == Trouble.NO_TIME:
        yield CLOCKS_DISAGREE.problem()
    yield from _skewed(reports)
    yield from _unconfirmed(reports)


def _skewed(reports: Reports) -> Iterator[Problem]:
    """Of two clocks that differ, the one further from the median is named, or else from the counted time."""
    middles = {node: sum(bounds) for node, bounds in reports.offsets.items()}
    median = statistics.median(middles.values() or [0])

    def distance(node: NodeId) -> tuple[float, int]:
        return abs(middles[node] - median), abs(reports.answers[node].clock_offset_ms)

    for pair in sorted(map(sorted, reports.skewed)):
        other, node = sorted(pair, key=distance)
        name, seconds = reports.named([node]), f"{reports.skew_ms(node, other) / 1000:.1f}"
        yield CLOCK_SKEW.problem(name, node=name, other=reports.named([other]), seconds=seconds)


def _unconfirmed(reports: Reports) -> Iterator[Problem]:
    """The leader's time counts: it looks for what has expired, and takes writes only from clocks like its own."""
    leader = None if reports.leader is None else reports.answers.get(reports.leader)
    if leader is None or not leader.clock_offset_ms or leader.raft.refuses_clocks:
        return
    is_counted = all(member.level >= COUNTED_TIME for member in reports.members)
    gap = span(abs(leader.clock_offset_ms) / 1000)
    if leader.clock_offset_ms < 0:
        yield (CLOCK_BEHIND if is_counted else CLOCK_BEHIND_IN_UPGRADE).problem(gap=gap)
    elif is_counted:
        yield CLOCK_AHEAD.problem(gap=gap)
