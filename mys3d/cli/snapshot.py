"""`snapshot`: take, list and delete the snapshots of buckets.        Floor: top. Called by: root.

Law: only the snapshot that the operator confirmed is deleted, even if its name was used again meanwhile.
"""

import json
import time
from collections.abc import Mapping
from typing import Any

import click

from mys3d.admin import calls
from mys3d.cli.calling import call_node, confirm, data_option
from mys3d.cli.configuration import data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo
from mys3d.cli.rights import json_option
from mys3d.cli.trash import counted, local_time, pages
from mys3d.cli.usage import print_table
from mys3d.model.snapshots import fault_of_name
from mys3d.model.units import size


@click.group()
def snapshot() -> None:
    """Take, list, restore and delete snapshots of buckets."""


@snapshot.command("create")
@data_option
@json_option
@click.argument("bucket")
@click.argument("name", required=False)
def snapshot_create(data: str | None, as_json: bool, bucket: str, name: str | None) -> None:
    """Take a snapshot of the current objects of a bucket. It copies nothing.

    Without NAME it is named after the time in UTC, such as 2026-05-01-143000.
    """
    # Chosen here, so that a call that is repeated at another node cannot take a second snapshot.
    name = time.strftime("%Y-%m-%d-%H%M%S", time.gmtime()) if name is None else name
    if fault := fault_of_name(name):
        raise Failure(f"{fault}, found {name!r}", code=Exit.USAGE)
    taken = call_node(data_directory(data), calls.CreateSnapshot(bucket, name))
    echo(json.dumps(taken) if as_json else f"took the snapshot {name} of {bucket}")


@snapshot.command("list")
@data_option
@json_option
@click.argument("bucket", default="")
def snapshot_list(data: str | None, as_json: bool, bucket: str) -> None:
    """List the snapshots of a bucket, or of all buckets."""
    buckets = [each for page in pages(data_directory(data), calls.ListSnapshots(bucket)) for each in page["buckets"]]
    if as_json:
        echo(json.dumps(buckets))
        return
    rows = [_cells(each) for own in buckets for each in own["snapshots"]]
    print_table([["BUCKET", "SNAPSHOT", "TAKEN", "OBJECTS", "SIZE"], *rows])
    for own in buckets:
        if own["snapshot_count"]:
            held = f"{counted(own['snapshot_count'])} ({size(own['snapshot_bytes'])})"
            echo(f"{own['bucket']}: only snapshots still hold {held}")


def _cells(info: Mapping[str, Any]) -> list[str]:
    count = "-" if info["objects_count"] is None else str(info["objects_count"])
    length = "-" if info["bytes_count"] is None else size(info["bytes_count"])
    return [info["bucket"], info["name"], local_time(info["created_at"]), count, length]


@snapshot.command("delete")
@click.option("--yes", is_flag=True, help="Do not ask.")
@data_option
@json_option
@click.argument("bucket")
@click.argument("name")
def snapshot_delete(yes: bool, data: str | None, as_json: bool, bucket: str, name: str) -> None:
    """Delete a snapshot permanently, after a question. Objects that only it holds are lost."""
    directory = data_directory(data)
    (own,) = call_node(directory, calls.ListSnapshots(bucket))["buckets"]
    info = next((each for each in own["snapshots"] if each["name"] == name), None)
    if info is None:
        raise Failure(f"{bucket} has no snapshot {name}", f"mys3d snapshot list {bucket}", Exit.NOT_FOUND)
    confirm(f"Delete the snapshot {name} of {bucket}, taken {local_time(info['created_at'])}, permanently?", yes)
    deleted = call_node(directory, calls.DeleteSnapshot(bucket, name, info["id"]))
    echo(json.dumps(deleted) if as_json else f"deleted the snapshot {name} of {bucket}")
