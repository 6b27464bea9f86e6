"""Each remedy that `mys3d status` gives for disks, followed in the state that shows it, on real processes and file
systems (`make suggestions`). Needs root."""

import os
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.failure import Exit
from mys3d.limits import MIB
from tests.system import test_suggestions
from tests.system.machines import BUCKET, Machine, Site, done, typed

pytestmark = pytest.mark.campaign
site = test_suggestions.site
NewDisk = Callable[[], Path]


@pytest.fixture
def new_disk(loop_disk: Callable[[int], Path], request: pytest.FixtureRequest) -> NewDisk:
    request.getfixturevalue("site")  # it ends first, so that no node keeps a disk busy
    return lambda: loop_disk(600 * MIB)


def shown(machine: Machine, template: str) -> dict[str, Any]:
    """The problem, once status shows it."""
    found: list[dict[str, Any]] = []

    def is_shown(status: dict[str, Any]) -> bool:
        found.extend(each for each in status["problems"] if each["template"] == template)
        return bool(found)

    machine.wait_until(is_shown, f"status shows {template}")
    return found[0]


def follow(machine: Machine, command: str, path: Path | None = None) -> None:
    """Type a command of a remedy. It gets the directory of the machine only if it names none."""
    words = [path if word == "PATH" else word for word in shlex.split(command)[1:]]
    done(*words, "--yes", *([] if "--data" in words else ["--data", machine.data]))


def wait_for_sentence(machine: Machine, sentence: str) -> None:
    def is_said(status: dict[str, Any]) -> bool:
        kinds = {each["kind"] for each in status["problems"]} - {"no-witness"}
        return (status["health"], kinds) == ("healthy", set()) and sentence in status["sentence"].split("; ")

    machine.wait_until(is_said, f"healthy: {sentence}")


def erase(disk: Path) -> None:
    """Afterwards it is like a new disk at the same place."""
    shutil.rmtree(disk / "blobs", ignore_errors=True)  # the node may add a file meanwhile


def start(site: Site, *blobs: Path) -> Machine:
    machine = site.machine()
    machine.serve("start", "--name", machine.name, "--bucket", BUCKET, "--blobs", ",".join(map(str, blobs)))
    site.fill(machine, 24)
    return machine


def test_one_machine_is_protected_and_its_disks_are_replaced_and_removed(new_disk: NewDisk, site: Site) -> None:
    first, second, third = new_disk(), new_disk(), new_disk()
    n1 = start(site, first / "a" / "blobs", first / "b" / "blobs")
    add, protect = shown(n1, "one-disk")["commands"]
    n1.wait_until(lambda status: status["health"] == "healthy", "it has checked its copies")
    assert n1.ask("status").exit_code == 0
    follow(n1, add, second)
    assert shown(n1, "unprotected")["commands"] == [protect]
    n1.wait_until(lambda status: status["health"] == "healthy", "it has checked its copies")
    assert n1.ask("status").exit_code == 0
    follow(n1, protect)
    wait_for_sentence(n1, "can lose 1 disk")

    erase(second)
    (replace,) = shown(n1, "disk-offline-needed")["commands"]
    assert n1.ask("status").exit_code == Exit.DEGRADED
    follow(n1, replace)
    wait_for_sentence(n1, "can lose 1 disk")

    follow(n1, add, third)
    for choice in range(2):
        erase(third)
        follow(n1, shown(n1, "disk-offline")["commands"][choice])
        wait_for_sentence(n1, "can lose 1 disk")
    site.verify(n1)


def test_a_machine_that_is_too_full_for_copies_is_protected_with_another_disk(new_disk: NewDisk, site: Site) -> None:
    n1 = start(site, new_disk() / "blobs", new_disk() / "blobs")
    follow(n1, "mys3d survive 0")
    while shown_templates(n1) != ["unprotected-full"]:
        n1.client().put_object(Bucket=BUCKET, Key=os.urandom(8).hex(), Body=os.urandom(32 * MIB))
    add, protect = shown(n1, "unprotected-full")["commands"]
    assert n1.ask(*shlex.split(protect)[1:], "--yes").exit_code == Exit.REFUSED
    follow(n1, add, new_disk())
    follow(n1, protect)
    wait_for_sentence(n1, "can lose 1 disk")


def shown_templates(machine: Machine) -> list[str]:
    return [each["template"] for each in machine.status()["problems"]]


@pytest.mark.parametrize("choice", range(2))
def test_the_objects_of_an_unprotected_disk_are_given_up(new_disk: NewDisk, site: Site, choice: int) -> None:
    sound, doomed = new_disk(), new_disk()
    n1 = start(site, sound / "blobs", doomed / "blobs")
    follow(n1, "mys3d survive 0")
    n1.wait_until(lambda status: status["nodes"][0]["disk"]["blobs_count"] == len(site.bodies), "one copy is left")
    asked, template = n1, "disk-offline-only-copy"
    if choice:
        asked, template = site.machine(), f"{template}-elsewhere"
        asked.serve("join", "-", "--name", "n2", given=n1.token())
        n1.wait_until_whole("n1", "n2")
        follow(n1, "mys3d drain n2")
        n1.wait_until(lambda status: "drained" in [node["state"] for node in status["nodes"]], "n2 holds nothing")
        n1.wait_until(lambda status: not all(node["disk"]["blobs_count"] for node in status["nodes"]), "n2 is empty")
    n1.stop()  # a running node would rescue the blobs from its open files
    erase(doomed)
    n1.serve("start", "--blobs", f"{sound / 'blobs'},{doomed / 'blobs'}")
    command = shown(asked, template)["commands"][choice]
    shown(n1, "blobs-unfound")
    refusal = n1.refusal("lost", "--give-up", "--yes")
    assert "mys3d disk list" in refusal and "mys3d remove" not in refusal
    assert f"`{' '.join(command.split()[:3])} PATH --data DIR`" in refusal
    assert "Do not erase it" in asked.ask("disk", "list").output
    assert command in asked.ask("disk", "list", "--json").output
    assert typed(*shlex.split(command)[1:], "--yes", *([] if choice else ["--data", n1.data])).exit_code in (
        0,
        Exit.DEGRADED,
    )
    for key in test_suggestions.lost_keys(n1):
        del site.bodies[key]
    done("lost", "--give-up", "--yes", "--data", n1.data)
    n1.wait_until(lambda status: status["health"] == "healthy", "it is healthy")
    site.verify(n1)


def test_the_commands_for_the_disks_of_another_machine_name_its_directory(new_disk: NewDisk, site: Site) -> None:
    n1 = start(site, *(new_disk() / "blobs" for _ in range(4)))
    n2, second, third = site.machine(), new_disk(), new_disk()
    n2.data = new_disk() / "node data"  # nodes at one address that share a disk fail together
    n2.settings["MYS3D_DATA"] = str(n2.data)
    n2.serve("join", "-", "--name", "n2", "--blobs", new_disk() / "blobs", given=n1.token())
    follow(n1, shown(n1, "too-few-disks-elsewhere")["commands"][0], second)
    wait_for_sentence(n1, "no data is lost if 1 node and 1 disk fail")
    erase(second)
    follow(n1, *shown(n1, "disk-offline-needed-elsewhere")["commands"])
    wait_for_sentence(n1, "no data is lost if 1 node and 1 disk fail")
    follow(n2, "mys3d disk add PATH", third)
    for choice in range(2):
        erase(third)
        follow(n1, shown(n1, "disk-offline-elsewhere")["commands"][choice])
        wait_for_sentence(n1, "no data is lost if 1 node and 1 disk fail")
    site.verify(n2)


@pytest.mark.parametrize("choice", range(2))
def test_a_second_machine_with_too_few_disks_gets_one_or_the_setting_is_lowered(
    new_disk: NewDisk, site: Site, choice: int
) -> None:
    n1, n2 = start(site, *(new_disk() / "blobs" for _ in range(4))), site.machine()
    n2.serve("join", "-", "--name", "n2", "--blobs", new_disk() / "blobs", given=n1.token())
    follow(n2, shown(n2, "too-few-disks")["commands"][choice], new_disk())
    wait_for_sentence(n2, "cannot lose a node: reads and writes need both")
