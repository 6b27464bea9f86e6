"""What an operator does, and what happens to one. Each act is general, and knows nothing of the others' order.

An act says under which topic it is played and when it is possible. It tells the judge what was acknowledged, and goes
on after a refusal.
"""

from collections.abc import Callable
from dataclasses import dataclass

from tests.operator.world import World

Play = Callable[[World], None]


@dataclass(frozen=True, slots=True)
class Act:
    play: Play
    topic: str  # empty: every history has it
    weight: float
    times_max: int
    is_possible: Callable[[World], object]

    @property
    def name(self) -> str:
        return self.play.__name__.replace("_", " ")


ACTS: list[Act] = []
SETUP, FOLLOW_UP = 12.0, 4.0  # weights: features are mostly set up early, and an operator soon finishes a repair


def act(
    topic: str, weight: float = 1.0, times_max: int = 2, when: Callable[[World], object] = lambda _: True
) -> Callable[[Play], Play]:
    def register(play: Play) -> Play:
        ACTS.append(Act(play, topic, weight, times_max, when))
        return play

    return register


def is_calm(world: World) -> bool:
    """The software that is judged runs with right clocks. Under an earlier one, its own faults would be found."""
    return world.is_upgraded and world.has_right_clocks
