"""`scrub`: reads every blob again, and shows the results.

Invariant: damage that is not repaired yet is shown clearly, and a node that did not answer never counts as healthy.
"""

import time
from collections.abc import Sequence

import click

from mys3d.admin import calls
from mys3d.cli.calling import data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit
from mys3d.cli.output import echo, json_of
from mys3d.messages.units import size, span
from mys3d.model.scrub import ScrubAction, ScrubReport, ScrubState


@click.command()
@click.argument("action", type=click.Choice(["start", "status", "pause", "resume"]), default="status")
@click.option("--node", metavar="NAME", help="Only this node [every node].")
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
@click.pass_context
def scrub(context: click.Context, action: str, node: str | None, data: str | None, as_json: bool) -> None:
    """Verify all stored data, and repair bit rot.

    A round begins by itself every 14 days, slowly or in the maintenance window; START begins one at once, and fast.
    PAUSE ends after a day.
    Exit code 8: a node did not answer, or a damaged copy is not replaced yet.
    """
    answers = call(admin_access(data), calls.Scrub(ScrubAction(action), node))
    if as_json:
        echo(json_of({"nodes": answers}))
    else:
        for answer in answers:
            report = answer.report
            state = f"did not answer: {answer.error}" if report is None else sentence(report, time.time())
            echo(f"{answer.name}  {state}")
    is_well = all(answer.report is not None and answer.report.open_count == 0 for answer in answers)
    context.exit(Exit.OK if is_well else Exit.DEGRADED)


def sentence(report: ScrubReport, now: float) -> str:
    """The scrub of one node; `now` in seconds since 1970."""
    words = [_doing(report, now), f"last full round {_ago(report.finished_at, now)}", _found([report])]
    return "; ".join(words)


def summary(reports: Sequence[ScrubReport], now: float) -> str:
    """The scrubs of all nodes that answered, in one line."""
    if not reports:
        return "scrub: no node has reported"
    oldest = min(report.finished_at for report in reports)
    running = [report for report in reports if report.state is ScrubState.RUNNING]
    words = [f"scrub: last full round of all nodes {_ago(oldest, now)}", _found(reports)]
    if running:
        slowest = min(running, key=lambda report: report.progress)
        left = max(report.eta_seconds for report in running)
        words.append(f"{len(running)} running, {slowest.progress:.0%} done, {span(left)} left")
    if waiting := [report.progress for report in reports if report.awaits_window]:
        words.append(f"{len(waiting)} waiting for the maintenance window, {min(waiting):.0%} done")
    return "; ".join(words)


def _found(reports: Sequence[ScrubReport]) -> str:
    found = sum(report.found_count for report in reports)
    healed = sum(report.healed_count for report in reports)
    left = sum(report.open_count for report in reports)
    text = f"{found} damaged {'copy' if found == 1 else 'copies'} found, {healed} healed"
    return f"{text}, {left} NOT healed yet" if left else text


def _doing(report: ScrubReport, now: float) -> str:
    if report.state is ScrubState.RUNNING:
        read = f"{report.blobs_count} blobs and shards, {size(report.bytes_count)} read"
        pace = "running fast" if report.is_fast else "running"
        return f"{pace}, {report.progress:.0%}, {read}, {span(report.eta_seconds)} left"
    until = span(report.next_at / 1000 - now)
    if report.awaits_window:
        return f"waiting for the maintenance window, {report.progress:.0%}, goes on in {until}"
    return f"paused, goes on in {until}" if report.state is ScrubState.PAUSED else f"waiting, next round in {until}"


def _ago(instant_ms: int, now: float) -> str:
    return "never" if instant_ms == 0 else f"{span(now - instant_ms / 1000)} ago"
