"""Clusters of the released software, to be upgraded."""

import os
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.campaigns.cluster import Place
from tests.campaigns.conftest import seed, told_to_end  # noqa: F401 # fixtures
from tests.free_ports import free_port_run
from tests.harness.software import RELEASES, Missing, Software, released
from tests.released.rolling import Rolling

SPARE = 6  # nodes that may join


@pytest.fixture(
    scope="session",
    params=[*(pytest.param(each, marks=pytest.mark.slow) for each in RELEASES[:-1]), RELEASES[-1]],
    ids=str,
)
def release(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Software:
    """The software of each release; `make test` runs only the last one.

    It comes from the history of git. Where that is missing the test is skipped, and in CI it fails.
    """
    try:
        return released(request.param, tmp_path_factory.mktemp("released"))
    except Missing as reason:
        if os.environ.get("CI", "").lower() in ("", "0", "false"):
            pytest.skip(str(reason))
        pytest.fail(f"{reason}; CI needs a clone with the whole history: git fetch --unshallow")


@pytest.fixture
def form(release: Software, tmp_path: Path) -> Iterator[Callable[..., Rolling]]:
    """Form a cluster of three nodes that run the release."""
    formed: list[Rolling] = []

    def make(**environment: str) -> Rolling:
        first = free_port_run(3 + SPARE)
        places = [
            Place(f"n{k}", "127.0.0.1", first + 10 * (k - 1), tmp_path / f"n{k}", tmp_path / f"n{k}.log")
            for k in range(1, 4 + SPARE)
        ]
        formed.append(Rolling(places[:3], environment=environment, release=release, spare=places[3:]))
        formed[-1].form()
        return formed[-1]

    yield make
    for cluster in formed:
        cluster.stop()
