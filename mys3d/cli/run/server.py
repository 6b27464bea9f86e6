"""`server`: runs a node with the arguments of `minio server`.

Invariant: what a command line of MinIO says means the same here, or is refused with the reason. Everything else is as
with `start`: the directory remembers its node, and one node is already a cluster.
"""

import os
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar

import click

from mys3d import limits
from mys3d.cli.configuration import config_of
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import IDENTITY_NAME
from mys3d.cli.output import echo
from mys3d.cli.profiles import refuse_profile
from mys3d.cli.run.busy_ports import free_port, is_busy
from mys3d.cli.run.start import accept_option, join_here, run_here, run_temporary, source_of
from mys3d.cli.run.temporary import temporary_option
from mys3d.cli.subcommands import refuse_bare_word
from mys3d.config import NodeConfig
from mys3d.config.cluster_settings import MinioHabits
from mys3d.config.minio_server import ANY_PORT, OPTIONS, Option, Reading, in_gnu_style, read_options, volumes
from mys3d.config.sources import BESIDE_MINIO, EMPTIED_NAME, MINIO_NAME, volumes_in_image
from mys3d.model.names import parse_bucket_name
from mys3d.node.identity import belongings
from mys3d.node.ownership.local_nodes import is_noted

Command = TypeVar("Command", bound=Callable[..., Any])

_CERTIFICATES: Final = "~/.minio/certs"  # where MinIO looks without --certs-dir
# Tests wait for these words of MinIO's log: "API: http", the status, or the name.
_READY: Final = "Status:         1 Online, 0 Offline. (this node, in place of a MinIO Object Storage Server)"


def _minio_options(command: Command) -> Command:
    for option in reversed(OPTIONS):
        flags = [f"--{option.name}", *([f"-{option.short}"] if option.short else [])]
        kind: dict[str, Any] = {"metavar": option.metavar, "multiple": True} if option.metavar else {"is_flag": True}
        command = click.option(*flags, option.name.replace("-", "_"), help=option.help, hidden=not option.help, **kind)(
            command
        )
    return command


class _MinioCommand(click.Command):
    """Takes options in all the forms that MinIO takes."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        try:
            return super().parse_args(ctx, in_gnu_style(args))
        except ValueError as error:
            raise click.UsageError(str(error), ctx) from error


@click.command(cls=_MinioCommand)
@click.argument("paths", nargs=-1)
@_minio_options
@click.option(
    "--new-cluster", is_flag=True, help="Create a cluster in PATH even if PATH or this machine had a node before."
)
@click.option(
    "--take-over-again",
    is_flag=True,
    help="Take over MinIO's volume although an earlier takeover is gone. It has no effect once the node exists.",
)
@accept_option
@temporary_option
@click.option("--until-stdin-closes", is_flag=True, hidden=True)
def server(
    paths: tuple[str, ...],
    new_cluster: bool,
    take_over_again: bool,
    accepted_loss: int,
    temporary: bool,
    until_stdin_closes: bool,
    **given: Any,
) -> None:
    """Run one node, with the arguments of `minio server`.

    PATHS are directories: /data, or one for each disk, as /mnt/disk{1...4}. Without any: MINIO_VOLUMES, MYS3D_DATA,
    ./mys3d-data. All variables of MinIO that have a meaning here work, with every command. With MYS3D_TOKEN_FILE a new
    node joins the cluster of the token.

    The volume of a stopped MinIO with one drive is taken over: see `mys3d help start/from-minio`.

    A new node with two or three disks survives the loss of one, and with more disks of two: see `mys3d survive`.
    """
    for path in paths:
        refuse_bare_word(path)
    reading = Reading(lambda path: path.expanduser().is_file())
    try:
        named = volumes(paths, partial(volumes_in_image, Path.cwd()))
        flags: dict[str, Any] = {name: (text, "PATHS") for name, text in named.items()}
        flags |= read_options(_typed(given), reading)
    except ValueError as error:
        raise click.UsageError(str(error)) from error
    for remark in reading.remarks:
        echo(f"mys3d: {remark}", err=True)
    # The pytest fixtures of every release start their store like this. They choose its ports, and expect
    # Amazon's answers.
    is_fixture = temporary and until_stdin_closes
    volume = None if temporary else _volume_of_minio(flags, is_new=new_cluster)
    flags |= {} if volume is None else {"data": (str(volume / BESIDE_MINIO), "PATHS")}
    config = config_of(flags) if is_fixture else _with_free_ports(flags)
    config = replace(
        config.like_minio() if config.minio_compatible is None else config,
        accepted_loss=accepted_loss,
        buckets=(*config.buckets, *((name, "none") for name in _folders(config, volume))),
        has_takeover=volume is not None and not (config.data / IDENTITY_NAME).exists(),
    )
    if config.minio_compatible and not is_fixture:
        config = replace(config, cluster_defaults={**config.cluster_defaults, "minio_habits": MinioHabits.ON})
    words = [f"API: {config.endpoint}  {_READY}"]
    if temporary:
        run_temporary(config, until_stdin_closes=until_stdin_closes, words=words)
        return
    refuse_profile(paths[0] if paths else None)
    has_token = _has_token()
    if has_token and not (config.data / IDENTITY_NAME).exists():
        join_here(config, *source_of(None, None), until_stdin_closes=until_stdin_closes, words=words)
        return
    is_new = new_cluster or _may_repeat_takeover(config, take_over_again)
    run_here(config, is_member=has_token, is_new=is_new, until_stdin_closes=until_stdin_closes, words=words)


def _with_free_ports(flags: dict[str, Any]) -> NodeConfig:
    """MinIO needs only the port of S3, so a new node avoids the two above it if they are taken. It remembers that."""
    if flags.get("port", ("",))[0] == ANY_PORT:
        flags = flags | {"port": free_port()}
    config = config_of(flags)
    if (config.data / IDENTITY_NAME).exists() or is_busy(config.s3_bind):
        return config
    moved = {}
    for use, address in (("admin", config.admin_bind), ("peers", config.peers_bind)):
        if f"{use}_port" not in config.remembered and is_busy(address):
            moved[f"{use}_port"] = port = free_port()
            echo(f"mys3d: port {address.port} is taken, so the {use} port is {port}", err=True)
    return config_of(flags | moved) if moved else config


def _may_repeat_takeover(config: NodeConfig, is_asked: bool) -> bool:
    """End the command if an earlier node has emptied the volume, so that a new one would serve what is left."""
    volume = config.named_data.parent
    if config.has_takeover and not is_asked and os.path.lexists(volume / EMPTIED_NAME):
        message = f"the objects of {volume} were deleted after a takeover, and its node in {config.named_data} is gone"
        hint = "restore that directory from a backup; to take over what is left, add --take-over-again"
        raise Failure(message, hint, Exit.REFUSED)
    return config.has_takeover and is_asked


def _has_token() -> bool:
    return bool(os.environ.get("MYS3D_TOKEN") or os.environ.get("MYS3D_TOKEN_FILE"))


def _volume_of_minio(flags: dict[str, Any], *, is_new: bool) -> Path | None:
    """Return the directory that was named, if the node belongs in a hidden directory of it. None: it does not.

    --new-cluster begins an empty cluster in the volume itself, as in earlier releases.
    """
    named = config_of(flags | ({"port": ("9000", "PATHS")} if flags.get("port", ("",))[0] == ANY_PORT else {}))
    volume, inner = named.named_data, named.named_data / BESIDE_MINIO
    is_plain = named.registry_path.is_relative_to(volume) and [each.path for each in named.blobs] == [volume / "blobs"]
    if not is_plain or named.data != volume or os.path.exists(volume / IDENTITY_NAME):
        return None
    if os.path.exists(inner / IDENTITY_NAME):
        return volume
    if is_new:
        return None
    if is_noted(inner, named.state):  # the start finds a mirror of that node, or says what has become of it
        return volume
    has_minio = os.path.exists(volume / MINIO_NAME) or os.path.lexists(volume / EMPTIED_NAME)
    return volume if has_minio and not _has_token() else None


def _folders(config: NodeConfig, volume: Path | None) -> list[str]:
    """Empty directories beside the node's own: for MinIO they are buckets, so containers do `mkdir /data/uploads`.

    Before the first start all of them count, even `registry`. Those that MinIO has used are left to the takeover.
    """
    folder = volume or config.data
    is_new = not (folder / IDENTITY_NAME).exists()
    taken = {config.bucket, *(name for name, _ in config.buckets)}
    try:
        found = [path for path in folder.iterdir() if path.is_dir() and not any(path.iterdir())]
        found = [
            each for each in found if not volume or not os.path.exists(volume / MINIO_NAME / "buckets" / each.name)
        ]
    except OSError:  # there is no such directory yet, or it is closed: the start says so
        return []
    names = sorted(path.name for path in found if is_new or not belongings.is_own(config, path.name))
    return [name for name in names if name not in taken and _is_bucket_name(name)][: limits.volumes_named_max]


def _is_bucket_name(name: str) -> bool:
    try:
        parse_bucket_name(name)
    except ValueError:
        return False
    return True


def _typed(given: dict[str, Any]) -> list[tuple[Option, str]]:
    """The options that were given, once for each value."""
    found: list[tuple[Option, str]] = []
    for option in OPTIONS:
        values = given[option.name.replace("-", "_")]
        found += [(option, value) for value in values] if option.metavar else [(option, "")] * values
    if not given["certs_dir"] and (Path(_CERTIFICATES).expanduser() / "public.crt").is_file():
        found.append((next(option for option in OPTIONS if option.name == "certs-dir"), _CERTIFICATES))
    return found
