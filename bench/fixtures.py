"""What the pytest fixtures cost a test run, beside moto's threaded server: `make bench-fixtures`.

Each test stores an object with boto3 and reads it. A run with one test gives the first figures, and its difference to a
run with more tests gives those of each further test. CPU time includes all child processes. The runs are interleaved.
"""

import argparse
import os
import statistics
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from bench.start import command_cpu_seconds
from tests.clients.cache import python_with

ROOT = Path(__file__).resolve().parents[1]
MOTO = ("moto[server]==5.2.5", "pytest")
TESTS = """
import functools, os

import boto3
import pytest

client = functools.cache(boto3.client)  # a new client costs ten times as much as the rest of a test

@pytest.mark.parametrize("number", range(int(os.environ["TESTS_COUNT"])))
def test_upload({fixture}, number):
    s3 = client("s3")
    s3.put_object(Bucket={fixture}.bucket, Key="hello.txt", Body=b"hello")
    assert s3.get_object(Bucket={fixture}.bucket, Key="hello.txt")["Body"].read() == b"hello"
"""
# As with our fixture, a test gets an empty store with one bucket.
MOTO_PLUGIN = """
import types, urllib.request

import pytest
from moto.server import ThreadedMotoServer

@pytest.fixture(scope="session")
def endpoint():
    server = ThreadedMotoServer("127.0.0.1", port=0)
    server.start()
    yield "http://%s:%d" % server.get_host_and_port()
    server.stop()

@pytest.fixture
def moto(endpoint, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", endpoint)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "testing")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "testing")
    urllib.request.urlopen(urllib.request.Request(f"{endpoint}/bucket", method="PUT")).close()
    yield types.SimpleNamespace(bucket="bucket")
    urllib.request.urlopen(urllib.request.Request(f"{endpoint}/moto-api/reset", method="POST")).close()
"""


@dataclass(frozen=True)
class Contender:
    name: str
    python: Path
    import_path: Path
    plugin: str
    fixture: str


def contenders(project: Path, before: Path | None, with_cluster: bool) -> list[Contender]:
    """pytest-mys3d runs in the environment of moto, and starts the server of ours."""
    (project / "pytest_mys3d").symlink_to(ROOT / "mys3d" / "testing")
    (project / "moto_plugin.py").write_text(MOTO_PLUGIN)
    ours, theirs = Path(sys.executable), python_with(*MOTO)
    fixtures = ("mys3d", "mys3d_cluster") if with_cluster else ("mys3d",)
    chosen = [
        Contender("moto's threaded server", theirs, project, "moto_plugin", "moto"),
        Contender("`mys3d` of pytest-mys3d", theirs, project, "pytest_mys3d.plugin", "mys3d"),
    ]
    for label, checkout in {"": ROOT, **({", before": before.resolve()} if before else {})}.items():
        chosen += [Contender(f"`{each}`{label}", ours, checkout, "mys3d.testing.plugin", each) for each in fixtures]
    return chosen


def measure(contender: Contender, project: Path, tests_count: int) -> tuple[float, float]:
    """The CPU time and the wall time of one run, in seconds."""
    test = project / f"test_{contender.fixture}.py"
    if not test.exists():
        test.write_text(TESTS.format(fixture=contender.fixture))
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "PYT"))} | {
        "AWS_EC2_METADATA_DISABLED": "true",
        "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTHONPATH": str(contender.import_path),
        "PYTHONPYCACHEPREFIX": str(project / "bytecode"),
        "TESTS_COUNT": str(tests_count),
        "no_proxy": "127.0.0.1",
    }
    words = [contender.python, "-m", "pytest", "-q", "-p", contender.plugin, test]
    began = time.monotonic()
    return command_cpu_seconds(words, environment, project), time.monotonic() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--before", type=Path, help="another checkout, whose fixtures are measured too")
    parser.add_argument("--cluster", action="store_true", help="measure mys3d_cluster too")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--further", type=int, default=50, help="how many more tests the longer run has")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        project = Path(name)
        chosen = contenders(project, options.before, options.cluster)
        for contender in chosen:  # the first run compiles
            measure(contender, project, 1)
        runs = {(contender, count): [] for count in (1, 1 + options.further) for contender in chosen}
        for _ in range(options.rounds):
            for (contender, count), results in runs.items():
                results.append(measure(contender, project, count))
    medians = {key: [*map(statistics.median, zip(*results, strict=True))] for key, results in runs.items()}
    print("| fixture | run with one test: CPU | against moto | wall | each further test: CPU | wall |")
    print("|---|--:|--:|--:|--:|--:|")
    for contender in chosen:
        one, more = medians[contender, 1], medians[contender, 1 + options.further]
        further = [f"{1000 * (long - short) / options.further:.0f} ms" for short, long in zip(one, more, strict=True)]
        cells = [f"{one[0]:.2f} s", f"{one[0] / medians[chosen[0], 1][0]:.2f}", f"{one[1]:.2f} s", *further]
        print(f"| {contender.name} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
