"""The settings of the service: those of the node's last start, then those that the service has, then MinIO's file.

Invariant: the service depends on no file that its account cannot read. MinIO's file only adds what the node has not
set, and never its directories, its ports or its root key. A file is read for the service with the rights of the
account that named it.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from mys3d.cli.failure import Exit, Failure
from mys3d.cli.run.last_start import LastStart, path_of
from mys3d.cli.service.finding import Started
from mys3d.cli.service.host import Account, Host
from mys3d.cli.service.unit import COPIES
from mys3d.config import ConfigurationInvalid, NodeConfig, Sources, has_open_admin, load_config, read_remembered
from mys3d.config.cluster_settings import CONFIGURED_SETTINGS
from mys3d.config.portable import BY_NAME, Value, portable_settings, toml_of
from mys3d.config.remembered import REMEMBERED
from mys3d.config.saved_text import decode
from mys3d.config.settings import is_placeholder
from mys3d.config.sources import DOTENV_NAME, TOML_NAME, read_sources, read_text
from mys3d.config.variables import ENV_FILE, read_variables
from mys3d.model.names import parse_bucket_name
from mys3d.node.minio_access import PREVIOUS_NAME
from mys3d.node.mirror_lists.finding import located
from mys3d.node.ownership.survey import best_place

_OF_THE_UNIT: Final = ("data", "state")
_ROOT_KEY: Final = ("access_key", "secret_key")
_KMS_SECRET: Final = "minio_kms_secret"
_NOT_FROM_MINIO: Final = (*REMEMBERED, *_ROOT_KEY, "region")
_HEAD: Final = "# The settings of the service mys3d. After a change: systemctl restart mys3d\n"


class Copy(NamedTuple):
    source: Path
    data: bytes


class _Author(NamedTuple):
    """A file with settings, and the account that owns it."""

    file: Path
    user_id: int


@dataclass(slots=True)
class Settings:
    values: dict[str, Value]
    is_changed: bool = False  # False: the service's files say exactly this
    from_minio: list[str] = field(default_factory=list)  # names
    copies: dict[Path, Copy] = field(default_factory=dict)  # of files that the account cannot read
    notes: list[str] = field(default_factory=list)

    @property
    def text(self) -> str:
        return _HEAD + toml_of(self.values)


def settings_for(host: Host, started: Started, account: Account, pid: int | None, *, uses_minio: bool) -> Settings:
    """`pid`: of the node, if it runs. Ends the command when a setting cannot be carried over."""
    has_file = (host.configuration / TOML_NAME).exists()
    own_files = [path for name in (TOML_NAME, DOTENV_NAME) if (path := host.configuration / name).exists()]
    authors = [_Author(path, path.stat().st_uid) for path in own_files]
    sources = replace(read_sources(TOML_NAME if has_file else os.devnull, host.configuration), environ={})
    if author := next((each for each in authors if each.file.name == DOTENV_NAME), None):  # it can name secrets' files
        sources = replace(sources, read_file=partial(_text_for, host, author, host.configuration))
    present = _lasting(_loaded(sources, f"the files in {host.configuration} have problems"))
    settings = Settings(dict(present))
    named_in = dict.fromkeys(present, authors)
    if not is_of_service(host, started):
        note = _Author(path_of(started.state, started.data), started.owner_id)
        _add_last_start(settings, started.last, _secrets_again(host, note, started.last, pid))
        named_in |= {name: [note] for name in (*started.last.settings, *started.last.secrets)}
    if uses_minio and not has_file and host.minio_file.exists():
        minio = _Author(host.minio_file, host.minio_file.stat().st_uid)
        _add_minio(settings, _minio_config(host, minio), minio.file, started.last)
        named_in |= {name: [minio] for name in settings.from_minio}
    if _KMS_SECRET in started.last.secrets and _KMS_SECRET not in settings.values and not is_of_service(host, started):
        _do_without_kms_secret(settings, started)
    _make_readable(settings, host, account, named_in)
    settings.is_changed = settings.values != present or not has_file
    return settings


def is_of_service(host: Host, started: Started) -> bool:
    """True if the last start took its settings from the service's files, which may have been edited since.

    That is assumed of every note that the service wrote, so it cannot make root copy a file for it.
    """
    if started.state != host.state or not host.unit_file.exists():
        return False
    return started.owner_id != os.geteuid() or started.last.directory == str(host.configuration)


def config_with(settings: Settings, host: Host, started: Started) -> NodeConfig:
    """As the service will read it, but with the notes of the last start."""
    place = best_place(started.data, started.state)
    sources = Sources({}, toml=settings.text, directory=host.configuration, state=started.state)
    try:
        config = load_config(
            {"data": str(started.data)},
            sources,
            parse_bucket_name,
            lambda _: has_open_admin(place),
            lambda _: read_remembered(place),
        )
    except ConfigurationInvalid as error:
        raise Failure("the settings of the service would have problems", "", Exit.CONFIG, str(error)) from error
    return located(config, place)


def _minio_config(host: Host, author: _Author) -> NodeConfig:
    """What MinIO's file says, apart from its volumes, which may be on other machines."""
    file = author.file
    variables = read_variables({ENV_FILE: str(file)}, "", read_text)
    named = {name: text for name, (text, _) in variables.found.items() if name.startswith("MINIO_")}
    environ = {name: text for name, text in named.items() if name not in ("MINIO_VOLUMES", "MINIO_ENDPOINTS")}
    if environ[ENV_FILE] == str(file):
        del environ[ENV_FILE]
    read_file = partial(_text_for, host, author, Path("/"))
    sources = Sources(environ, read_file=read_file, problems=tuple(variables.problems))
    return _loaded(sources, f"{file} has problems", "correct them, or leave that file out: --ignore-minio")


def _loaded(sources: Sources, message: str, hint: str = "correct them") -> NodeConfig:
    try:
        return load_config({"data": os.devnull}, sources)
    except ConfigurationInvalid as error:
        raise Failure(message, hint, Exit.CONFIG, str(error)) from error


def _lasting(config: NodeConfig) -> dict[str, Value]:
    return _without_spent(portable_settings(config))


def _without_spent(values: Mapping[str, Value]) -> dict[str, Value]:
    """Most settings of the whole cluster were used up by its first start."""
    spent = {*_OF_THE_UNIT, *CONFIGURED_SETTINGS} - {"default_kms_key", "auto_encryption"}
    return {name: value for name, value in values.items() if name not in spent}


def _read_for(host: Host, author: _Author, path: Path) -> bytes:
    """Ends the command if the file is closed to the account that named it. Raises OSError."""
    try:
        return host.read_as(author.user_id, path)
    except PermissionError as error:
        hint = f"if the service needs it, put a copy that it can read into {host.configuration}, and name that one"
        message = f"the account that owns {author.file} cannot read {path}, so it is not used"
        raise Failure(message, hint, Exit.REFUSED) from error


def _text_for(host: Host, author: _Author, directory: Path, path: Path) -> str:
    return decode(_read_for(host, author, directory / path))


def _add_last_start(settings: Settings, last: LastStart, known: Mapping[str, Value]) -> None:
    """`known`: what its sources say now, with the secrets."""
    values = {name: value for name, value in _without_spent(last.settings).items() if name in BY_NAME}
    values |= {name: known[name] for name in last.secrets if name in known}
    # MinIO's variables take a key such as `changeme`, and cluster.toml does not.
    is_usable = all(name in known and not is_placeholder(str(known[name])) for name in _ROOT_KEY)
    if "access_key" in values and not (is_usable and known["access_key"] == values["access_key"]):
        values = {name: value for name, value in values.items() if name not in (*_ROOT_KEY, "bucket")}
        if "secret_key" not in settings.values:
            settings.notes.append("root's key stays as it is: the cluster has it, and `mys3d env` prints it")
    settings.values |= values
    if missing := [name for name in last.secrets if name not in ("secret_key", _KMS_SECRET, *settings.values)]:
        raise _secrets_are_gone(", ".join(BY_NAME[name].variable for name in missing if name in BY_NAME))
    if last.other_variables:
        names = ", ".join(last.other_variables)
        settings.notes.append(f"the node was started with {names}; if it needs them, add them: systemctl edit mys3d")


def _secrets_are_gone(variables: str) -> Failure:
    hint = "run this command while the node is running, or with the same variables in its environment"
    return Failure(f"the node was started with {variables}, and no secret is ever noted", hint, Exit.CONFIG)


def _do_without_kms_secret(settings: Settings, started: Started) -> None:
    """Ends the command if the node has run with `minio_access`, because it then needs the key to start."""
    if (best_place(started.data, started.state) / PREVIOUS_NAME).exists():
        raise _secrets_are_gone("MINIO_KMS_SECRET_KEY")
    settings.notes.append(
        "the service does not get MINIO_KMS_SECRET_KEY; before `minio_access=on`, set kms.minio_secret"
    )


def _secrets_again(host: Host, note: _Author, last: LastStart, pid: int | None) -> dict[str, Value]:
    """Read the sources of the last start again, with the environment of its process, or else with ours."""
    if not last.secrets:
        return {}
    environ = os.environ | last.file_variables
    with suppress(OSError):  # it has just ended, or is a process of another account
        words = [] if pid is None else host.read_as(note.user_id, Path(f"/proc/{pid}/environ")).split(b"\0")
        environ |= {name: value for name, _, value in (os.fsdecode(word).partition("=") for word in words)}
    directory = Path(last.directory)
    name = last.toml_name if (directory / last.toml_name).exists() else os.devnull
    sources = read_sources(name, directory, partial(_read_for, host, note))
    sources = replace(sources, environ=environ, read_file=partial(_text_for, host, note, directory))
    # The other settings are given as they were, because some are valid only together.
    flags = {name: value for name, value in last.settings.items() if name != "access_key" and isinstance(value, str)}
    try:
        return portable_settings(load_config(flags, sources))
    except ConfigurationInvalid as error:
        message = "the files and variables from which the node had its secrets have problems now"
        raise Failure(message, "correct them, or start the node again", Exit.CONFIG, str(error)) from error


def _add_minio(settings: Settings, minio: NodeConfig, file: Path, last: LastStart) -> None:
    offered = _lasting(minio) | {"minio_compatible": True}
    added = {name: value for name, value in offered.items() if name not in (*settings.values, *_NOT_FROM_MINIO)}
    settings.values |= added
    settings.from_minio = list(added)
    if last.file_variables.get(ENV_FILE) == str(file):
        return
    for name, subject in (("access_key", "root key"), ("region", "region")):
        if name in offered and offered[name] != last.settings.get(name):
            settings.notes.append(f"the {subject} in {file} is not used: the cluster keeps the one that it has")
    if minio.webhooks:
        settings.notes.append(f"the webhooks in {file} are not added; `mys3d target list` shows what the cluster has")


def _make_readable(settings: Settings, host: Host, account: Account, named_in: Mapping[str, list[_Author]]) -> None:
    """`named_in`: by setting, the files that it may have come from."""

    def is_readable(path: Path) -> bool:
        is_hidden = any(path.resolve().is_relative_to(place) for place in host.temporary)
        return not is_hidden and host.may(account, "-r", path)

    for name in (name for name in COPIES if name in settings.values):
        path, copy = Path(str(settings.values[name])), host.configuration / COPIES[name]
        if not path.is_file():
            raise Failure(f"{BY_NAME[name].path} is {path}, and there is no such file", code=Exit.CONFIG)
        if not is_readable(path) and path != copy:
            for author in sorted(named_in[name], key=lambda each: each.user_id):  # what root has read is replaced
                settings.copies[copy] = Copy(path, _read_for(host, author, path))
            settings.values[name] = str(copy)
            settings.notes.append(f"the service cannot read {path}, so it gets a copy; put renewals into {copy}")
    if "apply" in settings.values:
        from mys3d.admin.declared.file import read_declared

        path = Path(str(settings.values["apply"]))
        if not is_readable(path) or read_declared(path, {}).problems:
            del settings.values["apply"]
            settings.notes.append(
                f"the service does not apply {path}, because it cannot read it or lacks its variables; "
                "after a change of that file, run `mys3d apply FILE`"
            )
