"""Throughput, latency, errors and space of nodes, as columns of a chart.

Invariant: rates of nodes are added up; of their medians the mean counts, each as often as its node had requests, and of
their 99th percentiles the worst. A step is shown once every node has ended it, so that no line dips at its end.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from mys3d import limits
from mys3d.duties.monitoring.request_history import Steps, weighted
from mys3d.health.states import Chart, Column

_ADDED: Final = ("requests", "refused", "failed", "in_flight")
_BYTES: Final = ("received", "sent")
_COMPLETE: Final = ("used_bytes", "free_bytes")


def chart_of(steps: Steps) -> Chart:
    """The chart of one node, which has no name yet."""

    def rounded(name: str, digits: int | None = None) -> Column:
        return [round(each, digits) for each in steps.columns[name]]

    def milliseconds(name: str) -> Column:
        return [round(1000 * each, 2) if each else None for each in steps.columns[name]]

    return Chart(
        nodes=(),
        away=(),
        step_seconds=steps.seconds,
        times=list(steps.times),
        requests=rounded("requests", 2),
        refused=rounded("refused", 2),
        failed=rounded("failed", 2),
        received=rounded("received"),
        sent=rounded("sent"),
        median_ms=milliseconds("median"),
        late_ms=milliseconds("late"),
        in_flight=rounded("in_flight", 1),
        used_bytes=rounded("used"),
        free_bytes=rounded("free"),
    )


def together(charts: Mapping[str, Chart], away: tuple[str, ...], after: int) -> Chart:
    """One chart of one or more nodes, by their names: the steps that ended after `after`."""
    parts, seconds = tuple(charts.values()), max(chart.step_seconds for chart in charts.values())
    lasts = [chart.times[-1] for chart in parts if chart.times]
    behind = limits.history_behind_steps * seconds  # who is further behind has another clock, and delays no one
    until = min((last for last in lasts if last >= max(lasts) - behind), default=0)
    times = sorted({time for chart in parts for time in chart.times if after < time <= until})

    def rows(name: str) -> Sequence[tuple[float | None, ...]]:
        """For each time the values of all nodes."""
        return list(zip(*(_aligned(chart, name, times) for chart in parts), strict=True))

    columns: dict[str, Column] = {name: [round(sum(filter(None, row)), 2) for row in rows(name)] for name in _ADDED}
    columns |= {name: [round(sum(filter(None, row))) for row in rows(name)] for name in _BYTES}
    columns |= {
        name: [None if None in row else round(sum(filter(None, row))) for row in rows(name)] for name in _COMPLETE
    }
    columns["late_ms"] = [max(filter(None, row), default=None) for row in rows("late_ms")]
    columns["median_ms"] = [
        round(weighted([each or 0 for each in medians], [each or 0 for each in counts]), 2) or None
        for medians, counts in zip(rows("median_ms"), rows("requests"), strict=True)
    ]
    return Chart(tuple(charts), away, seconds, times, **columns)


def _aligned(chart: Chart, name: str, times: Sequence[int]) -> Column:
    """The values of a column at these times; None: it has none."""
    column: Column = getattr(chart, name)
    if chart.times == times:
        return column
    values = dict(zip(chart.times, column, strict=True))
    return [values.get(time) for time in times]
