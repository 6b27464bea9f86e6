"""The volume as a source. The sample was written by the real MinIO."""

import json
import os
import shutil
from contextlib import aclosing
from pathlib import Path
from typing import Any

import pytest

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.importer import xl_meta
from mys3d.importer.source import Changed, Unreadable
from mys3d.importer.volume.reader import open_volume
from tests.importer.volume.sample import assert_same, body_of, listed, opened, rewrite, sample_file, state_of


async def test_it_reports_what_minio_answered_and_changes_nothing(volume: Path, make_grid: Any) -> None:
    before = state_of(volume)
    source = await open_volume((await make_grid(1))[0].ports, volume)
    await assert_same(source, json.loads(sample_file("answers.json")))
    assert source.identity == json.loads(sample_file("data/.minio.sys/format.json"))["id"]
    assert state_of(volume) == before


@pytest.mark.parametrize(("behind_seconds", "warns"), [(1800, True), (300, False)])
async def test_the_plan_warns_of_a_clock_behind_minios_last_write(volume, make_grid, behind_seconds, warns) -> None:
    ports = (await make_grid(1))[0].ports
    (volume / ".minio.sys/tmp").mkdir()
    later = ports.clock.now() / 1000 + behind_seconds
    for path in (volume / ".minio.sys").rglob("*"):
        os.utime(path, (later, later))
    notes = await (await open_volume(ports, volume)).notes()
    assert any("the clock is behind" in each for each in notes) == warns


async def test_a_listed_small_object_is_not_read_again(volume: Path) -> None:
    source = opened(volume)
    (version,) = (await listed(source, "plain"))["a"].versions
    shutil.rmtree(volume / "plain/a")
    assert await body_of(source, "plain", version) == b"inline"
    with pytest.raises(Changed):
        await source.details("plain", version)


async def test_a_key_that_left_the_cache_is_read_again(volume: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "minio_cache_bytes", 0)
    source = opened(volume)
    histories = await listed(source, "plain")
    assert await body_of(source, "plain", histories["a"].versions[0]) == b"inline"
    (volume / "plain/a-b/xl.meta").write_bytes(b"")
    with pytest.raises(Unreadable, match="damaged"):
        await source.open("plain", histories["a-b"].versions[0])


async def test_a_version_that_is_removed_while_it_is_read_has_changed(volume: Path) -> None:
    source = opened(volume)
    version = (await source.history("versioned", "key")).versions[1]
    rewrite(volume / "versioned/key/xl.meta", lambda records: records.pop(2))
    next(volume.glob("versioned/key/*/part.1")).unlink()
    with pytest.raises(Changed):
        await body_of(source, "versioned", version)


async def test_a_missing_bucket_is_unreadable(volume: Path) -> None:
    source = opened(volume)
    for name in ("missing", ".minio.sys", ".."):
        for call in (source.bucket, lambda name: listed(source, name), lambda name: source.history(name, "a")):
            with pytest.raises(Unreadable, match="does not have this bucket"):
                await call(name)


async def test_an_unmounted_volume_is_unavailable_and_not_empty(volume: Path) -> None:
    source = opened(volume)
    volume.rename(volume.with_name("elsewhere"))
    for _ in ("without its mount point", "with it"):
        for call in (source.identify, source.bucket_names, source.iam, lambda: source.history("plain", "a")):
            with pytest.raises(Unavailable):
                await call()
        volume.mkdir(exist_ok=True)


async def test_a_walk_that_is_abandoned_leaves_no_file_open(volume: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "minio_batch_keys", 1)
    before = len(os.listdir("/dev/fd"))
    async with aclosing(opened(volume).histories("plain", "a0/")) as histories:
        assert (await anext(histories)).key == "a0/é +.log"
    assert len(os.listdir("/dev/fd")) <= before


async def test_another_volume_at_the_same_path_is_unavailable(volume: Path) -> None:
    """A MinIO that was once started without its disk has left an empty volume in the mount point."""
    source = opened(volume)
    volume.rename(volume.with_name("elsewhere"))
    for name in (".minio.sys/config/iam", "plain"):
        (volume / name).mkdir(parents=True)
    (volume / ".minio.sys/format.json").write_text('{"format": "xl-single", "id": "other", "xl": {"sets": [["a"]]}}')
    for call in (source.identify, source.bucket_names, source.iam, lambda: source.history("plain", "a")):
        with pytest.raises(Unavailable, match="still mounted"):
            await call()


async def test_users_that_are_stored_elsewhere_are_unknown_and_not_absent(volume: Path) -> None:
    shutil.rmtree(volume / ".minio.sys/config/iam")
    assert "etcd" in (await opened(volume).iam()).unreadable


async def test_keys_that_crowd_each_other_out_are_not_read_for_each_version(
    volume: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def multiply(records: list[Any]) -> None:
        empty = records[0]["V2Obj"] | {"Size": 0, "PartSizes": [0]}
        records[:] = [{"Type": 1, "V2Obj": empty | {"ID": bytes([number + 1]) * 16}} for number in range(100)]

    rewrite(volume / "versioned/key/xl.meta", multiply)
    shutil.copytree(volume / "versioned/key", volume / "versioned/twin")
    monkeypatch.setattr(limits, "minio_cache_bytes", 320_000)  # one of them fits
    monkeypatch.setattr(limits, "import_keys_in_flight", 2)
    source, reads, parse = opened(volume), [], xl_meta.parse
    histories = await listed(source, "versioned")
    monkeypatch.setattr(xl_meta, "parse", lambda data: reads.append(data) or parse(data))
    for pair in zip(histories["key"].versions, histories["twin"].versions, strict=True):
        assert [await body_of(source, "versioned", version) for version in pair] == [b"", b""]
    assert len(reads) <= 6
