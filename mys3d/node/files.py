"""The small files of a running node: `node.json`, and the notes of duties.        Floor: composition root.

Called by: life. The commands of this machine find the node by `node.json`. Law: a file is there whole or not at all,
and holds no secret in plain text. `node.json` is there while the node serves, and a start ignores one that is left from
a power cut.
"""

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import trio

from mys3d.config import NodeConfig
from mys3d.durable import write_aside
from mys3d.errors import Unavailable
from mys3d.model.members import Addresses

NODE_FILE: Final = "node.json"


@contextmanager
def announced(config: NodeConfig, addresses: Addresses, run: str) -> Iterator[None]:
    """Keep the file for as long as the block runs. `run` names this run of the node in signed calls."""
    path = config.data / NODE_FILE
    facts = {
        "name": config.name,
        "pid": os.getpid(),
        "s3": addresses.s3,
        "admin": str(config.admin_bind),  # every interface: readers take loopback
        "admin_advertised": addresses.admin,
        "admin_certificate": str(config.admin_certificate[0]) if config.admin_certificate else None,
        "peers": addresses.peers,
        "run": run,
    }
    write_aside(path, json.dumps(facts).encode() + b"\n")
    try:
        yield
    finally:
        path.unlink(missing_ok=True)


SCRUB_FILE: Final = "scrub.json"
FILLING_FILE: Final = "filling.json"
ALERTS_FILE: Final = "alerts.json"


class NoteFile:
    """The note of one duty."""

    def __init__(self, path: Path) -> None:
        self._path: Final = path

    async def load(self) -> bytes | None:
        """None: there is none yet, or it cannot be read."""
        return await trio.to_thread.run_sync(self._load)

    async def save(self, text: bytes) -> None:
        """Raises Unavailable: the disk is full, or fails."""
        await trio.to_thread.run_sync(self._save, text)

    def _load(self) -> bytes | None:
        try:
            return self._path.read_bytes()
        except OSError:  # the note is optional: without it, its duty begins again
            return None

    def _save(self, text: bytes) -> None:
        try:
            write_aside(self._path, text)
        except OSError as error:
            raise Unavailable(f"{self._path} cannot be written: {error}") from error
