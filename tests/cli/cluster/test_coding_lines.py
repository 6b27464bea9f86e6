"""`mys3d survive` shows the code, what is coded, and the free space for large and for small objects."""

import pytest

from mys3d.admin.topology.survive import plan_survive, protection_of
from mys3d.cli.cluster.disks import plan_lines, state_lines
from mys3d.ports.shards import CodingStatus
from tests.admin.coded_setups import OFF, TB, all_coded, planned, with_answer, with_directory


def test_the_state_has_the_code_and_the_progress():
    state = with_answer(planned(3, 1, 1), "n2", coding=CodingStatus(1, bytes_to_convert=2 * TB))
    assert list(state_lines(protection_of(state)))[2:6] == [
        "  usable space  8.0 TB, of which 8.0 TB are free",
        "                objects of up to 512 KiB keep copies: 4.0 TB are free for those",
        "  erasure code  8+4; 1.0 TB are coded",
        "  to be coded   2.0 TB, including objects that are still too new",
    ]


def test_the_plan_of_the_way_back_has_both_forms():
    lines = list(plan_lines(plan_survive(planned(3, 1, 1), all_coded(1), 1, OFF)))
    assert lines[0] == "plan: survive stays 1, without erasure coding: coded objects are converted back to copies"
    assert "  large objects  8+4 shards now, 3 copies afterwards" in lines


@pytest.mark.slow
def test_while_disks_have_failed_neither_risk_nor_space_is_that_of_the_healthy_machine():
    state = with_directory(with_directory(planned(1, 4, 2), "n1d1", offline="EIO"), "n1d2", offline="EIO")
    assert protection_of(state).usable_bytes == 4 * TB
    back = "\n".join(plan_lines(plan_survive(state, all_coded(1), 2, OFF)))
    assert "the present risk is not estimated" in back and back.count("1 in ") == 2
    same = "\n".join(plan_lines(plan_survive(state, all_coded(1), 2)))
    assert "then survives  no failure" in same and "1 in " not in same


@pytest.mark.slow
def test_where_nothing_is_saved_the_plan_names_the_code_that_stays():
    lines = list(plan_lines(plan_survive(planned(3, 1, 1), all_coded(1), 2)))
    assert "  large objects  8+4 shards now, 8+16 shards (new ones 3 copies) afterwards" in lines
    assert "  note: objects that are coded already stay coded, as 8+16 shards" in lines
