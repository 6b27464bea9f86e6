"""Bugs to plant in the emptying of a disk that is being removed.

Tests hunt them, because the epochs of the simulation are so short that most shards could have gone anyway.
"""

from contextlib import ExitStack, nullcontext
from unittest.mock import patch

from mys3d.duties.gc import surplus
from mys3d.duties.gc.emptying import Emptying
from tests.blobs.memory_shards import MemoryShards
from tests.simulation.planting import mutant

TESTS = "tests/duties/gc/test_emptying.py"


@mutant("a leaving disk drops the shards of deleted blobs without having moved them", TESTS)
def emptied_without_moving(stack: ExitStack) -> None:
    stack.enter_context(patch.object(Emptying, "_is_replaced", lambda *_: True))


@mutant("a leaving disk is emptied although the plan names it", TESTS)
def emptied_despite_the_plan(stack: ExitStack) -> None:
    stack.enter_context(patch.object(Emptying, "_is_unplanned", lambda *_: True))


@mutant("a leaving disk drops a shard that was confirmed to someone after the barrier", TESTS)
def emptied_despite_a_use(stack: ExitStack) -> None:
    stack.enter_context(patch.object(MemoryShards, "watching", lambda _, shards: nullcontext(set(shards))))


@mutant("a leaving disk drops the shards of a blob that has changed its form during the question", TESTS)
def emptied_despite_another_form(stack: ExitStack) -> None:
    stack.enter_context(patch.object(surplus, "is_same_form", lambda *_: True))
