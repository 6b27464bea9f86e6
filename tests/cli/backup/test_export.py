"""`export` as it is typed, on what releases 0.1 and 0.2 stored and answered to boto3."""

import base64
import json
import shutil
from datetime import datetime
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

from mys3d.backup.export import destination
from mys3d.cli.failure import Exit
from tests.harness.software import FIRST, SECOND, THIRD, Release
from tests.released import setups
from tests.released.data import BACKUP, EXPECTED, KILLED, STOPPED, unpacked
from tests.released.features import CUSTOMER_KEY, ENCRYPTED
from tests.unreadable import fail_inode


@pytest.fixture(scope="module")
def second(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("second")
    unpacked(SECOND, folder)
    return folder


def give_root_key(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    root = json.loads((folder / EXPECTED).read_text())["keys"]["root"]
    monkeypatch.setenv("MYS3D_ACCESS_KEY", root["access_key"])
    monkeypatch.setenv("MYS3D_SECRET_KEY", root["secret_key"])


def records_in(root: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for line in (root / "_mys3d-export/objects.jsonl").read_bytes().splitlines()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "name"),
    [(FIRST, STOPPED), (FIRST, KILLED), (SECOND, STOPPED), (SECOND, KILLED), (SECOND, BACKUP)],
    ids=str,
)
def test_every_version_is_exported_as_the_release_served_it(
    mys3d: Any, release: Release, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    served, to = unpacked(release, tmp_path / "from")["answers"]["objects"], tmp_path / "to"
    give_root_key(tmp_path / "from", monkeypatch)
    (tmp_path / "key").write_bytes(base64.b64encode(CUSTOMER_KEY["SSECustomerKey"].encode()) + b"\n")
    result = mys3d("export", tmp_path / "from" / name, to, "--versions", "--sse-c-key", "key")
    assert result.exit_code == 0, result.output
    records = {(each["bucket"], each["key"], each["version_id"]): each for each in records_in(to) if each["path"]}
    assert len(records) == len(served)
    for each in served:
        record, answer = records[each["Bucket"], each["Key"], each["VersionId"]], each["object"]
        path = to / record["path"]
        assert sha256(path.read_bytes()).hexdigest() == answer["Body"]["sha256"] == record["sha256"]
        assert int(path.stat().st_mtime) == datetime.fromisoformat(answer["LastModified"]).timestamp()
        assert (f'"{record["etag"]}"', record["content_type"]) == (answer["ETag"], answer["ContentType"])
        assert record["metadata"] == answer["Metadata"]
        assert record["tags"] == {tag["Key"]: tag["Value"] for tag in each.get("tags", {}).get("TagSet", [])}


def test_a_dry_run_prints_the_plan_and_writes_nothing(mys3d: Any, second: Path, tmp_path: Path) -> None:
    result = mys3d("export", second / BACKUP, "to", "--dry-run", "--json")
    summary = json.loads(result.stdout)
    assert (result.exit_code, summary["written_count"], summary["failures"][0]["key"]) == (8, 0, "sse-c/small")
    assert summary["pending_count"] == summary["objects_count"] - 1 and summary["renamed_count"] == 13
    assert "will need the secret key" in result.stderr and r"renamed: plain/line\nend -> " in result.stderr
    assert not (tmp_path / "to").exists()


@pytest.mark.slow
def test_the_secret_key_is_needed_only_for_objects_under_the_key_ring(
    mys3d: Any, second: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert mys3d("export", second / BACKUP, "to", "--bucket", "announced").stdout.startswith("2 of 2 objects are in ")
    words = ("export", second / BACKUP, "to", "--bucket", ENCRYPTED, "--prefix", "sse-kms/")
    refused = mys3d(*words)
    assert (refused.exit_code, "--no-secret-key" in refused.output) == (Exit.DENIED, True)
    assert mys3d(*words, "--no-secret-key").exit_code == Exit.DEGRADED
    give_root_key(second, monkeypatch)
    assert mys3d(*words).exit_code == 0
    assert (tmp_path / "to" / ENCRYPTED / "sse-kms/first key").read_bytes() == b"under the first version"
    assert len(records_in(tmp_path / "to")) == 4


@pytest.mark.parametrize(
    ("words", "code", "message"),
    [
        ("nothing to", Exit.NOT_FOUND, "neither a backup nor"),
        ("{0}/backup to --bucket none", Exit.NOT_FOUND, "no bucket none"),
        ("{0}/backup to --backup none", Exit.NOT_FOUND, "no backup none"),
        ("{0}/backup {0}/stopped to", Exit.USAGE, "cannot be combined"),
        ("{0}/stopped to --backup 1", Exit.USAGE, "choose among backups"),
        ("{0}/backup s3://bucket", Exit.USAGE, "expected a directory"),
        ("{0}/backup to --prefix \udcff", Exit.USAGE, "UTF-8"),
        ("{0}/backup to --sse-c-key {0}/expected.json", Exit.USAGE, "expected a key of 32 bytes"),
        ("{0}/stopped {0}/killed", Exit.REFUSED, "holds a backup or the files of a node"),
        ("{0}/stopped {0}/stopped/to", Exit.REFUSED, "overlaps"),
        ("{0}/backup {0}", Exit.REFUSED, "overlaps"),
    ],
)
def test_a_mistake_is_explained(mys3d: Any, second: Path, tmp_path: Path, words: str, code: int, message: str) -> None:
    result = mys3d("export", *(word.format(second) for word in words.split()))
    assert (result.exit_code, message in result.output) == (code, True), result.output
    assert not (tmp_path / "to").exists()


def test_too_little_space_is_refused_unless_forced(mys3d: Any, second: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(destination, "space_at", lambda _: (5000, 4096))
    words = ("export", second / BACKUP, "to", "--bucket", "announced")
    refused = mys3d(*words)
    assert (refused.exit_code, "the export needs about" in refused.output) == (Exit.REFUSED, True)
    assert mys3d(*words, "--force").exit_code == 0


@pytest.mark.slow
def test_a_damaged_file_of_a_backup_costs_only_what_it_held(mys3d: Any, second: Path, tmp_path: Path) -> None:
    backup = shutil.copytree(second / BACKUP, tmp_path / BACKUP)
    (pack,) = backup.glob("packs/*/*")
    data = pack.read_bytes()
    pack.write_bytes(data.replace(b"mys3d keeps", b"MYS3D keeps", 1))
    before, after = (
        json.loads(mys3d("export", source, to, "--no-secret-key", "--json").stdout)
        for source, to in ((second / BACKUP, "whole"), (backup, "to"))
    )
    assert 0 < after["failed_count"] - before["failed_count"] < 5
    assert any("is damaged" in each["reason"] for each in after["failures"])
    assert all(each in records_in(tmp_path / "whole") for each in records_in(tmp_path / "to"))


@pytest.mark.slow
def test_a_snapshot_of_release_0_12_is_exported_from_coded_disks_and_from_their_backup(
    mys3d: Any, tmp_path: Path
) -> None:
    unpacked(THIRD, tmp_path)
    backup, chosen = tmp_path / setups.CODED_BACKUP, ("--snapshot", setups.SNAPSHOT)
    for name, source in (("disks", setups.coded_node(tmp_path).disks), ("backup", [backup])):
        to = tmp_path / "to" / name
        for written_count in (2 * len(setups.THEN), 0):
            result = mys3d("export", *source, to, *chosen, "--json")
            assert (result.exit_code, json.loads(result.stdout)["written_count"]) == (0, written_count), result.output
        for bucket in (setups.PLAIN, setups.COMPRESSED):
            assert {path.name: path.read_bytes() for path in (to / bucket).iterdir()} == setups.THEN
    assert mys3d("export", backup, to).exit_code == Exit.REFUSED
    assert mys3d("export", backup, to, *chosen, "--versions").exit_code == Exit.USAGE
    missing = mys3d("export", backup, tmp_path / "other", "--snapshot", "sunday", "--bucket", setups.PLAIN)
    assert (missing.exit_code, "its newest: monday" in missing.stderr) == (Exit.NOT_FOUND, True)


@pytest.mark.parametrize("pattern", ["mys3d-backup", "index/*", "packs/*", "packs/*/*"])
def test_a_bad_inode_in_a_backup_costs_only_the_objects_that_need_it(
    mys3d: Any, second: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, pattern: str
) -> None:
    fail_inode(monkeypatch, min((second / BACKUP).glob(pattern)))
    result = mys3d("export", second / BACKUP, tmp_path / "to", "--no-secret-key", "--dry-run", "--json")
    assert (result.exit_code, json.loads(result.stdout)["objects_count"] > 0) == (Exit.DEGRADED, True), result.output
