"""The responses of a cluster while its node n4 leaves or returns."""

from mys3d.admin import calls
from mys3d.health.absent import SILENT
from mys3d.health.states import MoveProgress
from mys3d.messages import verbatim

NODE = "4" * 32


def status_with(state: str, percent: int | None = None, problems: tuple[str, ...] = ()) -> calls.ClusterStatus:
    """`state`: empty if n4 has left. `percent`: of the copies that n2 awaits. `problems`: nodes that are down."""
    progress = None if percent is None else MoveProgress(percent, ("n2",))
    node = calls.NodeState(NODE, "n4", "", state, "learner", True, 1, 1, 0, calls.NodeSpace(0, 0, 0), 0, "", "", "", "")
    return calls.ClusterStatus(
        format=1,
        cluster=calls.ClusterName("c" * 32, "us-east-1"),
        health="degraded" if problems else "healthy",
        writable=True,
        sentence=verbatim(""),
        copies=calls.CopyCounts(3, 0),
        layout=calls.LayoutState(1, 1, progress is not None, progress),
        garbage=calls.GarbageState(0, 0, None),
        nodes=(node,) if state else (),
        problems=tuple(SILENT.problem(name) for name in problems),
    )
