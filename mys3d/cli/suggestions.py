"""The commands that messages suggest.        Floor: top. Called by: failure, the commands.

Law: a suggested command runs as it is printed. It begins with `mys3d` and ends with its text, or at a backtick, a
bracket, a pipe or a mark of punctuation, unless that is quoted for the shell. It names the directory or the profile
that the caller named. tests/cli/test_suggestions.py gives every such command in the source to the real parser.
"""

import re
import shlex
from typing import Final

import click

# Not the end of a path, nor the account of the service.
_PROGRAM: Final = r"(?<![./])(?<!install -d -o )(?<!chown -R )\bmys3d"
COMMAND: Final = re.compile(_PROGRAM + r"""(?: (?:'[^']*'|"'"|(?![.:,](?:[\s"]|$))[^\s`;|()'"])+)+""")
_WITHOUT_DATA: Final = (
    "completion",
    "export",
    "help",
    "join",
    "profile",
    "server",
    "version",
)  # they have no such option, or are typed elsewhere
_OF_BACKUPS: Final = (["backup", "list"], ["backup", "verify"], ["backup", "prune"])  # they need no node
# They take no profile, and without a directory they could reach a node of this machine.
_ONLY_ON_A_NODE: Final = ("recover", "restore", "start")
PROFILE: Final = "mys3d.profile"  # in the context of a command: its --profile
FOUND_DIRECTORY: Final = "mys3d.found_directory"  # there too: the node that it has found, if it has no terminal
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


def named_profile() -> str | None:
    """The --profile of the command that runs now."""
    context = click.get_current_context(silent=True)
    return None if context is None else context.meta.get(PROFILE)


def node_option() -> str:
    """The option that leads to the node of the command that runs now. Empty: none is needed."""
    if (profile := named_profile()) is not None:
        return f"--profile {shlex.quote(profile)}"
    context = click.get_current_context(silent=True)
    directory = named_directory() or (context and context.meta.get(FOUND_DIRECTORY))
    return data_words(directory) if directory else ""


def with_data(text: str, data: str | None = None) -> str:
    """Add --data to each command in `text` that lacks it. `data`: None: add the `node_option`."""
    return with_option(text, data_words(data) if data else node_option())


def with_option(text: str, option: str) -> str:
    """Add a `node_option` to each command in `text` that has none."""

    def complete(found: re.Match[str]) -> str:
        words = found[0].split()
        needs_none = words[1] in _WITHOUT_DATA or words[1:3] in _OF_BACKUPS
        is_complete = needs_none or not {"--data", "--profile", "--help"}.isdisjoint(words)
        is_on_node = option.startswith("--profile") and words[1] in _ONLY_ON_A_NODE
        return found[0] if is_complete else f"{found[0]} {'--data DIR' if is_on_node else option}"

    return COMMAND.sub(complete, text) if option else text


def data_words(directory: object) -> str:
    """The option that names a directory, quoted for the shell."""
    return f"--data {shlex.quote(str(directory))}"
