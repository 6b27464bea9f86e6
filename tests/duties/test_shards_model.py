"""No order of events loses a blob between copies and shards, and what each rule is needed for.

The smallest worlds are walked in every run; `make gc-model` walks all.
"""

from dataclasses import fields, replace

import pytest

from tests.duties.shards_model import COPIES, SHARDS, Rules, World, explore

ENDLESS = 10**9
P0, P1, P2 = (frozenset({number}) for number in range(3))

CONVERTED = World(writes=1)
BOTH = World(form=SHARDS, strays=P0, writes=1)
RESTARTED = replace(BOTH, restarts=1)
MOVED = World(form=SHARDS, tables=(P1, P2), plans=2, writes=0)
REPLACED = replace(MOVED, plans=3, bumps=0)
CODED_IN_A_MOVE = World(tables=(P1, P2), plans=1, writes=1, bumps=1)
NEW_HOME = World(form=SHARDS, homes=(P0, P2), writes=1, bumps=0)
SHARD_LOST = World(form=SHARDS, tables=(P1 | P2,), strays=P0, lost=P2, writes=1, bumps=0)
ROW_IS_WRONG = World(form=COPIES, strays=P1, lost=P0, writes=1, deletes=1)
THERE_AND_BACK = replace(BOTH, writes=2, deletes=1)
EMPTIED = replace(MOVED, bumps=0, leaving=P1 | P2)
PLANNED_AGAIN = World(tables=(P2, P1), strays=P1, plans=1, writes=1, bumps=0, leaving=P1)

NEEDED = {
    "epoch_fence": CONVERTED,
    "plan_fence": CODED_IN_A_MOVE,
    "moving_fence": CODED_IN_A_MOVE,
    "report_fence": REPLACED,
    "keeps_base": MOVED,
    "confirmed": ROW_IS_WRONG,
    "by_all": SHARD_LOST,
    "same_plan": MOVED,
    "untouched": CONVERTED,
    "start": RESTARTED,
    "wants_target": MOVED,
    "wants_base": MOVED,
    "barrier": PLANNED_AGAIN,
    "unplanned": PLANNED_AGAIN,
    "unused": PLANNED_AGAIN,
}
CAUTION = [field.name for field in fields(Rules) if field.name not in NEEDED]
MIDDLE = [RESTARTED, MOVED, REPLACED, CODED_IN_A_MOVE, NEW_HOME, SHARD_LOST, ROW_IS_WRONG, THERE_AND_BACK]
MIDDLE += [EMPTIED, PLANNED_AGAIN]


def assert_sound(world: World, rules: Rules) -> None:
    found = explore(world, rules, ENDLESS)
    print(f"{found.states} states")
    assert (found.violation, found.is_exhausted) == (None, True)


@pytest.mark.parametrize("world", [CONVERTED, replace(MOVED, bumps=0), SHARD_LOST])
def test_a_small_world_never_loses_a_named_blob(world: World) -> None:
    assert_sound(world, Rules())


@pytest.mark.slow
@pytest.mark.parametrize("world", [*MIDDLE, replace(MOVED, tables=(P1, P2, P0 | P2), homes=(frozenset({3}),), bumps=0)])
def test_no_world_loses_a_named_blob(world: World) -> None:
    assert_sound(world, Rules())


@pytest.mark.slow
@pytest.mark.parametrize("rule", NEEDED)
def test_without_a_rule_a_named_blob_is_incomplete_or_lost(rule: str) -> None:
    assert explore(NEEDED[rule], Rules(**{rule: False}), ENDLESS).violation is not None


@pytest.mark.campaign
@pytest.mark.parametrize("rule", CAUTION)
def test_the_other_rules_are_caution_as_long_as_only_one_is_left_out(rule: str) -> None:
    for world in MIDDLE:
        assert_sound(world, Rules(**{rule: False}))


@pytest.mark.campaign
@pytest.mark.parametrize(
    "world",
    [
        pytest.param(replace(THERE_AND_BACK, writers=2), id="two writers"),
        pytest.param(replace(THERE_AND_BACK, restarts=1), id="through zero, with a restart"),
        pytest.param(replace(BOTH, writes=2, bumps=4), id="five epochs"),
        pytest.param(World(form=None, writes=2, deletes=1, plans=1, bumps=2), id="direct writes, the end of the plan"),
        pytest.param(replace(MOVED, strays=P0, bumps=1, is_full=True), id="full nodes in replaced moves"),
        pytest.param(replace(MOVED, restarts=1), id="a restart in replaced moves"),
        pytest.param(replace(MOVED, writes=1, deletes=1, bumps=0), id="writes in replaced moves"),
        pytest.param(replace(NEW_HOME, bumps=2), id="a layout change"),
        pytest.param(replace(BOTH, homes=(P0 | P2 | {3},), quorum=2, deletes=1, bumps=0), id="two of three copies"),
        pytest.param(replace(EMPTIED, bumps=2, restarts=1), id="emptying beside garbage collection, with a restart"),
        pytest.param(replace(EMPTIED, writes=1, deletes=1), id="emptying with writes and deletions"),
        pytest.param(replace(PLANNED_AGAIN, form=None, plans=2, writes=2), id="emptying an unnamed blob"),
    ],
)
def test_large_worlds_never_lose_a_named_blob(world: World) -> None:
    assert_sound(world, Rules())
