"""`make release-check` passes a commit only if every part ran whole on it, and continues where it stopped."""

import fcntl
import json
import re
import signal
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.campaigns.merging import merge
from tests.campaigns.release_check import GATES, PACKAGES, git, list_parts, main
from tests.campaigns.runner import ROOT, interrupt_on_signals, read_campaigns, read_long_forms
from tests.campaigns.selecting import select_tests
from tests.harness.software import RELEASES

# Each part runs the script of its name, if there is one. The scripts are ignored by git.
TOY_RULES = """\
run = @echo $@ $(K)$(SCALE)$(S3TESTS)$$MYS3D_GATEWAYS$$PYTHONPATH >> ignored/trace; [ ! -e ignored/$@ ] || . ignored/$@
check test test-slow dist-python dist-chart:
\t$(run)
one:
\t$(run)
installs:
\t$(run)
"""
TOY_FORMS = '[short]\none = { K = "few" }\ninstalls = { K = "few" }\n[long.installs]\ninstalls = {}\n'
EVERY_PART = ["check", "test", "test-slow", "one few", "dist-python", "dist-chart", "installs"]
COMMIT = ["-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "--quiet", "--allow-empty", "-m", "a"]


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.delenv("S3TESTS", raising=False)  # a real release check, which runs these tests, has set it
    for folder in ("tests", "ignored", ".venv/bin"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / ".venv/bin/python").write_text(f"#!/bin/sh\necho {tmp_path}/mys3d\n")
    (tmp_path / ".venv/bin/python").chmod(0o700)
    (tmp_path / "tests/campaigns.mk").write_text(TOY_RULES)
    (tmp_path / "tests/campaigns.toml").write_text(TOY_FORMS)
    (tmp_path / "Makefile").write_text("JUNIT ?=\nexport JUNIT\ninclude tests/campaigns.mk\n")
    (tmp_path / ".gitignore").write_text(".venv\nignored/\ncampaign-results/\n")
    for words in (["init", "--quiet"], ["add", "."], COMMIT):
        git(tmp_path, *words)
    return tmp_path


def folder_of(root: Path) -> Path:
    return root / "campaign-results" / git(root, "rev-parse", "HEAD")[:12]


def record_of(root: Path) -> dict[str, Any]:
    return json.loads((folder_of(root) / "record.json").read_text())


def trace(root: Path) -> list[str]:
    return (root / "ignored/trace").read_text().splitlines()


def reporting(*cases: str) -> str:
    report = "".join(f'<testcase name="test_{number}">{case}</testcase>' for number, case in enumerate(cases))
    return f"echo '<testsuites>{report}</testsuites>' > $JUNIT"


def test_a_commit_passes_when_every_part_has(root: Path) -> None:
    assert main(["--only", "one"], root) == 1
    assert (record_of(root)["passed"], record_of(root)["parts"]["test"]["outcome"]) == (False, "not run")
    assert main([], root) == 0
    assert (record_of(root)["passed"], record_of(root)["commit"]) == (True, git(root, "rev-parse", "HEAD"))
    assert sorted(trace(root)) == sorted(EVERY_PART)


def test_a_partial_run_is_judged_by_its_own_parts_and_does_not_pass_the_commit(root: Path) -> None:
    (root / "ignored/test").write_text("echo needs a teapot; exit 77")
    assert main(["--only", "one,check", "--partial"], root) == 0
    assert main(["--only", "one,test", "--partial"], root) == 1
    assert not record_of(root)["passed"]


def merge_after_jobs(root: Path, *jobs: str) -> int:
    """Run each list of parts as a job with a record of its own, and merge all records."""
    for parts in jobs:
        attempt = 9 + len(list((root / "ignored").glob("job-*")))  # in the order of names, 10 comes before 9
        main(["--only", parts, "--out", str(root / f"ignored/job-0-attempt-{attempt}")], root)
    return merge(sorted((root / "ignored").glob("job-*/*")), root)


def test_merged_records_pass_only_when_every_part_has_passed_in_one_of_them(root: Path) -> None:
    (root / "ignored/one").write_text("exit 1")
    assert merge_after_jobs(root) == 1
    assert merge_after_jobs(root, "check test test-slow", "one") == 1
    assert [record_of(root)["parts"][name]["outcome"] for name in ("one", "installs")] == ["failed", "not run"]
    assert merge_after_jobs(root, "dist-python dist-chart installs") == 1
    (root / "ignored/one").unlink()
    assert merge_after_jobs(root, "one") == 0
    assert record_of(root)["passed"]
    assert record_of(root)["parts"]["one"]["earlier_failures"] == ["see the log"]


@pytest.mark.parametrize(("script", "outcome"), [("exit 1", "failed"), ("exit 77", "skipped")])
def test_an_earlier_pass_and_a_job_that_did_not_run_a_part_hide_nothing(root: Path, script: str, outcome: str) -> None:
    assert merge_after_jobs(root, "") == 0
    (root / "ignored/one").write_text(script)
    assert merge_after_jobs(root, "one", "check") == 1
    parts = record_of(root)["parts"]
    assert {name: part["outcome"] for name, part in parts.items() if part["outcome"] != "passed"} == {"one": outcome}


def test_records_of_another_commit_are_not_merged(root: Path) -> None:
    assert merge_after_jobs(root, "") == 0
    git(root, *COMMIT)
    with pytest.raises(SystemExit, match="does not list the parts of this commit"):
        merge_after_jobs(root)


def test_records_of_different_machines_are_not_merged(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    merge_after_jobs(root, "one")
    monkeypatch.setattr("platform.python_version", lambda: "3.99.0")
    with pytest.raises(SystemExit, match="different machines"):
        merge_after_jobs(root, "check")


@pytest.mark.parametrize(
    ("script", "outcome", "note"),
    [
        ("echo needs a teapot; exit 77", "skipped", "needs a teapot"),
        (reporting("", '<skipped message="needs root"/>'), "skipped", "1 of 2 tests skipped: needs root"),
        (reporting('<skipped message="not applicable: odd"/>'), "skipped", "not applicable: odd"),
        (reporting(), "skipped", "no test ran"),
        (reporting('<failure message="void: too slow"/>') + "; exit 1", "failed", "1 of 1 tests, first test_0"),
        (reporting("", "<error/>"), "failed", "1 of 2 tests, first test_1"),
        ("echo === test session starts ===", "failed", "pytest ended without a report"),
        (": > $JUNIT", "failed", "the report of pytest is damaged: no element found: line 1, column 0"),
        (reporting("", '<skipped message="not applicable: odd"/>'), "passed", ""),
    ],
)
def test_a_skipped_or_void_part_is_not_a_pass(root: Path, script: str, outcome: str, note: str) -> None:
    (root / "ignored/one").write_text(script)
    assert main([], root) == (outcome != "passed")
    part = record_of(root)["parts"]["one"]
    assert (part["outcome"], part["note"], record_of(root)["passed"]) == (outcome, note, outcome == "passed")


def test_a_part_that_passes_at_a_later_attempt_keeps_its_failures(root: Path) -> None:
    (root / "ignored/one").write_text("echo the cause; exit 1")
    assert [main([], root), main([], root)] == [1, 1]
    (root / "ignored/one").unlink()
    assert main([], root) == 0
    assert record_of(root)["parts"]["one"]["earlier_failures"] == ["see the log"] * 2
    assert "the cause" in (folder_of(root) / "one.failure-2.log").read_text()


def test_an_interrupted_run_continues_with_the_part_that_it_was_in(root: Path) -> None:
    (root / "ignored/one").write_text("rm ignored/one; kill -INT $(ps -o ppid= -p $PPID); exec sleep 60")
    assert main([], root) == 1
    assert main([], root) == 0
    assert trace(root) == [*EVERY_PART[:4], *EVERY_PART[3:]]


def test_results_of_another_commit_do_not_count(root: Path) -> None:
    assert main([], root) == 0
    git(root, *COMMIT)
    assert main(["--only", "one"], root) == 1


@pytest.mark.parametrize(
    ("old", "new"), [("{", ""), ('"commit": "', '"commit": "0'), ('"one": {', '"test": {'), ('"outcome"', '"result"')]
)
def test_a_damaged_record_is_refused(root: Path, old: str, new: str, capsys: pytest.CaptureFixture[str]) -> None:
    main(["--only", "check"], root)
    path = folder_of(root) / "record.json"
    path.write_text(path.read_text().replace(old, new))
    with pytest.raises(SystemExit, match="2"):
        main([], root)
    assert "record.json is damaged" in capsys.readouterr().err


def test_the_verdict_comes_from_the_parts(root: Path) -> None:
    main(["--only", "one"], root)
    (folder_of(root) / "record.json").write_text(json.dumps(record_of(root) | {"passed": True}))
    assert main(["--only", "one"], root) == 1


def test_an_environment_that_imports_another_checkout_is_refused(
    root: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (root / ".venv").rename(root / "ignored/venv")
    (root / ".venv").symlink_to(sys.prefix)
    with pytest.raises(SystemExit, match="2"):
        main([], root)
    assert ".venv imports mys3d from /" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("before", "after"), [(signal.SIG_DFL, signal.default_int_handler), (signal.SIG_IGN, signal.SIG_IGN)]
)
def test_a_closed_terminal_interrupts_unless_under_nohup(
    before: object, after: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    handlers = {signal.SIGHUP: before}
    with monkeypatch.context() as patch:
        patch.setattr(signal, "getsignal", handlers.get)
        patch.setattr(signal, "signal", handlers.__setitem__)
        interrupt_on_signals()
    assert handlers[signal.SIGHUP] is after


def test_results_of_another_python_are_refused(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    main(["--only", "one"], root)
    monkeypatch.setattr("platform.python_version", lambda: "3.99.0")
    with pytest.raises(SystemExit, match="2"):
        main([], root)
    assert trace(root) == ["one few"]


@pytest.mark.parametrize("name", ["Makefile", "new.py"])
def test_a_checkout_with_changes_is_refused(root: Path, name: str, capsys: pytest.CaptureFixture[str]) -> None:
    (root / name).write_text("")
    with pytest.raises(SystemExit, match="2"):
        main([], root)
    assert f"{name} is changed or not committed" in capsys.readouterr().err


def test_a_part_during_which_the_checkout_changed_is_not_counted(root: Path) -> None:
    (root / "ignored/test").write_text("echo >> Makefile")
    assert main([], root) == 1
    assert [part["outcome"] for part in record_of(root)["parts"].values()] == ["passed"] + ["not run"] * 6


def test_a_second_run_at_the_same_time_is_refused(root: Path) -> None:
    main(["--only", "one"], root)
    with (folder_of(root) / "lock").open() as lock, pytest.raises(SystemExit, match="2"):
        fcntl.flock(lock, fcntl.LOCK_EX)
        main([], root)


def test_variables_of_the_caller_cannot_shrink_a_part(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in {"K": "nothing", "SCALE": "0", "MYS3D_GATEWAYS": "0", "S3TESTS": "/suite"}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("GNUMAKEFLAGS", "--dry-run")
    monkeypatch.setenv("PYTHONPATH", "/another/checkout")
    main(["--only", "installs"], root)
    assert trace(root) == ["installs /suite"]


def test_the_parts_include_the_gates_of_ci_every_campaign_and_every_release() -> None:
    parts, campaigns = list_parts(), read_campaigns()
    assert tuple(re.findall(r"^make (\S+)$", (ROOT / ".ci/run").read_text(), re.MULTILINE)) == GATES
    assert {words[0] for words in parts.values()} == {*GATES, *PACKAGES, *campaigns}
    assert set(read_long_forms()["upgrades"]) == {f"upgrades-from-{release}" for release in RELEASES}


@pytest.mark.slow
def test_the_parts_of_the_upgrades_divide_all_their_tests() -> None:
    forms = {name: ["upgrades", *variables] for name, variables in read_long_forms()["upgrades"].items()}
    *parts, whole = select_tests(forms | {"whole": ["upgrades"]}).values()
    assert all(parts)
    assert sorted(test for part in parts for test in part) == sorted(whole)


def test_a_workflow_runs_the_release_check_on_a_schedule() -> None:
    workflow = yaml.safe_load((ROOT / ".github/workflows/release-check.yml").read_text())
    assert workflow[True]["schedule"]  # YAML reads the key `on` as true
    assert any("make release-check" in step.get("run", "") for step in workflow["jobs"]["check"]["steps"])
