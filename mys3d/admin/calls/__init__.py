"""The table of the admin API: what each call is named, takes, and needs.

Invariant: a call is declared only here. The API, the command line (`mys3d admin`) and its reference page read this
table. It imports no engine, so that the command line prints the help of a call quickly. The handler of a call
registers itself with `handlers.handles`.

    @call("scrub", Right.CHANGE, reads=lambda request: request.action is ScrubAction.STATUS)
    class Scrub(Request[list[ScrubAnswer]], frozen=True):
        \"""Verify all stored data, and repair bit rot.\"""

        node: Annotated[str | None, Meta(description="Its name or id. Default: every node.")] = None
"""

# ruff: noqa: F403, I001 # every record is `calls.Name`, and the manual lists them in this order
from mys3d.admin.calls.table import *
from mys3d.admin.calls.cluster import *
from mys3d.admin.calls.clock import *
from mys3d.admin.calls.members import *
from mys3d.admin.calls.disks import *
from mys3d.admin.calls.integrity import *
from mys3d.admin.calls.buckets import *
from mys3d.admin.calls.search import *
from mys3d.admin.calls.lifecycle import *
from mys3d.admin.calls.space import *
from mys3d.admin.calls.snapshots import *
from mys3d.admin.calls.snapshot_diffs import *
from mys3d.admin.calls.restores import *
from mys3d.admin.calls.access import *
from mys3d.admin.calls.targets import *
from mys3d.admin.calls.replication import *
from mys3d.admin.calls.imports import *
from mys3d.admin.calls.takeover import *
from mys3d.admin.calls.encryption import *
from mys3d.admin.calls.activity import *
from mys3d.admin.calls.alerts import *
from mys3d.admin.calls.schedules import *
from mys3d.admin.calls.status import *
