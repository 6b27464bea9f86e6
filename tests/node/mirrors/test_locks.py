"""One process at a time changes the list of a node."""

import pytest

from mys3d.errors import Unavailable
from mys3d.node.mirrors.keeper import Keeper
from mys3d.node.mirrors.locks import Locks
from mys3d.node.mirrors.metadata import Metadata
from mys3d.node.mirrors.starting import choose
from mys3d.node.offline import recovering, refounding
from mys3d.node.ownership.survey import survey_for
from mys3d.node.world import MachineClock, MachineEntropy


def test_a_second_start_changes_nothing_under_a_running_node(make_box) -> None:
    box = make_box(3)
    box.with_lists(1)
    running = box.keeper()
    before = survey_for(box.config).found
    with pytest.raises(Unavailable, match="another process"):
        Metadata(choose(box.config)).open()
    with pytest.raises(Unavailable, match="another process"):
        recovering.recover(box.config, MachineClock(), MachineEntropy())
    assert survey_for(box.config).found == before
    assert not refounding.is_begun(box.config.data)
    running.close()
    box.keeper()


def test_a_start_does_not_use_lists_that_have_changed_since_it_read_them(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    running, late = box.keeper(), Keeper(choose(box.config))
    running.keep_only(box.places[1])
    running.close()
    with pytest.raises(Unavailable, match="another process"):
        late.open()
    assert box.current() == [box.places[1]]


def test_a_mirror_is_not_listed_again_under_another_name(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    (box.root / "link").symlink_to(box.places[1])
    keeper = box.keeper()
    keeper.describe([*box.places, box.root / "link"], 1, 2, uses_home=True)
    assert (keeper.disks, box.current()) == (box.places, box.places)


def test_a_disk_that_has_left_the_list_is_not_kept_open(make_box) -> None:
    box = make_box(3)
    box.with_lists(1)
    box.keeper().describe(box.places[:2], 1, 2, uses_home=True)
    other = Locks()
    other.take(box.places[2])
    with pytest.raises(BlockingIOError):
        other.take(box.places[1])
