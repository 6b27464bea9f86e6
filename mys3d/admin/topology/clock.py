"""Shows the cluster's time, and lets an operator confirm it.

Invariant: no access key or console session confirms the time, because that can end every lock.
"""

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import ClockState
from mys3d.admin.handlers import handles
from mys3d.duties.duty import own_name
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.messages import Message
from mys3d.model.authors import Author
from mys3d.objects.proposals import commit_time
from mys3d.ports import Ports
from mys3d.registry import entries
from mys3d.registry.commands import ConfirmTime


@handles(calls.ShowClock)
async def show_clock(ports: Ports) -> ClockState:
    """Raises Unavailable."""
    await ports.registry.barrier()
    is_synchronized, reading = await ports.clock.is_synchronized(), ports.registry.time()
    return ClockState(own_name(ports), reading.wall, reading.counted, reading.offset_ms, is_synchronized)


@handles(calls.ConfirmClock)
async def confirm_clock(ports: Ports, request: calls.ConfirmClock, caller: Author | None = None) -> ClockState:
    """Raises Rejected PRECONDITION_FAILED, S3Error AccessDenied, Unavailable, OutcomeUnknown."""
    if caller is not None:
        raise S3Error("AccessDenied", Message("clock.needs-machine"))
    await ports.registry.barrier()
    reading, committed = ports.registry.time(), entries.clock(ports.registry.view())
    if not reading.offset_ms:
        if committed.offset_ms:
            await commit_time(ports)
        return await show_clock(ports)
    if request.offset_ms is not None and abs(request.offset_ms - reading.offset_ms) > limits.clock_error_max_ms:
        raise Rejected(Reason.PRECONDITION_FAILED, Message("registry.time-changed"))
    await ports.registry.propose(ConfirmTime(reading.wall, committed.confirmations_count))
    return await show_clock(ports)
