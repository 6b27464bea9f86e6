"""Turns command line options into a `NodeConfig`; `config check`."""

import os
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeVar

import click

from mys3d.cli import installed_service
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import IDENTITY_NAME, is_dev_directory, is_of_service, machine_state, other_node
from mys3d.cli.output import ask_yes, echo, echo_result, escape, json_option
from mys3d.cli.profiles import AdminAccess, chosen_profile, read_profile, refuse_profile
from mys3d.cli.suggestions import FOUND_DIRECTORY, data_words
from mys3d.config import (
    ConfigurationInvalid,
    NodeConfig,
    Problem,
    has_open_admin,
    load_config,
    read_remembered,
    read_sources,
)
from mys3d.config.portable import BY_NAME
from mys3d.config.remembered import REMEMBERED_NAME
from mys3d.config.sources import BESIDE_MINIO, DOTENV_NAME, TAKEOVER_NAME, TOML_NAME, Sources
from mys3d.model.names import parse_bucket_name
from mys3d.node.machine_notes import Note
from mys3d.node.mirror_lists import finding
from mys3d.node.ownership.local_nodes import existing_nodes, is_noted
from mys3d.node.ownership.resident import held_place
from mys3d.node.ownership.survey import best_place, survey_for

if TYPE_CHECKING:
    from mys3d.admin.declared.file import DeclaredFile

Command = TypeVar("Command", bound=Callable[..., Any])

# These commands only read. `env` is not among them: it aims a client at the node, with root's key.
_READING: Final = frozenset(
    {"audit", "console", "count", "doctor", "health", "list", "show", "status", "trace", "usage", "why", "xray"}
)
# Some commands of these names take something away, and have no question of their own.
_TAKING: Final = frozenset({"delete", "detach", "disable", "remove", "rotate"})
# These can delete data, or let it expire, so --yes confirms what they do, but not on which node.
_DELETING: Final = frozenset((
    "bucket-empty", "clock-confirm", "confirm", "delete", "delete-files", "empty", "finish", "import", "import-confirm",
    "import-finish", "lost", "prune", "reclaim", "recover", "release", "restore", "skip", "snapshot-delete",
    "snapshot-release", "snapshot-restore", "target-skip", "trash-empty", "update",
))  # fmt: skip
_ANNOUNCED: Final = "mys3d.announced_node"  # in the context of a command

_OPTIONS = (
    ("--data", "DIR", "The data directory of this node [MYS3D_DATA, ./mys3d-data]."),
    ("--config", "FILE", "The configuration file [MYS3D_CONFIG, ./cluster.toml when it exists]."),
    ("--port", "PORT", "The S3 port; the admin and peer ports are the next two [MYS3D_PORT, 9000]."),
    ("--bind", "HOST", "Address to listen on [0.0.0.0]."),
    ("--advertise", "HOST", "Address that other nodes connect to [this machine's]."),
    ("--zone", "ZONE", "The failure domain; copies are spread over zones first [default]."),
    ("--name", "NAME", "Name of this node [the host name]."),
    ("--capacity", "SIZE", "How much this node may store, such as 2TB or 500GiB [the size of the file system]."),
    ("--bucket", "NAME", "Create this bucket at start [MYS3D_BUCKET]."),
    ("--apply", "FILE", "Apply this file of buckets, users and keys at the start [none]."),
    ("--region", "REGION", "The region that clients sign requests for [us-east-1]."),
    ("--endpoint", "URL", "Public S3 address [MYS3D_ENDPOINT]."),
    ("--registry", "DIR", "The directory for metadata [MYS3D_REGISTRY, registry/ in DIR]."),
    ("--blobs", "DIRS", "Directories for object data, separated by commas [blobs/ in DIR]."),
    ("--log-level", "LEVEL", "The log level: debug, info, warning or error [info]."),
    ("--log-format", "FORMAT", "The log format: text, or json for log collectors [text]."),
)


def node_options(command: Command) -> Command:
    """Options of a node. All are text: the configuration checks them together and reports all problems at once."""
    for flag, metavar, words in reversed(_OPTIONS):
        command = click.option(flag, metavar=metavar, help=words)(command)
    return command


def config_of(flags: dict[str, Any], sources: Sources | None = None) -> NodeConfig:
    """Return the configuration, or end the command with every problem.

    If the disk of the data directory is lost or out of date, the newest mirror on another disk stands in for it.
    """
    sources = sources or read_sources(flags.get("config"))
    files = [sources.directory / name for name in (sources.toml_name, DOTENV_NAME)]
    settings = {name: value for name, value in flags.items() if name != "config"}
    try:
        typed = _without_remembered(settings, sources)
        survey = None if typed is None else survey_for(typed)
        files += [] if survey is None else [survey.best, survey.best / REMEMBERED_NAME]
        if typed is None or survey is None or survey.at(place := survey.best) is None:
            return load_config(settings, sources, parse_bucket_name, has_open_admin, read_remembered)
        if survey.found is not None or survey.home != typed.data:
            settings["data"] = str(survey.home)
        places = (survey.found and survey.found.usable) or [place]
        config = load_config(settings, sources, parse_bucket_name, lambda _: has_open_admin(place), _reader_of(places))
        return finding.located(replace(config, given=_given_directories(typed)), place)
    except ConfigurationInvalid as error:
        is_closed = any(os.path.exists(path) and not os.access(path, os.R_OK) for path in files)
        hint = installed_service.permission_hint() if is_closed else "every name: `mys3d help reference/settings`"
        raise Failure("the configuration has problems", hint, Exit.CONFIG, str(error)) from error


def _given_directories(typed: NodeConfig) -> tuple[Path, ...]:
    """Those that the command, its environment or the configuration file name, without the defaults."""
    blobs = [folder.path for folder in typed.blobs if "blobs" in typed.remembered]
    return (typed.data, *blobs, *([typed.registry_path] if "registry" in typed.remembered else []))


def _reader_of(places: Sequence[Path]) -> Callable[[Path], Mapping[str, object]]:
    """Reads the remembered settings from the first mirror in which they are not damaged."""

    def read(_: Path) -> Mapping[str, object]:
        for place in places[:-1]:
            with suppress(ValueError):
                return read_remembered(place)
        return read_remembered(places[-1])

    return read


def _without_remembered(settings: dict[str, Any], sources: Sources) -> NodeConfig | None:
    try:
        return load_config(settings, sources)
    except ConfigurationInvalid:  # the full reading reports them
        return None


def admin_access(flag: str | None) -> AdminAccess:
    """For a command that only calls the admin API: the chosen profile, or else the `data_directory`."""
    name = chosen_profile(flag)
    return data_directory(flag) if name is None else read_profile(name)


def data_directory(flag: str | None, *, searches: bool = True) -> Path:
    """The directory of a command: the flag, MYS3D_DATA, the configuration, ./mys3d-data, or the machine's only node.

    Any disk of a node stands for the one with its newest mirror. `searches` False: never the machine's only node.
    Ends the command if a profile is chosen.
    """
    refuse_profile(flag)
    named = flag or os.environ.get("MYS3D_DATA")
    if named:
        disk, state = Path(named).expanduser().absolute(), machine_state()
        inner = disk / BESIDE_MINIO
        noted = next((each for each in (disk, inner) if is_noted(each, state)), disk)
        return held_place(noted, state) or _place_of(disk, state) or _place_of(inner, state) or disk
    typed = _without_remembered({}, read_sources(None))
    if typed is not None and (held := held_place(typed.data, typed.state)):
        return held  # the full configuration needs a survey of all disks
    config = config_of({})
    inner = config.data / BESIDE_MINIO
    if os.path.exists(inner / TAKEOVER_NAME) and not os.path.exists(config.data / IDENTITY_NAME):
        return best_place(inner, config.state)
    if "MYS3D_DEFAULT_DATA" in os.environ:
        return _data_in_image(config)
    node = only_node(config, Exit.NOT_FOUND) if searches else None
    if node is None:
        return config.data
    announce(node, Exit.NOT_FOUND)
    return best_place(Path(node.data), config.state)


def only_node(config: NodeConfig, code: Exit) -> Note | None:
    """The node of this machine, if no directory is configured and the default one does not exist.

    Ends the command with `code` when there are several.
    """
    if config.is_data_named or config.state is None or os.path.lexists(config.data):
        return None
    nodes = existing_nodes(config.state)
    if any(Path(node.data) == config.data.resolve() for node in nodes):  # the disk of the default one is away
        return None
    if len(nodes) > 1:
        listed = "\n".join(escape(f"  {node.name}  {data_words(node.data)}") for node in nodes)
        message = f"this machine has {len(nodes)} nodes, and no directory was named"
        raise Failure(message, "add one of these options, or set MYS3D_DATA", code, listed)
    return nodes[0] if nodes else None


def announce(node: Note, code: Exit) -> None:
    """Say once which node was found, before the command can change it.

    A script that runs in the wrong directory must not reach that node. So without a terminal the command ends with
    `code`. A command that would destroy something and will ask no question of its own asks here.
    """
    context = click.get_current_context(silent=True)
    if context is None or _ANNOUNCED in context.meta:
        return
    if context.command.name in _READING:
        if not has_terminal():  # the commands that it suggests would not find the node
            context.meta[FOUND_DIRECTORY] = node.data
        return
    found = f"the node {node.name} in {node.data}"
    hint = f"if that one is meant, add {data_words(node.data)}, or set MYS3D_DATA"
    refusal = Failure(f"this machine has {found}, and no directory was named", hint, code)
    if not has_terminal():
        raise refusal
    name, yes = context.command.name, context.params.get("yes")
    deletes = name in _DELETING or context.params.get("accept_data_loss")
    if not (name in _TAKING if yes is None else yes and deletes):
        echo(f"mys3d: using {found}", err=True)
    elif not ask_yes(f"No directory was named. Use {found}?"):
        raise refusal
    context.meta[_ANNOUNCED] = True


def has_terminal() -> bool:
    return sys.stdin is not None and sys.stdin.isatty()


def _place_of(disk: Path, state: Path | None) -> Path | None:
    """Return the directory with the files of the node that uses `disk`, or None if no node does.

    A disk that is not mounted, or whose node has no mirrors, leads to its node only through the machine's notes.
    """
    place = best_place(disk, state)
    if finding.node_in(place) or is_dev_directory(place):
        return place
    if state is None:
        return None
    from mys3d.node.identity.known_directories import owner_of

    owner = owner_of(disk, state)
    return None if owner is None else best_place(owner, state)


def _data_in_image(config: NodeConfig) -> Path:
    """A container runs one node, and the arguments of its first process may name another directory than usual."""
    if (config.data / IDENTITY_NAME).exists():
        return config.data
    from mys3d.node.identity.known_directories import nodes_here  # loads the whole node: a second of CPU

    found = nodes_here(config)
    found = [data for data in found if other_node(data) is not None] or found  # one for tests may have been killed
    return found[0] if len(found) == 1 else config.data


def checked_declaration(file: Path) -> "DeclaredFile":
    """Read a file of buckets and users; end the command with all its faults."""
    from mys3d.admin.declared.file import read_declared

    declared = read_declared(file, os.environ)
    if declared.problems:
        raise declaration_failure(file, declared.problems)
    return declared


def declaration_failure(file: Path, problems: Iterable[Problem]) -> Failure:
    listed = "\n".join(map(str, problems))
    return Failure(
        f"{file} has faults, nothing was changed", "what it may say: `mys3d help deploy/apply`", Exit.CONFIG, listed
    )


@click.group()
def config() -> None:
    """Validate the configuration."""


@config.command()
@node_options
@json_option
def check(as_json: bool, **flags: Any) -> None:
    """Read the configuration as `start` would, and print all problems or the resulting settings. Nothing is started.

    On a machine with the service, it checks the files of that service, unless options, variables or files here
    describe another node, or this account cannot read them.
    """
    refuse_profile(flags["data"])
    found = _config_of_service(flags) or config_of(flags)
    if found.apply is not None:
        checked_declaration(found.apply)
    shown = {
        "data": found.named_data,
        "registry": found.named_registry,
        "blobs": ", ".join(str(folder) for folder in found.blobs),
        "name": found.name,
        "zone": found.zone,
        "capacity": found.capacity_bytes or "the size of the file system",
        "s3": f"{found.s3_bind} as {found.endpoint}",
        "admin": found.admin_bind,
        "peers": f"{found.peers_bind} as {found.advertise_host}:{found.peers_bind.port}",
        "bulk": found.peers_bulk,
        "access key": found.access_key or "generated at the first start",
        "bucket": _buckets_of(found) or "none",
        "apply": found.apply or "none",
        "region": found.region,
        "log entries kept": found.log_keep_entries,
        "log level": found.log_level,
        "log format": found.log_format,
    }
    echo_result(_facts_of(found), as_json, *(f"{name:<10} {value}" for name, value in shown.items()))
    for note in found.notes:
        echo(f"note: {note}", err=True)
    for warning in found.warnings:
        echo(f"warning: {warning}", err=True)


def _buckets_of(found: NodeConfig) -> str:
    """Return the buckets that the settings create at a start, with their public access."""
    buckets = dict.fromkeys(filter(None, [found.bucket]), "none") | dict(found.buckets)
    return ", ".join(name if access == "none" else f"{name} (public: {access})" for name, access in buckets.items())


def _config_of_service(flags: dict[str, Any]) -> NodeConfig | None:
    """Return the configuration of the service, or None if no service is installed or another node is meant."""
    if (service := installed_service.installed_service()) is None:
        return None
    folder, name, here = installed_service.CONFIGURATION, installed_service.NAME, read_sources(flags["config"])
    has_options = any(value for option, value in flags.items() if option != "data") or here.toml_name != TOML_NAME
    variables = {setting.variable for key, setting in BY_NAME.items() if key not in ("data", "state")}
    has_variables = any(value and (key in variables or key.startswith("MINIO_")) for key, value in os.environ.items())
    has_settings = here.directory != folder and bool(here.toml or here.dotenv or here.problems or has_variables)
    toml = folder / TOML_NAME
    named = flags["data"] or os.environ.get("MYS3D_DATA")
    is_other = not is_of_service(data_directory(named)) if named else os.path.lexists(here.data)
    is_closed = not named and here.directory != folder and os.path.exists(toml) and not os.access(toml, os.R_OK)
    if has_options or has_settings or is_other or is_closed:
        echo(f"note: this is not the configuration of {name}; run `mys3d config check` in {folder} for that", err=True)
        return None
    echo(f"note: this is the configuration of {name} in {folder}, without the variables of this shell", err=True)
    sources = read_sources(str(toml) if os.path.exists(toml) else None, folder)
    return config_of({"data": str(service.data)}, replace(sources, environ={}, state=machine_state()))


def _facts_of(found: NodeConfig) -> dict[str, object]:
    """What `check` shows, for programs. None: it is not set."""
    return {
        "data": str(found.named_data),
        "registry": str(found.named_registry),
        "blobs": [{"path": str(path), "capacity_bytes": capacity} for path, capacity in found.blobs],
        "name": found.name,
        "zone": found.zone,
        "capacity_bytes": found.capacity_bytes,
        "s3": str(found.s3_bind),
        "endpoint": found.endpoint,
        "admin": str(found.admin_bind),
        "peers": str(found.peers_bind),
        "advertise": found.advertise_host,
        "bulk": found.peers_bulk,
        "access_key": found.access_key,
        "bucket": found.bucket,
        "apply": found.apply and str(found.apply),
        "region": found.region,
        "log_keep_entries": found.log_keep_entries,
        "log_level": found.log_level,
        "log_format": found.log_format,
        "notes": found.notes,
        "warnings": found.warnings,
    }
