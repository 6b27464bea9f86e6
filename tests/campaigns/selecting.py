"""Find out what `make` would run for campaigns, without running it.

All collections share one child process, because importing the tests costs many times more than selecting among them.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import redirect_stdout
from glob import glob

import pytest

from tests.campaigns.runner import ROOT


def dry_run(*words: str) -> str:
    """The commands that `make` would run, each on one line."""
    command = ["make", "-n", "-o", "setup", *words]
    return subprocess.check_output(command, cwd=ROOT, text=True, env={"PATH": os.environ["PATH"]}).replace("\\\n", "")


def select_tests(runs: Mapping[str, Sequence[str]]) -> dict[str, list[str]]:
    """The tests of each run, which is a target and its variables. Runs that do not use pytest are left out."""
    found = {name: re.search(r" -m pytest (.*)", dry_run(*words)) for name, words in runs.items()}
    commands = {name: shlex.split(match[1]) for name, match in found.items() if match}
    program = [sys.executable, "-m", "tests.campaigns.selecting"]
    return json.loads(subprocess.check_output(program, input=json.dumps(commands), cwd=ROOT, text=True))


def _collect(words: Sequence[str]) -> list[str]:
    tests: list[str] = []

    class Listener:
        def pytest_collection_finish(self, session: pytest.Session) -> None:
            tests.extend(item.nodeid for item in session.items)

    expanded = [path for word in words for path in (sorted(glob(word)) if "*" in word else [word])]
    with redirect_stdout(sys.stderr):
        status = pytest.main([*expanded, "--collect-only", "-qqq", "-p", "no:cacheprovider"], [Listener()])
    assert status in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED), words
    return tests


if __name__ == "__main__":
    print(json.dumps({name: _collect(words) for name, words in json.load(sys.stdin).items()}))
