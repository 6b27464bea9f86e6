"""Destinations, errors and progress of the commands for backups."""

from pathlib import Path

import pytest

from mys3d.backup.format import BackupDamaged
from mys3d.backup.places import Bucket, Folder
from mys3d.cli.backup.destinations import Telling, failing_plainly, place_of
from mys3d.cli.failure import Exit, Failure
from mys3d.errors import Unavailable
from mys3d.remote.errors import Refused


def test_a_url_needs_keys_and_a_directory_none(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    for name in ("BACKUP_KEYS", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE"):
        monkeypatch.delenv(name, raising=False)
    for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.setenv(name, str(tmp_path / "none"))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    assert isinstance(place_of(str(tmp_path)), Folder)
    with pytest.raises(Failure, match="has no keys") as refused:
        place_of("http://h:1/b")
    assert refused.value.code == Exit.USAGE
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "A")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "S")
    assert isinstance(place_of("http://h:1/b"), Bucket)
    monkeypatch.setenv("BACKUP_KEYS", "B:T")
    with pytest.raises(Failure, match="expected http"):
        place_of("http://h:1/")


def test_damage_is_one_sentence() -> None:
    with pytest.raises(Failure, match="a is not whole"), failing_plainly():
        raise BackupDamaged("a is not whole")


def test_progress_has_the_share_of_the_bytes() -> None:
    shown: list[tuple[str, float | None]] = []
    Telling(lambda line, share=None: shown.append((line, share)), 200)(2, 100)
    assert shown == [("50 %, 2 blobs, 100 B; 0 s left", 0.5)]


@pytest.mark.parametrize(("code", "hint"), [("InvalidAccessKeyId", "BACKUP_KEYS"), ("NoSuchBucket", "create it")])
def test_a_wrong_key_or_bucket_gets_a_hint(code: str, hint: str) -> None:
    with pytest.raises(Failure, match="could not read") as refused, failing_plainly():
        raise Unavailable("could not read") from Refused(403, code, "")
    assert hint in refused.value.hint
    assert refused.value.code == Exit.UNREACHABLE
