"""Commands about the whole cluster: its state, settings, tokens and keys."""

import shlex
import sys
from collections.abc import Sequence

import click

from mys3d.admin import calls
from mys3d.cli import admin_client
from mys3d.cli.calling import data_option
from mys3d.cli.client import call, call_for_json, call_with_fields, decode_response
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import RunningNode, running_nodes
from mys3d.cli.output import echo, echo_result, json_of, json_option, rich_console
from mys3d.cli.profiles import Profile
from mys3d.config.cluster_settings import CLUSTER_SETTINGS, risks_of_writes


@click.command()
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
@click.option(
    "--replace", metavar="NODE", default="", help="Create the token for a machine that replaces this dead node."
)
def token(data: str | None, as_json: bool, replace: str) -> None:
    """Print a join token: one line, used once, valid for one hour."""
    created = call(admin_access(data), calls.NewToken(replace))
    echo_result(created, as_json, created.token)
    if not as_json and created.notes:
        echo(
            "these notes apply if the new machine stores objects, and not if it joins as a witness:",
            *(f"note: {note}" for note in created.notes),
            err=True,
        )
    if not as_json and sys.stdout.isatty():
        option = f" --replace {shlex.quote(replace)}" if replace else ""
        echo(f"on the new machine: mys3d join -{option} --data DIR, then paste this line", err=True)


@click.command()
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
@click.option("-v", "--verbose", is_flag=True, help="Show errors as reported, nodes, directories and background work.")
@click.pass_context
def status(context: click.Context, data: str | None, as_json: bool, verbose: bool) -> None:
    """Show health, space, problems and what may fail. Exit code 8: not healthy."""
    if as_json:  # as it came: the defaults of fields that an older node lacks would read as "no problems"
        reported = call_for_json(admin_access(data), calls.Status())
        answer = decode_response(calls.Status(), reported, keeps_text=True)
        echo(json_of(reported))
    else:
        answer = call(admin_access(data), calls.Status())
        _print_status(answer, verbose)
    context.exit(Exit.OK if answer.health == "healthy" else Exit.DEGRADED)


@click.command()
@data_option
@json_option
def console(data: str | None, as_json: bool) -> None:
    """Print a link that signs in to the console, as root. It works once, within a day."""
    access = admin_access(data)
    made = call(access, calls.NewConsoleLink())
    if isinstance(access, Profile):  # the node does not know by which name this machine reaches it
        made = calls.ConsoleLink(f"{access.url}/{made.link.rpartition('/')[2]}")
    echo_result(made, as_json, made.link)


def _print_status(answer: calls.ClusterStatus, is_verbose: bool) -> None:
    from mys3d.cli.cluster.status_table import status_view

    rich_console().print(status_view(answer, is_verbose=is_verbose), crop=False)


@click.command()
@data_option
@json_option
@click.argument("kind", type=click.Choice(["live", "ready", "cluster"]), default="ready")
def health(data: str | None, as_json: bool, kind: str) -> None:
    """Ask the node of this machine whether it serves.

    KIND is live, ready (the default) or cluster. Exit code 0: yes, 8: no.
    """
    access = admin_access(data)
    nodes: Sequence[RunningNode | Profile] = [access] if isinstance(access, Profile) else running_nodes(access)
    for node in nodes:
        is_well = admin_client.health(node, kind)
        echo_result({"name": node.name, "kind": kind, "is_ok": is_well}, as_json, *[f"{node.name} {kind}"] * is_well)
        if not is_well:
            address = node.url if isinstance(node, Profile) else node.admin
            raise Failure(f"{node.name} at {address} is not {kind}", code=Exit.DEGRADED)


@click.command()
@data_option
@json_option
@click.argument("changes", nargs=-1, metavar="[NAME=VALUE]...")
def settings(data: str | None, as_json: bool, changes: tuple[str, ...]) -> None:
    """Show or change the settings of the whole cluster: write_quorum=all straggler_ms=250."""
    changed: dict[str, object] = {}
    for change in changes:
        name, equals, value = change.partition("=")
        if not equals:
            raise Failure(f"a change is NAME=VALUE, found {change}", "mys3d help settings", Exit.USAGE)
        is_text = name in CLUSTER_SETTINGS and CLUSTER_SETTINGS[name].kind is str
        changed[name] = int(value) if value.isdecimal() and not is_text else value
    try:  # the node checks names and values, because each release has other settings
        values = call_with_fields(admin_access(data), calls.Settings(), changed)
    except admin_client.NotKnown as error:
        if unknown := [name for name in changed if name not in CLUSTER_SETTINGS]:
            raise Failure(f"there is no setting {unknown[0]}", f"there are: {', '.join(CLUSTER_SETTINGS)}") from error
        raise
    lines = (f"{name}={value}" for name, value in values.items() if name in changed or not changed)
    echo_result(values, as_json, *lines)
    for risk in risks_of_writes(changed):
        echo(f"note: {risk}", err=True)


@click.command()
@data_option
@json_option
def rotate(data: str | None, as_json: bool) -> None:
    """Rotate the cluster key, admin token and certificate authority.

    Do it when someone may have seen cluster.key or a join token. Removing a node does it too, and is what helps
    against a copy of its directory. Earlier join tokens are refused. Access keys stay as they are: mys3d key rotate.
    """
    rotated = call(admin_access(data), calls.RotateKeys())
    echo_result(rotated, as_json, f"the cluster has key number {rotated.generation}")
    if rotated.away:
        echo(f"{', '.join(rotated.away)}: not here now, and given the key on return", err=True)
