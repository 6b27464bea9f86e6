"""Working disks are replaced and removed on real processes and file systems, with no timer to wait for. Needs root.

A period of garbage collection is a day here and the maintenance window is closed, so a command that waits for either
does not end.
"""

import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from threading import Event

import pytest

from mys3d.cli.failure import Exit
from mys3d.limits import MIB
from mys3d.node.mirror_lists.finding import LIST_NAME
from tests.harness.software import RELEASES, TODAY, released
from tests.system import test_disk_suggestions
from tests.system.machines import BUCKET, Machine, Site, done
from tests.system.test_disk_suggestions import NewDisk

site, new_disk = test_disk_suggestions.site, test_disk_suggestions.new_disk


def machine_of(site: Site) -> Machine:
    machine = site.machine()
    machine.settings = {**machine.settings, "MYS3D_GC_PERIOD_MS": "86400000", "MYS3D_DEAD_AFTER_MS": "600000"}
    return machine


def words_for(machine: Machine, disks: list[Path]) -> list[str]:
    return ["--name", machine.name, "--blobs", ",".join(str(disk / "blobs") for disk in disks)]


def fill(site: Site, machine: Machine, is_coded: bool) -> None:
    """Large and small objects, of which some are deleted and not collected."""
    hour = 18 if time.gmtime().tm_hour < 12 else 6
    machine.say("settings", "erasure_coding_after_ms=0")
    machine.say("survive", 1, "--erasure-coding" if is_coded else "--no-erasure-coding", "--yes")
    client, bodies = machine.client(), {f"large-{number}": os.urandom(MIB) for number in range(12)}
    for key, body in bodies.items():
        client.put_object(Bucket=BUCKET, Key=key, Body=body)
    machine.wait_until(lambda status: not is_coded or status["coding"]["coded_blobs"] == 12, "all are coded")
    machine.say("settings", f"maintenance_window={hour:02}:00-{hour + 1:02}:00 UTC")
    for key in list(bodies)[::3]:
        client.delete_object(Bucket=BUCKET, Key=key)
        del bodies[key]
    site.bodies |= bodies
    site.fill(machine, 10)


@contextmanager
def requests(site: Site, machine: Machine) -> Iterator[None]:
    """Uploads and downloads, none of which may fail."""
    client, stop = machine.client(), Event()

    def run() -> None:
        while not stop.wait(0.2):
            key, body = f"during-{len(site.bodies)}", os.urandom(600_000)
            client.put_object(Bucket=BUCKET, Key=key, Body=body)
            site.bodies[key] = body
            assert client.get_object(Bucket=BUCKET, Key="large-1")["Body"].read() == site.bodies["large-1"]

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(run)
        try:
            yield
        finally:
            stop.set()
        running.result()


def wait_until_given_up(machine: Machine, disk: Path) -> None:
    machine.wait_until(lambda status: status["disk_removal"] is None, f"{disk} is given up")
    assert {each.name for each in (disk / "blobs").rglob("*") if each.is_file()} <= {LIST_NAME}


@pytest.mark.parametrize(
    "is_coded", [pytest.param(True, marks=pytest.mark.slow), pytest.param(False, marks=pytest.mark.campaign)]
)
def test_one_machine_gives_up_two_disks_within_one_epoch(new_disk: NewDisk, site: Site, is_coded: bool) -> None:
    disks, spare, n1 = [new_disk() for _ in range(4)], new_disk(), machine_of(site)
    n1.serve("start", "--bucket", BUCKET, *words_for(n1, disks))
    fill(site, n1, is_coded)
    with requests(site, n1):
        n1.say("disk", "replace", disks[1], spare, "--yes")
    wait_until_given_up(n1, disks[1])

    done("disk", "remove", disks[2], "--yes", "--no-wait", "--data", n1.data)
    n1.kill()
    n1.serve("start", *words_for(n1, disks))
    wait_until_given_up(n1, disks[2])
    site.verify(n1)


@pytest.mark.campaign
@pytest.mark.parametrize(("count", "is_coded", "is_mixed"), [(2, False, False), (3, True, False), (3, True, True)])
def test_a_member_of_a_cluster_replaces_a_disk_within_one_epoch(
    new_disk: NewDisk, site: Site, tmp_path: Path, count: int, is_coded: bool, is_mixed: bool
) -> None:
    machines, disks = [machine_of(site) for _ in range(count)], [new_disk() for _ in range(count)]
    first, last = machines[0], machines[-1]
    for machine, disk in zip(machines, disks, strict=True):
        if is_mixed:
            machine.software = released(RELEASES[-1], tmp_path / machine.name)
        if machine is first:
            machine.serve("start", "--bucket", BUCKET, *words_for(machine, [disk]))
        else:
            machine.serve("join", "-", *words_for(machine, [disk]), given=first.token())
    first.wait_until_whole(*(each.name for each in machines))
    if is_mixed:
        last.stop()
        last.software = TODAY
        last.serve("start", *words_for(last, disks[-1:]))
    fill(site, first, is_coded)
    spare = new_disk()
    with requests(site, first):
        last.say("disk", "replace", disks[-1], spare, "--yes")
    wait_until_given_up(last, disks[-1])

    if is_coded:
        machines[1].kill()
        last.wait_until_missed(machines[1].name)
        blocked = last.run("disk", "replace", spare, new_disk(), "--yes")
        assert (blocked.returncode, "n2 does not answer" in blocked.stdout) == (Exit.DEGRADED, True), blocked
        assert "blocked: n2 does not answer" in last.ask("disk", "list").output
        assert "disk removal blocked: n2 does not answer" in last.ask("status").output
        machines[1].serve("start", *words_for(machines[1], disks[1:2]))
        wait_until_given_up(last, spare)
    site.verify(last)
