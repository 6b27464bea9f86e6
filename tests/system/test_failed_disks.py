"""A disk of a real node fails, and `status` names it and no other. tests/campaigns/test_naming.py has all cases."""

from pathlib import Path

import pytest

from tests.system.failing_disks import machine, wait_until_healthy


@pytest.mark.slow
def test_a_failed_disk_is_one_problem_whose_step_repairs_it(tmp_path: Path) -> None:
    with machine(tmp_path, "nas", 4) as nas:
        wait_until_healthy(nas.node, "can lose 2 disks")
        nas.lose(nas.disks[0], "errors", 3)  # it has the data directory, from which a new mirror would be filled
        nas.lose(nas.disks[3], "unmounted", 1)
