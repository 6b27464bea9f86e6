"""The console's words for plans and refusals about nodes and disks."""

import re
from pathlib import Path

import mys3d
from mys3d.messages.catalogue import entries_about
from mys3d.messages.records import placeholders

SUBJECTS = ("blobs", "disks", "members", "plans", "reclaim", "survive")
ENTRIES = {name: entry for subject in SUBJECTS for name, entry in entries_about(subject).items()}


def test_each_replacement_has_its_values_and_a_translation() -> None:
    for name, entry in ENTRIES.items():
        assert placeholders(entry.console + entry.fr) <= placeholders(entry.line), name
        assert not entry.console or placeholders(entry.console) == placeholders(entry.fr), name
        assert entry.fr or not entry.console, name


def test_each_original_is_still_said() -> None:
    package = Path(mys3d.__file__).parent
    rooms = ("admin", "auth", "blobs", "config", "duties", "filesystem", "node", "ports")
    quoted = {
        piece for room in rooms for path in (package / room).rglob("*.py") for piece in path.read_text().split('"')
    }
    assert ENTRIES.keys() - quoted == {"plans.emptying"}  # nodes of 0.13 still say it


def test_no_command_is_named_that_has_a_control() -> None:
    shown = {name: f"{entry.console or entry.line} {entry.fr}" for name, entry in ENTRIES.items() if entry.fr}
    assert [name for name, text in shown.items() if re.search("mys3d (disk|survive|drain)", text)] == []


def test_no_english_word_is_left_in_french() -> None:
    assert [name for name, entry in ENTRIES.items() if re.search(r"\b(and|the|is|because)\b", entry.fr)] == []
