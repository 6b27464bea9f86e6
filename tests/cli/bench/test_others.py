"""The stores that the bench starts beside ours. The campaign needs their programs on the PATH."""

import os
import shutil
from pathlib import Path

import pytest

from mys3d.bench.measure import family_of
from mys3d.bench.network import Limit, Switch, private_namespaces
from mys3d.bench.transfers import Plan, Store, run_turns
from mys3d.bench.workload import list_page, upload_keys
from mys3d.cli.bench.others import OTHERS, launched, started
from mys3d.cli.failure import Failure


@pytest.fixture
def minio(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PATH", str(tmp_path))
    return tmp_path / "minio"


def test_a_program_that_is_not_installed_is_named(minio: Path) -> None:
    with pytest.raises(Failure, match="minio is not on the PATH"), started("minio", 3, "bench"):
        pass


@pytest.mark.parametrize(
    ("script", "message"),
    [
        ("echo broken >&2; exit 1", "failed\nbroken"),
        ('echo "updates $MINIO_UPDATE, region ${MINIO_REGION-unset}"', "ended at once\nupdates off, region unset"),
    ],
)
def test_a_program_that_fails_is_quoted_and_has_seen_no_variable_of_this_shell(
    minio: Path, monkeypatch: pytest.MonkeyPatch, script: str, message: str
) -> None:
    monkeypatch.setenv("MINIO_REGION", "elsewhere")
    minio.write_text(f"#!/bin/sh\n{script}\n")
    minio.chmod(0o700)
    with pytest.raises(Failure, match=message), started("minio", 1, "bench"):
        pass


@pytest.mark.campaign
@pytest.mark.parametrize("nodes", [1, 3, 5])
@pytest.mark.parametrize("name", OTHERS)
def test_each_store_starts_and_keeps_an_object(name: str, nodes: int) -> None:
    if shutil.which(OTHERS[name].program) is None:
        pytest.skip(f"{OTHERS[name].program} is not on the PATH")
    with started(name, nodes, "bench") as target:
        upload_keys(target, ["one"], 100_000)
        assert list_page(target, "o") == ["one"]
        assert target.pids.keys() - {"redis"} == {f"n{number + 1}" for number in range(nodes)}
        assert {len(family_of(pid)) for pid in target.pids.values()} == {2}, "a guard and its server"
        assert target.version


@pytest.mark.campaign
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.parametrize("name", ["minio", "garage", "seaweedfs"])
def test_each_store_sends_its_copies_over_the_switch(name: str) -> None:
    if shutil.which(OTHERS[name].program) is None:
        pytest.skip(f"{OTHERS[name].program} is not on the PATH")
    plan = Plan(10**9, ("upload",), objects_count=2, rounds_count=1)
    with private_namespaces():
        switch = Switch()
        switch.add_client()
        with launched(name, 3, "bench", switch=switch) as (launch, target):
            for port in switch.ports.values():
                port.limit(Limit(plan.bits_per_second, 128 << 10, 0.02))
            (turn,) = run_turns([Store(target, launch.switch_ports())], plan, print)
    assert sum(turn.sent_bytes.values()) > (1 if name == "minio" else 2) * turn.body_bytes


@pytest.mark.slow
def test_seaweedfs_without_sqlite_and_redis_says_what_it_needs(minio: Path) -> None:
    minio.with_name("weed").write_text("#!/bin/sh\necho Supported filer stores are the following\n")
    minio.with_name("weed").chmod(0o700)
    with pytest.raises(Failure, match="has no SQLite, so it needs redis-server"), started("seaweedfs", 1, "bench"):
        pass
