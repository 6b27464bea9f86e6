"""The output of `mys3d status` for a person.        Floor: top (pure). Called by: status.

Law: colour is never the only sign; every number carries its unit.
"""

import time
from collections import Counter
from typing import Any

from rich.console import Group, RenderableType
from rich.table import Table
from rich.text import Text

from mys3d.cli.output import rich_text
from mys3d.cli.scrub import summary
from mys3d.cli.targets import backlog_line
from mys3d.model.units import size

_MARKS = {"healthy": ("●", "green"), "degraded": ("▲", "yellow"), "unavailable": ("✗", "red")}


def status_view(status: dict[str, Any]) -> RenderableType:
    """Return the headline, one row per node, and the lines about upgrades, troubles, garbage, copies and scrubs."""
    nodes = sorted(status["nodes"], key=lambda node: (len(node["name"]), node["name"]))
    first = map(
        rich_text, [*_upgrades(status), *_twins(nodes), *_troubles(nodes), *map(backlog_line, status.get("events", ()))]
    )
    lines = (*first, _garbage(status["garbage"]), _copies(status), _scrubs(nodes))
    return Group(_headline(status), _table(nodes), *lines)


def _headline(status: dict[str, Any]) -> Text:
    mark, colour = _MARKS.get(status["health"], ("?", "red"))
    writable = "yes" if status["writable"] else "no"
    text = rich_text(f"cluster {status['cluster']['id'][:8]}  ")
    text.append(rich_text(f"{mark} {status['health']}", colour))
    return text.append(rich_text(f"   writable: {writable}   {status['sentence']}"))


def _table(nodes: list[dict[str, Any]]) -> Table:
    table = Table(box=None, pad_edge=False, header_style="bold")
    for title in ("NODE", "ZONE", "STATE", "RAFT"):
        table.add_column(title, no_wrap=True)
    for title in ("TERM", "APPLIED", "LAG", "DISK FREE", "BLOBS", "MISSING"):
        table.add_column(title, justify="right", no_wrap=True)
    for title in ("VERSION", "S3"):
        table.add_column(title, no_wrap=True)
    for node in nodes:
        table.add_row(*map(rich_text, _row(node)))
    return table


def _row(node: dict[str, Any]) -> list[str]:
    state = node["state"] if node["reachable"] else f"{node['state']}, not reachable"
    state += ", rows differ" if node.get("rows_differ") else ""
    role = "leader ★" if node["role"] == "leader" else str(node["role"])
    if not node["reachable"]:
        role = "learner" if node["role"] == "learner" else "follower"  # a leader always answers
        return [node["name"], node["zone"], state, role, *["-"] * 7, node["s3"]]
    disk = node["disk"]
    free = f"{size(disk['free_bytes'])} of {size(disk['size_bytes'])}"
    numbers = [node["term"], node["applied_index"], node["lag"], free, disk["blobs_count"], node["blobs_missing"]]
    return [
        node["name"],
        node["zone"],
        state,
        role,
        *(_cell(number) for number in numbers),
        node["version"],
        node["s3"],
    ]


def _upgrades(status: dict[str, Any]) -> list[str]:
    """A node of the first release does not report which nodes run older software."""
    names = status.get("to_upgrade", ())
    return [f"still to be upgraded: {', '.join(sorted(names))}"] if names else []


def _twins(nodes: list[dict[str, Any]]) -> list[str]:
    """The first release let nodes with equal names join."""
    shared = sorted(name for name, count in Counter(node["name"] for node in nodes).items() if count > 1)
    return [f"several nodes are called {name}: start one of them with --name NAME" for name in shared]


def _troubles(nodes: list[dict[str, Any]]) -> list[str]:
    """One line for each node and directory with a problem, and what to do about it."""
    lines = []
    for node in nodes:
        if not node["reachable"]:
            lost = f"if it is lost for good: mys3d remove {node['name']}"
            lines.append(f"{node['name']}  does not answer: start it, or see whether its network is up; {lost}")
        for directory in (node["disk"] or {}).get("directories", []):
            lines += [f"{node['name']}  {directory['path']}: {trouble}" for trouble in _troubles_of(directory)]
    return lines


def _troubles_of(directory: dict[str, Any]) -> list[str]:
    troubles = []
    if directory["offline"]:
        troubles.append(f"offline: {directory['offline']}")
    elif not directory["is_writable"]:
        troubles.append(_fullness(directory))
    if directory["damages_count"]:
        troubles.append(f"{directory['damages_count']} blobs found damaged since its start")
    if directory["unreadable_volumes_count"]:
        troubles.append(f"{directory['unreadable_volumes_count']} volumes cannot be read and are kept for a rescue")
    return troubles


def _fullness(directory: dict[str, Any]) -> str:
    """Why a directory takes no new blobs. A node of the first release reports no capacity."""
    goes_on = "reads and deletes go on"
    spare = directory.get("spare_bytes")
    if spare is not None and spare < directory["free_bytes"]:
        return f"holds as much as its configured capacity allows: raise it, delete objects or join a node; {goes_on}"
    free = size(directory["free_bytes"])
    return f"full: {free} free, nothing is written until there is more: free some, or join a node; {goes_on}"


def _cell(number: object) -> str:
    return "-" if number is None else str(number)


def _copies(status: dict[str, Any]) -> Text:
    copies, layout = status["copies"], status["layout"]
    target = copies["target"]
    text = f"{target} {'copy' if target == 1 else 'copies'} of every blob wanted, {copies['missing_blobs']} missing"
    return rich_text(f"{text}; layout {layout['epoch']}{_moving(layout)}")


def _moving(layout: dict[str, Any]) -> str:
    """A node of an earlier release reports no progress."""
    progress = layout.get("progress")
    if not layout["in_transition"] or progress is None:
        return ", moving" if layout["in_transition"] else ""
    waits_for = f", waits for {', '.join(progress['waits_for'])}" if progress["waits_for"] else ""
    return f", moving: about {progress['percent']} %{waits_for}"


def _scrubs(nodes: list[dict[str, Any]]) -> Text:
    reports = [node["scrub"] for node in nodes if node.get("scrub") is not None]
    return rich_text(summary(reports, time.time()))


def _garbage(garbage: dict[str, Any]) -> Text:
    ago = garbage["walked_ago_seconds"]
    when = "not looked at by all nodes yet" if ago is None else f"looked at within {ago} s"
    return rich_text(f"garbage: {garbage['blobs_count']} blobs, {size(garbage['bytes_count'])}, {when}")
