"""`target`: the servers that receive events and replicas.

Invariant: a secret is read from a file, because every account of a machine can see the arguments of a process.
"""

from typing import Any, Final

import click

from mys3d.admin import calls
from mys3d.cli.calling import confirm, data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, echo_result, json_of, json_option
from mys3d.cli.suggestions import with_data
from mys3d.cli.tables import print_table
from mys3d.cli.text_files import TEXT_FILE, TextFile
from mys3d.messages.units import span
from mys3d.model.targets import FORMS, EventBacklog, Kind, mistake

_KINDS: Final = "\b\nKinds, their addresses and their options:\n" + "\n".join(
    f"  {kind:8} {' '.join(f'{each}://' for each in form.schemes):20} "
    + " ".join([*form.required, *(f"[{each}]" for each in form.optional)])
    for kind, form in FORMS.items()
)


@click.group()
def target() -> None:
    """Add, list and remove the servers that receive events and replicas."""


@target.command("add", epilog=_KINDS)
@click.option(
    "-o", "--option", "options", metavar="NAME=VALUE", multiple=True, help="An option of this kind of target."
)
@click.option(
    "--secret-file",
    type=TEXT_FILE,
    metavar="FILE",
    help="A file with its secret key, token or password, or - for standard input.",
)
@click.option("--ca-file", type=TEXT_FILE, metavar="FILE", help="PEM certificates to trust [those of the system].")
@click.option(
    "--for-bucket", "buckets", metavar="PATTERN", multiple=True, help="Buckets that may use it [all; s3: none]."
)
@click.option("--replace", is_flag=True, help="Replace the target of this name. Its backlog is kept.")
@data_option
@json_option
@click.argument("name")
@click.argument("kind", type=click.Choice([each.value for each in Kind]), metavar="KIND")
@click.argument("address")
def target_add(
    secret_file: TextFile | None, ca_file: TextFile | None, data: str | None, as_json: bool, kind: str, **given: Any
) -> None:
    """Define a target, which the configurations of buckets can then name."""
    secret = "" if secret_file is None else secret_file.read_secret()
    authority = "" if ca_file is None else ca_file.read_pem()
    request = calls.AddTarget(kind=Kind(kind), secret=secret, authority=authority, **given)
    options = {name: value for name, _, value in (each.partition("=") for each in request.options)}
    if wrong := mistake(request.name, request.kind, request.address, options):  # the audit log would keep a password
        raise Failure(str(wrong), "mys3d target add --help", Exit.USAGE)
    made = call(admin_access(data), request)
    echo(*[json_of(made)] if as_json else [*_lines(made), *(with_data(str(each)) for each in made.notes)])


@target.command("list")
@data_option
@json_option
def target_list(data: str | None, as_json: bool) -> None:
    """List the targets and the events that wait for them."""
    targets = call(admin_access(data), calls.ListTargets())
    if as_json:
        echo(json_of(targets))
        return
    print_table([["TARGET", "KIND", "ADDRESS", "ARN", "FOR BUCKETS", "OPTIONS"], *map(_cells, targets)])
    for each in targets:
        echo(*[with_data(f"{each.name}: paused until `mys3d resume`")] if each.awaits_resume else [])
        echo(*[] if each.waiting is None else [backlog_line(each.waiting)])
        echo(*[f"{each.name}: {_dropped_line(each.dropped)}"] if each.dropped else [])


def _cells(info: calls.TargetInfo) -> list[str]:
    lists = (info.arns, info.buckets, map("=".join, info.options.items()))
    return [info.name, info.kind, info.address, *(",".join(each) or "-" for each in lists)]


@target.command("test")
@data_option
@json_option
@click.argument("name")
def target_test(data: str | None, as_json: bool, name: str) -> None:
    """Send an s3:TestEvent to a target."""
    tried = call(admin_access(data), calls.TryTarget(name))
    if not tried.trouble.is_empty:
        raise Failure(f"{name} did not accept the event: {tried.trouble}", "mys3d target list", Exit.UNREACHABLE)
    echo_result(tried, as_json, f"{name} accepted the event")


@target.command("skip")
@click.option("--count", type=int, default=1, metavar="N", help="How many events to discard [1].")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
@click.argument("name")
def target_skip(count: int, yes: bool, data: str | None, as_json: bool, name: str) -> None:
    """Discard the oldest events that wait for a target, and print them."""
    access = admin_access(data)
    confirm(f"Discard the oldest {count} of the events that wait for {name}?", yes)
    skipped = call(access, calls.SkipEvents(name, count))
    echo_result(skipped, as_json, *skipped.messages)


@target.command("acknowledge")
@data_option
@json_option
@click.argument("name")
def target_acknowledge(data: str | None, as_json: bool, name: str) -> None:
    """Clear the warning about the events that were dropped for a target."""
    response = call(admin_access(data), calls.AcknowledgeDropped(name))
    dropped = response.dropped
    line = f"no events were dropped for {name}" if dropped is None else f"acknowledged: {_dropped_line(dropped)}"
    echo_result(response, as_json, line)


@target.command("remove")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
@click.argument("name")
def target_remove(yes: bool, data: str | None, as_json: bool, name: str) -> None:
    """Remove a target. Events that wait for it are discarded."""
    access = admin_access(data)
    confirm(f"Remove target {name}, and discard the events that wait for it?", yes)
    echo_result(call(access, calls.RemoveTarget(name)), as_json, f"removed {name}")


def backlog_line(waiting: EventBacklog) -> str:
    age = span(waiting.oldest_seconds)
    line = f"events waiting for {waiting.name}: {waiting.events_count}, the oldest for {age}"
    return line if waiting.trouble.is_empty else f"{line}; {waiting.trouble}"


def _dropped_line(dropped: calls.DroppedEvents) -> str:
    count, refused = dropped.events_count, dropped.refused_count
    causes = f"{count - refused} because the backlog was full, {refused} refused"
    return f"events dropped: {count} ({causes}), of changes from {dropped.first} to {dropped.last}"


def _lines(info: calls.TargetInfo) -> list[str]:
    words = [info.name, info.kind, info.address, *map("=".join, info.options.items())]
    if info.buckets:
        words.append(f"for {', '.join(info.buckets)}")
    backlog = "" if info.waiting is None else backlog_line(info.waiting)
    dropped = _dropped_line(info.dropped) if info.dropped else ""
    return ["  ".join(words), *(f"  {line}" for line in (" or ".join(info.arns), backlog, dropped) if line)]
