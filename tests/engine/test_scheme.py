"""Writers and readers agree on where a blob may be."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from mys3d import limits
from mys3d.config.cluster_settings import WriteQuorum
from mys3d.engine.replicate import refuse_without_quorum
from mys3d.engine.scheme import CopyScheme, ShardScheme, others, present_layout, scheme_for, scheme_of, storing_nodes
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of, partition_of
from mys3d.model.members import Layout
from mys3d.model.names import Partition
from mys3d.model.shards import CodingPlan, Form, Goal, ShardPlace, Slot
from mys3d.registry import queries
from mys3d.registry.memory import MemoryRows
from tests.engine.coded_grid import coded_on

MakeGrid = Callable[[int], Awaitable[Any]]


async def test_the_order_of_substitutes_differs_between_partitions(make_grid: MakeGrid) -> None:
    grid = await make_grid(5)
    members = queries.members(grid[0].ports.registry.view())
    firsts = {others(members, (), Partition(number))[0] for number in range(5)}
    assert firsts == set(grid.ids)


def moving(old: str, new: str, reported: str = "", quorum: WriteQuorum = WriteQuorum.MAJORITY) -> CopyScheme:
    """Each letter is a node."""
    base, target = ((tuple(homes),) * limits.partitions_count if homes else () for homes in (old, new))
    return CopyScheme(Layout(1, 2, 1, 1, base, target, tuple(reported)), quorum)


def test_while_a_partition_moves_its_old_and_new_homes_hold_it() -> None:
    scheme, partition = moving("abc", "abd"), Partition(0)
    assert (scheme.homes(partition), scheme.final_homes(partition)) == (tuple("abdc"), tuple("abd"))
    assert [node for node in "abcde" if scheme.is_moving_to(node, partition)] == ["d"]
    assert [moving("abc", new).is_moving(partition) for new in ("abd", "cba", "")] == [True, False, False]


def test_a_change_says_which_nodes_are_homes_before_and_after_it() -> None:
    scheme = moving("abc", "abd")
    assert (scheme.initial_homes(Partition(0)), scheme.initial_home_sets()) == (tuple("abc"), {frozenset("abc")})
    assert scheme.final_loads() == moving("abd", "").final_loads() == dict.fromkeys("abd", limits.partitions_count)
    assert [node for node in "abcde" if scheme.stays_home(node)] == ["a", "b"]


def test_a_new_home_counts_once_it_has_verified_its_blobs() -> None:
    assert moving("abc", "abd").filled_homes(Partition(0)) == set("abc")
    assert moving("abc", "abd", reported="de").filled_homes(Partition(0)) == set("abcd")


def test_only_copies_on_homes_make_a_blob_durable_or_complete() -> None:
    blob = BlobRef(digest_of(b"x"), 1)
    assert [moving("abc", "abd").is_durable(blob, set(nodes)) for nodes in ("ad", "ac", "ae")] == [True, False, False]
    assert not moving("abc", "", quorum=WriteQuorum.ALL).is_durable(blob, set("ab"))
    assert [moving("abc", "").is_complete(blob, set(nodes)) for nodes in ("abc", "abd")] == [True, False]


async def test_before_there_is_a_layout_nothing_can_be_placed(make_grid: MakeGrid, monkeypatch: Any) -> None:
    grid = await make_grid(1)
    monkeypatch.setattr(queries, "layout", lambda _reader: None)
    with pytest.raises(Unavailable, match="knows no layout"):
        present_layout(grid[0].ports)


async def test_a_write_is_hopeless_while_too_few_nodes_are_within_reach(make_grid: MakeGrid) -> None:
    grid = await make_grid(4)
    refuse_without_quorum(grid[0].ports)
    grid.network.cut(grid.ids[0], grid.ids[1])
    grid.network.cut(grid.ids[0], grid.ids[2])
    refuse_without_quorum(grid[0].ports)  # the fourth node and this one are two
    grid.network.partition(grid.ids[0])
    with pytest.raises(Unavailable, match="1 of the 2 nodes"):
        refuse_without_quorum(grid[0].ports)


def test_copies_that_move_are_expected_only_on_the_homes_that_stay() -> None:
    scheme, partition = moving("abc", "abd"), Partition(0)
    assert scheme.settled_homes(partition) == tuple("ab")
    assert scheme.suppliers(partition, {0}) == dict.fromkeys("abc", 8)
    assert scheme.slots(partition) == scheme.settled_slots(partition) == ()
    assert storing_nodes(scheme.layout, None) == set("abcd")


def test_shards_that_move_are_expected_only_in_their_old_slots() -> None:
    old, new = (
        tuple(Slot(number, ShardPlace(node, node, node, 1)) for number, node in enumerate(nodes))
        for nodes in ("aaabbbccc", "aaabbbccd")
    )
    partition = Partition(0)
    scheme = ShardScheme(CodingPlan(2, 1, Goal.SHARDS, (old,), (new,), {"d": frozenset({partition})}))
    assert (scheme.settled_slots(partition), scheme.slots(partition)) == (old, (*old, new[8]))
    assert scheme.suppliers(partition, {0, 1, 2, 3}) == {"b": 2, "c": 3}
    assert scheme.homes(partition) == scheme.settled_homes(partition) == ()
    assert storing_nodes(moving("e", "").layout, scheme.plan) == set("abcde")


async def test_the_row_of_a_blob_chooses_its_scheme(make_grid: MakeGrid) -> None:
    coded = await coded_on(make_grid, (4,))
    view, partition = coded.grid[0].ports.registry.view(), partition_of(coded.blob.digest)
    assert scheme_of(view, coded.blob.digest).slots(partition) == coded.slots
    assert scheme_of(view, digest_of(b"unreferenced")).homes(partition) == tuple(coded.grid.ids)


@pytest.mark.parametrize("form", [*Form, None])
def test_without_a_layout_and_a_plan_a_blob_belongs_nowhere(form: Form | None) -> None:
    scheme, partition = scheme_for(MemoryRows(), form), Partition(limits.partitions_count - 1)
    assert (scheme.homes(partition), scheme.slots(partition), scheme.suppliers(partition, ())) == ((), (), {})
