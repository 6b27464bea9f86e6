"""No command changes without a new level. docs/develop/releasing.md has the steps that these tests ask for."""

import json
import re
import subprocess
from enum import Enum
from typing import Any

import msgspec
import pytest

from mys3d import __version__
from mys3d.registry.commands import Command, Proposal
from mys3d.registry.levels import FROZEN, LEVEL
from tests.harness.software import RELEASES, ROOT
from tests.released.data import shapes_file_of
from tests.released.shapes import ONE_OF, record_name, shapes_of, unguarded_changes

LAST = RELEASES[-1]
# Changes since the last release that the tables cannot see, each with the code that waits for the present level.
GUARDED_BY_HAND = {
    "Proposal(format) gained offset: NoneType | Offset(ms) = None": "consensus.timekeeper.Timekeeper.for_proposal",
}


def series_of(version: str) -> str:
    return ".".join(version.removeprefix("v").split(".")[:2])


def test_every_release_has_a_frozen_level_below_the_present_one() -> None:
    assert [release.level for release in RELEASES] == list(range(1, LEVEL))
    sections = re.findall(r"(?m)^## ([0-9.]+)$", (ROOT / "docs/changelog.md").read_text())
    assert set(map(series_of, sections)) - {series_of(__version__)} == {release.name for release in RELEASES}


def test_a_tagged_release_is_frozen_by_the_next_commit() -> None:
    if not (ROOT / ".git").exists():
        pytest.skip("needs the history of git")
    words = ["git", "tag", "--list", "v[0-9]*", "--merged", "HEAD", "--no-contains", "HEAD"]
    tags = subprocess.check_output(words, cwd=ROOT, text=True).split()
    assert set(map(series_of, tags)) <= {release.name for release in RELEASES}


def test_the_last_table_is_that_of_the_last_release() -> None:
    released, in_commands = json.loads(shapes_file_of(LAST).read_text()), shapes_of(Command)
    records = {key: lines for key, lines in released.items() if key in in_commands and lines[0] != ONE_OF}
    assert {(record_name(key), len(lines) - 1) for key, lines in records.items()} == set(FROZEN[LAST.level].items())


def test_commands_differ_from_the_last_release_only_in_what_waits_for_the_present_level() -> None:
    released = json.loads(shapes_file_of(LAST).read_text())
    assert set(unguarded_changes(released, shapes_of(Proposal), FROZEN[LAST.level])) == set(GUARDED_BY_HAND)


def record(name: str, *fields: Any, tag: str | None = None) -> Any:
    return msgspec.defstruct(name, fields, array_like=True, tag=tag)


SIZE, COUNT, COLOUR = ("size", int), ("count", int, 0), ("colour", Enum("Colour", "RED"))


def entry(fields: Any = (SIZE, COLOUR, COUNT), tag: str = "put", further: Any = None) -> Any:
    commands = record("Put", ("parts", tuple[record("Part", *fields), ...]), tag=tag) | record("Drop", tag="drop")
    return record("Entry", ("command", commands | further if further else commands))


@pytest.mark.parametrize(
    ("changed", "is_guarded"),
    [
        pytest.param(entry((SIZE, COLOUR, COUNT, ("more", str, ""))), True, id="appended field"),
        pytest.param(entry(further=record("New", tag="new")), True, id="new command"),
        pytest.param(entry(further=record("Part", tag="part")), False, id="reused name"),
        pytest.param(entry(tag="store"), False, id="tag"),
        pytest.param(entry((("size", int | None), COLOUR, COUNT)), False, id="nested type"),
        pytest.param(entry((SIZE, COLOUR, ("count", int, 1))), False, id="default"),
        pytest.param(entry((SIZE, ("colour", Enum("Colour", "RED BLUE")), COUNT)), False, id="enum value"),
        pytest.param(entry((SIZE, COLOUR, ("more", int, 0), COUNT)), False, id="inserted field"),
        pytest.param(entry((SIZE, COLOUR)), False, id="removed field"),
    ],
)
def test_a_change_that_the_tables_cannot_see_is_found(changed: Any, is_guarded: bool) -> None:
    changes = list(unguarded_changes(shapes_of(entry()), shapes_of(changed), {"Put", "Drop", "Part"}))
    assert (changes == []) == is_guarded
