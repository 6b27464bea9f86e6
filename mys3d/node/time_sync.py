"""Asks the kernel whether a time source keeps its clock right.

Invariant: whatever cannot be found out counts as not synchronised. The clock is only read, never adjusted.
Source: adjtimex(2), timedatectl(1).
"""

import ctypes
import errno
import subprocess
import sys
from typing import Final

import structlog
import trio

from mys3d import limits

log = structlog.get_logger("mys3d.node")

_TIME_ERROR: Final = 5  # the state of a clock that is not synchronised, also after it was set by hand
# systemd's ProtectClock forbids adjtimex even for reading. This command has a service of systemd make the same call.
_TIMEDATECTL: Final = ("timedatectl", "show", "-p", "NTPSynchronized")


class Timex(ctypes.Structure):
    """`struct timex`, up to the kernel's time."""

    _fields_ = (
        ("modes", ctypes.c_uint),
        ("offset", ctypes.c_long),
        ("freq", ctypes.c_long),
        ("maxerror", ctypes.c_long),
        ("esterror", ctypes.c_long),
        ("status", ctypes.c_int),
        ("constant", ctypes.c_long),
        ("precision", ctypes.c_long),
        ("tolerance", ctypes.c_long),
        ("seconds", ctypes.c_long),
        ("rest", ctypes.c_char * 256),
    )


async def is_synchronized(now_ms: int) -> bool:
    """`now_ms`: the time that this process sees. If it differs from the kernel's, the result is False."""
    if sys.platform != "linux":
        return False
    try:
        state, timex = read_kernel()
    except OSError as error:
        log.debug("clock.kernel_not_asked", why=str(error))
        return error.errno in (errno.EPERM, errno.ENOSYS) and await _ask_systemd()
    return state != _TIME_ERROR and abs(1000 * int(timex.seconds) - now_ms) <= limits.clock_error_max_ms


def read_kernel() -> tuple[int, Timex]:
    """The state of the kernel's clock, and its details. Raises OSError."""
    timex = Timex()
    state: int = ctypes.CDLL(None, use_errno=True).adjtimex(ctypes.byref(timex))
    if state < 0:
        raise OSError(ctypes.get_errno(), "adjtimex failed")
    return state, timex


async def _ask_systemd() -> bool:
    with trio.move_on_after(limits.clock_ask_seconds):
        try:
            done = await trio.run_process(_TIMEDATECTL, capture_stdout=True, stderr=subprocess.DEVNULL)
        except (OSError, subprocess.CalledProcessError) as error:
            log.debug("clock.systemd_not_asked", why=str(error))
            return False
        return done.stdout.strip() == b"NTPSynchronized=yes"
    return False
