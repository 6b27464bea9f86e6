"""Where configuration is read from.        Floor: config. Called by: cli.

Law: only this module of the package reads the machine; everything else is a function of `Sources`.
"""

import errno
import os
import socket
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.config.record import Problem
from mys3d.config.saved_text import decode, why_not_text

TOML_NAME: Final = "cluster.toml"
DATA_NAME: Final = "mys3d-data"
MINIO_NAME: Final = ".minio.sys"  # in each directory that MinIO has used
BESIDE_MINIO: Final = ".mys3d"  # the node's directory on a disk that MinIO uses too, as the manual names it
TAKEOVER_NAME: Final = "takeover.json"  # in that directory, if the node has taken over the volume around it
EMPTIED_NAME: Final = ".mys3d-deleted-files"  # in a volume of MinIO, once objects that a node has copied are deleted
DOTENV_NAME: Final = ".env"
IDENTITY_NAME: Final = "identity"
IDENTITY_MARK: Final = {1: 2}  # its format in releases before 0.14, and ours, which they refuse
NODE_FILE: Final = "node.json"
STATE_NAME: Final = "mys3d-nodes"  # not `mys3d`, which is a likely name for the data itself
LOOPBACK_NAME: Final = "admin-on-loopback"  # written with the identity; directories of the first release have none


def no_file(path: Path) -> str:
    """A machine without files."""
    raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(path))


@dataclass(frozen=True, slots=True)
class Sources:
    """All text that may configure a node, as found. Empty text: there was no such file."""

    environ: Mapping[str, str]
    dotenv: str = ""
    toml: str = ""
    toml_name: str = TOML_NAME
    directory: Path = Path("/")  # what relative paths start from
    host_name: str = "localhost"
    host_address: str = "127.0.0.1"
    state: Path | None = None  # where this account keeps notes about the machine; None: it has no such place
    problems: tuple[Problem, ...] = ()
    read_file: Callable[[Path], str] = no_file  # for files that a variable names; raises OSError, UnicodeDecodeError
    data: Path = Path(DATA_NAME)  # the data directory when nothing names one
    locate_volumes: Callable[[Sequence[str]], Sequence[str]] = list  # for the directories of `minio server`


def read_sources(
    config: str | None = None, directory: Path | None = None, read: Callable[[Path], bytes] = Path.read_bytes
) -> Sources:
    """Read the environment, `.env` and cluster.toml. `config` names another file than ./cluster.toml."""
    here = directory or Path.cwd()
    wanted = config or os.environ.get("MYS3D_CONFIG")
    problems: list[Problem] = []
    toml = _read(here / (wanted or TOML_NAME), read, problems, is_needed=wanted is not None)
    dotenv = _read(here / DOTENV_NAME, read, problems, is_needed=False)
    return Sources(
        environ=dict(os.environ),
        dotenv=dotenv,
        toml=toml,
        toml_name=wanted or TOML_NAME,
        directory=here,
        host_name=socket.gethostname(),
        host_address=outward_address(),
        state=state_directory(),
        problems=tuple(problems),
        read_file=lambda path: read_text(here / path),
        data=Path(os.environ.get("MYS3D_DEFAULT_DATA") or DATA_NAME),
        locate_volumes=partial(volumes_in_image, here),
    )


def volumes_in_image(here: Path, paths: Sequence[str]) -> Sequence[str]:
    """Return what relative paths meant to MinIO, if its volume is there: its image starts in /, and ours in /data."""
    if os.environ.get("MYS3D_DEFAULT_DATA") != str(here):
        return paths
    meant = [here.parent / path for path in paths]
    has_node = any(os.path.isfile(here / path / IDENTITY_NAME) for path in paths)
    has_volume = any(os.path.exists(each / name) for each in meant for name in (MINIO_NAME, BESIDE_MINIO, EMPTIED_NAME))
    return list(map(str, meant)) if has_volume and not has_node else paths


def read_text(path: Path) -> str:
    """Raises OSError, UnicodeDecodeError."""
    with path.expanduser().open("rb") as file:
        data = file.read(limits.configuration_bytes_max + 1)
    if len(data) > limits.configuration_bytes_max:
        raise OSError(errno.EFBIG, os.strerror(errno.EFBIG), str(path))
    return decode(data)


def has_open_admin(data: Path) -> bool:
    """True for a node's directory that the first release made: its admin port listens where the node does."""
    return os.path.exists(data / IDENTITY_NAME) and not os.path.exists(data / LOOPBACK_NAME)


def state_directory() -> Path | None:
    """Source: the XDG Base Directory Specification; for root, the Filesystem Hierarchy Standard."""
    if os.geteuid() == 0:
        return Path("/var/lib") / STATE_NAME
    home = os.path.expanduser("~/.local/state")
    given = Path(os.environ.get("XDG_STATE_HOME") or home)
    return given / STATE_NAME if given.is_absolute() else None


def _read(path: Path, read: Callable[[Path], bytes], problems: list[Problem], *, is_needed: bool) -> str:
    try:
        return decode(read(path))
    except (FileNotFoundError, NotADirectoryError):
        if is_needed:
            problems.append(Problem(str(path), "there is no such file"))
    except OSError as error:
        problems.append(Problem(str(path), f"cannot be read: {error.strerror}"))
    except UnicodeDecodeError as error:
        problems.append(Problem(str(path), why_not_text(error)))
    return ""


def outward_address() -> str:
    """This machine's address for outgoing connections. Nothing is sent: connecting a datagram socket only picks the
    route."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(("192.0.2.1", 9))  # 192.0.2.0/24 is reserved for documentation: RFC 5737
        except OSError:
            return "127.0.0.1"
        return str(probe.getsockname()[0])
