"""`survive` and `disk`: the plan, the question, the progress, and the paths that are sent."""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest

from mys3d import limits
from mys3d.admin.calls import DiskList, LeavingDisk, NodeDisks, StorageProgress, Tiering
from mys3d.admin.topology.plans import Stored
from mys3d.admin.topology.survive import plan_survive, protection_of
from mys3d.cli import admin_client
from mys3d.cli.cluster.disks import _problems_of_disks, _release_lines, _result_lines, progress_line
from mys3d.cli.failure import Exit, Failure
from mys3d.config.cluster_settings import DiskTiering
from mys3d.health.disks import disk_states
from mys3d.health.states import DiskState
from mys3d.messages import Message, verbatim
from mys3d.messages.wire import to_plain
from mys3d.ports import Mirror, Mirrors
from mys3d.runtime.countdown import Remaining
from tests.admin.monitoring.test_plain_problems import EIO, failing, status
from tests.reports import coded, directory, disk, machine, reports, survive

PROTECTED = reports(1, settings=survive(2), n1=machine(4, 3))
FAILED = failing(reports(3, down=[3], n1=machine(2, out=[2])))


class Node:
    """Notes the calls. Each question for the progress gets the next of `steps`, and then all is done."""

    def __init__(self) -> None:
        self.asked: list[tuple[str, Any]] = []
        self.steps: list[StorageProgress | Failure] = []
        self.plan = plan_survive(reports(1, n1=machine(4)), Stored(10**5, 10**11), 2)

    def __call__(self, _data: Path, _method: str, path: str, fields: dict[str, Any], *_: Any) -> Any:
        self.asked.append((path, fields))
        if path == "/disk-tiering-status":
            progress, notes = self.steps.pop(0) if self.steps else StorageProgress(), (verbatim("a note"),)
            return to_plain(Tiering(DiskTiering.ON, verbatim("something"), progress, notes))
        if path == "/status":
            return to_plain(status(FAILED))
        if path not in ("/protection", "/disk-list"):
            return to_plain(self.plan) | {"is_begun": not fields.get("dry_run", True)}
        progress = self.steps.pop(0) if self.steps else StorageProgress()
        if isinstance(progress, Failure):
            raise progress
        if path == "/protection":
            return to_plain(msgspec.structs.replace(protection_of(PROTECTED), progress=progress))
        nodes = (NodeDisks(name, name != "n3", disk_states(FAILED, name)) for name in ("n1", "n2", "n3"))
        return to_plain(DiskList(tuple(nodes), verbatim("something"), progress))


@pytest.fixture
def node(monkeypatch: pytest.MonkeyPatch) -> Node:
    monkeypatch.setattr(admin_client, "ask_any", made := Node())
    monkeypatch.setattr(limits, "disks_poll_seconds", 0)
    monkeypatch.setattr(limits, "disks_shown_seconds", 0)
    return made


def test_erasure_coding_without_a_number_keeps_survive(mys3d: Any, node: Node) -> None:
    assert mys3d("survive", "--no-erasure-coding", "--dry-run").exit_code == 0
    assert node.asked[-1] == ("/survive", {"failures": 2, "erasure_coding": "off"})


def test_the_plan_comes_first_and_nothing_begins_without_a_yes(mys3d: Any, node: Node) -> None:
    result = mys3d("survive", 2)
    assert result.exit_code == 7 and "--yes" in result.stderr
    for part in ("360 GB now, about 120 GB afterwards", "about 200 GB, from 9 min on idle SSDs to 3 h", "any 2 disks"):
        assert part in result.stderr
    assert mys3d("survive", 2, "--dry-run").exit_code == 0
    assert node.asked == [("/survive", {"failures": 2})] * 2
    assert mys3d("survive", 3).exit_code == 2


def test_a_plan_that_lowers_the_protection_says_so(mys3d: Any, node: Node) -> None:
    node.plan = plan_survive(PROTECTED, Stored(), 1)
    assert "THIS LOWERS THE PROTECTION\n    disks that may fail without" in mys3d("survive", 1, "--dry-run").stderr


def test_it_waits_until_the_copies_are_made(mys3d: Any, node: Node) -> None:
    node.steps = [
        StorageProgress(1000, (verbatim("n1 copies 1.0 KB"),)),
        StorageProgress(250, (verbatim("n1 copies 250 B"),)),
    ]
    result = mys3d("survive", 2, "--yes")
    assert (result.exit_code, node.steps) == (0, [])
    assert "75 %" in result.stderr and result.stdout.startswith("done: the cluster survives the loss of any 2 disks")


def test_an_obstacle_ends_the_wait_and_no_wait_does_not_begin_it(mys3d: Any, node: Node) -> None:
    node.steps = [StorageProgress(9, (), (verbatim("n1: no room"),))]
    assert mys3d("survive", 2, "--yes").exit_code == 0, "it has passed by itself"
    node.steps = [StorageProgress(9, (), (verbatim("n1: no room"),))] * (1 + limits.disks_obstacle_polls)
    assert mys3d("survive", 2, "--yes", "--no-wait").stdout.startswith("begun") and node.steps
    result = mys3d("survive", 2, "--yes", "--json")
    answer = json.loads(result.stdout)
    assert (result.exit_code, answer["is_begun"], answer["progress"]["obstacles"]) == (8, True, ["n1: no room"])


def test_a_node_that_is_not_found_for_a_moment_is_asked_again(
    mys3d: Any, node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    gone = Failure("no node runs in /d1", code=Exit.UNREACHABLE)
    node.steps = [gone, Failure("/d1/cluster.key is missing", code=Exit.NOT_FOUND)]
    assert mys3d("disk", "remove", "/d1", "--yes").exit_code == 0
    monkeypatch.setattr(limits, "disks_silence_seconds", 0)
    node.steps = [gone] * 20
    result = mys3d("disk", "remove", "/d1", "--yes")
    assert result.exit_code == 4 and "the change continues" in result.stderr


def test_a_line_of_progress_has_only_the_figures_that_are_known() -> None:
    progress = StorageProgress(300, (verbatim("n1 copies"),))
    assert progress_line(progress, Remaining(300, 400, 180)) == "25 %, about 3 min left: n1 copies"
    assert progress_line(progress, Remaining(300, 400)) == "25 %: n1 copies"
    assert progress_line(progress, Remaining(300, 300)) == "n1 copies"


def test_without_a_number_it_shows_the_state(mys3d: Any, node: Node) -> None:
    node.steps = [StorageProgress(1, (verbatim("n1 copies 1 B"),))]
    shown = mys3d("survive").stdout
    assert "survive 2 is set, for 1 machine with 4 disks" in shown and "in progress   n1 copies 1 B" in shown
    assert json.loads(mys3d("survive", "--json").stdout)["tolerance"]["disks"] == 2


def test_the_list_has_all_nodes_and_the_next_step_of_a_failed_disk(mys3d: Any, node: Node) -> None:
    shown = mys3d("disk", "list").stdout
    assert "n3 does not answer" in shown and "/d1/blobs" in shown and "Errno" not in shown
    assert "The disk /d2 of n1 is out of service: reading or writing has failed." in shown
    (step,) = (line for line in shown.splitlines() if "mys3d disk" in line)
    assert "`mys3d disk replace /d2" in step and step in mys3d("status").stdout
    assert json.loads(mys3d("disk", "list", "--json").stdout)["nodes"][0]["disks"][1]["reason"] == EIO


@pytest.mark.parametrize(
    ("words", "path", "fields"),
    [
        (["add", "d5/", "/d{6...7}"], "/disk-add", {"paths": ("HERE/d5", "/d6", "/d7")}),
        (["replace", "./d2"], "/disk-replace", {"path": "HERE/d2"}),
        (["replace", "/d2", "d7", "--force"], "/disk-replace", {"path": "/d2", "new_path": "HERE/d7", "force": True}),
        (["remove", "/d2/blobs/"], "/disk-remove", {"path": "/d2/blobs"}),
    ],
)
def test_paths_are_sent_absolute(
    mys3d: Any, node: Node, tmp_path: Path, words: list[str], path: str, fields: Any
) -> None:
    assert mys3d("disk", *words, "--yes").exit_code == 0
    wanted = json.loads(json.dumps(fields).replace("HERE", str(tmp_path)))
    assert json.loads(json.dumps(node.asked)) == [
        [path, wanted],
        [path, wanted | {"dry_run": False}],
        ["/disk-list", {}],
    ]


@pytest.mark.parametrize("words", [["add", ""], ["add", "/d{3...1}"], ["remove", ""], ["replace", "/d1", ""]])
def test_what_is_no_path_is_not_sent(mys3d: Any, node: Node, words: list[str]) -> None:
    assert (mys3d("disk", *words, "--yes").exit_code, node.asked) == (2, [])


def test_erasure_coding_cannot_be_switched_on_and_off_at_once(mys3d: Any, node: Node) -> None:
    assert (mys3d("survive", "--erasure-coding", "--no-erasure-coding").exit_code, node.asked) == (2, [])


def test_a_wait_without_work_shows_its_obstacle_and_no_time() -> None:
    assert progress_line(StorageProgress(16, (), (verbatim("n1 is full"),)), Remaining(16, 100, 9)) == "n1 is full"


@pytest.mark.parametrize("left_bytes", [0, 5])
def test_a_conversion_is_announced_only_if_something_is_left_to_convert(left_bytes: int) -> None:
    state = protection_of(coded(3, 1, 12, 1, coding={"n1": {"bytes_to_convert": left_bytes}}))
    assert ("in the background" in list(_result_lines(state))[-1]) == bool(left_bytes)


def test_tiering_shows_its_plan_first_and_does_not_wait_for_the_window(mys3d: Any, node: Node) -> None:
    assert mys3d("disk", "tiering").stdout == "disk tiering is on\n  note: a note\n"
    assert [mys3d("disk", "tiering", word).exit_code for word in ("on", "yes")] == [7, 2]
    assert mys3d("disk", "tiering", "on", "--yes").stdout.startswith("done")
    node.steps = [StorageProgress(9, (Message("tiering.awaits-window", node="n1"),))] * 2
    done = mys3d("disk", "tiering", "off", "--yes")
    assert (done.exit_code, len(node.steps)) == (0, 1) and done.stdout.startswith("not finished: n1 moves data")
    assert node.asked[-2] == ("/disk-tiering", {"state": "off", "dry_run": False})


def test_a_result_without_protection_is_a_warning() -> None:
    assert list(_result_lines(protection_of(reports(1)))) == [
        "done: the change is complete",
        "warning: the cluster survives no failure: the loss of one disk may lose data",
    ]


def test_a_removal_ends_with_the_disk_that_may_be_unmounted(mys3d: Any, node: Node) -> None:
    node.plan = msgspec.structs.replace(node.plan, leaving=LeavingDisk("n1", "/d7/blobs", "/d7"))
    assert mys3d("disk", "remove", "/d7", "--yes").stdout.endswith("/d7, which may now be unmounted\n")
    assert "unmounted" not in mys3d("disk", "remove", "/d7", "--yes", "--no-wait").stdout
    node.plan = msgspec.structs.replace(node.plan, leaving=LeavingDisk("n1", "/d7/blobs", "/d7", has_backups=True))
    assert mys3d("disk", "remove", "/d7", "--yes").stdout.endswith("keep /d7 mounted: a backup schedule uses it\n")


@pytest.mark.parametrize(
    ("point", "other", "ending"),
    [
        ("/d7", {}, "may now be unmounted"),
        ("/d7", {"path": "/d7/blobs"}, "keep its disk mounted"),
        ("/d7", {"path": "/d7/data"}, "may have more on it"),
        ("/d7", {"mount_point": "/d7"}, "may have more on it"),
        ("/d7", {"has_separate_registry": True}, "may have more on it"),
        ("/", {}, "no longer uses /d7/blobs"),
        ("", {}, "no longer uses /d7/blobs"),
    ],
)
def test_a_disk_may_be_unmounted_only_if_its_node_has_nothing_on_it(point: str, other: Any, ending: str) -> None:
    remaining = msgspec.structs.replace(DiskState("/d1/blobs", "d1", "ok", "current"), **other)
    namesake = DiskState("/d7/blobs", "d7", "ok", "current")
    nodes = (NodeDisks("n1", True, (remaining,)), NodeDisks("n2", True, (namesake,)))
    (line,) = _release_lines(LeavingDisk("n1", "/d7/blobs", point), DiskList(nodes, verbatim(""), StorageProgress()))
    assert line.endswith(ending)


def test_a_file_system_that_has_more_than_the_directory_is_not_given_up() -> None:
    """It may have the state directory, the settings or the program."""
    nodes = (NodeDisks("n1", True, (DiskState("/d1/blobs", "d1", "ok", "current"),)),)
    leaving = LeavingDisk("n1", "/home/me/store/blobs", "/home")
    (line,) = _release_lines(leaving, DiskList(nodes, verbatim(""), StorageProgress()))
    assert line == "n1 no longer uses /home/me/store/blobs"


def test_a_disk_that_is_being_emptied_is_not_called_failed_because_of_its_mirror() -> None:
    fields, leaving = machine(2, 2), directory(path="/d3/blobs", disk="d3", device=3, is_leaving=True)
    mirrors = Mirrors(2, (*fields["mirrors"].each, Mirror("/d3/blobs/mirror", ("d3",), False, EIO)))
    state = reports(1, n1=fields | {"disk": disk(*fields["disk"].directories, leaving), "mirrors": mirrors})
    (line,) = _problems_of_disks(status(state))
    assert line.startswith("The disk /d3 of n1 has no current copy of the metadata")
