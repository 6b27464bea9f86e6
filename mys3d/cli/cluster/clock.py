"""`clock`: compare the machine's clock with the cluster's time, and confirm it.

Invariant: a confirmation can end locks and expire data, so none is made before the operator has seen both times.
"""

import click

from mys3d.admin import calls
from mys3d.admin.calls import ClockState
from mys3d.cli.calling import confirm, data_option, local_data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access, data_directory
from mys3d.cli.output import echo, echo_result, json_option
from mys3d.cli.times import local_time
from mys3d.messages.units import span


@click.group()
def clock() -> None:
    """Show or confirm the cluster's time, after a jump of the clock or a long stop."""


@clock.command("show")
@data_option
@json_option
def clock_show(data: str | None, as_json: bool) -> None:
    """Compare the clock of a node's machine with the time that the cluster has counted."""
    state = call(admin_access(data), calls.ShowClock())
    echo_result(state, as_json, *_lines_of(state))


@clock.command("confirm", short_help="Confirm that the clock of this machine is right.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@local_data_option
@json_option
def clock_confirm(yes: bool, data: str | None, as_json: bool) -> None:
    """Confirm that the clock of this machine is right, and set the cluster's time to it, forwards or back.

    It works only on the machine of a node. A kernel that reports a synchronised clock makes it unnecessary.
    """
    access = data_directory(data)
    state = call(access, calls.ShowClock())
    if state.offset_ms:
        echo(*_lines_of(state), _consequence(state), err=True)
        confirm(f"Is it {local_time(state.now)} now?", yes)
        state = call(access, calls.ConfirmClock(state.offset_ms))
    echo_result(state, as_json, *_lines_of(state))


def _lines_of(state: ClockState) -> list[str]:
    source = "synchronised" if state.is_synchronized else "not known to be synchronised"
    first = f"the clock of {state.node} shows {local_time(state.now)}, and is {source}"
    if not state.offset_ms:
        return [first, "the cluster believes it"]
    gap, side = span(abs(state.offset_ms) / 1000), "ahead of" if state.offset_ms > 0 else "behind"
    return [first, f"it is {gap} {side} the time that the cluster has counted, {local_time(state.counted)}"]


def _consequence(state: ClockState) -> str:
    if state.offset_ms > 0:
        return "once it is confirmed, locks end and data expires by this clock, which cannot be undone"
    return (
        "once it is confirmed, new objects are dated by this clock, and join tokens end; no lock gets shorter now, but "
        "if this clock is wrong, its correction ends their locks and expires them early"
    )
