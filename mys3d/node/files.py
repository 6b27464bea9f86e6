"""The small files of a running node: `node.json`, and the notes of duties.        Floor: composition root.

Called by: life. The commands of this machine find the node by `node.json`. Law: a file is there whole or not at all,
and holds no secret in plain text. `node.json` is there while the node serves, and a start ignores one that is left from
a power cut.
"""

import json
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Final

import trio

from mys3d.config import NodeConfig
from mys3d.config.sources import NODE_FILE
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Files
from mys3d.messages import Message
from mys3d.model.members import Addresses


@asynccontextmanager
async def announced(config: NodeConfig, files: Files, addresses: Addresses, run: str) -> AsyncIterator[None]:
    """Keep the file for as long as the block runs. `run` names this run of the node in signed calls."""
    facts = {
        "name": config.name,
        "pid": os.getpid(),
        "s3": addresses.s3,
        "s3_url": _s3_url(config, addresses),
        "admin": str(config.admin_bind),  # every interface: readers take loopback
        "admin_advertised": addresses.admin,
        "admin_certificate": str(config.admin_certificate[0]) if config.admin_certificate else None,
        "admin_certificate_is_own": config.admin_tls and config.certificate is None,  # every mirror has it
        "peers": addresses.peers,
        "run": run,
        "state": config.state and str(config.state),  # with "home", it says which note of the machine is current
        "home": str(config.named_data),
    }
    await trio.to_thread.run_sync(files.write, NODE_FILE, json.dumps(facts).encode() + b"\n")
    try:
        yield
    finally:
        with trio.CancelScope(shield=True), suppress(OSError):  # commands see that the process has ended
            await trio.to_thread.run_sync(files.remove, NODE_FILE)


def _s3_url(config: NodeConfig, addresses: Addresses) -> str:
    """Where a client on this machine reaches S3. A certificate is issued for the public name, if there is one."""
    if config.certificate is None:
        return f"http://{addresses.s3}"
    return config.public_endpoint if config.public_endpoint.startswith("https://") else f"https://{addresses.s3}"


SCRUB_FILE: Final = "scrub.json"
CHARTS_FILE: Final = "charts"
CONVERSION_FILE: Final = "conversion.json"
PROGRESS_FILE: Final = "repair-progress.json"
FILLING_FILE: Final = "filling.json"
ALERTS_FILE: Final = "alerts.json"
LABELS_FILE: Final = "disk-labels.json"


class NoteFile:
    """The note of one duty."""

    def __init__(self, files: Files, name: str) -> None:
        self._files: Final = files
        self._name: Final = name

    async def load(self) -> bytes | None:
        """None: there is none yet, or it cannot be read."""
        return await trio.to_thread.run_sync(self._load)

    async def save(self, text: bytes) -> None:
        """Raises Unavailable: the disk is full, or fails."""
        await trio.to_thread.run_sync(self._save, text)

    def _load(self) -> bytes | None:
        try:
            return self._files.read(self._name)
        except OSError:  # the note is optional: without it, its duty begins again
            return None

    def _save(self, text: bytes) -> None:
        try:
            self._files.write(self._name, text)
        except OSError as error:
            raise Unavailable(Message("metadata_disks.file-unwritable", name=self._name, error=str(error))) from error
