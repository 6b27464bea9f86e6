"""Shift or drive the clocks of a process from outside, with libfaketime. The times of files stay as they are."""

from pathlib import Path

from tests.harness.disks import NotHere


def shifted_clock(seconds: int) -> dict[str, str]:
    """The variables under which a program sees the wall clock shifted by `seconds`. Raises NotHere.

    Monotonic clocks stay as they are, as on a machine that has booted with a wrong date.
    """
    return _faketime() | {"FAKETIME": f"{seconds:+d}"} if seconds else {}


class DrivenClock:
    """Lets time pass for running Python programs: their wall clock and their monotonic clocks move together."""

    def __init__(self, file: Path) -> None:
        """Raises NotHere."""
        self.settings = _faketime() | {"FAKETIME_TIMESTAMP_FILE": str(file), "FAKETIME_NO_CACHE": "1"}
        self._file = file
        self.shift(0)

    def shift(self, seconds: int) -> None:
        """Set how far the clocks are ahead of the machine's. A program that waits notices it when it wakes."""
        new = self._file.with_suffix(".new")
        new.write_text(f"{seconds:+d}\n")
        new.replace(self._file)


def _faketime() -> dict[str, str]:
    libraries = sorted(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    if not libraries:
        raise NotHere("needs libfaketime, which `make campaign-tools` installs")
    return {
        "LD_PRELOAD": str(libraries[0]),
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        "FAKETIME_FORCE_MONOTONIC_FIX": "0",  # with the fix, waits on a condition variable return at once
        "NO_FAKE_STAT": "1",
        "PYTHONPATH": str(Path(__file__).with_name("faketime")),
    }
