"""The goal of compaction that most tests use."""

from mys3d.blobs.compaction import Goal, background_goal
from mys3d.blobs.space import Space
from mys3d.limits import GIB


def calm() -> Goal:
    """That of a disk with ample room, by the limits as they are now."""
    return background_goal(Space(GIB, GIB))
