"""Runs with a maintenance window and sleeping disks keep their promises, and their checks find planted bugs."""

from contextlib import ExitStack
from typing import Any
from unittest.mock import patch

import pytest

from mys3d.blobs.serving.lookups import Lookups
from mys3d.disks.spindles import Spindle
from mys3d.duties.gc import collector
from mys3d.duties.repair.disk_copies import DiskCopying
from mys3d.duties.repair.scrub import Scrub
from mys3d.duties.window import Timing
from tests.simulation.run import simulate

SECONDS = 4.0
_COMPLETE = DiskCopying._complete


async def _complete_in_window(copying: DiskCopying) -> None:
    if copying._known[0].least_count < copying._possible_count and copying._ports.blobs.usage().blobs_count:
        await copying.duty.wait_for_window(Timing.IN_WINDOW)
    await _COMPLETE(copying)


async def _always(*_: object) -> bool:
    return True


# What each replaces, and the words of the problem that it causes
BUGS: dict[str, tuple[Any, str, object, str]] = {
    "scrub-ignores-window": (Scrub, "_window", lambda _: None, "idle hard disks were used"),
    "no-patience": (Spindle, "is_resting", lambda *_: False, ""),
    "lookups-on-the-loop": (Lookups, "may_wait", lambda *_: False, "a row of an index"),
    "repair-waits": (DiskCopying, "_complete", _complete_in_window, ""),
    "no-epochs": (collector, "must_wait", _always, "garbage is left"),
}


@pytest.mark.parametrize(
    "profile",
    [
        "sleeping-machine",
        pytest.param("sleeping-coded-machine", marks=pytest.mark.slow),
        pytest.param("sleeping-cluster", marks=pytest.mark.slow),
    ],
)
def test_disks_sleep_outside_the_window_and_nothing_is_lost_or_given_up(profile: str) -> None:
    seed = 4 if profile == "sleeping-coded-machine" else 3  # there, seed 3 leaves too few writes for a valid run
    verdict = simulate(seed, SECONDS, profile=profile)
    assert verdict.is_good, f"{verdict}\n  {verdict.problems[:5]}"
    assert verdict.claims["idle periods"] == 1


@pytest.mark.slow
@pytest.mark.parametrize("name", BUGS)
def test_a_planted_bug_is_found(name: str) -> None:
    holder, attribute, value, words = BUGS[name]

    def plant(stack: ExitStack) -> None:
        stack.enter_context(patch.object(holder, attribute, value))

    runs = (simulate(seed, SECONDS, plant, profile="sleeping-machine").problems for seed in range(8))
    problems = next(filter(None, runs), [])
    assert any(words in each for each in problems), problems
