"""The calls that show and confirm the cluster's time."""

from dataclasses import dataclass
from typing import Annotated

from msgspec import Meta

from mys3d.admin.calls.table import Request, Right, call


@dataclass(frozen=True, slots=True)
class ClockState:
    """Times are milliseconds since 1970."""

    node: str
    now: int  # by the clock of that node's machine
    counted: int  # the committed time, continued by running time
    offset_ms: int  # by how much `now` is ahead of that; negative: behind; 0: the clock is believed
    is_synchronized: bool  # as the kernel reports it


@call("clock", Right.READ)
class ShowClock(Request[ClockState], frozen=True):
    """Compare the clock of the node that is called with the time that the cluster has counted."""


@call("clock-confirm", Right.CHANGE, is_local=True)
class ConfirmClock(Request[ClockState], frozen=True):
    """Have the cluster believe the clock of the node that is called. Locks end and data expires by it from then on.

    It needs the cluster key, on the machine of that node.
    """

    offset_ms: Annotated[
        Annotated[int, Meta(ge=-(2**62), le=2**62)] | None,
        Meta(description="Only if the call clock still gives about this offset."),
    ] = None
