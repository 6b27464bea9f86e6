"""The report of a run: JSON, a table, charts, and one page with all of it.        Floor: bench. Called by: cli.

Law: whatever is missing for charts, the figures are written. The JSON of an older run is either read whole or refused
by name; its format is numbered. In the table an interval stands beside each figure that has one, and a mark beside each
figure that says less than it seems to. The page loads nothing, and every word that came from outside is escaped.
"""

import base64
import html
import os
import platform
import sys
from collections.abc import Container, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Final

import msgspec

from mys3d import __version__
from mys3d.bench.charts import chart_of, has_matplotlib
from mys3d.bench.figures import BOUND_SHARE, Estimate, Figures, Measured
from mys3d.bench.sizes import size_text
from mys3d.bench.target import Target

FORMAT: Final = 2
HEADS: Final = (
    "operation",
    "size",
    "conc",
    "target",
    "ops/s",
    "MB/s",
    "p50 ms",
    "p90 ms",
    "p99 ms",
    "servers us",
    "client us",
    "x first",
    "CPU x first",
    "MiB",
    "errors",
)
PART_HEADS: Final = ("operation", "size", "conc", "target", "part", "requests", "p50 ms", "p90 ms", "p99 ms")
_LEFT: Final = ("operation", "target", "part")
BOUND_NOTE: Final = (
    f"\\* more than {BOUND_SHARE:.0%} of what the generator reaches with a server that does nothing: "
    "the target may do more."
)
_BEHIND_NOTE: Final = "† requests were due and could not be sent: the rate is more than this target takes."
_COLUMNS_NOTE: Final = (
    "[95 % interval]; *servers us*: CPU for each request of all processes of the target together; *client us*: of the "
    "generator; *x first*: against the first target, in the same rounds; *MiB*: memory of all its processes."
)
_STYLE: Final = """
:root { color-scheme: light dark; --line: #8884; --soft: #8881; }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 76rem; margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.5rem; margin-bottom: 0; } h2 { font-size: 1.15rem; margin-top: 2.5rem; }
.scroll { overflow-x: auto; }
table { border-collapse: collapse; font-variant-numeric: tabular-nums; font-size: .85rem; }
th, td { padding: .25rem .6rem; border-bottom: 1px solid var(--line); text-align: right; white-space: nowrap; }
th:first-child, td:first-child, .facts td { text-align: left; }
tbody tr:nth-child(even) { background: var(--soft); }
img { max-width: 100%; background: white; border: 1px solid var(--line); }
pre { background: var(--soft); padding: .8rem; overflow-x: auto; font-size: .8rem; }
.good { color: #107c41; font-weight: 600; } .bad { color: #c50f1f; font-weight: 600; }
"""
_METHOD: Final = (
    "All targets got the same load in turns within the same minutes (A B, B A, ...). An interval holds 95 % of what "
    "the slices of the run give when they are drawn again at random. The generator is one process; what it reaches "
    "with a server that does nothing was measured before each load. One percent of the downloaded bodies were compared."
)


class TargetFacts(msgspec.Struct, frozen=True):
    """A target as the report shows it, never with its keys."""

    name: str
    endpoints: list[str]
    servers: list[str]  # processes whose CPU was counted
    software: str  # what it calls itself, if it does


class Document(msgspec.Struct, frozen=True):
    """One run."""

    format: int
    started_at: str
    machine: dict[str, str | int]
    software: dict[str, str]
    settings: dict[str, object]
    targets: list[TargetFacts]
    rows: list[Measured]


def document_of(
    rows: list[Measured],
    targets: Sequence[tuple[Target, str]],
    settings: dict[str, object],
    started_at: str,
) -> Document:
    """`targets`: each with what it calls itself."""
    facts = [
        TargetFacts(target.name, [target.url_of(endpoint) for endpoint in target.endpoints], list(target.pids), words)
        for target, words in targets
    ]
    software = {"mys3d": __version__, "python": sys.version.split()[0]}
    return Document(FORMAT, started_at, machine(), software, settings, facts, rows)


def machine() -> dict[str, str | int]:
    """What this machine is."""
    return {
        "cpu": _cpu_model(),
        "cpus": os.cpu_count() or 0,
        "memory_gib": os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") >> 30,
        "kernel": f"{platform.system()} {platform.release()}",
        "architecture": platform.machine(),
    }


def encode(document: object) -> bytes:
    """As JSON for people and programs."""
    return msgspec.json.format(msgspec.json.encode(document), indent=1) + b"\n"


def read(path: Path) -> Document:
    """Read the JSON of an earlier run. Raises ValueError naming the file, OSError."""
    text = path.read_bytes()
    try:
        found = msgspec.json.decode(text, type=dict[str, object])
        if found.get("format") != FORMAT:
            raise ValueError(f"expected format {FORMAT}, found {found.get('format')}")
        return msgspec.json.decode(text, type=Document)
    except (ValueError, msgspec.MsgspecError) as error:
        raise ValueError(f"{path} is not a result of mys3d bench: {error}") from error


def _cpu_model() -> str:
    for line in Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            return line.partition(":")[2].strip()
    return platform.processor() or "unknown"


def as_markdown(rows: Sequence[Measured]) -> str:
    """The whole table, what its marks mean, and the parts of mixed loads."""
    lines = [*markdown_table(HEADS, _LEFT, map(cells, rows)), "", *notes(rows)]
    if parts := part_rows(rows):
        lines += ["", *markdown_table(PART_HEADS, _LEFT, parts)]
    return "\n".join(lines) + "\n"


def part_rows(rows: Sequence[Measured]) -> list[list[str]]:
    """The latency of each kind of request in loads that have several, in the order of PART_HEADS."""
    return [
        [*cells(measured)[:4], kind, f"{times.count:,}", *(f"{times.percentile(share):.2f}" for share in (50, 90, 99))]
        for measured in rows
        for kind, times in measured.row.latencies.items()
        if kind != measured.row.operation
    ]


def markdown_table(heads: Sequence[str], left: Container[str], rows: Iterable[Sequence[str]]) -> list[str]:
    """The lines of a table. The columns named in `left` are aligned left, the others right."""
    rule = "|".join("---" if head in left else "--:" for head in heads)
    return [f"| {' | '.join(heads)} |", f"|{rule}|", *(f"| {' | '.join(row)} |" for row in rows)]


def notes(rows: Sequence[Measured]) -> list[str]:
    found = [_COLUMNS_NOTE]
    if any(measured.figures.is_generator_bound for measured in rows):
        found += ["", BOUND_NOTE]
    if any(measured.figures.unsent_count for measured in rows):
        found += ["", _BEHIND_NOTE]
    return found


def plain(text: str) -> str:
    """The same words without markdown."""
    return "*".join(part.replace("*", "") for part in text.split("\\*"))


def cells(measured: Measured) -> list[str]:
    """One line, in the order of HEADS."""
    row, figures = measured.row, measured.figures
    mark = ("\\*" if figures.is_generator_bound else "") + ("†" if figures.unsent_count else "")
    memory = max((slice_.server_resident_bytes for slice_ in row.slices), default=0)
    servers = figures.server_us_per_request
    return [
        row.operation,
        size_text(row.size_bytes),
        str(row.concurrency) + (f" @ {row.rate:g}/s" if row.rate else ""),
        row.target,
        figure(figures.ops_per_second) + mark,
        f"{figures.mb_per_second:,.1f}",
        f"{figures.p50_ms:.2f}",
        f"{figures.p90_ms:.2f}",
        f"{figures.p99_ms:.2f}",
        "-" if servers is None else figure(servers),
        f"{figures.client_us_per_request.value:,.0f}",
        "1" if figures.pace_against_first is None else figure(figures.pace_against_first, 2),
        _against(figures),
        f"{memory >> 20:,}" if memory else "-",
        str(figures.errors_count),
    ]


def _against(figures: Figures) -> str:
    if figures.pace_against_first is None:
        return "1"
    return "-" if figures.cost_against_first is None else figure(figures.cost_against_first, 2)


def figure(estimate: Estimate, digits: int = 0) -> str:
    """A figure with its interval, if it has one."""
    if estimate.low is None or estimate.high is None:
        return f"{estimate.value:,.{digits}f}"
    return f"{estimate.value:,.{digits}f} [{estimate.low:,.{digits}f}, {estimate.high:,.{digits}f}]"


def page_of(title: str, sections: Sequence[str], result: bytes) -> str:
    """The whole page; sections are HTML already, `result` is the JSON that is kept in it."""
    # In a script element only "</" and "<!--" end the text; JSON may write "<" differently.
    kept = result.decode().replace("<", r"\u003c")
    return "\n".join(
        [
            "<!doctype html>",
            '<html lang="en"><head><meta charset="utf-8">',
            '<meta name="viewport" content="width=device-width, initial-scale=1">',
            f"<title>{html.escape(title)}</title><style>{_STYLE}</style></head><body>",
            f"<h1>{html.escape(title)}</h1>",
            *sections,
            f'<script type="application/json" id="result">{kept}</script>',
            "</body></html>",
            "",
        ]
    )


def facts_of(facts: Mapping[str, object]) -> str:
    rows = [[name.replace("_", " "), _text(value)] for name, value in facts.items()]
    return '<table class="facts"><tbody>' + "".join(map(_row, rows)) + "</tbody></table>"


def table_of(heads: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    head = "".join(f"<th>{html.escape(word)}</th>" for word in heads)
    body = "".join(map(_row, rows))
    return f'<div class="scroll"><table><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table></div>'


def section_of(title: str, *parts: str) -> str:
    return f"<h2>{html.escape(title)}</h2>\n" + "\n".join(parts)


def paragraph_of(text: str, kind: str = "") -> str:
    mark = f' class="{html.escape(kind)}"' if kind else ""
    return f"<p{mark}>{html.escape(text)}</p>"


def picture_of(png: bytes, words: str) -> str:
    data = base64.b64encode(png).decode()
    return f'<img alt="{html.escape(words)}" src="data:image/png;base64,{data}">'


def _row(cells: Sequence[str]) -> str:
    return "<tr>" + "".join(f"<td>{html.escape(cell)}</td>" for cell in cells) + "</tr>"


def _text(value: object) -> str:
    return ", ".join(map(str, value)) if isinstance(value, list | tuple) else str(value)


def write(document: Document, folder: Path) -> list[Path]:
    """Write all files into a folder, which is made; return their paths."""
    charts = _charts(document) if has_matplotlib() else {}
    files = {"result.json": encode(document), "table.md": as_markdown(document.rows).encode()}
    files |= {f"{name}.png": png for name, png in charts.items()}
    files["report.html"] = _page(document, charts).encode()
    return write_files(files, folder)


def write_files(files: Mapping[str, bytes], folder: Path) -> list[Path]:
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (folder / name).write_bytes(content)
    return [folder / name for name in files]


def _operations(document: Document) -> list[str]:
    return list(dict.fromkeys(measured.row.operation for measured in document.rows))


def _charts(document: Document) -> dict[str, bytes]:
    return {
        name: chart_of(name, [measured for measured in document.rows if measured.row.operation == name])
        for name in _operations(document)
    }


def _page(document: Document, charts: Mapping[str, bytes]) -> str:
    names = [target.name for target in document.targets]
    sections = [facts_of({"began": document.started_at, **document.machine, **document.software})]
    targets = [
        [target.name, ", ".join(target.endpoints), target.software, ", ".join(target.servers)]
        for target in document.targets
    ]
    sections.append(section_of("Targets", table_of(("name", "at", "says it is", "processes"), targets)))
    paragraphs = [paragraph_of(plain(note)) for note in notes(document.rows) if note]
    rows = [[plain(cell) for cell in cells(measured)] for measured in document.rows]
    sections.append(section_of("All figures", table_of(HEADS, rows), *paragraphs))
    if parts := part_rows(document.rows):
        sections.append(section_of("Latency of each kind of request", table_of(PART_HEADS, parts)))
    sections += [section_of(name, picture_of(png, f"charts of {name}")) for name, png in charts.items()]
    sections.append(section_of("Method", paragraph_of(_METHOD), facts_of(document.settings)))
    return page_of(f"mys3d bench: {', '.join(names)}", sections, encode(document))
