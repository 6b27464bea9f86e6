"""The commands that messages suggest.        Floor: top. Called by: failure, the commands.

Law: a suggested command runs as it is printed. It begins with `mys3d` and ends with its text, or at a backtick, a
bracket, a pipe or a mark of punctuation, unless that is quoted for the shell. It names the directory that the caller
named. tests/cli/test_suggestions.py gives every such command in the source to the real parser.
"""

import re
import shlex
from typing import Final

import click

COMMAND: Final = re.compile(r"""\bmys3d(?: (?:'[^']*'|"'"|(?![.:,](?:[\s"]|$))[^\s`;|()'"])+)+""")
_WITHOUT_DATA: Final = (
    "completion",
    "export",
    "help",
    "join",
    "version",
)  # they have no such option, or are typed elsewhere
_OF_A_NEW_NODE: Final = ("join", "restore", "server", "start")  # their advice is about other nodes, or is complete


def named_directory() -> str | None:
    """The --data of the command that runs now, if its suggestions are about the same node."""
    context = click.get_current_context(silent=True)
    if context is None or (context.command.name in _OF_A_NEW_NODE and not _is_of_snapshots(context)):
        return None
    data = context.params.get("data")
    return str(data) if data else None


def _is_of_snapshots(context: click.Context) -> bool:
    """`mys3d snapshot restore` has the name of `mys3d restore`."""
    return context.parent is not None and context.parent.command.name == "snapshot"


def with_data(text: str, data: str | None = None) -> str:
    """Add --data to each command in `text` that lacks it. `data`: None: that of the command that runs now."""
    directory = data or named_directory()
    if directory is None:
        return text

    def complete(found: re.Match[str]) -> str:
        words = found[0].split()
        needs_none = words[1] in _WITHOUT_DATA or words[1:3] == ["backup", "verify"]
        is_complete = needs_none or "--data" in words or "--help" in words
        return found[0] if is_complete else f"{found[0]} {data_words(directory)}"

    return COMMAND.sub(complete, text)


def data_words(directory: object) -> str:
    """The option that names a directory, quoted for the shell."""
    return f"--data {shlex.quote(str(directory))}"
