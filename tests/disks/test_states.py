"""The transitions of a directory are those that the manual shows."""

from itertools import product

import pytest

from mys3d.disks.states import Event, State, next_state
from tests.harness.software import ROOT


def documented_transitions() -> dict[tuple[State, Event], State]:
    section = (ROOT / "docs/develop/disk-states.md").read_text().partition("## Transitions")[2]
    lines = (line for line in section.splitlines() if line.startswith("| "))
    (_, *states), *rows = ([cell.strip(" `") for cell in line.strip("|").split("|")] for line in lines)
    return {
        (State[state], Event[event]): State[state if cell == "." else cell]
        for event, *cells in rows
        for state, cell in zip(states, cells, strict=True)
    }


def test_every_pair_of_state_and_event_leads_where_the_manual_says() -> None:
    assert {pair: next_state(*pair) for pair in product(State, Event)} == documented_transitions()


@pytest.mark.parametrize("state", State)
def test_after_any_event_a_directory_is_out_of_service(state: State) -> None:
    assert State.SERVING not in {next_state(state, event) for event in Event}
