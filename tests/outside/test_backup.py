"""Backups in a directory and in real MinIO, Garage and SeaweedFS, with damage on the way and at rest.

Run by `make backup-stores`. Which objects a damaged pack costs is worked out from its bytes, not from its index.
"""

import json
import shutil
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path

import pytest

from mys3d import limits
from tests.harness.clients import AskedNode
from tests.harness.waiting import eventually
from tests.outside.backups import (
    BUCKET,
    Destination,
    Objects,
    client_of,
    fill,
    flipped,
    flipping_proxy,
    mys3d,
    readable,
    serving,
)
from tests.outside.stores import PACKAGES, Store, running

pytestmark = pytest.mark.campaign

DAMAGES = ("flip", "truncate", "delete")


@dataclass
class Source:
    node: AskedNode
    objects: Objects

    @property
    def data(self) -> tuple[str, Path]:
        return "--data", self.node.data


@pytest.fixture
def source(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Source]:
    """Its backups have three packs, and several row files."""
    monkeypatch.setattr(limits, "backup_read_blobs_max", 8)
    monkeypatch.setattr(limits, "backup_pack_bytes", 1)
    monkeypatch.setattr(limits, "backup_chunk_bytes_max", 3_000)
    with serving(tmp_path / "source") as node:
        yield Source(node, fill(node))


@pytest.fixture(params=["directory", *PACKAGES])
def destination(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Destination]:
    if request.param == "directory":
        yield Destination(str(tmp_path / "backup"))
        return
    with running(request.param) as store:
        yield Destination.in_store(store, "backups")


@pytest.fixture
def minio() -> Iterator[Store]:
    with running("minio") as store:
        yield store


def check_restore(destination: Destination, objects: Objects, data: Path, *words: str) -> None:
    assert destination.restore(data, *words)["lost_count"] == 0
    with serving(data) as node:
        assert readable(node, objects) == objects
        assert mys3d("doctor", "--data", data).stdout == "no damage was found\n"


def test_backups_are_made_repaired_thinned_out_and_restored(
    source: Source, destination: Destination, tmp_path: Path
) -> None:
    client = client_of(source.node)
    large = bytes(range(256)) * 40_000
    version = client.put_object(Bucket=BUCKET, Key="large", Body=large)["VersionId"]
    first = destination.run("backup", *source.data)
    pack, data = max(destination.files().items(), key=lambda file: len(file[1]))
    destination.write(pack, flipped(data, 5))
    second = destination.run("backup", *source.data, "--keep", 1)  # nobody has run `verify`
    assert (second["repaired_files"], second["removed"]) == (1, [first["name"]])
    check_restore(destination, source.objects | {("large", version): large}, tmp_path / "second")
    client.delete_object(Bucket=BUCKET, Key="large", VersionId=version)
    third = destination.run("backup", *source.data, "--keep", 1)
    assert third["freed_bytes"] == third["removed_bytes"] > 4_000_000
    assert sum(map(len, destination.files().values())) < 1_000_000
    assert [each["name"] for each in destination.run("backup verify", "--read-data")["backups"]] == [third["name"]]
    check_restore(destination, source.objects, tmp_path / "third")


def test_each_damaged_file_is_found_costs_only_what_it_held_and_is_replaced(
    source: Source, destination: Destination, tmp_path: Path
) -> None:
    destination.run("backup", *source.data)
    files, started = destination.files(), set[str]()
    cases = [(file, how) for file in sorted(files) for how in DAMAGES]
    for file, how in cases:
        data, middle = files[file], len(files[file]) // 2
        damaged = {"flip": flipped(data, middle), "truncate": data[:middle], "delete": None}[how]
        lost = {name for name, body in source.objects.items() if body in data and body not in (damaged or b"")}
        assert bool(lost) == file.startswith("packs/")
        destination.write(file, damaged)

        report = destination.run("backup verify", "--read-data", code=1 if lost else 8)
        assert [each["file"] for each in report["damaged_files"]] == [file], how
        assert {(each["key"], each["version_id"]) for each in report["backups"][0]["lost_objects"]} == lost

        restored = tmp_path / "restored"
        facts = destination.restore(restored, "--incomplete")
        assert {(each["key"], each["version_id"]) for each in facts["lost_objects"]} == lost, (file, how)
        kind = file.removeprefix("copies/").partition("/")[0] + (how if lost else "")
        if not lost:
            assert mys3d("doctor", "--data", restored).stdout == "no damage was found\n"
        if kind not in started:
            started.add(kind)
            check_cluster(restored, source.objects, lost)
        shutil.rmtree(restored)

        made = destination.run("backup", *source.data, "--reread-days", 0)
        report = destination.run("backup verify", "--read-data")
        assert [each["state"] for each in report["backups"]] == ["complete"] * 2, (file, how)
        for folder in ("backups", "copies/backups"):
            destination.write(f"{folder}/{made['name']}.json", None)
    print(f"{len(files)} files, {len(cases)} cases, {len(started)} restored nodes started")


def check_cluster(data: Path, objects: Objects, lost: set[tuple[str, str]]) -> None:
    """It serves all but the lost objects, takes writes, and is healthy once these are given up."""
    with serving(data) as node:
        if lost:
            listed = map(json.loads, (data / "not-restored.jsonl").read_text().splitlines())
            assert {(each["key"], each["version_id"]) for each in listed} == lost
            eventually(lambda: len(node.ask("lost")["objects"]) == len(lost), 120, "the node knows what it lacks")
        assert readable(node, objects) == {name: body for name, body in objects.items() if name not in lost}
        client_of(node).put_object(Bucket=BUCKET, Key="new", Body=b"new")
        mys3d("lost", "--give-up", "--yes", "--data", data)
        assert mys3d("doctor", "--data", data).stdout == "no damage was found\n"


@pytest.mark.parametrize("name", PACKAGES)
def test_a_bit_that_flips_on_the_way_never_reaches_a_backup(
    name: str, source: Source, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "remote_backoff_seconds", 0.01)
    seen, is_broken = set[tuple[str, str]](), True

    def flips(method: str, path: str) -> bool:
        """While it is broken every upload of a pack; then the first transfer of each pack in each direction."""
        is_first = (method, path) not in seen
        seen.add((method, path))
        return "/packs/" in path and (is_broken or is_first)

    with running(name) as store, flipping_proxy(store, flips) as url:
        direct = Destination.in_store(store, "backups")
        proxied = replace(direct, url=f"{url}/backups")
        failed = mys3d("backup", proxied.url, *source.data, code=4, **proxied.variables)
        assert "could not write" in failed.stderr and list(direct.files()) == ["mys3d-backup"]
        is_broken = False
        seen.clear()
        proxied.run("backup", *source.data)
        direct.run("backup verify", "--read-data")
        check_restore(proxied, source.objects, tmp_path / "restored")
        assert sum("/packs/" in path for _, path in seen) == 6


def test_a_bucket_with_object_lock_keeps_backups_against_a_stolen_key(
    source: Source, minio: Store, tmp_path: Path
) -> None:
    locked, client = Destination.in_store(minio, "locked", ObjectLockEnabledForBucket=True), minio.s3()
    rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}
    client.put_object_lock_configuration(
        Bucket="locked", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule}
    )
    version = client_of(source.node).put_object(Bucket=BUCKET, Key="large", Body=bytes(1_000_000))["VersionId"]
    first = locked.run("backup", *source.data)
    client_of(source.node).delete_object(Bucket=BUCKET, Key="large", VersionId=version)
    result = mys3d("backup", locked.url, *source.data, "--keep", 1, "--json", **locked.variables)
    second = json.loads(result.stdout)
    assert (second["removed"], second["freed_bytes"]) == ([first["name"]], 0) and second["removed_bytes"] > 0
    assert "this frees no space" in result.stderr
    locked.run("backup verify", "--read-data")
    files = locked.files()
    assert not any(file.startswith("locks/") for file in files)

    moment = time.time()
    eventually(lambda: time.time() > moment + 1, 5, "the dates of the attack are later ones")
    for number, file in enumerate(sorted(files)):
        locked.write(file, b"encrypted" if number % 2 and "backups/" not in file else None)
    assert "--at TIME" in mys3d("restore", locked.url, "--dry-run", code=6, **locked.variables).stderr
    at = ("--at", datetime.fromtimestamp(moment).isoformat())
    report = locked.run("backup verify", "--read-data", *at)
    assert [(each["name"], each["state"]) for each in report["backups"]] == [(second["name"], "complete")]
    check_restore(locked, source.objects, tmp_path / "restored", *at)


def test_a_key_that_may_only_read_verifies_and_the_next_backup_repairs(source: Source, tmp_path: Path) -> None:
    """The destination is another mys3d."""
    with serving(tmp_path / "other") as other:
        store = Store("mys3d", "", other.s3, "ROOTKEY", "root-secret-key", "us-east-1")
        destination = Destination.in_store(store, "backups")
        destination.run("backup", *source.data)
        pack, data = next(file for file in destination.files().items() if file[0].startswith("packs/"))
        destination.write(pack, flipped(data, 5))
        mys3d("user", "create", "reader", "--data", other.data)
        mys3d("user", "attach", "reader", "read-only", "--data", other.data)
        key = json.loads(mys3d("key", "create", "reader", "--json", "--data", other.data).stdout)
        reader = replace(destination, variables={"BACKUP_KEYS": f"{key['access_key']}:{key['secret_key']}"})
        report = reader.run("backup verify", "--read-data", code=1)
        assert (report["damaged_count"], report["is_recorded"]) == (1, False)
        assert destination.run("backup", *source.data, "--read-data")["repaired_files"] == 1
        reader.run("backup verify", "--read-data")
