"""Record the wall time and the CPU time of each test, and report where the time goes.

`pytest --durations-file FILE` writes one line of JSON for each test. `make test` and `make test-slow` pass the option,
and `make durations` runs this module to sum up their files. pytest's own `--durations` and JUnit report know no CPU
time, and the wall time of a test depends on what runs beside it.

A test's CPU time is that of its worker and all descendants since the previous test ended, so it includes the fixtures
that the test sets up and what a shared cluster does meanwhile.
An orphaned process is no longer a descendant, so its CPU time since the last sample is not counted.
"""

import argparse
import json
import os
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Generator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

import pytest

from mys3d.bench.measure import process_seconds
from tests.harness.software import ROOT

FOLDER: Final = ROOT / "build/durations"
COLLECTION: Final = "(collection)"  # in place of a test: what a worker spent before its first one


@dataclass(frozen=True, slots=True)
class Duration:
    test: str  # pytest's node id
    wall_seconds: float
    cpu_seconds: float

    @property
    def file(self) -> str:
        return self.test.partition("::")[0]

    @property
    def directory(self) -> str:
        return "/".join(self.file.split("/")[:-1][:2]) or self.file


class Meter:
    """Adds CPU times to the reports, in the process that runs the tests. pytest-xdist passes them on."""

    def __init__(self) -> None:
        self._before: float | None = None
        self._used = 0.0

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        self._used = 0.0
        if self._before is None:
            self._before = process_seconds(os.getpid())
            item.user_properties.append(("collection_cpu_seconds", self._before))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        # The sum falls when a teardown orphans processes, as that of Chromium does, so the test is counted before it.
        if call.when != "setup" and self._before is not None:
            now = process_seconds(os.getpid())
            self._used += max(0.0, now - self._before)
            self._before = now
        if call.when == "teardown":
            item.user_properties.append(("cpu_seconds", round(self._used, 2)))
        return (yield)


class Recorder:
    """Writes each line as its test ends, so an interrupted run leaves what it has measured."""

    def __init__(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        self._file = path.open("w", buffering=1)
        self._wall_seconds: defaultdict[str, float] = defaultdict(float)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._wall_seconds[report.nodeid] += report.duration
        figures = dict(report.user_properties)
        if "cpu_seconds" not in figures:
            return
        if "collection_cpu_seconds" in figures:
            self._write(Duration(COLLECTION, 0.0, figures["collection_cpu_seconds"]))
        self._write(Duration(report.nodeid, round(self._wall_seconds.pop(report.nodeid), 3), figures["cpu_seconds"]))

    def pytest_unconfigure(self) -> None:
        self._file.close()

    def _write(self, duration: Duration) -> None:
        self._file.write(json.dumps(asdict(duration)) + "\n")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--durations-file", type=Path, help="write the wall time and the CPU time of each test here")


def pytest_configure(config: pytest.Config) -> None:
    if (path := config.option.durations_file) is None or config.option.collectonly:
        return
    config.pluginmanager.register(Meter())
    if not hasattr(config, "workerinput"):  # which only the workers of pytest-xdist have
        config.pluginmanager.register(Recorder(path))


def read(paths: Sequence[Path]) -> list[Duration]:
    return [Duration(**json.loads(line)) for path in paths for line in path.read_text().splitlines()]


def format_table(durations: Sequence[Duration], title: str, key: Callable[[Duration], str], rows_count: int) -> str:
    """The groups with the most CPU time, and their share of the whole."""
    wall: Counter[str] = Counter()
    cpu: Counter[str] = Counter()
    for duration in durations:
        wall[key(duration)] += duration.wall_seconds
        cpu[key(duration)] += duration.cpu_seconds
    tests = Counter(key(duration) for duration in durations if duration.test != COLLECTION)
    rows = [
        f"{seconds:8.1f} {seconds / (cpu.total() or 1):6.1%} {wall[name]:8.1f} {tests[name]:6}  {name}"
        for name, seconds in cpu.most_common(rows_count)
    ]
    return "\n".join([f"{'CPU s':>8} {'share':>6} {'wall s':>8} {'tests':>6}  {title}", *rows])


def main(words: Sequence[str]) -> None:
    parser = argparse.ArgumentParser(prog="make durations", description="Report where the time of the tests goes.")
    parser.add_argument("files", nargs="*", type=Path, help="default: all in build/durations")
    parser.add_argument("--rows", type=int, default=20, help="of each table")
    options = parser.parse_args(words)
    paths = options.files or sorted(FOLDER.glob("*.jsonl"))
    if not paths:
        parser.error("no durations are recorded. Run `make test` or `make test-slow` first")
    durations = read(paths)
    keys: dict[str, Callable[[Duration], str]] = {
        ", ".join(path.name for path in paths): lambda _: "all",
        "directory": lambda duration: duration.directory,
        "file": lambda duration: duration.file,
        "test": lambda duration: duration.test,
    }
    print("\n\n".join(format_table(durations, title, key, options.rows) for title, key in keys.items()))


if __name__ == "__main__":
    main(sys.argv[1:])
