"""The ports of a store that the bench starts. test_others.py and test_cluster.py start real ones."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from mys3d.cli.bench.launch import Launch
from mys3d.cli.failure import Failure


def test_a_port_whose_file_exists_is_skipped_and_only_our_own_file_is_removed(tmp_path: Path) -> None:
    with ExitStack() as stack:
        launch = Launch("store", "true", tmp_path, stack)
        taken = tmp_path / str(launch.port() + 1)
        taken.touch()
        port = launch.port_with_file(f"{tmp_path}/{{}}")
        assert port == int(taken.name) + 1
        (tmp_path / str(port)).touch()
    assert list(tmp_path.iterdir()) == [taken]


def test_running_out_of_ports_is_reported(tmp_path: Path) -> None:
    with pytest.raises(Failure, match="store found too few free ports"):
        Launch("store", "true", tmp_path, ExitStack()).port_with_file(str(tmp_path))
