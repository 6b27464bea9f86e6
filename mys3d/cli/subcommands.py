"""Groups of commands that Click does not have."""

from collections.abc import Iterable, Sequence
from typing import Any, Final

import click

from mys3d.cli.failure import Exit, Failure

COMPLETION_VARIABLE: Final = "_MYS3D_COMPLETE"  # set by a shell that asks for completions


def did_you_mean(word: str, names: Iterable[str]) -> str:
    """A hint with the most similar name. Empty: none is similar."""
    import difflib

    similar = difflib.get_close_matches(word, list(names), n=1)
    return f"did you mean {similar[0]}?" if similar else ""


def subcommand_names(context: click.Context, _argument: click.Parameter, incomplete: str) -> list[str]:
    """Complete the argument of a `WithSubcommands`, in whose place a subcommand may stand."""
    assert isinstance(context.command, WithSubcommands)
    return [name for name in context.command.commands if name.startswith(incomplete)]


class OnDemand(click.Group):
    """A group that makes a command only when it is asked for, and still suggests one for a mistyped name."""

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        try:
            return super().resolve_command(ctx, args)
        except click.NoSuchCommand as error:
            raise click.NoSuchCommand(error.command_name, possibilities=self.list_commands(ctx), ctx=ctx) from error


class WithSubcommands(click.Group):
    """Such as `backup TO` and `backup verify FROM`."""

    allow_extra_args = False
    allow_interspersed_args = True
    parse_args = click.Command.parse_args
    invoke = click.Command.invoke
    collect_usage_pieces = click.Command.collect_usage_pieces

    def make_context(
        self, info_name: str | None, args: list[str], parent: click.Context | None = None, **extra: Any
    ) -> click.Context:
        """The context of the subcommand, if the first argument names one."""
        positions = self._argument_positions(args)
        word = args[positions[0]] if positions else ""
        hint = did_you_mean(word, self.commands)
        if hint and word not in self.commands and len(positions) > 1 and not extra.get("resilient_parsing"):
            raise Failure(f"`mys3d {self.name}` has no command {word}", hint, Exit.USAGE)
        if word not in self.commands or (len(positions) == 1 and self.is_own_argument(word)):
            return super().make_context(info_name, args, parent, **extra)
        others = args[: positions[0]] + args[positions[0] + 1 :]
        return self.commands[word].make_context(f"{info_name} {word}", others, parent, **extra)

    def is_own_argument(self, _word: str) -> bool:
        """True if the only argument is meant for the command itself, although a subcommand has that name."""
        return False

    def _argument_positions(self, args: Sequence[str]) -> list[int]:
        """The indexes of the words that are neither options nor their values."""
        options = [each for each in self.params if isinstance(each, click.Option) and not each.is_flag]
        with_value = {name for each in options for name in each.opts}
        return [
            index
            for index, word in enumerate(args)
            if not word.startswith("-") and (index == 0 or args[index - 1] not in with_value)
        ]
