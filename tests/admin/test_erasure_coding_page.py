"""The figures of docs/operate/erasure-coding.md are those that the planner and `mys3d survive` compute."""

import re
from pathlib import Path

import pytest

from mys3d.admin.topology.plans import Stored
from mys3d.admin.topology.survive import plan_survive
from mys3d.cli.cluster.disks import plan_lines
from mys3d.duties.erasure.planner import places_of_members
from mys3d.messages.units import odds
from mys3d.model.shards import Goal
from mys3d.placement.shards import best_shape, goal_of, usable_as_copies
from tests.admin.coded_setups import ON, TB, hardware

PAGE = (Path(__file__).parents[2] / "docs" / "operate" / "erasure-coding.md").read_text()
ROWS = [line.strip("| ").split(" | ") for line in PAGE.splitlines() if re.match(r"\| \[?\d", line)]
SPACE, RISK = ([row for row in ROWS if len(row) == count] for count in (5, 4))


def machines_of(text):
    if even := re.fullmatch(r"(\d+) \N{MULTIPLICATION SIGN} (\d+)", text):
        return [[8] * int(even[2])] * int(even[1])
    return [list(map(int, sizes.split())) for sizes in re.findall(r"\[([\d ]+)\]", text)]


def space_cells(text):
    state, raw = hardware(*machines_of(text)), sum(map(sum, machines_of(text))) * TB
    places = places_of_members(state.members, {node: answer.disk for node, answer in state.answers.items()})
    for survive in (1, 2):
        goal, shape = goal_of(state.members, places, survive), best_shape(state.members, places, survive)
        if goal is Goal.COPIES:
            yield from ("too few disks", "too few disks")
            continue
        yield f"{100 * usable_as_copies(state.members, places, survive) / raw:.0f} %"
        yield (
            f"8+{shape.shards_count - 8}, {100 * shape.usable_bytes / raw:.0f} %" if goal is Goal.SHARDS else "no gain"
        )


def risk_cells(text):
    state = hardware(*machines_of(text), survived=2)
    two, one = (plan_survive(state, Stored(), survive, ON).coding for survive in (2, 1))
    for each in (two.before, two.after, one.after):
        yield f"{odds(each.loss_chance):,} / {odds(each.blob_loss_chance):,}"


def example():
    plan = plan_survive(hardware(*[[4] * 4] * 3), Stored(3_000_000, 10 * TB, 9 * TB), 2, ON)
    return "\n".join(plan_lines(plan))


def test_the_table_of_usable_space():
    assert len(SPACE) > 10
    assert [[row[0], *space_cells(row[0])] for row in SPACE] == SPACE


@pytest.mark.slow
def test_the_table_of_risks():
    assert len(RISK) > 3
    assert [[row[0], *risk_cells(row[0])] for row in RISK] == RISK


@pytest.mark.slow
def test_the_example_of_a_plan():
    assert f"$ mys3d survive 2 --erasure-coding\n{example()}\nbegin?" in PAGE
