"""What `service install` has to do on this machine.

Invariant: making a plan changes nothing, and refuses whatever would keep the service from starting. A plan has only the
steps that are still needed, so an interrupted installation is finished by repeating the command.
"""

import os
import re
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import mys3d
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import other_node
from mys3d.cli.run.busy_ports import is_busy, owner_of
from mys3d.cli.service import owners, steps, unit
from mys3d.cli.service.finding import Started
from mys3d.cli.service.host import Account, Host
from mys3d.cli.service.settings import Settings, config_with, is_of_service, settings_for
from mys3d.config import Address, NodeConfig
from mys3d.config.portable import BY_NAME, is_secret, toml_value
from mys3d.config.sources import DOTENV_NAME, TOML_NAME, read_text
from mys3d.config.variables import ENV_FILE, read_variables
from mys3d.disks import devices
from mys3d.node.identity import belongings

_MINIO: Final = "minio.service"
_MINIO_PORT: Final = 9000
_MINIO_ADDRESS: Final = re.compile(r"(?:--|MINIO_)(console[-_])?address[= ]\S{0,255}:(\d{1,5})", re.IGNORECASE)
_FIRST_FREE_PORT: Final = 1024  # lower ones need a capability
_SYSTEM_MOUNTS: Final = tuple(map(Path, ("/", "/etc", "/home", "/opt", "/root", "/usr", "/var")))


@dataclass(frozen=True, slots=True)
class Step:
    text: str
    run: Callable[[], None]
    details: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Plan:
    config: NodeConfig
    account: Account
    steps: tuple[Step, ...]  # none: the service runs as it should
    notes: tuple[str, ...]


def plan_for(host: Host, started: Started, user: str | None, *, uses_minio: bool) -> Plan:
    """`user` None: the account that the service has, or a new one. Ends the command if no service could run."""
    before = _present_unit(host, started.data)
    account = host.account(user or unit.user_in(before) or unit.ACCOUNT)
    node = other_node(config_with(Settings({}), host, started).data)
    pid = None if node is None else node.pid
    settings = settings_for(host, started, account, pid, uses_minio=uses_minio)
    config = config_with(settings, host, started)
    places = owners.directories_of(config)
    owners.refuse_unusable(config, places, host, account)
    text = unit.text_of(_unit_for(host, config, settings, account))
    is_active = host.property_of(unit.NAME, "ActiveState") not in ("inactive", "failed")
    by_hand = None if pid is None or str(pid) == host.property_of(unit.NAME, "MainPID") else pid
    _refuse_rivals(host, config, by_hand, is_running=is_active or pid is not None)

    todo = list(_files(host, account, settings, text, before))
    given = owners.to_hand_over(config, places, account)
    if todo or given or pid is None or by_hand is not None or not is_of_service(host, started):
        if is_active or by_hand is not None:
            what = "the service" if by_hand is None else f"the node, which runs as process {by_hand}"
            todo.append(Step(f"stop {what}", partial(steps.stop, host, config, by_hand, is_active=is_active)))
        what = "directories, and its notes" if given else "notes"
        hand_over = partial(steps.hand_over, host, started, config, places, account.name)
        todo.append(Step(f"give {account.name} the node's {what} in {host.state}", hand_over, (*map(str, given),)))
        todo.append(Step("start the service, now and at every boot", partial(steps.start, host, config)))
    elif host.property_of(unit.NAME, "UnitFileState") != "enabled":
        todo.append(Step("start the service at every boot", partial(steps.enable, host)))
    return Plan(config, account, tuple(todo), (*settings.notes, *_notes(config, places, started, account)))


def _present_unit(host: Host, data: Path) -> str:
    """Empty: there is none."""
    if host.unit_file.is_symlink():
        message = f"{host.unit_file} is a link: the service is masked, or its unit is kept elsewhere"
        raise Failure(message, "remove that link first", Exit.REFUSED)
    text = host.unit_file.read_text(errors="replace") if host.unit_file.exists() else ""
    if text and not unit.runs_node_in(text, data):
        hint = f"if that one is obsolete, run `systemctl disable --now {unit.NAME}`, and remove the file"
        raise Failure(f"{host.unit_file} exists, and does not run the node in {data}", hint, Exit.REFUSED)
    return text


def _files(host: Host, account: Account, settings: Settings, text: str, before: str) -> Iterator[Step]:
    name, toml = account.name, host.configuration / TOML_NAME
    if not account.exists:
        yield Step(f"create the system account {name}", partial(host.create_account, name))
    for copy, (source, data) in settings.copies.items():
        yield Step(f"copy {source} to {copy}", partial(steps.write_private, host, copy, data, name))
    present = [path for path in (toml, host.configuration / DOTENV_NAME) if path.exists()]
    if settings.is_changed:
        kept = "".join(f"; keep {path.name} as {steps.backup_of(path).name}" for path in present)
        write = partial(steps.write_settings, host, settings.text, name)
        yield Step(f"write {toml}, which only {name} can read{kept}", write, (*_setting_lines(host, settings),))
    elif wrong := [path for path in steps.private_files(host) if not steps.is_private(path, account)]:
        yield Step(f"let only {name} read its settings", partial(steps.make_private, host, name), (*map(str, wrong),))
    if text != before:
        kept = f"; keep the present one as {steps.backup_of(host.unit_file).name}" if before else ""
        command = next(line for line in text.splitlines() if line.startswith("ExecStart="))
        yield Step(f"write {host.unit_file}{kept}", partial(steps.write_unit, host, text), (command,))


def _setting_lines(host: Host, settings: Settings) -> Iterator[str]:
    for name, setting in BY_NAME.items():
        if (value := settings.values.get(name)) is not None:
            source = f"  (from {host.minio_file})" if name in settings.from_minio else ""
            yield f"{setting.path} = {'(secret)' if is_secret(name, value) else toml_value(value)}{source}"


def _unit_for(host: Host, config: NodeConfig, settings: Settings, account: Account) -> unit.Unit:
    program, places = _program(host, account), [path.resolve() for path in _places(config)]
    points = [devices.missing_mount(place) or devices.mount_of(place) for place in places]
    # A disk is listed by its mount point: a directory on it would stay mounted in the service when the disk is not.
    areas = [place if point in _SYSTEM_MOUNTS else point for place, point in zip(places, points, strict=True)]
    outer = [area for area in areas if not any(each in area.parents for each in areas)]
    files = [Path(value) for value in settings.values.values() if isinstance(value, str) and value.startswith("/")]
    used = [Path(program[0]), Path(sys.executable), Path(mys3d.__file__), *_places(config), *files]
    return unit.Unit(
        program,
        config.named_data,
        account.name,
        sorted(set(points) - {Path("/")}),
        sorted({area for area in outer if not any(map(area.is_relative_to, unit.WRITABLE))}),
        any(each.is_relative_to(home) for path in used for each in (path, path.resolve()) for home in host.homes),
        any(address.port < _FIRST_FREE_PORT for address in _addresses(config)),
    )


def _places(config: NodeConfig) -> list[Path]:
    """With those whose disks are missing."""
    folders = [folder.path for folder in belongings.blob_folders(config)]
    return list(dict.fromkeys([config.named_data, config.named_registry, *folders]))


def _program(host: Host, account: Account) -> tuple[str, ...]:
    """The command that runs this installation of mys3d. Ends the command if the account cannot run it."""
    script = Path(sys.executable).with_name("mys3d")
    program = (str(script),) if script.is_file() else (sys.executable, "-m", "mys3d")
    is_hidden = any(script.is_relative_to(place) for place in host.temporary)
    if why := "a service has its own temporary files" if is_hidden else host.why_not(account, *program, "version"):
        hint = "install it for all accounts, as in /opt/mys3d with the system's Python: `mys3d help deploy/systemd`"
        raise Failure(f"the account {account.name} cannot run {' '.join(program)}: {why}", hint, Exit.REFUSED)
    return program


def _addresses(config: NodeConfig) -> tuple[Address, ...]:
    return config.s3_bind, config.admin_bind, config.peers_bind


def _refuse_rivals(host: Host, config: NodeConfig, by_hand: int | None, *, is_running: bool) -> None:
    """Refuse if something else would take the node's ports, or start the node, now or at the next boot."""
    ports = {address.port for address in _addresses(config)}
    if host.property_of(_MINIO, "UnitFileState").startswith("enabled") and (shared := ports & _minio_ports(host)):
        hint = f"when you no longer need it, run `systemctl disable --now {_MINIO}`; or start the node on other ports"
        raise Failure(f"{_MINIO} is enabled, and would take port {min(shared)} at the next boot", hint, Exit.REFUSED)
    if by_hand is not None and (other := _service_of(host, by_hand)):
        hint = f"disable it with `systemctl disable --now {other}`, and run this command again"
        raise Failure(f"{other} runs this node already", hint, Exit.REFUSED)
    if not is_running and (busy := next(filter(is_busy, _addresses(config)), None)):
        message = f"port {busy.port} is taken by {owner_of(busy.port) or 'another process'}"
        raise Failure(message, "stop it, or start the node once on other ports", Exit.REFUSED)


def _minio_ports(host: Host) -> set[int]:
    """By its file and its command line. Without an address, its console takes any free port."""
    variables = read_variables({ENV_FILE: str(host.minio_file)}, "", read_text).found
    said = [f"{name}={text}" for name, (text, _) in variables.items()] + [host.property_of(_MINIO, "ExecStart")]
    found = _MINIO_ADDRESS.findall(" ".join(said))
    return {int(port) for _, port in found} | (set() if any(not console for console, _ in found) else {_MINIO_PORT})


def _service_of(host: Host, pid: int) -> str:
    """The service whose main process this is. Empty: none. A shell may belong to a service too, such as that of SSH."""
    try:
        groups = Path(f"/proc/{pid}/cgroup").read_text()
    except OSError:  # it has just ended
        return ""
    names = {line.rpartition("/")[2] for line in groups.splitlines() if "/system.slice/" in line}
    return next(
        (name for name in names if name.endswith(".service") and host.property_of(name, "MainPID") == str(pid)), ""
    )


def _notes(config: NodeConfig, at_hand: owners.Places, started: Started, account: Account) -> Iterator[str]:
    for place in _places(config):
        if Path(os.path.realpath(place)) not in at_hand and place != config.named_registry:
            yield f"{place} is missing now; if its disk comes back, run this command again"
    listed = devices.wanted_points()
    for point in sorted({devices.mount_of(place) for place in at_hand} - listed - {Path("/")}):
        yield f"{point} is not in /etc/fstab; make sure that it is mounted at boot"
    if not account.exists or account.user_id != started.last.user_id:
        yield f"scheduled backups to a directory need one in /srv, /mnt or /media that belongs to {account.name}"
