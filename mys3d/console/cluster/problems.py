"""The problems of a status in the reader's language, each with the button that helps.

Invariant: a button leads to a call among the remedies of its problem, so it is offered only where that works.
"""

from dataclasses import dataclass
from urllib.parse import urlencode

from mys3d.admin.calls import ClusterStatus
from mys3d.admin.monitoring.plain_problems import PlainProblem, plain_problems
from mys3d.console.frame.drawing import say
from mys3d.console.frame.words import translate
from mys3d.messages import Remedy
from mys3d.model.problems import Kind, Problem, Severity

_ADD = ("nodes?open=add", "Add a node")
_TARGETS = ("targets", "Open event targets")
_BACKUPS = ("backups", "Open backups")
_IMPORT = ("imports", "Open the import")
_NODES = ("nodes", "Open nodes and disks")
# The page on which a kind of problem is watched and mended.
_PAGES: dict[str, tuple[str, str]] = {
    Kind.BACKUP_FAILS: _BACKUPS,
    Kind.BACKUP_OVERDUE: _BACKUPS,
    Kind.BACKUP_UNVERIFIED: _BACKUPS,
    Kind.EVENTS_BACKLOG: _TARGETS,
    Kind.EVENTS_DROPPED: _TARGETS,
    Kind.EVENTS_FAIL: _TARGETS,
    Kind.IMPORT_BLOCKED: _IMPORT,
    Kind.IMPORT_DIFFERS: _IMPORT,
    Kind.IMPORT_UNCONFIRMED: _IMPORT,
    Kind.LIFECYCLE_PAUSED: _IMPORT,
    Kind.REPLICATION_FAILS: ("replication", "Open replication"),
    Kind.SHARDS_UNREADABLE: _NODES,
    Kind.SURVIVE_UNMET: _NODES,
    Kind.TARGETS_PAUSED: _TARGETS,
    Kind.TOO_FEW_DISKS: _NODES,
    Kind.UNPROTECTED: _NODES,
}
_CODING_IDLE = {
    "survive-0": "Erasure coding is on, but has no effect while the fault tolerance is 0.",
    "old-software": "Erasure coding is on, and begins when all nodes are upgraded.",
    "blocked": "Erasure coding is on, but new data keeps its copies for now: {reason}.",
    "planning": "Erasure coding is on, and begins when the places of the shards are planned.",
    "no-saving": "Erasure coding is on, but would save no space on these disks. New data keeps its copies.",
}


@dataclass(frozen=True, slots=True)
class Notice:
    """Commands stand in backticks. `page`: empty: there is no button."""

    text: str
    remedy: str = ""
    page: str = ""
    button: str = ""
    is_critical: bool = False
    since: int = 0
    is_problem: bool = False  # False: it only informs


def notices_of(status: ClusterStatus, language: str) -> list[Notice]:
    """The most urgent first."""
    notices = [_notice(problem, language) for problem in plain_problems(status)]
    if len(status.nodes) == 1:
        text = "This cluster has one node: when that machine is lost, everything is lost."
        notices.append(Notice(translate(language, text, {}), "", *_ADD))
    if status.layout.progress is not None:
        text = "Copies move to other nodes: about {percent} % is done."
        notices.append(Notice(translate(language, text, {"percent": status.layout.progress.percent})))
    if status.coding is not None and status.coding.idle:
        values: dict[str, object] = {"reason": say(language, status.coding.planning_obstacle)}
        notices.append(Notice(translate(language, _CODING_IDLE[status.coding.idle], values)))
    if (job := status.running_import) is not None:
        text = translate(language, "An import from {source} is running.", {"source": job.address})
        notices.append(Notice(text, "", *_IMPORT))
    return notices


def _notice(plain: PlainProblem, language: str) -> Notice:
    text, risk, remedy = (say(language, each) for each in plain.explanation)
    problem, is_critical = plain.record, plain.severity is Severity.CRITICAL
    return Notice(f"{text} {risk}".rstrip(), remedy, *_button(problem), is_critical, problem.since, is_problem=True)


def _button(problem: Problem) -> tuple[str, str]:
    for remedy in problem.remedies:
        match remedy:
            case Remedy("depart", {"act": "replace", "node": node}):
                return f"plan?{urlencode({'node': node, 'act': 'replace'})}", "Replace it"
            case Remedy("token", {"replace": _}):
                return _NODES
            case Remedy("token"):
                return ("nodes?open=witness", "Add a witness") if problem.kind == Kind.NO_WITNESS else _ADD
    return _PAGES.get(problem.kind, _NODES if "node" in problem.values else ("", ""))
