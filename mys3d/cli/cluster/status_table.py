"""The output of `mys3d status` for a person.

Invariant: colour is never the only sign; every number carries its unit.
"""

import time
from collections.abc import Sequence
from dataclasses import dataclass

from rich.cells import cell_len
from rich.console import Console, ConsoleOptions, Group, RenderableType, RenderResult
from rich.text import Text

from mys3d.admin.calls import (
    ClusterStatus,
    GarbageState,
    LayoutState,
    NodeDisks,
    NodeState,
    StorageProgress,
)
from mys3d.admin.monitoring.plain_problems import PlainProblem, drive_names, plain_problems
from mys3d.admin.monitoring.summary import MountedDisk, Summary, by_name, summary_of
from mys3d.admin.transfer.import_progress import progress_line
from mys3d.cli.backup.lines import summary_line
from mys3d.cli.buckets.targets import backlog_line
from mys3d.cli.cluster.scrub import summary
from mys3d.cli.imports.lines import source_words, takeover_line
from mys3d.cli.output import escape, rich_text
from mys3d.cli.suggestions import with_data
from mys3d.health.states import DiskState
from mys3d.messages import Message
from mys3d.messages.units import counted, size, span
from mys3d.model.schedules import Task

_MARKS = {"healthy": ("●", "green"), "degraded": ("▲", "yellow"), "unavailable": ("✗", "red")}
_SEVERITIES = {"critical": ("✗", "red"), "degraded": ("▲", "yellow"), "warning": ("!", "yellow")}
_NUMBER_COLUMNS = ("TERM", "APPLIED", "LAG", "DISK FREE", "BLOBS", "MISSING")
_COLUMNS = ("NODE", "ZONE", "STATE", "RAFT", *_NUMBER_COLUMNS, "VERSION", "S3")
_VERBOSE_COLUMNS = ("RAFT", "TERM", "APPLIED", "LAG", "BLOBS", "MISSING")
_CODING_IDLE = {
    "survive-0": "survive is 0",
    "old-software": "some nodes run older software",
    "planning": "the places of the shards are being planned",
    "no-saving": "shards would save no space on these disks",
}


@dataclass(frozen=True, slots=True)
class _Table:
    """No cell is shortened, because names and paths are copied from it. A narrow terminal gets fewer columns."""

    titles: Sequence[str]
    rows: Sequence[Sequence[str]]
    numbers: Sequence[str]  # the titles of columns that are aligned to the right
    optional: Sequence[str] = ()  # those that may be left out, the least important first

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        rows = [dict(zip(self.titles, map(escape, row), strict=True)) for row in (self.titles, *self.rows)]
        widths = {title: max(cell_len(row[title]) for row in rows) for title in self.titles}
        for title in self.optional if console.is_terminal else ():  # a script counts on its columns
            if sum(widths.values()) + 2 * (len(widths) - 1) > options.max_width:
                widths.pop(title, None)
        for row in rows:
            gaps = {title: " " * (width - cell_len(row[title])) for title, width in widths.items()}
            cells = (gap + row[title] if title in self.numbers else row[title] + gap for title, gap in gaps.items())
            yield _copyable("  ".join(cells).rstrip(), "bold" if row is rows[0] else "")


def status_view(status: ClusterStatus, *, is_verbose: bool = False) -> RenderableType:
    """Return health, space, the last backup, the problems in plain words, and the disks.

    `is_verbose` shows instead each record of a problem, the tables of nodes and directories, and all work in the
    background. So does a node of the first releases, which reports too little for the plain view.
    """
    if status.is_assessed and not is_verbose:
        return _plain_view(status, summary_of(status))
    nodes, records = by_name(status), [PlainProblem(each, each.explanation) for each in status.problems]
    events = (rich_text(backlog_line(each)) for each in status.events)
    summary_lines = (_headline(status, status.sentence), *_space(status), *_problems(status, records), rich_text(""))
    tables = (_table(nodes, is_verbose), *_disks(nodes), rich_text(""))
    work = (
        *_transfers(status),
        *_removal(status),
        *_import(status),
        *events,
        _copies(status),
        *_coding(status),
        _scrubs(nodes),
        *_window(status),
        *_backups(status),
    )
    return Group(*summary_lines, *tables, *work, *(_internals(status) if is_verbose else ()))


def _plain_view(status: ClusterStatus, figures: Summary) -> RenderableType:
    used = "still counting" if figures.used_bytes is None else f"{size(figures.used_bytes)} used"
    space = rich_text(f"space: {used}, {size(figures.free_bytes or 0)} free")
    backup = _copyable(with_data(_last_backup(status, figures)))
    head = (_headline(status, figures.sentence), space, backup, *_nodes_line(status))
    moving = [rich_text(f"nodes are changing{_moving(status.layout)}")] * status.layout.in_transition
    events = (rich_text(backlog_line(each)) for each in status.events)
    work = (*moving, *_transfers(status), *_removal(status), *_import(status), *events, *_window(status))
    blank = rich_text("")
    table = (blank, _mounted_table(figures.disks, has_nodes=len(status.nodes) > 1)) if figures.disks else ()
    return Group(*head, *_problems(status, plain_problems(status)), *table, *[blank] * bool(work), *work)


def _nodes_line(status: ClusterStatus) -> list[Text]:
    """How many nodes are online, and each one that is not simply active. One active node needs no line."""
    online = f"nodes: {sum(node.reachable for node in status.nodes)} of {len(status.nodes)} online"
    others = [f"{node.name}: {state}" for node in by_name(status) if (state := _state(node)) != "active"]
    return [rich_text("; ".join((online, *others)))] if others or len(status.nodes) > 1 else []


def _last_backup(status: ClusterStatus, figures: Summary) -> str:
    last = figures.last_backup
    line = (
        "last backup: none recorded"
        if last is None
        else f"last backup: {span(last.age_seconds or 0)} ago, to {last.destination}"
    )
    if any(each.running and each.running.task is Task.BACKUP and not each.metadata for each in status.backups):
        return f"{line}; one is running"
    if figures.has_backup_schedule:
        return line if last else f"{line} yet, and one is scheduled"
    return f"{line}; to schedule backups: mys3d backup schedule set TO"


def _mounted_table(disks: Sequence[MountedDisk], *, has_nodes: bool) -> _Table:
    """USED is a share, so that the view has only one figure of free space."""
    has_errors = any(each.errors_count for each in disks)
    numbers, rows = ("SIZE", "USED", *["ERRORS"] * has_errors), []
    for each in disks:
        space = ("-", "-") if each.used_percent is None else (size(each.size_bytes), f"{each.used_percent} %")
        rows.append((*[each.node] * has_nodes, each.name, each.state, *space, *[str(each.errors_count)] * has_errors))
    return _Table((*["NODE"] * has_nodes, "DISK", "STATE", *numbers), rows, numbers)


def _copyable(line: str, style: str = "") -> Text:
    """A line break of ours would end a command that is copied."""
    text = rich_text(line, style)
    text.no_wrap, text.overflow = True, "ignore"
    return text


def _headline(status: ClusterStatus, sentence: Message) -> Text:
    mark, colour = _MARKS.get(status.health, ("?", "red"))
    writable = "yes" if status.writable else "no"
    health = rich_text(f"{mark} {status.health}", colour)
    return rich_text("").append(health).append(rich_text(f"   writable: {writable}   {sentence}"))


def _table(nodes: Sequence[NodeState], is_verbose: bool) -> _Table:
    titles = [title for title in _COLUMNS if is_verbose or title not in _VERBOSE_COLUMNS]
    titles += ["MACHINE"] if any(node.machine for node in nodes) else []
    rows = [[_cell(cells.get(title)) for title in titles] for cells in map(_row, nodes)]
    return _Table(titles, rows, _NUMBER_COLUMNS)


def _state(node: NodeState) -> str:
    state = f"{node.state} witness" if node.is_witness else node.state
    state += "" if node.reachable else ", not reachable"
    state += ", not serving" if node.reachable and node.serving is False else ""
    return state + (", rows differ" if node.rows_differ else "")


def _row(node: NodeState) -> dict[str, object]:
    """The cells that are known, by the title of their column."""
    cells: dict[str, object] = {"NODE": node.name, "ZONE": node.zone, "STATE": _state(node), "S3": node.s3}
    cells["MACHINE"] = node.machine or None
    if not node.reachable:
        return cells | {"RAFT": "learner" if node.role == "learner" else "follower"}  # a leader always answers
    cells |= {"RAFT": "leader ★" if node.role == "leader" else node.role, "VERSION": node.version}
    cells |= {"TERM": node.term, "APPLIED": node.applied_index, "LAG": node.lag}
    if node.is_witness:
        return cells
    disk = node.disk
    free = f"{size(disk.free_bytes)} of {size(disk.size_bytes)}"
    return cells | {"DISK FREE": free, "BLOBS": disk.blobs_count, "MISSING": node.blobs_missing}


def _disks(nodes: Sequence[NodeState]) -> list[RenderableType]:
    """The row of a node says all about a single disk that is well. Releases up to 0.2 report no disks."""
    listed = [
        node
        for node in nodes
        if len(disks := node.disks) > 1 or any(each.state != "ok" or each.errors_count for each in disks)
    ]
    return [rich_text(""), disks_table(listed)] if listed else []


def disks_table(nodes: Sequence[NodeState | NodeDisks]) -> RenderableType:
    """One row for each disk of these nodes. Directories with the same number under DISK fail together."""
    has_classes = len({each.disk_class for node in nodes for each in node.disks if each.state != "offline"}) > 1
    has_shards = any(each.shards_count for node in nodes for each in node.disks)
    has_drives = any(each.drives for node in nodes for each in node.disks)
    numbers, rows = ("FREE", "BLOBS", *["SHARDS"] * has_shards, "ERRORS"), []
    for node in nodes:
        names = list(dict.fromkeys(each.disk or each.path for each in node.disks))
        for each in node.disks:
            number = str(1 + names.index(each.disk or each.path))
            named = (node.name, number, each.path, *([each.disk_class or "-"] if has_classes else []))
            drives = "; ".join(map(str, drive_names(each.drives))) or "-"
            rows.append((*named, *_disk_cells(each, has_shards), *[drives] * has_drives))
    titles = ("NODE", "DISK", "PATH", *["CLASS"] * has_classes, "STATE", "METADATA", *numbers, *["DRIVE"] * has_drives)
    return _Table(titles, rows, numbers, ("SHARDS", "BLOBS", "METADATA", "DRIVE"))


def _disk_cells(disk: DiskState, has_shards: bool) -> list[str]:
    is_known = disk.size_bytes > 0
    counts = (disk.blobs_count, disk.shards_count) if has_shards else (disk.blobs_count,)
    return [
        disk.state,
        {"none": "-", "current": "yes"}.get(disk.metadata, disk.metadata),
        f"{size(disk.free_bytes)} of {size(disk.size_bytes)}" if is_known else "-",
        *(str(count) if is_known and disk.holds_blobs else "-" for count in counts),
        str(disk.errors_count),
    ]


def _problems(status: ClusterStatus, problems: Sequence[PlainProblem]) -> list[Text]:
    """Two lines for each: what is wrong, and what to do. Releases up to 0.2 report none."""
    if not status.is_assessed:
        return [rich_text("this node runs older software, which lists no problems: upgrade and restart it")]
    lines = []
    for problem in problems:
        (text, risk, remedy), since = problem.explanation, problem.record.since
        mark, colour = _SEVERITIES.get(problem.severity, ("?", "red"))
        age = f" (for {span(time.time() - since / 1000)})" if since else ""
        line = rich_text(f"{mark} {problem.severity}{age}: ", colour)
        lines.append(line.append(rich_text(f"{text} {risk}".rstrip())))
        lines.append(_copyable(f"    {with_data(str(remedy))}"))
    return [rich_text(""), *lines] if lines else []


def _transfers(status: ClusterStatus) -> list[Text]:
    return [rich_text(str(each.sentence)) for each in status.transfers]


def _removal(status: ClusterStatus) -> list[Text]:
    lines = waiting_lines(status.disk_removal) if status.disk_removal else ()
    return [_copyable(with_data(f"disk removal {line}")) for line in lines]


def waiting_lines(progress: StorageProgress) -> list[str]:
    """Return one line for each step in progress, and one for each reason why the change is blocked."""
    work = [f"in progress: {each}" for each in progress.waits_for]
    return work + [f"blocked: {each}" for each in progress.obstacles]


def _import(status: ClusterStatus) -> list[Text]:
    job = status.running_import
    running = [] if job is None else [rich_text(f"import from {source_words(job)}, {progress_line(job)}")]
    is_shown = (takeover := status.takeover) is not None and (takeover.minio_bytes or not takeover.is_complete)
    return [*running, *([_copyable(with_data(takeover_line(takeover)))] if takeover and is_shown else [])]


def _space(status: ClusterStatus) -> list[Text]:
    if (space := status.space) is None:
        return []
    stored = "still counting" if space.stored_bytes is None else f"{size(space.stored_bytes)} stored"
    reclaimable = f", at least {size(space.reclaimable_bytes)} reclaimable" if space.reclaimable_bytes else ""
    small_bytes = space.usable_small_bytes
    small = (
        ""
        if small_bytes is None or small_bytes == space.usable_bytes
        else f" ({size(small_bytes)} for objects of up to 512 KiB)"
    )
    return [rich_text(f"space: {stored}, {size(space.usable_bytes)} usable free{small}{reclaimable}")]


def _backups(status: ClusterStatus) -> list[Text]:
    """Releases up to 0.2 do not report them."""
    if not status.is_assessed:
        return []
    lines = [summary_line(each, time.time()) for each in status.backups]
    return [rich_text(line) for line in lines or ["backups: none is scheduled or recorded"]]


def _cell(number: object) -> str:
    return "-" if number is None else str(number)


def _copies(status: ClusterStatus) -> Text:
    copies, layout = status.copies, status.layout
    target = copies.target
    blob = "every uncoded blob" if status.coding is not None and status.coding.coded_blobs else "every blob"
    wanted = f"{target} {'copy' if target == 1 else 'copies'} of {blob} wanted"
    text = f"{wanted}, {copies.missing_blobs} under-replicated"
    if (per_node := status.copies_per_node) > 1:
        reported = (node.disk_copies for node in status.nodes if node.disk_copies and not node.is_witness)
        least = min((each.least_count for each in reported), default=1)
        text = f"{target * per_node} copies of {blob} wanted, on {per_node} disks of each node"
        text += (
            f", {copies.missing_blobs} under-replicated"
            if least >= per_node
            else f"; some are on only {least}, or not checked yet"
        )
    return rich_text(f"{text}{_moving(layout)}")


def _coding(status: ClusterStatus) -> list[Text]:
    """One line for the code, and one for each kind of work in progress."""
    coding = status.coding
    if coding is None:
        return []
    data_count, parity_count = coding.data_shards, coding.parity_shards
    clauses = [] if coding.is_on else ["off"]
    if coding.coded_blobs or coding.goal == "shards":
        missing_count = coding.shards_missing + coding.shards_away - coding.shards_rebuilt
        missing = f"{'about ' if coding.shards_away else ''}{counted(missing_count, 'shard')} missing"
        clauses.append(f"{data_count}+{parity_count}, {size(coding.coded_bytes)} coded, {missing}")
    lines = [f"erasure coding: {'; '.join(clauses) or 'on'}"]
    if coding.idle:
        why = _CODING_IDLE.get(coding.idle, coding.planning_obstacle)
        lines.append(f"    new data keeps its copies, because {why}")
    if coding.bytes_to_convert:
        left = f"{'at least ' if coding.is_counting else ''}{size(coding.bytes_to_convert)} left"
        done = "" if coding.conversion_percent is None else f"{coding.conversion_percent} % done, "
        is_waiting = coding.goal == "shards" and coding.shards_away and not coding.moving_partitions
        conversions = (node.duties.get("conversion") for node in status.nodes)
        is_waiting = is_waiting or any(work is not None and work.awaits_window for work in conversions)
        lines.append(f"    {'waiting to convert' if is_waiting else 'converting'} to {coding.goal}: {done}{left}")
    if coding.moving_partitions:
        left = f"{counted(coding.moving_partitions, 'partition')} and about {size(coding.bytes_to_move)} left"
        code = f"{data_count}+{coding.target_parity_shards}"
        lines.append(f"    rebalancing to {code}: {left}, waits for {', '.join(coding.waits_for)}")
    return [rich_text(line) for line in lines]


def _moving(layout: LayoutState) -> str:
    """A node of an earlier release reports no progress."""
    progress = layout.progress
    if not layout.in_transition or progress is None:
        return "; moving" if layout.in_transition else ""
    waits_for = f", waits for {', '.join(progress.waits_for)}" if progress.waits_for else ""
    return f"; moving: about {progress.percent} %{waits_for}"


def _scrubs(nodes: Sequence[NodeState]) -> Text:
    reports = [node.scrub for node in nodes if node.scrub is not None]
    return rich_text(summary(reports, time.time()))


def _window(status: ClusterStatus) -> list[Text]:
    return [] if status.window is None else [_copyable(with_data(str(status.window.sentence)))]


def _internals(status: ClusterStatus) -> list[Text]:
    cluster = rich_text(f"cluster {status.cluster.id[:8]}, layout {status.layout.epoch}")
    return [_garbage(status.garbage), cluster]


def _garbage(garbage: GarbageState) -> Text:
    ago = garbage.walked_ago_seconds
    when = "not looked at by all nodes yet" if ago is None else f"looked at within {ago} s"
    return rich_text(f"garbage: {counted(garbage.blobs_count, 'blob')}, {size(garbage.bytes_count)}, {when}")
