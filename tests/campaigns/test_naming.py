"""Each disk fails in every way while `status` is polled. It shows one problem, and never names another disk.

Run by `make disks`, as root. Each disk is an ext4 of its own.
"""

import shlex
import subprocess
import time
from contextlib import ExitStack
from dataclasses import replace
from math import ceil
from pathlib import Path

import pytest

from mys3d import limits
from tests.system.failing_disks import BUCKET, KEYS, Manner, machine, start, wait_until_healthy
from tests.system.machines import done

pytestmark = pytest.mark.campaign

WATCH_SECONDS = 8.0
REBUILD_SECONDS = 90.0  # the rebuild of shards begins after a minute


@pytest.mark.parametrize("is_coded", [True, False], ids=["shards", "copies"])
@pytest.mark.parametrize("manner", ["errors", "unmounted"])
def test_each_of_four_disks_is_named_alone(tmp_path: Path, manner: Manner, is_coded: bool, scale: float) -> None:
    """The node with copies lives beside MinIO, in a directory of each disk."""
    with machine(tmp_path, "nas", 4, inner="" if is_coded else ".mys3d") as nas:
        if not is_coded:
            done("survive", "--no-erasure-coding", "--yes", "--no-wait", "--data", nas.node.data)
        for disk in nas.disks[: ceil(4 * scale)]:
            wait_until_healthy(nas.node, "can lose 2 disks")
            nas.lose(disk, manner, WATCH_SECONDS)
        print(f"naming, {manner}: {nas.polls_count} polls")


@pytest.mark.parametrize(("manner", "number"), [("hung", 1), ("missing", 0), ("missing", 3), ("errors", 2)])
def test_a_disk_that_comes_back_is_taken_into_service(tmp_path: Path, manner: Manner, number: int) -> None:
    with machine(tmp_path, "nas", 4) as nas:
        wait_until_healthy(nas.node, "can lose 2 disks")
        nas.lose(nas.disks[number], manner, WATCH_SECONDS, is_kept=True)


@pytest.mark.parametrize("manner", ["errors", "unmounted"])
def test_a_disk_with_the_only_copies_is_rescued(tmp_path: Path, manner: Manner) -> None:
    with machine(tmp_path, "nas", 2) as nas:
        done("survive", "0", "--yes", "--data", nas.node.data)
        disk = nas.disks[1]
        disk.write_back()
        disk.fail() if manner == "errors" else disk.detach()
        nas.wait_until(disk, lambda problems: "Do not erase it" in str(problems), "status asks for the disk")
        ((_, step),) = nas.problems(disk)
        if manner == "errors":
            assert "stop nas" in step
            nas.node.stop()
            disk.unmount()
            disk.mount()
            start(nas.node)
        else:
            subprocess.run(["mount", disk.image, disk.folder], check=True)  # the node still has it open
            done(*shlex.split(step.split("`")[1])[1:], "--yes", "--no-wait")
        nas.wait_until(disk, lambda problems: not problems, "the node is healthy again")
        done("lost", "--data", nas.node.data)


def test_a_quiet_node_does_not_blame_the_disk_that_its_dead_mirror_was_to_fill(tmp_path: Path) -> None:
    """A quiet node does not look at its mirrors, so a read finds the failure while the dead mirror is still in use."""
    with machine(tmp_path, "nas", 4) as nas:
        wait_until_healthy(nas.node, "can lose 2 disks")
        hour = (time.gmtime().tm_hour + 12) % 24
        nas.node.ask("settings", maintenance_window=f"{hour:02}:00-{hour:02}:30 UTC")
        time.sleep(limits.quiet_after_seconds + 5)
        nas.disks[0].fail()
        for number in range(4):
            nas.node.client(*KEYS.values()).get_object(Bucket=BUCKET, Key=f"{number}-600000")["Body"].read()
        filled = f"mirrored to another disk' path='{nas.disks[3].folder}"
        nas.wait_until(nas.disks[0], lambda _: filled in nas.node.output(), "the fourth disk has the metadata")
        assert "no mirror was made" not in "".join(
            line for line in nas.node.output().splitlines() if "out of service" in line
        )


def test_the_rebuild_is_no_second_problem(tmp_path: Path) -> None:
    with machine(tmp_path, "nas", 5) as nas:
        wait_until_healthy(nas.node, "can lose 2 disks")
        nas.lose(nas.disks[1], "errors", REBUILD_SECONDS)


@pytest.mark.parametrize(("manner", "number"), [("errors", 0), ("unmounted", 1)])
def test_another_machine_names_the_disk_and_its_node(tmp_path: Path, manner: Manner, number: int) -> None:
    with ExitStack() as stack:
        machines = [first := stack.enter_context(machine(tmp_path, "n1", 3))]
        machines += [
            stack.enter_context(machine(tmp_path, name, 3, first.node.ask("token")["token"])) for name in ("n2", "n3")
        ]
        disks = [disk for each in machines for disk in each.disks]
        watched = replace(machines[1], disks=disks, asked=first.node)
        wait_until_healthy(first.node, "can lose 1 node")
        watched.lose(machines[1].disks[number], manner, WATCH_SECONDS)
