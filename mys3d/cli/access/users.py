"""`user`, `key` and `env`: users, their access keys, and root's.

Invariant: a printed key was accepted by S3 at that moment. The file of a generated key is read only if the node runs an
earlier release, which cannot return the key.
"""

import sys
import time
from dataclasses import asdict, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import click
import msgspec
from msgspec import UNSET
from msgspec.structs import astuple

from mys3d.admin import calls
from mys3d.cli import admin_client
from mys3d.cli.access.rights import add_rights, limit
from mys3d.cli.calling import data_option, policy_text
from mys3d.cli.client import call
from mys3d.cli.configuration import Command, admin_access, config_of
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import running_nodes
from mys3d.cli.output import ask, echo, echo_export, echo_result, json_of, json_option
from mys3d.cli.profiles import AdminAccess, Profile, write_profile
from mys3d.cli.tables import print_table
from mys3d.cli.text_files import TEXT_FILE, TextFile, first_line_of_input
from mys3d.config import Credentials, read_credentials, write_credentials
from mys3d.config.credentials import CREDENTIALS_NAME
from mys3d.messages.units import parse_span
from mys3d.model.access import ReadyMade


@click.group()
def user() -> None:
    """Create, list and delete users.

    A user has buckets of its own, and no access to those of others unless a policy or their owner allows it. USER is
    a name, an id or an e-mail address.
    """


@user.command("create")
@data_option
@json_option
@click.option("--email", metavar="ADDRESS", default="", help="An e-mail address, which also identifies the user.")
@click.argument("name")
def user_create(data: str | None, as_json: bool, email: str, name: str) -> None:
    """Create a user. Give it a key with: mys3d key create NAME"""
    made = call(admin_access(data), calls.CreateUser(name, email))
    echo_result(made, as_json, _line(made))
    if not as_json:
        echo(f"note: {made.name} may create buckets of its own, unlike a user that the console creates", err=True)


@user.command("list")
@data_option
@json_option
def user_list(data: str | None, as_json: bool) -> None:
    """List all users.

    A user with an account of its own may do everything with its own buckets. One in another's account, also in root's,
    may do only what its policies and groups allow.
    """
    found = call(admin_access(data), calls.ListUsers())
    if as_json:
        echo(json_of(found))
        return
    rows = map(_user_cells, sorted(found, key=lambda each: each.name))
    print_table([["USER", "E-MAIL", "ACCOUNT", "KEYS", "POLICIES", "GROUPS", "ID"], *rows])


def _user_cells(shown: calls.UserInfo) -> list[str]:
    account = f"{shown.account}'s" if shown.account else "own"
    rights = [",".join(names) or "-" for names in (shown.policies, shown.groups)]
    return [shown.name, shown.email or "-", account, str(len(shown.access_keys)), *rights, shown.id]


@user.command("delete")
@data_option
@json_option
@click.argument("name", metavar="USER")
def user_delete(data: str | None, as_json: bool, name: str) -> None:
    """Delete a user and all its keys. Refused while it owns buckets."""
    deleted = call(admin_access(data), calls.DeleteUser(name))
    echo_result(deleted, as_json, f"deleted {_line(deleted)}")


@user.command("password")
@data_option
@json_option
@click.option("--remove", is_flag=True, help="Remove the password: the user cannot sign in with one any more.")
@click.option("--must-change", is_flag=True, help="The user has to choose another one at the next sign-in.")
@click.argument("name", metavar="USER")
def user_password(data: str | None, as_json: bool, remove: bool, must_change: bool, name: str) -> None:
    """Give a user a password for the console. It is read from the terminal, or from standard input.

    Sessions that the previous password began end at once. Access keys stay as they are.
    """
    password = "" if remove else _new_password(name)
    found = call(admin_access(data), calls.ChangePassword(name, password, remove, must_change))
    if remove:
        echo_result(found, as_json, f"{found.user} has no password" + (" any more" if found.had_password else ""))
    else:
        echo_result(found, as_json, f"{found.user} can sign in to the console with this password")


def _new_password(name: str) -> str:
    if sys.stdin.isatty():
        return ask(f"new password of {name}", is_secret=True, twice=True)
    password = first_line_of_input()
    if not password:
        raise Failure("there is no password on standard input", "mys3d help user password", Exit.USAGE)
    return password


add_rights(user, "user")
user.add_command(limit)


@click.group()
def key() -> None:
    """Create, change and delete the access keys of users, and give any key, also root's, another secret."""


_LIMITS: Final = (
    click.option("--bucket", "buckets", metavar="NAME", multiple=True, help="Limit the key to this bucket."),
    click.option("--read-only", "only", flag_value="read-only", help="Limit the key to reading."),
    click.option(
        "--read-write",
        "only",
        flag_value="read-write",
        help="Limit the key to reading and writing objects, without bucket settings.",
    ),
    click.option("--write-only", "only", flag_value="write-only", help="Limit the key to uploads."),
    click.option("--policy", metavar="FILE", type=TEXT_FILE, help="Limit the key to what this policy allows."),
    click.option("--expires", metavar="TIME", help="When the key expires, from now: 90m, 24h, 30d, or never."),
)


def _limits(command: Command) -> Command:
    """Options for what a key is good for."""
    for option in reversed(_LIMITS):
        command = option(command)
    return command


@key.command("create")
@data_option
@json_option
@_limits
@click.option("--access-key", metavar="KEY", default="", help="Use this access key, such as one from another store.")
@click.option(
    "--secret-key-file", metavar="FILE", type=TEXT_FILE, help="A file with the secret key, or - for standard input."
)
@click.argument("name", metavar="USER")
def key_create(data: str | None, as_json: bool, name: str, **given: Any) -> None:
    """Create an access key for a user, and print it with its secret, which is not shown again."""
    wanted = _key_wanted(name, **given)
    made = call(admin_access(data), wanted)
    echo(*[json_of(made)] if as_json else _pair(made))
    if wanted != calls.CreateKey(name):
        echo(str(made.allows), err=True)


def _key_wanted(
    name: str, access_key: str, secret_key_file: TextFile | None, expires: str | None, **given: Any
) -> calls.CreateKey:
    if secret_key_file is not None and not access_key:
        raise Failure("a secret belongs to an access key", "add --access-key KEY", Exit.USAGE)
    secret = "" if secret_key_file is None else secret_key_file.read_secret()
    limits = _limits_wanted(**given)
    return calls.CreateKey(
        name, expires_seconds=_seconds(expires) or 0, access_key=access_key, secret_key=secret, **limits
    )


def _limits_wanted(buckets: tuple[str, ...], only: str | None, policy: TextFile | None) -> dict[str, Any]:
    """The fields that `key create` and `key change` share."""
    return {
        "buckets": buckets,
        "only": None if only is None else ReadyMade(only),
        "policy": "" if policy is None else policy_text(policy),
    }


def _seconds(expires: str | None) -> int | None:
    """0: never."""
    try:
        return None if expires is None else 0 if expires == "never" else parse_span(expires)
    except ValueError as error:
        raise Failure(f"--expires: {error}", "", Exit.USAGE) from error


@key.command("change")
@data_option
@json_option
@_limits
@click.option("--drop-limits", is_flag=True, help="Remove the limits that it has, before new ones are added.")
@click.argument("access_key", metavar="ACCESS_KEY")
def key_change(
    data: str | None, as_json: bool, access_key: str, expires: str | None, drop_limits: bool, **given: Any
) -> None:
    """Change the limits or the expiry of an access key. What you do not give stays unchanged."""
    limits = _limits_wanted(**given)
    wanted = calls.ChangeKey(access_key, drop_limits=drop_limits, expires_seconds=_seconds(expires), **limits)
    if wanted == calls.ChangeKey(access_key):
        raise Failure("say what to change", "mys3d help key change", Exit.USAGE)
    _print_changed(call(admin_access(data), wanted), as_json)


@key.command("disable")
@data_option
@json_option
@click.argument("access_keys", nargs=-1, required=True, metavar="ACCESS_KEY...")
def key_disable(data: str | None, as_json: bool, access_keys: tuple[str, ...]) -> None:
    """Refuse access keys until they are enabled again. Every node refuses them at once."""
    _switch(data, as_json, access_keys, calls.KeyState.DISABLED)


@key.command("enable")
@data_option
@json_option
@click.argument("access_keys", nargs=-1, required=True, metavar="ACCESS_KEY...")
def key_enable(data: str | None, as_json: bool, access_keys: tuple[str, ...]) -> None:
    """Accept disabled access keys again."""
    _switch(data, as_json, access_keys, calls.KeyState.ENABLED)


def _switch(data: str | None, as_json: bool, access_keys: tuple[str, ...], state: calls.KeyState) -> None:
    for access_key in access_keys:
        _print_changed(call(admin_access(data), calls.ChangeKey(access_key, state)), as_json)


def _print_changed(found: calls.ChangedKey, as_json: bool) -> None:
    echo(json_of(found) if as_json else f"{found.access_key}  {found.user}  {found.allows}")


@key.command("list")
@data_option
@json_option
@click.argument("name", metavar="[USER]", default="")
def key_list(data: str | None, as_json: bool, name: str) -> None:
    """List the access keys of all users, or of one."""
    users = call(admin_access(data), calls.ListUsers(name))
    keys = [key for user in users for key in _keys_of(user)]
    if as_json:
        echo(json_of(keys))
        return
    print_table([["ACCESS KEY", "USER", "STATE", "EXPIRES", "LAST USED", "LIMITS"], *map(_key_cells, keys)])


class _ListedKey(calls.KeyInfo, frozen=True, kw_only=True):
    user: str


class _ListedName(calls.KeyName, frozen=True):
    """A key at a node of release 0.1, which sends only its name."""

    user: str


def _keys_of(user: calls.UserInfo) -> list[_ListedKey | _ListedName]:
    if user.keys is UNSET:
        return [_ListedName(name, user.name) for name in user.access_keys]
    return [_ListedKey(*astuple(key), user=user.name) for key in user.keys]


def _key_cells(key: _ListedKey | _ListedName) -> list[str]:
    if isinstance(key, _ListedName):
        return [key.access_key, key.user, "enabled", "never", "-", "-"]
    has_expired = key.expires_at is not None and key.expires_at <= 1000 * time.time()
    state = "disabled" if key.is_disabled else "expired" if has_expired else "enabled"
    expires = "never" if key.expires_at is None else _day(key.expires_at)
    return [key.access_key, key.user, state, expires, _day(key.used_at) if key.used_at else "-", key.limits or "-"]


def _day(milliseconds: int) -> str:
    return datetime.fromtimestamp(milliseconds / 1000, UTC).strftime("%Y-%m-%d %H:%M UTC")


@key.command("rotate")
@data_option
@json_option
@click.option("--all", "every", is_flag=True, help="Every access key of the cluster, root's too.")
@click.argument("access_keys", nargs=-1, metavar="[ACCESS_KEY]...")
def key_rotate(data: str | None, as_json: bool, every: bool, access_keys: tuple[str, ...]) -> None:
    """Give access keys other secrets, and print them: they are not shown again. The old ones are refused at once."""
    if every == bool(access_keys):
        raise Failure("name some access keys, or give --all", "mys3d help key rotate", Exit.USAGE)
    access, after = admin_access(data), ""
    while True:
        rotated = call(access, calls.RotateSecrets(access_keys, after))
        for each in rotated.keys:
            echo(json_of(each) if as_json else f"{each.access_key}  {each.secret_key}  {each.user}")
            is_kept = keep_secret(access, each.access_key, each.secret_key)
            if each.user == "root" and not is_kept:
                say_where_it_is_configured(each.access_key)
        if not (after := rotated.after):
            return
        access = admin_access(data)  # the secret of its profile may have changed


@key.command("root")
@data_option
@json_option
@click.option("--reset", is_flag=True, help="Give it another secret. The old one is refused at once.")
@click.option("--rotate", is_flag=True, help="Give it another secret. The old one stays valid for --keep.")
@click.option(
    "--keep",
    metavar="TIME",
    default="24h",
    show_default=True,
    help="How long the old secret stays valid: 90m, 24h or 7d; 30d at most.",
)
def key_root(data: str | None, as_json: bool, reset: bool, rotate: bool, keep: str) -> None:
    """Print root's access key, or give it another secret first.

    It works on every node, for anyone who can read its cluster.key.
    """
    if reset and rotate:
        raise Failure("--reset and --rotate exclude each other", "mys3d help key root", Exit.USAGE)
    try:
        seconds = parse_span(keep) if rotate else 0
    except ValueError as error:
        raise Failure(f"--keep: {error}", "", Exit.USAGE) from error
    access = admin_access(data)
    found = root_key(access)
    if reset or rotate:
        (made,) = call(access, calls.RotateSecrets((found.access_key,), keep_seconds=seconds)).keys
        found = replace(found, secret_key=made.secret_key)
        if not keep_secret(access, found.access_key, found.secret_key):
            say_where_it_is_configured(found.access_key)
        until = f"is accepted for another {keep}" if rotate else "is refused from now on"
        echo(f"the previous secret {until}", err=True)
    echo(*[json_of(asdict(found))] if as_json else _pair(found))


@key.command("delete")
@data_option
@json_option
@click.argument("access_key", metavar="ACCESS_KEY")
def key_delete(data: str | None, as_json: bool, access_key: str) -> None:
    """Delete an access key. Every node refuses it at once."""
    deleted = call(admin_access(data), calls.DeleteKey(access_key))
    echo_result(deleted, as_json, f"deleted {deleted.access_key}")


def _line(user: calls.UserInfo) -> str:
    account = f"  member of {user.account}" if user.account else ""
    return f"{user.id}  {user.name}  {user.email}".rstrip() + account


def _pair(made: calls.KeyPair | Credentials) -> list[str]:
    return [f"access key  {made.access_key}", f"secret key  {made.secret_key}"]


class Evaluated(click.Command):
    """A command whose output a shell evaluates. When it fails, so does `eval`: else the next command of a client would
    go to Amazon."""

    def make_context(self, *given: Any, **more: Any) -> click.Context:
        try:
            return super().make_context(*given, **more)
        except click.UsageError:
            echo("false")
            raise

    def invoke(self, ctx: click.Context) -> Any:
        is_done = False
        try:
            answer = super().invoke(ctx)
            is_done = True
            return answer
        finally:
            if not is_done and not ctx.params["as_json"]:
                echo("false")


@click.command(cls=Evaluated)
@data_option
@json_option
def env(data: str | None, as_json: bool) -> None:
    """Print what a client needs, as lines for a shell: eval "$(mys3d env)".

    It works on every node. The key is root's, as the cluster has it now; with a profile it is that of the profile. If
    it fails, eval fails as well.
    """
    access = admin_access(data)
    endpoint = endpoint_of(access)
    if isinstance(access, Profile):
        credentials = Credentials(access.access_key, access.secret_key, call(access, calls.ShowEndpoint()).region)
    else:
        credentials = root_key(access)
    values = {
        "AWS_ACCESS_KEY_ID": credentials.access_key,
        "AWS_SECRET_ACCESS_KEY": credentials.secret_key,
        "AWS_ENDPOINT_URL": endpoint,
        "AWS_DEFAULT_REGION": credentials.region,
    }
    if as_json:
        echo(json_of(values))
        return
    for name, value in values.items():
        echo_export(name, value)


def endpoint_of(data: AdminAccess) -> str:
    """Where this machine reaches S3. Ends the command when no node runs."""
    if isinstance(data, Profile):
        s3, host = call(data, calls.ShowEndpoint()), urlsplit(data.url).hostname or ""
        return s3.url or f"{s3.scheme}://{f'[{host}]' if ':' in host else host}:{s3.port}"
    node = running_nodes(data)[0]
    if node.s3_url:
        return node.s3_url
    scheme = "http" if config_of({"data": str(data)}).certificate is None else "https"
    return f"{scheme}://{node.s3}"


def root_key(data: AdminAccess) -> Credentials:
    """Root's key, as the cluster has it. Ends the command when no node can return it."""
    if isinstance(data, Profile):
        root = call(data, calls.ShowRootKey(data.access_key))
        return Credentials(root.access_key, root.secret_key, root.region)
    wrong: Failure | None = None
    try:
        kept = read_credentials(data / CREDENTIALS_NAME)
    except ValueError as error:
        kept, wrong = None, Failure(str(error))
    try:
        root = call(data, calls.ShowRootKey("" if kept is None else kept.access_key))
    except admin_client.NotKnown:
        if wrong is not None:
            raise wrong from None
        return kept or _configured(data)
    return Credentials(root.access_key, root.secret_key, root.region)


def keep_secret(data: AdminAccess, access_key: str, secret: str) -> bool:
    """Write a new secret into the profile, or the file of the generated key, if that has this access key.

    False: the node's own file has not got it.
    """
    if isinstance(data, Profile):
        if data.access_key == access_key:
            write_profile(msgspec.structs.replace(data, secret_key=secret))
            echo(f"the profile {data.name} has the new secret", err=True)
        return False
    path = data / CREDENTIALS_NAME
    kept = read_credentials(path)
    if kept is None or kept.access_key != access_key:
        return False
    write_credentials(path, replace(kept, secret_key=secret))
    return True


def say_where_it_is_configured(access_key: str) -> None:
    echo(f"where you have configured {access_key}, change its secret yourself", err=True)


def _configured(data: Path) -> Credentials:
    """The key in the configuration."""
    config = config_of({"data": str(data)})
    if config.access_key is not None and config.secret_key is not None:
        return Credentials(config.access_key, config.secret_key, config.region)
    message = f"{data / CREDENTIALS_NAME} does not exist, and this node runs software that cannot return the key"
    hint = "upgrade it, run this on the first node, or set MYS3D_ACCESS_KEY and MYS3D_SECRET_KEY"
    raise Failure(message, hint, Exit.NOT_FOUND)
