"""Only the files of keys whose every version has a record are deleted."""

import os
from pathlib import Path

import pytest

from mys3d.admin.calls import ImportRecords
from mys3d.errors import Rejected
from mys3d.importer.matching import fingerprint_of
from mys3d.importer.takeover import deletion
from mys3d.importer.takeover.deletion import Deleter
from mys3d.importer.volume.activity import activity_of
from mys3d.registry.imported import digest
from tests.importer.volume import test_fs
from tests.importer.volume.sample import flip, listed, opened, rewrite, unpack_sample

top = test_fs.top
Recorded = dict[str, dict[str, list[str]]]


@pytest.fixture
def volume(tmp_path: Path) -> Path:
    return unpack_sample(tmp_path)


async def records_of(path: Path) -> Recorded:
    source = opened(path)
    return {
        bucket: {
            key: [(digest(source.identity) + fingerprint_of(each)).hex() for each in history.versions]
            for key, history in (await listed(source, bucket)).items()
        }
        for bucket in await source.bucket_names()
    }


def deleter_of(path: Path, recorded: Recorded) -> Deleter:
    def one_key(bucket: str, after: str) -> ImportRecords:
        key = next((key for key in sorted(recorded[bucket]) if key > after), "")
        return ImportRecords({key: recorded[bucket][key]} if key else {}, key)

    return Deleter(opened(path), path, activity_of(path).digest, one_key)


async def keys_in(path: Path) -> dict[str, list[str]]:
    return {bucket: list(keys) for bucket, keys in (await records_of(path)).items() if keys}


async def test_a_key_stays_if_any_version_is_unrecorded_changed_or_unreadable(volume: Path) -> None:
    recorded = await records_of(volume)
    recorded["versioned"]["key"].pop(0)
    recorded["plain"]["a0/"] = [f"{'0' * 24}{recorded['plain']['a0/'][0][24:]}"]  # from another source
    flip(volume / "plain/a-b/xl.meta", 40)
    rewrite(volume / "plain/a/xl.meta", lambda records: records[0]["V2Obj"]["MetaUsr"].update({"X-Amz-Tagging": "n=1"}))
    counts = await deleter_of(volume, recorded).run(is_plan=False)
    assert [(each.deleted_count, each.kept_count) for each in counts] == [(1, 0), (2, 3), (0, 1)]
    assert await keys_in(volume) == {"plain": ["a", "a-b", "a0/"], "versioned": ["key"]}
    assert sorted(os.listdir(volume / "plain")) == ["a", "a-b", "a0__XLDIR__"]


async def test_an_interrupted_deletion_is_finished_by_the_next(volume: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    recorded, unlink, calls = await records_of(volume), os.unlink, []

    def every_other(name: bytes, *, dir_fd: int) -> None:
        calls.append(name)
        if len(calls) % 2 == 0:
            raise OSError("the power is cut")
        unlink(name, dir_fd=dir_fd)

    monkeypatch.setattr(deletion.os, "unlink", every_other)
    for _ in range(20):
        try:
            await deleter_of(volume, recorded).run(is_plan=False)
        except OSError:
            continue
    assert [each for bucket in recorded for each in os.listdir(volume / bucket)] == []


async def test_nothing_goes_once_minio_has_written(volume: Path) -> None:
    recorded = await records_of(volume)
    deleter = deleter_of(volume, recorded)
    (volume / ".minio.sys/tmp").mkdir()
    with pytest.raises(Rejected, match="MinIO has run"):
        await deleter.run(is_plan=False)
    assert await records_of(volume) == recorded


async def test_plain_files_go_with_their_metadata_and_no_link_is_followed(top: Path) -> None:
    (top / "bucket/empty/inner").mkdir(parents=True)
    (top / ".outside").mkdir()
    (top / ".outside/file").touch()
    (top / "bucket/link").symlink_to(top / ".outside")
    await deleter_of(top, await records_of(top)).run(is_plan=False)
    assert (os.listdir(top / "bucket"), os.listdir(top / ".minio.sys/buckets/bucket")) == (["link"], [])
    assert os.listdir(top / ".outside") == ["file"]
