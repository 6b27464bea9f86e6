"""Drafts, and how they are worded."""

from mys3d.minio.migration.draft import Draft, Origin, as_comparison, as_plan, listed
from mys3d.model.imports import Verdict
from mys3d.registry import commands, invariants
from mys3d.registry.import_marks import POLICY, Item
from tests.minio.migration.world import NOW, SOURCE, World, photos


def test_a_draft_changes_nothing_and_a_plan_and_a_comparison_word_it(world: World) -> None:
    before = invariants.digest(world.rows)
    entries = world.draft(world.of_bucket(photos(replication=b"<Rule>"))).entries
    assert invariants.digest(world.rows) == before
    plan, comparison = as_plan(entries), as_comparison(entries)
    assert [each.verdict for each in plan] == [Verdict.LEFT_OUT, Verdict.INCLUDED]
    assert plan[1].text == "The bucket will be created."
    assert [each.verdict for each in comparison] == [Verdict.DIFFERENT] * 2
    assert comparison[0].text == "The bucket exists at the source, but has not been created here."


def test_the_origin_of_an_item_follows_who_wrote_it_last(world: World) -> None:
    item, draft = Item(POLICY, "p"), Draft(world.rows, SOURCE, NOW)
    origins = [draft.origin(item)]
    assert draft.write(draft.step(item, commands.PutPolicy("p", "one"))) is None
    for command in (draft.commands[0], commands.PutPolicy("p", "two"), commands.PutPolicy("p", "")):
        world.machine.done(command)
        origins.append(Draft(world.rows, SOURCE, NOW).origin(item))
    assert origins == [Origin.ABSENT, Origin.IMPORTED, Origin.CHANGED, Origin.DELETED]


def test_long_lists_are_cut() -> None:
    assert listed(map(str, range(12))).endswith("8, 9 and 2 more")
