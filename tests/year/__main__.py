"""Live through the year, print each day's figures, and judge its end.

`test_year.py` starts this in mount and network namespaces of its own.
"""

import argparse
from pathlib import Path
from random import Random

from tests.harness.software import FOURTH, Software
from tests.operator.running import set_up_namespaces
from tests.year import ending
from tests.year.days import ACTS, DAYS_COUNT, SETTLED_DAY, Year
from tests.year.figures import COMPARED_DAYS, Figures, grown, mean_of
from tests.year.home import Home


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("top", type=Path, help="an empty directory, over which the site is mounted")
    parser.add_argument("release", type=Path, help="the software of 0.13")
    parser.add_argument("restic", type=Path)
    parser.add_argument("days_count", type=int, help="the operator's acts are spread over these")
    parser.add_argument("seed", type=int)
    options = parser.parse_args()
    set_up_namespaces(options.top, "make year")
    home = Home(options.top)
    try:
        year = Year(home, Software(options.release, FOURTH), options.restic, Random(options.seed))
        days = _live(year, options.days_count)
        ending.judge(year)
    finally:
        home.close()
    if len(days) >= SETTLED_DAY + 2 * COMPARED_DAYS:
        early, late = days[SETTLED_DAY:][:COMPARED_DAYS], days[-COMPARED_DAYS:]
        print(f"from day {SETTLED_DAY + 1}: {mean_of(early)}\nat the end: {mean_of(late)}")
        assert not grown(early, late), grown(early, late)


def _live(year: Year, days_count: int) -> list[Figures]:
    days = []
    for day in range(days_count):
        days.append(year.pass_a_day(act for at, act in ACTS.items() if at * days_count // DAYS_COUNT == day))
        year.home.note(f"day {day + 1}: {days[-1]}")
        if day % 7 == 6 or day == days_count - 1:
            year.require_health()
    return days


if __name__ == "__main__":
    main()
