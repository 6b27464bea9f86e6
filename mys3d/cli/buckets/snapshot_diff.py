"""`snapshot diff`: what was added, changed and deleted.

Invariant: each page is printed as it arrives, so a diff of any length needs little memory.
"""

from collections import Counter

import click

from mys3d.admin import calls
from mys3d.cli.buckets.snapshot_restore import bucket_argument
from mys3d.cli.calling import data_option
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_of
from mys3d.cli.pager import pages
from mys3d.errors import Reason
from mys3d.model.snapshots import fault_of_name


@click.command("diff", short_help="List what has changed since a snapshot, or between two.")
@click.option("--prefix", metavar="TEXT", default="", help="Only keys that begin with this.")
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print one line of JSON for each change.")
@bucket_argument
@click.argument("name")
@click.argument("to", required=False)
def snapshot_diff(prefix: str, data: str | None, as_json: bool, bucket: str, name: str, to: str | None) -> None:
    """List the objects that were added, changed or deleted from the snapshot NAME to the snapshot TO, or until now.

    An object is changed if its bytes, metadata or tags differ.
    """
    for each in (name,) if to is None else (name, to):
        if fault := fault_of_name(each):
            raise Failure(f"{fault}, found {each!r}", f"mys3d snapshot list {bucket}", Exit.USAGE)
    counts = Counter[str]()
    try:
        for page in pages(admin_access(data), calls.DiffSnapshots(bucket, name, to or "", prefix)):
            echo(*(json_of(each) if as_json else f"{each.change:7}  {each.key}" for each in page.changes))
            counts.update(each.change for each in page.changes)
    except Failure as failure:
        if failure.reason != Reason.NO_SUCH_SNAPSHOT:
            raise
        raise Failure(failure.message, f"mys3d snapshot list {bucket}", Exit.NOT_FOUND) from failure
    if not as_json:
        echo(", ".join(f"{counts[kind]:,} {kind}" for kind in ("added", "changed", "deleted")), err=True)
