"""Lets the commit of a write confirm its caller's secret, so that the write needs no read barrier.

Invariant: a command takes effect only if the secret that signed its request was valid at some moment after the request
began, however far the proposing node lags.
Source: docs/decisions/0100.
"""

from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Final

from mys3d.errors import Reason, Rejected
from mys3d.ports import Registry
from mys3d.registry import members
from mys3d.registry.commands import Command
from mys3d.registry.keyring import SecretFence
from mys3d.registry.outcomes import Applied


@dataclass(slots=True)
class UnconfirmedSecret:
    """A secret that was verified against rows that may be outdated."""

    fence: SecretFence | None  # None: a commit has confirmed it
    # Verifies it against the present rows, and raises Unavailable. None: the caller of `propose` does that.
    verify_again: Callable[[], None] | None = None
    was_proposed: bool = False


# Of the request that this task works for. None: its commands need no fence.
UNCONFIRMED: Final[ContextVar[UnconfirmedSecret | None]] = ContextVar("unconfirmed", default=None)


async def propose_fenced(
    propose: Callable[[Command, SecretFence | None], Awaitable[Applied]], command: Command
) -> Applied:
    """Propose a command with the fence of its request. Raises as `Registry.propose`."""
    secret = UNCONFIRMED.get()
    if secret is None or secret.fence is None:
        return await propose(command, None)
    secret.was_proposed = True
    try:
        applied = await propose(command, secret.fence)
    except Rejected as refusal:
        if refusal.reason is not Reason.RIGHTS_CHANGED or secret.verify_again is None:
            raise
        # The rows are now as new as the refusal. The secret may only have been resealed, or be in its grace period.
        secret.verify_again()
        applied = await propose(command, None)
    secret.fence = None
    return applied


async def fence_for_log(registry: Registry, fence: SecretFence | None) -> SecretFence | None:
    """Return the fence for a log entry. While some member would ignore it, check it after a barrier instead.

    Raises Rejected RIGHTS_CHANGED, Unavailable.
    """
    if fence is None or members.lowest_level(registry.view()) >= members.SECRET_FENCES:
        return fence
    await registry.barrier()
    if refusal := fence.refusal(registry.view()):
        raise refusal
    return None
