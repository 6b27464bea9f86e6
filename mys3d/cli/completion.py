"""`completion`: tab completion for bash, zsh and fish.

Invariant: completions come from the parser itself, and no node is asked for them.
Source: Click's documentation, "Shell Completion"; decision 87.
"""

from typing import Final

import click
from click.shell_completion import (
    BashComplete,
    CompletionItem,
    FishComplete,
    ShellComplete,
    ZshComplete,
    add_completion_class,
)

from mys3d.cli.output import echo_document
from mys3d.cli.subcommands import COMPLETION_VARIABLE


class _WithPaths(ShellComplete):
    """Offers paths where the parser has no words. Most paths are declared as text, because a URL may stand there."""

    def get_completions(self, args: list[str], incomplete: str) -> list[CompletionItem]:
        found = super().get_completions(args, incomplete)
        if found or not args or incomplete.startswith("-"):
            return found
        return [CompletionItem(incomplete, type="file")]


class _Bash(_WithPaths, BashComplete):
    pass


class _Zsh(_WithPaths, ZshComplete):
    pass


class _Fish(_WithPaths, FishComplete):
    pass


SHELLS: Final[dict[str, type[ShellComplete]]] = {"bash": _Bash, "zsh": _Zsh, "fish": _Fish}


def register_shells() -> None:
    """Let Click answer a shell with these classes."""
    for name, shell in SHELLS.items():
        add_completion_class(shell, name)


@click.command()
@click.argument("shell", type=click.Choice(list(SHELLS)))
@click.pass_context
def completion(context: click.Context, shell: str) -> None:
    """Print the script that completes commands in a shell.

    \b
    bash, in ~/.bashrc:                   eval "$(mys3d completion bash)"
    zsh, in ~/.zshrc after compinit:      eval "$(mys3d completion zsh)"
    fish, in ~/.config/fish/config.fish:  mys3d completion fish | source
    """
    echo_document(SHELLS[shell](context.find_root().command, {}, "mys3d", COMPLETION_VARIABLE).source())
