"""`group`, `policy`, and what users may do.

Invariant: a command that changes a right prints the rights as they are afterwards.
"""

import click
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.cli.access.audit import simulate
from mys3d.cli.calling import data_option, policy_text
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, echo_document, echo_result, json_of, json_option
from mys3d.cli.tables import print_table
from mys3d.cli.text_files import TEXT_FILE, TextFile
from mys3d.policy import minio
from mys3d.policy.language import PolicyFault

_buckets = click.option("--bucket", "buckets", metavar="NAME", multiple=True, help="Only for this bucket.")


@click.group()
def group() -> None:
    """Create, list and delete groups of users.

    What the policies of a group allow, each of its members may do.
    """


@group.command("create")
@data_option
@json_option
@click.argument("name")
def group_create(data: str | None, as_json: bool, name: str) -> None:
    """Create a group. Give it permissions with: mys3d group attach NAME POLICY"""
    _print(call(admin_access(data), calls.CreateGroup(name)), as_json)


@group.command("list")
@data_option
@json_option
def group_list(data: str | None, as_json: bool) -> None:
    """List groups with their policies and members."""
    found = call(admin_access(data), calls.ListGroups())
    if as_json:
        echo(json_of(found))
        return
    rows = [[each.name, ",".join(each.policies) or "-", ",".join(each.members) or "-"] for each in found]
    print_table([["GROUP", "POLICIES", "MEMBERS"], *rows])


@group.command("delete")
@data_option
@json_option
@click.argument("name", metavar="GROUP")
def group_delete(data: str | None, as_json: bool, name: str) -> None:
    """Delete a group. Refused while it has members."""
    deleted = call(admin_access(data), calls.DeleteGroup(name))
    echo_result(deleted, as_json, f"deleted {deleted.name}")


@group.command("add")
@data_option
@json_option
@click.argument("name", metavar="GROUP")
@click.argument("user")
def group_add(data: str | None, as_json: bool, name: str, user: str) -> None:
    """Add a user to a group."""
    _print(call(admin_access(data), calls.ChangeRights(user=user, join=(name,))), as_json)


@group.command("remove")
@data_option
@json_option
@click.argument("name", metavar="GROUP")
@click.argument("user")
def group_remove(data: str | None, as_json: bool, name: str, user: str) -> None:
    """Remove a user from a group."""
    _print(call(admin_access(data), calls.ChangeRights(user=user, leave=(name,))), as_json)


def add_rights(commands: click.Group, kind: str) -> None:
    """Give `user` or `group` the commands that change what one of them may do."""

    @commands.command(
        "attach", help=f"Let a {kind} do what policies allow: ready-made ones (mys3d policy list), or own."
    )
    @data_option
    @json_option
    @_buckets
    @click.option("--file", metavar="FILE", type=TEXT_FILE, help="Attach this file as an inline policy called POLICY.")
    @click.argument("name", metavar=kind.upper())
    @click.argument("policies", metavar="POLICY...", nargs=-1, required=True)
    def attach(
        data: str | None,
        as_json: bool,
        buckets: tuple[str, ...],
        file: TextFile | None,
        name: str,
        policies: tuple[str, ...],
    ) -> None:
        text = "" if file is None else policy_text(file)
        wanted = replace(_of(kind, name), attach=policies, buckets=buckets, text=text)
        _print(call(admin_access(data), wanted), as_json)

    @commands.command("detach", help=f"Take policies from a {kind}.")
    @data_option
    @json_option
    @_buckets
    @click.argument("name", metavar=kind.upper())
    @click.argument("policies", metavar="POLICY...", nargs=-1, required=True)
    def detach(data: str | None, as_json: bool, buckets: tuple[str, ...], name: str, policies: tuple[str, ...]) -> None:
        wanted = replace(_of(kind, name), detach=policies, buckets=buckets)
        _print(call(admin_access(data), wanted), as_json)

    @commands.command("show", help=f"Show the policies of a {kind}.")
    @data_option
    @json_option
    @click.argument("name", metavar=kind.upper())
    def show(data: str | None, as_json: bool, name: str) -> None:
        found = call(admin_access(data), _of(kind, name))
        _print(found, as_json)
        if found.arn and not as_json:
            echo(f"in policies of buckets: {found.arn}")


def _of(kind: str, name: str) -> calls.ChangeRights:
    return calls.ChangeRights(user=name) if kind == "user" else calls.ChangeRights(group=name)


add_rights(group, "group")


@click.command()
@data_option
@json_option
@click.option("--none", "is_free", is_flag=True, help="Remove the limit.")
@click.argument("name", metavar="USER")
@click.argument("policy", required=False)
def limit(data: str | None, as_json: bool, is_free: bool, name: str, policy: str | None) -> None:
    """Refuse a user what POLICY does not allow, even in its own buckets (a permissions boundary)."""
    if is_free == (policy is not None):
        raise Failure("name a policy, or give --none", "mys3d help user limit", Exit.USAGE)
    _print(call(admin_access(data), calls.ChangeRights(user=name, boundary=policy or "")), as_json)


@click.group()
def policy() -> None:
    """Create, list, delete and try policies for users and groups."""


policy.add_command(simulate)


@policy.command("create")
@data_option
@json_option
@click.option("--minio", "is_minio", is_flag=True, help="Give the policy the meaning that it has at MinIO.")
@click.argument("name")
@click.argument("file", type=TEXT_FILE)
def policy_create(data: str | None, as_json: bool, is_minio: bool, name: str, file: TextFile) -> None:
    """Create or replace a policy from a file in IAM's format, or from standard input with -."""
    try:
        text = minio.wrap(policy_text(file, Exit.USAGE)) if is_minio else policy_text(file)
    except PolicyFault as fault:
        raise Failure(str(fault), "correct the file", Exit.USAGE) from fault
    made = call(admin_access(data), calls.PutPolicy(name, text))
    echo_result(made, as_json, made.name)


@policy.command("list")
@data_option
@json_option
def policy_list(data: str | None, as_json: bool) -> None:
    """List the policies that can be attached, the ready-made ones first."""
    found = call(admin_access(data), calls.ListPolicies())
    if as_json:
        echo(json_of(found))
        return
    print_table([["POLICY", "KIND"], *([each.name, "ready-made" if each.is_ready_made else "own"] for each in found)])


@policy.command("show")
@data_option
@json_option
@click.argument("name", metavar="POLICY")
def policy_show(data: str | None, as_json: bool, name: str) -> None:
    """Print the text of a policy."""
    found = call(admin_access(data), calls.ListPolicies())
    shown = next((each for each in found if each.name == name), None)
    if shown is None:
        raise Failure(f"there is no policy {name}", "mys3d policy list", Exit.NOT_FOUND)
    echo_document(json_of(shown) if as_json else shown.text)


@policy.command("delete")
@data_option
@json_option
@click.argument("name", metavar="POLICY")
def policy_delete(data: str | None, as_json: bool, name: str) -> None:
    """Delete a policy. Refused while a user or group has it."""
    deleted = call(admin_access(data), calls.DeletePolicy(name))
    echo_result(deleted, as_json, f"deleted {deleted.name}")


def _print(found: calls.RightsInfo, as_json: bool) -> None:
    echo(json_of(found) if as_json else _line(found))


def _line(found: calls.RightsInfo) -> str:
    """One user or group: its name, then what it has."""
    words = [f"policies: {', '.join(found.policies) or 'none'}"]
    if found.boundary:
        words.append(f"limited to {found.boundary}")
    lists = {"groups": found.groups, "members": found.members}
    words += [f"{name}: {', '.join(names)}" for name, names in lists.items() if names]
    return f"{found.name}  {'; '.join(words)}"
