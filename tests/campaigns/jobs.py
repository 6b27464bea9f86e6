"""Print the jobs of a GitHub workflow as its matrix: `python3 -m tests.campaigns.jobs ci` or `release-check`.

The times come from the published record of the release check, so a new record changes the jobs and their limits. It
needs only the standard library, because it runs before anything is installed.

Invariant: the jobs of a workflow have every part exactly once, whatever the record lacks or has too much.
Source: docs/decisions/0138-workflows-are-split-by-recorded-times.md.
"""

import json
import math
import sys
from collections.abc import Mapping
from typing import Final, TypedDict

from tests.campaigns.release_check import PUBLISHED_RECORD, list_parts, seconds_max_of
from tests.campaigns.runner import PASSED

LIMIT_FACTOR: Final = 2
SLOW_JOBS_COUNT: Final = 3
RELEASE_JOBS_COUNT: Final = 8  # with more, the longest part decides
# Allowances for a fresh runner, which the record does not have: `.ci/install`, and the programs of the campaigns too.
CI_INSTALL_SECONDS: Final = 300
RELEASE_INSTALL_SECONDS: Final = 900


class Job(TypedDict):
    words: str  # for `make`
    minutes: int  # its time limit


def read_seconds(record: str) -> dict[str, float]:
    """The time of each part. One that the record has not seen pass gets what leaves it its own time limit."""
    recorded = {
        name: part["seconds"] for name, part in json.loads(record)["parts"].items() if part["outcome"] == PASSED
    }
    return {name: recorded.get(name, seconds_max_of(words[0]) / LIMIT_FACTOR) for name, words in list_parts().items()}


def plan_ci(seconds: Mapping[str, float]) -> list[Job]:
    times = {"check test": seconds["check"] + seconds["test"]}
    for number in range(1, SLOW_JOBS_COUNT + 1):
        times[f"test-slow SPLIT={number}/{SLOW_JOBS_COUNT}"] = seconds["test-slow"] / SLOW_JOBS_COUNT
    return [_job(words, CI_INSTALL_SECONDS + time) for words, time in times.items()]


def plan_release_check(seconds: Mapping[str, float]) -> list[Job]:
    """Give each part, from the longest down, to the job that has the least work so far."""
    groups: list[list[str]] = [[] for _ in range(RELEASE_JOBS_COUNT)]

    def total(group: list[str]) -> float:
        return sum(seconds[name] for name in group)

    for name in sorted(seconds, key=seconds.__getitem__, reverse=True):
        min(groups, key=total).append(name)
    return [_job(f"ONLY={','.join(group)}", RELEASE_INSTALL_SECONDS + total(group)) for group in groups if group]


def _job(words: str, seconds: float) -> Job:
    return {"words": words, "minutes": math.ceil(LIMIT_FACTOR * seconds / 60)}


if __name__ == "__main__":
    plan = {"ci": plan_ci, "release-check": plan_release_check}[sys.argv[1]]
    print(json.dumps({"include": plan(read_seconds(PUBLISHED_RECORD.read_text()))}))
