"""Real processes with erasure coding: one journal and all blob directories survive."""

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from mys3d.cli.failure import Exit
from tests.harness.waiting import eventually
from tests.system.conftest import s3_client
from tests.system.machines import ACCESS_KEY, BUCKET, SECRET_KEY, Machine, Site, done, suggested, typed

pytestmark = pytest.mark.slow


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    made = Site(tmp_path)
    yield made
    made.end()


def blobs_of(machine: Machine, key: str) -> list[dict[str, Any]]:
    return list(json.loads(machine.ask("xray", f"s3://{BUCKET}/{key}", "--json").stdout or "{}").get("blobs", ()))


def put_large(site: Site, machine: Machine, *keys: str) -> None:
    for key in keys:
        site.bodies[key] = os.urandom(700_000)
        machine.client().put_object(Bucket=BUCKET, Key=key, Body=site.bodies[key])


def wait_until_coded(machine: Machine, *keys: str) -> None:
    """Until all shards are in their places, and nothing else is left."""

    def is_coded(key: str) -> bool:
        blobs = blobs_of(machine, key)
        states = {(shard["state"], shard["is_wanted"]) for blob in blobs for shard in blob["shards"]}
        return states == {("good", True)} and all(blob["is_coded"] and not blob["copies"] for blob in blobs)

    for key in keys:
        eventually(lambda key=key: is_coded(key), 180, f"{key} has only shards", 0.5)


def coded_cluster(site: Site) -> list[Machine]:
    machines = site.form(3, objects_count=2)
    done("survive", 1, "--erasure-coding", "--yes", "--data", machines[0].data)
    done("settings", "erasure_coding_after_ms=0", "--data", machines[0].data)
    put_large(site, machines[0], "a", "b", "c")
    wait_until_coded(machines[0], "a", "b", "c")
    return machines


def status_of_get(machine: Machine, key: str) -> int:
    client = s3_client(f"http://127.0.0.1:{machine.port}", ACCESS_KEY, SECRET_KEY, retries={"total_max_attempts": 1})
    with pytest.raises(ClientError) as refusal:
        client.get_object(Bucket=BUCKET, Key=key)["Body"].read()
    return int(refusal.value.response["ResponseMetadata"]["HTTPStatusCode"])


def lose_metadata(machine: Machine) -> None:
    for entry in machine.data.iterdir():
        if entry.name != "blobs":
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
    shutil.rmtree(machine.home / "state", ignore_errors=True)


def test_coded_objects_wait_for_the_disks_of_former_members_and_are_protected_again(site: Site) -> None:
    first, second, third = coded_cluster(site)
    done("settings", "erasure_coding_after_ms=3600000", "--data", first.data)
    for machine in (first, second, third):
        machine.stop()  # a kill could bring back copies that were dropped a moment ago
    assert done("doctor", "--data", first.data).strip().endswith("no damage was found")
    lose_metadata(second)
    lose_metadata(third)

    report = done("recover", "--data", first.data, "--yes")
    assert "complete here: 2; that need other disks: 3" in report and "any 1 former storage member" in report
    first.serve("start")
    assert status_of_get(first, "a") == 503
    eventually(lambda: len(json.loads(first.ask("lost", "--json").stdout)["objects"]) == 3, 60, "they are listed")
    assert first.ask("lost", "--give-up", "--yes").exit_code == Exit.REFUSED
    first.wait_until(lambda status: "node-down-former" in json.dumps(status), "status asks for the former members")
    advice = first.ask("status").output

    second.serve(*suggested(advice, "join"), "--name", second.name, "--zone", "zone-n2", given=first.token())
    site.verify(first)
    third.serve(*suggested(advice, "join"), "--name", third.name, "--zone", "zone-n3", given=first.token())
    first.wait_until_whole("n1", "n2", "n3")
    wait_until_coded(first, "a", "b", "c")
    first.kill()
    site.verify(third)


def test_a_survivor_whose_rows_say_copies_gets_the_objects_from_shards(site: Site, tmp_path: Path) -> None:
    """Its metadata is from before erasure coding was switched on, and no copy is left."""
    first, second, third = machines = site.form(3, objects_count=2)
    put_large(site, first, "a", "b")
    first.stop()
    shutil.copytree(first.data, tmp_path / "old", ignore=shutil.ignore_patterns("blobs"))
    first.serve("start")
    first.wait_until_whole("n1", "n2", "n3")
    done("survive", 1, "--erasure-coding", "--yes", "--data", first.data)
    done("settings", "erasure_coding_after_ms=0", "--data", first.data)
    wait_until_coded(first, "a", "b")
    for machine in machines:
        machine.stop()
    lose_metadata(first)
    shutil.copytree(tmp_path / "old", first.data, dirs_exist_ok=True)

    done("recover", "--data", first.data, "--yes")
    first.serve("start")
    assert status_of_get(first, "a") == 503
    second.serve("join", "-", "--rejoin", "--discard-writes", given=first.token())  # the changed settings
    site.verify(first)
    third.serve("join", "-", "--rejoin", "--discard-writes", given=first.token())
    first.wait_until_whole("n1", "n2", "n3")
    site.verify(third)


def test_objects_are_lost_only_when_their_members_are_given_up_and_return_from_an_export(
    site: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second, third = machines = coded_cluster(site)
    done("backup", tmp_path / "backup", "--data", first.data)
    done("backup", "verify", tmp_path / "backup", "--read-data")
    eventually(  # an export scans the volumes, and would use a deleted copy whose space is not free yet
        lambda: not any(site.bodies["a"] in path.read_bytes() for path in first.data.rglob("*.volume")),
        180,
        "the former copy is erased",
        0.5,
    )
    for machine in machines:
        machine.stop()
    alone = typed("export", first.data, tmp_path / "alone")
    assert alone.exit_code == Exit.DEGRADED and "only 4 of the 8 shards" in alone.output
    done("export", first.data, second.data, tmp_path / "of nodes")
    done("export", tmp_path / "backup", tmp_path / "of backup")
    for key, body in site.bodies.items():
        assert [(tmp_path / each / BUCKET / key).read_bytes() for each in ("of nodes", "of backup")] == [body] * 2

    monkeypatch.setenv("MYS3D_ACCESS_KEY", ACCESS_KEY)
    monkeypatch.setenv("MYS3D_SECRET_KEY", SECRET_KEY)
    assert "begin as copies" in done("restore", tmp_path / "backup", "--data", tmp_path / "restored", "--yes")
    assert done("doctor", "--data", tmp_path / "restored").strip().endswith("no damage was found")

    done("recover", "--data", first.data, "--yes")
    first.serve("start")
    for machine in (second, third):
        forced = suggested(first.refusal("replace", machine.name, "--yes"), "remove")
        done(*forced, *([] if "--data" in forced else ["--data", first.data]))
    assert status_of_get(first, "a") == 403
    first.client().put_object(Bucket=BUCKET, Key="a again", Body=site.bodies["a"])
    assert first.client().get_object(Bucket=BUCKET, Key="a")["Body"].read() == site.bodies["a"]
    assert "2 of 2 objects were removed" in done("lost", "--give-up", "--yes", "--data", first.data)
    del site.bodies["b"], site.bodies["c"]
    site.verify(first)
