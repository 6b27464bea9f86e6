"""The settings of a node's previous start, kept in its directory.        Floor: config. Called by: load, cli, node.

Law: `start` reuses the settings of `join`, or of the first start, unless they are given again. Paths within the
directory are kept relative to it, so that it can be moved.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import msgspec

from mys3d.config.record import BlobsFolder
from mys3d.config.sources import IDENTITY_NAME
from mys3d.filesystem.durable import exists, write_if_mounted

REMEMBERED_NAME: Final = "settings.json"
REMEMBERED: Final = (
    "name", "zone", "capacity", "advertise", "bind", "port", "admin_port", "peers_port", "registry", "blobs",
)  # fmt: skip


def read_remembered(data: Path) -> Mapping[str, object]:
    """The settings as `write_remembered` kept them. Raises ValueError when it did not write this file."""
    path = data / REMEMBERED_NAME
    try:
        found = msgspec.json.decode(path.read_bytes(), type=dict[str, Any])
    except (FileNotFoundError, NotADirectoryError):
        return {}
    except OSError as error:
        raise ValueError(f"{path} cannot be read: {error.strerror}") from error
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ValueError(f"{path} is damaged: {error}; remove it, and name its settings at the next start") from error
    return {name: value for name, value in found.items() if name in REMEMBERED}


def write_remembered(data: Path, settings: Mapping[str, object]) -> None:
    """Keep these for the next start. Raises OSError, also if `data` holds no node."""
    written = msgspec.json.format(msgspec.json.encode(dict(sorted(settings.items())))) + b"\n"
    path = data / REMEMBERED_NAME
    if not exists(path) or path.read_bytes() != written:
        write_if_mounted(path, written, data / IDENTITY_NAME)


def plain(value: object, here: Path, data: Path) -> object:
    """A setting as it is kept. Relative paths that were typed start from `here`."""
    if isinstance(value, Path):
        path = here / value
        return str(path.relative_to(data) if path.is_relative_to(data) else path)
    if isinstance(value, tuple):
        return [str(BlobsFolder(Path(str(plain(path, here, data))), capacity)) for path, capacity in value]
    return value


def absolute(value: Any, data: Path) -> Any:
    """A setting as it was kept and read again: paths start from the directory."""
    if isinstance(value, Path):
        return data / value
    if isinstance(value, tuple):  # two coincide if the data directory is mounted in the place of another disk
        inner = {data / path for path, _ in value if not path.is_absolute()}
        return tuple((data / path, capacity) for path, capacity in value if path not in inner)
    return value
