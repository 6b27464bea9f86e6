"""Replace the English sentences of the catalogue in this process, to show that nothing depends on their words."""

import codecs
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from string import Formatter

from mys3d.messages import adapter
from mys3d.messages.catalogue import Entry, all_entries, entries_about

_PUNCTUATION = str.maketrans(" :;`-", "_=!^~")


def scrambled(template: str) -> str:
    """Other words and punctuation, with the same placeholders."""
    return "".join(
        codecs.encode(text, "rot13").translate(_PUNCTUATION).replace("{", "{{").replace("}", "}}")
        + ("" if name is None else f"{{{name}:{spec}}}")
        for text, name, spec, _ in Formatter().parse(template)
    )


@contextmanager
def with_entries(entries: Mapping[str, Entry]) -> Iterator[None]:
    for message_id, entry in entries.items():
        entries_about(message_id.partition(".")[0])[message_id] = entry
    _forget_patterns()
    try:
        yield
    finally:
        entries_about.cache_clear()
        _forget_patterns()


@contextmanager
def nonsense() -> Iterator[None]:
    english = ("en", "hint", "joiner", "console")
    entries = {
        message_id: entry._replace(**{name: scrambled(getattr(entry, name)) for name in english})
        for message_id, entry in all_entries().items()
    }
    with with_entries(entries):
        yield


def _forget_patterns() -> None:
    adapter._patterns.cache_clear()
    adapter._best_reading.cache_clear()
