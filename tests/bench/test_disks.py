"""How slices become a row of the table. Nodes are not started here."""

import pytest

from bench.disks import Slice, cells, costs_of


def test_a_slice_is_charged_with_the_work_until_the_next_one_begins() -> None:
    slices = [Slice(1_000, 0.5, cpu_before=10.0), Slice(500, 0.5, cpu_before=10.4)]
    assert costs_of(slices, cpu_after=10.7) == pytest.approx([400, 600])


def test_a_round_that_was_dear_for_all_does_not_change_the_ratio() -> None:
    assert cells([150, 600, 150], [100, 400, 100]) == "150 | 1.50 [1.50, 1.50]"
