"""`mys3d bench`: measure this cluster, and others beside it.

Invariant: a run with errors fails unless they were allowed, and what was known when a run broke off is reported all the
same.
"""

import math
import os
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Any

import click

from mys3d.bench import charts, figures, report
from mys3d.bench.body import BodyMode
from mys3d.bench.figures import Measured, Row, measured_of
from mys3d.bench.kinds import KINDS
from mys3d.bench.report import as_markdown
from mys3d.bench.run import Settings, run_all
from mys3d.bench.sizes import size_text
from mys3d.bench.target import Target
from mys3d.bench.workload import software_of
from mys3d.cli.bench.kill_node import kill_node_command
from mys3d.cli.bench.network import network_command
from mys3d.cli.bench.options import with_load, with_only, with_report, with_targets
from mys3d.cli.bench.others import program_of, started
from mys3d.cli.bench.targets import (
    Sources,
    checkout_of,
    checkout_target,
    local_target,
    of_directory,
    refuse_duplicates,
    served,
    target_of,
    trust_of,
)
from mys3d.cli.configuration import data_directory
from mys3d.cli.failure import Exit, Failure, as_failures
from mys3d.cli.output import ShowProgress, echo, echo_document, progress_display
from mys3d.errors import Unavailable
from mys3d.messages.units import span

_SLICES_COUNT = 8  # unless --interleave is given
_ERRORS_TOLD_MAX = 5


@click.group()
def bench() -> None:
    """Measure this cluster, and other S3 stores beside it.

    Unless an option names a target, it measures the running `mys3d dev` of the data directory.
    """


@dataclass(frozen=True, slots=True)
class Wanted:
    """What the options say of targets and of the report."""

    targets: tuple[str, ...]
    local: bool
    checkouts: tuple[str, ...]
    beside: tuple[str, ...]
    nodes: int
    serve: tuple[str, ...]
    keys: tuple[str, ...]
    pids: tuple[str, ...]
    ca: Path | None
    insecure: bool
    bucket: str
    region: str
    out: Path | None
    compare: Path | None
    tolerance: float
    allow_errors: bool
    quiet: bool
    as_json: bool


def measuring(operations: tuple[str, ...], about: str, concurrency: tuple[int, ...], duration: float) -> click.Command:
    """Make the command that measures these operations."""

    @click.command(name="_".join(operations).replace("_", "-"), help=f"Measure: {about}.")
    @with_targets
    @with_load
    @with_report
    @click.pass_context
    def command(context: click.Context, /, **words: Any) -> None:
        settings = settings_of(operations, words, concurrency, duration)
        wanted = Wanted(**{name: words[name] for name in Wanted.__dataclass_fields__})
        context.exit(run_bench(settings, wanted))

    return command


def settings_of(
    operations: tuple[str, ...], words: dict[str, Any], concurrency: tuple[int, ...], duration: float
) -> Settings:
    """Refuse what does not go together; fill in what was not said."""
    only: dict[str, tuple[int, ...]] = {}
    for operation, sizes in words.get("only") or ():
        only[operation] = tuple(dict.fromkeys(only.get(operation, ()) + sizes))
    operations = tuple(only) or operations
    if words["rate"] is not None:
        for operation in operations:
            if not KINDS[operation].can_be_paced:
                paced = ", ".join(name for name, kind in KINDS.items() if kind.can_be_paced)
                raise Failure(f"--rate: {operation} cannot be paced", f"these can: {paced}", Exit.USAGE)
        if words["autotune"]:
            raise Failure("--rate and --autotune exclude each other", "", Exit.USAGE)
    if words["sizes"] and all(KINDS[operation].sizes == (0,) for operation in operations):
        raise Failure(f"--sizes: {operations[0]} has no sizes to choose", "", Exit.USAGE)
    duration = words["duration"] or duration
    return Settings(
        operations=operations,
        sizes=words["sizes"] or (),
        concurrency=words["concurrency"] or concurrency,
        duration=duration,
        interleave=min(duration, words["interleave"] or duration / _SLICES_COUNT),
        objects=words["objects"],
        part_bytes=words["part_size"],
        body=BodyMode(words["body"]),
        rate=words["rate"],
        autotune=words["autotune"],
        autoterm=words["autoterm"],
        keeps_objects=words["keep"],
        chosen_sizes=only,
    )


def run_bench(settings: Settings, wanted: Wanted) -> Exit:
    """Measure and report. Ends the command when something is missing."""
    before = None if wanted.compare is None else _earlier(wanted.compare)
    started_at = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    rows: list[Row] = []
    with as_failures(Unavailable), _all_targets(wanted) as targets:
        software = [(target, target.version or software_of(target)) for target in targets]
        try:
            with Progress(wanted.quiet) as progress:
                rows.extend(run_all(targets, settings, progress))
        finally:
            if rows:
                measured = measured_of(rows)
                facts = report.document_of(measured, software, _settings_facts(settings), started_at)
                _report(facts, wanted)
    _refuse_errors(measured, wanted)
    return Exit.OK if before is None else _compared(before, measured, wanted)


@contextmanager
def _all_targets(wanted: Wanted) -> Iterator[list[Target]]:
    """The local cluster first, then those that run, then those that are started for this run."""
    trust = trust_of(wanted.ca, wanted.insecure)
    sources = Sources(wanted.keys, wanted.pids, wanted.region, os.environ, trust)
    checkouts = [checkout_of(text) for text in wanted.checkouts]
    for name in wanted.beside:
        program_of(name)  # refuse before anything starts
    with ExitStack() as stack:
        targets: list[Target] = []
        if wanted.local:
            targets.append(stack.enter_context(local_target(wanted.nodes, wanted.bucket)))
        targets += [stack.enter_context(checkout_target(*each, wanted.nodes, wanted.bucket)) for each in checkouts]
        targets += [target_of(text, sources, wanted.bucket) for text in wanted.targets]
        targets += [stack.enter_context(served(text, sources, wanted.bucket)) for text in wanted.serve]
        targets += [stack.enter_context(started(name, wanted.nodes, wanted.bucket)) for name in wanted.beside]
        if not targets:
            targets = [of_directory("mys3d", data_directory(None, searches=False), wanted.bucket)]
        refuse_duplicates(targets, sources)
        yield targets


def _report(facts: report.Document, wanted: Wanted) -> None:
    echo_document(report.encode(facts).decode() if wanted.as_json else as_markdown(facts.rows))
    if wanted.out is not None:
        for path in report.write(facts, wanted.out):
            echo(f"wrote {path}", err=True)
        if not charts.has_matplotlib():
            echo("no charts: they need matplotlib, pip install 'mys3d[bench]'", err=True)


def _refuse_errors(rows: Sequence[Measured], wanted: Wanted) -> None:
    failed = [measured for measured in rows if measured.figures.errors_count]
    if not failed or wanted.allow_errors:
        return
    lines = []
    for row in [measured.row for measured in failed][:_ERRORS_TOLD_MAX]:
        what = ", ".join(f"{count} times {error}" for error, count in row.errors.items())
        lines.append(f"{row.operation} {size_text(row.size_bytes)} x {row.concurrency} on {row.target}: {what}")
    raise Failure("requests failed", "--allow-errors lets them pass", Exit.FAILED, "\n".join(lines))


def _earlier(path: Path) -> report.Document:
    try:
        return report.read(path)
    except ValueError as error:
        raise Failure(str(error), "give it the result.json of an earlier run", Exit.USAGE) from error


def _compared(before: report.Document, rows: Sequence[Measured], wanted: Wanted) -> Exit:
    found = figures.changes(before.rows, rows, wanted.tolerance)
    if not found:
        raise Failure("the two runs have no load in common", "repeat it with the same options", Exit.FAILED)
    echo(*figures.as_lines(found), err=wanted.as_json)
    return Exit.DEGRADED if any(change.is_worse for change in found) else Exit.OK


def _settings_facts(settings: Settings) -> dict[str, object]:
    facts = {name: getattr(settings, name) for name in Settings.__dataclass_fields__}
    return {name: list(value) if isinstance(value, tuple) else value for name, value in facts.items()}


class Progress:
    """A bar over all slices of a run, and sentences above it."""

    def __init__(self, is_quiet: bool) -> None:
        self._is_quiet = is_quiet
        self._stack = ExitStack()
        self._show: ShowProgress | None = None
        self._slices_count = self._begun_count = 0
        self._began = time.monotonic()

    def __enter__(self) -> "Progress":
        if not self._is_quiet:
            self._show = self._stack.enter_context(progress_display(math.inf))  # a file gets only the sentences
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._stack.close()

    def expects(self, slices_count: int) -> None:
        self._slices_count, self._began = slices_count, time.monotonic()

    def measures(self, what: str) -> None:
        done_count, total = self._begun_count, max(1, self._slices_count)
        self._begun_count += 1
        seconds = (time.monotonic() - self._began) * (total - done_count) / max(1, done_count)
        left = f", {span(seconds)} left" if done_count else ""
        if self._show is not None:
            self._show(f"{self._begun_count}/{total}{left}: {what}", done_count / total)

    def tells(self, sentence: str) -> None:
        if not self._is_quiet:
            echo(sentence, err=True)


for _name, _kind in KINDS.items():
    bench.add_command(measuring((_name,), _kind.about, (1, 32), 24.0))
bench.add_command(kill_node_command)
bench.add_command(network_command)
bench.add_command(with_only(measuring(tuple(KINDS), "all of them, shorter, in one report", (16,), 12.0)), "suite")
