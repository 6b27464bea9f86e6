"""The sentences of all messages. The id `disks.not-empty` is the table `[not-empty]` of `texts/disks.toml`.

The files are read when this module is imported, so that an error can be worded when no file can be opened, or after
the package was upgraded under a running node. Each is parsed when it is first needed.
"""

import os
from functools import cache
from typing import Final, NamedTuple


class Entry(NamedTuple):
    """The wordings of one message, in the syntax of `str.format`. `records` lists the formats of values."""

    en: str  # for the admin API, logs and the command line
    hint: str = ""  # what to do at a terminal; it follows `en`
    joiner: str = ": "  # between `en` and `hint`, where they make one line
    console: str = ""  # replaces both in the English console, which has controls instead of commands
    fr: str = ""  # for the French console; empty: the console never shows this message
    field: str = ""  # the field of a request that the message is about
    legacy: tuple[str, ...] = ()  # other wordings in stored rows and from older nodes; these never change

    @property
    def line(self) -> str:
        return f"{self.en}{self.joiner}{self.hint}" if self.hint else self.en


def _read_files() -> dict[str, bytes]:
    folder, files = os.path.join(os.path.dirname(__file__), "texts"), {}
    for name in sorted(os.listdir(folder)):
        if name.endswith(".toml") and not name.startswith("."):
            with open(os.path.join(folder, name), "rb") as file:
                files[name.removesuffix(".toml")] = file.read()
    return files


_FILES: Final = _read_files()


def entry_of(message_id: str) -> Entry | None:
    """None: only newer software knows this id."""
    subject = message_id.partition(".")[0]
    return entries_about(subject).get(message_id) if subject in _FILES else None


def all_entries() -> dict[str, Entry]:
    return {message_id: entry for subject in _FILES for message_id, entry in entries_about(subject).items()}


@cache
def entries_about(subject: str) -> dict[str, Entry]:
    import tomllib  # a node has imported it for its configuration, and most commands never need it

    tables = tomllib.loads(_FILES[subject].decode())
    return {
        f"{subject}.{name}": Entry(**table | {"legacy": tuple(table.get("legacy", ()))})
        for name, table in tables.items()
    }
