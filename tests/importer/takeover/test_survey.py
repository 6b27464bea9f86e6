"""What two walks over a volume say about its changes."""

import fcntl
import shutil
from pathlib import Path

import pytest

from mys3d.errors import Rejected
from mys3d.importer.takeover.survey import Survey, changes
from mys3d.model.names import Instant
from tests.importer.volume.sample import flip, opened, rewrite, unpack_sample


@pytest.fixture
def volume(tmp_path: Path) -> Path:
    return unpack_sample(tmp_path)


def survey_of(volume: Path) -> Survey:
    return Survey(opened(volume), volume, Instant(1))


async def test_each_kind_of_change_is_named(volume: Path) -> None:
    before = await survey_of(volume).run()
    assert (before.totals.keys, before.totals.versions, before.totals.left_out_keys) == (7, 10, 0)
    assert [name for name, each in before.buckets.items() if each.is_versioned] == ["locked", "versioned"]
    assert list(changes(before, await survey_of(volume).run())) == []
    rewrite(volume / "plain/a/xl.meta", lambda records: records[0]["V2Obj"]["MetaUsr"].update({"X-Amz-Tagging": "n=1"}))
    (volume / "locked").rename(volume / "other")
    shutil.rmtree(volume / ".minio.sys/buckets/versioned")
    shutil.rmtree(volume / ".minio.sys/config/iam/users/bob")
    assert list(map(str, changes(before, await survey_of(volume).run()))) == [
        "the bucket locked was deleted",
        "the bucket other is new, with 1 object",
        "objects in plain were added, changed or deleted: 5 before, 5 now",
        "settings of versioned have changed",
        "users, groups, policies or access keys have changed",
    ]


async def test_a_damaged_key_counts_as_unreadable(volume: Path) -> None:
    flip(volume / "plain/a/xl.meta", 40)
    assert (await survey_of(volume).run()).totals.left_out_keys == 1


async def test_a_minio_that_holds_its_lock_is_refused(volume: Path) -> None:
    with (volume / ".minio.sys/format.json").open() as held:
        fcntl.flock(held, fcntl.LOCK_SH)
        with pytest.raises(Rejected, match="is running"):
            await survey_of(volume).of_stopped(Instant(2 * 10**12))
