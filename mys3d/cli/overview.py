"""The commands in groups, as `mys3d --help` lists them.        Floor: top (pure). Called by: root.

Invariant: the overview names every command once, and fits a screen of 40 lines and 80 columns.
"""

from collections.abc import Iterator, Mapping
from typing import Final

# title -> the commands of one line -> what they are for
GROUPS: Final = {
    "First steps": {
        "start": "Run a node. One node is already a cluster",
        "console, env, profile": "Open the console; set up S3 clients or remote use",
        "status": "Show health, space, problems and what may fail",
        "dev": "Try a cluster of three nodes on this machine",
        "server, takeover, service": "Run as `minio server`, on its volume, or at boot",
    },
    "Buckets and objects": {
        "bucket, usage, quota": "Manage buckets; show and limit their size",
        "find, du": "Search objects; show which folders take the space",
        "trash, undo, snapshot": "Keep and bring back what was deleted or changed",
        "import, replicate, target": "Copy from or to another store; send events",
    },
    "Users and permissions": {
        "user, key, group, policy": "Manage who may do what",
        "handover, apply": "Set up a bucket with a key, or many from a file",
        "why, audit, trace": "Explain a refusal; show past or live requests",
    },
    "Nodes and disks": {
        "token, join": "Add a machine to the cluster",
        "disk, survive, reclaim": "Manage disks and redundancy; free space now",
        "maintenance, safe-to-stop": "Stop a node for a while",
        "drain, leave": "Move all data off a node that still runs",
        "replace, remove, recover": "Give up a node that is lost, or most nodes",
    },
    "Checks and backups": {
        "health, alerts, clock": "Probe a node; report problems; confirm the time",
        "doctor, scrub, xray, lost": "Find and repair damage",
        "backup, restore, export": "Back up; turn a backup into a cluster or files",
        "resume": "Let a restored cluster send to the outside again",
    },
    "Settings and tools": {
        "config, settings, rotate": "Check or change settings; renew the cluster's keys",
        "admin, bench, kubernetes": "Call the admin API; measure; serve the Helm chart",
        "completion, version, help": "Set up tab completion; show the version or help",
    },
}
_USAGE: Final = "Usage: mys3d COMMAND [ARGS]..."
_ABOUT: Final = "A self-hosted, distributed, S3-compatible object store."
_EXIT_CODES: Final = (
    "Exit codes: 0 ok, 1 failed, 2 usage, 3 configuration, 4 unreachable, 5 denied,",
    "6 not found, 7 refused, 8 degraded, 9 timeout, 130 interrupted.",
)


def overview_lines() -> Iterator[str]:
    yield from (_USAGE, _ABOUT)
    yield from _group_lines(GROUPS)
    yield from ("", "One: `mys3d help start`. All: `mys3d help --all`. Manual: `mys3d help README`.")


def full_lines(summaries: Mapping[str, str]) -> Iterator[str]:
    """The same groups with one line for each command. `summaries`: by the name of the command."""
    groups = {
        title: {name: summaries[name] for names in rows for name in names.split(", ")} for title, rows in GROUPS.items()
    }
    yield from (_USAGE, _ABOUT)
    yield from _group_lines(groups)
    yield from ("", "Options:", "  -V, --version  Show the version.", "  -h, --help     Show the help of any command.")
    yield from ("", *_EXIT_CODES)


def _group_lines(groups: Mapping[str, Mapping[str, str]]) -> Iterator[str]:
    width = max(len(names) for rows in groups.values() for names in rows)
    for title, rows in groups.items():
        yield from ("", f"{title}:")
        yield from (f"  {names:<{width}}  {purpose}" for names, purpose in rows.items())
