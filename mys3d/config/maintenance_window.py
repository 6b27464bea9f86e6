"""The hours of each day in which routine work may use the disks, such as `02:00-06:00 Europe/Berlin`.

Invariant: the window opens once on every local date, also on one whose clocks skip all of it. Times are milliseconds
since 1970, and arguments.
Source: docs/decisions/0111-maintenance-window.md.
"""

import re
from datetime import date, timedelta
from functools import lru_cache
from typing import Final

import msgspec

from mys3d.config.local_time import ZONE_NAME, instant, local, zone_mistake
from mys3d.messages import Message

_DAY_MINUTES: Final = 24 * 60
_TIME: Final = r"([01]?[0-9]|2[0-3]):([0-5][0-9])"
_TEXT: Final = re.compile(rf"{_TIME} ?- ?(?:{_TIME}|24:00) ({ZONE_NAME.pattern})")


class Window(msgspec.Struct, frozen=True):
    start_minute: int  # after local midnight
    minutes: int  # its length on a day without a change of the clocks; it may reach into the next day
    zone: str

    def __str__(self) -> str:
        times = (divmod(each % _DAY_MINUTES, 60) for each in (self.start_minute, self.start_minute + self.minutes))
        return "-".join(f"{hour:02}:{minute:02}" for hour, minute in times) + f" {self.zone}"

    def span(self, now: int) -> tuple[int, int]:
        """When it opens and closes: the opening that contains `now`, or else the next one."""
        today = local(now, self.zone).date()
        spans = [self._on(today + timedelta(days=days)) for days in (-1, 0, 1, 2)]
        return next((each for each in spans if now < each[1]), spans[-1])

    def is_open(self, now: int) -> bool:
        return self.opens_at(now) <= now

    def opens_at(self, now: int) -> int:
        """Not later than `now` while it is open."""
        return self.span(now)[0]

    def closes_at(self, now: int) -> int:
        return self.span(now)[1]

    def ends_work_at(self, now: int, work_ms: int) -> int:
        """About when work ends that goes on only while it is open."""
        opens_at, closes_at = self.span(now)
        left_ms = work_ms - (closes_at - max(now, opens_at))
        if left_ms <= 0:
            return closes_at + left_ms
        days, last_ms = divmod(left_ms - 1, 60_000 * self.minutes)
        return self.opens_at(closes_at) + days * _DAY_MINUTES * 60_000 + last_ms + 1

    def _on(self, day: date) -> tuple[int, int]:
        opens_at = instant(day, self.start_minute, self.zone)
        closes_at = instant(day, self.start_minute + self.minutes, self.zone)
        return opens_at, closes_at if closes_at > opens_at else opens_at + 60_000 * self.minutes


@lru_cache(maxsize=4)
def parse_window(text: str) -> Window | None:
    """None: the text is empty, or no window. It does not look up the zone, so all nodes agree."""
    found = _TEXT.fullmatch(text)
    if found is None:
        return None
    start, stop = 60 * int(found[1]) + int(found[2]), 60 * int(found[3] or 0) + int(found[4] or 0)
    minutes = (stop - start) % _DAY_MINUTES
    return Window(start, minutes, found[5]) if minutes else None


def window_mistake(text: str) -> Message | None:
    """Why an operator cannot set this window. None: it is valid, or empty."""
    if not text:
        return None
    window = parse_window(text)
    return Message("config.invalid-window", found=text[:100]) if window is None else zone_mistake(window.zone)
