"""The state of each disk, and its next step."""

import pytest

from mys3d.admin.problems import problems_of
from tests.reports import FULL, reports


@pytest.mark.parametrize(("count", "commands"), [(1, ()), (2, ()), (3, ("mys3d token", "mys3d join -"))])
def test_another_node_is_suggested_for_a_full_disk_only_where_it_would_take_copies_off_it(count, commands):
    (problem,) = [each for each in problems_of(reports(count, n1=FULL), 0) if each.kind == "disk-full"]
    assert problem.commands == ("mys3d reclaim", *commands)
