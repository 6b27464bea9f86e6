"""`--durations-file` records every test with the CPU time of its processes, and the report sums them up."""

import json
import re
import subprocess
import sys
from dataclasses import asdict
from pathlib import Path

import pytest

from tests.harness import durations
from tests.harness.durations import COLLECTION, Duration
from tests.harness.software import ROOT

# The children spin until they have used 0.2 s of CPU time, so the lower bounds hold on any machine.
TOY_TESTS = """\
import subprocess, sys, pytest

SPIN = "import time\\nwhile time.process_time() < 0.2: pass\\nprint(flush=True)\\ninput()"

@pytest.fixture(scope="module")
def server():
    with subprocess.Popen([sys.executable, "-c", SPIN], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        yield process.stdout.readline()

@pytest.fixture
def orphaning():
    parent = [sys.executable, "-c", "import subprocess, sys; subprocess.run(sys.argv[1:])", sys.executable, "-c", SPIN]
    with subprocess.Popen(parent, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        yield process.stdout.readline()
        process.kill()

def test_orphaned_grandchild(orphaning): ...
def test_running_child(server): ...
def test_ended_child(): subprocess.run([sys.executable, "-c", SPIN], input=b"\\n", check=True)
def test_failing(): assert False
@pytest.mark.skip
def test_skipped(): ...
"""


@pytest.mark.parametrize("options", [[], ["-p", "xdist.plugin", "-n", "1"]], ids=["alone", "in a worker"])
def test_each_test_is_recorded_with_the_cpu_time_of_its_children(tmp_path: Path, options: list[str]) -> None:
    (tmp_path / "test_toy.py").write_text(TOY_TESTS)
    command = [sys.executable, "-m", "pytest", "-p", "tests.harness.durations", "--durations-file=new/toy.jsonl"]
    environment = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run([*command, *options], cwd=tmp_path, env=environment, capture_output=True, check=False)
    assert done.returncode == pytest.ExitCode.TESTS_FAILED, done
    collection, *tests = durations.read([tmp_path / "new/toy.jsonl"])
    assert collection.test == COLLECTION
    assert [each.test for each in tests] == [
        f"test_toy.py::{name}" for name in re.findall(r"def (test_\w+)", TOY_TESTS)
    ]
    assert all(min(each.cpu_seconds, each.wall_seconds) >= 0.15 for each in tests[:3])


def test_the_report_sums_up_by_directory_and_file(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    recorded = [
        Duration(COLLECTION, 0, 1),
        Duration("tests/a/b/test_x.py::test_one[p/q]", 10, 2),
        Duration("tests/a/test_y.py::test_two", 20, 3),
        Duration("tests/a/test_y.py::test_three", 30, 4),
    ]
    (tmp_path / "run.jsonl").write_text("".join(json.dumps(asdict(each)) + "\n" for each in recorded))
    durations.main([str(tmp_path / "run.jsonl"), "--rows", "1"])
    assert [table.splitlines()[1:] for table in re.sub(" +", " ", capsys.readouterr().out).split("\n\n")] == [
        [" 10.0 100.0% 60.0 3 all"],
        [" 9.0 90.0% 60.0 3 tests/a"],
        [" 7.0 70.0% 50.0 2 tests/a/test_y.py"],
        [" 4.0 40.0% 30.0 1 tests/a/test_y.py::test_three"],
    ]


def test_the_report_says_how_to_get_a_record(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(durations, "FOLDER", tmp_path)
    with pytest.raises(SystemExit, match="2"):
        durations.main([])
    assert "Run `make test`" in capsys.readouterr().err
