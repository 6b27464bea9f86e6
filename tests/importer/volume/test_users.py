"""Stored users become the files of MinIO's own export."""

import json
import os
from pathlib import Path

import pytest

from mys3d.importer.source import Unreadable
from mys3d.importer.volume.users import FOLDERS, export
from mys3d.minio.frames import PBKDF2, seal
from mys3d.model.names import Instant
from tests.importer.volume.sample import assert_same_users, flip, opened, sample_file

NOW = Instant(1_800_000_000_000)


def _exported(folder: str, path: str, data: bytes) -> object:
    iam = export({**{name: {} for name in FOLDERS}, folder: {path: data}}, NOW)
    return json.loads(iam.files[FOLDERS[folder][1]]).get(path.partition("/")[0])


async def test_the_files_equal_those_that_minio_exported(volume: Path) -> None:
    await assert_same_users(opened(volume), json.loads(sample_file("answers.json")))


async def test_one_damaged_file_withholds_all_of_them(volume: Path) -> None:
    flip(volume / ".minio.sys/config/iam/groups/team/members.json/xl.meta", -5)
    iam = await opened(volume).iam()
    assert iam.files == {}
    assert "groups/team/members.json cannot be read" in iam.unreadable


def test_a_stored_policy_replaces_the_built_in_one() -> None:
    assert _exported("policies", "readonly/policy.json", b'{"Statement":[]}') == {"Statement": []}


def test_an_expired_account_is_left_out() -> None:
    stored = b'{"credentials":{"secretKey":"s","sessionToken":"a.e30.c","expiration":"%s-01-01T00:00:00.123456789Z"}}'
    assert _exported("service-accounts", "app/identity.json", stored % b"2020") is None
    assert _exported("service-accounts", "app/identity.json", stored % b"2099") is not None


async def test_a_clock_that_is_ahead_drops_no_account_that_minio_still_had(tmp_path: Path) -> None:
    system = tmp_path / ".minio.sys"
    stored = b'{"credentials":{"secretKey":"s","sessionToken":"a.e30.c","expiration":"%d-01-01T00:00:00Z"}}'
    for name, year in (("service-accounts/ended", 2001), ("service-accounts/valid", 2003), ("users/user", 2003)):
        (folder := system / "config/iam" / name).mkdir(parents=True)
        (folder / "identity.json").write_bytes(stored % year)
    (system / "format.json").write_text('{"format": "fs"}')
    (system / "tmp").mkdir()
    os.utime(system / "tmp", (1_020_000_000, 1_020_000_000))  # in 2002
    files = (await opened(tmp_path).iam()).files
    assert list(json.loads(files["svcaccts.json"])) == ["valid"]
    assert json.loads(files["users.json"]) == {}, "a user would lose its expiry"


@pytest.mark.parametrize(
    ("data", "words"),
    [
        (seal("root:secret", b"{}", b"{" * 40, PBKDF2), "encrypted its users.*mys3d import http://"),
        (b'\1\x10\0\0\0{"keyid":"key"}', "encrypted its users"),
        (b'{"credentials":{"secretKey":"the-secret","sessionToken":"a"}}', "is damaged"),
        (b'{"credentials":', "is damaged"),
    ],
)
def test_encrypted_or_invalid_files_are_refused(data: bytes, words: str) -> None:
    with pytest.raises(Unreadable, match=words):
        _exported("service-accounts", "app/identity.json", data)
