"""The call that begins a reclaim, or shows it."""

from typing import Any

from mys3d.admin import calls
from mys3d.admin.integrity.reclaim import reclaim
from mys3d.duties.gc.collector import Collector
from mys3d.duties.gc.reclaim import Reclaimer
from mys3d.model.reclaim import ReclaimPhase


async def test_showing_begins_nothing_and_needs_only_the_right_to_read(make_grid: Any) -> None:
    node = (await make_grid(1))[0]
    reclaimer = Reclaimer(node.ports, Collector(node.ports, node.missing), float)
    show, begin = calls.Reclaim(only_show=True), calls.Reclaim(all=True)
    assert (await reclaim(reclaimer, show)).phase is ReclaimPhase.NONE
    begun = await reclaim(reclaimer, begin)
    assert (begun.phase, begun.purges) == (ReclaimPhase.COLLECTING, True)
    assert await reclaim(reclaimer, show) == begun
    assert [calls.call_of(each).right_for(each) for each in (show, begin)] == [calls.Right.READ, calls.Right.CHANGE]
