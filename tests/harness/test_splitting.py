"""`--split` divides the selected tests."""

import argparse
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from tests.harness.software import ROOT
from tests.harness.splitting import parse_split

TOY_TESTS = """\
import pytest

@pytest.mark.parametrize("number", range({count}))
@pytest.mark.parametrize("kind", ["wanted", "other"])
def test_it(kind, number): ...
"""


def test_the_groups_have_each_selected_test_once_and_an_equal_part_of_each_file(tmp_path: Path) -> None:
    for count in (1, 2, 9):
        (tmp_path / f"test_{count}.py").write_text(TOY_TESTS.format(count=count))

    def collect(*options: str) -> list[str]:
        command = [sys.executable, "-m", "pytest", "-p", "tests.harness.splitting", "--collect-only", "-q", "-kwanted"]
        environment = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        printed = subprocess.check_output([*command, *options], cwd=tmp_path, env=environment, text=True)
        return [line for line in printed.splitlines() if "::" in line]

    groups = [collect(f"--split={number}/3") for number in (1, 2, 3)]
    assert Counter(test for group in groups for test in group) == Counter(collect())
    assert [sum(test.startswith("test_9.py") for test in group) for group in groups] == [3, 3, 3]


@pytest.mark.parametrize("text", ["0/3", "4/3", "1/0", "2", "", "a/b"])
def test_a_group_that_does_not_exist_is_refused(text: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError, match="expected one of 1/N to N/N"):
        parse_split(text)
