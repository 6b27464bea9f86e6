"""From the table of the admin API to commands: `mys3d admin CALL`.

Invariant: flags, their help and their bounds come from the record of a call, and nothing is changed without
confirmation. Commands with better output are written by hand in other modules.
"""

import json
import sys
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

import click
import msgspec
from msgspec import inspect

from mys3d.admin.calls import CALLS, Call, Right
from mys3d.admin.fields import fields_of, help_of, kind_of, refusal
from mys3d.cli.client import call_for_json
from mys3d.cli.configuration import Command, admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import ask_yes, echo, echo_result
from mys3d.cli.profiles import profile_option
from mys3d.cli.subcommands import OnDemand
from mys3d.cli.text_files import TEXT_FILE, TextFile
from mys3d.messages import Message
from mys3d.model.declarations import without_secrets

local_data_option = click.option(
    "--data", metavar="DIR", help="The node's directory [MYS3D_DATA, ./mys3d-data, the only one here]."
)
_PLANS: Final = "dry_run"  # the field of calls that can return a plan


def data_option(command: Command) -> Command:
    """--data and --profile, for a command that passes the first to `admin_access`."""
    return local_data_option(profile_option(command))


def policy_text(file: TextFile, code: Exit = Exit.FAILED) -> str:
    """The JSON in a file that an option names. An empty one would pass for an option that was not given."""
    from mys3d.policy.language import PolicyFault, json_of

    text, name = file.read(), file.name
    if not text.strip():
        raise Failure(f"{name} is empty: expected a policy in JSON", code=code)
    try:
        json_of(text)
    except PolicyFault as fault:  # the node does not know the name of the file
        raise Failure(f"{name}: {fault}", "correct the file", code) from fault
    return text


def confirm(question: str, yes: bool) -> None:
    """Ask for confirmation; end the command without it."""
    if yes:
        return
    if not sys.stdin.isatty():
        raise Failure("there is no terminal to confirm this", "--yes confirms it", Exit.REFUSED)
    ask_yes(question, abort=True)


def plan_options(command: Any) -> Any:
    """The options of a command that shows a plan and asks."""
    for option in (
        click.option(
            "--json", "as_json", is_flag=True, help="Print one JSON object. No question is asked, so add --yes."
        ),
        click.option("--dry-run", is_flag=True, help="Print the plan and exit."),
        click.option("--yes", is_flag=True, help="Begin without asking."),
        data_option,
    ):
        command = option(command)
    return command


def warning_lines(lowers: Sequence[Message], notes: Sequence[Message]) -> Iterator[str]:
    """What a plan lowers, and its notes."""
    if lowers:
        yield "  THIS LOWERS THE PROTECTION"
    yield from (f"    {figure}" for figure in lowers)
    yield from (f"  note: {note}" for note in notes)


def confirm_plan(yes: bool) -> None:
    """Ask whether to begin; end the command if not, or if there is no terminal."""
    if not yes and not (sys.stdin.isatty() and ask_yes("begin?")):
        raise Failure("nothing was begun", "to begin without a question: --yes", Exit.REFUSED)


class Calls(OnDemand):
    """One command for each call."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [name for name, call in CALLS.items() if not call.has_bytes]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        return _command(CALLS[cmd_name]) if cmd_name in self.list_commands(ctx) else None


@click.group(cls=Calls)
def admin() -> None:
    """Make any call of the admin API.

    The response is printed as text, or as JSON. Calls that change something ask first.
    """


def _command(call: Call) -> click.Command:
    fields = [field for field in fields_of(call.record) if field.name != _PLANS]
    command = click.Command(
        call.name,
        params=[_option(call, field) for field in fields],
        callback=partial(_run, call),
        help=call.record.__doc__,
    )
    if call.right is not Right.READ:
        click.option("--dry-run", is_flag=True, help="Show what would be done, and do nothing.")(command)
        click.option("--yes", is_flag=True, help="Do not ask for confirmation.")(command)
    click.option("--json", "as_json", is_flag=True, help="Print the answer as JSON.")(command)
    data_option(command)
    return command


def _option(call: Call, field: inspect.Field) -> click.Option:
    kind = kind_of(field)
    given: dict[str, Any] = {"help": help_of(field), "required": field.required}
    match kind:
        case inspect.BoolType():
            given |= {"is_flag": True, "default": None}
        case inspect.IntType(ge=least, le=most):
            given["type"] = int if least is most is None else click.IntRange(least, most)
        case inspect.EnumType(cls=choices):
            given["type"] = click.Choice([choice.value for choice in choices])
        case inspect.VarTupleType(item_type=inspect.StrType()):
            given["multiple"] = True
    flag = f"--{field.name.replace('_', '-')}"
    if call.is_secret(field.name):  # every account of the machine can see the arguments of a process
        flag = f"{flag}-file"
        given |= {"type": TEXT_FILE, "metavar": "FILE", "callback": _read_line}
        given["help"] += " From a file; -: standard input."
    return click.Option([flag, field.name], **given)


def _read_line(_context: click.Context, _option: click.Parameter, file: TextFile | None) -> str | None:
    return None if file is None else file.read_secret()


def _run(
    call: Call, data: str | None, as_json: bool, yes: bool = False, dry_run: bool = False, **given: object
) -> None:
    access = admin_access(data)
    try:
        request = msgspec.convert({name: each for name, each in given.items() if each not in (None, ())}, call.record)
    except msgspec.ValidationError as error:
        raise Failure(refusal(call.record, error), f"mys3d admin {call.name} --help", Exit.USAGE) from error
    if getattr(request, _PLANS, False):  # where it is off by default, this request would be carried out
        _show(call_for_json(access, request), as_json and dry_run, is_aside=not dry_run)
        request = msgspec.structs.replace(request, **{_PLANS: False})
    elif dry_run:
        shown = without_secrets(call.secrets, msgspec.to_builtins(request))
        line = f"{call.method} {call.name} {msgspec.json.encode(shown).decode()}"
        echo_result({"method": call.method, "call": call.name, "fields": shown}, as_json, line)
    if dry_run:
        return
    confirm(f"{call.name}: go on?", yes or not call.changes(request))
    _show(call_for_json(access, request), as_json)


def _show(answer: object, as_json: bool, *, is_aside: bool = False) -> None:
    """Print an answer; `is_aside`: on standard error."""
    for line in [json.dumps(answer)] if as_json else lines_of(answer):
        echo(line, err=is_aside)


def lines_of(answer: object, indent: str = "") -> Iterator[str]:
    """An answer as text: a line for each value, nested lists and records indented."""
    if isinstance(answer, Mapping):
        for name, value in answer.items():
            if isinstance(value, Mapping | list) and value:
                yield f"{indent}{name}:"
                yield from lines_of(value, f"{indent}  ")
            else:
                yield f"{indent}{name}: {_text(value)}"
    elif isinstance(answer, list):
        for value in answer:
            first, *others = [*lines_of(value)] or [""]
            yield f"{indent}- {first}"
            yield from (f"{indent}  {line}" for line in others)
    else:
        yield f"{indent}{_text(answer)}"


def _text(value: object) -> str:
    match value:
        case None | "" | [] | {}:
            return "none"
        case bool():
            return "yes" if value else "no"
    return str(value)
