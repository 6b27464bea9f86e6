"""`mys3d recover` says what there is, and changes nothing without the name of the node."""

import json
import socket
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.cluster import recover
from mys3d.cli.failure import Exit
from mys3d.model.names import Instant
from mys3d.node.offline.recovering import Holdings
from mys3d.registry.histories import Paused


@pytest.fixture
def survivor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "n3").mkdir()
    (tmp_path / "n3" / "identity").touch()

    async def look(_: object) -> Holdings:
        return Holdings({"n1": "127.0.0.1:1"}, Instant(0), 5, 6, 7000, 1, 1000)

    monkeypatch.setattr(recover.recovering, "look", look)
    monkeypatch.setattr(recover.recovering, "recover", lambda *_: "f" * 32)
    monkeypatch.setattr(recover.refounding, "paused_in", lambda _: Paused([], [], []))
    return tmp_path / "n3"


def test_a_report_changes_nothing(mys3d: Any, survivor: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(recover.recovering, "recover")
    result = mys3d("recover", "--data", survivor, "--dry-run", "--json")
    assert json.loads(result.stdout)["missing_count"] == 1
    assert "it lacks 1 blob, 1.0 KB" in result.stderr and "members are: n1" in result.stderr


def test_the_name_of_the_node_confirms(mys3d: Any, survivor: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert mys3d("recover", "--data", survivor, "--yes").exit_code == Exit.OK
    assert mys3d("recover", "--data", survivor).exit_code == Exit.REFUSED
    for typed, code in (("another", Exit.REFUSED), (socket.gethostname().partition(".")[0], Exit.OK)):
        with monkeypatch.context() as patched:
            patched.setattr(recover, "_is_terminal", lambda: True)
            patched.setattr(recover.click, "prompt", lambda *_, typed=typed, **__: typed)
            assert mys3d("recover", "--data", survivor).exit_code == code


def test_a_member_that_still_listens_is_named(mys3d: Any, survivor: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        address = f"127.0.0.1:{other.getsockname()[1]}"

        async def look(_: object) -> Holdings:
            return Holdings({"n1": address}, Instant(0), 5, 6, 7000, 0, 0)

        monkeypatch.setattr(recover.recovering, "look", look)
        refused = mys3d("recover", "--data", survivor, "--yes")
        assert (refused.exit_code, f"n1 listens at {address}" in refused.output) == (Exit.REFUSED, True)
        assert mys3d("recover", "--data", survivor, "--yes", "--force").exit_code == Exit.OK


def test_a_directory_without_a_node_is_refused(mys3d: Any, tmp_path: Path) -> None:
    assert mys3d("recover", "--data", tmp_path).exit_code == Exit.NOT_FOUND
    (tmp_path / "dev.json").touch()
    assert mys3d("recover", "--data", tmp_path).exit_code == Exit.USAGE


def test_a_witness_is_recovered_only_on_request(mys3d: Any, survivor: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def look(_: object) -> Holdings:
        return Holdings({"n1": "127.0.0.1:1"}, Instant(0), 5, 0, 0, 6, 7000, is_witness=True)

    monkeypatch.setattr(recover.recovering, "look", look)
    refused = mys3d("recover", "--data", survivor, "--yes", "--force")
    assert (refused.exit_code, "is a witness, and holds no objects" in refused.output) == (Exit.REFUSED, True)
    assert mys3d("recover", "--data", survivor, "--yes", "--from-witness").exit_code == Exit.OK


def test_the_advice_for_a_copy_spares_its_cluster(mys3d: Any, survivor: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    start = recover.starting.newest(recover.config_of({"data": str(survivor)}))
    survey = replace(start.survey, is_copy=True)
    monkeypatch.setattr(recover.objections, "describe_copy", lambda _: "n3 is a copy of another")
    monkeypatch.setattr(recover.starting, "newest", lambda _: replace(start, survey=survey))
    with socket.create_server(("127.0.0.1", 0)) as other:

        async def look(_: object) -> Holdings:
            return Holdings({"n1": f"127.0.0.1:{other.getsockname()[1]}"}, Instant(0), 5, 6, 7000, 0, 0)

        monkeypatch.setattr(recover.recovering, "look", look)
        refused = mys3d("recover", "--data", survivor, "--yes")
        forced = mys3d("recover", "--data", survivor, "--yes", "--force").stderr
    assert refused.exit_code == Exit.REFUSED and "--rejoin" not in refused.output
    assert "is a copy of" in refused.output and "read this copy with `mys3d export" in refused.output
    assert "only if the cluster of the original is lost for good, bring back" in forced and "lacks no blobs" in forced
