"""The charts of several nodes become one."""

from typing import Any

from mys3d.health.charts import together
from mys3d.health.states import Chart


def chart(times: list[int], **columns: Any) -> Chart:
    given = {name: [1.0] * len(times) for name in Chart.__struct_fields__[4:]} | columns
    return Chart((), (), 2, times, **given)


def test_rates_are_added_and_the_worst_percentile_counts() -> None:
    one = chart([2, 4], requests=[1, 0], median_ms=[10, None], late_ms=[20, None], used_bytes=[5, 6])
    other = chart([2, 4], requests=[3, 0], median_ms=[30, None], late_ms=[90, None], used_bytes=[7, 8])
    both = together({"n1": one, "n2": other}, ("n3",), 0)
    assert (both.nodes, both.away, both.times) == (("n1", "n2"), ("n3",), [2, 4])
    assert (both.requests, both.used_bytes) == ([4, 0], [12, 14])
    assert (both.median_ms, both.late_ms) == ([25, None], [90, None])


def test_a_node_that_has_not_ended_a_step_is_waited_for() -> None:
    both = together({"n1": chart([2, 4, 6, 8]), "n2": chart([2, 4, 6])}, (), 2)
    assert both.times == [4, 6]


def test_a_node_with_another_clock_delays_no_one() -> None:
    both = together({"n1": chart([2, 4, 100]), "n2": chart([2, 4])}, (), 0)
    assert (both.times, both.requests, both.used_bytes) == ([2, 4, 100], [2, 2, 1], [2, 2, None])


def test_nodes_that_have_just_started_have_an_empty_chart() -> None:
    assert together({"n1": chart([])}, (), 0).times == []
