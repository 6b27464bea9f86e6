"""`mys3d bench network` as it is typed. The campaign needs root: `make bench-others`."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from mys3d.bench.measure import family_of
from mys3d.cli.bench.targets import OWN_CHECKOUT
from tests.harness.waiting import eventually

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("--net 200", "expected a rate from 10mbit"),
        ("--delay 10", "expected a round-trip time"),
        ("--delay 2s", "expected a round-trip time"),
        ("--nodes 3,4", "expected one of 1, 3, 5"),
        ("--only put", "expected one of upload, download"),
        ("--net 10mbit", "choose fewer --objects"),
        ("--checkout old=/", "is not a checkout of mys3d"),
        (f"--checkout a/b={OWN_CHECKOUT}", "expected a name of letters"),
        (f"--checkout mys3d={OWN_CHECKOUT}", "two targets are called mys3d"),
    ],
)
def test_wrong_options_are_refused_before_anything_starts(mys3d: Any, words: str, message: str) -> None:
    ended = mys3d("bench", "network", *words.split())
    assert ended.exit_code == 2
    assert message in ended.stderr


def test_without_root_it_says_so(mys3d: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    ended = mys3d("bench", "network")
    assert ended.exit_code == 4
    assert "need root" in ended.stderr


def start(folder: Path, *words: str) -> subprocess.Popen[str]:
    folder.mkdir()
    command = [sys.executable, "-m", "mys3d", "bench", "network", *words]
    return subprocess.Popen(command, env=os.environ | {"TMPDIR": str(folder)}, stderr=subprocess.PIPE, text=True)


@pytest.mark.campaign
@needs_root
def test_two_runs_with_two_checkouts_each_coexist(tmp_path: Path) -> None:
    words = f"--nodes 1 --rounds 1 --objects 2 --stream-size 9M --checkout old={OWN_CHECKOUT} --out".split()
    runs = {name: start(tmp_path / name, *words, str(tmp_path / f"{name}.out")) for name in "ab"}
    for name, process in runs.items():
        errors = process.communicate()[1]
        assert process.returncode == 0, errors
        turns = json.loads((tmp_path / f"{name}.out" / "result.json").read_text())["turns"]
        assert [turn["target"] for turn in turns] == ["mys3d", "old"] * 5
        assert all(turn["answered_seconds"] > turn["body_bytes"] / 25e6 for turn in turns)
        assert list((tmp_path / name).iterdir()) == []


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


@pytest.mark.campaign
@needs_root
@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_a_signal_leaves_no_process(tmp_path: Path, ending: signal.Signals) -> None:
    with start(tmp_path / "run", "--nodes=1", "--delay=5ms", "--objects=2", "--rounds=9") as process:
        assert any("round 1, upload" in line for line in process.stderr)
        family = family_of(process.pid)
        process.send_signal(ending)
        assert "Traceback" not in process.stderr.read()
    assert len(family) >= 5, "the bench, two cables, a guard and its node"
    eventually(lambda: not any(map(is_running, family)), 30, "all processes have ended")
    assert ending == signal.SIGKILL or list((tmp_path / "run").iterdir()) == []
