"""`backup` as it is typed."""

from pathlib import Path
from typing import Any
from unittest.mock import Mock

import click
import pytest

from mys3d.backup import format as form
from mys3d.backup.places import Folder
from mys3d.backup.retention import Removal
from mys3d.cli.backup import commands
from mys3d.cli.backup.destinations import said_removal
from mys3d.cli.failure import Exit, Failure
from mys3d.errors import Unavailable
from tests.backup.conftest import Memory


def test_what_was_removed_is_said_and_why_nothing_was(capsys: pytest.CaptureFixture[str]) -> None:
    assert said_removal(Removal(["1", "2"], 5_000_000), "removed", Memory()) == {
        "removed": ["1", "2"],
        "removed_bytes": 5_000_000,
        "freed_bytes": 5_000_000,
    }
    said_removal(Removal([], 0, "box (locks/copying-1)"), "removed", Memory())
    said = capsys.readouterr().err.splitlines()
    assert said[0] == "removed: 1, 2, and 5.0 MB that no other backup needs"
    assert "box (locks/copying-1) is running there" in said[1]


def parsed(line: str) -> tuple[str | None, dict[str, Any]]:
    context = commands.backup.make_context("backup", line.split())
    return context.command.name, context.params


def test_the_first_argument_is_a_subcommand_or_the_destination(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    inner = click.Command("inner", params=[click.Argument(["source"], required=False), click.Option(["--data"])])
    monkeypatch.setitem(commands.backup.commands, "inner", inner)
    for line in ("to --keep 2 --data inner", "--data inner to --keep 2", "--keep=2 --data inner -- to"):
        name, given = parsed(line)
        assert (name, given["target"], given["keep"], given["data"]) == ("backup", "to", 2, "inner")
    assert parsed("inner") == ("inner", {"source": None, "data": None})
    assert parsed("--data d inner from") == ("inner", {"source": "from", "data": "d"})
    with pytest.raises(click.UsageError, match="extra argument"):
        parsed("to inner")
    Folder(tmp_path / "inner").put(form.HEAD, form.HEAD_BYTES)
    assert parsed("inner --keep 2")[1]["target"] == "inner"
    assert parsed("inner inner") == ("inner", {"source": "inner", "data": None})


def test_a_backup_succeeds_when_damaged_files_cannot_be_removed(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def refuse(_: object) -> list[str]:
        raise Unavailable("could not delete packs/1: AccessDenied")

    monkeypatch.setattr(commands.retention, "remove_replaced", refuse)
    repair = Mock(repaired=[], unrepaired=lambda: ["packs/1"])
    assert commands._tidy_up(Memory(), Mock(lost=()), repair, None) == ({"repaired_files": 0, "damaged_files": 1}, True)
    assert "AccessDenied" in capsys.readouterr().err


def test_a_mistyped_subcommand_is_named() -> None:
    with pytest.raises(Failure, match="has no command verfy") as refused:
        parsed("verfy /mnt/usb")
    assert (refused.value.hint, refused.value.code) == ("did you mean verify?", Exit.USAGE)
    assert parsed("verified --keep 2")[1]["target"] == "verified"
