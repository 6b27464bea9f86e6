"""Points in time as commands print and read them.

Invariant: a printed time has its zone, and can be given to --since or --at as it is.
Source: RFC 3339, 5.6.
"""

import time
from contextlib import suppress
from datetime import UTC, datetime

from mys3d.cli.failure import Exit, Failure
from mys3d.messages.units import parse_span


def local_time(instant: int, timespec: str = "seconds") -> str:
    """Milliseconds since 1970 in the zone of this machine: `2026-05-01T14:30:00+02:00`."""
    return datetime.fromtimestamp(instant / 1000, UTC).astimezone().isoformat(timespec=timespec)


def parse_instant(text: str) -> int:
    """Milliseconds since 1970. A date without a zone is local time."""
    with suppress(ValueError):
        return int(1000 * (time.time() - parse_span(text)))
    try:
        return int(1000 * datetime.fromisoformat(text).timestamp())
    except ValueError as error:
        raise Failure(
            f"expected a time such as 90m, 2d or 2026-05-01T14:30, found {text!r}", code=Exit.USAGE
        ) from error
