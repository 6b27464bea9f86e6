"""An operator looks after nodes, disks and settings, by visible controls alone."""

import shlex
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from selenium.webdriver import Chrome
from selenium.webdriver.common.by import By

from mys3d.limits import MIB
from tests.browser.driving import Person, console_beside
from tests.system import conftest as system
from tests.system.machines import BUCKET, Machine, Site, done

pytestmark = pytest.mark.slow
loop_disk = system.loop_disk


class Operator(Person):
    """Root, at the console of a machine that was not started by `mys3d dev`."""

    def __init__(self, driver: Chrome, machine: Machine) -> None:
        self.driver, self.origin = driver, console_beside(machine.port)
        driver.get("about:blank")
        self.open("sign-in#" + done("console", "--data", machine.data).split()[0].partition("#")[2])
        self.sees("Overview")


@pytest.fixture
def site(tmp_path: Path, loop_disk: Callable[[int], Path]) -> Iterator[Site]:
    """It ends before the disks are unmounted."""
    found = Site(tmp_path)
    yield found
    found.end()


def test_a_failed_disk_is_replaced(driver: Chrome, site: Site, loop_disk: Callable[[int], Path]) -> None:
    first, second, new = (loop_disk(600 * MIB) for _ in range(3))
    machine = site.machine()
    machine.settings["MYS3D_SURVIVE"] = "1"
    machine.serve("start", "--name", "box", "--bucket", BUCKET, "--blobs", f"{first}/blobs,{second}/blobs")
    site.fill(machine, 24)
    shutil.rmtree(second / "blobs", ignore_errors=True)  # the node may add a file meanwhile
    person = Operator(driver, machine)
    person.sees("Disks online\n2 of 3")  # the data directory has metadata
    person.look(390)
    person.open("?")
    assert driver.execute_script("return scrollY") == 0, "the first screen of a phone shows the health"
    person.look()
    assert person.text.count(f"{first}\n") == person.text.count(f"{second}\n") == 1
    person.check_accessibility()
    person.press("Nodes and disks")
    person.sees("Failed")
    person.check_accessibility()
    person.press("Replace")
    person.fill("Path of the new disk", str(first))
    person.press("Show the plan")
    person.sees("is already a disk of this node")
    person.check_accessibility()
    person.fill("Path of the new disk", str(new))
    person.press("Show the plan")
    person.sees("any 1 disk can fail without loss of data")
    person.check_accessibility()
    person.press("Replace disk")
    person.sees(f"{new} is in service.")
    machine.wait_until(lambda status: (status["health"], status["tolerance"]["disks"]) == ("healthy", 1), "healthy")
    assert "Failed" not in person.text
    person.press("Overview")
    person.sees("Healthy")
    shutil.rmtree(first / "blobs", ignore_errors=True)  # now only the new disk has the objects
    machine.wait_until(lambda status: status["health"] == "degraded", "the first disk is missed")
    site.verify(machine)


def test_under_locks_the_command_that_is_shown_replaces_a_failed_disk(
    driver: Chrome, site: Site, loop_disk: Callable[[int], Path]
) -> None:
    first, second = (loop_disk(600 * MIB) for _ in range(2))
    machine = site.machine()
    machine.settings["MYS3D_SURVIVE"] = "1"
    machine.serve("start", "--name", "box", "--bucket", BUCKET, "--blobs", f"{first}/blobs,{second}/blobs")
    done("snapshot", "schedule", BUCKET, "--daily", "2", "--lock-daily", "2d", "--yes", "--data", machine.data)
    shutil.rmtree(second / "blobs", ignore_errors=True)  # the node may add a file meanwhile
    person = Operator(driver, machine)
    person.sees(f"The disk {second} of box is out of service")
    person.press("Nodes and disks")
    person.press("Replace")
    person.sees("the console may not do this")
    person.check_accessibility()
    command = driver.find_element(By.CSS_SELECTOR, "dialog[open] pre").text
    done(*shlex.split(command)[1:], "--yes")
    machine.wait_until(lambda status: status["health"] == "healthy", "healthy")


def test_a_node_goes_into_maintenance_and_comes_back(person: Person) -> None:
    person.press("Nodes and disks")
    person.press("Actions for n3")
    person.press("Start maintenance")
    person.sees("Nothing has changed yet")
    person.check_accessibility()
    person.press("Start maintenance")
    person.sees("In maintenance")
    person.check_accessibility()
    person.press("End maintenance")
    person.sees("n3 is back in service.")
    assert {node["state"] for node in person.cluster.status()["nodes"]} == {"active"}
    person.press("Scrub")
    person.press("Scrub now")
    person.sees("A scrub has started on 3 nodes.")
    person.sees("No damage found")
    person.check_accessibility()
    assert person.complaints() == []


def test_a_setting_refuses_a_wrong_value_and_takes_a_right_one(person: Person) -> None:
    person.press("Settings")
    person.fill("Wait for the last copy", "300")
    person.press("Save")
    person.sees("Enter a duration from 1 ms to 10 s")
    person.check_accessibility()
    person.fill("Wait for the last copy", "0,3 s")
    person.press("Save")
    person.sees("Saved.")
    assert person.field("Wait for the last copy").get_attribute("value") == "300 ms"
    person.fill("Wait for the last copy", "250 ms")
    person.press("Save")
    person.sees("More writes are acknowledged before their last copy is on disk.")
    person.press("Save anyway")
    person.until(lambda: "250" in person.cluster.command("settings").stdout, "the setting is back at its default")
