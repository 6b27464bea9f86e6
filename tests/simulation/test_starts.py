"""A machine with a disk to spare starts although that disk fails during the start."""

import pytest

from tests.simulation.drives import Failure
from tests.simulation.starts import UNPLUGGED, Moment, at_lookup, run, within

MOMENTS = {
    "the identity is looked for": (UNPLUGGED, within("_find_empty_directory", "refuse_unfinished")),
    "the mirrors are compared": (UNPLUGGED, within("_sound", "life_of")),
    "the list is written": (UNPLUGGED, within("write", "write_aside")),
    "the keys are compared": (UNPLUGGED, within("write_all", "_content")),
    "it is stamped": (UNPLUGGED, within("_stamp", "write_aside")),
    "its registry is opened": (UNPLUGGED, within("_open_existing", "open_store")),
    "its journal is loaded": (UNPLUGGED, within("_load_existing", "load")),
    "it has open rows and no journal yet": (Failure.DEAD, within("_load_existing")),
    "the incarnation is read": (UNPLUGGED, within("_wired", "life_of")),
    "the log is noted": (UNPLUGGED, within("remember_log")),
    "MinIO's variables are compared": (Failure.DEAD, within("_read_previous")),
}


def expect_start(how: str, moment: Moment, mirror: int = 0) -> None:
    world = run(how, moment, mirror=mirror)
    assert world.has_failed, "the disk has not failed"
    assert not world.problems


@pytest.mark.parametrize("lookups_count", range(15, 780, 62))
def test_a_disk_that_dies_during_the_start_does_not_end_it(lookups_count: int) -> None:
    expect_start(Failure.DEAD, at_lookup(lookups_count))


@pytest.mark.parametrize("name", MOMENTS)
def test_the_preferred_mirror_may_fail_at_each_step(name: str) -> None:
    expect_start(*MOMENTS[name])


def test_the_second_mirror_may_fail_too() -> None:
    expect_start(UNPLUGGED, within("write_all", "_content"), mirror=1)
