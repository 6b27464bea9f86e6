"""Shift the wall clock of a process from outside, with libfaketime.

Invariant: monotonic clocks and the times of files stay as they are, as on a machine that has booted with a wrong date.
"""

from pathlib import Path

from tests.harness.disks import NotHere


def shifted_clock(seconds: int) -> dict[str, str]:
    """The variables under which a program sees the wall clock shifted by `seconds`. Raises NotHere."""
    if seconds == 0:
        return {}
    libraries = sorted(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    if not libraries:
        raise NotHere("needs libfaketime, which `make campaign-tools` installs")
    return {
        "LD_PRELOAD": str(libraries[0]),
        "FAKETIME": f"{seconds:+d}",
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        "FAKETIME_FORCE_MONOTONIC_FIX": "0",  # with the fix, waits on a condition variable return at once
        "NO_FAKE_STAT": "1",
        "PYTHONPATH": str(Path(__file__).with_name("faketime")),
    }
