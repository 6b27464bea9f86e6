"""The figures of docs/deploy/hardware.md are those that plans and status compute."""

import re
from pathlib import Path

import pytest

from mys3d.admin.topology.plans import Setup
from mys3d.config.cluster_settings import ClusterSettings, SingleMachineWrites

PAGE = Path(__file__).parents[2] / "docs" / "deploy" / "hardware.md"
ROWS = [line.strip("| ").split(" | ") for line in PAGE.read_text().splitlines() if re.match(r"\| \[\d", line)]
MACHINE = re.compile(r"\[([\d ]+)\]")
TB = 10**12


def test_the_table_is_found():
    assert len(ROWS) > 10


@pytest.mark.parametrize("row", ROWS, ids=lambda row: " ".join(row[:3]))
def test_a_row_has_the_figures_of_its_setup(row):
    disks, witness, survive, usable, *figures = row
    machines = {
        f"n{number}": {f"d{place}": int(each) * TB for place, each in enumerate(sizes.split())}
        for number, sizes in enumerate(MACHINE.findall(disks))
    }
    settings = ClusterSettings(survive=int(survive), single_machine_writes=SingleMachineWrites.ON)
    setup = Setup(machines, settings, witness == "yes")
    found = setup.tolerance
    assert f"{setup.usable_bytes / TB:.1f}" == usable
    assert [found.disks_without_loss, found.disks, found.nodes_without_loss, found.nodes] == list(map(int, figures))
