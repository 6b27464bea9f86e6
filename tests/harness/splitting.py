"""`pytest --split 2/3` runs the second of three groups of the selected tests, so that machines can divide them.

The tests of each file are assigned round-robin. Every group therefore gets about the same part of each file's time, and
no table of durations has to be kept up to date.

Invariant: the groups together have each selected test exactly once.
"""

import argparse
import re
import zlib
from collections import Counter

import pytest


def parse_split(text: str) -> tuple[int, int]:
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if match is None or not 1 <= int(match[1]) <= int(match[2]):
        raise argparse.ArgumentTypeError(f"expected one of 1/N to N/N, found {text!r}")
    return int(match[1]), int(match[2])


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--split", type=parse_split, metavar="K/N", help="run only group K of N of the selected tests")


@pytest.hookimpl(trylast=True)  # after -m and -k have selected
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.option.split is None:
        return
    number, count = config.option.split
    assigned: Counter[str] = Counter()
    chosen = set()
    for test in sorted(item.nodeid for item in items):
        file = test.partition("::")[0]
        # The name decides where a file begins, or the first group would get every file that has only one test.
        if (zlib.crc32(file.encode()) + assigned[file]) % count == number - 1:
            chosen.add(test)
        assigned[file] += 1
    config.hook.pytest_deselected(items=[item for item in items if item.nodeid not in chosen])
    items[:] = [item for item in items if item.nodeid in chosen]
