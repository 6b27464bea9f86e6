"""`backup list`, and the words that are not taken for destinations."""

import json
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from mys3d.backup import format as form
from mys3d.backup.places import Folder
from mys3d.cli.failure import Exit

MANIFEST = form.Manifest(
    form.FORMAT,
    "",
    1_777_000_000_000,
    b"\xc0" * 16,
    "us-east-1",
    9,
    1,
    1,
    form.Secrets("", b"", b""),
    (),
    24,
    30,
    58_900_000,
    True,
)


def test_every_backup_is_listed_with_what_it_holds(mys3d: Any, tmp_path: Path) -> None:
    place = Folder(tmp_path / "vault")
    kinds = [{}, {"has_blobs": False}, {"lost": ("ab",)}, {"level": 99}]
    for day, changes in enumerate(kinds, 1):
        name = f"2026050{day}T000000Z"
        place.put(form.manifest_file(name), form.write_manifest(replace(MANIFEST, name=name, **changes)))
    place.put(form.manifest_file("20260430T000000Z"), b"rotten")
    before = sorted(tmp_path.rglob("*"))
    head, *rows = [line.split() for line in mys3d("backup", "list", "vault").stdout.splitlines()]
    assert head == ["BACKUP", "TAKEN", "OBJECTS", "SIZE", "CLUSTER", "SERIES", "CONTENTS"]
    assert [row[-1] for row in rows] == ["damaged", "all", "metadata", "incomplete", "newer-release"]
    assert rows[1][2:6] == ["24", "58.9", "MB", "c0c0c0c0"]
    assert json.loads(mys3d("backup", "list", "vault", "--json").stdout)[1]["bytes_count"] == 58_900_000
    assert sorted(tmp_path.rglob("*")) == before


def test_a_place_without_backups_is_not_found(mys3d: Any) -> None:
    assert mys3d("backup", "list", "missing").exit_code == Exit.NOT_FOUND
    assert "backup list [OPTIONS] FROM" in mys3d("backup", "list", "--help").stdout


@pytest.mark.parametrize(
    "words",
    [
        *(f"backup {word}" for word in ("list", "ls", "status", "restore", "LIST", "lsit", "verfy", "shedule")),
        "backup --dry-run list",
        "backup schedule set list",
        "export vault list",
        "server status",
    ],
)
def test_a_word_that_looks_like_a_command_is_not_a_new_destination(mys3d: Any, tmp_path: Path, words: str) -> None:
    result = mys3d(*words.split())
    assert (result.exit_code, list(tmp_path.iterdir())) == (Exit.USAGE, [])
    assert result.stderr.endswith(f"write ./{words.split()[-1]}\n")


@pytest.mark.parametrize("word", ["./list", "list/", "backups", "daily", "vault", "usb", "test", "2026"])
def test_other_names_are_destinations(mys3d: Any, word: str) -> None:
    assert "there is no directory" in mys3d("backup", word).stderr  # the command has gone on to look for its node


@pytest.mark.parametrize("word", ["list", "status", "verify"])
def test_a_destination_of_an_earlier_release_stays_one(mys3d: Any, tmp_path: Path, word: str) -> None:
    Folder(tmp_path / word).put(form.HEAD, form.HEAD_BYTES)
    assert "there is no directory" in mys3d("backup", word).stderr


def test_backups_one_level_below_are_pointed_to(mys3d: Any, tmp_path: Path) -> None:
    Folder(tmp_path / "usb/my vault").put(form.HEAD, form.HEAD_BYTES)
    done = mys3d("backup", "list", "usb")
    assert (done.exit_code, "name that directory: 'usb/my vault'" in done.stderr) == (Exit.NOT_FOUND, True)
