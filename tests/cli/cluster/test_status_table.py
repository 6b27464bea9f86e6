"""What a person sees of the status."""

import io
import time
from typing import Any

import msgspec
import pytest
from rich.console import Console

from mys3d.admin.calls import ClusterStatus
from mys3d.cli.cluster.status_table import disks_table, status_view
from mys3d.disks.labels import DiskLabel, Drive
from mys3d.health.absent import LOST
from mys3d.health.disks import disk_states
from mys3d.health.problems import problems_of
from mys3d.health.states import CodingState
from mys3d.health.transfers import transfers_of
from mys3d.messages.wire import from_either, to_plain
from tests.cli.cluster.test_scrub import report
from tests.health.test_transfers import ONE, receiving
from tests.reports import coded, directory, disk, machine, moving_to, reports, survive


def node(name: str, **changes: Any) -> dict[str, Any]:
    disk = {"size_bytes": 2 * 10**12, "free_bytes": 15 * 10**11, "blobs_count": 402}
    facts: dict[str, Any] = {"id": "0" * 32, "name": name, "zone": "home", "state": "active", "role": "follower"}
    facts |= {"reachable": True, "term": 3, "applied_index": 77, "lag": 2, "disk": disk, "blobs_missing": 0}
    return facts | {"s3": "10.0.0.1:9000", "admin": "10.0.0.1:9001", "peers": "10.0.0.1:9002", "version": "0"} | changes


def status_of(**changes: Any) -> ClusterStatus:
    status: dict[str, Any] = {
        "format": 1,
        "cluster": {"id": "c0ffee00" * 4, "region": "us-east-1"},
        "health": "healthy",
        "writable": True,
        "sentence": "can lose 1 node",
        "copies": {"target": 3, "missing_blobs": 0},
        "layout": {"epoch": 4, "sealed": 3, "in_transition": False},
        "garbage": {"blobs_count": 7, "bytes_count": 3_400_000, "walked_ago_seconds": 42},
        "nodes": [node("n1", role="leader"), node("n2")],
        "space": {"stored_bytes": 12 * 10**9, "usable_bytes": 5 * 10**11, "reclaimable_bytes": 45 * 10**6},
        "problems": [],
    }
    given = {name: value for name, value in (status | changes).items() if value is not None}
    return msgspec.convert(given, ClusterStatus, dec_hook=from_either)


def shown(is_verbose: bool = False, **changes: Any) -> str:
    console = Console(file=io.StringIO(), width=200)
    console.print(status_view(status_of(**changes), is_verbose=is_verbose), crop=False)
    output = console.file
    assert isinstance(output, io.StringIO)
    return output.getvalue()


def tables(**changes: Any) -> str:
    """The verbose view without its last two lines, which are about garbage and the layout."""
    return "".join(shown(True, **changes).splitlines(keepends=True)[:-2])


def test_the_first_line_says_what_can_be_lost() -> None:
    first = shown().splitlines()[0]
    assert first == "● healthy   writable: yes   can lose 1 node"


def test_every_node_has_a_row_with_its_numbers() -> None:
    early = shown(space=None).splitlines()  # its node reports too little for the plain view
    assert " ".join(early[4].split()) == "n1 home active 1.5 TB of 2.0 TB 0 10.0.0.1:9000"
    rows = shown(is_verbose=True).splitlines()
    wanted = "n1 home active leader ★ 3 77 2 1.5 TB of 2.0 TB 402 0 0 10.0.0.1:9000"
    assert " ".join(rows[4].split()) == wanted


def test_machines_have_a_column_once_one_is_named() -> None:
    rows = tables(nodes=[node("n1", machine="host-1"), node("n2", machine="")]).splitlines()
    assert [row.split()[-1] for row in rows[3:6]] == ["MACHINE", "host-1", "-"]


def test_a_node_that_cannot_be_reached_shows_no_numbers() -> None:
    row = tables(nodes=[node("n2", reachable=False)]).splitlines()[4]
    assert "active, not reachable" in row
    assert "1.5 TB" not in row


def test_a_leader_that_cannot_be_reached_is_not_shown_as_leading() -> None:
    rows = shown(True, nodes=[node("n1", role="leader", reachable=False)]).splitlines()
    assert "leader" not in rows[4]
    assert "follower" in rows[4]


def test_a_line_counts_copies_and_tells_of_moves() -> None:
    assert tables().splitlines()[-3] == "3 copies of every blob wanted, 0 under-replicated"
    moving = tables(layout={"epoch": 5, "sealed": 4, "in_transition": True}, copies={"target": 1, "missing_blobs": 9})
    assert moving.splitlines()[-3] == "1 copy of every blob wanted, 9 under-replicated; moving"


def test_copies_on_the_disks_of_a_node_do_not_pass_for_complete_before_they_are() -> None:
    for least_count, ending in ((2, ", 0 under-replicated"), (1, "; some are on only 1, or not checked yet")):
        nodes = [node("n1", is_witness=False, disk_copies={"least_count": least_count})]
        told = tables(copies={"target": 2, "missing_blobs": 0}, copies_per_node=2, nodes=nodes)
        assert f"4 copies of every blob wanted, on 2 disks of each node{ending}" in told


def test_a_line_tells_of_the_scrubs() -> None:
    assert tables().splitlines()[-2] == "scrub: no node has reported"
    told = to_plain(report(finished_at=0, found_count=1, healed_count=1))
    last = tables(nodes=[node("n1", scrub=told), node("n2", scrub=None)]).splitlines()[-2]
    assert last == "scrub: last full round of all nodes never; 1 damaged copy found, 1 healed"


def test_an_unknown_health_is_still_shown() -> None:
    assert "? strange" in shown(health="strange")


def test_a_problem_has_its_age_and_its_remedy() -> None:
    problem = LOST.problem("n2", int(time.time() - 300) * 1000, word="n2")
    lines = shown(problems=[to_plain(problem)]).splitlines()
    assert lines[5:7] == ["▲ degraded (for 5 min): n2 does not answer.", f"    {problem.remedy}"]


def test_a_node_that_answers_and_serves_nothing_is_marked() -> None:
    assert "active, not serving" in shown(nodes=[node("n2", serving=False)])
    assert "not serving" not in shown()


def test_a_line_says_what_is_stored_and_what_fits() -> None:
    assert tables().splitlines()[1] == "space: 12.0 GB stored, 500 GB usable free, at least 45.0 MB reclaimable"
    assert "space: still counting" in tables(space={"stored_bytes": None, "usable_bytes": 0, "reclaimable_bytes": 0})


def test_the_status_of_an_older_node_does_not_pass_for_one_without_problems() -> None:
    assert "runs older software, which lists no problems" in shown(problems=None, space=None)


def test_raft_the_layout_and_garbage_are_shown_only_on_request() -> None:
    assert not [word for word in ("TERM", "APPLIED", "leader", "layout", "garbage") if word in shown()]
    lines = shown(is_verbose=True).splitlines()
    assert lines[-2:] == ["garbage: 7 blobs, 3.4 MB, looked at within 42 s", "cluster c0ffee00, layout 4"]
    fresh = {"blobs_count": 0, "bytes_count": 0, "walked_ago_seconds": None}
    assert "not looked at by all nodes yet" in shown(True, garbage=fresh).splitlines()[-2]


def test_a_remedy_is_not_broken_into_lines_so_its_commands_can_be_copied() -> None:
    problem = to_plain(LOST.problem("n2", word="n" * 200))
    assert f"    {problem['remedy']}" in shown(problems=[problem]).splitlines()


def disks_of(**fields: Any) -> list[dict[str, Any]]:
    return to_plain(disk_states(reports(1, settings=survive(1), n1=fields), "n1"))


def test_several_disks_are_listed_and_a_single_one_that_is_well_is_not() -> None:
    nodes = [node("n1", disks=disks_of(**machine(3, 2, 3, out=[1]))), node("n2", disks=disks_of(**machine(1)))]
    assert [" ".join(line.split()) for line in tables(nodes=nodes).splitlines()[7:11]] == [
        "NODE DISK PATH STATE METADATA FREE BLOBS ERRORS",
        "n1 1 /d1/blobs offline failed - - 0",
        "n1 2 /d2/blobs ok yes 100 GB of 1.0 TB 0 0",
        "n1 3 /d3/blobs ok yes 100 GB of 1.0 TB 0 0",
    ]
    assert "PATH" not in tables(nodes=nodes[1:])


def test_directories_on_one_disk_have_one_number_and_a_path_is_plain_text() -> None:
    listed = disks_of(disk=disk(directory(path="/a [red]\x1b[2J"), directory(path="/b")))
    rows = shown(True, nodes=[node("n1", disks=listed)]).splitlines()[7:9]
    assert [row.split()[1] for row in rows] == ["1", "1"]
    assert "[red]" in rows[0] and "\x1b" not in rows[0]


def test_a_witness_is_shown_as_such_and_without_space() -> None:
    row = shown(True, nodes=[node("w", is_witness=True)]).splitlines()[4]
    assert " ".join(row.split()) == "w home active witness follower 3 77 2 - - - 0 10.0.0.1:9000"


def test_erasure_coding_is_shown_with_its_code_and_its_progress() -> None:
    state = coded(3, 4, 12, 1, coding={"n2": {"bytes_to_convert": 10**9, "bytes_coming": 5 * 10**6}})
    text = tables(coding=to_plain(moving_to(state, coded(4, 1, 11, 1).plan.base, "n2").coding))
    assert "3 copies of every uncoded blob wanted" in text
    assert "erasure coding: 8+4, 3.0 GB coded, 0 shards missing" in text
    assert "converting to shards: 75 % done, 1.0 GB left" in text
    assert "rebalancing to 8+3: 512 partitions and about 5.0 MB left, waits for n2" in text
    assert "erasure" not in tables()


def test_erasure_coding_without_effect_says_why() -> None:
    text = tables(coding=to_plain(CodingState(True, idle="survive-0")))
    assert "erasure coding: on\n" in text and "new data keeps its copies, because survive is 0" in text


def test_a_conversion_that_lacks_a_disk_is_not_said_to_run() -> None:
    state = coded(3, 4, 12, 1, out=["n2d1"], coding={"n2": {"bytes_to_convert": 10**9}})
    assert "waiting to convert to shards" in tables(coding=to_plain(state.coding))


def test_free_space_is_given_once_if_small_objects_have_as_much() -> None:
    space = {"stored_bytes": 0, "usable_bytes": 5, "reclaimable_bytes": 0}
    assert "512 KiB" not in tables(space=space | {"usable_small_bytes": 5})
    assert "512 KiB" in tables(space=space | {"usable_small_bytes": 4})


def one_machine(is_verbose: bool = False, **changes: Any) -> str:
    disks = [each | {"mount_point": f"/mnt/disk{number}"} for number, each in enumerate(disks_of(**machine(2)), 1)]
    space = {"stored_bytes": 12 * 10**9, "usable_bytes": 5 * 10**11, "usable_small_bytes": 3 * 10**11}
    coding = to_plain(CodingState(True, "shards", parity_shards=8, coded_blobs=3))
    fields = {"nodes": [node("n1", disks=disks)], "space": space, "sentence": "can lose 1 disk", "coding": coding}
    return shown(is_verbose, **fields | changes)


def test_one_machine_shows_health_space_its_last_backup_and_its_disks() -> None:
    assert [" ".join(line.split()) for line in one_machine().splitlines()] == [
        "● healthy writable: yes can lose 1 disk",
        "space: 12.0 GB used, 500 GB free",
        "last backup: none recorded; to schedule backups: mys3d backup schedule set TO",
        "",
        "DISK STATE SIZE USED",
        "/mnt/disk1 ok 1.0 TB 90 %",
        "/mnt/disk2 ok 1.0 TB 90 %",
    ]
    assert all(words in one_machine(True) for words in ("8+8", "BLOBS", "300 GB for objects of up to 512 KiB"))


def test_several_machines_have_the_same_view_with_their_nodes() -> None:
    nodes = [node(name, disks=disks_of(**machine(1))) for name in ("n10", "n2")]
    layout = {"epoch": 5, "sealed": 4, "in_transition": True, "progress": {"percent": 40, "waits_for": ["n3"]}}
    told = one_machine(nodes=[*nodes, node("n3", reachable=False, state="maintenance")], layout=layout)
    assert [" ".join(line.split()) for line in told.splitlines()[1:]] == [
        "space: 12.0 GB used, 500 GB free",
        "last backup: none recorded; to schedule backups: mys3d backup schedule set TO",
        "nodes: 2 of 3 online; n3: maintenance, not reachable",
        "",
        "NODE DISK STATE SIZE USED",
        "n2 /d1 ok 1.0 TB 90 %",
        "n10 /d1 ok 1.0 TB 90 %",
        "",
        "nodes are changing; moving: about 40 %, waits for n3",
    ]


def test_inner_paths_and_error_numbers_are_shown_only_on_request() -> None:
    failed = directory(path="/mnt/b/blobs", device=2, offline="[Errno 5] Input/output error", size_bytes=0)
    labels = {"/mnt/b/blobs": DiskLabel("/mnt/b", (Drive("Red", "7"),))}
    state = reports(3, n1={"disk": disk(directory(), failed), "disk_labels": labels})
    fields = {
        "nodes": [node("n1", disks=to_plain(disk_states(state, "n1")))],
        "problems": to_plain(problems_of(state, 0)),
    }
    plain, verbose = shown(**fields), shown(True, **fields)
    assert "The disk /mnt/b of n1 (Red, serial number 7)" in plain and "Errno" not in plain and "blobs" not in plain
    assert "n1:/mnt/b/blobs is out of service: [Errno 5]" in verbose and "Red, serial number 7" in verbose


def test_one_machine_shows_its_problems_and_a_failed_disk() -> None:
    problem = LOST.problem("n2", word="n2")
    told = one_machine(problems=[to_plain(problem)], nodes=[node("n1", disks=disks_of(**machine(2, out=(2,))))])
    assert problem.remedy in told and told.splitlines()[-1].split() == ["/d2", "offline", "-", "-"]


@pytest.mark.parametrize(
    ("fields", "line"),
    [
        ({"age_seconds": 300, "every_seconds": 60}, "last backup: 5 min ago, to /usb"),
        ({"age_seconds": 300}, "last backup: 5 min ago, to /usb; to schedule backups: mys3d backup schedule set TO"),
        ({"age_seconds": None, "every_seconds": 60}, "last backup: none recorded yet, and one is scheduled"),
    ],
)
def test_the_last_backup_of_one_machine_has_its_age(fields: dict[str, Any], line: str) -> None:
    backup = {"name": "b", "destination": "/usb", "state": "ok", "last": None, "last_success": None} | fields
    assert one_machine(backups=[backup]).splitlines()[2] == line


def test_the_maintenance_window_has_a_line_only_if_it_is_reported() -> None:
    window = {"setting": "02:00-06:00 UTC", "sentence": "maintenance window: 02:00-06:00 UTC; it opens in 5 h"}
    assert f"{window['sentence']}\n" in shown(window=window) and "maintenance window" not in shown()


@pytest.mark.parametrize("width", [80, 40])
def test_a_narrow_terminal_gets_fewer_columns_and_whole_cells(width: int) -> None:
    listed = disks_of(disk=disk(directory(path="/mnt/disk1/.mys3d/some/more/blobs")))
    output = io.StringIO()
    for is_terminal in (False, True):
        console = Console(file=output, width=width, height=25, force_terminal=is_terminal, color_system=None)
        console.print(disks_table(status_of(nodes=[node("n1", disks=listed)]).nodes), crop=False)
    piped, _, head, row = output.getvalue().splitlines()
    assert piped.split() == ["NODE", "DISK", "PATH", "STATE", "METADATA", "FREE", "BLOBS", "ERRORS"]
    assert head.split() == ["NODE", "DISK", "PATH", "STATE", "FREE", "ERRORS"]
    assert row.split()[:4] == ["n1", "1", "/mnt/disk1/.mys3d/some/more/blobs", "ok"] and len(row) <= 80


@pytest.mark.parametrize("nodes_count", [1, 2])
def test_what_the_removal_of_a_disk_waits_for_is_shown(nodes_count: int) -> None:
    removal = {"waits_for": ["n1 empties a disk"], "obstacles": ["n2 does not answer: mys3d status"]}
    text = shown(nodes=[node("n1"), node("n2")][:nodes_count], disk_removal=removal)
    assert "disk removal in progress: n1 empties a disk\ndisk removal blocked: n2 does not answer" in text


def test_both_views_show_the_progress_of_a_rebuild() -> None:
    state = receiving(ONE, "n1", 150 * 10**6, 600)
    fields = {"transfers": to_plain(transfers_of(state)), "coding": to_plain(state.coding)}
    for text in (shown(**fields), tables(**fields)):
        assert "rebuilding large objects on n1: 90 % done, 150 MB left, about 10 min to go\n" in text
    assert "about 410 shards missing" in tables(**fields)
