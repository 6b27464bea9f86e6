"""Which nodes of this machine are running, by the files in their directories.        Floor: top.

Called by: commands that speak to a running node. Law: a file alone is not enough; its process must be alive too.
"""

import json
import os
import shlex
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from mys3d.cli.failure import Exit, Failure
from mys3d.cli.installed_service import HOW_TO_START, NAME, installed_service
from mys3d.cli.suggestions import data_words, named_directory
from mys3d.config.sources import MINIO_NAME, NODE_FILE, state_directory
from mys3d.messages import Message
from mys3d.node.mirror_lists.finding import node_in
from mys3d.node.ownership.local_nodes import existing_nodes
from mys3d.node.ownership.probing import probe
from mys3d.node.ownership.resident import is_held
from mys3d.node.ownership.survey import survey_of_disk

DEV_FILE: Final = "dev.json"
IDENTITY_NAME: Final = "identity"
_NAMED_MAX: Final = 3  # nodes in a hint


@dataclass(frozen=True, slots=True)
class RunningNode:
    """A node of this machine, from its `node.json`. Addresses are `host:port`."""

    name: str
    pid: int
    s3: str
    admin: str  # where this machine reaches it; of the first release: as other machines do
    data: Path
    run: str | None = None  # names this run of the node in signed calls. None: it is of the first release
    advertised: str = ""  # the admin port as other machines reach it; empty: as `admin`
    certificate: Path | None = None  # that the admin port shows. None: it is plain HTTP
    s3_url: str = ""  # with the scheme that it serves. Empty: releases up to 0.9 do not say


def is_dev_directory(data: Path) -> bool:
    return (data / DEV_FILE).exists()


def read_node(data: Path) -> RunningNode | None:
    """Return the running node of a directory; None: there is none, or it has died."""
    try:
        facts = json.loads((data / NODE_FILE).read_text())
        node = _node_of(facts, data)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except (ValueError, KeyError, TypeError) as error:
        message = Message("local_node.bad-node-file", file=data / NODE_FILE, why=str(error))
        raise Failure(message, "remove that file: a running node writes it at its next start") from error
    return node if is_alive(node.pid) and not _is_copy(data) else None


def _is_copy(data: Path) -> bool:
    """A copy of a running node has its `node.json`, which would send every command to the original."""
    if is_held(data):
        return False
    own = probe(data)
    is_in_place = own is None or own.stamped_path == own.real
    return not is_in_place and survey_of_disk(data, None).is_copy


def _node_of(facts: dict[str, Any], data: Path) -> RunningNode:
    certificate = data / "tls" / "node.pem" if facts.get("admin_certificate_is_own") else facts.get("admin_certificate")
    return RunningNode(
        name=facts["name"],
        pid=int(facts["pid"]),
        s3=bare(facts["s3"]),
        admin=bare(facts["admin"]),
        data=data,
        run=facts.get("run"),
        advertised=facts.get("admin_advertised", ""),
        certificate=None if certificate is None else Path(certificate),
        s3_url=facts.get("s3_url", ""),
    )


def other_node(data: Path) -> RunningNode | None:
    """Return the node that another process runs in this directory. None if unsure: the lock of the directory decides
    then.

    After a power cut an old `node.json` remains, perhaps empty, and its process id may belong to any process; in a
    container it may be our own.
    """
    try:
        node = read_node(data)
    except Failure:
        return None
    return node if node is not None and node.pid != os.getpid() and _runs_mys3d(node.pid) else None


def _runs_mys3d(pid: int) -> bool:
    """False when the command line of the process proves that it is another program."""
    try:
        words = Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
    except OSError:
        return True
    return any(word.rpartition(b"/")[2] == b"mys3d" for word in words)


def running_nodes(data: Path) -> list[RunningNode]:
    """The running nodes of a node's directory, or of a `mys3d dev` directory. Ends the command when there is none."""
    if not data.exists():
        raise Failure(Message("local_node.no-directory", data=data), _hint_without_directory(data), Exit.NOT_FOUND)
    is_dev = not is_held(data) and is_dev_directory(data)  # looking for a file that is not there can wake a disk
    places = sorted(data.glob("n*"), key=lambda path: (len(path.name), path.name)) if is_dev else [data]
    nodes = [node for place in places if (node := read_node(place)) is not None]
    if not nodes:
        hint = f"start it: mys3d dev {data_words(data)}" if is_dev else _hint_without_node(data)
        raise Failure(Message("local_node.not-running", data=data), hint, Exit.UNREACHABLE)
    return nodes


def machine_state() -> Path | None:
    """Where this account has its notes about nodes, for a command that reads no configuration."""
    return Path(named) if (named := os.environ.get("MYS3D_STATE")) else state_directory()


def home_of(disk: Path) -> Path:
    """The data directory of the node that has this disk or mirror. It reads all disks of that node."""
    return survey_of_disk(disk, machine_state()).home


def is_of_service(disk: Path) -> bool:
    """As `home_of`, if this machine has a service."""
    service = installed_service()
    return service is not None and (service.runs(disk) or service.runs(home_of(disk)))


def start_command(disk: Path) -> str:
    return f"systemctl start {NAME}" if is_of_service(disk) else f"mys3d start {data_words(disk)}"


def start_after_changes(disk: Path) -> str:
    """The command that starts a node whose files this process has written. A service must be given them first."""
    return f"mys3d {'service install' if is_of_service(disk) else 'start'} {data_words(disk)}"


def _hint_without_directory(data: Path) -> str:
    hint, service = "name the node's directory: --data DIR", installed_service()
    if service is not None and service.runs(data):
        return f"mount its disks, and {HOW_TO_START}"
    if named_directory() is not None or os.environ.get("MYS3D_DATA"):  # a start could fill a mistyped one
        return hint
    if service is not None:
        how = f"add {data_words(service.data)}" if os.geteuid() == 0 else "run this command with sudo"
        return f"the node of this machine belongs to {NAME}: {how}"
    return f"start a new node with `mys3d start`, use one on another machine with --profile NAME, or {hint}"


def _hint_without_node(data: Path) -> str:
    if is_of_service(data):
        return HOW_TO_START
    if (data / MINIO_NAME).exists() and not node_in(data):
        return f"if a takeover is checking this volume, wait for it; otherwise: mys3d server {shlex.quote(str(data))}"
    if node_in(data):
        return f"start it: mys3d start {data_words(home_of(data))}"
    state, others = machine_state(), []
    with suppress(OSError):  # a noted node may be closed to this account now, which must not change the exit code
        others = [] if state is None else [data_words(node.data) for node in existing_nodes(state)]
    if others and data_words(data.resolve()) not in others:
        return f"that directory holds no node; name one of this machine: {' or '.join(others[:_NAMED_MAX])}"
    return f"start it: mys3d start {data_words(data)}"


def bare(address: str) -> str:
    """`http://host:port` and `host:port` are the same address; a node that listens on all addresses is reached on
    loopback."""
    plain = urlsplit(address).netloc if "://" in address else address
    host, _, port = plain.rpartition(":")
    return {"0.0.0.0": f"127.0.0.1:{port}", "[::]": f"[::1]:{port}"}.get(host, plain)


def is_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return True
