"""The calls that show and confirm the cluster's time."""

from typing import Annotated

import msgspec
from msgspec import Meta

from mys3d.admin.calls.table import Request, Right, call


class ClockState(msgspec.Struct, frozen=True):
    """Times are milliseconds since 1970."""

    node: str
    now: int  # by the clock of that node's machine
    counted: int  # the last committed time, plus the running time since then
    offset_ms: int  # by how much `now` is ahead of that; negative: behind; 0: the clock is believed
    is_synchronized: bool  # as the kernel reports it


@call("clock", Right.READ)
class ShowClock(Request[ClockState], frozen=True):
    """Compare the clock of the node that is called with the time that the cluster has counted."""


@call("clock-confirm", Right.CHANGE, is_local=True)
class ConfirmClock(Request[ClockState], frozen=True):
    """Confirm that the clock of the node that is called is right, and set the cluster's time to it.

    Locks end and data expires by that time from then on. The call needs the cluster key, on the machine of that node.
    """

    offset_ms: Annotated[
        Annotated[int, Meta(ge=-(2**62), le=2**62)] | None,
        Meta(description="Refuse unless the clock still has about this offset, as `clock` reported it."),
    ] = None
