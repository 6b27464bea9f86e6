"""Begins a run of `duties.gc.reclaim`, or tells how far it is.

Invariant: the call returns at once; the run goes on whether or not anyone asks again.
"""

import trio

from mys3d.admin import calls
from mys3d.admin.handlers import handles
from mys3d.duties.gc.reclaim import Reclaimer
from mys3d.model.reclaim import ReclaimProgress


@handles(calls.Reclaim)
async def reclaim(reclaimer: Reclaimer, request: calls.Reclaim) -> ReclaimProgress:
    await trio.lowlevel.checkpoint()
    if not request.only_show:
        reclaimer.start(purges=request.all)
    return reclaimer.progress()
