"""Imports and backups store their sentences in rows, and the console still shows them in French."""

from string import Formatter

import pytest

from mys3d.console.frame.drawing import say
from mys3d.messages import Message, Value
from mys3d.messages.adapter import recognize
from mys3d.messages.catalogue import entries_about

COMMAND_PARTS = {"migration.target-option"}


def example(message_id: str, wording: str) -> Message:
    values: dict[str, Value] = {}
    for _, name, spec, _ in Formatter().parse(wording):
        if name is not None:
            values[name] = 7 if spec in ("d", "count") else name.upper()
    return Message(message_id, **values)


@pytest.mark.parametrize("subject", ["backups", "imports", "import_source", "import_volume", "migration"])
def test_each_sentence_is_translated_after_it_was_stored(subject: str) -> None:
    entries = {name: entry for name, entry in entries_about(subject).items() if name not in COMMAND_PARTS}
    assert [name for name, entry in entries.items() if not entry.fr] == []
    messages = [example(name, entry.line) for name, entry in entries.items()]
    read = {message: recognize(str(message)) for message in messages}
    assert {before.id: after.id for before, after in read.items() if say("fr", after) != say("fr", before)} == {}


def test_a_finding_keeps_the_sentences_inside_it() -> None:
    damage = Message("import_volume.etag-mismatch", path="photos/cat.jpg")
    finding = Message("imports.version-left-out", version=Message("imports.the-version", id="v1"), why=damage)
    assert recognize(str(finding)) == finding
