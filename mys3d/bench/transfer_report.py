"""The report of large transfers on a network: a table, JSON and one page.        Floor: bench. Called by: cli.

Link utilisation is the average throughput of a load divided by the bandwidth of the port. The JSON keeps each round.
"""

import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from mys3d.bench import report
from mys3d.bench.measure import histogram_of
from mys3d.bench.transfers import Turn

FORMAT: Final = 1
HEADS: Final = (
    "nodes",
    "load",
    "target",
    "share of the port",
    "at the last answer",
    "MB/s",
    "p50 ms",
    "p99 ms",
    "sent by each node",
    "late copies",
    "repaired",
    "CPU ms/MB",
)
_LEFT: Final = ("load", "target", "sent by each node")
_NOTE: Final = (
    "*share of the port*: bytes of objects over the rate of one port [slowest and fastest round]; headers leave 0.956 "
    "at most. An upload to mys3d counts until all copies are durable, an upload to another store until its last "
    "answer. *sent by each node*: bytes that left its port for each byte of an object; the first node serves the "
    "client. *CPU*: of all servers, until the last answer."
)


def rows_of(turns: Sequence[Turn], bits_per_second: int) -> list[list[str]]:
    """A row for each number of nodes, load and target, in the order of HEADS."""
    groups: dict[tuple[int, str, str], list[Turn]] = {}
    for turn in turns:
        groups.setdefault((len(turn.sent_bytes), turn.load, turn.target), []).append(turn)
    return [[*map(str, key), *_figures(group, bits_per_second / 8)] for key, group in groups.items()]


def _figures(turns: Sequence[Turn], port_bytes_per_second: float) -> list[str]:
    body_bytes = sum(turn.body_bytes for turn in turns)
    rate = body_bytes / sum(turn.seconds for turn in turns)
    shares = [turn.body_bytes / turn.seconds / port_bytes_per_second for turn in turns]
    spread = f" [{min(shares):.2f}, {max(shares):.2f}]" if len(turns) > 1 else ""
    latencies = histogram_of(value for turn in turns for value in turn.latencies)
    completions = [turn.completion for turn in turns if turn.completion is not None]
    return [
        f"{rate / port_bytes_per_second:.2f}{spread}",
        f"{body_bytes / sum(turn.answered_seconds for turn in turns) / port_bytes_per_second:.2f}",
        f"{rate / 1e6:,.1f}",
        f"{latencies.percentile(50):,.0f}",
        f"{latencies.percentile(99):,.0f}",
        " ".join(f"{sum(turn.sent_bytes[node] for turn in turns) / body_bytes:.2f}" for node in turns[0].sent_bytes),
        str(sum(each.late_count for each in completions)) if completions else "-",
        str(sum(each.repaired_count for each in completions)) if completions else "-",
        f"{sum(turn.cpu_seconds for turn in turns) * 1e9 / body_bytes:.1f}",
    ]


def as_markdown(turns: Sequence[Turn], bits_per_second: int) -> str:
    return "\n".join([*report.markdown_table(HEADS, _LEFT, rows_of(turns, bits_per_second)), "", _NOTE, ""])


def result_of(turns: Sequence[Turn], settings: Mapping[str, object], versions: Mapping[str, str]) -> bytes:
    """The content of result.json."""
    return report.encode(
        {"format": FORMAT, "machine": _machine(), "settings": settings, "targets": versions, "turns": turns}
    )


def _machine() -> dict[str, str | int]:
    return report.machine() | {"python": sys.version.split()[0]}


def write(
    turns: Sequence[Turn],
    bits_per_second: int,
    settings: Mapping[str, object],
    versions: Mapping[str, str],
    folder: Path,
) -> list[Path]:
    """Write all files into a folder, which is created, and return their paths."""
    machine, result = _machine(), result_of(turns, settings, versions)
    table = report.table_of(HEADS, rows_of(turns, bits_per_second))
    sections = [
        report.facts_of(machine),
        report.section_of("Targets", report.facts_of(versions)),
        report.section_of("All figures", table, report.paragraph_of(report.plain(_NOTE))),
        report.section_of("Settings", report.facts_of(settings)),
    ]
    page = report.page_of(f"mys3d bench network: {', '.join(versions)}", sections, result)
    files = {
        "result.json": result,
        "table.md": as_markdown(turns, bits_per_second).encode(),
        "report.html": page.encode(),
    }
    return report.write_files(files, folder)
