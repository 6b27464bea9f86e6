"""`reclaim`: frees the space of deleted objects now.        Floor: top. Called by: root.

Law: exit code 0 means that every node has finished and nothing stood in the way.
"""

import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click

from mys3d import limits
from mys3d.admin import calls
from mys3d.cli.calling import call_node, data_option
from mys3d.cli.configuration import data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, progress_display
from mys3d.messages.units import counted, size

Progress = dict[str, Any]  # of duties.reclaim.Progress


@click.command()
@click.option(
    "--all", "purges", is_flag=True, help="Leave no byte of deleted objects in volumes, journals or registry."
)
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
@click.pass_context
def reclaim(context: click.Context, purges: bool, data: str | None, as_json: bool) -> None:
    """Free the space of deleted objects now, on all nodes.

    It waits for the uploads and downloads that are running, and goes on in the cluster if you interrupt it. The trash,
    snapshots, older versions and unfinished uploads stay. With --all it may rewrite all volumes.
    Exit code 8: something could not be freed; the output says why.
    """
    progress = _follow(data_directory(data), purges)
    echo(*([json.dumps(progress)] if as_json else result_lines(progress)))
    context.exit(Exit.OK if progress["is_complete"] else Exit.DEGRADED)


def _follow(data: Path, purges: bool) -> Progress:
    """Begin a run and return its result. Progress goes to standard error."""
    progress: Progress = call_node(data, calls.Reclaim(all=purges))
    with progress_display(limits.reclaim_shown_seconds) as show:
        while progress["phase"] != "done":
            time.sleep(limits.reclaim_poll_seconds)
            progress = call_node(data, calls.Reclaim(only_show=True))
            if progress["phase"] == "none" or (purges and not progress["purges"]):
                again = "mys3d reclaim --all" if purges else "mys3d reclaim"
                raise Failure("the node that led this run has stopped; what was freed stays free", again, Exit.FAILED)
            if progress["waits_for"]:
                show(progress_line(progress))
    return progress


def progress_line(progress: Progress) -> str:
    freed, left = (sum(node[name] for node in progress["nodes"]) for name in ("freed_bytes", "reclaimable_bytes"))
    return f"{size(freed)} freed, {size(left)} reclaimable; waiting for {progress['waits_for']}"


def result_lines(progress: Progress) -> Iterator[str]:
    for node in progress["nodes"]:
        yield f"{node['name']}  {size(node['freed_bytes'])} freed"
        yield from (f"  not finished: {obstacle}" for obstacle in node["obstacles"])
    yield from (f"not finished: {obstacle}" for obstacle in progress["obstacles"])
    if kept_count := progress.get("snapshot_count"):
        kept = f"{counted(kept_count, 'deleted or overwritten object')} ({size(progress['snapshot_bytes'])})"
        yield f"Snapshots keep {kept}. They are released when the snapshots are deleted."
    if progress["is_complete"] and progress["purges"]:
        which = "other objects" if kept_count else "objects"
        yield f"No volume, journal or registry holds content of {which} that were deleted before this command."
