"""The jobs of the GitHub workflows together run everything once, and their limits follow the recorded times."""

import json
import math
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.campaigns import jobs
from tests.campaigns.jobs import CI_INSTALL_SECONDS, RELEASE_INSTALL_SECONDS, Job
from tests.campaigns.release_check import GATES, PUBLISHED_RECORD, list_parts, seconds_max_of
from tests.campaigns.runner import ROOT
from tests.campaigns.selecting import dry_run

GITHUB_MINUTES_MAX = 360  # of a job on a hosted runner
SECONDS = jobs.read_seconds(PUBLISHED_RECORD.read_text())


def jobs_of(workflow: str) -> dict[str, Any]:
    return yaml.safe_load((ROOT / f".github/workflows/{workflow}.yml").read_text())["jobs"]


def parts_of(job: Job) -> list[str]:
    return job["words"].removeprefix("ONLY=").split(",")


@pytest.mark.parametrize(
    ("workflow", "job", "planned"),
    [("ci", "test", jobs.plan_ci(SECONDS)), ("release-check", "check", jobs.plan_release_check(SECONDS))],
    ids=["ci", "release-check"],
)
def test_a_workflow_runs_the_planned_jobs_with_their_limits(
    workflow: str, job: str, planned: list[Job], tmp_path: Path
) -> None:
    plan, run = jobs_of(workflow)["plan"], jobs_of(workflow)[job]
    (tmp_path / "python3").write_text(f'#!/bin/sh\nexec {sys.executable} -S "$@"\n')
    (tmp_path / "python3").chmod(0o700)  # like that of a fresh runner, it has no packages
    environment = {"PATH": str(tmp_path), "GITHUB_OUTPUT": str(tmp_path / "output")}
    subprocess.run(["/bin/sh", "-ec", plan["steps"][-1]["run"]], cwd=ROOT, env=environment, check=True)
    assert json.loads((tmp_path / "output").read_text().removeprefix("matrix=")) == {"include": planned}
    assert run["strategy"]["matrix"] == "${{ fromJSON(needs.plan.outputs.matrix) }}"
    assert run["timeout-minutes"] == "${{ matrix.minutes }}"
    assert [step["env"] for step in run["steps"] if "$WORDS" in step.get("run", "")] == [
        {"WORDS": "${{ matrix.words }}"}
    ]
    assert all(each["minutes"] <= GITHUB_MINUTES_MAX for each in planned)


def test_the_jobs_of_ci_have_each_target_once_or_each_of_its_shares() -> None:
    """tests/harness/test_splitting.py shows that the groups have each test once."""
    words = [job["words"] for job in jobs.plan_ci(SECONDS)]
    assert words == [" ".join(GATES[:-1]), *(f"{GATES[-1]} SPLIT={number}/3" for number in (1, 2, 3))]
    assert "--split=3/3" in dry_run(*words[-1].split()).split()


def test_a_job_of_ci_has_twice_its_time() -> None:
    planned = jobs.plan_ci({"check": 60, "test": 540, "test-slow": 2700})
    assert [job["minutes"] - 2 * CI_INSTALL_SECONDS / 60 for job in planned] == [20, 30, 30, 30]


def test_the_jobs_of_the_release_check_have_each_part_once_and_twice_their_time() -> None:
    recorded = json.loads(PUBLISHED_RECORD.read_text())["parts"]
    measured = {name: part["seconds"] for name, part in recorded.items() if part["outcome"] == "passed"}
    assert all(SECONDS[name] == measured[name] for name in measured.keys() & SECONDS.keys())
    planned = jobs.plan_release_check(SECONDS)
    assert sorted(name for job in planned for name in parts_of(job)) == sorted(list_parts())
    totals = [sum(SECONDS[name] for name in parts_of(job)) for job in planned]
    assert [job["minutes"] for job in planned] == [
        math.ceil((total + RELEASE_INSTALL_SECONDS) / 30) for total in totals
    ]
    assert max(totals) - min(totals) <= max(SECONDS.values())


def test_a_stale_record_loses_no_part_and_leaves_an_unmeasured_one_its_own_limit() -> None:
    parts = {"gone": {"outcome": "passed", "seconds": 5}, "chaos": {"outcome": "failed", "seconds": 1}}
    seconds = jobs.read_seconds(json.dumps({"parts": parts}))
    assert sorted(name for job in jobs.plan_release_check(seconds) for name in parts_of(job)) == sorted(list_parts())
    assert (2 * seconds["chaos"], 2 * seconds["test"]) == (seconds_max_of("chaos"), seconds_max_of("test"))


def test_nothing_is_published_and_no_commit_passes_without_all_jobs() -> None:
    release, verdict = jobs_of("release"), jobs_of("release-check")["verdict"]
    assert release["test"] == {"uses": "./.github/workflows/ci.yml"}
    assert "test" in release["publish"]["needs"]
    assert "if" not in release["publish"]
    assert verdict["needs"] == "check"
    assert any("tests.campaigns.merging" in step.get("run", "") for step in verdict["steps"])
    assert ("needs.check.result != 'success'", "exit 1") in [
        (step.get("if"), step.get("run")) for step in verdict["steps"]
    ]
    for workflow in ("ci", "release-check"):
        for job in jobs_of(workflow).values():
            assert not any("continue-on-error" in each for each in (job, *job["steps"]))
            assert "ref" not in job["steps"][0]["with"]  # so each checks out the commit of the run
